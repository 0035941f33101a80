# SPDX-License-Identifier: Apache-2.0
"""Finds pooled quantile bins for the features of boosted trees, from counts that pass the rule."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program, Request, counts, together

MISSING = 256  # the bin of a missing value
KEY_BITS = 32
TINY = np.finfo(np.float32).tiny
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


class Bins(NamedTuple):
    """edges: the lowest value of each bin but the first

    has_missing: whether the rows without a value may go to either side of a split. Otherwise they go right
    """

    edges: Array
    has_missing: bool


def find_bins(analysis: Analysis, rows: Rows, part: Array, pooled: int, limits: Limits
              ) -> Program[list[Bins]]:
    """Returns the bins of each feature. part: the site's training rows. pooled: how many all sites have"""
    def search(name: str) -> Program[list[Bins]]:
        if name in analysis.categories:
            return _of_categories(rows[name][part], len(analysis.categories[name]), limits)
        keys = _keys(rows[name][part].astype(np.float32))
        return _of_numbers(keys, len(part), analysis["max_bin"], pooled, limits)

    return list(itertools.chain(*(yield from together(search(name) for name, in analysis.terms))))


def _of_categories(codes: Array, count: int, limits: Limits) -> Program[list[Bins]]:
    """A merged category gets no split, or else a failing one would follow from the leaves of the others."""
    sizes = np.bincount(np.nan_to_num(codes, nan=count).astype(np.intp), minlength=count + 1)
    filled = np.flatnonzero(~(yield from limits.is_below(sizes, 1)))
    parts = yield from limits.merged(sizes[filled])
    alone = {int(filled[part[0]]) for part in parts if len(part) == 1 < len(parts)}
    return [Bins(np.ones(int(index in alone), np.float32), {index, count} <= alone) for index in range(count)]


def _of_numbers(keys: Array, rows: int, max_bin: int, pooled: int, limits: Limits) -> Program[list[Bins]]:
    """Counts rows only in the final intervals, which all pass, and only if they exceed the bins."""
    is_filled, has_missing = yield from limits.passes(np.array([len(keys), rows - len(keys)]), if_empty=False)
    if not is_filled:
        return [Bins(np.zeros(0, np.float32), False)]
    starts = yield from _divided(keys, 2 * max_bin, pooled, limits)
    # The number of all rows is known, so a few missing values have to count as high ones.
    counted = len(keys) if has_missing else rows

    def sizes() -> Array:
        return np.diff(np.searchsorted(keys, starts.astype(np.uint32)), append=counted)

    # From the top down, so that an interval starts at its values and not in the gap below them.
    starts = starts[::-1][np.array((yield from limits.intervals(sizes()[::-1])), np.intp) - 1][::-1]
    total = np.ones(len(starts), np.int64)
    if len(starts) > max_bin or limits.is_off:
        total, = yield Request("counts by interval", [counts(sizes())], starts)
    intervals = np.stack([starts, total])[:, total > 0]
    edges = edges_of(intervals, max_bin, intervals[1] > bin_size(intervals[1], max_bin))
    # Some processors take a subnormal threshold for 0.
    return [Bins(np.unique(np.where((edges > 0) & (edges < TINY), TINY, edges)), bool(has_missing))]


def _divided(keys: Array, wanted: int, pooled: int, limits: Limits) -> Program[Array]:
    """Halves intervals of float32 values while they pass, without counting. Returns the starts of all.

    Once there are enough intervals, it halves only those with more than their share of the rows.
    """
    starts, halved, passing = [np.zeros(1, np.int64)], np.zeros(1, np.int64), 1
    for shift in reversed(range(KEY_BITS)):
        low = np.add.outer(halved, [0, 1 << shift]).ravel()
        starts.append(low[1::2])
        own = (np.searchsorted(keys, (low + (1 << shift) - 1).astype(np.uint32), "right")
               - np.searchsorted(keys, low.astype(np.uint32)))
        halves = yield from limits.passes(own, if_empty=False, vetoes=False)
        passing += int(halves.reshape(-1, 2).all(axis=1).sum())
        if passing > wanted:
            halves[halves] = ~(yield from limits.is_below(own[halves], pooled // wanted))
        halved = low[halves]
    return np.sort(np.concatenate(starts))


def bin_size(rows: Array, max_bin: int) -> float:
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
