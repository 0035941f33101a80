# SPDX-License-Identifier: Apache-2.0
"""The moments, quantiles, histograms and category counts that statistics and Table 1 may show."""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.disclosure import merging, order_statistics
from anabranch._questions.disclosure.close_cuts import Ordered
from anabranch._questions.disclosure.coded_values import Tally, shows_moments
from anabranch._questions.disclosure.histograms import histogram
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.moments import SQUARE_BITS, SUM_BITS, Moments, mean_and_variance
from anabranch._questions.totals.program import Program, Request, counts, together
from anabranch._questions.totals.small_cells import is_small
from anabranch._tables.narrow_floats import count_below

Values = Callable[[], Iterable[Array]]  # gives the site's values of one cell in chunks, each of them sorted
Edges = Callable[[float | None, float | None], Array]  # of a histogram, given the mean and the variance


class Summary(NamedTuple):
    size: int
    mean: float | None = None
    variance: float | None = None
    quantiles: Sequence[float | None] = ()
    histogram: Document | None = None


def summaries(cells: Sequence[Values], percentiles: Sequence[int], limits: Limits, cuts: int,
              edges: Edges | None = None) -> Program[list[Summary]]:
    """Returns one for each cell, and then one for all cells together. The cells' sizes must have passed.

    cuts: from `order_statistics.cuts_for`
    """
    every = [*cells, lambda: itertools.chain(*(each() for each in cells))] if cells[1:] else cells
    tallies = [Tally(each()) for each in every]
    is_shown = yield from together(shows_moments(each, tallies[-1], limits) for each in tallies)
    is_shown[:-1] = [all(is_shown)] * (len(every) - 1)  # a cell would follow from the others and their total
    sent = [_moments(each() if shown else ()) for each, shown in zip(every, is_shown, strict=True)]
    numbers, sums, squares = yield Request("counts, sums and sums of squares", [
        counts([each.size for each in tallies]),
        Part(np.array([each.sum for each in sent], object), SUM_BITS),
        Part(np.array([each.squares for each in sent], object), SQUARE_BITS)])

    def summary(values: Values, tally: Tally, own: Moments, count: int, total: int, square: int,
                shown: bool) -> Program[Summary]:
        if not shown:
            return Summary(count, quantiles=[None] * len(percentiles))
        mean, variance = mean_and_variance(count, total, square)
        below = functools.partial(_below, values)
        steps: list[Program[Any]] = [order_statistics.quantiles(
            below, count, mean or 0, math.sqrt(variance or 0), percentiles, limits, cuts)]
        if edges:
            ordered = Ordered(below, f"{tally.size} {own.sum} {own.squares}".encode)
            steps.append(histogram(ordered, tally, edges(mean, variance),
                                   order_statistics.ranks_of(count, percentiles, limits), limits))
        return Summary(count, mean, variance, *(yield from together(steps)))

    found = yield from together(map(summary, every, tallies, sent, numbers.tolist(), sums, squares,
                                    is_shown, strict=True))
    return found if found[1:] else found * 2


def _moments(chunks: Iterable[Array]) -> Moments:
    found = Moments()
    for chunk in chunks:
        found.add(chunk)
    return found


def _below(values: Values, cuts: Array) -> Array:
    return sum((count_below(each, cuts) for each in values()), np.zeros(len(cuts), np.int64))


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


def is_testable(own: Array, total: Array, limits: Limits) -> Program[bool]:
    """Whether the expected counts of a table pass too. own, total: the site's counts, and the pooled ones

    Otherwise a table is shown only if a count is high by chance, so its test would reject far too often.
    """
    def expects_few(cells: Array, least: int) -> bool:
        expected = np.outer(cells.sum(axis=1), cells.sum(axis=0)) / max(cells.sum(), 1)
        return least > 1 and bool(is_small(expected, least).any())

    if expects_few(total, limits.pooled):
        return False
    return not (limits.terms.has_vetoes
                and (yield from limits.terms.test.any_site(np.array([expects_few(own, limits.own)])))[0])


def in_batches[T](programs: Iterable[Program[T]], size: int) -> Program[list[T]]:
    """Like `together`, but the memory is that of so many programs."""
    found = []
    for batch in itertools.batched(programs, size, strict=False):
        found += yield from together(batch)
    return found
