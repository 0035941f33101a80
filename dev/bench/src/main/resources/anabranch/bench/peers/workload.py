# SPDX-License-Identifier: Apache-2.0
"""The model and the loop that every system runs. Only the pretrained models need more than NumPy.

The variable PEERS_RUN names a folder with run.json. Each round, site N appends a line to N.received (the time
and the model's mean) and one to N.trained (the mean after training, and the CPU seconds that training took).
"""

from __future__ import annotations

import functools
import gzip
import importlib
import json
import os
import pathlib
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import ModuleType

import numpy as np
from numpy.typing import NDArray

Weights = dict[str, NDArray[np.float32]]

FOLDER = pathlib.Path(os.environ["PEERS_RUN"])
RUN = json.loads((FOLDER / "run.json").read_text())
SITES: int = RUN["sites"]
COMPRESSION: str = RUN["compression"]
NETWORK: str = RUN["network"]
PRETRAINED = bool(NETWORK)
ROUNDS = 1_000_000  # the benchmark ends the processes
LAST_ROUND: int = RUN["rounds"] or ROUNDS
SYNTHETIC_STEP = 1 / 256 if RUN["masked"] else 1  # secure aggregation has a limited range

WIDTHS = 784, 1024, 256, 10
LAYERS = len(WIDTHS) - 1
BATCH, LEARNING_RATE, MOMENTUM = 50, 0.05, 0.9
FINE_TUNING_RATE = 0.04
FINE_TUNING_SAMPLES, FINE_TUNING_TESTS = (100, 2000) if NETWORK == "resnet" else (400, 5000)
TEST_BATCH = 250


def fine_tuning() -> ModuleType:
    """Imported on first use, so that servers start without PyTorch."""
    return importlib.import_module("fine_tuning")


def load(name: str) -> Weights:
    with np.load(FOLDER / name) as stored:
        return dict(stored)


@functools.cache
def shapes() -> dict[str, tuple[int, ...]]:
    if PRETRAINED:
        return {name: values.shape for name, values in load("pretrained.npz").items()}
    if not RUN["training"]:
        return {"weight": (RUN["parameters"],)}
    found: dict[str, tuple[int, ...]] = {}
    for layer in range(LAYERS):
        found[f"weight{layer}"] = WIDTHS[layer + 1], WIDTHS[layer]
        found[f"bias{layer}"] = (WIDTHS[layer + 1],)
    return found


def zeros() -> Weights:
    return {name: np.zeros(shape, np.float32) for name, shape in shapes().items()}


def initial() -> Weights:
    """He initialization. Random values also keep a transport from compressing the synthetic model."""
    if PRETRAINED:
        return load("pretrained.npz")
    random, model = np.random.default_rng(RUN["seed"]), zeros()
    for name, values in model.items():
        if name.startswith("weight"):
            random.standard_normal(dtype=np.float32, out=values)
            values *= np.float32((2 / values.shape[-1]) ** 0.5)
    return model


def images(split: str, rows: slice = slice(None)) -> tuple[NDArray[np.float32], NDArray[np.uint8]]:
    def read(name: str, header: int) -> NDArray[np.uint8]:
        content = gzip.decompress((FOLDER / f"{split}-{name}-ubyte.gz").read_bytes())
        return np.frombuffer(content, np.uint8, offset=header)

    pixels = read("images-idx3", 16).reshape(-1, WIDTHS[0])[rows]
    return pixels / np.float32(255), read("labels-idx1", 8)[rows]


def activations(model: Weights, x: NDArray[np.float32]) -> list[NDArray[np.float32]]:
    """The input of each layer, then the logits."""
    found = [x]
    for layer in range(LAYERS):
        output = found[-1] @ model[f"weight{layer}"].T + model[f"bias{layer}"]
        found.append(output if layer == LAYERS - 1 else np.maximum(output, 0))
    return found


