# SPDX-License-Identifier: Apache-2.0
"""Counts a group's events and censored rows in intervals that pass, and estimates where they lie in those."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program, Request, counts, together

# A curve ends where the few rows that have no known place could move it further than this. In a small group
# that is so from the start, and the curve ends where one row weighs this many times as much as at first.
TOLERANCE, WEIGHT = 0.02, 4


class LifeTable(NamedTuple):
    """spread: the estimated censored rows and events at each time

    counts: the "rows", and for "events" and for "censored" the end of each interval with its exact count.
        "last" is the number of times that the curve has
    """

    rows: int
    spread: Array
    counts: Document


def life_table(cells: Array, limits: Limits) -> Program[LifeTable]:
    """cells: the site's censored rows and events at each time. The group's size must have passed"""
    times = cells.shape[1]
    if limits.is_off:
        total, = yield Request("counts by time", [counts(cells)])
        total = total.reshape(cells.shape)
        ends = (np.flatnonzero(total.any(axis=0)) + 1).tolist()
        exact = [[(end, int(each[end - 1])) for end in ends] for each in total]
        return _table(int(total.sum()), total.astype(float), exact, ends[-1] if ends else 0)
    (rows,), = yield Request("the rows of the group", [counts([cells.sum()])])
    shows_censored, shows_events = yield from limits.passes(cells.sum(axis=1))
    if not (rows and shows_events):
        return _table(int(rows), np.zeros(cells.shape), [[], []], 0)
    ends, *ranges = yield from together([limits.intervals(cells[1]),  # type: ignore[list-item]
                                         *map(limits.crowded_ranges, cells)])
    steps = ends or (yield from limits.intervals(cells[0]))
    # Where the intervals of both end together, the number at risk is known.
    coarser = shows_censored and (yield from limits.intervals(np.add.reduceat(cells[0], [0, *steps[:-1]])))
    # The last events stay with a few censored rows, which the group's size would otherwise give away.
    counted = [[steps[each - 1] for each in coarser] or steps, steps] if shows_censored else [[], steps[:-1]]
    totals = yield Request("counts by interval", [counts(np.diff(np.append(0, np.cumsum(own))[[0, *at]]))
                                                  for own, at in zip(cells, counted, strict=True)])
    exact = [list(zip(at, total.tolist(), strict=True)) for at, total in zip(counted, totals, strict=True)]
    end = max((int(each[-1, 1]) for each in ranges if len(each)), default=steps[-2] if steps[1:] else 0)
    spread = np.array((yield from together(
        _spread(*each, min(end, times - 1), int(rows), limits)
        for each in zip(cells, ranges, exact, strict=True))))
    if not shows_censored:
        end = min(end, steps[-2] if steps[1:] else 0)
        spread[0, -1] = max(rows - spread[:, :-1].sum(), 0)
    at_risk = np.maximum(rows - np.append(0, np.cumsum(spread.sum(axis=0))[:-1]), 1e-9)
    weight = np.append(1, np.cumprod(np.maximum(1 - spread[1] / at_risk, 0))[:-1]) / at_risk
    is_sound = (weight <= max(TOLERANCE / limits.pooled, WEIGHT / rows)) & (at_risk >= limits.pooled)
    return _table(int(rows), spread, exact, min(end, int(np.argmin(np.append(is_sound, False)))))


def _table(rows: int, spread: Array, exact: Sequence[Sequence[tuple[int, int]]], last: int) -> LifeTable:
    censored, events = (list(map(list, each)) for each in exact)
    return LifeTable(rows, spread, {"rows": rows, "censored": censored, "events": events, "last": last})


def _spread(own: Array, ranges: Array, exact: Sequence[tuple[int, int]], end: int, rows: int, limits: Limits
            ) -> Program[Array]:
    """Divides each interval's count among its times.

    A crowded range of several times has only a few more rows than the limit, because both halves have fewer.
    A single time can have any number, such as at the end of one site's follow-up.
    """
    ends, totals = np.array([*exact, (len(own) + 1, 0)]).T
    interval, least = np.searchsorted(ends, ranges[:, 0], "right"), limits.pooled
    is_alone = (np.bincount(interval, minlength=len(ends))[interval] == 1) & (interval < len(exact))
    is_single = np.diff(ranges)[:, 0] == 1
    sizes = np.where(is_single & is_alone, totals[interval], 1.25 * least)
    sizes[is_single & ~is_alone] = yield from limits.rough(own[ranges[is_single & ~is_alone, 0]], rows)
    density, reached = np.zeros(len(own)), 0
    for (start, stop), size in zip(ranges.tolist(), sizes.tolist(), strict=True):
        density[start:stop] = size / (stop - start)
        density[reached:start] = min(density[start], 0.75 * (least - 1) / max(start - reached, 1))
        reached = stop
    density[reached:end] = (least - 1) / 2 / max(end - reached, 1)
    for (start, stop), (_, count) in zip(itertools.pairwise([0, *ends]), exact, strict=False):
        if not (part := density[start:stop]).any():
            part[:max(min(end, stop) - start, 1)] = 1
        part *= count / part.sum()
    return density
