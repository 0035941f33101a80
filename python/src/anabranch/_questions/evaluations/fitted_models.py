# SPDX-License-Identifier: Apache-2.0
"""The evaluation of a fitted GLM or boosted model, which needs no app."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.selection import require_no_outliers, selected
from anabranch._questions.disclosure.cohort import having
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import left_out
from anabranch._questions.evaluations.outcomes import Outcomes
from anabranch._questions.evaluations.program import scores, withheld_sites
from anabranch._questions.site import QuestionSite
from anabranch._questions.totals.program import Program
from anabranch._training.data.metrics import auc, explained
from anabranch._training.loop.score import Score


def site_of(model: FittedModel, rows: Rows, floor: PrivacyFloor, limits: Limits,
            on_sites: Callable[[Sequence[str]], None] = lambda sites: None, leaves_out: bool = False
            ) -> QuestionSite:
    """Checks the table, so that a wrong one fails before other sites wait for this one."""
    own = scored(model, rows)
    if not (own.labelled or len(own.scores)):  # R² rests on sums of the outcome, and not on counts or ranks
        require_no_outliers(model.analysis, rows, limits)
    return QuestionSite(functools.partial(program, model, rows, floor=floor, leaves_out=leaves_out), limits,
                        rows.digest(), on_sites=on_sites)


def program(model: FittedModel, rows: Rows, limits: Limits, floor: PrivacyFloor | None = None,
            leaves_out: bool = False) -> Program[Document]:
    """limits: as agreed. leaves_out: whether each site scores the model of the other sites instead"""
    analysis, floor = model.analysis, floor or PrivacyFloor()
    own = scored(model, rows).within(floor, print)
    withheld = yield from withheld_sites(own, limits)
    if analysis.preparation.criteria or leaves_out:  # these scores must wait for the checks below
        own = Outcomes(is_withheld=own.is_withheld)
    if withheld and len(limits.seat.sites) - len(withheld) < limits.terms.sites:
        limits.seat.on_sites(limits.seat.sites)
        return (yield from scores(dataclasses.replace(own, is_withheld=True), withheld, limits))
    _, used, counting = yield from selected(analysis, Rows.empty(analysis) if own.is_withheld else rows,
                                            limits, is_fitted=True)
    facts = yield from counting
    if leaves_out:
        model = yield from left_out.model_of_others(analysis, used, limits)
    if not own.is_withheld:
        own = scored(model, used).within(dataclasses.replace(floor, min_rows=1), lambda warning: None)
    found = yield from scores(own, withheld, limits)
    if empty := [each for each in facts["empty"] if each not in withheld]:
        found["notes"].append(f"{having(empty)} no complete row"
                              f"{' that meets the criteria' * bool(analysis.preparation.criteria)}, so the "
                              "results are of the other sites")
    found["notes"] += facts["notes"]
    return found | {key: facts[key] for key in ["flow"] if key in facts}


def scored(model: FittedModel, rows: Rows) -> Outcomes:
    if not len(rows):
        return Outcomes()
    truth, margins = model.outcome(rows), model.margins(rows)
    if model.is_binary:
        own = Outcomes(len(rows), 0, 0, margins[0].astype(float), truth > 0, are_logits=True)
        score = Score("AUC", auc(own.scores, truth))
    elif len(margins) > 1:
        own = Outcomes(len(rows), int((margins.argmax(axis=0) == truth).sum()), len(rows))
        score = Score("accuracy", own.correct / len(rows))
    else:
        with np.errstate(all="ignore"):
            own, score = Outcomes(len(rows)), Score("R²", explained(model.predictions(margins), truth))
    return dataclasses.replace(own, metrics=score.metrics())
