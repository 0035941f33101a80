# SPDX-License-Identifier: Apache-2.0
"""Merges a histogram's bins until no small count follows from them and the column's other numbers."""

from __future__ import annotations

import functools
from collections.abc import Iterable
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.disclosure import close_cuts, coded_values, merging
from anabranch._questions.disclosure.close_cuts import Ordered
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.pooled_test import Range
from anabranch._questions.totals.program import Program, Request, counts, together


def histogram(values: Ordered, cell: coded_values.Tally, edges: Array, ranks: Iterable[int], limits: Limits
              ) -> Program[Document]:
    """Returns the "edges" that remain, the "counts" between them, and the values "below" and "above".

    It follows NumPy's convention, in which the last bin includes its high end. It is empty if nothing passes.
    ranks: of the values that the quantiles show
    """
    cuts = np.append(edges[:-1], np.nextafter(edges[-1], np.inf))
    running = values.below(cuts)
    kept = yield from _passing(np.diff([0, *running, cell.size]), limits)
    if len(kept) > 1:
        kept = kept[~(yield from _is_near(running[kept], ranks, limits))]
    if len(kept) > 1:
        kept = kept[(yield from coded_values.safe_cuts(cell, cuts[kept], limits))]
    if len(kept) > 1:
        kept = np.searchsorted(cuts, (yield from close_cuts.apart(values, cuts[kept], limits)))
    if len(kept) < 2:
        return {}
    total, = yield Request("counts by interval", [counts(np.diff([0, *running[kept], cell.size]))])
    # If the last edge was an inner one, a value on it has been counted above it.
    return {"edges": [*edges[kept[:-1]].tolist(), float(np.nextafter(cuts[kept[-1]], -np.inf))],
            "counts": total[1:-1].tolist(), "below": int(total[0]), "above": int(total[-1])}


def _passing(own: Array, limits: Limits) -> Program[Array]:
    """Returns the indices of the edges. own: the values below the bins, in each, and above them"""
    if limits.is_off:
        return np.arange(len(own) - 1)
    steps: list[Program[Any]] = [limits.intervals(own), _extent(own, limits)]
    ends, extent = yield from together(steps)
    return np.array(sorted({*ends, *extent} - {0, len(own)} if ends else ()), np.intp) - 1


def _extent(own: Array, limits: Limits) -> Program[list[int]]:
    """Returns the start of the first passing range and the end of the last, if no value lies beyond them.

    The range must also be large. Otherwise a total of 6 would show that exactly one value lies beyond it.
    """
    # These are the tests of `Limits.intervals`, so they show nothing more.
    ranges = yield from merging.smallest_ranges(
        own, functools.partial(limits.passes, if_empty=False, vetoes=False))
    if not len(ranges):
        return []
    first, last = ranges[[0, -1]]
    large = 2 * limits.pooled - 1
    inside = np.minimum([own[slice(*first)].sum(), own[slice(*last)].sum()], large)
    is_beyond = np.array([own[:first[0]].any(), own[last[1]:].any()])
    most, sites = large * len(limits.seat.sites), len(limits.seat.sites)
    is_open = yield from limits.is_below(inside - most * is_beyond, large, -most * sites)
    return list(np.array([first[0], last[1]])[~is_open].tolist())


def _is_near(running: Array, ranks: Iterable[int], limits: Limits) -> Program[Array]:
    """Whether only a few values lie between an edge and a quantile. running: the values below each edge"""
    ranges, end = [], 1
    for rank in sorted(ranks) if limits.pooled > 1 else ():
        ranges.append(Range(0, max(end, rank + 2 - limits.pooled), end := rank + limits.pooled))
    return (yield from limits.terms.test.within(running[None], ranges)) if ranges else running < 0
