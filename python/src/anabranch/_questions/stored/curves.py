# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of Kaplan-Meier curves, in which the sites could group their times."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.kaplan_meier import folded
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.table_one import groups_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.stored.steps import without, zeros
from anabranch._questions.totals.program import WIDE_BITS, FitError, Program, Request, add_reals

BY_TIME = "counts by time and group"
UNIT = 1 << 16  # one row, in the counts that are spread over adjacent times


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    groups, times = len(groups_of(analysis)), len(analysis["times"])
    if analysis.version < 3:
        dropped, total, *rounded = yield Request(
            BY_TIME, [zeros(2), zeros(2 * groups * times), *[zeros(1)] * (analysis.version > 1)])
        return _fit_of(analysis, total.reshape(2, groups, times), dropped) | (
            {"rounded": bool(rounded[0][0])} if rounded else {})
    if analysis.version < 5:
        return (yield from without("outlasting", _count(analysis, groups, times)))
    fit = yield from _count(analysis, groups, times)
    if fit["rounded"]:
        yield from coarse_grid.require_fine(np.array(analysis["times"]), fit, _without_those_that_stay)
    return fit


def _count(analysis: Analysis, groups: int, times: int) -> Program[Document]:
    _, (grouping_sites,) = yield Request("the rows of each group", [zeros(groups), zeros(1)])
    cells = zeros(2 * groups * (times + 1))
    dropped, total, rounded, *others = yield Request(
        BY_TIME, [zeros(2), cells, zeros(1), *[cells, cells, cells, zeros(groups)] * bool(grouping_sites)])
    total = total.reshape(2, groups, -1)
    fit = _fit_of(analysis, folded(total), dropped) | {"rounded": bool(rounded[0])}
    fit["outlasting"] = total[0, :, -1].tolist()
    if grouping_sites:
        spread, below, above = (each.reshape(total.shape) for each in others[:3])
        running = np.cumsum(total, axis=2)
        fit["grouping"] = {"sites": int(grouping_sites), "absent": others[3].tolist(),
                           "spread": (folded(spread) / UNIT).tolist(),
                           "fewest": _up_to_end(running - below), "most": _up_to_end(running + above)}
    return fit


def _up_to_end(cumulative: Array) -> list[list[list[int]]]:
    """Removes the further time. No true event is there, so the last time has all of them."""
    return [cumulative[0, :, :-1].tolist(), np.delete(cumulative[1], -2, axis=1).tolist()]


def _fit_of(analysis: Analysis, total: Array, dropped: Array) -> Document:
    if not total.any():
        raise FitError("no site has a complete row")
    censored, observed = total.tolist()
    return {"groups": groups_of(analysis), "censored": censored, "events": observed,
            "nobs": int(total.sum()), "dropped": dropped.tolist()}


def _without_those_that_stay(step: int, early: Array) -> Program[Array]:
    (sites, _), = yield from add_reals("the end of the follow-up", [[0, 0]], bits=WIDE_BITS)
    if not sites:
        return early
    (later,), stayed = yield Request("the rows that are followed to that end", [zeros(1), zeros(len(early))])
    return np.asarray(np.maximum(early - stayed * (not later), 0))
