# SPDX-License-Identifier: Apache-2.0
"""The value code of what the job cannot read: whole numbers of so many bits each."""
from __future__ import annotations

import numpy as np
import numpy.typing as npt

HIDDEN = "anabranch.protocol.Hidden"
Numbers = npt.NDArray[np.int64]


def pack(numbers: Numbers, bits: int) -> bytes:
    """The low bits of each number; they fill a byte from its lowest."""
    each = np.unpackbits(numbers.astype("<i8").view(np.uint8).reshape(-1, 8), 1, bits, "little")
    return np.packbits(each, bitorder="little").tobytes()


def unpack(data: bytes, count: int, bits: int) -> Numbers:
    """The first numbers of what was packed."""
    each = np.zeros((count, 64), np.uint8)
    each[:, :bits] = np.unpackbits(np.frombuffer(data, np.uint8), 0, count * bits, "little").reshape(-1, bits)
    return np.packbits(each, bitorder="little").view("<i8")
