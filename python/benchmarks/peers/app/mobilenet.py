# SPDX-License-Identifier: Apache-2.0
"""MobileNetV3-Small at half width, pretrained on ImageNet, as a function of timm's weights.

Importing timm would add seconds to the start of each site. Batch normalization always uses the batch's
statistics, so no system has to keep running statistics out of its compression.
"""

import torch
from torch.nn import functional

STAGES = (2,), (2, 1), (2, 1, 1), (1, 1), (2, 1, 1)  # the stride of each block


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
