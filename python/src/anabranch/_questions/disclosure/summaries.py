# SPDX-License-Identifier: Apache-2.0
"""The moments, quantiles, histograms and category counts that statistics and Table 1 may show."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.disclosure import merging, order_statistics
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.moments import SQUARE_BITS, SUM_BITS, Moments, mean_and_variance
from anabranch._questions.totals.program import Program, Request, counts, together
from anabranch._tables.narrow_floats import count_below, widened

Values = Callable[[], Iterable[Array]]  # gives the site's values of one cell in chunks, each of them sorted
MOST_DISTINCT = 1_000


class Summary(NamedTuple):
    count: int
    mean: float | None = None
    variance: float | None = None
    quantiles: Sequence[float | None] = ()


def summaries(cells: Sequence[Values], percentiles: Sequence[int], limits: Limits, cuts: int
              ) -> Program[list[Summary]]:
    """Returns one for each cell, and then one for all cells together. The cells' sizes must have passed.

    cuts: from `order_statistics.cuts_for`
    """
    cells = [*cells, lambda: itertools.chain(*(each() for each in cells[:-1]))] if cells[1:] else cells
    scans = [_Scan(each, limits.pooled) for each in cells]
    # The moments of a column with a few rare values are counts in another form.
    passing, is_few = yield from together([
        limits.passes(np.array([each.unlike for each in scans])),
        limits.is_few(np.array([each.uncommon() for each in scans]), vetoes=True)])
    is_shown = passing.all(axis=1) & ~is_few.any(axis=1)
    is_shown[:-1] = is_shown.all()  # a cell would follow from the others and their total
    sent = [each.moments if shown else Moments() for each, shown in zip(scans, is_shown, strict=True)]
    numbers, sums, squares = yield Request("counts, sums and sums of squares", [
        counts([each.moments.count for each in scans]),
        Part(np.array([each.sum for each in sent], object), SUM_BITS),
        Part(np.array([each.squares for each in sent], object), SQUARE_BITS)])

    def summary(values: Values, count: int, total: int, square: int, shown: bool) -> Program[Summary]:
        mean, variance = mean_and_variance(count, total, square) if shown else (None, None)
        if mean is None:
            return Summary(count, quantiles=[None] * len(percentiles))
        return Summary(count, mean, variance, (yield from order_statistics.quantiles(
            lambda at: _below(values, at), count, mean, math.sqrt(variance or 0), percentiles, limits, cuts)))

    found = yield from together(map(summary, cells, numbers.tolist(), sums, squares, is_shown, strict=True))
    return found if found[1:] else found * 2


def _below(values: Values, cuts: Array) -> Array:
    return sum((count_below(each, cuts) for each in values()), np.zeros(len(cuts), np.int64))


class _Scan:
    """unlike: the values that differ from 0, and those that differ from 1"""

    def __init__(self, values: Values, least: int) -> None:
        self.moments, self.unlike, self._least = Moments(), np.zeros(2, np.int64), least
        distinct, self._counts = np.zeros(0), np.zeros(0, np.int64)
        for chunk in values():
            self.moments.add(chunk)
            self.unlike += [np.count_nonzero(chunk != 0), np.count_nonzero(chunk != 1)]
            if len(distinct) <= MOST_DISTINCT:
                own, numbers = np.unique(chunk, return_counts=True)
                distinct, places = np.unique(np.append(distinct, widened(own[:MOST_DISTINCT + 1])),
                                             return_inverse=True)
                self._counts = np.bincount(places, np.append(self._counts, numbers[:MOST_DISTINCT + 1]))

    def uncommon(self) -> list[int]:
        """The values other than the most common one, and other than the two most common ones."""
        first, second = np.append(np.sort(self._counts)[::-1], [0, 0])[:2].astype(int).tolist()
        if first < self._least:  # a site with a few rows cannot tell which values are common
            return [MOST_DISTINCT * self._least * (len(self._counts) > 2)] * 2
        return [self.moments.count - first, self.moments.count - first - second]


def histogram(values: Values, edges: Array, limits: Limits) -> Program[Document]:
    """Returns the "edges" that remain, the "counts" between them, and the values "below" and "above".

    It follows NumPy's convention, in which the last bin includes its high end. It is empty if nothing passes.
    """
    own = np.diff([0, *_below(values, np.append(edges[:-1], [np.nextafter(edges[-1], np.inf), np.inf]))])
    keeps_low, keeps_high = (yield from limits.passes(own[[0, -1]])).tolist()
    inner = own[1:-1].copy()
    inner[0] += own[0] * (not keeps_low)
    inner[-1] += own[-1] * (not keeps_high)
    ends = yield from limits.intervals(inner)
    kept = [0] * keeps_low + ends[:len(ends) - (not keeps_high)]
    if len(kept) < 2:
        return {}
    total, = yield Request("counts by interval", [counts(np.add.reduceat(own, [0, *np.add(kept, 1)]))])
    found = edges[kept]
    if not keeps_high:  # a value on this edge is above it
        found[-1] = np.nextafter(found[-1], -np.inf)
    return {"edges": found.tolist(), "counts": total[1:-1].tolist(), "below": int(total[0]),
            "above": int(total[-1])}


class Categories(NamedTuple):
    """counts: by cell and category, with None for one that is merged

    merged: the indices of those. together: their count in each cell
    """

    counts: list[list[int | None]]
    merged: list[int]
    together: list[int]


def categories(rows: Array, limits: Limits) -> Program[Categories]:
    """Counts in each cell, and then in all. rows: by category and cell. The cells' sizes must have passed"""
    parts = yield from limits.merged(rows)
    total, = yield Request("counts by category", [counts(merging.totals(rows, parts))])
    total = total.reshape(len(parts), -1)
    by_part = np.column_stack([total, total.sum(axis=1)]).tolist()
    alone = {part[0]: own for part, own in zip(parts, by_part, strict=True) if not part[1:]}
    merged = [index for index in range(len(rows)) if index not in alone]
    return Categories([[alone[index][cell] if index in alone else None for index in range(len(rows))]
                       for cell in range(rows.shape[1] + 1)],
                      merged, by_part[parts.index(merged)] if merged else [])


def in_batches[T](programs: Iterable[Program[T]], size: int) -> Program[list[T]]:
    """Like `together`, but the memory is that of so many programs."""
    found = []
    for batch in itertools.batched(programs, size, strict=False):
        found += yield from together(batch)
    return found
