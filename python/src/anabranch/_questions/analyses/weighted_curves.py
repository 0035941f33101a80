# SPDX-License-Identifier: Apache-2.0
"""Weighted Kaplan-Meier curves with robust errors, and their robust score test.

The unweighted life table tells where a group's rows lie. The sites add their weights in unions of its
intervals, and each estimated row gets the mean weight of its union.
"""

from __future__ import annotations

import itertools
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.partial_likelihood import PartialLikelihood
from anabranch._questions.analyses.weighting import Weighting
from anabranch._questions.disclosure.life_tables import LifeTable
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals, together

# The correction for estimated weights adds up the terms of the propensity model over the events until some
# time. It does so at only this many times, so that no difference rests on the few events of one interval.
LANDMARKS = 4
TIMES_AT_ONCE = 32


class _Unions(NamedTuple):
    """ends: of the unions of intervals. By time: the mean weight of a row, and the mean of its square"""

    ends: list[int]
    means: Array
    squares: Array


def curve(table: LifeTable, slots: Array, events: Array, is_member: Array, weighting: Weighting
          ) -> Program[Document | None]:
    """Returns the weighted counts by time, and the variance of the log survival at some times.

    There is no curve if one row outweighs the group's other events, or its other censored rows.
    """
    counts, size = table.counts, table.spread.shape[1]
    if not counts["shown"]:
        return None
    weights = weighting.values * is_member
    ends = [[end for end, _ in counts[status]] for status in ("censored", "events")]
    is_counted = [is_member & (events == status) for status in (0, 1)]
    if not ends[0]:  # the censored rows are counted together with the last events
        ends, slots_counted = [[*ends[1], size + 1]], np.where(events > 0, slots, size)
        is_counted = [is_member]
    else:
        slots_counted = slots
    places = [np.searchsorted(own, slots_counted[flags], "right")
              for own, flags in zip(ends, is_counted, strict=True)]
    kept = yield from together(weighting.guard.intervals(weights[flags], own, len(all_ends))
                               for flags, own, all_ends in zip(is_counted, places, ends, strict=True))
    if not all(kept):
        return None
    found = yield from together(
        _unions([all_ends[each - 1] for each in own], slots_counted[flags], weights[flags], size)
        for all_ends, own, flags in zip(ends, kept, is_counted, strict=True))
    of_events, of_censored = found[-1], found[0]
    last = size
    if len(found) == 1:
        last = max([0, *of_events.ends[:-1]])
        of_censored = _Unions([size], *(np.full(size, each[-1]) for each in of_events[1:]))
    censored, ended = table.spread * [of_censored.means, of_events.means]
    at_risk = np.cumsum((censored + ended)[::-1])[::-1]
    times = [end - 1 for end in of_events.ends if end <= last]
    variances = yield from _variances(at_risk, ended, times, slots, events, weights, weighting)
    return {"at_risk": at_risk.tolist(), "events": ended.tolist(), "times": times, "variances": variances,
            "last": last, "weight": of_events.means.tolist(),
            "doubts": [_doubt(*each).tolist() for each in zip(table.spread, (of_censored, of_events),
                                                              strict=True)]}


def _unions(ends: list[int], slots: Array, weights: Array, size: int) -> Program[_Unions]:
    places = np.searchsorted(ends, slots, "right")
    (rows, totals, squares), = yield from add_reals("weights by interval", [[
        np.bincount(places, weights**power, len(ends)) for power in range(3)]], bits=WIDE_BITS)
    by_time = np.minimum(np.searchsorted(ends, np.arange(size), "right"), len(ends) - 1)
    return _Unions(ends, *((each / np.maximum(rows, 1))[by_time] for each in (totals, squares)))


def _doubt(rows: Array, unions: _Unions) -> Array:
    """The variance of the weight up to each time, given that of the unions. rows: by time"""
    found = np.zeros(len(rows))
    for start, end in itertools.pairwise([0, *unions.ends]):
        if len(before := np.cumsum(rows[start:end])) and before[-1] > 1:
            found[start:end] = before * (before[-1] - before) / (before[-1] - 1)
    return np.asarray(found * np.maximum(unions.squares - unions.means * unions.means, 0))


def _variances(at_risk: Array, ended: Array, times: list[int], slots: Array, events: Array, weights: Array,
               weighting: Weighting) -> Program[list[float]]:
    """The infinitesimal jackknife, as in R's survfit. times: in ascending order"""
    left = at_risk - ended
    jumps = np.divide(1, left, out=np.zeros(len(left)), where=left > 1e-9 * at_risk)
    hazard = np.cumsum(ended / np.where(at_risk > 0, at_risk, 1))
    expected = np.cumsum(np.diff(hazard, prepend=0) * jumps)

    def influence(time: int) -> Array:
        return np.asarray(weights * (events * (slots <= time) * jumps[slots]
                                     - expected[np.minimum(slots, time)]))

    found, is_exact = [], weighting.guard.limits.is_off
    for batch in itertools.batched(times, TIMES_AT_ONCE if is_exact else len(times) or 1, strict=False):
        marks = list(batch if is_exact else dict.fromkeys(
            batch[(len(batch) * each - 1) // LANDMARKS] for each in range(1, LANDMARKS + 1)))
        carried = yield from weighting.correction(np.transpose(list(map(influence, marks))))
        for time in batch:  # between the landmarks, the correction follows the cumulative hazard
            shares = [np.interp(hazard[time], [0, *hazard[marks]], np.append(0, each))
                      for each in np.eye(len(marks))]
            found.append(np.square(influence(time) + carried @ shares).sum())
    total, = yield from add_reals("squared influences on the curve", [found], bits=WIDE_BITS)
    return list(total.tolist())


def score_terms(times: Array, is_event: Array, group: Array, size: int, weighting: Weighting
                ) -> Program[list[Array]]:
    """The site's scores of a Cox model with an indicator for each group, and their robust covariance."""
    grid = np.unique(times) if len(times) else np.zeros(1)
    scores = PartialLikelihood(np.column_stack([np.ones(len(times)), group[:, None] == np.arange(size)]),
                               np.searchsorted(grid, times), 1.0 * is_event, len(grid),
                               weights=weighting.values / weighting.mean).score_residuals(np.zeros(size))
    corrected = scores + (yield from weighting.correction(scores))
    return [scores.sum(axis=0), corrected.T @ corrected]
