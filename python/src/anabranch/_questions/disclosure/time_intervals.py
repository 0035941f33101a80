# SPDX-License-Identifier: Apache-2.0
"""Chooses the intervals of time in which the censored rows and the events of a curve's groups are counted.

All groups get the same intervals. Otherwise, a curve of all rows less the counts of a large group would show
the few rows that a small group has in the same interval.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure import close_cuts
from anabranch._questions.disclosure.close_cuts import Ordered
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.merging import before
from anabranch._questions.totals.program import Program, Request, counts, together

CENSORED, EVENTS = 0, 1


class Timed(NamedTuple):
    """cuts: the one after each time of a life table. values: the exact times of censored rows and events"""

    cuts: Array
    values: Sequence[Ordered]

    @staticmethod
    def of(cuts: Array, times: Array, is_event: Array, is_member: Array | bool = True) -> Timed:
        return Timed(cuts, [Ordered.of(lambda: times[~is_event & is_member]),
                            Ordered.of(lambda: times[is_event & is_member])])


def pooled(own: Array) -> Program[Array]:
    return (yield Request("counts by interval", [counts(own)]))[0]


def between(values: Array, ends: Sequence[int] | Array) -> Array:
    return np.diff(before(values)[[0, *ends]])


class Group(NamedTuple):
    """cells: the site's censored rows and events at each time

    The lists are by status. shows: whether its total passes. ranges: the crowded ones
    """

    cells: Array
    timed: Timed
    rows: int
    shows: Sequence[bool]
    ranges: Sequence[Array]

    @staticmethod
    def of(cells: Array, timed: Timed, limits: Limits) -> Program[Group]:
        """The group's size must have passed."""
        size, shows = yield from together([pooled(cells.sum(keepdims=True)),
                                           limits.passes(cells.sum(axis=1))])
        if not (size[0] and shows[EVENTS]):
            return Group(cells, timed, int(size[0]), [False] * 2, [np.zeros((0, 2), np.int64)] * 2)
        return Group(cells, timed, int(size[0]), shows.tolist(),
                     (yield from together(map(limits.crowded_ranges, cells))))


class Intervals:
    """groups: divide the rows of `whole` among them

    is_moved: whether earlier answers have kept it from counting at some times
    """

    def __init__(self, groups: Sequence[Group], whole: Timed, limits: Limits) -> None:
        self._groups, self._whole, self._limits = [each for each in groups if each.rows], whole, limits
        self._size, self.is_moved = len(whole.cuts), False

    def ends(self) -> Program[list[list[int]]]:
        """Returns the end of each interval, by status. Without censored rows, no total is counted."""
        if not (self._groups and all(each.shows[EVENTS] for each in self._groups)):
            return [[], []]
        every = range(1, self._size)
        if not self._having(EVENTS):
            return [(yield from self._passing(CENSORED, every))] * 2
        steps = yield from self._passing(EVENTS, every)
        if steps[-1:] == [self._size] and all(each.shows[CENSORED] for each in self._groups):
            # Where the intervals of both end together, the number at risk is known.
            if self._having(CENSORED):
                return [(yield from self._passing(CENSORED, steps[:-1])), steps]
            return [steps, steps]
        starts = np.array([0, *(end for end in steps if end < self._size)])
        tight = yield from together(self._tight(each, starts) for each in self._having(EVENTS))
        return [[], starts[1:max(len(starts) - max(tight), 1)].tolist()]

    def _having(self, status: int) -> list[Group]:
        return [each for each in self._groups if len(each.ranges[status])]

    def _tight(self, group: Group, starts: Array) -> Program[int]:
        """The last events stay with the censored rows, which the group's size would otherwise give away.

        Six rows would still be five events and one censored row, so this many further intervals stay too.
        """
        ranges = group.ranges[EVENTS]
        fewest = self._limits.pooled * (len(ranges) - np.searchsorted(ranges[:, 0], starts) + 1) - 2
        left = group.cells.sum() - before(group.cells[EVENTS])[starts]
        return int((yield from self._limits.is_below(left, fewest)).sum())

    def _passing(self, status: int, permitted: Sequence[int]) -> Program[list[int]]:
        """The last end is missing if an earlier answer has kept the events' total from being counted."""
        groups, cuts = self._having(status), self._whole.cuts
        is_free = status == EVENTS or not self._having(EVENTS)
        ends = yield from self._merged(status, self._crowded(status, np.unique(np.concatenate(
            [each.ranges[status][:, 1] for each in groups])).tolist() if is_free else permitted))
        spare, is_divided = cuts[np.array(permitted, np.intp) - 1], len(self._groups) > 1
        for timed in [[self._whole]] + [[each.timed for each in groups]] * is_divided:
            # The censored rows' total is no cut of their own, because it follows from that of the events.
            wanted = cuts[np.array(ends if status == EVENTS else ends[:-1], np.intp) - 1]
            kept = yield from close_cuts.all_apart([each.values[status] for each in timed], wanted,
                                                   self._limits, spare)
            if not np.array_equal(kept, wanted):
                self.is_moved, inner = True, (np.searchsorted(cuts, kept[kept < cuts[-1]]) + 1).tolist()
                ends = yield from self._merged(status, self._crowded(status, inner) if is_divided else inner)
                ends = ends[:-1] if status == EVENTS and cuts[-1] not in kept else ends
        return ends

    def _crowded(self, status: int, candidates: Iterable[int]) -> list[int]:
        """Gives each part a whole crowded range. The test of its sites could otherwise show a single row."""
        ends, ranges = [0], [each.ranges[status] for each in self._having(status)]
        last, earliest = min(each[-1, 0] for each in ranges), max(each[0, 1] for each in ranges)
        for end in candidates:
            if earliest <= end <= last:
                ends.append(end)
                earliest = max(each[np.searchsorted(each[:, 0], end), 1] for each in ranges)
        return ends[1:]

    def _merged(self, status: int, inner: Sequence[int]) -> Program[list[int]]:
        """Keeps those of the ends between which every group passes."""
        ends = [*inner, self._size]
        passing = yield from self._limits.intervals(np.transpose([between(each.cells[status], ends)
                                                                  for each in self._having(status)]))
        return [ends[each - 1] for each in passing]
