# SPDX-License-Identifier: Apache-2.0
"""SplitMix64, from which both sides of a seed draw: docs/protocol.md, Index codes."""
from __future__ import annotations

import functools
import math

import numpy as np
import numpy.typing as npt

GAMMA = np.uint64(0x9e3779b97f4a7c15)
FACTORS = ((np.uint64(30), np.uint64(0xbf58476d1ce4e5b9)),
           (np.uint64(27), np.uint64(0x94d049bb133111eb)))
LAST_SHIFT = np.uint64(31)
TOP_BIT = np.uint64(1 << 63)


def draws(seed: int, n: int, first: int = 0) -> npt.NDArray[np.uint64]:
    """n draws from draw number `first` on, 64 bits each.

    seed: any 64 bits, signed or not
    """
    z = nearly_mixed(seed, n, first)
    z ^= z >> LAST_SHIFT
    return z


def flips(seed: int, n: int) -> npt.NDArray[np.uint64]:
    """The top bit of each of the first n draws, the others 0: the sign of a float64."""
    return nearly_mixed(seed, n, 0) & TOP_BIT


def nearly_mixed(seed: int, n: int, first: int) -> npt.NDArray[np.uint64]:
    """Draws without their last step, which leaves the upper bits as they are."""
    z = steps(n) + np.uint64((seed + first * int(GAMMA)) % 2**64)
    shifted = np.empty_like(z)
    for shift, factor in FACTORS:
        z ^= np.right_shift(z, shift, out=shifted)
        z *= factor
    return z


@functools.lru_cache(maxsize=4)
def steps(n: int) -> npt.NDArray[np.uint64]:
    """What the sequence adds to a seed for each of its first n draws; most segments have one length."""
    return np.arange(1, n + 1, dtype=np.uint64) * GAMMA


def draw(seed: int, number: int) -> int:
    """One draw, 0 to 2^64 - 1."""
    z = (seed + (number + 1) * int(GAMMA)) % 2**64
    for shift, factor in FACTORS:
        z = (z ^ z >> int(shift)) * int(factor) % 2**64
    return z ^ z >> int(LAST_SHIFT)


def subset(seed: int, share: float, n: int) -> npt.NDArray[np.intp]:
    """Which of n elements have a draw that is below the share, as a number from 0 to 1; rising."""
    # Of 53 bits, which the product shifts exactly: a draw u·2^-53 is below p when u < ⌈p·2^53⌉.
    bound = math.ceil(share * 2.0**53) << 11
    return np.arange(n) if bound >= 2**64 else np.flatnonzero(draws(seed, n) < np.uint64(bound))
