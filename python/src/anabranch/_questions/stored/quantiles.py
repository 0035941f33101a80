# SPDX-License-Identifier: Apache-2.0
"""The quantiles of stored runs, from pooled counts of the values below some cuts.

The first cuts are powers of two. Each later round divides only the intervals that hold the values from which
the quantiles are interpolated. All parties derive the same cuts from the totals, in exact arithmetic.
"""

from __future__ import annotations

import bisect
import itertools
import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.order_statistics import of_ordinal, ordinal, shortest
from anabranch._questions.totals.summary import PERCENTILES

_POWERS = [math.ldexp(1, each) for each in (-1074, *range(-1072, -16, 16), *range(-16, 65), 80, 96, 112)]
FIRST_CUTS = np.array([*(-each for each in reversed(_POWERS)), 0.0, *_POWERS])
# By round. Two wide rounds suffice for most columns; the others can separate any two whole numbers.
CUTS = len(FIRST_CUTS), 320, 320, *[50] * 18
_WIDE_ROUNDS = 3
_PRECISE = 2**42  # floats in an interval whose width is a thousandth of its values
_EXACT_INTEGERS = 2**53

Interval = tuple[float, float]  # without its high end


class QuantileSearch:
    """What the totals so far show about the quantiles of one column.

    is_whole: whether the column has only whole numbers, and few enough different ones to count each
    floats: the most in an interval that is not divided further
    """

    def __init__(self, count: int, is_whole: bool, percentiles: Sequence[int] = PERCENTILES,
                 floats: int = _PRECISE) -> None:
        self._count, self._is_whole, self._rounds, self._floats = count, is_whole, 1, floats
        ranks = {rank for percent in percentiles for rank in self._ranks(percent)[:2]} if count else set()
        self._intervals = dict.fromkeys(ranks, (float(FIRST_CUTS[0]), float(FIRST_CUTS[-1])))

    def _ranks(self, percent: int) -> tuple[int, int, float]:
        """The two values that NumPy's and pandas' default method interpolates, and the second's weight."""
        position = (self._count - 1) * (percent / 100)
        return math.floor(position), math.ceil(position), position - math.floor(position)

    def narrow(self, cuts: Array, below: Sequence[int], count: int) -> None:
        """count: the values behind `below`, which are fewer than at first if a site has dropped out"""
        for rank, (low, high) in self._intervals.items() if count else ():
            first, end = np.searchsorted(cuts, low, "right"), np.searchsorted(cuts, high)
            place = bisect.bisect_right(below, rank * count // self._count, int(first), int(end))
            self._intervals[rank] = (float(cuts[place - 1]) if place > first else low,
                                     float(cuts[place]) if place < end else high)

    def next_round(self) -> None:
        self._rounds += 1

    def cuts(self) -> Array:
        """Returns the next round's cuts, in ascending order."""
        return np.array(sorted({cut for edges in self._divided() for cut in edges[1:-1]}))

    def needs_more_than_one_round(self) -> bool:
        return not all(self._is_narrow(part, self._rounds + 1)
                       for edges in self._divided() for part in itertools.pairwise(edges))

    def _divided(self) -> list[list[float]]:
        wide = {each for each in self._intervals.values() if not self._is_narrow(each, self._rounds)}
        return [self._divide(each, CUTS[self._rounds] // len(wide) + 1) for each in wide]

    def _divide(self, interval: Interval, parts: int) -> list[float]:
        by_integers = self._is_whole and max(map(abs, interval)) <= _EXACT_INTEGERS
        low, high = (math.ceil(each) if by_integers else ordinal(each) for each in interval)
        steps = {low + (high - low) * part // parts for part in range(1, parts)} - {low}
        return [interval[0], *map(float if by_integers else of_ordinal, sorted(steps)), interval[1]]

    def _is_narrow(self, interval: Interval, rounds: int) -> bool:
        low, high = interval
        floats = ordinal(high) - ordinal(low)
        if self._is_whole:
            return min(floats, math.ceil(high) - math.ceil(low)) <= 1
        return floats <= (self._floats if rounds >= _WIDE_ROUNDS else 1)

    def quantile(self, percent: int) -> float | None:
        if not self._count:
            return None
        lower, upper, weight = self._ranks(percent)
        return float(np.quantile([self._value(*self._intervals[each]) for each in (lower, upper)], weight))

    def _value(self, low: float, high: float) -> float:
        return float(math.ceil(low)) if self._is_whole else shortest(low, high)
