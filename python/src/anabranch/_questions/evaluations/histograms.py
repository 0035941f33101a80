# SPDX-License-Identifier: Apache-2.0
"""Counts each label's rows in intervals that pass the disclosure rule."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations.bins import Bins
from anabranch._questions.totals.program import Program, Request, counts, together

COMMON_EDGES = 64  # of the rarer label, at which the other one is cut too if it can be

type Divide = Callable[[Array], Program[list[int]]]


class Histogram(NamedTuple):
    """One label's rows at all sites.

    edges: the first bin of each interval, and then the number of bins. below: the rows before each edge
    """

    edges: Array
    below: Array

    @property
    def rows(self) -> int:
        return int(self.below[-1])

    @property
    def counts(self) -> Array:
        return np.diff(self.below)

    def interval_of(self, bins: Array) -> Array:
        return np.searchsorted(self.edges, bins, "right") - 1

    def ties(self, bins: Bins) -> Array:
        """Flags the intervals in which all scores are equal."""
        return np.asarray((np.diff(self.edges) == 1) & bins.ties[self.edges[:-1]])

    def before(self, edges: Array) -> tuple[Array, Array]:
        """The fewest and the most rows that can lie before each of these edges."""
        return self.below[self.interval_of(edges)], self.below[np.searchsorted(self.edges, edges)]


def common_edges(histograms: Sequence[Histogram]) -> tuple[Array, Array]:
    """Returns the edges before which the rows of both labels are known, and those rows by label and edge."""
    edges = np.union1d(*(each.edges for each in histograms))
    fewest, most = np.swapaxes([each.before(edges) for each in histograms], 0, 1)
    known = np.flatnonzero((fewest == most).all(axis=0))
    known = known[np.unique(fewest.sum(axis=0)[known], return_index=True)[1]]
    return edges[known], fewest[:, known]


def counted(own: Array, rows: Array, bins: Bins, threshold: float, limits: Limits
            ) -> Program[list[Histogram]]:
    """Every count of an evaluation is a sum of these intervals, so no difference can show a small one.

    own: the site's rows by label and bin. rows: of each label at all sites
    """
    cut, end = int(bins.of(np.array([threshold]))[0]) + 1, len(bins.starts)
    has_sides = (yield from limits.passes(np.add.reduceat(own, [0, cut], axis=1))).all(axis=1)
    edges = yield from together(
        _around_ties(each, np.array([0, *[cut] * is_cut, end]), bins, limits)
        for each, is_cut in zip(own, has_sides.tolist(), strict=True))
    wanted = np.zeros(0, np.int64)
    for label in np.argsort(rows, kind="stable").tolist():
        for cuts in wanted, np.arange(end):
            edges[label] = yield from _divided(own[label], edges[label], cuts, limits.intervals)
        wanted = edges[label][np.arange(COMMON_EDGES) * len(edges[label]) // COMMON_EDGES]
    totals = yield Request("the rows of each label in intervals of the model's output", [
        counts(np.add.reduceat(each, cuts[:-1])) for each, cuts in zip(own, edges, strict=True)])
    return [Histogram(cuts, np.append(0, np.cumsum(each))) for cuts, each in zip(edges, totals, strict=True)]


def _around_ties(own: Array, edges: Array, bins: Bins, limits: Limits) -> Program[Array]:
    """Makes frequent scores intervals of their own, unless the rows between them are too few."""
    def merged(cells: Array) -> Program[list[int]]:
        # Merging all failing cells at once saves a test for each.
        ends = np.union1d(np.flatnonzero((yield from limits.passes(cells))) + 1, [len(cells)]).tolist()
        parts = yield from limits.merged_in_order(
            cells, [list(range(*each)) for each in itertools.pairwise([0, *ends])])
        return [part[-1] + 1 for part in parts]

    ties = np.flatnonzero(bins.ties)
    ties = ties[(yield from limits.passes(own[ties], if_empty=False))]
    return (yield from _divided(own, edges, np.append(ties, ties + 1), merged))


def _divided(own: Array, edges: Array, cuts: Array, divide: Divide) -> Program[Array]:
    """Divides each interval further, at some of these cuts. divide: returns ends, as `Limits.intervals`"""
    def inside(places: Array) -> Program[Array]:
        ends = yield from divide(np.diff(running[places]))
        return np.asarray(places[ends])

    running, allowed = np.append(0, np.cumsum(own)), np.union1d(edges, cuts)
    spans = itertools.pairwise(np.searchsorted(allowed, edges).tolist())
    found = yield from together(inside(allowed[start:end + 1]) for start, end in spans if end > start + 1)
    return np.unique(np.concatenate([edges, *found]))
