# SPDX-License-Identifier: Apache-2.0
"""Sums values and their squares as integers, so that a large mean costs no precision."""

from __future__ import annotations

import math

import numpy as np

from anabranch._base.vectors import Array

UNIT_BITS = 160  # of a sum, after the binary point
VALUE_BITS = UNIT_BITS + 100  # 2^100 exceeds MAX_MAGNITUDE
SUM_BITS, SQUARE_BITS = VALUE_BITS + 48, 2 * VALUE_BITS + 48  # of 2^40 rows at each of 256 sites


class Moments:
    def __init__(self) -> None:
        self.count = self.sum = self.squares = 0

    def add(self, values: Array) -> None:
        """Leaves out the missing values."""
        if not len(values := values[~np.isnan(values)].astype(float, copy=False)):
            return
        # Floats sum only the deviations from a value of the chunk. The rest is done in integers.
        center = float(np.partition(values, len(values) // 2)[len(values) // 2])
        deviations = values - center
        shift, total = (round(math.ldexp(each, UNIT_BITS)) for each in (center, float(deviations.sum())))
        squares = round(math.ldexp(float(np.square(deviations).sum()), 2 * UNIT_BITS))
        self.count += len(values)
        self.sum += len(values) * shift + total
        self.squares += len(values) * shift**2 + 2 * shift * total + squares


def mean_and_variance(count: int, total: int, squares: int) -> tuple[float | None, float | None]:
    """From the sums of `Moments`. The subtraction is exact, whatever the mean."""
    spread = max(0, count * squares - total**2)
    return (total / (count << UNIT_BITS) if count > 0 else None,
            spread / (count * (count - 1) << 2 * UNIT_BITS) if count > 1 else None)
