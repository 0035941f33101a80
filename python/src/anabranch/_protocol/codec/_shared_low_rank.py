# SPDX-License-Identifier: Apache-2.0
"""The presets `shared-grid` and `shared-low-rank`, whose words can be added under masks."""
from __future__ import annotations

import itertools
import math
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from anabranch._protocol.codec._bounded_error import EXACT_UP_TO
from anabranch._protocol.codec._directions import (
    GRID_TAG,
    Directions,
    Doubles,
    Integers,
    Piece,
    is_rotated,
    range_of,
)
from anabranch._protocol.codec._fixed_point import RANGE_EXPONENT, FixedPoint
from anabranch._protocol.codec._lanes import Lanes, lanes_of, packed, words_for
from anabranch._protocol.codec._low_rank_layout import EXACT_LAYOUT, FIRST_LAYOUT, GRID_LAYOUT, pieces_in
from anabranch._protocol.codec._rotated_grid import RotatedGrid
from anabranch._protocol.codec.ranges import tensors_of
from anabranch._protocol.codec.refusal import Refused
from anabranch._protocol.codec.splitmix import draw
from anabranch._protocol.codec.values import Floats
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch.errors import SitOut

NAME, GRID_NAME = "shared-low-rank", "shared-grid"
TERMS, DIRECTIONS, LAYOUT = PREFIX + "low-rank", PREFIX + "directions", PREFIX + "low-rank-layout"
DEFAULT_RANK, MAX_RANK, MAX_SITES = 14, 64, 1000
# A site votes for the first of these changes of a scale with which its values would have fitted.
STEPS = (-48, -32, -20, -12, -8, -6, -4, -2, 0, 2, 4, 8, 16, 28, 48)
CHECK_WORDS = 8  # their sum is 0 unless a mask was wrong
PRIMES = {8: 251, 9: 509, 10: 1021, 11: 2039, 12: 4093, 13: 8191, 14: 16381, 15: 32749, 16: 65521}


def is_asked(plan: Fields) -> bool:
    """Whether a plan's encoding is one of the two presets."""
    return projects(plan) or plan["encoding"].get("preset") == GRID_NAME


def projects(plan: Fields) -> bool:
    return bool(plan["encoding"].get("preset", "").startswith(NAME + "("))


def name_of(plan: Fields) -> str:
    return NAME if projects(plan) else GRID_NAME


def residual_marks(plan: Fields | None) -> list[int]:
    """What is stored beside a residual. That of a rotated grid is weighted, so no other encoding uses it."""
    layout = (plan or {}).get("training", {}).get("extra", {}).get(LAYOUT)
    return [GRID_LAYOUT] if layout in (str(GRID_LAYOUT), str(EXACT_LAYOUT)) else []


def rank_of(preset: str) -> int | None:
    """None for another preset."""
    found = re.fullmatch(NAME + r"(?:\((\d{1,2})\))?", preset)
    return int(found[1] or DEFAULT_RANK) if found else None


