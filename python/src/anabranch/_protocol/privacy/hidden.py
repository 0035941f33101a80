# SPDX-License-Identifier: Apache-2.0
"""The value code of what the job cannot read: whole numbers of so many bits each."""
from __future__ import annotations

import functools

import numpy as np
import numpy.typing as npt

HIDDEN = "anabranch.protocol.Hidden"
Numbers = npt.NDArray[np.int64]
# Numbers that are masked or packed at a time; a multiple of 8, so a run ends on a byte. Under max_memory,
# every temporary array of 64 KiB or more is mapped afresh, which costs more than the arithmetic.
RUN = 2048
PAIRED_RUN = 7 * RUN
PAIRED_BITS = range(25, 32)  # the widths of masked words by default, for which packing has a quicker way


def pack(numbers: npt.NDArray[np.integer], bits: int) -> bytes:
    """The low bits of each number; they fill a byte from its lowest."""
    if bits % 2 == 0 and bits // 2 in PAIRED_BITS and len(numbers) <= PAIRED_RUN:
        return _as_pairs(numbers, bits)[:(len(numbers) * bits + 7) // 8]
    pack_run, run = (_in_pairs, PAIRED_RUN) if bits in PAIRED_BITS else (_in_eights, 3 * RUN)
    runs = (numbers[at:at + run] for at in range(0, len(numbers), run))
    return b"".join(pack_run(some, bits)[:(len(some) * bits + 7) // 8] for some in runs)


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


def _in_pairs(numbers: npt.NDArray[np.integer], bits: int) -> bytes:
    words = np.zeros(-(-len(numbers) // 8) * 8 + 2, "<u4")
    words[:len(numbers)] = numbers
    words &= np.uint32(2**bits - 1)
    pairs = words.view("<u8")
    return _in_fours(pairs >> np.uint64(32) << np.uint64(bits) | pairs & np.uint64(2**32 - 1), bits)


def _as_pairs(numbers: npt.NDArray[np.integer], bits: int) -> bytes:
    """Each number is as wide as a pair."""
    pairs = np.zeros(-(-len(numbers) // 4) * 4 + 1, "<i8")
    np.bitwise_and(numbers, np.int64(2**bits - 1), out=pairs[:len(numbers)])
    return _in_fours(pairs.view("<u8"), bits // 2)


def _in_fours(pairs: npt.NDArray[np.uint64], bits: int) -> bytes:
    """Four pairs fill whole bytes, and each of their longs has a part of only two. A last 0 follows them."""
    used, rest = (shifts[:len(pairs) - 1] for shifts in _shifts(bits))
    longs = (pairs[:-1] >> used | pairs[1:] << rest).astype("<u8", copy=False)
    return np.ndarray(len(longs) // 4, f"V{bits}", longs, strides=32).tobytes()


@functools.cache
def _shifts(bits: int) -> tuple[npt.NDArray[np.uint64], npt.NDArray[np.uint64]]:
    """For each long, the bits of its first pair that the previous long has taken, and those that remain."""
    used = np.tile(np.arange(4, dtype=np.uint64) * np.uint64(64 - 2 * bits), PAIRED_RUN // 4)
    return used, np.uint64(2 * bits) - used


def unpack(data: bytes, count: int, bits: int) -> Numbers:
    """The first numbers of what was packed, of up to 56 bits. Bits beyond the end count as 0."""
    numbers = np.empty(count, np.int64)
    first_bits = np.arange(min(RUN, count)) * bits
    starts, shifts, size = first_bits >> 3, first_bits & 7, RUN * bits // 8
    for at in range(0, count, RUN):
        run = bytes(data[at * bits // 8:at * bits // 8 + size]).ljust(size + 8, b"\0")
        longs = np.ndarray(size, "<i8", run, strides=1)  # one at every byte
        numbers[at:at + RUN] = (longs[starts] >> shifts & 2**bits - 1)[:count - at]
    return numbers
