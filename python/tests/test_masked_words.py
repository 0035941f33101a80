# SPDX-License-Identifier: Apache-2.0
"""Packing and masking in NumPy, against the same in Python's integers."""

from __future__ import annotations

import numpy as np
import pytest

from anabranch._protocol.privacy import hidden, masks
from anabranch._protocol.privacy.keys import KeyStream, derive


@pytest.mark.parametrize("bits", [1, 8, 12, 24, 25, 27, 28, 31, 40, 56])
@pytest.mark.parametrize("count", [0, 1, 7, 8, 9, hidden.RUN + 1, hidden.PAIRED_RUN, hidden.PAIRED_RUN + 3])
def test_numbers_fill_bytes_from_their_lowest_bit(bits: int, count: int) -> None:
    numbers = np.random.default_rng([bits, count]).integers(-2**62, 2**62, count)
    low = [number % 2**bits for number in numbers.tolist()]
    digits = "0" + "".join(f"{number:0{bits}b}" for number in reversed(low))
    expected = int(digits, 2).to_bytes(-(-count * bits // 8), "little")
    assert hidden.pack(numbers, bits) == expected
    assert hidden.unpack(expected, count + 9, bits).tolist() == low + [0] * 9


@pytest.mark.parametrize(("bits", "count", "sites"), [
    (8, 500, 300), (27, masks.DRAWS + 5, 3), (27, 500, 70), (28, 500, 33), (31, 500, 5)])
@pytest.mark.parametrize("subtracted", [0, 0.5, 1])
def test_masks_add_up_modulo_the_prime(bits: int, count: int, sites: int, subtracted: float) -> None:
    random, prime = np.random.default_rng([bits, sites]), masks.prime(bits, 2)
    seeds = [(masks._Subtracted if random.random() < subtracted else bytes)(random.bytes(32))
             for _ in range(sites)]
    numbers = random.integers(-prime, prime, count)
    expected = numbers.copy()
    for seed in seeds:
        drawn = KeyStream(derive(seed, "mask", 7, 3, 2)).take(2 * count, "<u4").astype(np.int64) % 2**bits
        expected += (-1 if isinstance(seed, masks._Subtracted) else 1) * drawn[drawn < prime][:count]
    assert masks.masked(numbers, seeds, bits, 7, 3, 2).tolist() == (expected % prime).tolist()