class Terms(NamedTuple):
    """What a plan fixes for all its sites. rank: 0 for `shared-grid`; total_weight: of the cohort"""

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
        has_rank = not projects(plan) or rank and 0 < int(rank[1]) <= MAX_RANK
        if not (has_rank and terms and 0 < len(plan["cohort"]) <= MAX_SITES):
            raise SitOut(f"the plan's terms for {name_of(plan)} are malformed")
        layout = plan["training"]["extra"].get(LAYOUT, str(FIRST_LAYOUT))
        if layout not in map(str, range(FIRST_LAYOUT if rank else GRID_LAYOUT, EXACT_LAYOUT + 1)):
            raise SitOut(f"the plan's layout of {name_of(plan)} needs a newer release: upgrade")
        return Terms(int(rank[1]) if rank else 0, len(plan["cohort"]), int(terms[1]), int(terms[2]),
                     plan["seed"], int(layout))

    @property
    def tag(self) -> int:
        """Marks the directions that fit these terms."""
        return GRID_TAG | self.rank << 8 if self.has_grids else self.rank | (self.layout != FIRST_LAYOUT) << 7

    @property
    def has_grids(self) -> bool:
        """Whether the layout has rotated grids, and words that hold several values."""
        return self.layout >= GRID_LAYOUT

    @property
    def _projection_bits(self) -> int:
        return max(8, 6 + (self.sites - 1).bit_length())

    @property
    def lanes(self) -> Lanes:
        return lanes_of(self.sites, self._projection_bits if self.rank else 0)

    @property
    def bits(self) -> int:
        return self.lanes.bits if self.has_grids else self._projection_bits

    @property
    def half(self) -> int:
        """The largest magnitude of a sum of coefficients."""
        return PRIMES[self._projection_bits] // 2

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

    def exact(self, piece: Piece) -> FixedPoint | None:
        """None if the piece is sent in another way."""
        length = piece.rows * piece.columns
        is_exact = self.layout == EXACT_LAYOUT and length <= EXACT_UP_TO
        return FixedPoint(length, self.sites, self.bits) if is_exact else None

    def rotated(self, piece: Piece, seed: int) -> RotatedGrid | None:
        """None if the piece is sent in another way. seed: the piece's in this round"""
        if self.exact(piece) or not is_rotated(piece, self.tag):
            return None
        return RotatedGrid(piece.rows * piece.columns, self.sites, self.lanes, seed)

    def words_by_grid(self, pieces: list[Piece]) -> list[int]:
        return [grid.words if (grid := self.exact(piece) or self.rotated(piece, 0))
                else words_for(values_of(piece, side), self.lanes.projected if self.has_grids else 1)
                for piece in pieces for side in piece.sides]

    def on_grid(self, manifest: Fields, segment: Fields) -> list[slice]:
        """The runs of a segment's elements that go on a rotated grid."""
        return self.runs_on_grid(self.pieces(manifest, segment)) if self.has_grids else []

    def runs_on_grid(self, pieces: list[Piece]) -> list[slice]:
        ends = itertools.accumulate(piece.rows * piece.columns for piece in pieces)
        return [slice(end - piece.rows * piece.columns, end)
                for piece, end in zip(pieces, ends, strict=True) if self.rotated(piece, 0)]


def values_of(piece: Piece, side: int) -> int:
    """The integers of a grid that is not rotated, with its votes."""
    return piece.digits * max(1, piece.rank) * side + len(STEPS)


def with_first_grids(pieces: list[Piece]) -> Iterator[tuple[Piece, int]]:
    return zip(pieces, itertools.accumulate((len(piece.sides) for piece in pieces), initial=0), strict=False)


