# SPDX-License-Identifier: Apache-2.0
"""Merges the times of a shared Cox baseline, so that each of its sums by time is of cells that pass.

The events and the censored rows are divided into intervals separately, because either can be sparse. The
events of an interval are tied, and the censored rows of an interval leave the risk set together.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import MOST_ROWS, Limits
from anabranch._questions.totals.program import FitError, Program, Request, counts


class SharedTimes(NamedTuple):
    """The merged times, after one without events for the rows that are in no risk set.

    ends: the index in the grid of each. events, at_risk: of all sites at each
    cells: for each of the site's rows, the merged time that it lies in
    slots: the last one at which it counts as at risk
    """

    ends: Array
    events: Array
    at_risk: Array
    cells: Array
    slots: Array


def shared_times(exact: Array, events: Array, size: int, least: int, limits: Limits) -> Program[SharedTimes]:
    """exact: the index of each row's time in a grid of this size. least: the events of a merged time"""
    is_event = events > 0
    ends, ties = yield from _of_events(np.bincount(exact[is_event], minlength=size), least, limits)
    cells = np.searchsorted(ends[:-1], exact)
    slots = cells.copy()
    slots[~is_event] = yield from _of_censored(exact[~is_event], np.sort(exact[is_event]), ends, size, limits)
    leaving, = yield Request("counts by merged time", [counts(np.bincount(slots, minlength=len(ends)))])
    return SharedTimes(ends, ties, np.cumsum(leaving[::-1])[::-1], cells, slots)


def _of_events(own: Array, least: int, limits: Limits) -> Program[tuple[Array, Array]]:
    starts = np.array([0, *(yield from limits.intervals(own))])
    total, = yield Request("events by interval", [counts(np.diff(np.append(0, np.cumsum(own))[starts]))])
    if total.sum() < least:
        raise FitError(f"a shared baseline needs {least} events (min_events), and there are {total.sum()}")
    # Merging from the end keeps the last times small, where few rows are at risk.
    ends, ties = list[int](), list[int]()
    for end, count in zip(starts[:0:-1].tolist(), total[::-1].tolist(), strict=True):
        if count and (not ties or ties[-1] >= least):
            ends, ties = [*ends, end - 1], [*ties, 0]
        if count:
            ties[-1] += count
    if ties[-1] < least:
        ends, ties = ends[:-1], [*ties[:-2], sum(ties[-2:])]
    # The last interval reaches to the end of the grid, even if its events have one earlier time.
    first = starts[starts <= ends[0]][-1]
    single = np.flatnonzero((yield from limits.passes(own[first:ends[0] + 1], if_empty=False, vetoes=False)))
    ends[0] = int(first + single[-1]) if single.size else ends[0]
    return np.array([-1, *ends[::-1]]), np.array([0, *ties[::-1]])


def _of_censored(exact: Array, event_times: Array, ends: Array, size: int, limits: Limits) -> Program[Array]:
    """An interval of censored rows is at risk at a merged time if most of them outlast half its events.

    exact, event_times: the indices in the grid of the site's censored rows, and of its events in order
    """
    limits_of = np.array([0, *(yield from limits.intervals(np.bincount(exact, minlength=size)))])
    cells = np.searchsorted(ends[:-1], exact)
    first, reached, last = (np.searchsorted(event_times, each, "right")
                            for each in (ends[cells - 1], exact, np.append(ends[:-1], size)[cells]))
    # A site that has no event in a row's interval cannot tell, so the row has no vote.
    votes = np.where(exact >= ends[cells], 1, np.sign(2 * reached - first - last))
    # Each pair of an interval and a merged time that overlap needs a decision.
    lowest, highest = (np.searchsorted(ends[:-1], each) for each in (limits_of[:-1], limits_of[1:] - 1))
    widths = highest - lowest + 1
    offsets, owners = np.cumsum(widths) - widths, np.repeat(np.arange(len(widths)), widths)
    intervals = np.searchsorted(limits_of, exact, "right") - 1
    pairs = offsets[intervals] + cells - lowest[intervals]
    rows = np.bincount(pairs, minlength=len(owners))
    running = np.append(0, np.cumsum(rows))
    earlier, later = running[:-1] - running[offsets][owners], running[offsets + widths][owners] - running[1:]
    is_at_risk = yield from limits.is_below(
        earlier - later - np.bincount(pairs, votes, len(owners)).astype(np.int64), 0, -MOST_ROWS)
    return np.asarray((lowest - 1 + np.bincount(owners, is_at_risk, len(widths)).astype(np.intp))[intervals])
