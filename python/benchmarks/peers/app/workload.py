# SPDX-License-Identifier: Apache-2.0
"""What a site does in every system. It shares a folder with the benchmark, which has these files:

    task.json, initial.safetensors   the task and its first version
    site-N.npz                       a site's images
    change.safetensors               for a task that replays a change instead of training
    site-N.marks                     a line for each version: when it arrived, and the CPU seconds of training
    go, over, released               the measurement has begun, it has ended, and the run is stopped
    final.safetensors                the last version, as the first site has received it
"""

from __future__ import annotations

import dataclasses
import importlib
import json
import pathlib
import time
from types import ModuleType

import numpy as np
from numpy.typing import NDArray
from safetensors.numpy import load_file, save_file

Weights = dict[str, NDArray[np.float32]]
BATCH, MOMENTUM = 50, 0.9
POLL_SECONDS = 0.01


@dataclasses.dataclass(frozen=True)
class Task:
    """network: the module that has `logits` and `gradients`, or "" to replay a change
    samples: how many a site trains on in a round
    decay: the share of the learning rate that each round takes away
    """

    network: str
    samples: int
    learning_rate: float
    decay: float = 0
    rounds: int = 0
    seed: int = 0

    @staticmethod
    def read(folder: pathlib.Path) -> Task:
        return Task(**json.loads((folder / "task.json").read_text()))

    @property
    def functions(self) -> ModuleType:
        """Imported on first use, so that only the sites of a pretrained model import PyTorch."""
        return importlib.import_module(self.network)


def initial(folder: pathlib.Path) -> Weights:
    return dict(sorted(load_file(folder / "initial.safetensors").items()))


class Site:
    """All sites have the same number of samples, so every system must compute their plain mean."""

    def __init__(self, folder: pathlib.Path, name: str) -> None:
        self._folder, self._name, self._number = folder, name, int(name.removeprefix("site-"))
        self.task, self._training_seconds = Task.read(folder), 0.0
        with np.load(folder / f"{name}.npz") as data:
            self.x, self.y = data["x"], data["y"]
        if self.task.network:  # PyTorch prepares its kernels in the first step
            self.task.functions.gradients(initial(folder), self.x[:BATCH], self.y[:BATCH])
        else:
            self._change = load_file(folder / "change.safetensors")

    def fit(self, received: Weights, round_number: int) -> Weights:
        """Trains in place, unless an array is read-only or has another type. Rounds count from 1."""
        with open(self._folder / f"{self._name}.marks", "a") as marks:
            marks.write(f"{time.time()} {self._training_seconds}\n")
        model = {name: np.require(values, np.float32, "CW") for name, values in received.items()}
        if round_number > self.task.rounds:
            # More work would delay the sites that are still downloading.
            self._await("over")
            if self._number == 1:
                save_file(model, self._folder / "partial")
                (self._folder / "partial").replace(self._folder / "final.safetensors")
            self._await("released")
            return model
        if round_number == 1:
            self._await("go")
        began = time.thread_time()
        self.train(model, round_number)
        self._training_seconds += time.thread_time() - began
        return model

    def _await(self, name: str) -> None:
        while not (self._folder / name).exists():
            time.sleep(POLL_SECONDS)

    def train(self, model: Weights, round_number: int) -> None:
        task = self.task
        random = np.random.default_rng([self._number, round_number, task.seed])
        if not task.network:
            # The shifts make the sites' and the rounds' changes differ, as those of training would.
            for name, change in sorted(self._change.items()):
                model[name] += np.roll(change, random.integers(len(change)), axis=0)
            return
        order = random.permutation(len(self.y))[:task.samples]
        velocity = {name: np.zeros_like(values) for name, values in model.items()}
        rate = task.learning_rate * max(0, 1 - task.decay * (round_number - 1))
        for rows in np.split(order, len(order) // BATCH):
            for name, gradient in task.functions.gradients(model, self.x[rows], self.y[rows]).items():
                gradient *= rate
                velocity[name] *= MOMENTUM
                velocity[name] += gradient
                model[name] -= velocity[name]
