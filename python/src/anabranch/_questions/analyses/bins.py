# SPDX-License-Identifier: Apache-2.0
"""Finds pooled quantile bins for the features of boosted trees, from counts alone."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.totals.program import Program, Request, counts
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL

MISSING = 256  # the bin of a missing value
KEY_BITS, STEP_BITS = 32, 4
SIGN = np.uint32(1 << 31)


def feature_names(analysis: Analysis) -> list[str]:
    """A categorical column has one feature for each category."""
    return [name if category is None else f"{name}={category}"
            for name, in analysis.terms for category in analysis.categories.get(name, [None])]


def features(analysis: Analysis, rows: Rows, part: Array | slice = slice(None)) -> Iterator[Array]:
    """Yields each feature as float32, like XGBoost. A missing value is NaN."""
    for name, in analysis.terms:
        values = rows[name][part].astype(np.float32)
        if name not in analysis.categories:
            yield values
        for index in range(len(analysis.categories.get(name, ()))):
            yield np.where(np.isnan(values), values, values == index)


def binned(values: Array, edges: Array) -> Array:
    return np.where(np.isnan(values), MISSING, np.searchsorted(edges, values, "right")).astype(np.uint16)


def _keys(values: Array) -> Array:
    """Sorted integers in the order of the values that are present."""
    bits = (values[~np.isnan(values)] + np.float32(0)).view(np.uint32)
    return np.sort(np.where(bits & SIGN, ~bits, bits | SIGN))


def _values(keys: Array) -> Array:
    keys = keys.astype(np.uint32)
    return np.where(keys & SIGN, keys ^ SIGN, ~keys).view(np.float32)


def find_edges(columns: Iterable[Array], max_bin: int, rows: int) -> Program[tuple[list[Array], list[int]]]:
    """Returns the lowest value of each bin but the first, and how many values each feature has."""
    settled, present = yield from find_intervals(columns, max_bin, rows,
                                                 lambda sizes: max_bin * _bin_size(sizes, max_bin))
    return [edges_of(each, max_bin, each[1] > _bin_size(each[1], max_bin)) for each in settled], present


def find_intervals(columns: Iterable[Array], max_bin: int, rows: int, capacity: Callable[[Array], float]
                   ) -> Program[tuple[list[Array], list[int]]]:
    """Each sum divides the crowded intervals of float32 values into 16, so eight sums reach single values.

    rows: of all sites
    capacity: how many rows the bins hold together, given the rows in each interval so far
    """
    own = list(map(_keys, columns))
    crowded = [np.zeros(1, np.int64) for _ in own]
    settled = [np.zeros((2, 0), np.int64) for _ in own]  # the start and the rows of each interval
    present: list[int] = []
    for shift in range(KEY_BITS - STEP_BITS, -1, -STEP_BITS):
        starts = [np.add.outer(each, np.arange(1 << STEP_BITS) << shift).ravel() for each in crowded]
        if not any(map(len, starts)):
            break
        totals = yield Request("counts by interval", [
            counts(np.searchsorted(keys, (low + (1 << shift) - 1).astype(np.uint32), "right")
                   - np.searchsorted(keys, low.astype(np.uint32)), rows.bit_length())
            for keys, low in zip(own, starts, strict=True)], crowded)
        present = present or [int(total.sum()) for total in totals]
        for index, (low, total) in enumerate(zip(starts, totals, strict=True)):
            is_crowded = 2 * max_bin * total > capacity(np.append(settled[index][1], total))
            # Following a few rows would give their exact values away.
            divides = is_crowded & (total >= DEFAULT_MIN_CELL) & (shift > 0)
            crowded[index] = low[divides]
            settled[index] = np.hstack([settled[index], np.stack([low, total])[:, ~divides & (total > 0)]])
    return settled, present


def _bin_size(rows: Array, max_bin: int) -> float:
    """The rows in each bin, if every interval that has more takes only one. It is 0 while bins are unused."""
    largest = np.sort(rows[rows > 0])[::-1]
    if len(largest) <= max_bin:
        return 0
    sizes = np.cumsum(largest[::-1])[::-1][:max_bin] / np.arange(max_bin, 0, -1)
    return float(sizes[np.argmax(largest[:max_bin] <= sizes)])


def edges_of(intervals: Array, max_bin: int, is_common: Array) -> Array:
    """A common value gets a bin of its own, and each range between such values is cut at its quantiles."""
    order = np.argsort(intervals[0])
    (starts, rows), is_common = intervals[:, order], is_common[order]
    if len(starts) <= max_bin:
        return _values(starts[1:])
    while len(firsts := np.flatnonzero(is_common | np.append(True, is_common[:-1]))) > max_bin:
        is_common[np.argmin(np.where(is_common, rows, np.inf))] = False
    sizes, lengths = np.add.reduceat(rows, firsts), np.diff(firsts, append=len(rows))
    bins = np.ones(len(firsts), np.int64)
    for _ in range(max_bin - len(firsts)):
        bins[np.argmax(np.where(bins < lengths, sizes / bins, 0))] += 1
    ranges, before = np.repeat(np.arange(len(firsts)), lengths), np.cumsum(rows) - rows
    quantile = (before - before[firsts][ranges]) * bins[ranges] // sizes[ranges]
    return _values(starts[1:][(np.diff(ranges) > 0) | (np.diff(quantile) > 0)])
