# SPDX-License-Identifier: Apache-2.0
"""The sums of an evaluation, for a model of any kind."""

from __future__ import annotations

import itertools

import numpy as np

from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import VERSION
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import site_scores
from anabranch._questions.evaluations.binary import BinaryScores
from anabranch._questions.evaluations.outcomes import PERMISSION, Outcomes
from anabranch._questions.totals.program import Program, Request, counts


def program(own: Outcomes, limits: Limits) -> Program[Document]:
    """limits: as agreed"""
    withheld, seat = (yield from withheld_sites(own, limits)), limits.seat
    adds, = yield Request("whether the site adds any rows",
                          [counts(seat.slots([bool(own.rows or own.metrics) and not own.is_withheld]))])
    seat.on_sites(list(itertools.compress(seat.sites, adds)) or seat.sites)
    return (yield from scores(own, withheld, limits))


def withheld_sites(own: Outcomes, limits: Limits) -> Program[list[str]]:
    # The input of an app's evaluation has no version, so a later release can read it here.
    _, flags = yield Request("the version of the evaluation, and whether the site withholds its rows",
                             [counts([VERSION]), counts(limits.seat.slots([own.is_withheld]))])
    return list(itertools.compress(limits.seat.sites, flags))


def scores(own: Outcomes, withheld: list[str], limits: Limits) -> Program[Document]:
    used = Outcomes() if own.is_withheld else own
    notes = [f"{', '.join(withheld)} sent no totals, so the pooled results are of the other sites. A site "
             f"withholds them if privacy.metrics lacks {PERMISSION}, or if it has fewer test rows than "
             "min_rows"] * bool(withheld)
    found: Document = {"rows": None}
    hidden: list[str] = []
    if not (yield from limits.passes(np.array([used.rows])))[0]:
        notes.append(f"there is no pooled score, because it would show {limits.rule}")
    else:
        (rows,), = yield Request("the test rows", [counts([used.rows])])
        found["rows"] = int(rows) or None
        is_binary, is_other, are_logits = yield from limits.terms.test.any_site(
            np.array([len(used.scores) > 0, len(used.scores) < used.rows, used.has_logits]))
        if is_binary and is_other:
            notes.append("there is no pooled score, because the task is binary at only some sites")
        elif is_binary:
            binary = BinaryScores(used.by_label(), bool(are_logits), limits)
            found |= yield from binary.program()
            hidden += [site_scores.AUC] * (not binary.is_varied)
        else:
            found |= yield from _accuracy(used, limits)
    of_sites = yield from site_scores.program(own, limits, found, hidden)
    return found | of_sites | {"withheld": withheld,
                               "notes": [*notes, *found.get("notes", ()), *of_sites["notes"]]}


def _accuracy(own: Outcomes, limits: Limits) -> Program[Document]:
    cells = np.array([own.correct, own.labelled - own.correct])
    if not (yield from limits.passes(cells)).all():
        return {"notes": ["there is no pooled accuracy, because the right or the wrong predictions would "
                          f"show {limits.rule}"]}
    (right, wrong), = yield Request("the right and the wrong predictions", [counts(cells)])
    return {"accuracy": int(right) / int(right + wrong) if right + wrong else None}
