# SPDX-License-Identifier: Apache-2.0
"""A site's part in the evaluation of a fitted GLM or boosted model, which needs no app."""

from __future__ import annotations

import pathlib

import numpy as np

from anabranch._base.documents import Document
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.console import Console
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.selection import require_no_outliers
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals import flow
from anabranch._questions.totals.digits import Layout, Totals
from anabranch._questions.totals.evaluation import OutcomeSender
from anabranch._questions.totals.exchange import client_for, of_totals
from anabranch._questions.totals.outcomes import LIMIT_METRICS, Outcomes, with_flow
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.tables import TableError
from anabranch._training.data.metrics import auc, explained
from anabranch._training.loop.score import Score

R_SQUARED = "R²"


def counts_flow(given: Document | None) -> bool:
    """Whether a run's input asks for the excluded rows. Those of some stored runs do not."""
    return (given or {}).get("flow") is True


def layout_of(model: FittedModel) -> Layout:
    """That of a run that counts the flow. The incomplete rows follow those that the criteria exclude."""
    return with_flow(flow.length(model.analysis.preparation) + 1)


def flow_report(model: FittedModel, totals: Totals) -> tuple[list[Document], list[str]]:
    """Returns the rows of the table, and the notes. totals: of the last round"""
    preparation, counts = model.analysis.preparation, list(totals["flow"])
    incomplete = counts.pop(len(preparation.criteria))
    return flow.report(preparation, counts, totals["rows"][0], incomplete, is_shared=True)


def scored(model: FittedModel, rows: Rows) -> tuple[Outcomes, Score]:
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
        value = explained(model.predictions(margins), truth)
    return Outcomes(len(rows)), Score(R_SQUARED, value, truth=truth)


class ModelScorer(OutcomeSender):
    def __init__(self, site: str, folder: pathlib.Path, model: FittedModel, rows: Rows, floor: PrivacyFloor,
                 min_cell: int | None, needs_masks: bool, sends_flow: bool) -> None:
        least, (outcomes, score) = min_cell or max(floor.min_rows, DEFAULT_MIN_CELL), scored(model, rows)
        if score.name == R_SQUARED:  # the other scores rest on counts and ranks, not on sums
            require_no_outliers(model.analysis, rows, Limits(min_cell))
        counts = flow.shared([*rows.excluded, rows.dropped], rows.listed, least) if sends_flow else ()
        super().__init__(site, folder, floor, least, needs_masks, print, counts)
        self._folder, self._outcomes, self._scores = folder, outcomes._replace(least=least), score.metrics()

    def take_part(self, invitation: Invitation, console: Console) -> None:
        floor = of_totals(self._floor, LIMIT_METRICS)
        with client_for(invitation, self._folder, self, floor, console) as (client, _):
            client.take_part()
