# SPDX-License-Identifier: Apache-2.0
"""Packs several small integers into one word, so that words can be added without a carry."""

from __future__ import annotations

import functools
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from anabranch._base.primes import prime
from anabranch._protocol.codec._directions import Integers

FINE_LEVELS = 31  # the largest multiple of the step that a site sends for a small tensor
MIN_BITS, MAX_BITS = 8, 31


class Lanes(NamedTuple):
    """The width of a word, and its balanced digits for each kind of value."""

    bits: int
    coarse: int
    fine: int
    projected: int


@functools.cache
def lanes_of(sites: int, projection_bits: int) -> Lanes:
    """The width that wastes the fewest bits. projection_bits: 0 without projections, or else its divisor"""
    widths = [Lanes(bits, _digits(bits, sites), _digits(bits, sites * FINE_LEVELS),
                    projection_bits and bits // projection_bits)
              for bits in range(MIN_BITS, MAX_BITS + 1) if bits % (projection_bits or 1) == 0]
    return min((each for each in widths if each.fine), key=lambda each: each.bits / each.coarse)


def _digits(bits: int, limit: int) -> int:
    return sum((2 * limit + 1)**digits <= prime(bits) for digits in range(1, bits))


def words_for(values: int, digits: int) -> int:
    return -(-values // digits)


def packed(values: npt.NDArray[np.signedinteger], digits: int, limit: int) -> Integers:
    """The first value is the lowest digit. limit: the largest magnitude of a digit's sum over all sites"""
    words = np.zeros(words_for(len(values), digits), np.int64)
    for digit in range(digits):
        own = values[digit::digits]
        words[:len(own)] += own * (2 * limit + 1)**digit
    return words


def unpacked(words: Integers, values: int, digits: int, limit: int) -> Integers:
    result = np.empty((len(words), digits), np.int64)
    for digit in range(digits):
        words, result[:, digit] = np.divmod(words + limit, 2 * limit + 1)
    return result.ravel()[:values] - limit
