# SPDX-License-Identifier: Apache-2.0
"""The wide encoding of parameters in a masked round. See "Wide parameters" in docs/protocol.md.

A site sends its share of each mean change as an integer of two or four words, which are its residues modulo
different primes. The integers are wide enough for very small and very large changes, so the sites need not
reveal their scales in order to agree on one.
"""

from __future__ import annotations

import hmac
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

import numpy as np
import numpy.typing as npt

from anabranch._protocol.privacy import masks
from anabranch._protocol.privacy.hidden import Numbers, pack, unpack
from anabranch._protocol.privacy.keys import KEY_BYTES, KeyStream, derive
from anabranch._protocol.wire.records import Fields

WORD_BITS = 27  # two such words for each element of the longest segment fit one Kafka record
SMALL_SEGMENT = 4096  # segments up to this length, such as biases and small models, get four words
AUTOMATIC = 64  # the exponent by which a plan leaves each segment the range of its width
RUN = 8000  # values that are converted at a time, so that temporary arrays stay small
Doubles = npt.NDArray[np.float64]
Changes = npt.NDArray[np.floating]


def is_asked(plan: Fields, segment: Fields) -> bool:
    asked = plan.get("protection")
    return bool(asked and asked["kind"] == "MASKED" and not asked["bits"] and segment["role"] != "BUFFER")


def value_bits(segment: Fields) -> int:
    return WORD_BITS * (4 if segment["length"] <= SMALL_SEGMENT else 2)


def dither_key(payloads: Iterable[bytes]) -> bytes:
    """Returns the key of an update's dither, given its segments as float32.

    It follows from the site's own values, so results stay reproducible, and from all of them, so that it
    cannot be guessed for a short segment.
    """
    key = bytes(KEY_BYTES)
    for values in payloads:
        key = hmac.digest(key, values, "sha256")
    return key


class MaskedParameters:
    """The wide encoding of one parameter segment under one plan.

    Attributes:
        clamped: How many values `encode` has limited to its range. Only scaled words do that.
    """

    clamped = 0

    def __init__(self, plan: Fields, segment: Fields) -> None:
        self._plan_id, self._index = plan["planId"], segment["index"]
        self._total_weight = plan["protection"]["totalWeight"]
        self._words = value_bits(segment) // WORD_BITS
        asked = next(grid["maxExponent"] for grid in plan["grids"] if grid["block"] == segment["block"])
        self.max_exponent: int = WORD_BITS * self._words // 2 - 12 if asked == AUTOMATIC else asked
        # The units of a change of 1. The largest change leaves a margin for all sites' rounding.
        self._scale = math.ldexp(1023, WORD_BITS * self._words - 11 - self.max_exponent)

    def step(self, weight: int) -> float:
        """The changes of a site with this weight are rounded to multiples of the step."""
        return float(self._total_weight / weight / self._scale)

    def payload_bytes(self, count: int) -> int:
        return (self._words * (count + 1) * WORD_BITS + 7) // 8

    def encode(self, changes: Changes, weight: int, key: bytes, seeds: Sequence[bytes]) -> bytes:
        """Encodes and masks a site's changes, which must be within ±2^max_exponent. key: of the dither"""
        runs = np.zeros((self._words, len(changes) + 1), np.uint32)  # a last 0 shows a wrong mask
        for at, units in zip(range(0, len(changes), RUN), self._units(changes, weight, key), strict=True):
            for word, run in enumerate(runs, 1):
                run[at:at + len(units)] = self._remainders(units, masks.prime(WORD_BITS, word))
        for word, run in enumerate(runs, 1):
            masks.mask_in_place(run, seeds, WORD_BITS, self._plan_id, self._index, word)
        return pack(runs.ravel(), WORD_BITS)

    def _units(self, changes: Changes, weight: int, key: bytes) -> Iterator[Doubles]:
        """Yields the site's integers, in runs."""
        # Without the dither, the low digits of a sum would show the changes that are far smaller than others.
        dither = KeyStream(derive(key, "dither", self._index))
        factor = weight / self._total_weight * self._scale
        for at in range(0, len(changes), RUN):
            some = changes[at:at + RUN]
            units = dither.take(len(some), "<i4") * 2.0**-57
            units += 1
            units *= some
            units *= factor
            yield np.rint(units, out=units)

    def with_masks(self, payload: bytes, count: int, seeds: Sequence[bytes], plan_id: int) -> bytes:
        """Adds further masks to a payload with so many values."""
        words = unpack(payload, self._words * (count + 1), WORD_BITS)
        for word, run in self._runs(count):
            words[run] = masks.masked(words[run], seeds, WORD_BITS, plan_id, self._index, word)
        return pack(words, WORD_BITS)

    def _remainders(self, units: Doubles, prime: int) -> Numbers:
        """Both ways are exact. The second is much faster, but four words exceed an int64."""
        if self._words > 2:
            return np.fmod(units, prime).astype(np.int64) % prime
        integers = units.astype(np.int64)
        return integers - integers // prime * prime

    def _runs(self, count: int) -> list[tuple[int, slice]]:
        """Each word's number from 1, and its part of a payload with so many values."""
        length = count + 1
        return [(word + 1, slice(word * length, (word + 1) * length)) for word in range(self._words)]

    def mean(self, updates: Sequence[bytes], answers: Mapping[int, bytes], count: int, weight: int
             ) -> Doubles:
        """Returns the weighted mean of the changes, as the job computes it.

        answers: of enough unmasking servers, by their numbers from 1
        weight: the sum of the updates' weights
        """
        return self._total(updates, answers, count) / self._scale * float(self._total_weight) / weight

    def _total(self, updates: Sequence[bytes], answers: Mapping[int, bytes], count: int) -> Doubles:
        """Returns the sums of the sites' integers."""
        length = self._words * (count + 1)
        total = np.sum([unpack(update, length, WORD_BITS) for update in updates], axis=0)
        shares = {server: unpack(answer, length, WORD_BITS) for server, answer in answers.items()}
        digits: list[tuple[int, Numbers]] = []
        for word, run in self._runs(count):  # Garner's algorithm, with digits around 0
            prime = masks.prime(WORD_BITS, word)
            digit = masks.opened(total[run], {server: share[run] for server, share in shares.items()},
                                 WORD_BITS, word)
            for lower, known in digits:
                digit = ((digit - known) * pow(lower, -1, prime) + prime // 2) % prime - prime // 2
            digits.append((prime, digit))
        mean = np.zeros(count + 1)
        for prime, digit in reversed(digits):
            mean = mean * prime + digit
        return mean[:-1]