def gradients(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8]) -> Weights:
    """Of the batch's mean cross-entropy."""
    if PRETRAINED:
        return fine_tuning().gradients(model, x, y)
    *inputs, logits = activations(model, x)
    error = np.exp(logits - logits.max(axis=1, keepdims=True))
    error /= error.sum(axis=1, keepdims=True)
    error[np.arange(len(y)), y] -= 1
    error /= len(y)
    found = {}
    for layer in reversed(range(LAYERS)):
        found[f"weight{layer}"], found[f"bias{layer}"] = error.T @ inputs[layer], error.sum(axis=0)
        if layer:
            error = (error @ model[f"weight{layer}"]) * (inputs[layer] > 0)
    return found


def mean(model: Weights) -> float:
    return float(sum(values.sum(dtype=np.float64) for values in model.values())) / RUN["parameters"]


def append(name: str, *values: float) -> None:
    with open(FOLDER / name, "a") as lines:
        lines.write(" ".join(map(repr, values)) + "\n")


class Site:
    """All sites have the same number of samples, so every system must compute their plain mean."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.data = images("train", slice(number - 1, None, SITES)) if RUN["training"] else None
        if self.data and PRETRAINED:  # PyTorch prepares its kernels in the first step
            gradients(zeros(), self.data[0][:BATCH], self.data[1][:BATCH])

    def fit(self, received: Weights, round_number: int) -> Weights:
        """Trains in place, unless an array is read-only or has another type. Rounds count from 1."""
        now = time.time()
        model = {name: np.require(received[name], np.float32, "W") for name in shapes()}
        if self.data and self.number == 1:
            np.savez(FOLDER / "partial.npz", **model)
            (FOLDER / "partial.npz").replace(FOLDER / f"model-{round_number - 1}.npz")
        append(f"{self.number}.received", now, mean(model))
        # More training would delay the sites that are still downloading. Synthetic sites go on, because
        # Flower serves only a few sites at a time, and the others would never get the last version.
        if self.data and round_number > LAST_ROUND:
            threading.Event().wait()
        began = time.thread_time()
        if self.data:
            random = np.random.default_rng([self.number, round_number, RUN["seed"] - 1])
            train(model, *self.data, round_number, random)
        else:
            model["weight"] += np.float32(self.number * SYNTHETIC_STEP)
        seconds = time.thread_time() - began
        append(f"{self.number}.trained", mean(model), seconds)
        return model


def train(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8], round_number: int,
          random: np.random.Generator) -> None:
    order, velocity, rate = random.permutation(len(y)), zeros(), LEARNING_RATE
    if PRETRAINED:
        order, rate = order[:FINE_TUNING_SAMPLES], FINE_TUNING_RATE * (1 - (round_number - 1) / LAST_ROUND)
    for begin in range(0, len(order), BATCH):
        rows = order[begin:begin + BATCH]
        for name, gradient in gradients(model, x[rows], y[rows]).items():
            gradient *= rate
            velocity[name] *= MOMENTUM
            velocity[name] += gradient
            model[name] -= velocity[name]


def accuracy(model: Weights, x: NDArray[np.float32], y: NDArray[np.uint8]) -> float:
    logits = [fine_tuning().logits(model, batch) if PRETRAINED else activations(model, batch)[-1]
              for batch in np.split(x, len(x) // TEST_BATCH)]
    return float((np.concatenate(logits).argmax(axis=1) == y).mean())


def score(first: int) -> None:
    """Appends the test accuracy of a finished run's versions, from `first` on, to `accuracy`."""
    x, y = images("t10k", slice(FINE_TUNING_TESTS if PRETRAINED else None))
    models = [load(f"model-{version}.npz") for version in range(first, LAST_ROUND + 1)]
    with ThreadPoolExecutor() as pool:
        for found in pool.map(lambda model: accuracy(model, x, y), models):
            append("accuracy", found)


def evaluate() -> None:
    """Appends the test accuracy after each round to `accuracy`. No system waits for this."""
    x, y = images("t10k")
    for version in range(1, ROUNDS):
        file = FOLDER / f"model-{version}.npz"
        while not file.exists():
            time.sleep(0.05)
        append("accuracy", accuracy(load(file.name), x, y))
        file.unlink()


if __name__ == "__main__":
    if sys.argv[1:]:
        score(int(sys.argv[1]))
    else:
        evaluate()
