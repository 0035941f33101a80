# SPDX-License-Identifier: Apache-2.0
"""The shared Cox baseline of versions 1 to 5, which merged times by their pooled counts."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import cox
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.merged_likelihood import SHIFTS
from anabranch._questions.analyses.newton import Evaluation, product, upper
from anabranch._questions.analyses.partial_likelihood import add_up
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.relations import View
from anabranch._questions.stored.design_check import CountedDesign
from anabranch._questions.totals.program import WIDE_BITS, FitError, Program, Request, add_reals, counts
from anabranch._questions.totals.small_cells import is_small


class SharedTimes(NamedTuple):
    """ends: the last index in the grid of each merged time

    keeps_order: whether the rows of a merged time kept their order on the grid. Otherwise they were tied
    """

    ends: Array
    keeps_order: bool = False


def program(analysis: Analysis, design: CountedDesign) -> Program[Document]:
    grid, least, size = analysis["times"], analysis["min_events"], len(design.names)
    if analysis.version == 1:
        censored, events = np.reshape((yield from design.count_with(2 * len(grid), [])), (2, -1))
        shared = SharedTimes(np.array(_interval_ends(censored, events, least)))
    else:
        total, = yield Request("counts by time", [counts(np.zeros(2 * len(grid)))])
        censored, events = total.reshape(2, -1)
        design.left_out = int(censored.sum() * is_small(censored.sum(), least))
        part = View(design.terms, [], np.arange(0))
        event = [] if design.left_out else [column_of(analysis["event"], np.zeros(0))]
        yield from design.count_with(0, [part._replace(responses=event), part], responses=0)
        shared = _merge(censored, events, least)
    ties = np.diff(np.cumsum(events)[shared.ends], prepend=0)
    cox.require_events(analysis, int(ties.sum()))
    yield from design.standardize({})

    def evaluate(beta: Array) -> Program[Evaluation]:
        by_time = [np.zeros((len(ties), size + 1))] * (1 if shared.keeps_order else 2)
        yield from add_reals("risk sums by time", by_time, beta, WIDE_BITS)
        return (yield from add_up([0, np.zeros(size), upper(np.zeros((size, size)))], beta, [
            design.means, design.deviations, shared.ends if shared.keeps_order else ties]))

    fit, _, covariance = yield from cox.solve(design, evaluate, int(ties.sum()), "constant")
    fit["times"] = np.array(grid)[shared.ends].tolist()
    if analysis.version == 1:
        return fit
    scores, sites = yield from add_reals(SHIFTS, [np.zeros((1 + 2 * shared.keeps_order, size)), 0])
    rounding, *merging = np.abs(product(covariance, scores.T).T) / np.sqrt(covariance.diagonal())
    fit |= {"grouped": int(sites)} if analysis.version > 2 else {}
    fit |= {"events_by_time": ties.tolist(),
            "shifts": (rounding + np.max(merging, axis=0) if merging else rounding).tolist()}
    if analysis.version > 4 and (causes := cox.coarseness(fit)):
        (rounding_sites,), = yield Request("whether the site has rounded a time", [counts([0])])
        if rounding_sites or fit["grouped"] or len(fit["times"]) < len(grid):
            raise cox.too_coarse(causes)
    return fit


def _merge(censored: Array, events: Array, least: int) -> SharedTimes:
    """Merges times until no combination of the fit's sums is of fewer than `least` rows.

    The server learns a sum for each merged time, and the sums over all events and over all rows. Any
    combination of those weights a row by a function of its time that is continuous, and linear in the hazard
    within each merged time. So it can cancel only one tie of events for each merged time, and one tie of
    censored rows.
    """
    if not events.any() or not is_small(np.array([censored, events]), least).any():
        return SharedTimes(np.arange(len(events)))
    if events.sum() < least:
        raise FitError(f"a shared baseline needs {least} events (min_events), and there are {events.sum()}")
    # Merging from the end keeps the last times small, where few rows are at risk.
    starts = len(events) - 1 - np.array(_interval_ends(0 * censored, events[::-1], least)[::-1])
    at_risk = np.cumsum((censored + events)[::-1])[::-1]
    while 0 < _rows_apart(censored, events, starts, least) < least:
        if len(starts) == 1:
            if is_small(censored.sum(), least):
                raise FitError("nearly all events have one time, so the sums would show the few censored "
                               "rows: choose finer times")
            return SharedTimes(np.array([len(events) - 1]))
        hazards = np.add.reduceat(events, starts) / at_risk[starts]
        starts = np.delete(starts, np.argmin(hazards[:-1] + hazards[1:]) + 1)
    return SharedTimes(np.append(starts[1:], len(events)) - 1, keeps_order=True)


def _rows_apart(censored: Array, events: Array, starts: Array, least: int) -> int:
    """Counts the rows outside each time's largest tie of events, and the largest tie of censored rows."""
    ties = np.bincount(np.cumsum(events > 0), censored)
    # Without the sum of all rows, only those that leave before the first event cancel: they are in no sum.
    tied = ties.max() if censored.sum() >= least else ties[0]
    return int(censored.sum() - tied + events.sum() - np.maximum.reduceat(events, starts).sum())


def _interval_ends(censored: Array, events: Array, least: int) -> list[int]:
    """Returns the last index of each interval. One has `least` events, and no censored row or as many."""
    if least == 1:
        return list(range(len(events)))
    before = np.cumsum(np.pad([censored, events], ((0, 0), (1, 0))), axis=1).T.tolist()

    def hides_rows(start: int, end: int) -> bool:
        left, ended = (late - early for early, late in zip(before[start], before[end], strict=True))
        return bool(ended >= least and not 0 < left < least)

    starts = [0]
    for end in range(1, len(events)):
        starts += [end] if hides_rows(starts[-1], end) else []
    while starts and not hides_rows(starts[-1], len(events)):
        starts.pop()
    if not starts:
        raise FitError(f"a shared baseline needs {least} events, and no censored row or {least} of them")
    return [end - 1 for end in (*starts[1:], len(events))]
