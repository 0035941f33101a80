# SPDX-License-Identifier: Apache-2.0
"""Finds a few rows of one table outside which a linear combination of its columns is constant.

One of m such rows has a leverage of at least 1/m. Setting aside all rows with that leverage, until none is
left, therefore leaves rows in which the combination is constant. Usually no combination is, which proves that
there are no such rows. Otherwise, the rows that were set aside are searched by information set decoding: the
combination is among those that are 0 in all but one row of a basis, unless the basis has two of its rows.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array

CHUNK_VALUES = 1 << 17
# A combination sets rows apart nearly if, in all other rows together, it is below both of these:
CANCELS = 1e-3  # times the spread of its columns. An outlier in one column does not meet this
STANDS_OUT = 0.1  # times its size in those rows
NEGLIGIBLE = 1e-11  # times the spread of the columns; rounding errors are smaller
LONGEST_ROW = 10  # in the same unit. Shortening a row keeps its zeros, and an outlier's rounding errors small
MISS = 1e-9  # the accepted chance that no basis suits
FEWEST_BASES, MOST_BASES, MOST_STEPS = 30, 2_000, 1e10


class Column(NamedTuple):
    """values: returns those of the rows with the given indices"""

    name: str
    values: Callable[[Array], Array]


def column_of(name: str, values: Array) -> Column:
    return Column(name, values.__getitem__)


class Isolated(NamedTuple):
    """rows: of one or more small groups. names: of the columns in the combination that sets one of them apart

    There are no names if the rows are too few for any group, or too few to rule out a small one.
    """

    rows: Array
    names: list[str]


def chunks(rows: Array, width: int) -> Iterator[Array]:
    step = max(CHUNK_VALUES // width, width)
    return (rows[start:start + step] for start in range(0, len(rows), step))


def isolated(columns: Sequence[Column], rows: Array, least: int) -> Isolated | None:
    """Looks for a group of fewer than `least` among the rows with these indices."""
    if least < 2 or not len(rows):
        return None
    if len(rows) < least:
        return Isolated(rows, [])
    varied, moderate, alone = [], [], []
    for column in columns:
        values = column.values(rows)
        center = np.partition(values, len(values) // 2)[len(values) // 2]
        distances = np.abs(values - center)
        if np.count_nonzero(distances) >= least:
            varied.append((column, center, spread := _spread(distances, least - 1)))
            moderate += varied[-1:] if distances.max() <= LONGEST_ROW * spread else []
        elif distances.any():
            alone.append(Isolated(rows[distances > 0], [column.name]))
    if alone:
        return Isolated(np.concatenate([each.rows for each in alone]), alone[0].names)
    found = _Search(varied, rows, least - 1).result() if varied else None
    if not found and 0 < len(moderate) < len(varied):  # an outlier's row was shortened in all columns
        return _Search(moderate, rows, least - 1).result()
    return found


def _spread(distances: Array, most: int) -> float:
    """The norm without the largest values, which may be those of the group."""
    kept = np.partition(distances, len(distances) - most)[:-most]
    return float(max(kept.max() * np.linalg.norm(kept / kept.max()), 1e-100 * distances.max()))


class _Search:
    """columns: each with its center and spread. most: the rows of the largest group to find"""

    def __init__(self, columns: Sequence[tuple[Column, float, float]], rows: Array, most: int) -> None:
        self._columns, self._rows, self._most, self._width = columns, rows, most, len(columns) + 1

    def result(self) -> Isolated | None:
        # What a part of a large table rules out is ruled out for all of it.
        step = len(self._rows) // (40 * self._most * self._width)
        if step > 3 and not len(self._narrow(self._rows[::step], 3 * CANCELS)[1]):
            return None
        self._aside, sizes, self._combinations = self._narrow(self._rows, 30 * CANCELS)
        if not len(self._aside) or not len(sizes):
            return None
        # The values of the combinations in each row that was set aside, and then their norms in the others.
        self._values = np.vstack([*(self._matrix(part) @ self._combinations
                                    for part in chunks(self._aside, self._width)), np.diag(sizes)])
        return self._decode()

    def _matrix(self, rows: Array) -> Array:
        matrix = np.stack([np.full(len(rows), len(self._rows) ** -0.5), *(
            (column.values(rows) - center) / spread for column, center, spread in self._columns)]).T
        return np.asarray(matrix / np.maximum(np.linalg.norm(matrix, axis=1) / LONGEST_ROW, 1)[:, None])

    def _narrow(self, rows: Array, small: float) -> tuple[Array, Array, Array]:
        """Returns the rows set aside, and the norms and weights of combinations that are small elsewhere."""
        aside = rows[:0]
        while True:
            triangle = np.zeros((self._width, self._width))
            for part in chunks(rows, self._width):
                triangle = _triangle(np.vstack([triangle, self._matrix(part)]))
            _, sizes, weights = np.linalg.svd(triangle)
            whitening = weights[sizes > NEGLIGIBLE].T / sizes[sizes > NEGLIGIBLE]
            leverage = np.concatenate([np.zeros(0), *(np.square(self._matrix(part) @ whitening).sum(axis=1)
                                                      for part in chunks(rows, self._width))])
            high = int((leverage >= 0.8 / self._most).sum())
            if not high:
                return aside, sizes[sizes <= small], weights[sizes <= small].T
            # A heavy tail has a new outlier in each pass. Setting more rows aside bounds the passes.
            order, count = np.argsort(-leverage, kind="stable"), max(high, len(aside) // 2)
            aside, rows = np.append(aside, rows[order[:count]]), np.delete(rows, order[:count])

    def _decode(self) -> Isolated | None:
        count = len(self._aside)
        basis, sizes, weights = np.linalg.svd(self._values, full_matrices=False)
        kept = sizes > NEGLIGIBLE
        basis, weights = basis[:, kept], weights[kept].T / sizes[kept]
        leading = basis[:count]
        shares, turned = np.linalg.eigh(leading.T @ leading)
        # Each row is a combination that lies mostly in the rows set aside: its values, then its weights.
        start = turned[:, shares > 0.5].T @ np.vstack([basis, weights]).T
        if not len(start):
            return None
        needed = _bases_needed(count, len(start), self._most)
        affordable = min(MOST_BASES, max(FEWEST_BASES, int(MOST_STEPS / (start.size * len(start)))))
        # The seed is fixed, so that a site decides the same after a restart and in a simulation.
        random, tried = np.random.default_rng(0), set[bytes]()
        for _ in range(int(needed) if needed <= affordable else FEWEST_BASES):
            if found := self._examine(_in_random_basis(start, count, random), tried):
                return found
        return Isolated(self._aside, []) if needed > affordable else None

    def _examine(self, candidates: Array, tried: set[bytes]) -> Isolated | None:
        count, each = len(self._aside), np.arange(len(candidates))[:, None]
        values, weights = np.abs(candidates[:, :len(self._values)]), candidates[:, len(self._values):]
        largest = np.argpartition(-values[:, :count], min(self._most, count) - 1)[:, :self._most]
        inside = values[each, largest]
        values[each, largest] = 0
        outside = np.linalg.norm(values, axis=1)
        distance = outside / np.minimum(CANCELS * np.linalg.norm(weights, axis=1),
                                        STANDS_OUT * np.linalg.norm(inside, axis=1))
        if (exact := np.flatnonzero(distance < 1e-5)).size:
            rows = largest[exact][inside[exact] > 1e-6 * inside[exact].max(axis=1, keepdims=True)]
            return Isolated(self._aside[rows], min(map(self._names, weights[exact]), key=len))
        # A basis amplifies the noise of a combination that is only nearly constant.
        for index in np.argsort(distance)[:int((distance < 100).sum())]:
            if (key := np.sort(largest[index]).tobytes()) not in tried:
                tried.add(key)
                return self._confirm(largest[index])
        return None

    def _confirm(self, group: Array) -> Isolated | None:
        _, sizes, weights = np.linalg.svd(_triangle(np.delete(self._values, group, axis=0)))
        cancels = sizes <= CANCELS
        scales = np.maximum(sizes[cancels], NEGLIGIBLE)
        weights = weights[cancels].T / scales
        if not weights.size:
            return None
        values, gains, turned = np.linalg.svd(self._values[group] @ weights)
        if gains[0] * STANDS_OUT < 1:
            return None
        return Isolated(self._aside[group[np.abs(values[:, 0]) > 1e-3]], self._names(weights @ turned[0]))

    def _names(self, weights: Array) -> list[str]:
        sizes = np.abs(self._combinations @ weights)[1:]
        return [column.name for (column, _, _), size in zip(self._columns, sizes, strict=True)
                if size >= CANCELS * sizes.max()]


def _triangle(matrix: Array) -> Array:
    """Has the singular values and right vectors of the matrix. Its Gram matrix would lose half the digits."""
    return np.asarray(np.linalg.qr(matrix, "r"))


def _in_random_basis(combinations: Array, rows: int, random: np.random.Generator) -> Array:
    """Gauss-Jordan elimination with random pivots among the first `rows` values."""
    found = combinations.copy()
    for index, own in enumerate(found):
        sizes = np.abs(own[:rows])
        pivot = np.argmax(random.random(rows) * (sizes >= 0.02 * sizes.max()))  # a tiny one amplifies noise
        factors = found[:, pivot] / own[pivot]
        factors[index] = 0
        found -= np.multiply.outer(factors, own)
    return found


def _bases_needed(rows: int, rank: int, most: int) -> float:
    if rows - rank < most:  # every basis has such a combination
        return FEWEST_BASES
    suits = (math.comb(rows - most, rank) + most * math.comb(rows - most, rank - 1)) / math.comb(rows, rank)
    return max(FEWEST_BASES, -math.log(MISS) / max(suits, MISS))
