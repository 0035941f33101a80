# SPDX-License-Identifier: Apache-2.0
"""A site's part in an evaluation run: it scores the published model, and sends totals."""

from __future__ import annotations

import contextlib
import math
import pathlib
from collections.abc import Mapping
from typing import Any

import numpy as np

from anabranch._base.vectors import Sliced
from anabranch._data.metrics import choose
from anabranch._data.tasks import IGNORED, distribution_axes, without_unit_axes
from anabranch._join.options import SiteOptions
from anabranch._join.site import Backend, Site
from anabranch._loop.score import score
from anabranch._site.client import Client
from anabranch._site.state import State
from anabranch._site.training import Training
from anabranch._totals.exchange import TotalsTrainer, of_totals, without_totals
from anabranch._totals.pooled_scores import LAYOUT, Outcomes
from anabranch._transport.topics import Topics
from anabranch._wire.records import Fields
from anabranch.errors import AnabranchError
from anabranch.invitation import Invitation
from anabranch.privacy._disclosure import HELD_OUT_ROWS, require_rows
from anabranch.privacy.floor import PrivacyFloor

PERMISSION = "scoreHistogram"  # among a site's permitted metrics


def evaluate(invitation: Invitation, model: Any, folder: pathlib.Path, floor: PrivacyFloor, **options: Any
             ) -> None:
    """Takes part until the run ends. options: `test`, `metric`, `evaluate` and `max_memory` of `join`"""
    def take_part(client: Client, training: Training, *_: object) -> bool:
        # To the job, sending totals is training.
        client.trainer = _Evaluator(invitation.client, folder, training, floor.min_rows)
        client._only_evaluates = False
        client.take_part()
        return False  # there is no best version to fetch

    site = Site(invitation, model, None, None, SiteOptions(floor=of_totals(floor), **options))
    with contextlib.closing(State(folder, invitation.federation, invitation.client)) as state:
        site.run(Backend(state, lambda: Topics(invitation), Client, take_part))


class _Evaluator(TotalsTrainer):
    def __init__(self, site: str, folder: pathlib.Path, training: Training, min_rows: int) -> None:
        super().__init__(site, folder, LAYOUT, lambda earlier: self._outcomes.totals(earlier))
        self._training, self._min_rows = training, min_rows
        self._metrics: dict[str, float] | None = None
        self._outcomes = Outcomes(0)

    def require_fit(self, manifest: Fields) -> None:
        super().require_fit(manifest)
        self._training.require_fit(without_totals(manifest))

    def evaluate(self, plan: Fields, received: Mapping[int, Sliced]) -> dict[str, float]:
        if self._metrics is None:
            assignment = {**plan["assignment"], "trainBlocks": []}
            blocks: Any = received
            metrics = self._training.evaluate({**plan, "assignment": assignment}, blocks)
            self._outcomes = outcomes_of(self._training, int(metrics.get(HELD_OUT_ROWS, 0)))
            require_rows(max(1, self._outcomes.rows), self._min_rows, "the test data")
            self._metrics = {name: value for name, value in metrics.items() if name != "samples"}
        return self._metrics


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


def binary_outcomes(outputs: Any, targets: Any) -> Outcomes:
    """Two outputs give the second one if they are probabilities, and otherwise their difference."""
    outputs, targets = without_unit_axes(outputs.astype(np.float64), targets)
    _, scores, positive, _ = choose(outputs, targets, "auc")
    if distribution_axes(outputs):  # the difference would lose the digits of a probability near 0
        return Outcomes(len(scores), 0, 0, outputs[targets.reshape(len(targets), -1)[:, 0] != IGNORED, 1],
                        positive)
    return Outcomes(len(scores), 0, 0, scores, positive, are_logits=outputs.ndim > 1)
