# SPDX-License-Identifier: Apache-2.0
"""Finds the columns whose sum and sum of squares are small counts in another form.

The two sums are two equations. They give the count of each value if a column has at most three different
values, or if a histogram leaves at most two counts open. No site sees the others' values, so the sites sort
theirs into buckets, and learn only which buckets pass.
"""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program, together
from anabranch._questions.totals.small_cells import is_small
from anabranch._tables.narrow_floats import widened

EQUATIONS = 2
MOST_CODES = 10  # a column with more different values at one site is a measurement
MOST_KEPT = 2_000  # of the different values
BUCKETS = 31


class Tally:
    """The different values of one cell at this site in ascending order, and how often each occurs."""

    def __init__(self, chunks: Iterable[Array]) -> None:
        self.values, self.counts, self.size, self.nonzero = np.zeros(0), np.zeros(0, np.int64), 0, 0
        for chunk in chunks:
            self.size, self.nonzero = self.size + len(chunk), self.nonzero + int(np.count_nonzero(chunk))
            if len(self.values) < MOST_KEPT:
                own, numbers = (each[:MOST_KEPT] for each in np.unique(chunk, return_counts=True))
                self.values, places = np.unique(np.append(self.values, widened(own)), return_inverse=True)
                self.counts = np.bincount(places, np.append(self.counts, numbers)).astype(np.int64)

    def buckets(self) -> Array:
        """Neighboring whole numbers never share one."""
        return np.where(self.values % 1, self.values.view(np.int64) % BUCKETS,
                        self.values % BUCKETS).astype(np.intp)

    def most_common(self, places: Array, length: int = 0) -> Array:
        """For each place, such as a bucket or an interval, the count of its most common value."""
        found = np.zeros(max(length, places.max(initial=0) + 1), np.int64)
        np.maximum.at(found, places, self.counts)
        return found


def shows_moments(cell: Tally, column: Tally, limits: Limits) -> Program[bool]:
    """column: all of its cells together"""
    if limits.is_off:
        return True
    # The sum of a column that is mostly 0 rests only on the other rows.
    passing, hides_counts = yield from together([limits.passes(np.array([cell.nonzero])),
                                                 _hides_counts(cell, column, limits)])
    return bool(np.all(passing) and hides_counts)


def _hides_counts(cell: Tally, column: Tally, limits: Limits) -> Program[Array]:
    largest = np.sort(cell.counts)[::-1][:EQUATIONS]
    is_vetoed, is_rich, is_varied = yield from limits.terms.test.any_site(np.array([
        (is_small(cell.size - np.cumsum(largest), limits.own) & (largest >= limits.own)).any(),
        len(cell.values) >= EQUATIONS + max(limits.pooled, EQUATIONS),
        len(cell.values) > EQUATIONS + 1 or len(column.values) > MOST_CODES]))
    if is_vetoed or is_rich:
        return np.array(not is_vetoed)
    common, rest = yield from _common(cell, limits)
    if is_varied:
        return np.array(common.sum() > EQUATIONS or not (yield from limits.is_few(np.array([rest])))[0])
    return ~(yield from limits.terms.test.any_site(np.array([rest > 0])))


def _common(cell: Tally, limits: Limits) -> Program[tuple[Array, int]]:
    """Returns which buckets pass, and how many of the site's values are not the usual one of those."""
    own = cell.most_common(cell.buckets(), BUCKETS)
    common = yield from limits.passes(own, if_empty=False)
    return common, cell.size - int(own[common].sum())


def safe_cuts(cell: Tally, cuts: Array, limits: Limits) -> Program[Array]:
    """Returns the indices of those cuts whose counts may be shown together with the moments.

    If one interval has the values 3 and 4, and each other one a single value, the sum counts the fours.
    """
    def open_counts(kept: Array) -> tuple[int, int]:
        """How many values and rows differ from the most common value of their interval."""
        own = cell.most_common(np.searchsorted(cuts[kept], cell.values, "right"))
        return len(cell.values) - int(np.count_nonzero(own)), int(cell.counts.sum() - own.sum())

    def at_any_site(flag: object) -> Program[bool]:
        return bool((yield from limits.terms.test.any_site(np.array([flag], bool)))[0])

    def leaves_enough_open(kept: Array) -> Program[bool]:
        values, rows = open_counts(kept)
        return at_any_site(values > EQUATIONS and rows >= limits.pooled)

    kept = np.arange(len(cuts))
    if limits.is_off or (yield from leaves_enough_open(kept)):
        return kept
    common, rest = yield from _common(cell, limits)
    # Two values can share a bucket, but one that is alone in its interval has passed with that.
    if not (yield from at_any_site(rest and (open_counts(kept)[0] or not common[cell.buckets()].all()))):
        return kept
    while len(kept) > 2:
        if (yield from leaves_enough_open(kept := np.append(kept[:-1:2], kept[-1]))):
            return kept
    return kept[:0]
