# SPDX-License-Identifier: Apache-2.0
"""Counts a group's events and censored rows in intervals that pass, and estimates where they lie in those.

The estimates follow from these counts and from the outcomes of pooled tests, so they show nothing else.
"""

from __future__ import annotations

import collections
import itertools
import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.merging import before
from anabranch._questions.disclosure.time_intervals import Group, Intervals, Timed, between, pooled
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
    is_cut: whether nothing tells where the rows after the last count lie
    """

    spread: Array
    margins: Array
    counts: Document
    is_cut: bool = False


class _Expected(NamedTuple):
    """By time: the rows that the crowded ranges must have, those that are likely besides, and the peaks."""

    fewest: Array
    further: Array
    is_peak: Array


class Placed(NamedTuple):
    """The rows of one status. knots: the times before which their number is counted or compared

    doubt: at each time, about how many rows may be on the wrong side of it
    noise: the same for the errors of rough comparisons, which are independent from knot to knot
    """

    spread: Array
    knots: Array
    doubt: Array
    noise: Array | float = 0

    @property
    def uncertainty(self) -> Array:
        return np.asarray(np.sqrt(np.square(self.doubt) + np.square(self.noise)))


def life_tables(cells: Array, timed: Sequence[Timed], whole: Timed, limits: Limits
                ) -> Program[tuple[list[LifeTable], bool]]:
    """Returns each group's table, and whether earlier answers have kept them from counting at some times.

    cells, timed: by group, as in `Group`. whole: the rows of all groups
    """
    if limits.is_off:
        return (yield from together(map(_exact, cells))), False
    groups = yield from together(Group.of(*each, limits) for each in zip(cells, timed, strict=True))
    ends = yield from (intervals := Intervals(groups, whole, limits)).ends()
    return (yield from together(_estimated(each, ends, limits) for each in groups)), intervals.is_moved


def _exact(cells: Array) -> Program[LifeTable]:
    total, = yield Request("counts by time", [counts(cells)])
    total = total.reshape(cells.shape)
    ends = np.flatnonzero(total.any(axis=0))
    return _table(int(total.sum()), total.astype(float), [ends + 1] * 2, total[:, ends],
                  np.arange(cells.shape[1]) <= ends.max(initial=-1))


def _estimated(group: Group, counted: Sequence[Sequence[int]], limits: Limits) -> Program[LifeTable]:
    cells, rows, (shows_censored, shows_events) = group.cells, group.rows, group.shows
    if not shows_events:
        return _table(rows, np.zeros(cells.shape), [], [], np.zeros(0, bool))
    totals = yield from together(pooled(between(*each)) for each in zip(cells, counted, strict=True))
    # Beside a few censored rows, even an estimate of the last events would give their number away.
    end = cells.shape[1] if shows_censored or len(group.ranges[0]) else max(counted[1], default=0)
    ranges = [group.ranges[0], group.ranges[1][group.ranges[1][:, 1] <= end]]
    whole = [0, cells.shape[1]]
    span = (yield from _span(cells[0], ranges[0], limits)) if shows_censored else whole
    found = yield from together(placed(*each[:-1], rows, limits, each[-1])
                                for each in zip(cells, ranges, counted, totals, [span, whole], strict=True))
    spread = _while_at_risk(found, rows, limits.pooled)
    # The curve depends on a sum of the censored rows over time, in which their noise cancels out.
    margins, is_close = _margins(spread, found[0].doubt, found[1].uncertainty, limits.pooled)
    table = _table(rows, spread, counted, totals, is_close[:end], margins)._replace(is_cut=end < whole[1])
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


def placed(own: Array, ranges: Array, ends: Sequence[int], totals: Array, rows: int, limits: Limits,
           span: Sequence[int] = ()) -> Program[Placed]:
    """Divides each interval's count among its times. The times after the last interval have no count.

    span: the start and end of the times that can have rows
    """
    edges, reached, least = np.array([0, *ends]), before(totals), limits.pooled
    expected = _expected(ranges, len(own), least)
    if span:
        expected.further[:span[0]] = expected.further[span[1]:] = 0
    guess = before(spread := _scaled(expected, edges, reached))
    # An interval has many crowded ranges if one of three sites is small, or has a veto.
    inner = np.setdiff1d(ranges[:-1 if edges[-1] == len(own) else None, 1], edges)
    further = np.fromiter(_in_gaps(expected, spread, np.union1d(edges, inner), least), np.intp)
    inner = np.setdiff1d(np.append(inner, further), edges)
    interval = np.searchsorted(edges, inner) - 1
    most, step = np.append(totals, rows - reached[-1])[interval], resolution(rows, limits)
    low, high = yield from limits.rough(before(own)[inner] - before(own)[edges[interval]], most, step)
    knots = np.union1d(edges, inner)
    low, high = _narrowed(np.append([reached] * 2, [low, high] + reached[interval], axis=1)[
        :, np.argsort(np.append(edges, inner))], knots, ranges, least)
    values, noise = _blended(guess[knots], low, high, np.searchsorted(knots, edges), least)
    slack = np.maximum(high - low + 1 - least, 0) / 2
    spread = _scaled(expected, knots, np.maximum.accumulate(values))
    doubt = (np.maximum(0.6 * least, 0.8 * between(_loose(expected, spread), [*knots[1:], len(own)]))
             + np.maximum(slack, np.append(slack[1:], 0)))
    noise = 2 * np.sqrt((noise + np.append(noise[1:], noise[-1])) / 2)
    doubts = np.array([doubt, noise])[:, np.searchsorted(knots, np.arange(len(own)), "right") - 1]
    doubts[:, edges[1:] - 1] = 0
    doubts[:, :edges[-1]] *= totals.any()
    return Placed(spread, knots, *doubts)


def _blended(guess: Array, low: Array, high: Array, counted: Array, least: int) -> tuple[Array, Array]:
    """Returns the estimated rows before each knot, and their variance.

    The guess strays further with each knot from the nearest count, and the comparison then weighs more.

    low, high: the outcome of the rough comparisons. counted: the positions of the knots with exact counts
    """
    places = np.arange(len(guess))
    interval = np.searchsorted(counted, places, "right")
    since, until = places - counted[interval - 1], np.append(counted, np.inf)[interval] - places
    astray, rough = np.square(0.4 * least) * since / (1 + since / until), np.square(high - low) / 12
    share = np.divide(astray, astray + rough, out=np.ones(len(guess)), where=rough > 0)
    return share * (low + high) / 2 + (1 - share) * np.clip(guess, low, high), share * rough


def _loose(expected: _Expected, spread: Array) -> Array:
    """The rows between the crowded ranges, of which no test tells where they are."""
    return np.where(expected.fewest > 0, 0, np.maximum(spread, expected.further))


def _in_gaps(expected: _Expected, spread: Array, knots: Array, least: int) -> Iterator[int]:
    """Further knots, which leave at most about `least` loose rows between any two."""
    # A peak between two long gaps suggests fixed visits, whose heaps of loose rows no knot divides.
    crowded, reach = before(expected.fewest > 0), 2 * least
    if (expected.is_peak[reach:-reach] & (crowded[2 * reach + 1:] - crowded[:-2 * reach - 1] == 1)).any():
        return
    reached = before(_loose(expected, spread))
    for start, end in itertools.pairwise(reached[knots].tolist()):
        parts = math.ceil((end - start) / least)
        yield from np.searchsorted(reached, start + (end - start) * np.arange(1, parts) / parts).tolist()


def _narrowed(bounds: Array, knots: Array, ranges: Array, least: int) -> tuple[Array, Array]:
    """Each crowded range between two knots has `least` rows. bounds: the fewest and most before each knot"""
    first, last = np.searchsorted(knots, ranges[:, 0], "right"), np.searchsorted(knots, ranges[:, 1])
    certain = least * np.cumsum(np.bincount(last[first == last], minlength=len(knots)))[:len(knots)]
    low, high = bounds - certain
    return np.maximum.accumulate(low) + certain, np.minimum.accumulate(high[::-1])[::-1] + certain


def _expected(ranges: Array, times: int, least: int) -> _Expected:
    """A crowded range of several times has only a few more rows than the limit, as both halves have fewer.

    A single time can have any number, such as at the end of one site's follow-up.
    """
    fewest, further, is_peak = np.zeros(times), np.zeros(times), np.zeros(times, bool)
    for start, stop in ranges.tolist():
        fewest[start:stop], is_peak[start] = least / (stop - start), stop - start == 1
    crowded, gaps, tested = before(fewest > 0).tolist(), collections.defaultdict(list), [(0, times)]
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
    return np.asarray(np.maximum(rows - before(spread[0] + spread[1])[:-1], 1e-9))


def _while_at_risk(statuses: Sequence[Placed], rows: int, least: int) -> Array:
    """Moves rows away from the times at which few are at risk, and censors the last few together."""
    spread = np.array([each.spread for each in statuses])
    at_risk = _at_risk(spread, rows)
    for own, (_, knots, *_) in zip(spread, statuses, strict=True):
        weighted = _Expected(np.zeros(len(own)), own * at_risk, np.zeros(len(own), bool))
        own[:knots[-1]] = _scaled(weighted, knots, before(own)[knots])[:knots[-1]]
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
