# SPDX-License-Identifier: Apache-2.0
"""Runs operators on large mapped tensors piece by piece, so that only one piece is resident."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from anabranch._memory.process import FOLIO, MIB
from anabranch.budget.operators import COPIES, FILLS, Cost, Facts
from anabranch.budget.pytorch import aten, extent_of, is_dense, size_of, tensors_in, torch

PIECE = 4 * MIB  # bytes of a table that are read at a time
RESIDENT = PIECE + 2 * FOLIO
ELEMENTS = 1 << 18  # of an elementwise operator at a time
TILE = 16 * MIB  # bytes of a matrix that are multiplied at a time
GROUP = 16  # elements that normal_ draws together, and columns that BLAS kernels compute together

Release = Callable[[Any], None]  # drops the pages of a tensor
Allocate = Callable[[Any], Any]  # an uninitialized tensor for a Spec


class Pieces(NamedTuple):
    """A way to run one call.

    workspace: bytes that it needs in addition to its output, including mapped pages
    exact: whether the result has the same bits as that of a single call, whatever the BLAS library
    """

    run: Callable[[Allocate, Release], Any]
    workspace: int
    exact: bool


def pieces_of(operator: Any, facts: Facts, cost: Cost, args: Any, kwargs: Any, mapped: list[Any]
              ) -> Pieces | None:
    """How to split a call; None if it is small or cannot be split."""
    large = [each for each in mapped if extent_of(each) > PIECE]
    if not large:
        return None
    if facts.name == "embedding" and cost.result and large[0] is args[0] and len(large) == 1:
        return Pieces(lambda allocate, release: _look_up(args[0], args[1], allocate(cost.result), release),
                      cost.outputs + RESIDENT, True)
    if operator in (aten.mm.default, aten.addmm.default):
        matrix = args[-1]
        if not cost.result or len(large) > 1 or large[0] is not matrix or size_of(matrix) <= TILE:
            return None
        width = max(1, TILE // (matrix.shape[0] * matrix.element_size() * GROUP)) * GROUP
        share = min(1.0, (width + GROUP) / matrix.shape[1])
        return Pieces(lambda allocate, release: _multiply(operator, args, kwargs, width,
                                                          allocate(cost.result), release),
                      int(share * (size_of(matrix) + cost.outputs + cost.workspace)) + RESIDENT, False)
    if not (facts.pointwise or facts.name in FILLS | COPIES) or tensors_in(kwargs.values()):
        return None
    operands = [each for each in tensors_in(args) if each.ndim]
    in_place = facts.name.endswith("_")
    if (all(is_dense(each) and each.shape == large[0].shape and each.is_contiguous() for each in operands)
            and (in_place or hasattr(cost.result, "strides") and cost.result.strides == large[0].stride())):
        widest = max(each.element_size() for each in operands)
        return Pieces(lambda allocate, release: _elementwise(
            operator, args, kwargs, None if in_place else allocate(cost.result), release),
            (len(operands) + 1) * (ELEMENTS * widest + 2 * FOLIO), True)
    return None


def ranges(length: int, step: int) -> list[slice]:
    """Consecutive ranges of `step`. A remainder below GROUP joins the last one."""
    begins = range(0, max(1, length - min(step, GROUP) + 1), step)
    return [slice(begin, length if begin == begins[-1] else begin + step) for begin in begins]


def _look_up(table: Any, indices: Any, output: Any, release: Release) -> Any:
    flat, rows = indices.reshape(-1), output.view(-1, table.shape[1])
    pieces = flat // max(1, PIECE // (table.stride(0) * table.element_size()))
    for piece in pieces.unique().tolist():
        positions = (pieces == piece).nonzero()[:, 0]
        rows.index_copy_(0, positions, table.index_select(0, flat[positions]))
        release(table)
    return output


def _multiply(operator: Any, args: Any, kwargs: Any, width: int, output: Any, release: Release) -> Any:
    """Splits the output's columns, so that no sum is split."""
    *bias, left, matrix = args
    # With AVX2, PyTorch multiplies by a row-major 16-bit matrix about 30 times slower than by its transpose.
    by_columns = matrix.element_size() == 2 and torch.backends.cpu.get_cpu_capability() == "AVX2"
    for columns in ranges(matrix.shape[1], width):
        tile = matrix[:, columns]
        if matrix.stride(0) != 1:  # the tile has elements on every page of the matrix
            gathered = (torch.empty(tile.shape[::-1], dtype=tile.dtype).T if by_columns
                        else torch.empty(tile.shape, dtype=tile.dtype))
            for rows in ranges(len(tile), max(1, PIECE // 2 // (matrix.stride(0) * matrix.element_size()))):
                gathered[rows] = tile[rows]
                release(matrix)
            tile = gathered
            del gathered
        output[:, columns] = operator(*(each[..., columns] if each.ndim and each.shape[-1] > 1 else each
                                        for each in bias), left, tile, **kwargs)
        release(matrix)
    return output


def _elementwise(operator: Any, args: Any, kwargs: Any, output: Any, release: Release) -> Any:
    """Random fills draw the same numbers as one call, because no GROUP is split."""
    flat = [each.view(-1) if isinstance(each, torch.Tensor) and each.ndim else None for each in args]
    for part in ranges(next(len(each) for each in flat if each is not None), ELEMENTS):
        sliced = [arg if each is None else each[part] for arg, each in zip(args, flat, strict=True)]
        result = operator(*sliced, **kwargs)
        if output is not None:
            output.view(-1)[part] = result
            release(output.view(-1)[part])
        for each in tensors_in(sliced):
            release(each)
    return args[0] if output is None else output
