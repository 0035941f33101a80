# SPDX-License-Identifier: Apache-2.0
"""ResNet-18 and ResNet-34 as a function of timm's weights. They are trained like mobilenet.py."""

import itertools

import torch
from torch.nn import functional

STAGES = 4


def forward(weights: dict[str, torch.Tensor], x: torch.Tensor) -> torch.Tensor:
    def layer(x: torch.Tensor, convolution: str, norm: str, stride: int = 1) -> torch.Tensor:
        kernel = weights[f"{convolution}.weight"]
        x = functional.conv2d(x, kernel, None, stride, kernel.shape[-1] // 2)
        return functional.batch_norm(x, None, None, weights[f"{norm}.weight"], weights[f"{norm}.bias"], True)

    x = functional.max_pool2d(layer(x, "conv1", "bn1", 2).relu(), 3, 2, 1)
    for stage in range(1, STAGES + 1):
        for index in itertools.count():
            block, stride = f"layer{stage}.{index}", 2 if stage > 1 and index == 0 else 1
            if f"{block}.conv1.weight" not in weights:
                break
            y = layer(x, f"{block}.conv1", f"{block}.bn1", stride).relu()
            y = layer(y, f"{block}.conv2", f"{block}.bn2")
            if stride > 1:
                x = layer(x, f"{block}.downsample.0", f"{block}.downsample.1", stride)
            x = (x + y).relu()
    return functional.linear(x.mean((2, 3)), weights["fc.weight"], weights["fc.bias"])
