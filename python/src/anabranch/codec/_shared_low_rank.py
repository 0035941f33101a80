# SPDX-License-Identifier: Apache-2.0
"""The preset `shared-low-rank`, whose words can be added under masks. See docs/protocol.md."""
from __future__ import annotations

import itertools
import math
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from anabranch._wire.features import PREFIX
from anabranch._wire.records import Fields
from anabranch.codec._directions import Directions, Doubles, Integers, Piece, range_of
from anabranch.codec._low_rank_layout import FIRST_LAYOUT, NEWEST_LAYOUT, pieces_in
from anabranch.codec.refusal import Refused
from anabranch.codec.splitmix import draw
from anabranch.codec.values import Floats
from anabranch.errors import SitOut

NAME = "shared-low-rank"
LAYOUT_FEATURE = "low-rank-layout-2"  # of a standing site, an unmasking server and the server
TERMS, DIRECTIONS, LAYOUT = PREFIX + "low-rank", PREFIX + "directions", PREFIX + "low-rank-layout"
DEFAULT_RANK, MAX_RANK, MAX_SITES = 14, 64, 1000
# A site votes for the first of these changes of a scale with which its values would have fitted.
STEPS = (-48, -32, -20, -12, -8, -6, -4, -2, 0, 2, 4, 8, 16, 28, 48)
CHECK_WORDS = 8  # their sum is 0 unless a mask was wrong
PRIMES = {8: 251, 9: 509, 10: 1021, 11: 2039, 12: 4093, 13: 8191, 14: 16381, 15: 32749, 16: 65521}


def is_asked(plan: Fields) -> bool:
    """Whether a plan's encoding is this preset."""
    return bool(plan["encoding"].get("preset", "").startswith(NAME + "("))


def rank_of(preset: str) -> int | None:
    """None for another preset."""
    found = re.fullmatch(NAME + r"(?:\((\d{1,2})\))?", preset)
    return int(found[1] or DEFAULT_RANK) if found else None


