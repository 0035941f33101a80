# SPDX-License-Identifier: Apache-2.0
"""What a site would have without the others."""
from __future__ import annotations

import dataclasses
import functools
import math

from anabranch._loop.ask import read, write
from anabranch._transport.console import Console
from anabranch._site.local import renamed
from anabranch._model.model import Array, Arrays
from anabranch._base.randomness import global_random, set_global_random
from anabranch._loop.score import Score
from anabranch._model.snapshot import Snapshot
from anabranch._site.state import State
from anabranch._site.training import Training


class Alone:
    """A second model, trained as often as the client was part of a round, on its samples alone."""

    def __init__(self, training: Training, initial: Arrays | None, kept: State, console: Console) -> None:
        """initial: the weights to start from; None for those that `training` keeps"""
        self._training, self._kept, self._console = training, kept, console
        self._file = kept.folder / "alone"
        self._rounds, self._initial, self._loaded = 0, initial, False
        self._weights: Arrays = {}  # those that have been trained, at least
        self._newest: Score | None = None
        self._best: Score | None = None

    def _load(self) -> None:
        """Not before the first use: joining a new run moves the files of an earlier one aside."""
        found: tuple[int, dict[str, Array], Score, Score] | None = None if self._loaded else read(self._file)
        self._loaded = True
        # Scores by another metric cannot be compared, so the baseline is then trained again.
        if found and found[0] <= self._kept.rounds and found[2].name == self._training.score().name:
            self._rounds, self._weights, self._newest, self._best = found
            self._weights = renamed(self._weights, self._training.model)

    def metrics(self) -> dict[str, float]:
        """Its score now, as `aloneAuc` or the like. A restart goes on from here."""
        self._load()
        if self._rounds < self._kept.rounds:
            self._catch_up()
            write(self._file, (self._rounds, dict(self._weights), self._newest, self._best))
        measured = self._newest.metrics() if self._newest else {}
        return {name.replace("heldOut", "alone"): value for name, value in measured.items()
                if name != "heldOutSamples"}

    def best(self) -> Score | None:
        """Its best score after any round; None if a person has not waited for it."""
        self._load()
        if self._rounds >= self._kept.rounds:
            return self._best
        self._console.say(f"training the local-only baseline, {self._kept.rounds - self._rounds} rounds")
        try:
            self._catch_up()
            return self._best
        except KeyboardInterrupt:
            self._console.say("the comparison was interrupted")
            return None

    def _catch_up(self) -> None:
        training, model = self._training, self._training.model
        together, random = model.snapshot(), global_random()
        try:
            initial = training.initial() if self._initial is None else self._initial
            model.write(initial)
            model.write(self._weights)
            frozen = model.frozen()

            def altered() -> set[str]:
                views = model.views()
                return {name for name in together if not (
                    name in frozen and isinstance(initial, Snapshot) and initial.has(name, views[name]))}

            for round_ in range(self._rounds + 1, self._kept.rounds + 1):
                self._console.progress("local-only baseline", round_ - 1, self._kept.rounds)
                training.fit(0, round_, frozenset(together), None, self._kept.task_folder(f"alone {round_}"),
                             amend=functools.partial(dataclasses.replace, schedule_round=round_), stored=altered)
                self._newest = training.score()
                if (self._best is None or math.isnan(self._best.value)
                        or self._newest.value > self._best.value):
                    self._best = self._newest
            self._rounds, self._weights = self._kept.rounds, model.snapshot(altered())
        finally:
            model.write(together)
            set_global_random(random)
