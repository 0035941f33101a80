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

Interval = tuple[float, float]  # without its high end


def cuts_for(quantiles: int) -> int:
    """How many cuts each search tries in a round, if a question has so many quantiles."""
    return min(max(COMPARISONS // max(quantiles, 1), FEWEST_CUTS), MOST_CUTS)


def quantiles(below: Callable[[Array], Array], count: int, mean: float, deviation: float,
              percentiles: Sequence[int], limits: Limits, cuts: int) -> Program[list[float | None]]:
    """Returns pandas' quantiles, with None for one that has too few values on a side.

    below: counts the site's values below each cut
    count, mean, deviation: of all sites' values
    """
    positions = {percent: (count - 1) * (percent / 100) for percent in percentiles
                 if limits.pooled == 1 or count * min(percent, 100 - percent) >= 100 * limits.pooled}
    ranks = {end(each) for each in positions.values() for end in (math.floor, math.ceil)}
    intervals = {rank: _by_moments(rank, count, mean, deviation) for rank in sorted(ranks)}
    for step in itertools.count():
        # Two neighboring ranks share their cuts until those separate them.
        divided = {each: _cuts(*each, cuts, not step, min(1, deviation / 1e6))
                   for each in set(intervals.values())}
        if not (asked := {rank: divided[each] for rank, each in intervals.items() if divided[each]}):
            break
        lengths = list(map(len, asked.values()))
        is_below = yield from limits.is_below(below(np.concatenate(list(asked.values()))),
                                              np.repeat(list(asked), lengths) + 1)
        for (rank, own), found in zip(asked.items(), np.split(is_below, np.cumsum(lengths)), strict=False):
            edges = [intervals[rank][0], *own, intervals[rank][1]]
            intervals[rank] = edges[(place := int(found.sum()))], edges[place + 1]
    values = {rank: shortest(*each) for rank, each in intervals.items()}
    return [None if (place := positions.get(percent)) is None else
            float(np.quantile([values[math.floor(place)], values[math.ceil(place)]], place % 1))
            for percent in percentiles]


def _by_moments(rank: int, count: int, mean: float, deviation: float) -> Interval:
    """Cantelli's inequality, with room for the rounding of the moments."""
    if not deviation:
        return mean, math.nextafter(mean, math.inf)
    room = 1e-6 * (abs(mean) + deviation)
    return (mean - deviation * math.sqrt((count - 1 - rank) / (rank + 1)) - room,
            mean + deviation * math.sqrt(rank / (count - rank)) + room)


def _cuts(low: float, high: float, count: int, is_first: bool, width: float) -> list[float]:
    """Measurements are usually rounded, so round cuts, and one just above the low end, end most searches.

    width: that a final interval may have. It keeps large whole numbers exact
    """
    start, end = ordinal(low), ordinal(high)
    if end - start <= (FLOATS if high - low <= width else 1):
        return []
    edges = [low + (high - low) * part / count if is_first
             else of_ordinal(start + (end - start) * part // count)
             for part in range(count + 1)]
    found = {math.nextafter(low, math.inf), 0.0, *itertools.starmap(shortest, itertools.pairwise(edges))}
    return sorted(each for each in found if low < each < high)


def shortest(low: float, high: float) -> float:
    """The number with the fewest digits in an interval."""
    rounded = (float(f"{(low + high) / 2:.{digits}g}") for digits in range(1, 17))
    return next((each for each in rounded if low <= each < high), low)


def ordinal(value: float) -> int:
    """Numbers all floats in ascending order, so that equal steps are about equal ratios."""
    bits: int = struct.unpack("<q", struct.pack("<d", abs(value)))[0]
    return -bits if value < 0 else bits


def of_ordinal(number: int) -> float:
    return math.copysign(struct.unpack("<d", struct.pack("<q", abs(number)))[0], number)
