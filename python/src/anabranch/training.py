# SPDX-License-Identifier: Apache-2.0
"""A user's own training loop as what a client trains with."""
from __future__ import annotations

import math
import numbers
import pathlib
import time
from typing import Any, Callable, Mapping

import numpy as np

from anabranch.ask import Ask, global_random, read, set_global_random, write
from anabranch.client import Trained, Vectors
from anabranch.codec import UpdateEncoder
from anabranch.console import Console
from anabranch.errors import AnabranchError, SitOut
from anabranch.manifest import Layout
from anabranch.model import Adjust, Array, Model
from anabranch.records import Fields
from anabranch.score import Score, score
from anabranch.state import State

Fit = Callable[..., Any]  # (model, ask), and what a user gives beside these
MOST_METRICS, LONGEST_NAME = 60, 64  # what is measured here comes to them


class Training:
    """Trains a user's model by her loop.

    asked: the settings of the newest round's training
    beside: gives further metrics, before a version is measured
    """

    def __init__(self, model: Model, fit: Fit, test: Any, state: State, federation: str, console: Console,
                 evaluate: Fit | None = None) -> None:
        self.model, self._fit, self._test = model, fit, test
        self._state, self._federation, self._console = state, federation, console
        self._evaluate = evaluate
        self.beside: Callable[[], dict[str, float]] = dict
        self._layout: Layout | None = None
        self.asked: Fields | None = state.asked

    def require_fit(self, manifest: Fields) -> None:
        """AnabranchError if the model is not the federation's."""
        self._layout = Layout(manifest, self.model, self._federation)
        here = self.model.read()
        self.model.write({name: array for name, array in self._state.local().items()
                          if name in here and here[name].shape == array.shape})

    def receive(self, vectors: Vectors) -> dict[str, Array]:
        """Gives the model the federation's values; returns them by name."""
        assert self._layout
        arrays = self._layout.arrays(vectors)
        self.model.write(arrays)
        return arrays

    def train(self, announcement: Fields, manifest: Fields, received: Vectors, encoder: UpdateEncoder
              ) -> Trained:
        """Has the user's loop train as the plan asks."""
        assert self._layout
        layout, plan = self._layout, announcement["plan"]
        blocks = plan["assignment"]["trainBlocks"]
        beside = self.beside()
        self.receive(received)
        began = self.model.read()  # in the model's own precision
        # What stays with this client is in no block, and is always its own to train.
        trained = frozenset(name for name in began if layout.block.get(name, blocks[0]) in blocks)

        proximal = np.float32(plan["training"]["proximal"])

        def adjust(gradients: dict[str, Array]) -> dict[str, Array]:
            if plan["encoding"]["restricted"]:
                kept = layout.arrays(encoder.restrict(layout.vectors(gradients, blocks)))
                gradients = {name: kept.get(name, array) for name, array in gradients.items()}
            if proximal:
                now = self.model.read(gradients)
                gradients = {name: array + proximal * (now[name] - began[name]) * (name in layout.block)
                             for name, array in gradients.items()}
            return gradients

        adjusts = plan["encoding"]["restricted"] or proximal
        self.asked = asked_by(plan)
        self._state.asked = self.asked
        metrics = {**self.held_out(), **beside}
        measured = self.fit(
            plan["round"], encoder.seed, trained, adjust if adjusts else None,
            self._state.training(announcement))
        now = self.model.read()
        self._state.keep_local({name: array for name, array in now.items() if name not in layout.block})
        for name in trained:
            if not np.isfinite(now[name]).all():
                raise SitOut(f"fit has left values in '{name}' that are not finite: a lower learning rate "
                             "may help")
        return Trained(layout.vectors(began, blocks), layout.vectors(now, blocks), {**metrics, **measured})

    def evaluate(self, plan: Fields, received: Vectors) -> dict[str, float]:
        """Metrics of the federation's model, for a plan that trains nothing."""
        beside = self.beside()
        self.receive(received)
        own = self._evaluate and self._evaluate(self.model.module, self._ask(
            plan["round"], plan["seed"], frozenset(), None, self._state.task_folder("evaluation"),
            asked_by(plan)))
        return {**self.held_out(), **beside, **numbers_of(own)}

    def held_out(self) -> dict[str, float]:
        """Metrics of the model as it is, on samples that it does not train on."""
        return {} if self._test is None else self.score().metrics()

    def score(self) -> Score:
        """How good the model is now."""
        return score(self.model, self._test)

    def fit(self, round_: int, seed: int, trained: frozenset[str], adjust: Adjust | None,
            folder: pathlib.Path, settings: Fields | None = None) -> dict[str, float]:
        """Calls the user's loop once; returns what it measured.

        If it has returned already in this round, before the process was killed, it is not called again.
        """
        end = folder / "returned"
        if round_ and (returned := read(end)):
            self.model.write(returned["model"])
            set_global_random(returned["random"])
            return dict(returned["metrics"])
        asked = settings or self.asked
        assert asked
        ask = self._ask(round_, seed, trained, adjust, folder, asked)
        start = time.perf_counter()
        with self.model.training(trained, adjust):
            measured = numbers_of(self._fit(self.model.module, ask))
        metrics = {"seconds": time.perf_counter() - start, **measured}
        if round_:
            write(end, {"model": self.model.read(), "random": global_random(), "metrics": metrics})
        return metrics

    def _ask(self, round_: int, seed: int, trained: frozenset[str], adjust: Adjust | None,
             folder: pathlib.Path, asked: Fields) -> Ask:
        what = f"round {round_}: training" if round_ else "training"
        of_epoch = math.ceil(max(1, self._state.samples) / asked["batchSize"])
        steps = asked.get("steps") or asked["epochs"] * of_epoch
        noise = asked.get("noise")
        inside = noise if round_ and noise and noise["by"] == "TRAINING" else {"multiplier": 0, "clip": 0}
        self._console.now(what)
        return Ask(round_, math.ceil(steps / of_epoch), asked["batchSize"], asked["learningRate"],
                   asked["momentum"], asked["proximal"], steps, trained, asked["stage"], asked["lambda"],
                   asked["gamma"], seed % 2**63, asked["extra"], folder, adjust,
                   lambda done, of: self._console.progress(what, done, of),
                   micro_batch_size=asked.get("microBatchSize") or asked["batchSize"],
                   mask_absent_labels=asked.get("maskAbsentLabels", False),
                   noise_multiplier=inside["multiplier"], noise_clip=inside["clip"])


def asked_by(plan: Fields) -> Fields:
    """How a plan asks to train."""
    return {**plan["training"], **{name: plan["assignment"][name] for name in ("lambda", "gamma", "stage")}}


def numbers_of(returned: Any) -> dict[str, float]:
    """The metrics that a user's loop has returned."""
    if returned is None:
        return {}
    if not isinstance(returned, Mapping):
        raise AnabranchError(f"fit has to return nothing or a dict of metrics, not {type(returned).__name__}")
    found = {}
    for name, value in returned.items():
        if not isinstance(value, numbers.Real) and not hasattr(value, "item"):
            raise AnabranchError(f"the metric '{name}' that fit returned is no number: {value!r}")
        found[str(name)] = float(value)
    finite = {name: value for name, value in found.items() if math.isfinite(value)}
    if len(finite) > MOST_METRICS or any(len(name) > LONGEST_NAME for name in finite):
        raise AnabranchError(f"fit may return up to {MOST_METRICS} metrics, with names of up to "
                             f"{LONGEST_NAME} characters")
    return finite
