# SPDX-License-Identifier: Apache-2.0
"""ResNet-18, pretrained on ImageNet, as a function of timm's weights. It is trained like mobilenet.py."""

import torch
from torch.nn import functional

REPOSITORY, HEAD = "timm/resnet18.a1_in1k", "fc"
STRIDES = (1, 1), (2, 1), (2, 1), (2, 1)  # of each stage's blocks


def forward(weights: dict[str, torch.Tensor], x: torch.Tensor) -> torch.Tensor:
    def layer(x: torch.Tensor, convolution: str, norm: str, stride: int = 1) -> torch.Tensor:
        kernel = weights[f"{convolution}.weight"]
        x = functional.conv2d(x, kernel, None, stride, kernel.shape[-1] // 2)
        return functional.batch_norm(x, None, None, weights[f"{norm}.weight"], weights[f"{norm}.bias"], True)

    x = functional.max_pool2d(layer(x, "conv1", "bn1", 2).relu(), 3, 2, 1)
    for stage, strides in enumerate(STRIDES, 1):
        for index, stride in enumerate(strides):
            block = f"layer{stage}.{index}"
            y = layer(x, f"{block}.conv1", f"{block}.bn1", stride).relu()
            y = layer(y, f"{block}.conv2", f"{block}.bn2")
            if stride > 1:
                x = layer(x, f"{block}.downsample.0", f"{block}.downsample.1", stride)
            x = (x + y).relu()
    return functional.linear(x.mean((2, 3)), weights["fc.weight"], weights["fc.bias"])
