# SPDX-License-Identifier: Apache-2.0
"""The value code of what the job cannot read: whole numbers of so many bits each."""
from __future__ import annotations

import numpy as np
import numpy.typing as npt

HIDDEN = "anabranch.protocol.Hidden"
Numbers = npt.NDArray[np.int64]
# Numbers that are masked or packed at a time; a multiple of 8, so a run ends on a byte. Under max_memory,
# every temporary array of 64 KiB or more is mapped afresh, which costs more than the arithmetic.
RUN = 2048


def pack(numbers: npt.NDArray[np.integer], bits: int) -> bytes:
    """The low bits of each number; they fill a byte from its lowest."""
    packed = b"".join(_in_eights(numbers[at:at + 3 * RUN], bits) for at in range(0, len(numbers), 3 * RUN))
    return packed[:(len(numbers) * bits + 7) // 8]


def _in_eights(numbers: npt.NDArray[np.integer], bits: int) -> bytes:
    """Eight numbers fill whole bytes, so no single bits have to be moved. Zeros fill up the last eight."""
    low = np.zeros((-(-len(numbers) // 8), 8), np.uint64)
    low.ravel()[:len(numbers)] = numbers
    low &= np.uint64(2**bits - 1)
    longs = np.zeros((len(low), -(-bits // 8)), "<u8")
    for place in range(8):
        long, shift = divmod(place * bits, 64)
        longs[:, long] |= low[:, place] << np.uint64(shift)
        if shift + bits > 64:
            longs[:, long + 1] |= low[:, place] >> np.uint64(64 - shift)
    return longs.view(np.uint8)[:, :bits].tobytes()


def unpack(data: bytes, count: int, bits: int) -> Numbers:
    """The first numbers of what was packed."""
    numbers, stream = np.empty(count, np.int64), np.frombuffer(data, np.uint8)
    for at in range(0, count, RUN):
        each = np.zeros((min(RUN, count - at), 64), np.uint8)
        run = stream[at * bits // 8:(at + RUN) * bits // 8]
        if not len(run):  # NumPy pads a short run with zeros, but leaves an empty one undefined
            run = np.zeros(1, np.uint8)
        each[:, :bits] = np.unpackbits(run, 0, len(each) * bits, "little").reshape(-1, bits)
        numbers[at:at + RUN] = np.packbits(each, bitorder="little").view("<i8")
    return numbers
