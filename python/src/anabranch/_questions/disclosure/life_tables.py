# SPDX-License-Identifier: Apache-2.0
"""Counts a group's events and censored rows in intervals that pass, and estimates where they lie in those.

The estimates follow from these counts and from the outcomes of pooled tests, so they show nothing else.
"""

from __future__ import annotations

import collections
import itertools
import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.disclosure import close_cuts
from anabranch._questions.disclosure.close_cuts import Ordered
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program, Request, counts, together

# A curve has a value where its margin is at most the tolerance, which keeps the error within 0.02. In a small
# group, the margin may be about the standard error, but no more than this many of the group's rows.
TOLERANCE, MOST_ROWS = 0.014, 12


class LifeTable(NamedTuple):
    """spread: the estimated censored rows and events at each time

    margins: about how far the curve of these estimates can be from the exact one
    counts: the "rows", and for "events" and for "censored" the end of each interval with its exact count.
        "shown" has the start and end of each stretch of times in which the curve is close to the exact one.
        "censored_within" has the start and end of the times with censored rows, if those are known
    is_moved: whether earlier answers have kept it from counting at some times
    hides_total: whether the last time is one of those
    """

    spread: Array
    margins: Array
    counts: Document
    is_moved: bool = False
    hides_total: bool = False


class Timed(NamedTuple):
    """cuts: the one after each time of a life table. values: the exact times of censored rows and events"""

    cuts: Array
    values: Sequence[Ordered]

    @staticmethod
    def of(cuts: Array, times: Array, is_event: Array, is_member: Array | bool = True) -> Timed:
        return Timed(cuts, [Ordered.of(lambda: times[~is_event & is_member]),
                            Ordered.of(lambda: times[is_event & is_member])])


class _Expected(NamedTuple):
    """By time: the rows that the crowded ranges must have, those that are likely besides, and the peaks."""

    fewest: Array
    further: Array
    is_peak: Array


class Placed(NamedTuple):
    """The rows of one status. knots: the times before which their number is counted or compared

    doubt: at each time, about how many rows may be on the wrong side of it
    """

    spread: Array
    knots: Array
    doubt: Array


def life_table(cells: Array, timed: Timed, limits: Limits) -> Program[LifeTable]:
    """cells: the site's censored rows and events at each time. The group's size must have passed"""
    if limits.is_off:
        total, = yield Request("counts by time", [counts(cells)])
        total = total.reshape(cells.shape)
        ends = np.flatnonzero(total.any(axis=0))
        return _table(int(total.sum()), total.astype(float), [ends + 1] * 2, total[:, ends],
                      np.arange(cells.shape[1]) <= ends.max(initial=-1))
    size, (shows_censored, shows_events) = yield from together([_total(cells.sum(keepdims=True)),
                                                                limits.passes(cells.sum(axis=1))])
    if not ((rows := int(size[0])) and shows_events):
        return _table(rows, np.zeros(cells.shape), [], [], np.zeros(0, bool))
    ranges = yield from together(map(limits.crowded_ranges, cells))
    intervals = _Intervals(cells, ranges, timed, limits)
    counted = yield from intervals.ends(bool(shows_censored))
    totals = yield from together(_total(_between(*each)) for each in zip(cells, counted, strict=True))
    # Beside a few censored rows, even an estimate of the last events would give their number away.
    end = cells.shape[1] if shows_censored or len(ranges[0]) else max(counted[1], default=0)
    ranges[1] = ranges[1][ranges[1][:, 1] <= end]
    whole = [0, cells.shape[1]]
    span = (yield from _span(cells[0], ranges[0], limits)) if shows_censored else whole
    found = yield from together(placed(*each[:-1], rows, limits, each[-1])
                                for each in zip(cells, ranges, counted, totals, [span, whole], strict=True))
    spread = _while_at_risk(found, rows, limits.pooled)
    margins, is_close = _margins(spread, found[0].doubt, found[1].doubt, limits.pooled)
    table = _table(rows, spread, counted, totals, is_close[:end], margins)._replace(
        is_moved=intervals.is_moved, hides_total=intervals.hides_total)
    return table if span == whole else table._replace(counts=table.counts | {"censored_within": span})


