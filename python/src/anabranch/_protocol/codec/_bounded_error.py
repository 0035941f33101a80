# SPDX-License-Identifier: Apache-2.0
"""The preset `bounded-error`, which sends each tensor as fitted low-rank factors, a grid, or both."""
from __future__ import annotations

import math
from collections.abc import Iterable

import numpy as np

from anabranch._protocol.codec._approximation import Approximation, approximate, exactly
from anabranch._protocol.codec._packed import Floats, pack_matrices
from anabranch._protocol.wire.records import Fields

PREFIX = "bounded-error("
MIN_ERROR, MAX_ERROR = 0.01, 0.7
EXACT_UP_TO = 128  # values; small tensors cost little, and often mix very different scales
LARGE = 65_536  # smaller matrices get a tighter bound; they cost few bytes, and include biases and heads
TIGHTEST = 1 / 8
MAX_MAGNITUDE = 2.0**100  # an approximation of larger values could overflow


def error_of(encoding: Fields) -> float:
    """Returns the relative error that a plan's encoding allows, or 0 for another preset."""
    name = encoding.get("preset", "")
    return float(name[len(PREFIX):-1]) if name.startswith(PREFIX) else 0.0


def bound_of(size: int, error: float) -> float:
    """Returns the relative error that is allowed in a matrix of so many values, unless it is sent exactly."""
    return error * max(TIGHTEST, min(1, math.sqrt(size / LARGE)))


def shapes(manifest: Fields, segment: Fields) -> list[tuple[int, int]]:
    """Returns the rows and columns of each tensor's part in a segment. The first axis gives the rows."""
    start, end = segment["offset"], segment["offset"] + segment["length"]
    parts = {}
    for tensor in manifest["blocks"][segment["block"]]["tensors"]:
        if tensor["offset"] >= end:
            continue
        shape = tensor["shape"]
        length = min(tensor["offset"] + math.prod(shape), end) - max(tensor["offset"], start)
        if tensor["role"] != "LOCAL" and length > 0:
            columns = math.prod(shape[1:]) if len(shape) > 1 else length
            parts[tensor["offset"]] = (1, length) if length % columns else (length // columns, columns)
    return [parts[offset] for offset in sorted(parts)]


def encode(values: Floats, matrices: Iterable[tuple[int, int]], error: float) -> tuple[bytes, Floats]:
    """Returns the bytes of an approximation of finite values, and the values that they stand for."""
    if not np.abs(values).max() < MAX_MAGNITUDE:
        return values.tobytes(), values
    fitted: list[Approximation] = []
    rest = values
    for rows, columns in matrices:
        matrix, rest = np.split(rest, [rows * columns])
        if len(matrix) <= EXACT_UP_TO and matrix.any():
            fitted += map(exactly, matrix.tolist())
        else:
            fitted.append(approximate(matrix.reshape(rows, columns), bound_of(len(matrix), error)))
    if packed := pack_matrices(fitted):
        return packed, np.concatenate([each.values() for each in fitted])
    return values.tobytes(), values
