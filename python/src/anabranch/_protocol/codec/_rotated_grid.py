# SPDX-License-Identifier: Apache-2.0
"""Rounds a tensor's part to a few multiples of a common step. See "Shared grid" in docs/protocol.md."""

from __future__ import annotations

import itertools
import math
from typing import NamedTuple

import numpy as np

from anabranch._protocol.codec._directions import NO_SCALE, Integers, range_of
from anabranch._protocol.codec._integer_rotation import IntegerRotation
from anabranch._protocol.codec._lanes import FINE_LEVELS, Lanes, packed, words_for
from anabranch._protocol.codec.splitmix import draw
from anabranch._protocol.codec.transform import Rotation
from anabranch._protocol.codec.values import Floats

FINE_UP_TO = 1024  # values
COARSE_STEP, FINE_STEP = 1.5, 0.125  # in root mean squares of the largest site's values
HEADER_VALUES, SIZE_DIGITS = 64, 55
MAX_WEIGHT = (3**(HEADER_VALUES - SIZE_DIGITS) - 1) // 2
MIN_SIZE_EXPONENT, MAX_SIZE_EXPONENT = -56, 16  # of a round without a scale
# Of the root mean square, when the values become integers. Even if one run has all the energy of a segment,
# its magnitudes then add up to less than 2^24.
PRECISION_BITS = 9


class RotatedGrid(NamedTuple):
    """The layout of one part in one round."""

    length: int
    sites: int
    lanes: Lanes
    seed: int

    @property
    def levels(self) -> int:
        """The largest multiple that a site sends. Small tensors vary more, and cost little."""
        return FINE_LEVELS if self.length <= FINE_UP_TO else 1

    @property
    def digits(self) -> int:
        return self.lanes.coarse if self.levels == 1 else self.lanes.fine

    @property
    def header_words(self) -> int:
        return words_for(HEADER_VALUES, self.lanes.coarse)

    @property
    def words(self) -> int:
        return self.header_words + words_for(self.length, self.digits)

    def step(self, size: float) -> float:
        return size * (COARSE_STEP if self.levels == 1 else FINE_STEP)

    def rotation(self) -> Rotation:
        return Rotation(draw(self.seed, 0), self.length)

    def order(self) -> Integers:
        """A stride near the golden ratio spreads every run of the rotation over the whole part."""
        stride = next(each for each in itertools.count(self.length * 618 // 1000)
                      if math.gcd(each, self.length) == 1)
        order: Integers = np.arange(self.length, dtype=np.int64) * stride + draw(self.seed, 1) % self.length
        order -= order // self.length * self.length  # several times as fast as the remainder
        return order

    def encode(self, values: Floats, scale: int, heaviest: float, max_exponent: int
               ) -> tuple[Integers, Floats]:
        """Returns a site's words, and the values that they stand for.

        values: multiplied by the site's share of the cohort's weight
        heaviest: the cohort's largest weight over this site's
        """
        own = math.sqrt(np.square(values, dtype=np.float64).mean())
        if not own:
            return np.zeros(self.words, np.int64), np.zeros(self.length, np.float32)
        # Without a scale, a site assumes that the heaviest site has changed the tensor as much as it has.
        size = _bounded(own * heaviest, max_exponent) if scale == NO_SCALE else range_of(scale)
        order, rotation = self.order(), IntegerRotation(draw(self.seed, 0), self.length)
        step, exponent = self.step(size), math.frexp(own)[1] - PRECISION_BITS
        multiples = values.take(order)
        for part in exponent // 2, exponent - exponent // 2:  # the whole factor may exceed float32
            multiples *= np.float32(2.0**-part)
        rotation.forward(np.rint(multiples, out=multiples), 2.0**exponent / step)
        np.rint(multiples.clip(-self.levels, self.levels, out=multiples), out=multiples)
        words = packed(multiples.astype(np.int32), self.digits, self.sites * self.levels)
        if scale == NO_SCALE:
            spread = math.sqrt(np.square(multiples, dtype=np.float64).mean()) / self.levels
            header = _own_size(size if spread else _bounded(own, max_exponent), spread)
        else:
            header = np.zeros(HEADER_VALUES, np.int64)
            header[min(max(scale_above(own) - scale + HEADER_VALUES // 2, 0), HEADER_VALUES - 1)] = 1
        sent = np.empty(self.length, np.float32)
        sent[order] = rotation.inverse(multiples, step)
        return np.concatenate([packed(header, self.lanes.coarse, self.sites), words]), sent


def scale_above(size: float) -> int:
    """The lowest scale whose range is at least this positive size."""
    return next(scale for scale in itertools.count(4 * (math.frexp(size)[1] - 1)) if range_of(scale) >= size)


def _bounded(size: float, max_exponent: int) -> float:
    return min(max(size, 2.0**MIN_SIZE_EXPONENT), 2.0**min(max_exponent, MAX_SIZE_EXPONENT))


def _own_size(size: float, spread: float) -> Integers:
    """The job weights the sizes by how much each site sends, which preserves the sum of their norms."""
    weight = max(1, round(MAX_WEIGHT * spread))
    number = round(math.ldexp(size * weight, -MIN_SIZE_EXPONENT)) + weight * 3**SIZE_DIGITS
    digits = np.empty(HEADER_VALUES, np.int64)
    for place in range(HEADER_VALUES):
        number, digits[place] = divmod(number + 1, 3)
    return digits - 1
