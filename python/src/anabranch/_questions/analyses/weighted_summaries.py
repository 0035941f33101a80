# SPDX-License-Identifier: Apache-2.0
"""A column's counts or moments in each group, with and without weights, for Table 1 and for the balance."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.weighting import Weighting
from anabranch._questions.disclosure import order_statistics, summaries
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals, together

RANKS = 1 << 28  # into which the search for a quantile divides the weight of a group
Cells = Sequence[tuple[Array, Array]]  # the known values of each group in ascending order, and their weights


def column(values: Array, groups: Sequence[Array], categories: int, weighting: Weighting,
           percentiles: Sequence[int] = (), cuts: int = 0) -> Program[Document]:
    """Each list has an entry for each group, and then one for all. It is empty if nothing may be shown.

    groups: a flag for each row. Their numbers of known values must have passed
    """
    is_known, cells = ~np.isnan(values), []
    for group in groups:
        order = np.flatnonzero(group & is_known)[np.argsort(values[group & is_known], kind="stable")]
        cells.append((values[order], weighting.values[order]))
    # The weight of the missing values follows from that of the group.
    if (yield from weighting.guard.outweighed(weighting.values[group & flags] for group in groups
                                              for flags in (is_known, ~is_known))).any():
        return {}
    if categories:
        return (yield from _categorical(cells, categories, weighting))
    return (yield from _numeric(cells, weighting, percentiles, cuts))


def _categorical(cells: Cells, categories: int, weighting: Weighting) -> Program[Document]:
    """ "plain" and "weighted" are by group and part. Only the last part can have several categories."""
    own = np.array([np.bincount(values.astype(np.intp), minlength=categories) for values, _ in cells])
    found = yield from summaries.categories(own.T, weighting.guard.limits)
    alone, pool = [each for each in range(categories) if each not in found.merged], list(found.merged)
    while True:
        parts = [[each] for each in alone] + [sorted(pool)] * bool(pool)
        by_part = [[weights[np.isin(values, part)] for values, weights in cells] for part in parts]
        failing = (yield from weighting.guard.outweighed(each for part in by_part for each in part)
                   ).reshape(len(parts), -1).any(axis=1)
        if not (failing.any() and alone):
            break
        more = [each for each, fails in zip(alone, failing, strict=False) if fails]
        if not more or len(pool + more) < 2:  # the smallest other category hides them
            others = [each for each in alone if each not in more]
            more.append(min(others, key=lambda each: found.counts[-1][each] or math.inf))
        alone, pool = [each for each in alone if each not in more], pool + more
    totals, = yield from add_reals("weights by category",
                                   [[[each.sum() for each in part] for part in by_part]],
                                   bits=WIDE_BITS)
    plain = [[sum(counts[each] or 0 for each in part) + (rest if found.merged and part is parts[-1] else 0)
              for part in parts]
             for counts, rest in zip(found.counts, found.together or [0] * len(found.counts), strict=True)]
    return {"present": list(map(sum, plain)), "parts": parts, "plain": plain,
            "weighted": (np.vstack([totals.T, sum(totals.T)]) * weighting.unit).tolist()}


def _numeric(cells: Cells, weighting: Weighting, percentiles: Sequence[int], cuts: int) -> Program[Document]:
    """ "plain" and "weighted" have a mean and a standard deviation, which is that of R's survey package."""
    limits = weighting.guard.limits
    steps: list[Program[Any]] = [
        summaries.summaries([[values].__iter__ for values, _ in cells], (), limits, cuts),
        weighting.guard.outweighed(weights[values != each] for values, weights in cells for each in (0, 1))]
    plain, outweighed = yield from together(steps)
    found: Document = {"present": [each.size for each in plain],
             "plain": [[each.mean, each.variance and math.sqrt(each.variance)] for each in plain],
             "weighted": [[None, None]] * len(plain), "quantiles": [[None] * len(percentiles)] * len(plain)}
    if np.any(outweighed) or any(each.size and each.mean is None for each in plain) or not plain[-1].size:
        return found
    center, unit = plain[-1].mean, math.sqrt(plain[-1].variance or 1)
    totals, = yield from add_reals("weighted sums and sums of squares", [[
        [weights @ ((values - center) / unit) ** power for power in range(3)] for values, weights in cells]],
        bits=WIDE_BITS)
    values, weights = (np.concatenate(each) for each in zip(*cells, strict=True))
    order, moments, searches = np.argsort(values), [], []
    for (total, first, second), own, size in zip([*totals.tolist(), list(map(math.fsum, totals.T))],
                                                 [*cells, (values[order], weights[order])], found["present"],
                                                 strict=True):
        shift = first / (total or 1)
        mean, spread = center + unit * shift, unit * math.sqrt(max(second / (total or 1) - shift * shift, 0))
        moments.append([mean if size else None, spread * math.sqrt(size / (size - 1)) if size > 1 else None])
        searches.append(_quantiles(*own, total, mean, spread, percentiles, weighting, cuts))
    return found | {"weighted": moments, "quantiles": (yield from together(searches))}


def _quantiles(values: Array, weights: Array, total: float, mean: float, spread: float,
               percentiles: Sequence[int], weighting: Weighting, cuts: int) -> Program[list[float | None]]:
    limits = weighting.guard.limits
    if not (total and percentiles):
        return [None] * len(percentiles)
    # If no row is too heavy, enough rows lie on each side of the quantile.
    heaviest = weights.max(initial=0) * limits.pooled * (limits.pooled > 1)
    is_heavy = yield from limits.terms.test.any_site(
        np.array([100 * heaviest > total * min(each, 100 - each) for each in percentiles]))
    wanted = [each for each, fails in zip(percentiles, is_heavy, strict=True) if not fails]
    ranks = np.round(np.append(0, np.cumsum(weights)) * (RANKS / total)).astype(np.int64)
    found = yield from order_statistics.quantiles(lambda at: ranks[np.searchsorted(values, at)], RANKS, mean,
                                                  spread, wanted, limits, cuts)
    return list(map(dict(zip(wanted, found, strict=True)).get, percentiles))
