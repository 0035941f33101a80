# SPDX-License-Identifier: Apache-2.0
"""A multilayer perceptron in NumPy, with the tensors `weight0`, `bias0`, `weight1` and so on."""

import numpy as np
from numpy.typing import NDArray

Weights = dict[str, NDArray[np.float32]]


def _activations(model: Weights, x: NDArray[np.float32]) -> list[NDArray[np.float32]]:
    """The input of each layer, then the logits."""
    found, layers = [x], len(model) // 2
    for layer in range(layers):
        output = found[-1] @ model[f"weight{layer}"].T + model[f"bias{layer}"]
        found.append(output if layer == layers - 1 else np.maximum(output, 0))
    return found


def logits(model: Weights, x: NDArray[np.float32]) -> NDArray[np.float32]:
    return _activations(model, x)[-1]


def gradients(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8]) -> Weights:
    """Of the batch's mean cross-entropy."""
    *inputs, output = _activations(model, x)
    error = np.exp(output - output.max(axis=1, keepdims=True))
    error /= error.sum(axis=1, keepdims=True)
    error[np.arange(len(y)), y] -= 1
    error /= len(y)
    found = {}
    for layer in reversed(range(len(inputs))):
        found[f"weight{layer}"], found[f"bias{layer}"] = error.T @ inputs[layer], error.sum(axis=0)
        if layer:
            error = (error @ model[f"weight{layer}"]) * (inputs[layer] > 0)
    return found
