# SPDX-License-Identifier: Apache-2.0
"""Finds quantiles from comparisons alone. No sum has a count below a cut, which would show nearby values.

All parties derive the same cuts from the outcomes of the tests, in exact arithmetic.
"""

from __future__ import annotations

import itertools
import math
import struct
from collections.abc import Callable, Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program

FLOATS = 2**24  # in the final interval of a value, which gives it eight digits
COMPARISONS = 2_500  # of all searches in one round
FEWEST_CUTS, MOST_CUTS = 7, 63
BEYOND = 1e40  # no value is this large


def cuts_for(quantiles: int) -> int:
    """How many cuts each search tries in a round, if a question has so many quantiles."""
    return min(max(COMPARISONS // max(quantiles, 1), FEWEST_CUTS), MOST_CUTS)


def _positions(count: int, percentiles: Sequence[int], limits: Limits) -> dict[int, float]:
    """Leaves out a quantile that has too few values on a side."""
    return {percent: (count - 1) * (percent / 100) for percent in percentiles
            if count and (limits.pooled == 1 or count * min(percent, 100 - percent) >= 100 * limits.pooled)}


def ranks_of(count: int, percentiles: Sequence[int], limits: Limits) -> list[int]:
    """Those of the values from which the quantiles are interpolated."""
    return sorted({end(each) for each in _positions(count, percentiles, limits).values()
                   for end in (math.floor, math.ceil)})


def quantiles(below: Callable[[Array], Array], count: int, mean: float, deviation: float,
              percentiles: Sequence[int], limits: Limits, cuts: int) -> Program[list[float | None]]:
    """Returns pandas' quantiles, with None for one that has too few values on a side.

    below: counts the site's values below each cut
    count, mean, deviation: of all sites' values
    """
    intervals = dict.fromkeys(ranks_of(count, percentiles, limits), (-BEYOND, BEYOND))
    asked = {rank: _first_cuts(rank, count, mean, deviation, cuts) for rank in intervals}
    width = min(0.5, deviation / 1e6) or math.inf
    for step in itertools.count():
        if not asked:
            break
        lengths = list(map(len, asked.values()))
        is_below = yield from limits.is_below(below(np.concatenate(list(asked.values()))),
                                              np.repeat(list(asked), lengths) + 1)
        for (rank, own), found in zip(asked.items(), np.split(is_below, np.cumsum(lengths)), strict=False):
            edges = [intervals[rank][0], *own, intervals[rank][1]]
            intervals[rank] = edges[(place := int(found.sum()))], edges[place + 1]
        # Two neighboring ranks share their cuts until those separate them.
        divided = {each: _cuts(*each, cuts, not step) for each in set(intervals.values())
                   if not _is_final(*each, width)}
        asked = {rank: divided[each] for rank, each in intervals.items() if each in divided}
    values = {rank: shortest(*each) for rank, each in intervals.items()}
    positions = _positions(count, percentiles, limits)
    return [None if (at := positions.get(percent)) is None else
            float(np.quantile([values[math.floor(at)], values[math.ceil(at)]], at % 1))
            for percent in percentiles]


def _first_cuts(rank: int, count: int, mean: float, deviation: float, cuts: int) -> list[float]:
    """Cantelli's inequality bounds the value. The bounds are cuts too, because the moments are rounded."""
    low = mean - deviation * math.sqrt((count - 1 - rank) / (rank + 1))
    high = math.nextafter(mean + deviation * math.sqrt(rank / (count - rank)), math.inf)
    room = (high - low) / cuts
    low, high = shortest(low - room, low), shortest(high, high + room)
    return [low, *_cuts(low, high, cuts, True), high]


def _is_final(low: float, high: float, width: float) -> bool:
    """width: that the interval may have. It keeps large whole numbers exact"""
    return ordinal(high) - ordinal(low) <= (FLOATS if high - low <= width else 1)


def _cuts(low: float, high: float, count: int, is_linear: bool) -> list[float]:
    """Measurements are usually rounded, so round cuts, and one just above the low end, end most searches."""
    start, end = ordinal(low), ordinal(high)
    edges = [low + (high - low) * part / count if is_linear
             else of_ordinal(start + (end - start) * part // count)
             for part in range(count + 1)]
    found = {math.nextafter(low, math.inf), 0.0, *itertools.starmap(shortest, itertools.pairwise(edges))}
    return sorted(each for each in found if low < each < high)


def shortest(low: float, high: float) -> float:
    """The number with the fewest digits in an interval."""
    middle = (low + high) / 2
    # The interval has room for only one number with so few digits, which may also have fewer.
    fewest = max(1, _exponent(middle) - _exponent(high - low) - 1) if low < high else 1
    for digits in range(fewest, 17):
        if low <= (rounded := float(f"{middle:.{digits}g}")) < high:
            return rounded
    return low


def _exponent(value: float) -> int:
    return int(f"{value:e}".partition("e")[2])


def ordinal(value: float) -> int:
    """Numbers all floats in ascending order, so that equal steps are about equal ratios."""
    bits: int = struct.unpack("<q", struct.pack("<d", abs(value)))[0]
    return -bits if value < 0 else bits


def of_ordinal(number: int) -> float:
    return math.copysign(struct.unpack("<d", struct.pack("<q", abs(number)))[0], number)
