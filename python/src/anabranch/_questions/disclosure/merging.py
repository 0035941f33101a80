# SPDX-License-Identifier: Apache-2.0
"""Merges cells until all of them pass. Only the outcomes of tests decide, so no count is seen on the way."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.totals.program import Program, together

Test = Callable[[Array], Program[Array]]
Comparison = Callable[[Array, Array | int, int], Program[Array]]  # as `Limits.is_below`
Parts = list[list[int]]
MOST_ROWS = 1 << 29  # of all sites, in one cell
RANGES_AT_ONCE = 4096
COMPARED_AT_ONCE = 8


def totals(counts: Array, parts: Parts) -> Array:
    return np.array([counts[part].sum(axis=0) for part in parts], np.int64).reshape(-1, *counts.shape[1:])


def with_smallest(counts: Array, least: int, passes: Test, is_below: Comparison) -> Program[Parts]:
    """Pools the failing categories, and adds the smallest other one until the pool passes.

    counts: by category, and then by anything in which a category must pass, such as the groups of a table
    """
    counts = counts.reshape(len(counts), -1)
    failing = ~(yield from passes(counts))
    pool, others = (np.flatnonzero(failing.any(axis=1) == own).tolist() for own in (True, False))
    partners = None
    while pool:
        passing = is_tight = np.zeros(1, bool)
        if pool[1:]:
            # A total of 6 would show that a passing category has 5 rows, and a failing one a single row.
            fewest = np.where(failing[pool], 1, least).sum(axis=0) + least - 2
            passing, is_tight = yield from together([
                passes(total := counts[pool].sum(axis=0)), is_below(total, fewest * failing.any(axis=0), 0)])
        if passing.all() and not is_tight.any():
            break
        if partners is None:  # an empty category would not help
            partners = list(itertools.compress(others,
                                               ~(yield from is_below(counts[others].sum(axis=1), 1, 0))))
        if not partners:
            if not passing.all():
                return []
            break
        partner = yield from smallest(counts.sum(axis=1), partners, is_below)
        partners.remove(partner)
        others.remove(partner)
        pool = sorted([*pool, partner])
    return sorted([[each] for each in others] + [pool] * bool(pool))


def smallest(sizes: Array, candidates: Sequence[int], is_below: Comparison) -> Program[int]:
    while candidates[1:]:
        heats = list(itertools.batched(candidates, COMPARED_AT_ONCE, strict=False))
        pairs = [pair for heat in heats for pair in itertools.combinations(heat, 2)]
        wins = yield from is_below(np.array([sizes[one] - sizes[other] for one, other in pairs]), 1,
                                   -MOST_ROWS)
        beaten = {other if is_won else one for (one, other), is_won in zip(pairs, wins, strict=True)}
        candidates = [each for each in candidates if each not in beaten]
    return candidates[0]


def with_neighbors(counts: Array, parts: Parts, passes: Test) -> Program[Parts]:
    """Merges each failing part with the next one, or the last with the one before it."""
    while not (passing := (yield from passes(totals(counts, parts)))).all():
        if len(parts) == 1:
            return []
        first = min(int(np.argmin(passing)), len(parts) - 2)
        parts = [*parts[:first], parts[first] + parts[first + 1], *parts[first + 2:]]
    return parts


def smallest_ranges(counts: Array, passes: Test) -> Program[Array]:
    """Halves the bins repeatedly. Returns the start and end of each passing range without a passing half.

    counts: by bin, and then by anything in which a range must pass
    passes: must fail an empty range, or else a failure would show where a single row is
    """
    running = before(counts)
    tested, found = np.array([[0, len(counts)]]), np.zeros((0, 2), np.int64)
    while len(tested):
        levels = [tested]
        while len(halves := _halves(levels[-1])) and sum(map(len, levels)) + len(halves) <= RANGES_AT_ONCE:
            levels.append(halves)
        ranges, passing = np.concatenate(levels), np.zeros(0, bool)
        for start in range(0, len(ranges), RANGES_AT_ONCE):
            own = np.diff(running[ranges[start:start + RANGES_AT_ONCE]], axis=1)[:, 0]
            passing = np.append(passing, (yield from passes(own)).reshape(len(own), -1).all(axis=1))
        found = np.concatenate([found, ranges[passing]])
        tested = _halves(levels[-1][passing[-len(levels[-1]):]])
    found = found[np.lexsort([-found[:, 1], found[:, 0]])]
    return np.asarray(found[np.append(found[1:, 0], len(counts))[:len(found)] >= found[:, 1]])


def before(counts: Array) -> Array:
    """The sum before each place, and then that of all."""
    return np.cumulative_sum(counts, axis=0, include_initial=True)


def _halves(ranges: Array) -> Array:
    start, end = ranges[np.diff(ranges)[:, 0] > 1].T
    middle = (start + end) // 2
    return np.column_stack([start, middle, middle, end]).reshape(-1, 2)


def without_vetoed(counts: Array, ends: Sequence[int], is_vetoed: Test) -> Program[list[int]]:
    """Keeps those ends of intervals that leave no site with a vetoed cell. It divides from the top down."""
    running, edges = before(counts)[[0, *ends]], [0, *ends]
    if (yield from is_vetoed(running[-1:])).any():
        return []
    kept, wide = [len(ends)], [(0, len(ends))] * (len(ends) > 1)
    while wide:
        start, end = np.array(wide).T[:, :, None]
        cuts = np.clip(start + (end - start) * np.array([2, 1, 3]) // 4, start + 1, end - 1)
        sides = np.stack([running[cuts] - running[start], running[end] - running[cuts]], axis=2)
        allowed, earlier, wide = ~(yield from is_vetoed(sides)).reshape(*cuts.shape, -1).any(axis=2), wide, []
        for (low, high), own, is_allowed in zip(earlier, cuts, allowed, strict=True):
            if is_allowed.any():
                kept.append(cut := int(own[is_allowed][0]))
                wide += [each for each in ((low, cut), (cut, high)) if each[1] - each[0] > 1]
    return [edges[each] for each in sorted(kept)]
