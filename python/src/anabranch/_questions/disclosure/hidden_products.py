# SPDX-License-Identifier: Apache-2.0
"""Multiplies pooled numbers that nobody learns, by replicated secret sharing among the first three sites.

Each pair of these sites shares a pad, and a sum has all three pads. Every site thus lacks one share of the
pooled numbers, but each product of two shares is known to some site. See "Hidden products" in
docs/protocol.md.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.primes import prime
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.privacy.exact_sums import WORD_BITS, Part
from anabranch._protocol.privacy.keys import KeyStream, derive
from anabranch._questions.disclosure.pooled_test import KEY_BYTES, PooledTest
from anabranch._questions.totals.program import Program, Request

ROLES = 3
WORDS = 8  # enough for the product of seven counts, with digits to spare
BITS = WORDS * WORD_BITS - 2
PAD_BYTES = 40
FRACTION_BITS = 60  # of a real number. A product of three leaves 65 bits before the binary point
MODULUS = math.prod(prime(WORD_BITS, 1 + word) for word in range(WORDS))


class HiddenProducts:
    """One party's side.

    keys: those that this site shares with the next and the previous role, or none if it has no role. Of two
        sites, the first has a single key of its own and learns the numbers, as it does in the pooled test
    further: those that the first site shares with each site that has no role
    """

    def __init__(self, position: int | None, keys: Sequence[bytes], further: Sequence[bytes]) -> None:
        self._position, self._keys, self._further = position, keys, further
        self._numbers = itertools.count()

    @staticmethod
    def agreed(test: PooledTest) -> Program[HiddenProducts]:
        seat, secret = test.seat, test.new_secret("products")
        own, place = ExchangeKey(secret), seat.position
        public, = yield Request("the site's key for hidden products", [
            Part(np.array(seat.slots([int.from_bytes(own.public)]), object), 8 * KEY_BYTES)])

        def shared(*positions: int) -> list[bytes]:
            return [own.agree(public[each].to_bytes(KEY_BYTES)) for each in positions]

        if place is None or place >= (ROLES if len(public) >= ROLES else 1):
            return HiddenProducts(place, [], [] if place is None else shared(0))
        if len(public) < ROLES:
            return HiddenProducts(place, [derive(secret, "only role")], shared(*range(1, len(public))))
        return HiddenProducts(place, shared((place + 1) % ROLES, (place - 1) % ROLES),
                              shared(*range(ROLES, len(public))) if place == 0 else [])

    def constant(self, values: Array) -> Array:
        """Returns the site's shares of numbers that everybody knows."""
        return np.array([values * int(self._position == role) for role in (0, 1)], object)

    def shares(self, vectors: Sequence[Array]) -> Program[list[Array]]:
        """Returns the site's two shares of each vector's sum over all sites, as the rows of a matrix.

        A linear function of the shares gives shares of that function. The first rows of all sites add up.
        """
        own = np.array(vectors, object)
        pads, cover = self._pads(own.shape)
        total, = yield Request("numbers under secret pads", [_part(own + pads[0] + cover)])
        return list((self.constant(total.reshape(own.shape)) - pads).swapaxes(0, 1))

    def opened(self, about: str, parts: Sequence[int]) -> Program[list[int]]:
        """Returns the sums of all sites' parts of some products. The pads cancel, and hide each part."""
        own = np.array(parts, object)
        pads, cover = self._pads(own.shape)
        total, = yield Request(about, [_part(own + (pads[0] - pads[1]) * (len(self._keys) > 1) + cover)])
        return list(total.tolist())

    def reals(self, values: Array) -> Program[Array]:
        """Like `shares`, for one array of floats."""
        shares, = yield from self.shares([fixed_point(values)])
        return shares

    def opened_reals(self, about: str, parts: Array, factors: int = 2) -> Program[Array]:
        """Like `opened`, for products of so many `reals`."""
        totals = yield from self.opened(about, parts.tolist())
        return np.array([total / (1 << factors * FRACTION_BITS) for total in totals])

    def gram(self, about: str, matrix: Array) -> Program[Array]:
        """Returns the upper half of XᵀX for a pooled matrix X, which stays hidden."""
        first, second = yield from self.reals(matrix)
        own = first.T @ (first + 2 * second)
        return (yield from self.opened_reals(about, (own + own.T)[np.triu_indices(len(own))])) / 2

    def _pads(self, shape: tuple[int, ...]) -> tuple[Array, Array | int]:
        """Also returns pads that cancel. Without masks, they hide the numbers of the sites without a role."""
        number = next(self._numbers)

        def drawn(key: bytes) -> Array:
            stream = KeyStream(derive(key, "pad", number)).take(math.prod(shape), f"V{PAD_BYTES}")
            return np.array([int.from_bytes(each) % MODULUS for each in stream.tolist()], object
                            ).reshape(shape)

        pads = np.array([*map(drawn, self._keys), *np.zeros((2 - len(self._keys), *shape), object)])
        return pads, sum(map(drawn, self._further)) * (-1 if self._position == 0 else 1)


def times(left: Array, right: Array) -> Array:
    """Returns the site's part of the products, given its shares of both factors. The sites' parts add up."""
    return np.asarray((left[0] * (right[0] + right[1]) + left[1] * right[0]) % MODULUS)


def fixed_point(values: Array, factors: int = 1) -> Array:
    """In the units of a product of so many `reals`. A value that is not finite counts as 0."""
    with np.errstate(over="ignore"):
        units = np.nan_to_num(np.rint(np.ldexp(values, factors * FRACTION_BITS)), posinf=0, neginf=0)
    return np.asarray(np.frompyfunc(int, 1, 1)(units))


def _part(values: Array) -> Part:
    return Part(values.ravel() % MODULUS, BITS)
