# SPDX-License-Identifier: Apache-2.0
"""Elements into coefficients and back: the transforms of docs/protocol.md.

A code is a branch of the schema's union as in indices.py, such as (ROTATED, {"seed": 5}). Operations
are in the order of the project's Java code, float32 on the way there and float64 on the way back, so
that the bits are the same.
"""
from __future__ import annotations

import functools
import math
from typing import Any, Iterator, Protocol

import numpy as np
import numpy.typing as npt

from anabranch._protocol.codec.indices import Code
from anabranch._protocol.codec.splitmix import draw, flips
from anabranch._protocol.codec.values import Floats

Doubles = npt.NDArray[np.float64]
Fields = dict[str, Any]

PLAIN, ROTATED, LOW_RANK_FACTOR = (
    "anabranch.protocol." + name for name in ("Plain", "Rotated", "LowRankFactor"))
LONGEST_RUN = 4096
SINGULAR = 1e-9


class Piece(Protocol):
    """A run of elements that is transformed by itself."""
    length: int
    coefficients: int

    def forward(self, x: Floats) -> Floats: ...

    def inverse(self, y: Doubles) -> Doubles: ...


class Transform:
    """The transform of one segment, between its elements and so many `coefficients`."""

    def __init__(self, code: Code, manifest: Fields, segment: Fields) -> None:
        self.code = name, fields = code
        self.pieces: list[Piece] = [Same(segment["length"])]
        if name == ROTATED:
            self.pieces = [Rotation(draw(fields["seed"], segment["index"]), segment["length"])]
        elif name == LOW_RANK_FACTOR:
            tensors = manifest["blocks"][segment["block"]]["tensors"]
            self.pieces = list(matrices(segment, tensors, fields["seed"], fields["rank"]))
        self.coefficients = sum(piece.coefficients for piece in self.pieces)

    def forward(self, elements: Floats) -> Floats:
        """The coefficients whose inverse is nearest to the elements."""
        ends = np.cumsum([piece.length for piece in self.pieces])[:-1]
        parts = zip(self.pieces, np.split(elements, ends))
        return joined([piece.forward(part) for piece, part in parts])

    def inverse(self, coefficients: npt.NDArray[Any]) -> Doubles:
        """The elements, float64."""
        ends = np.cumsum([piece.coefficients for piece in self.pieces])[:-1]
        parts = zip(self.pieces, np.split(coefficients.astype(np.float64), ends))
        return joined([piece.inverse(part) for piece, part in parts])


def joined(parts: list[npt.NDArray[Any]]) -> npt.NDArray[Any]:
    return parts[0] if len(parts) == 1 else np.concatenate(parts)


class Same:
    """Elements that are their own coefficients."""

    def __init__(self, n: int) -> None:
        self.length = self.coefficients = n

    def forward(self, x: Floats) -> Floats:
        return x

    def inverse(self, y: Doubles) -> Doubles:
        return y


class Rotation:
    """A randomized Hadamard transform of runs of 4,096 elements and of what is left."""

    def __init__(self, seed: int, n: int) -> None:
        self.length = self.coefficients = n
        self.flips = flips(seed, n)

    def forward(self, x: Floats) -> Floats:
        signs = (self.flips >> np.uint64(32)).astype(np.uint32)
        return self.hadamard((x.view(np.uint32) ^ signs).view(np.float32))

    def inverse(self, y: Doubles) -> Doubles:
        return (self.hadamard(y).view(np.uint64) ^ self.flips).view(np.float64)

    def hadamard(self, x: npt.NDArray[Any]) -> npt.NDArray[Any]:
        whole = len(x) // LONGEST_RUN * LONGEST_RUN
        done = [hadamard(x[:whole].reshape(-1, LONGEST_RUN))] if whole else []
        while whole < len(x):
            run = 1 << (len(x) - whole).bit_length() - 1
            done.append(hadamard(x[whole:whole + run].reshape(1, run)))
            whole += run
        return joined(done)


