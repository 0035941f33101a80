# SPDX-License-Identifier: Apache-2.0
"""Merges the times of a shared Cox baseline, so that its sums by time show no single rows."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.relations import View
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError, Program, Request, counts
from anabranch._questions.totals.small_cells import is_small


class SharedTimes(NamedTuple):
    """censored, events: of all sites at each time of the grid

    ends: the last index in the grid of each merged time
    keeps_order: whether the rows of a merged time keep their order on the grid. Otherwise they are tied
    """

    censored: Array
    events: Array
    ends: Array
    keeps_order: bool = False

    @property
    def at_risk(self) -> Array:
        return np.cumsum((self.censored + self.events)[::-1])[::-1]

    def merged(self, values: Array) -> Array:
        return np.asarray(np.diff(np.cumsum(values)[self.ends], prepend=0))


def shared_times(analysis: Analysis, design: Design, slots: Array, whole: View, events: Array, limits: Limits
                 ) -> Program[SharedTimes]:
    """Also checks the design. slots: the index of each row's time in the grid

    whole: the terms, the time and the event of all rows
    """
    if limits.pooled > 1 and not limits.is_masked:
        raise RefusalError("a shared baseline needs protection.kind=masked, because a site's own sums for "
                           "each time show single rows",
                           "set protection.kind=masked, or use baseline: stratified")
    # The rows of a time have one weight in every sum, so a site's own limit on its counts protects them.
    if (least := analysis["min_events"]) < limits.pooled and limits.own < limits.pooled:
        raise RefusalError(f"this site needs min_events of at least {limits.pooled} ({limits.pooled_key})",
                           "raise min_events")
    times = len(analysis["times"])
    cells = np.bincount((events * times + slots).astype(np.intp), minlength=2 * times)
    design.require_own({analysis["event"]: events})  # before the first sum, while the run can do without it
    design.check.require_own(whole)
    limits.require_stated_cells(cells, "a time")
    total, = yield Request("counts by time", [counts(cells)])
    censored, observed = total.reshape(2, -1)
    summed, event = slots >= np.argmax(observed > 0), whole.responses[1:]  # earlier rows are in no risk set
    if is_small(censored.sum(), least):  # the sums of all rows less those of the events would show them
        design.describe_only(events > 0, int(censored.sum()))
        summed, event = events > 0, []
    part = View(design.terms, [], np.flatnonzero(summed))
    yield from design.count({}, [], [part], [whole._replace(responses=event), part])
    return merge(censored, observed, least)


def merge(censored: Array, events: Array, least: int) -> SharedTimes:
    """Merges times until no combination of the fit's sums is of fewer than `least` rows.

    See "Versions of analyses" in docs/protocol.md for the reasoning.
    """
    if not events.any() or not is_small(np.array([censored, events]), least).any():
        return SharedTimes(censored, events, np.arange(len(events)))
    if events.sum() < least:
        raise FitError(f"a shared baseline needs {least} events (min_events), and there are {events.sum()}")
    # Merging from the end keeps the last times small, where few rows are at risk.
    starts = len(events) - 1 - np.array(interval_ends(0 * censored, events[::-1], least)[::-1])
    at_risk = np.cumsum((censored + events)[::-1])[::-1]
    while 0 < _rows_apart(censored, events, starts, least) < least:
        if len(starts) == 1:
            if is_small(censored.sum(), least):
                raise FitError("nearly all events have one time, so the sums would show the few censored "
                               "rows: choose finer times")
            return SharedTimes(censored, events, np.array([len(events) - 1]))
        hazards = np.add.reduceat(events, starts) / at_risk[starts]
        starts = np.delete(starts, np.argmin(hazards[:-1] + hazards[1:]) + 1)
    return SharedTimes(censored, events, np.append(starts[1:], len(events)) - 1, keeps_order=True)


def _rows_apart(censored: Array, events: Array, starts: Array, least: int) -> int:
    """Counts the rows outside each time's largest tie of events, and the largest tie of censored rows."""
    ties = np.bincount(np.cumsum(events > 0), censored)
    # Without the sum of all rows, only those that leave before the first event cancel: they are in no sum.
    tied = ties.max() if censored.sum() >= least else ties[0]
    return int(censored.sum() - tied + events.sum() - np.maximum.reduceat(events, starts).sum())


def interval_ends(censored: Array, events: Array, least: int) -> list[int]:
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