class LowRankEncoder:
    """Encodes one site's segments.

    published: returns the content of a segment's directions by its index, or nothing in a first round
    weight: of the update; set it before encoding
    heaviest: the cohort's largest weight over the one that this site has checked in with
    """

    def __init__(self, terms: Terms, manifest: Fields, published: Callable[[int], bytes]) -> None:
        self.terms, self._manifest, self._published = terms, manifest, published
        self.weight, self.heaviest = 1, 1.0
        self._last: tuple[int, Directions] | None = None
        self._pieces_by_segment: dict[int, list[Piece]] = {}

    def with_residual(self, segment: Fields, change: Floats, residual: Floats | None
                      ) -> tuple[Floats, Floats | None]:
        """Returns the values to encode, and any part of the residual that waits for a later round.

        A light site's residual is large next to its own changes. On a rotated grid it is therefore kept as
        what the model lacks, and does not grow if heavier sites leave. Without an earlier sum there is no
        telling by how much the job will multiply the next, so the residual waits.
        """
        if not (runs := self.terms.runs_on_grid(self._pieces(segment))):
            return change if residual is None else change + residual, None
        values, waiting = change.copy(), np.zeros(len(change), np.float32)
        gain = self._directions(segment).gain
        for run in runs:
            values[run] *= np.float32(self.weight / self.terms.total_weight * _expected(gain))
            if residual is not None and math.isinf(gain):
                waiting[run] = residual[run]
        return values if residual is None else values + (residual - waiting), waiting

    def _pieces(self, segment: Fields) -> list[Piece]:
        if segment["index"] not in self._pieces_by_segment:
            self._pieces_by_segment[segment["index"]] = self.terms.pieces(self._manifest, segment)
        return self._pieces_by_segment[segment["index"]]

    def _directions(self, segment: Fields) -> Directions:
        if self._last is None or self._last[0] != segment["index"]:
            index, pieces = segment["index"], self._pieces(segment)
            try:
                self._last = index, Directions.read(self._published(index), pieces, self.terms.tag)
            except Refused as problem:
                raise SitOut(f"the directions of segment {index} are malformed: {problem}") from None
        return self._last[1]

    def encode(self, segment: Fields, values: Floats) -> tuple[Integers, Floats]:
        """Returns a segment's words, and the values that they stand for. values: from `with_residual`"""
        if self.weight > self.terms.total_weight:
            raise SitOut("this site weighs more than the plan's total weight")
        pieces, seed = self._pieces(segment), self.terms.seed_of(segment)
        directions = self._directions(segment)
        gain = np.float32(_expected(directions.gain))
        words: list[Integers] = []
        sent, start = np.empty(len(values), np.float32), 0
        for piece, grid in with_first_grids(pieces):
            span = slice(start, start := start + piece.rows * piece.columns)
            if exact := self.terms.exact(piece):
                self._require_in_range(segment, values[span], span.start)
                share = self.weight / self.terms.total_weight
                words.append(exact.encode(np.multiply(values[span], share, dtype=np.float64)))
                sent[span] = exact.decode(words[-1]) / share
                continue
            if rotated := self.terms.rotated(piece, draw(seed, grid)):
                own, sent[span] = rotated.encode(values[span] / gain, directions.scales[grid], self.heaviest,
                                                 self.terms.max_exponent)
                sent[span] *= gain
                words.append(own)
                continue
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

    def _require_in_range(self, segment: Fields, values: Floats, start: int) -> None:
        exponent = min(RANGE_EXPONENT, self.terms.max_exponent)
        if float(np.abs(values).max()) >= 2.0**exponent:
            name = next(name for name, end in tensors_of(self._manifest, segment) if start < end)
            remedy = ("raise model.max-exponent.parameters" if exponent < RANGE_EXPONENT
                      else "lower the learning rate, or choose another encoding.preset")
            raise SitOut(f"tensor '{name}' has changed by 2^{exponent} or more: {remedy}")

    def _round(self, coefficients: Doubles, piece: Piece, scale: int, words: list[Integers]) -> Doubles:
        """Appends the words of one grid, and returns what they stand for."""
        terms = self.terms
        finer = terms.base**(piece.digits - 1)
        per_unit = self.weight / terms.total_weight * terms.half * finer / range_of(scale)
        units, limit = coefficients * per_unit, terms.limit(self.weight) * finer
        whole = np.clip(np.rint(units), -limit, limit).astype(np.int64)
        rest, own = whole.ravel(), []
        for _ in range(piece.digits - 1):
            rest, digit = np.divmod(rest + terms.base // 2, terms.base)
            own.append(digit - terms.base // 2)
        votes = np.zeros(len(STEPS), np.int64)
        if largest := float(np.abs(units).max()):
            votes[sum(largest > limit * range_of(step) for step in STEPS[:-1])] = 1
        values = np.concatenate([*own, rest, votes])
        words.append(packed(values, terms.lanes.projected, terms.half) if terms.has_grids else values)
        return np.asarray(whole / per_unit, np.float64)


def _expected(last_gain: float) -> float:
    """The factor by which the job will probably multiply the sum on a rotated grid."""
    return 1 if math.isinf(last_gain) else last_gain


def _coarse(values: Floats | Doubles, bits: int) -> Doubles:
    """Rounds to so many bits of the largest value.

    Products of such matrices are exact, so an update depends on neither the BLAS library nor its threads.
    """
    unit = math.ldexp(1, math.frexp(max(float(values.max()), -float(values.min())))[1] - bits)
    rounded: Doubles = np.multiply(values, 1 / unit, dtype=np.float64)
    np.rint(rounded, out=rounded)
    rounded *= unit
    return rounded