class Terms(NamedTuple):
    """What a plan fixes for all its sites. total_weight: of the sites that may answer"""

    rank: int
    sites: int
    total_weight: int
    max_exponent: int
    seed: int
    layout: int = FIRST_LAYOUT

    @staticmethod
    def of(plan: Fields) -> Terms | None:
        """None for another preset and for an evaluation. Raises SitOut if the terms are malformed."""
        if not is_asked(plan) or not plan["assignment"]["trainBlocks"]:
            return None
        rank = re.fullmatch(r".*\((\d{1,2})\)", plan["encoding"]["preset"])
        terms = re.fullmatch(r"([1-9]\d{0,17}),(-?\d{1,2})", plan["training"]["extra"].get(TERMS, ""))
        if not (rank and terms and 0 < int(rank[1]) <= MAX_RANK and 0 < len(plan["cohort"]) <= MAX_SITES):
            raise SitOut(f"the plan's terms for {NAME} are malformed")
        layout = plan["training"]["extra"].get(LAYOUT, str(FIRST_LAYOUT))
        if layout not in (str(FIRST_LAYOUT), str(NEWEST_LAYOUT)):
            raise SitOut(f"the plan's layout of {NAME} needs a newer release: upgrade")
        return Terms(int(rank[1]), len(plan["cohort"]), int(terms[1]), int(terms[2]), plan["seed"],
                     int(layout))

    @property
    def tag(self) -> int:
        """The first byte of the directions that fit these terms."""
        return self.rank | (self.layout != FIRST_LAYOUT) << 7

    @property
    def bits(self) -> int:
        return max(8, 6 + (self.sites - 1).bit_length())

    @property
    def half(self) -> int:
        """The largest magnitude of a sum of words."""
        return PRIMES[self.bits] // 2

    @property
    def base(self) -> int:
        return 2 * (self.half // (2 * self.sites)) + 1

    def limit(self, weight: int) -> int:
        """A site's largest word. Half of the range is shared equally, and half by weight."""
        return self.base // 2 + self.half * weight // (2 * self.total_weight)

    def pieces(self, manifest: Fields, segment: Fields) -> list[Piece]:
        return pieces_in(manifest, segment, self.rank, self.layout)

    def seed_of(self, segment: Fields) -> int:
        return draw(self.seed, segment["index"])


def word_count(pieces: list[Piece]) -> int:
    return CHECK_WORDS + sum(piece.digits * max(1, piece.rank) * side + len(STEPS)
                             for piece in pieces for side in piece.sides)


def with_first_grids(pieces: list[Piece]) -> Iterator[tuple[Piece, int]]:
    return zip(pieces, itertools.accumulate((len(piece.sides) for piece in pieces), initial=0), strict=False)


class LowRankEncoder:
    """Encodes one site's segments.

    published: returns the content of a segment's directions by its index, or nothing in a first round
    weight: of the update; set it before encoding
    """

    def __init__(self, terms: Terms, manifest: Fields, published: Callable[[int], bytes]) -> None:
        self.terms, self._manifest, self._published = terms, manifest, published
        self.weight = 1

    def encode(self, segment: Fields, values: Floats) -> tuple[Integers, Floats]:
        """Returns a segment's words, and the values that they stand for."""
        if self.weight > self.terms.total_weight:
            raise SitOut("this site weighs more than the plan's total weight")
        pieces, seed = self.terms.pieces(self._manifest, segment), self.terms.seed_of(segment)
        try:
            directions = Directions.read(self._published(segment["index"]), pieces, self.terms.tag)
        except Refused as problem:
            raise SitOut(f"the directions of segment {segment['index']} are malformed: {problem}") from None
        words: list[Integers] = []
        sent, start = np.empty(len(values), np.float32), 0
        for piece, grid in with_first_grids(pieces):
            span = slice(start, start := start + piece.rows * piece.columns)
            if not piece.rank:
                whole = values[span].astype(np.float64)
                sent[span] = self._round(whole, piece, directions.scales[grid], words)
                continue
            matrix = _coarse(values[span].reshape(piece.rows, piece.columns), 18)
            left, right = (_coarse(directions.basis(each, seed), 18) for each in (grid, grid + 1))
            of_rows = self._round(right @ matrix.T, piece, directions.scales[grid], words)
            of_columns = self._round(left @ matrix, piece, directions.scales[grid + 1], words)
            # The coefficients of the rows also hold the part that lies in both subspaces.
            of_columns -= _coarse(_coarse(of_columns, 18) @ right.T, 22) @ right
            total = _coarse(of_rows, 22).T @ right
            total += left.T @ _coarse(of_columns, 22)
            sent[span] = total.ravel()
        return np.concatenate([*words, np.zeros(CHECK_WORDS, np.int64)]), sent

    def _round(self, coefficients: Doubles, piece: Piece, scale: int, words: list[Integers]) -> Doubles:
        """Appends the words of one grid, and returns what they stand for."""
        terms = self.terms
        finer = terms.base**(piece.digits - 1)
        per_unit = self.weight / terms.total_weight * terms.half * finer / range_of(scale)
        units, limit = coefficients * per_unit, terms.limit(self.weight) * finer
        whole = np.clip(np.rint(units), -limit, limit).astype(np.int64)
        rest = whole.ravel()
        for _ in range(piece.digits - 1):
            rest, digit = np.divmod(rest + terms.base // 2, terms.base)
            words.append(digit - terms.base // 2)
        votes = np.zeros(len(STEPS), np.int64)
        if largest := float(np.abs(units).max()):
            votes[sum(largest > limit * range_of(step) for step in STEPS[:-1])] = 1
        words += rest, votes
        return np.asarray(whole / per_unit, np.float64)


def _coarse(values: Floats | Doubles, bits: int) -> Doubles:
    """Rounds to so many bits of the largest value.

    Products of such matrices are exact, so an update depends on neither the BLAS library nor its threads.
    """
    unit = math.ldexp(1, math.frexp(max(float(values.max()), -float(values.min())))[1] - bits)
    rounded: Doubles = np.multiply(values, 1 / unit, dtype=np.float64)
    np.rint(rounded, out=rounded)
    rounded *= unit
    return rounded
