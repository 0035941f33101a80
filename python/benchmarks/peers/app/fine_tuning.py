# SPDX-License-Identifier: Apache-2.0
"""The pretrained networks' logits and gradients, for NumPy arrays."""

import mobilenet
import numpy as np
import resnet
import torch
from numpy.typing import NDArray
from torch.nn import functional

IMAGE_SIZE, INPUT_SIZE = 28, 48
Weights = dict[str, NDArray[np.float32]]


def _forward(weights: dict[str, torch.Tensor], pixels: NDArray[np.float32]) -> torch.Tensor:
    gray = torch.from_numpy(pixels).view(-1, 1, IMAGE_SIZE, IMAGE_SIZE)
    resized = functional.interpolate(gray, INPUT_SIZE, mode="bilinear")
    network = resnet if "fc.weight" in weights else mobilenet
    return network.forward(weights, resized.expand(-1, 3, -1, -1).contiguous())


def logits(model: Weights, x: NDArray[np.float32]) -> NDArray[np.float32]:
    return _forward({name: torch.from_numpy(values) for name, values in model.items()}, x).numpy()


def gradients(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8]) -> Weights:
    """Of the batch's mean cross-entropy."""
    weights = {name: torch.from_numpy(values).requires_grad_() for name, values in model.items()}
    loss = functional.cross_entropy(_forward(weights, x), torch.tensor(y).long())
    found = torch.autograd.grad(loss, list(weights.values()))
    return {name: gradient.numpy() for name, gradient in zip(weights, found, strict=True)}
