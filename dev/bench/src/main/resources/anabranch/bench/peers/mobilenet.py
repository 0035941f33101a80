# SPDX-License-Identifier: Apache-2.0
"""MobileNetV3-Small at half width, pretrained on ImageNet, as a function of timm's weights.

Importing timm would add seconds to the start of each site. Batch normalization always uses the batch's
statistics, so no system has to keep running statistics out of its compression.
"""

import numpy as np
import torch
from numpy.typing import NDArray
from torch.nn import functional

Weights = dict[str, NDArray[np.float32]]

REPOSITORY = "timm/mobilenetv3_small_050.lamb_in1k"
STAGES = (2,), (2, 1), (2, 1, 1), (1, 1), (2, 1, 1)  # the stride of each block
CLASSES, IMAGE_SIZE, INPUT_SIZE = 10, 28, 48


def pretrained() -> Weights:
    """The published parameters, with a new classifier."""
    from huggingface_hub import hf_hub_download
    from safetensors.numpy import load_file

    stored = load_file(hf_hub_download(REPOSITORY, "model.safetensors"))
    model = {name: stored[name] for name in sorted(stored) if name.endswith((".weight", ".bias"))}
    for name in "classifier.weight", "classifier.bias":
        model[name] = np.zeros_like(model[name][:CLASSES])
    return model


def forward(weights: dict[str, torch.Tensor], x: torch.Tensor) -> torch.Tensor:
    def convolve(x: torch.Tensor, name: str, stride: int = 1) -> torch.Tensor:
        kernel = weights[f"{name}.weight"]
        return functional.conv2d(x, kernel, weights.get(f"{name}.bias"), stride, kernel.shape[-1] // 2,
                                 groups=x.shape[1] // kernel.shape[1])

    def normalize(x: torch.Tensor, name: str) -> torch.Tensor:
        return functional.batch_norm(x, None, None, weights[f"{name}.weight"], weights[f"{name}.bias"], True)

    def excite(x: torch.Tensor, name: str) -> torch.Tensor:
        if f"{name}.conv_reduce.weight" not in weights:
            return x
        squeezed = convolve(x.mean((2, 3), keepdim=True), f"{name}.conv_reduce").relu()
        return x * functional.hardsigmoid(convolve(squeezed, f"{name}.conv_expand"))

    x = functional.hardswish(normalize(convolve(x, "conv_stem", 2), "bn1"))
    for stage, strides in enumerate(STAGES):
        activate = functional.relu if stage < 2 else functional.hardswish
        for index, stride in enumerate(strides):
            block = f"blocks.{stage}.{index}"
            if stage == 0:
                y = activate(normalize(convolve(x, f"{block}.conv_dw", stride), f"{block}.bn1"))
                y = normalize(convolve(excite(y, f"{block}.se"), f"{block}.conv_pw"), f"{block}.bn2")
            else:
                y = activate(normalize(convolve(x, f"{block}.conv_pw"), f"{block}.bn1"))
                y = activate(normalize(convolve(y, f"{block}.conv_dw", stride), f"{block}.bn2"))
                y = normalize(convolve(excite(y, f"{block}.se"), f"{block}.conv_pwl"), f"{block}.bn3")
            x = x + y if x.shape == y.shape else y
    x = functional.hardswish(normalize(convolve(x, "blocks.5.0.conv"), "blocks.5.0.bn1"))
    x = functional.hardswish(convolve(x.mean((2, 3), keepdim=True), "conv_head"))
    return functional.linear(x.flatten(1), weights["classifier.weight"], weights["classifier.bias"])


def inputs(pixels: NDArray[np.float32]) -> torch.Tensor:
    gray = torch.from_numpy(pixels).view(-1, 1, IMAGE_SIZE, IMAGE_SIZE)
    resized = functional.interpolate(gray, INPUT_SIZE, mode="bilinear")
    return resized.expand(-1, 3, -1, -1).contiguous(memory_format=torch.channels_last)


def logits(model: Weights, x: NDArray[np.float32]) -> NDArray[np.float32]:
    return forward({name: torch.from_numpy(values) for name, values in model.items()}, inputs(x)).numpy()


def gradients(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8]) -> Weights:
    """Of the batch's mean cross-entropy."""
    weights = {name: torch.from_numpy(values).requires_grad_() for name, values in model.items()}
    loss = functional.cross_entropy(forward(weights, inputs(x)), torch.tensor(y).long())
    found = torch.autograd.grad(loss, list(weights.values()))
    return {name: gradient.numpy() for name, gradient in zip(weights, found, strict=True)}


if __name__ == "__main__":
    np.savez("pretrained.npz", **pretrained())
