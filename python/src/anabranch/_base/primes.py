# SPDX-License-Identifier: Apache-2.0
"""The moduli of masked words."""

from __future__ import annotations

import functools
import math


@functools.cache
def prime(bits: int, word: int = 0) -> int:
    """The modulus: the greatest prime below 2^bits. Each further word of a wide number has the next lower."""
    above = prime(bits, word - 1) if word > 1 else 2**bits
    return next(n for n in range(above - 1, 1, -1) if all(n % d for d in range(2, math.isqrt(n) + 1)))
