# SPDX-License-Identifier: Apache-2.0
"""Chooses the times of a shared Cox baseline, so that each of its sums by time rests on rows that pass."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure import close_cuts
from anabranch._questions.disclosure.life_tables import life_tables
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.time_intervals import Timed
from anabranch._questions.totals.program import FitError, Program, Request, counts

LAST_QUANTILES = 6
_NEAR_END = ("the events up to the last of the times are too close in number to all events, or to those "
             "that an earlier answer has counted: end the times after the follow-up, use that answer's last "
             "time, or choose baseline: stratified")


class MergedTimes(NamedTuple):
    """ends: the last index in the grid of each merged time. events: of all sites in each

    spread: the estimated censored rows and events at each time of the grid
    quantiles: the last index at which each of `levels`, in ascending order, is still at risk
    is_exact: whether the spread has the true counts, because no site has any limit
    """

    ends: Array
    events: Array
    spread: Array
    levels: Array
    quantiles: Array
    is_exact: bool


def require_own_end(timed: Timed, limits: Limits) -> Program[None]:
    """Every shared baseline shows the number of events up to its last time."""
    if not len((yield from close_cuts.all_apart(timed.values[1:], timed.cuts[-1:], limits))):
        raise FitError(_NEAR_END)


def recorded_times(grid: Array, times: Array, events: Array, least: int, limits: Limits
                   ) -> Program[tuple[Array, Array] | None]:
    """Returns the index and the events of each time, if Efron's method can use the times as they are.

    least: the fewest events of a time
    """
    cells, is_event = np.searchsorted(grid, times), events > 0
    if not (yield from _is_none(is_event & (grid[cells] != times), limits)):
        return None
    # Empty cells fail too, so that a failure does not show where a single row is.
    own = np.bincount(cells[is_event], minlength=len(grid))
    ends = np.flatnonzero((yield from limits.passes(own, if_empty=False)))
    ends = ends[~(yield from limits.is_below(own[ends], least))]
    if not (yield from _is_none(is_event & ~np.isin(cells, ends), limits)):
        return None
    slots = np.searchsorted(grid[ends], times[~is_event], "right")
    passing = yield from limits.passes(np.bincount(slots, minlength=len(ends) + 1), if_empty=False)
    if not (yield from _is_none(~passing[slots], limits)):
        return None
    total, = yield Request("events by time", [counts(own[ends])])
    return ends, total


def _is_none(rows: Array, limits: Limits) -> Program[bool]:
    return bool((yield from limits.is_below(np.array([rows.sum()]), 1))[0])


def merged_times(grid: Array, times: Array, events: Array, least: int, limits: Limits, timed: Timed
                 ) -> Program[MergedTimes]:
    """Merges the intervals of the rows' survival curve until each has `least` events."""
    slots = np.searchsorted(grid, times) + len(grid) * (events > 0)
    cells: Array = np.bincount(slots, minlength=2 * len(grid)).reshape(2, -1)
    (table,), _ = yield from life_tables(cells[None], [timed], timed, limits)
    if (total := sum(count for _, count in table.counts["events"])) < least:
        raise FitError(f"a shared baseline needs {least} events (min_events), and there are {total}")
    # Merging from the end keeps the last times small, where few rows are at risk.
    ends, ties = list[int](), list[int]()
    for end, count in reversed(table.counts["events"]):
        if count and (not ties or ties[-1] >= least):
            ends, ties = [*ends, end - 1], [*ties, 0]
        if count:
            ties[-1] += count
    if ties[-1] < least:
        ends, ties = ends[:-1], [*ties[:-2], sum(ties[-2:])]
    last, totals = np.array([*ends[:0:-1], len(grid) - 1]), np.array(ties[::-1])
    if limits.terms.has_vetoes:  # a site can have a few censored rows in a merged time, and no event
        own = np.diff(np.cumsum(cells.sum(axis=0))[last], prepend=0)
        kept = np.array((yield from limits.intervals(own)) or [len(own)]) - 1
        last, totals = last[kept], np.diff(np.cumsum(totals)[kept], prepend=0)
    if not limits.is_masked:
        _require_untied(np.searchsorted(grid[last], times), times, events, limits)
    levels = limits.pooled * np.arange(1, min(LAST_QUANTILES + 1, table.counts["rows"] // limits.pooled))
    quantiles = yield from _last_reached(cells.sum(axis=0), levels, limits)
    return MergedTimes(last, totals, table.spread, levels, quantiles, limits.is_off)


def _require_untied(slots: Array, times: Array, events: Array, limits: Limits) -> None:
    """Where a site has no event, a combination of its own sums can cancel the rows of one time."""
    for slot in np.setdiff1d(slots, slots[events > 0]):
        ties = np.unique(times[slots == slot], return_counts=True)[1]
        limits.require_own("time", int(ties.sum() - ties.max()), "use baseline: stratified")


def _last_reached(leaving: Array, levels: Array, limits: Limits) -> Program[Array]:
    """Finds the last time at which each number of rows is at risk. Only comparisons decide that."""
    at_risk = np.cumsum(leaving[::-1])[::-1]
    low, high = np.zeros(len(levels), np.int64), np.full(len(levels), len(leaving))
    while (high - low > 1).any():
        cuts = low[:, None] + (high - low)[:, None] * np.arange(17) // 16
        place = (~(yield from limits.is_below(at_risk[cuts[:, 1:-1]], levels[:, None]))).sum(axis=1)
        low, high = (cuts[np.arange(len(levels)), place + each] for each in (0, 1))
    return low
