# SPDX-License-Identifier: Apache-2.0
"""Downloads, trains and scores the run's pretrained network, mobilenet.py or resnet.py."""

import importlib

import numpy as np
import torch
import workload
from numpy.typing import NDArray
from torch.nn import functional
from workload import Weights

NETWORK = importlib.import_module(workload.NETWORK)
CLASSES, IMAGE_SIZE, INPUT_SIZE = 10, 28, 48


def pretrained() -> Weights:
    """The published parameters, with a new classifier."""
    from huggingface_hub import hf_hub_download
    from safetensors.numpy import load_file

    stored = load_file(hf_hub_download(NETWORK.REPOSITORY, "model.safetensors"))
    model = {name: stored[name] for name in sorted(stored) if name.endswith((".weight", ".bias"))}
    for name in f"{NETWORK.HEAD}.weight", f"{NETWORK.HEAD}.bias":
        model[name] = np.zeros_like(model[name][:CLASSES])
    return model


def inputs(pixels: NDArray[np.float32]) -> torch.Tensor:
    gray = torch.from_numpy(pixels).view(-1, 1, IMAGE_SIZE, IMAGE_SIZE)
    resized = functional.interpolate(gray, INPUT_SIZE, mode="bilinear")
    return resized.expand(-1, 3, -1, -1).contiguous(memory_format=torch.channels_last)


def logits(model: Weights, x: NDArray[np.float32]) -> NDArray[np.float32]:
    weights = {name: torch.from_numpy(values) for name, values in model.items()}
    return NETWORK.forward(weights, inputs(x)).numpy()


def gradients(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8]) -> Weights:
    """Of the batch's mean cross-entropy."""
    weights = {name: torch.from_numpy(values).requires_grad_() for name, values in model.items()}
    loss = functional.cross_entropy(NETWORK.forward(weights, inputs(x)), torch.tensor(y).long())
    found = torch.autograd.grad(loss, list(weights.values()))
    return {name: gradient.numpy() for name, gradient in zip(weights, found, strict=True)}


if __name__ == "__main__":
    np.savez("pretrained.npz", **pretrained())
