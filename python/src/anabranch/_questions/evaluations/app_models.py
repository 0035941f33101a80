# SPDX-License-Identifier: Apache-2.0
"""A site's part in the evaluation of an app's model, which it downloads with the run's first plan."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
import pathlib
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from anabranch._base.vectors import Sliced
from anabranch._protocol.privacy._disclosure import HELD_OUT_ROWS
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations.outcomes import Outcomes, binary_outcomes
from anabranch._questions.evaluations.program import program
from anabranch._questions.site import QuestionSite
from anabranch._questions.totals.exchange import IS_LAST, NO_RESULT, of_totals, without_totals
from anabranch._questions.totals.sum_reader import Sums
from anabranch._questions.totals.sums_handler import has_sums
from anabranch._training.client.training import Training
from anabranch._training.loop.score import score
from anabranch.errors import AnabranchError


def floor_of_sums(floor: PrivacyFloor) -> PrivacyFloor:
    return of_totals(floor, (IS_LAST, NO_RESULT))


def noting_counts(function: Callable[..., Any], counts: set[str]) -> Callable[..., Any]:
    """Takes the integers that an app's `evaluate` returns for numbers of rows, and collects their names."""
    @functools.wraps(function)
    def noting(*arguments: Any) -> Any:
        returned = function(*arguments)
        for name, value in returned.items() if isinstance(returned, Mapping) else ():
            with contextlib.suppress(AttributeError, RuntimeError, ValueError):
                value = value.item()
            counts.update([str(name)] * isinstance(value, int))
        return returned

    return noting


class Evaluator:
    """Scores the model once, and then follows the program.

    require_fit: checks the manifest of the model
    score: returns the outcomes that the site's floor lets it use, given a plan and the model's blocks
    """

    streams = True

    def __init__(self, name: str, folder: pathlib.Path, require_fit: Callable[[Fields], None],
                 score: Callable[[Fields, Any], Outcomes], limits: Limits,
                 on_sites: Callable[[Sequence[str]], None]) -> None:
        self._name, self._folder, self._require_fit, self._score = name, folder, require_fit, score
        self._limits, self._on_sites = limits, on_sites
        self._site: QuestionSite | None = None

    def require_fit(self, manifest: Fields) -> None:
        if not has_sums(manifest):
            raise AnabranchError("the run's model has no place for sums")
        self._require_fit(without_totals(manifest))

    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[Part], dict[str, float]]:
        if not self._site:
            own = self._score(plan, received)
            site = QuestionSite(functools.partial(program, own), self._limits, own.digest(),
                                on_sites=self._on_sites)
            site.open(self._folder, self._name)
            self._site = site
        return self._site.answer(plan, sums, received)

    def is_last(self, sums: Sums) -> bool:
        return bool(self._site and self._site.is_last(sums))


def scored(training: Training, plan: Fields, received: Any, counts: Collection[str]) -> Outcomes:
    """counts: is filled while the model is scored"""
    assignment = {**plan["assignment"], "trainBlocks": []}
    returned = training.evaluate({**plan, "assignment": assignment}, received)
    metrics = {name: value for name, value in returned.items()
               if name not in ("samples", HELD_OUT_ROWS) and not name.startswith(PREFIX)}
    found = outcomes_of(training, int(returned.get(HELD_OUT_ROWS, 0)))
    return dataclasses.replace(found, metrics=metrics, counts=counts)


def outcomes_of(training: Training, reported_rows: int) -> Outcomes:
    """Tasks that are scored by the user's function, or by Dice, R² or macro AUC, have only a row count."""
    if training._test is None or callable(training._test):
        return Outcomes(reported_rows)
    found = training.score()
    if found.answers is None or found.truth is None:
        raise AnabranchError(found.note)
    rows = len(found.truth)
    if found.name == "AUC" or found.name == "accuracy" and found.answers.shape[1:] == (2,):
        with training._scoring(None):
            raw = training.call("scoring", lambda: score(training.model, training._test, lambda *_: 0))
        return binary_outcomes(raw.answers, raw.truth)
    if found.name == "accuracy" and math.isfinite(found.value):
        return Outcomes(rows, round(found.value * rows), rows)
    if found.name.endswith(" accuracy"):
        return Outcomes(rows, int(found.answers.sum()), int(found.truth.sum()))
    return Outcomes(rows)
