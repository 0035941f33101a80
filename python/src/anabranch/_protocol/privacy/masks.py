# SPDX-License-Identifier: Apache-2.0
"""Masks that any t of c openers can take off a sum, and off nothing less."""
from __future__ import annotations

import hashlib
import hmac
import itertools
import math
from typing import Iterable, Mapping

import numpy as np
import numpy.typing as npt

from anabranch._base.primes import prime as prime
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.privacy.hidden import RUN, Numbers
from anabranch._protocol.privacy.keys import KeyStream, derive
from anabranch._protocol.wire.records import Fields, Records

HEADROOM = 8  # honest sums fill a quarter of the range
DRAWS = 7 * RUN  # at a time, which take less than 64 KiB
Words = npt.NDArray[np.uint32]


def bound(bits: int, contributors: int) -> int:
    """The power of two that bounds each of so many whole numbers."""
    return (1 << (prime(bits) // HEADROOM // contributors).bit_length()) >> 1


def fingerprint(openers: Fields) -> str:
    """By which a client knows the openers."""
    text = f"{openers['threshold']}/{'-'.join(openers['signers'])}/{'-'.join(openers['sets'])}"
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def context(announcement: Fields, records: Records) -> bytes:
    """What a round's masks are bound to: its plan and its model."""
    blocks = [{**block, "version": 0, "issued": 0, "publishedAt": 0, "snapshot": None}
              for block in announcement["blocks"]]
    return hashlib.sha256(records.encode_baseline("Announcement", {
        **announcement, "incarnation": 0, "sequence": 0, "modelVersion": 0, "blocks": blocks,
        "state": "RUNNING", "stateReason": "", "receipts": None, "opening": []})).digest()


def seed(own: ExchangeKey, of_set: bytes, bound_to: bytes) -> bytes:
    """Of an update's mask for one set of openers, given by its public key."""
    return hmac.digest(own.agree(of_set), b"anabranch mask" + own.public + of_set + bound_to, "sha256")


class _Subtracted(bytes):
    """A seed whose mask is subtracted instead of added."""


def masked(numbers: npt.NDArray[np.signedinteger], seeds: Iterable[bytes], bits: int, plan_id: int,
           segment: int, word: int = 0) -> Numbers:
    """The numbers of a segment with the mask of each seed; word: of a wide number, from 1."""
    p = prime(bits, word)
    is_small = -p <= numbers.min(initial=0) and numbers.max(initial=0) < p
    total = (numbers if is_small else numbers % p).astype(np.uint32)
    # In unsigned words, the smaller of x and x + p is the one that has not wrapped around.
    np.minimum(total, total + np.uint32(p), out=total)
    mask_in_place(total, seeds, bits, plan_id, segment, word)
    return total.astype(np.int64)


def mask_in_place(total: Words, seeds: Iterable[bytes], bits: int, plan_id: int, segment: int, word: int
                  ) -> None:
    """Like `masked`, for words that are below the prime already."""
    p = prime(bits, word)
    # A word holds several masks, so it is reduced only once for all of them.
    for some in itertools.batched(seeds, 2**32 // p - 1, strict=False):
        for each in some:
            stream = KeyStream(derive(each, "mask", plan_id, segment, *([word] if word else [])))
            _apply(total, stream, bits, p, np.subtract if isinstance(each, _Subtracted) else np.add)
        offset = np.uint32(p * sum(isinstance(each, _Subtracted) for each in some))
        for at in range(0, len(total), DRAWS):
            run = total[at:at + DRAWS]
            run += offset
            run -= run // np.uint32(p) * np.uint32(p)  # several times as fast as the remainder


def _apply(total: Words, stream: KeyStream, bits: int, p: int, operation: np.ufunc) -> None:
    """Adds or subtracts one mask, modulo 2^32."""
    done, low = 0, np.uint32(2**bits - 1)
    while done < len(total):
        drawn = stream.take(min(DRAWS, len(total) - done), "<u4") & low
        if drawn.max() >= p:
            drawn = drawn[drawn < p]
        run = total[done:done + len(drawn)]
        operation(run, drawn, out=run)
        done += len(drawn)


def opened(total: Numbers, answers: Mapping[int, Numbers], bits: int, word: int = 0) -> Numbers:
    """A sum of masked numbers without its masks; answers: of enough openers, by their numbers from 1."""
    p = prime(bits, word)
    for opener, answer in answers.items():
        lagrange = math.prod(other * pow(other - opener, -1, p) for other in answers if other != opener) % p
        total = (total - lagrange * answer) % p
    return (total + p // 2) % p - p // 2
