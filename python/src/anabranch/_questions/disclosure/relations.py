# SPDX-License-Identifier: Apache-2.0
"""Finds combinations of columns that are constant in all but a few rows of all sites, without summing values.

See "Small groups" in docs/protocol.md for the steps, and for what each of them shows.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure import residues
from anabranch._questions.disclosure.isolation import Column, chunks, isolated
from anabranch._questions.disclosure.residues import PRIME
from anabranch._questions.totals.program import Program, Request, counts

MOST_STEPS, MOST_FREQUENT = 12, 40
TESTED_AT_ONCE = 4096
SAMPLED = 10  # rows for each column
Test = Callable[[Array], Program[Array]]


class Judge(NamedTuple):
    """The tests of pooled counts, which take the site's own. The search never adds up a count in the open.

    is_few: whether a group is too small. is_rare: whether a count is below the default limit, or 0
    """

    is_few: Test
    is_rare: Test
    is_negative: Test


class SetApart(Exception):
    """A combination of the columns with these names is constant in all but a few rows."""

    def __init__(self, names: list[str]) -> None:
        self.names = names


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


def search(tables: Sequence[Table], candidates: Callable[[Table, Array], Candidates]) -> Program[None]:
    """Raises SetApart if it finds a small group."""
    totals = yield Request("random combinations of common rows",
                           [counts(residues.disguised(table.sketch())) for table in tables])
    for table, total in zip(tables, totals, strict=True):
        basis = residues.null_space(total.reshape(-1, table.width) % PRIME)
        if basis.size:
            yield from candidates(table, basis).examine()


class Table:
    """A view as residues. Its common rows are those that remain when no small group is left among them.

    relations: a basis of the combinations that are 0 in all common rows
    """

    def __init__(self, view: View, least: int) -> None:
        self.view, self.least, self.common, self.rare = view, least, view.rows, view.rows[:0]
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
        # A sample rules out nearly all relations, for a fraction of the work.
        sample = self.common[::len(self.common) // (SAMPLED * self.width) + 1]
        for part in (*chunks(sample, self.width), *chunks(self.common, self.width)):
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
        return _random_sums(span, self.width + 1)


class Candidates:
    """The combinations that are 0 in the common rows of all sites. Every small group has one of them.

    A sum of a few replaces one of them if it is 0 in more rows, until no such sum is.
    """

    def __init__(self, table: Table, basis: Array, judge: Judge) -> None:
        self._table, self._basis, self._least, self._judge = table, basis, table.least, judge
        self._values = np.vstack([basis[:0], *(table.values(part, basis)
                                               for part in chunks(table.rare, table.width))])
        self._buckets = (np.arange(len(self._values)) + residues.secret(1)) % self._least

    def examine(self) -> Program[None]:
        responses = self._basis[self._table.width - len(self._table.view.responses):].any(axis=0)
        self._ranks, self._is_frequent = yield from self._measure()
        if (yield from self._in_buckets()):
            self._ranks, self._is_frequent = yield from self._measure()
        # The terms come first, so that no test relates the outcome to a row which they set apart.
        for chosen in [~responses, np.ones_like(responses)][:1 + int(responses.any())]:
            for _ in range(MOST_STEPS):
                active = np.flatnonzero(chosen & (self._ranks > 0))
                if len(active) < 2 or not (yield from self._in_pairs(active)):
                    break
                self._ranks, self._is_frequent = yield from self._measure()

    def _require_many(self, sizes: Array, weights: Callable[[int], Array]) -> Program[None]:
        """weights: of the combination with the given index"""
        small = np.flatnonzero((yield from _tested(self._judge.is_few, sizes)))
        if small.size:
            raise SetApart(min(([column.name for column, weight
                                 in zip(self._table.columns, weights(index), strict=True)
                                 if weight and column.name] for index in small[:100].tolist()), key=len))

    def _measure(self) -> Program[tuple[Array, Array]]:
        """Ranks the combinations by the rows in which they are not 0. Those without any get the rank 0.

        Also returns, by bucket and combination, whether there are many such rows.
        """
        by_bucket = np.array([np.count_nonzero(self._values[self._buckets == each], axis=0)
                              for each in range(self._least)])
        sizes, (early, late) = by_bucket.sum(axis=0), np.triu_indices(by_bucket.shape[1], 1)
        yield from self._require_many(sizes, lambda index: self._basis[:, index])
        differences = sizes[late] - sizes[early]
        are_negative = yield from _tested(self._judge.is_negative, np.append(-sizes, differences))
        has_rows, is_smaller = np.split(are_negative, [len(sizes)])
        is_rare = yield from self._judge.is_rare(by_bucket)
        ranks = 1 + np.bincount(np.where(is_smaller, early, late), minlength=len(sizes))
        return ranks * has_rows, ~is_rare

    def _in_buckets(self) -> Program[bool]:
        """Tries the relations between the first and two or three more that hold in a whole bucket.

        A small group misses at least one bucket. This step finds any coding if all sites are small.
        """
        is_frequent = self._is_frequent  # otherwise a relation could be that of a single row
        frequent = np.flatnonzero(is_frequent.any(axis=0))[:MOST_FREQUENT].tolist()
        if len(frequent) < 2:
            return False
        more = min(3 if len(frequent) <= MOST_FREQUENT // 2 else 2, len(frequent) - 1)
        asked = [(bucket, group) for others in itertools.combinations(frequent[1:], more)
                 for group in [[frequent[0], *others]] for bucket in range(self._least)
                 if is_frequent[bucket, group].all()]
        if not asked:
            return False
        buckets, groups = map(np.array, zip(*asked, strict=True))
        own = np.zeros((len(asked), more + 2, more + 1), np.int64)
        for bucket, row in zip(self._buckets, self._values, strict=True):
            chosen = buckets == bucket
            weights = residues.secret(int(chosen.sum()), more + 2, 1)
            own[chosen] = (own[chosen] + weights * row[groups[chosen]][:, None]) % PRIME
        total, = yield Request("random combinations of many rows", [counts(residues.disguised(own))])
        found, total = set(), total.reshape(own.shape) % PRIME
        singular = residues.may_be_singular(total)
        for group, sums in zip(groups[singular].tolist(), total[singular], strict=True):
            for factors in residues.null_space(sums).T.tolist():
                *others, (last, _) = [each for each in zip(group, factors, strict=True) if each[1]]
                found.add((last, *itertools.chain(*others, *[(0, 0)] * (more - len(others)))))
        return bool(found) and (yield from self._try(np.array(sorted(found), np.int64)))

    def _units(self, active: Array) -> Program[list[int]]:
        """Returns each combination's only value other than 0, or 1 if it has several.

        Randomly weighted means are that value if all rows have it, and otherwise uniformly random.
        """
        own = np.array([_random_sums(np.stack([values != 0, values], axis=1), 2)
                        for values in self._values.T[active]])
        total, = yield Request("values that many rows share", [counts(residues.disguised(own))])
        return [value * residues.inverse(weight) % PRIME
                if weight and value and weight * other % PRIME == other_weight * value % PRIME else 1
                for (weight, value), (other_weight, other) in (total.reshape(own.shape) % PRIME).tolist()]

    def _in_pairs(self, active: Array) -> Program[bool]:
        """Tries each sum and difference of two, as they are and in their units."""
        units = yield from self._units(active)
        inverses = list(map(residues.inverse, units))
        order = np.argsort(self._ranks[active], kind="stable")
        return (yield from self._try(np.array([
            (active[first], active[second], factor) for place, first in enumerate(order)
            for second in order[:place] for ratio in [units[first] * inverses[second] % PRIME]
            for factor in sorted({1, PRIME - 1, ratio, PRIME - ratio})], np.int64)))

    def _try(self, changes: Array) -> Program[bool]:
        """Makes the best change to each combination. Returns whether there is any."""
        best = changes[(yield from self._best(changes))]
        for matrix in self._basis, self._values:
            matrix[:, best[:, 0]] = _changed(matrix, best)
        return bool(len(best))

    def _best(self, changes: Array) -> Program[Array]:
        """For each combination that can have fewer rows, the index of the change that leaves the fewest."""
        sizes = np.concatenate([np.count_nonzero(_changed(self._values, part), axis=0) for part
                                in np.array_split(changes, 1 + (len(changes) * len(self._values) >> 17))])
        yield from self._require_many(sizes, lambda index: _changed(self._basis, changes[[index]])[:, 0])
        gains = sizes - np.count_nonzero(self._values, axis=0)[changes[:, 0]]
        left = np.flatnonzero((yield from _tested(self._judge.is_negative, gains)))
        left = left[np.argsort(changes[left, 0], kind="stable")]
        while True:  # neighbors with the same combination meet in pairs
            targets = changes[left, 0]
            is_even = (np.arange(len(left)) - np.searchsorted(targets, targets)) % 2 == 0
            pairs = np.flatnonzero(is_even[:-1] & (targets[:-1] == targets[1:]))
            if not pairs.size:
                return left
            later_wins = yield from _tested(self._judge.is_negative,
                                            sizes[left[pairs + 1]] - sizes[left[pairs]])
            left = np.delete(left, pairs + ~later_wins)


def _tested(test: Test, own: Array) -> Program[Array]:
    """Tests many counts in several steps, which bounds the memory."""
    found = [np.zeros(0, bool)]
    for start in range(0, len(own), TESTED_AT_ONCE):
        found.append((yield from test(own[start:start + TESTED_AT_ONCE])))
    return np.concatenate(found)


def _random_sums(rows: Array, count: int) -> Array:
    return residues.product(residues.secret(count, len(rows)), rows)


def _changed(matrix: Array, changes: Array) -> Array:
    """changes: each has a column, and then other columns with the factors by which they are added to it"""
    total = matrix[:, changes[:, 0]]
    for others, factors in zip(changes.T[1::2], changes.T[2::2], strict=True):
        total = (total + matrix[:, others] * factors) % PRIME
    return np.asarray(total)
