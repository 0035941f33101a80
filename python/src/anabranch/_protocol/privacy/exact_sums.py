# SPDX-License-Identifier: Apache-2.0
"""Integers of any size as words that the job adds, also under masks. See "Exact sums" in docs/protocol.md."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._protocol.privacy import masks
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch.errors import AnabranchError

TENSOR = "anabranch.sums"
WHOLE_COHORT = PREFIX + "whole-cohort"
STREAMED = PREFIX + "streamed-sums"  # in the manifest's settings
DIGEST_BYTES = 32
HEADER_BYTES = 4 * (2 + DIGEST_BYTES)  # of a payload in a run with streamed sums
WORD_BITS = 31
MAX_RUNS = 24
MAX_WORDS = 220_000 - MAX_RUNS  # of one sum, without the word that ends each run

# For each prime, the residues of all integers that need it, and then a 0 that shows a wrong mask.
Runs = list[Array]


class Part(NamedTuple):
    """Integers, as int64 or as objects, whose sums over all sites are within ±2^bits."""

    values: Array
    bits: int

    @property
    def width(self) -> int:
        """The words of each integer."""
        return (self.bits + 1) // WORD_BITS + 1


def _prime(run: int) -> int:
    return masks.prime(WORD_BITS, run + 1)


def words_of(parts: Sequence[Part]) -> int:
    return sum(len(part.values) * part.width for part in parts)


def residues(parts: Sequence[Part]) -> Runs:
    return [np.concatenate([*((part.values % _prime(run)).astype(np.int64)
                              for part in parts if part.width > run), np.zeros(1, np.int64)])
            for run in range(max(part.width for part in parts))]


def integers(runs: Runs, like: Sequence[Part]) -> list[Array]:
    """Returns the sums of parts with these lengths and bits. Up to 60 bits, they are int64."""
    if [len(run) for run in runs] != [1 + sum(len(part.values) for part in like if part.width > run)
                                      for run in range(max(part.width for part in like))]:
        raise AnabranchError("a sum has another length than expected: use the same release as the sites")
    found, starts = [], [0] * len(runs)
    for part in like:
        own = [runs[run][starts[run]:starts[run] + len(part.values)] for run in range(part.width)]
        found.append(_combined([each.astype(np.int64 if part.width <= 2 else object) for each in own]))
        starts[:part.width] = [start + len(part.values) for start in starts[:part.width]]
    return found


def _combined(runs: Runs) -> Array:
    """Garner's algorithm, whose intermediate values fit int64 for two primes."""
    total, modulus = runs[0], _prime(0)
    for run, residue in enumerate(runs[1:], 1):
        prime = _prime(run)
        total = total + modulus * ((residue - total) % prime * pow(modulus, -1, prime) % prime)
        modulus *= prime
    return np.where(total > modulus // 2, total - modulus, total)


def is_streamed(manifest: Fields) -> bool:
    return STREAMED in manifest.get("settings", {})


def header(number: int, closes: bool, previous: bytes) -> bytes:
    """number: of the sums so far. closes: whether this one ends its round. previous: the last one's digest"""
    return np.array([number, closes, *previous], "<i4").tobytes()


def payload(runs: Runs, seeds: Sequence[bytes], plan_id: int, segment: int) -> bytes:
    """seeds: of the update's masks, if it has any"""
    masked = [masks.masked(words, seeds, WORD_BITS, plan_id, segment, run)
              for run, words in enumerate(runs, 1)]
    return np.concatenate([[len(runs), *map(len, runs)], *masked]).astype("<i4").tobytes()


def payload_bytes(start: bytes) -> float:
    """Returns the size of the payload that begins with these bytes, or infinity if none does."""
    words = np.frombuffer(start[:len(start) // 4 * 4], "<i4")[:1 + MAX_RUNS].tolist()
    if not words or not 0 < words[0] < len(words) or min(words[1:1 + words[0]]) < 1:
        return math.inf
    return int(4 * (1 + words[0] + sum(words[1:1 + words[0]])))


def runs_of(content: bytes) -> Runs:
    if payload_bytes(content) != len(content):
        raise AnabranchError("a sum is malformed")
    words = np.frombuffer(content, "<i4")
    return np.split(words[1 + words[0]:], np.cumsum(words[1:words[0]]))
