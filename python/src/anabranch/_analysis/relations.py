# SPDX-License-Identifier: Apache-2.0
"""Finds combinations of columns that are constant in all but a few rows of all sites, without summing values.

See "Versions of analyses" in docs/protocol.md for the steps, and for what each of them shows.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._analysis import residues
from anabranch._analysis.isolation import Column, chunks, isolated
from anabranch._analysis.program import Program, Request, counts
from anabranch._analysis.residues import PRIME
from anabranch._base.vectors import Array

MOST_STEPS = 12
# Is given the sizes of some groups, and a function that names the columns which set one of them apart.
Judge = Callable[[Array, Callable[[int], list[str]]], None]


class View(NamedTuple):
    """The rows and columns that some sums are computed from.

    within_sites: whether each site has its own intercept, as in a stratified model
    """

    terms: Sequence[Column]
    responses: Sequence[Column]
    rows: Array
    within_sites: bool = False

    @property
    def columns(self) -> list[Column]:
        return [*self.terms, *self.responses]


def search(tables: Sequence[Table], least: int, judge: Judge) -> Program[None]:
    """least: at least the limit of every site"""
    totals = yield Request("random combinations of common rows",
                           [counts(residues.disguised(table.sketch())) for table in tables])
    for table, total in zip(tables, totals, strict=True):
        basis = residues.null_space(total.reshape(-1, table.width) % PRIME)
        if basis.size:
            yield from _Candidates(table, basis, least, judge).examine()


class Table:
    """A view as residues. Its common rows are those that remain when no small group is left among them.

    relations: a basis of the combinations that are 0 in all common rows
    """

    def __init__(self, view: View, least: int) -> None:
        self.view, self.common, self.rare = view, view.rows, view.rows[:0]
        while found := isolated(view.columns, self.common, least):
            self.common = self.common[~np.isin(self.common, found.rows)]
            self.rare = np.union1d(self.rare, found.rows)
        self.columns = view.columns if view.within_sites else [
            Column("", lambda rows: np.ones(len(rows))), *view.columns]
        self.width = len(self.columns)
        self._origin = np.zeros(self.width, np.int64)
        if view.within_sites and len(view.rows):
            rows = self.common[:1] if len(self.common) else self.rare
            values = np.stack([column.values(rows) for column in self.columns], axis=1)
            self._origin = residues.of(values[np.argmin((values != np.median(values, axis=0)).sum(axis=1))])
        relations = np.eye(self.width, dtype=np.int64)
        for part in chunks(self.common, self.width):
            if relations.size:
                relations = residues.product(relations, residues.null_space(self.values(part, relations)))
        self.relations = relations

    def values(self, rows: Array, combinations: Array) -> Array:
        used = np.flatnonzero(combinations.any(axis=1))
        matrix = np.stack([residues.of(self.columns[index].values(rows)) for index in used], axis=1)
        return residues.product((matrix - self._origin[used]) % PRIME, combinations[used])

    def sketch(self) -> Array:
        """Uniformly random vectors that meet the relations which hold in all common rows, and no others."""
        span = residues.null_space(self.relations.T).T
        return residues.product(residues.secret(self.width + 1, len(span)), span)


class _Candidates:
    """The combinations that are 0 in the common rows of all sites. Every small group has one of them.

    Two of them replace the more frequent one if they cancel in some rows, until no two do.
    """

    def __init__(self, table: Table, basis: Array, least: int, judge: Judge) -> None:
        self._table, self._basis, self._least, self._judge = table, basis, least, judge
        self._values = np.vstack([basis[:0], *(table.values(part, basis)
                                               for part in chunks(table.rare, table.width))])
        self._buckets = (np.arange(len(self._values)) + residues.secret(1)) % least

    def examine(self) -> Program[None]:
        # The terms come first, so that no count relates the outcome to a row which they set apart.
        responses = self._basis[self._table.width - len(self._table.view.responses):].any(axis=0)
        sizes = yield from self._count()
        for chosen in [~responses, np.ones_like(responses)][:1 + int(responses.any())]:
            for _ in range(MOST_STEPS):
                active = np.flatnonzero(chosen & sizes.any(axis=0))
                if len(active) < 2 or not (yield from self._reduce(active, sizes)):
                    break
                sizes = yield from self._count()

    def _names(self, weights: Array) -> list[str]:
        return [column.name for column, weight in zip(self._table.columns, weights, strict=True)
                if weight and column.name]

    def _count(self) -> Program[Array]:
        """Returns the rows in which each combination is not 0, by bucket."""
        own = [np.count_nonzero(self._values[self._buckets == each], axis=0) for each in range(self._least)]
        total, = yield Request("numbers of rows that differ from a relation", [counts(own)], self._basis)
        sizes = total.reshape(self._least, -1)
        self._judge(sizes.sum(axis=0), lambda index: self._names(self._basis[:, index]))
        return sizes

    def _units(self, active: Array, sizes: Array) -> Program[Array]:
        """Returns each combination's usual value other than 0, or 1 if it has none.

        A randomly weighted mean is that value if all rows have it, and otherwise uniformly random. A small
        group spoils the mean of all rows, but not that of every bucket.
        """
        is_asked = np.vstack([sizes.sum(axis=0), sizes])[:, active] >= self._least
        values, own = self._values[:, active], np.zeros((self._least + 1, 2, 2, len(active)), np.int64)
        for index, sums in enumerate(own):
            chosen = values[self._buckets == index - 1] if index else values
            for pair in sums:
                weights = residues.secret(*chosen.shape) * (chosen != 0) * is_asked[index]
                pair[:] = weights.sum(axis=0), (weights * chosen % PRIME).sum(axis=0)
        total, = yield Request("values that many rows share", [counts(residues.disguised(own % PRIME))])
        units = np.ones(len(active), np.int64)
        for (weight, value), (other_weight, other) in total.reshape(own.shape)[::-1] % PRIME:
            agree = weight * other % PRIME == other_weight * value % PRIME
            for place in np.flatnonzero(agree & (weight > 0) & (value > 0)):
                units[place] = value[place] * residues.inverse(weight[place]) % PRIME
        return units

    def _reduce(self, active: Array, sizes: Array) -> Program[bool]:
        """Counts the rows of each sum and difference of two, as they are and in their units."""
        units = yield from self._units(active, sizes)
        ratios = np.multiply.outer(units, np.array(list(map(residues.inverse, units)))) % PRIME
        order = np.argsort(sizes.sum(axis=0)[active], kind="stable")
        pairs = np.array([(active[first], active[second], factor)
                          for place, first in enumerate(order) for second in order[:place]
                          for ratio in [ratios[first, second]]
                          for factor in sorted({1, PRIME - 1, ratio, PRIME - ratio})], np.int64)
        own = [np.count_nonzero(_combined(self._values, part), axis=0)
               for part in np.array_split(pairs, 1 + (len(pairs) * len(self._values) >> 17))]
        found, = yield Request("numbers of rows that differ from two relations",
                               [counts(np.concatenate(own))], pairs)
        self._judge(found, lambda index: self._names(_combined(self._basis, pairs[[index]])[:, 0]))
        better = np.flatnonzero(found < sizes.sum(axis=0)[pairs[:, 0]])
        better = better[np.argsort(found[better], kind="stable")]
        best = pairs[better[np.unique(pairs[better, 0], return_index=True)[1]]]
        for matrix in self._basis, self._values:
            matrix[:, best[:, 0]] = _combined(matrix, best)
        return bool(len(best))


def _combined(matrix: Array, pairs: Array) -> Array:
    """pairs: each has two columns, and the factor of the second"""
    return np.asarray((matrix[:, pairs[:, 0]] + matrix[:, pairs[:, 1]] * pairs[:, 2]) % PRIME)
