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
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._disclosure import HELD_OUT_ROWS
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations.outcomes import Outcomes, binary_outcomes
from anabranch._questions.evaluations.program import program
from anabranch._questions.site import QuestionSite
from anabranch._questions.totals.exchange import IS_LAST, NO_RESULT, of_totals, without_totals
from anabranch._questions.totals.sum_reader import Sums
from anabranch._questions.totals.sums_handler import SumsHandler, has_sums
from anabranch._training.client.client import Client
from anabranch._training.client.state import State
from anabranch._training.client.training import Training
from anabranch._training.join.options import SiteOptions
from anabranch._training.join.site import Backend, Site
from anabranch._training.loop.score import score
from anabranch.errors import AnabranchError


def evaluate(invitation: Invitation, model: Any, folder: pathlib.Path, floor: PrivacyFloor, limits: Limits,
             on_sites: Callable[[Sequence[str]], None], **options: Any) -> None:
    """Takes part until the run ends. options: `test`, `metric`, `evaluate` and `max_memory` of `join`"""
    counts: set[str] = set()

    def take_part(client: Client, training: Training, *_: object) -> bool:
        # To the job, sending sums is training.
        evaluator: Any = Evaluator(str(invitation.client), folder, training, floor, limits, counts, on_sites)
        client.trainer = evaluator
        client._only_evaluates = False
        client.hand_rounds_to(SumsHandler)
        client.take_part()
        return False  # there is no best version to fetch

    if own := options.get("evaluate"):
        options["evaluate"] = noting_counts(own, counts)
    of_sums = of_totals(floor, (IS_LAST, NO_RESULT))
    site = Site(invitation, model, None, None, SiteOptions(floor=of_sums, **options))
    with contextlib.closing(State(folder, invitation.federation, invitation.client)) as state:
        site.run(Backend(state, lambda: Topics(invitation), Client, take_part))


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
    """Scores the model once, and then follows the program. counts: is filled while the model is scored"""

    streams = True

    def __init__(self, name: str, folder: pathlib.Path, training: Training, floor: PrivacyFloor,
                 limits: Limits, counts: Collection[str],
                 on_sites: Callable[[Sequence[str]], None] = lambda sites: None) -> None:
        self._name, self._folder, self._training = name, folder, training
        self._floor, self._limits, self._counts, self._on_sites = floor, limits, counts, on_sites
        self._site: QuestionSite | None = None

    def require_fit(self, manifest: Fields) -> None:
        if not has_sums(manifest):
            raise AnabranchError("the run's model has no place for sums")
        self._training.require_fit(without_totals(manifest))

    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[Part], dict[str, float]]:
        if not self._site:
            own = self._scored(plan, received)
            site = QuestionSite(functools.partial(program, own), self._limits, own.digest(),
                                on_sites=self._on_sites)
            site.open(self._folder, self._name)
            self._site = site
        return self._site.answer(plan, sums, received)

    def is_last(self, sums: Sums) -> bool:
        return bool(self._site and self._site.is_last(sums))

    def _scored(self, plan: Fields, received: Any) -> Outcomes:
        assignment = {**plan["assignment"], "trainBlocks": []}
        returned = self._training.evaluate({**plan, "assignment": assignment}, received)
        metrics = {name: value for name, value in returned.items()
                   if name not in ("samples", HELD_OUT_ROWS) and not name.startswith(PREFIX)}
        found = outcomes_of(self._training, int(returned.get(HELD_OUT_ROWS, 0)))
        return dataclasses.replace(found, metrics=metrics, counts=self._counts).within(self._floor,
                                                                                       self._training.warn)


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
