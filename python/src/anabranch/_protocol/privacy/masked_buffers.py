# SPDX-License-Identifier: Apache-2.0
"""The wide encoding of buffers in a masked round.

A site sends the weighted change of each element as an integer of several words. The words are the
integer's residues modulo different primes, and each is masked modulo its prime.
"""
from __future__ import annotations

import itertools
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._protocol.codec.ranges import saturated, tensors_of
from anabranch._protocol.codec.values import Floats
from anabranch._protocol.privacy import masks
from anabranch._protocol.privacy.hidden import Numbers, pack, unpack
from anabranch._protocol.privacy.ranges import (
    BUFFERS,
    UNIT_EXPONENT,
    OutOfRange,
    exact_units,
    tensor_at,
    truncate,
)
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch.errors import SitOut

EXTRA = PREFIX + "buffer-range"
WORD_BITS = 31
MAX_SEGMENT_WORDS = 224_000  # fit one Kafka record
SMALL_TENSOR = 8192  # tensors up to this size, such as running statistics, get their words first
HEADROOM_BITS = 4  # so that a wrong mask is detected
FULL_RANGE = 129  # the difference of any two float32 values is within ±2^129
PRECISION_BITS = 15  # an automatic range takes half of an element's bits beyond these


class Piece(NamedTuple):
    """The part of a tensor that lies in the segment, and the words for each of its elements."""

    start: int
    length: int
    words: int


def is_wide(plan: Fields, segment: Fields) -> bool:
    """Whether a masked plan asks for the wide encoding of a segment."""
    return bool(segment["role"] == "BUFFER" and EXTRA in plan["training"]["extra"])


class MaskedBuffers:
    """The wide encoding of one buffer segment under one plan."""

    def __init__(self, plan: Fields, manifest: Fields, segment: Fields) -> None:
        asked = plan["training"]["extra"][EXTRA]
        if not re.fullmatch("auto|-?[0-9]{1,3}", asked):
            raise SitOut(f"the plan has an unknown {EXTRA}: upgrade this program")
        self._manifest, self._segment, self._plan_id = manifest, segment, plan["planId"]
        self._max_exponent = None if asked == "auto" else min(FULL_RANGE, int(asked))
        self._weight_bits: int = (plan["maxSamples"] * len(plan["cohort"]) - 1).bit_length()
        widest = FULL_RANGE if self._max_exponent is None else self._max_exponent
        bits = widest - UNIT_EXPONENT + self._weight_bits + HEADROOM_BITS
        self._pieces = list(allocate(manifest, segment, max(1, -(-bits // WORD_BITS))))
        # The payload holds all first words, then all second words and so on.
        self._starts = [sum(min(word, piece.words) * piece.length for piece in self._pieces)
                        for word in range(max(piece.words for piece in self._pieces) + 1)]

    def payload_bytes(self) -> int:
        return (self._starts[-1] * WORD_BITS + 7) // 8

    def encode(self, trained: Floats, received: Floats, weight: int, seeds: Sequence[bytes]) -> bytes:
        """Encodes and masks a site's finite values; raises OutOfRange if a change does not fit."""
        words = np.zeros(self._starts[-1], np.int64)
        for piece, runs in self._runs():
            limit, unit = self._grid(piece)
            place = slice(piece.start, piece.start + piece.length)
            changed = np.flatnonzero(trained[place] != received[place])
            # Toward zero, the result lies between the two values: a variance cannot turn negative.
            numbers = [truncate(weight * self._change(i, float(trained[i]), float(received[i]), limit), unit)
                       for i in (piece.start + changed).tolist()]
            for word, start in enumerate(runs, 1):
                prime = masks.prime(WORD_BITS, word)
                words[start + changed] = [number % prime for number in numbers]
        for word, run in self._words():
            words[run] = masks.masked(words[run], seeds, WORD_BITS, self._plan_id, self._segment["index"],
                                      word)
        return pack(words, WORD_BITS)

    def mean(self, updates: Sequence[bytes], answers: Mapping[int, bytes], current: Floats, weight: int
             ) -> Floats:
        """Returns the next version, as the job computes it.

        answers: of enough unmasking servers, by their numbers from 1
        weight: the sum of the updates' weights
        """
        count = self._starts[-1]
        total: Numbers = np.sum([unpack(update, count, WORD_BITS) for update in updates], axis=0)
        shares = {server: unpack(answer, count, WORD_BITS) for server, answer in answers.items()}
        for word, run in self._words():
            total[run] = masks.opened(total[run], {server: share[run] for server, share in shares.items()},
                                      WORD_BITS, word)
        mean = saturated(current)
        for piece, runs in self._runs():
            primes = [masks.prime(WORD_BITS, word) for word in range(1, piece.words + 1)]
            modulus, shift = math.prod(primes), self._grid(piece)[1] - UNIT_EXPONENT
            basis = [modulus // prime * pow(modulus // prime, -1, prime) for prime in primes]
            residues = np.stack([total[run:run + piece.length] for run in runs], axis=1)
            place = mean[piece.start:piece.start + piece.length]
            for i in np.flatnonzero(residues.any(axis=1)):
                number = sum(a * b for a, b in zip(basis, residues[i].tolist(), strict=True))
                change = (number + modulus // 2) % modulus - modulus // 2
                units = exact_units(float(place[i])) * weight + (change << shift)
                place[i] = math.ldexp(float(units) / weight, UNIT_EXPONENT)
        return np.where(mean == saturated(current), current, mean)

    def _change(self, element: int, trained: float, received: float, limit: int) -> int:
        change = exact_units(trained) - exact_units(received)
        if abs(change) > 2**(limit - UNIT_EXPONENT):
            raise OutOfRange(tensor_at(self._manifest, self._segment, element), "change", trained - received,
                             limit, f"raise {BUFFERS}")
        return change

    def _grid(self, piece: Piece) -> tuple[int, int]:
        """The exponents of a piece's range and of its unit."""
        capacity = WORD_BITS * piece.words - HEADROOM_BITS
        automatic = min(FULL_RANGE, (capacity - PRECISION_BITS) // 2)
        limit = automatic if self._max_exponent is None else self._max_exponent
        return limit, max(UNIT_EXPONENT, limit + self._weight_bits - capacity)

    def _words(self) -> list[tuple[int, slice]]:
        """Each word's number from 1, and its part of the payload."""
        return [(word, slice(*self._starts[word - 1:word + 1])) for word in range(1, len(self._starts))]

    def _runs(self) -> Iterator[tuple[Piece, list[int]]]:
        """Each piece, and where each of its words starts in the payload."""
        starts = list(self._starts)
        for piece in self._pieces:
            yield piece, starts[:piece.words]
            for word in range(piece.words):
                starts[word] += piece.length


def allocate(manifest: Fields, segment: Fields, wanted: int) -> Iterator[Piece]:
    """Shares a record's spare words evenly among small tensors, and the rest among large ones."""
    ends = [min(end, segment["length"]) for _, end in tensors_of(manifest, segment)]
    tensors = [(start, end - start) for start, end in itertools.pairwise([0, *ends])]
    spare = MAX_SEGMENT_WORDS - segment["length"]
    for small in (True, False):
        group = [(start, length) for start, length in tensors if (length <= SMALL_TENSOR) == small]
        left = sum(length for _, length in group)
        for start, length in group:
            extra = min(wanted - 1, -(-spare // left), spare // length)
            yield Piece(start, length, 1 + extra)
            spare -= extra * length
            left -= length
