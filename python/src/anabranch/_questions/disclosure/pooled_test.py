# SPDX-License-Identifier: Apache-2.0
"""Tests whether pooled counts lie in some ranges, without anybody learning the counts.

Three sites have a role. In the first sum, every site adds its counts and a pad. The first site can remove all
pads but that of the second, so these two hold shares of each count. In the second sum, they add up
differences of which one is 0 if the count is in a range. They multiply each by a common random factor and
rotate them, and the third site, the judge, adds a pad. In the third sum, the judge announces where it has
found a 0. See "The pooled test" in docs/protocol.md.
"""

from __future__ import annotations

import hashlib
import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.primes import prime
from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.privacy.exact_sums import WORD_BITS, Part
from anabranch._protocol.privacy.keys import KeyStream, derive
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.totals.program import Program, Request, counts

PRIME = prime(WORD_BITS, 1)  # the modulus of a part with one word
PAD_BITS = 51  # the pads of 256 sites fit a count
FAR = PRIME // 2  # no count is this far from a range
KEY_BYTES = 32
MISMATCH = ("a site has lost or changed its secrets for this run, so the test for small counts has failed: "
            "submit the run again")


class Range(NamedTuple):
    """The values from `low` to just below `high` of one of a cell's counters. Each may differ by cell."""

    counter: int
    low: Array | int
    high: Array | int


def public_key(seat: Seat) -> int:
    return int.from_bytes(_private_key(seat).public)


def _private_key(seat: Seat) -> ExchangeKey:
    return ExchangeKey(derive(seat.secret, "exchange"))


def residues(values: Array) -> Part:
    """A part whose sum is taken modulo PRIME."""
    return Part(np.asarray(values, np.int64).ravel() % PRIME, WORD_BITS - 2)


class PooledTest:
    """One party's side of all tests in a run. With fewer than three sites, the first has several roles.

    keys: the `public_key` of each site
    """

    def __init__(self, seat: Seat, keys: Sequence[int] | None = None) -> None:
        self.seat, self._numbers = seat, itertools.count()
        keys, position = keys or [public_key(seat)], seat.position
        self._is_first, self._is_second, self._is_judge = (position == role % len(keys) for role in range(3))
        if position is not None and keys[position] != public_key(seat):
            raise ShareableError(MISMATCH)
        partners = [] if position is None else keys if self._is_first else keys[:1]
        shared = [_private_key(seat).agree(each.to_bytes(KEY_BYTES)) for each in partners]
        # What the first two sites share, and what each further site shares with the first.
        self._common = shared[min(1, len(shared) - 1)] if self._is_first or self._is_second else b""
        self._further = shared[2:] if self._is_first else [] if self._is_second else shared
        self.run = hashlib.sha256(repr(list(keys)).encode()).hexdigest()[:32]

    def new_secret(self, label: str) -> bytes:
        """Returns one that only this site knows, and that no other call returns."""
        return derive(self.seat.secret, label, next(self._numbers))

    def within(self, counters: Array, ranges: Sequence[Range], vetoes: Array | bool = False
               ) -> Program[Array]:
        """Returns for each cell whether a pooled counter lies in one of its ranges, or a site has vetoed it.

        The judge sees how many ranges hold, so they should exclude each other.
        counters: the site's own, by counter and cell
        """
        number, cells = next(self._numbers), counters.shape[1] + 1
        # A further cell is known to lie in the first range. It would not seem to with other pads or factors.
        counters = np.pad(counters, [(0, 0), (0, 1)])
        ranges = [Range(each.counter, *(np.append(np.broadcast_to(end, cells - 1), known + (index > 0))
                                        for known, end in enumerate(each[1:])))
                  for index, each in enumerate(ranges)]

        def pad(key: bytes, label: str) -> Array:
            drawn = KeyStream(derive(key, f"{label} {self.run}", number)).take(counters.size, "<i8")
            return np.asarray(drawn.reshape(counters.shape) & (1 << PAD_BITS) - 1)

        first = sum(pad(key, "first") for key in [self.seat.secret] * self._is_first + self._further)
        second = pad(self.seat.secret, "second") * self._is_second
        own = pad(self.seat.secret, "first") if self._is_first else first
        total, = yield Request("counts under secret pads", [counts(counters + own + second)])

        label = hashlib.sha256(total.tobytes()).hexdigest()
        shares = total.reshape(counters.shape) - first, second
        differences = np.array([self._is_first * one - self._is_second * other
                                for each in ranges for one, other in _candidates(each, *shares)]) % PRIME
        if self._common:
            random = KeyStream(derive(self._common, f"factors {label}", number))
            turns = (np.arange(len(differences))[:, None] + _drawn(random, (cells,))) % len(differences)
            differences = np.take_along_axis(differences, turns, 0) * _drawn(random, turns.shape)
            # Without masks, the ratio of the two sites' parts would cancel the factors.
            differences += (self._is_first - self._is_second) * _drawn(random, turns.shape, 0)
        third = self._is_judge and _drawn(KeyStream(derive(self.seat.secret, f"third {label}", number)),
                                          differences.shape, 0)
        total, = yield Request("hidden differences from the limits", [residues(differences % PRIME + third)])

        found = ((total.reshape(differences.shape) - third) % PRIME == 0).any(axis=0) & self._is_judge
        verdict = yield from self.any_site(found | np.append(np.broadcast_to(vetoes, cells - 1), False))
        if not verdict[-1]:
            raise ShareableError(MISMATCH)
        return verdict[:-1]

    def any_site(self, flags: Array) -> Program[Array]:
        """Returns where some site has set a flag. Random values hide how many have, and which."""
        random = KeyStream(self.new_secret("flags"))
        total, = yield Request("which cells fail", [residues(_drawn(random, flags.shape) * flags)])
        return np.asarray(total.reshape(flags.shape) != 0)


def _drawn(random: KeyStream, shape: tuple[int, ...], lowest: int = 1) -> Array:
    drawn = random.take(int(np.prod(shape)), "<u8") % np.uint64(PRIME - lowest)
    return np.asarray(drawn.astype(np.int64).reshape(shape) + lowest)


def _candidates(tested: Range, first: Array, second: Array) -> Iterator[tuple[Array, Array]]:
    """Yields pairs of the two sites' numbers. One pair is equal if the count is in the range, and else none.

    The count is `first - second`, so the first site knows the interval in which `second` would have to lie.
    It covers that interval with aligned blocks, of which at most two have each power of 2 as their size.
    """
    share, own = first[tested.counter], second[tested.counter]
    start, end = share - tested.high + 1, share - tested.low + 1
    longest = int(np.max(np.subtract(tested.high, tested.low)))
    if longest <= 2 * longest.bit_length():  # single values take fewer pairs
        yield from ((start + step + FAR * (start + step >= end), own) for step in range(longest))
        return
    for level in range(longest.bit_length()):
        is_used = (start < end) & (start & 1 == 1)
        yield start + FAR * ~is_used, own >> level
        start = start + is_used
        is_used = (start < end) & (end & 1 == 1)
        yield end - 1 + FAR * ~is_used, own >> level
        start, end = start >> 1, end - is_used >> 1