class Matrix:
    """Rows H = B·Aᵀ, of which B travels, `rank` numbers a row.

    signs: A·√rank, a row for each column of H
    """

    def __init__(self, rows: int, factor: Factor) -> None:
        self.rows, self.factor = rows, factor
        columns, rank = factor.signs.shape
        self.length, self.coefficients = rows * columns, rows * rank

    def forward(self, h: Floats) -> Floats:
        """B = H·A·(AᵀA)⁻¹, rounded to float32 from sums in float64 over the columns in order.

        A matrix product adds in an order of its own. Where that might round to another float32 the
        sum is taken in order.
        """
        x, inverse = h.reshape(self.rows, -1).astype(np.float64), self.factor.left_inverse
        sums = x @ inverse
        # No order is further from the exact sum than n·2^-53·Σ|x·a| ≤ n·2^-53·‖x‖·‖a‖.
        lengths = np.linalg.norm(x, axis=1)[:, None] * np.linalg.norm(inverse, axis=0)
        off = lengths * (len(inverse) * 2.0**-51)
        b = sums.astype(np.float32)
        least, most = ((sums + end).astype(np.float32).view(np.int32) for end in (-off, off))
        for row, column in np.argwhere(least != most):
            b[row, column] = np.cumsum(x[row] * inverse[:, column])[-1] + 0.0
        return b.ravel()

    def inverse(self, b: Doubles) -> Doubles:
        signs = self.factor.signs
        total = np.zeros((self.rows, len(signs)))
        for factors, column in zip(b.reshape(self.rows, -1).T, signs.T):
            total += np.outer(factors, column)
        return (total * (1 / math.sqrt(signs.shape[1]))).ravel()


class Factor:
    """The random A of a low-rank transform: `signs` over √rank, a row for each column of a matrix."""

    def __init__(self, seed: int, columns: int, rank: int) -> None:
        signs = flips(seed, columns * rank) | np.float64(1).view(np.uint64)
        self.signs = signs.view(np.float64).reshape(columns, rank)

    @functools.cached_property
    def left_inverse(self) -> Doubles:
        """A·(AᵀA)⁻¹, of the shape of A."""
        rank = self.signs.shape[1]
        inverse = self.inverse_gram()
        product = np.zeros_like(self.signs)
        for column, row in zip(self.signs.T, inverse):
            product += np.outer(column, row)
        return product * (1 / math.sqrt(rank))

    def inverse_gram(self) -> Doubles:
        """(AᵀA)⁻¹ by Gauss and Jordan; a column that others span gets no coefficient."""
        columns, rank = self.signs.shape
        # Whole numbers times a float32 are exact in float64, in whatever order they are added.
        gram = self.signs.T @ self.signs * float(np.float32(1) / np.float32(rank))
        both = np.concatenate([gram, np.eye(rank)], axis=1)
        for pivot in range(rank):
            if both[pivot, pivot] > SINGULAR * columns / rank:
                both[pivot] /= both[pivot, pivot]
                others = np.arange(rank) != pivot
                both[others] -= np.outer(both[others, pivot], both[pivot])
            else:
                both[pivot] = 0
                both[:, [pivot, rank + pivot]] = 0
        return both[:, rank:]


# Segments of a tensor follow each other and have the same factor.
factor = functools.lru_cache(maxsize=1)(Factor)


def asked_for(plan: Fields) -> Code:
    """The code of the plan's transform."""
    seed, encoding = plan["seed"], plan["encoding"]
    codes: dict[str, Code] = {
        "NONE": (PLAIN, {}), "ROTATION": (ROTATED, {"seed": seed}),
        "LOW_RANK": (LOW_RANK_FACTOR, {"seed": seed, "rank": encoding["rank"]})}
    return codes[encoding["transform"]]


def matrices(segment: Fields, tensors: list[Fields], seed: int, rank: int) -> Iterator[Piece]:
    start, end = segment["offset"], segment["offset"] + segment["length"]
    for t in tensors:
        size = math.prod(t["shape"])
        first, last = max(t["offset"], start), min(t["offset"] + size, end)
        if t["role"] != "LOCAL" and first < last:
            columns = size // t["shape"][0] if t["shape"] else 1
            whole_rows = (first - t["offset"]) % columns == (last - t["offset"]) % columns == 0
            if whole_rows and columns > rank:
                own = draw(draw(seed, segment["block"]), t["offset"])
                yield Matrix((last - first) // columns, factor(own, columns, rank))
            else:
                yield Same(last - first)


def hadamard(x: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """H·x / √m for each row x of length m, a power of two: butterflies, the shortest first.

    The elements of a row are a square, or nearly. The last axis of (rows, high, low) becomes the first
    and is combined, so that what is added up are long runs; twice, and a third time back.
    """
    count, m = x.shape
    low = 1 << (m.bit_length() - 1) // 2
    x = butterflies(x.reshape(-1, low).T)
    x = butterflies(x.reshape(-1, m // low).T)
    x = x.reshape(m, count).T.ravel()
    x *= x.dtype.type(1 / math.sqrt(m))
    return x


def butterflies(x: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """H·x along the first axis, of a power of two."""
    x, half = x.copy(), 1
    into = np.empty_like(x)
    while half < len(x):
        (a, b), (plus, minus) = (y.reshape(-1, 2, half * x.shape[1]).swapaxes(0, 1) for y in (x, into))
        np.add(a, b, out=plus)
        np.subtract(a, b, out=minus)
        x, into, half = into, x, 2 * half
    return x
