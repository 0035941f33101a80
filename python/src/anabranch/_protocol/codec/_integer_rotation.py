# SPDX-License-Identifier: Apache-2.0
"""The transform `Rotated` for integers in float32, as matrix products.

All partial sums are exact, so the result depends on neither the BLAS library nor its threads.
"""
from __future__ import annotations

import functools
import math
from collections.abc import Iterator

import numpy as np

from anabranch._protocol.codec.splitmix import nearly_mixed
from anabranch._protocol.codec.transform import LONGEST_RUN
from anabranch._protocol.codec.values import Floats

RADIX = 16
SIGN = np.uint32(1 << 31)
MAX_FACTOR = 2.0**100  # keeps the product with a sum within float32


class IntegerRotation:
    """The magnitudes of each run's integers must add up to at most 2^24."""

    def __init__(self, seed: int, length: int) -> None:
        self._signs = nearly_mixed(seed, length, 0).astype("<u8", copy=False).view("<u4")[1::2] & SIGN

    def forward(self, integers: Floats, factor: float) -> Floats:
        """Returns the rotated integers times a factor, in the same array."""
        return _hadamard(self._flip(integers), factor)

    def inverse(self, integers: Floats, factor: float) -> Floats:
        """The same for the opposite direction."""
        return self._flip(_hadamard(integers, factor))

    def _flip(self, values: Floats) -> Floats:
        bits = values.view(np.uint32)
        bits ^= self._signs
        return values


def _hadamard(values: Floats, factor: float) -> Floats:
    """Each product does four steps of the fast transform."""
    for runs in _runs_of(values):
        length = runs.shape[1]
        done = min(length, RADIX)
        sums = runs.reshape(len(runs), -1, done) @ _sylvester(done)
        while done < length:
            size = min(length // done, RADIX)
            sums, done = _sylvester(size) @ sums.reshape(-1, size, done), done * size
        np.multiply(sums.reshape(runs.shape), np.float32(min(factor / math.sqrt(length), MAX_FACTOR)), runs)
    return values


def _runs_of(values: Floats) -> Iterator[Floats]:
    """Yields views whose rows are the runs of one length."""
    while len(values):
        length = min(LONGEST_RUN, 1 << len(values).bit_length() - 1)
        end = len(values) // length * length
        yield values[:end].reshape(-1, length)
        values = values[end:]


@functools.cache
def _sylvester(size: int) -> Floats:
    places = np.arange(size)
    return np.where(np.bitwise_count(places[:, None] & places) % 2, np.float32(-1), np.float32(1))
