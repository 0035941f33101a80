# SPDX-License-Identifier: Apache-2.0
"""A site's part in the evaluation of a fitted GLM or boosted model, which needs no app."""

from __future__ import annotations

import pathlib
from typing import Any

import numpy as np

from anabranch._analysis.prediction import FittedModel
from anabranch._data.metrics import auc, explained
from anabranch._loop.score import Score
from anabranch._tables.tables import TableError
from anabranch._totals.evaluation import OutcomeSender
from anabranch._totals.exchange import client_for, of_totals
from anabranch._totals.outcomes import LIMIT_METRICS, Outcomes
from anabranch._totals.small_cells import DEFAULT_MIN_CELL
from anabranch._transport.console import Console
from anabranch.invitation import Invitation
from anabranch.privacy.floor import PrivacyFloor


def scored(model: FittedModel, source: Any, max_memory: int | None = None, site: str = ""
           ) -> tuple[Outcomes, Score]:
    rows = model.rows(source, max_memory, site)
    if not len(rows):
        raise TableError("the table has no complete row" + " that meets the model's criteria"
                         * any(rows.excluded))
    truth, margins = model.outcome(rows), model.margins(rows)
    if model.is_binary:
        logits = margins[0].astype(float)
        return (Outcomes(len(rows), 0, 0, logits, truth > 0, are_logits=True),
                Score("AUC", auc(logits, truth), truth=truth))
    if len(margins) > 1:
        correct = int((margins.argmax(axis=0) == truth).sum())
        return Outcomes(len(rows), correct, len(rows)), Score("accuracy", correct / len(rows), truth=truth)
    with np.errstate(all="ignore"):
        return Outcomes(len(rows)), Score("R²", explained(model.predictions(margins), truth), truth=truth)


class ModelScorer(OutcomeSender):
    def __init__(self, site: str, folder: pathlib.Path, outcomes: Outcomes, score: Score, floor: PrivacyFloor,
                 min_cell: int | None, needs_masks: bool) -> None:
        least = min_cell or max(floor.min_rows, DEFAULT_MIN_CELL)
        super().__init__(site, folder, floor, least, needs_masks, print)
        self._folder, self._outcomes, self._scores = folder, outcomes._replace(least=least), score.metrics()

    def take_part(self, invitation: Invitation, console: Console) -> None:
        floor = of_totals(self._floor, LIMIT_METRICS)
        with client_for(invitation, self._folder, self, floor, console) as client:
            client.take_part()
