# SPDX-License-Identifier: Apache-2.0
"""Masks that any t of c openers can take off a sum, and off nothing less."""
from __future__ import annotations

import hashlib
import hmac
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
    p, low = np.uint32(prime(bits, word)), np.uint32(2**bits - 1)
    is_small = -int(p) <= numbers.min(initial=0) and numbers.max(initial=0) < p
    # In unsigned words, the smaller of x and x ± p is the one that has not wrapped around. That is several
    # times as fast as a division.
    total = (numbers if is_small else numbers % int(p)).astype(np.uint32)
    np.minimum(total, total + p, out=total)
    for each in seeds:
        stream, done = KeyStream(derive(each, "mask", plan_id, segment, *([word] if word else []))), 0
        while done < len(total):
            drawn = stream.take(min(4 * RUN, len(total) - done), "<u4") & low
            if drawn.max() >= p:
                drawn = drawn[drawn < p]
            run = total[done:done + len(drawn)]
            run += np.subtract(p, drawn, out=drawn) if isinstance(each, _Subtracted) else drawn
            np.minimum(run, np.subtract(run, p, out=drawn), out=run)
            done += len(drawn)
    return total.astype(np.int64)


def opened(total: Numbers, answers: Mapping[int, Numbers], bits: int, word: int = 0) -> Numbers:
    """A sum of masked numbers without its masks; answers: of enough openers, by their numbers from 1."""
    p = prime(bits, word)
    for opener, answer in answers.items():
        lagrange = math.prod(other * pow(other - opener, -1, p) for other in answers if other != opener) % p
        total = (total - lagrange * answer) % p
    return (total + p // 2) % p - p // 2
