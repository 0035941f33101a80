# SPDX-License-Identifier: Apache-2.0
"""Merges ordered cells from the top down, so that a failure does not show which single cell has caused it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from anabranch._base.vectors import Array
from anabranch._questions.totals.program import Program

MOST_HALVINGS = 7


def intervals(count: int, fails: Callable[[Sequence[tuple[int, int]]], Program[Array]]) -> Program[list[int]]:
    """Returns the end of each interval, or nothing if all cells together fail.

    fails: tests ranges of cells, each given by its start and end
    """
    if (yield from fails([(0, count)]))[0]:
        return []
    ends, wide = [count], [(0, count)]
    for _ in range(MOST_HALVINGS):
        cuts = [(low, cut, high) for low, high in wide for cut in dict.fromkeys(
            low + (high - low) * quarter // 4 for quarter in (2, 1, 3)) if cut > low]
        if not cuts:
            break
        failing = yield from fails([side for low, cut, high in cuts for side in ((low, cut), (cut, high))])
        chosen: dict[tuple[int, int], int] = {}
        for (low, cut, high), has_failed in zip(cuts, failing.reshape(-1, 2).any(axis=1), strict=True):
            if not has_failed:
                chosen.setdefault((low, high), cut)
        ends += chosen.values()
        wide = [each for (low, high), cut in chosen.items() for each in ((low, cut), (cut, high))]
    return sorted(ends)