def _span(own: Array, ranges: Array, limits: Limits) -> Program[list[int]]:
    """Returns the start and end of the times that can have rows.

    Many studies follow all patients equally long, so that nobody is censored before or after one peak. Only
    stretches of several times are tested, because a failure would otherwise show the time of a few rows.
    """
    if not len(ranges):
        return [0, len(own)]
    (start, _), (_, end) = edges = ranges[[0, -1]]
    is_tested = (np.diff(edges).ravel() == 1) & (np.array([start, len(own) - end]) > max(len(own) // 10, 1))
    is_empty = np.zeros(2, bool)
    outside = np.array([own[:start].sum(), own[end:].sum()])
    is_empty[is_tested] = yield from limits.is_below(outside[is_tested], 1)
    return list(np.where(is_empty, [start, end], [0, len(own)]).tolist())


def _table(rows: int, spread: Array, ends: Sequence[Sequence[int] | Array], totals: Sequence[Array] | Array,
           is_shown: Array, margins: Array | None = None) -> LifeTable:
    censored, events = [np.column_stack(each).astype(int).tolist()
                        for each in zip(ends, totals, strict=True)] or ([], [])
    shown = np.flatnonzero(np.diff(is_shown, prepend=False, append=False)).reshape(-1, 2).tolist()
    return LifeTable(spread, np.zeros(spread.shape[1]) if margins is None else margins,
                     {"rows": rows, "censored": censored, "events": events, "shown": shown})


def resolution(rows: int, limits: Limits) -> int:
    """The step in which a group's counts are compared. It is a small part of the standard error."""
    return max(limits.pooled, math.isqrt(rows) // 6)


def _total(own: Array) -> Program[Array]:
    return (yield Request("counts by interval", [counts(own)]))[0]


def _before(values: Array) -> Array:
    """The sum before each time, and then that of all."""
    return np.append(0, np.cumsum(values))


def _between(values: Array, ends: Sequence[int] | Array) -> Array:
    return np.diff(_before(values)[[0, *ends]])


class _Intervals:
    """Chooses the intervals of the censored rows and of the events. Its flags are as in `LifeTable`."""

    def __init__(self, cells: Array, ranges: Sequence[Array], timed: Timed, limits: Limits) -> None:
        self._cells, self._ranges, self._timed, self._limits = cells, ranges, timed, limits
        self.is_moved = self.hides_total = False

    def ends(self, shows_censored: bool) -> Program[list[list[int]]]:
        cells, ranges, every = self._cells, self._ranges, range(1, self._cells.shape[1])
        if not len(ranges[1]):
            return [(yield from self._passing(0, ranges[0][:, 1].tolist(), every))] * 2
        steps = yield from self._passing(1, ranges[1][:, 1].tolist(), every)
        if shows_censored and not self.hides_total:
            # Where the intervals of both end together, the number at risk is known.
            return [(yield from self._passing(0, steps, steps[:-1])) if len(ranges[0]) else steps, steps]
        # The last events stay with the censored rows, which the group's size would otherwise give away. Six
        # rows would still be five events and one censored row, so more stay until the total leaves room.
        starts = np.array([0, *steps[:-1]])
        fewest = self._limits.pooled * (len(ranges[1]) - np.searchsorted(ranges[1][:, 0], starts) + 1) - 2
        is_tight = yield from self._limits.is_below(cells.sum() - _before(cells[1])[starts], fewest)
        return [[], steps[:max(len(steps) - 1 - int(is_tight.sum()), 0)]]

    def _passing(self, status: int, candidates: Sequence[int], spare: Sequence[int]) -> Program[list[int]]:
        """spare: the ends that may replace those which are close to an earlier answer's"""
        # Each tested part has a whole crowded range. Otherwise, its sites could show that it has one row.
        ranges, (cuts, values), size = self._ranges[status], self._timed, self._cells.shape[1]
        ends, starts = [0], ranges[:, 0]
        for end in candidates:
            first = int(np.searchsorted(starts, ends[-1]))
            if first < len(starts) and ranges[first, 1] <= end <= starts[-1]:
                ends.append(end)
        ends = yield from self._merged(status, [*ends[1:], size])
        # The censored rows' total is no cut of their own, because it follows from that of the events.
        wanted = cuts[np.array(ends if status else ends[:-1], np.intp) - 1]
        kept = yield from close_cuts.apart(values[status], wanted, self._limits,
                                           cuts[np.array(spare, np.intp) - 1])
        if np.array_equal(kept, wanted):
            return ends
        self.is_moved = True
        self.hides_total |= bool(status) and cuts[-1] not in kept
        return (yield from self._merged(status, [*(np.searchsorted(cuts, kept[kept < cuts[-1]]) + 1).tolist(),
                                                 size]))

    def _merged(self, status: int, ends: Sequence[int]) -> Program[list[int]]:
        passing = yield from self._limits.intervals(_between(self._cells[status], ends))
        return [ends[each - 1] for each in passing]


def placed(own: Array, ranges: Array, ends: Sequence[int], totals: Array, rows: int, limits: Limits,
           span: Sequence[int] = ()) -> Program[Placed]:
    """Divides each interval's count among its times. The times after the last interval have no count.

    span: the start and end of the times that can have rows
    """
    edges, reached, least = np.array([0, *ends]), _before(totals), limits.pooled
    expected = _expected(ranges, len(own), least)
    if span:
        expected.further[:span[0]] = expected.further[span[1]:] = 0
    guess = _before(_scaled(expected, edges, reached))
    # An interval has many crowded ranges if one of three sites is small, or has a veto.
    inner = np.setdiff1d(ranges[:-1 if edges[-1] == len(own) else None, 1], edges)
    interval = np.searchsorted(edges, inner) - 1
    most, step = np.append(totals, rows - reached[-1])[interval], resolution(rows, limits)
    low, high = yield from limits.rough(_before(own)[inner] - _before(own)[edges[interval]], most, step)
    knots, guessed = np.append(edges, inner), guess[inner] - reached[interval]
    # After the last count, nothing has scaled the guess, so it would fall short of every peak.
    is_short = (interval == len(totals)) & (guessed < low)
    values = np.append(reached, np.where(is_short, reached[interval] + (low + high) / 2, np.clip(
        guess[inner], reached[interval] + low, reached[interval] + high)))
    slack = np.append(np.zeros(len(edges)), np.maximum(high - low + 1 - least, 0) / 2)
    knots, values, slack = (each[np.argsort(knots)] for each in (knots, values, slack))
    spread = _scaled(expected, knots, values)
    # Nothing tells where the rows between the crowded ranges are.
    loose = np.where(expected.fewest > 0, 0, np.maximum(spread, expected.further))
    doubt = (np.maximum(0.6 * least, 0.8 * _between(loose, [*knots[1:], len(own)]))
             + np.maximum(slack, np.append(slack[1:], 0)))
    doubt = doubt[np.searchsorted(knots, np.arange(len(own)), "right") - 1]
    doubt[edges[1:] - 1] = 0
    doubt[:edges[-1]] *= totals.any()
    return Placed(spread, knots, doubt)


def _expected(ranges: Array, times: int, least: int) -> _Expected:
    """A crowded range of several times has only a few more rows than the limit, as both halves have fewer.

    A single time can have any number, such as at the end of one site's follow-up.
    """
    fewest, further, is_peak = np.zeros(times), np.zeros(times), np.zeros(times, bool)
    for start, stop in ranges.tolist():
        fewest[start:stop], is_peak[start] = least / (stop - start), stop - start == 1
    crowded, gaps, tested = _before(fewest > 0).tolist(), collections.defaultdict(list), [(0, times)]
    while tested:  # as `crowded_ranges` halves them. Each part of a gap has failed, so it has a few rows
        start, stop = tested.pop()
        if not (within := crowded[stop] - crowded[start]):
            gaps[crowded[start]].append((start, stop))
        elif within < stop - start:
            tested += [(start, (start + stop) // 2), ((start + stop) // 2, stop)]
    for parts in gaps.values():
        widest = max(stop - start for start, stop in parts)
        for start, stop in parts:
            further[start:stop] = 0.4 * least / math.sqrt(widest * (stop - start))
    return _Expected(fewest, further + fewest / 5, is_peak)


def _scaled(expected: _Expected, knots: Array, reached: Array) -> Array:
    """Gives the times between two knots their number of rows. Any peaks take what exceeds the expectation."""
    found = expected.fewest + expected.further
    for (start, stop), count in zip(itertools.pairwise(knots.tolist()), np.diff(reached).tolist(),
                                    strict=True):
        fewest, further, peaks = (each[start:stop] for each in expected)
        certain, likely = math.fsum(fewest), math.fsum(further)
        if count > certain + likely and peaks.any():
            found[start:stop][peaks] += (count - certain - likely) / peaks.sum()
        else:
            of_fewest = count / certain if count < certain else 1
            of_further = max(count - certain, 0) / likely if likely else 0
            found[start:stop] = fewest * of_fewest + further * of_further
    return found


def _at_risk(spread: Array, rows: float) -> Array:
    return np.asarray(np.maximum(rows - _before(spread[0] + spread[1])[:-1], 1e-9))


def _while_at_risk(statuses: Sequence[Placed], rows: int, least: int) -> Array:
    """Moves rows away from the times at which few are at risk, and censors the last few together."""
    spread = np.array([each.spread for each in statuses])
    at_risk = _at_risk(spread, rows)
    for own, (_, knots, _) in zip(spread, statuses, strict=True):
        weighted = _Expected(np.zeros(len(own)), own * at_risk, np.zeros(len(own), bool))
        own[:knots[-1]] = _scaled(weighted, knots, _before(own)[knots])[:knots[-1]]
    at_risk = _at_risk(spread, rows)
    last = max(int((at_risk >= least).sum()) - 1, 0)
    spread[:, last + 1:] = 0
    spread[1, last] = min(spread[1, last], at_risk[last]) * (last < len(at_risk) - 1)
    spread[0, last] = at_risk[last] - spread[1, last]
    return spread


def _margins(spread: Array, censored_doubt: Array, event_doubt: Array, least: int) -> tuple[Array, Array]:
    """Returns how far the rows without a known place move the curve, and where that is little enough."""
    at_risk, events = _at_risk(spread, rows := np.cumsum(spread)[-1]), spread[1]
    survival = np.cumprod(np.maximum(1 - events / at_risk, 0))
    greenwood = events / (at_risk * np.maximum(at_risk - events, 1))
    weight = np.append(1, survival[:-1]) / at_risk  # by which one event lowers the curve
    left, ended = (np.append(0, each[:-1]) for each in (censored_doubt, event_doubt))
    # An event on the wrong side of many censored rows has the wrong weight from then on.
    lasting = np.cumsum(np.square(ended * np.diff(weight, prepend=0)))
    margins = np.sqrt(np.square(event_doubt * weight) + lasting
                      + np.square(survival * np.cumsum(greenwood * left)))
    errors = survival * np.sqrt(np.cumsum(greenwood))
    tolerated = np.maximum(TOLERANCE, np.minimum(1.2 * errors, MOST_ROWS / rows))
    return margins, (margins <= tolerated) & np.logical_and.accumulate(at_risk >= least + left + ended)
