# SPDX-License-Identifier: Apache-2.0
"""Weighted Kaplan-Meier curves with robust errors, and their robust score test.

The unweighted life table tells where a group's rows lie. The sites add their weights in unions of its
intervals, and each estimated row gets the mean weight of its union. Where unions are wide or end early, rough
comparisons correct that.
"""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.hazards import FollowUp, Hazards
from anabranch._questions.analyses.partial_likelihood import PartialLikelihood
from anabranch._questions.analyses.weighting import Weighting
from anabranch._questions.disclosure.life_tables import LifeTable, resolution
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.merging import before
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals, together

# The correction for estimated weights adds up the terms of the propensity model over the events until some
# time. It does so at only this many times, so that no difference rests on the few events of one interval.
LANDMARKS = 4
TIMES_AT_ONCE = 32
MOST_DRIFT = 64  # the factor by which the weights of the rows without a union may exceed their guess
PARTS, STEPS_OF_PART = 8, 4  # into which `with_drift` divides the rows, and the fewest resolutions in each


class Unions(NamedTuple):
    """ends, rows: of the unions of intervals. The others are by time: the mean weight, and the mean square"""

    ends: list[int]
    rows: Array
    means: Array
    squares: Array


def curve(table: LifeTable, rows: FollowUp, weighting: Weighting) -> Program[Document | None]:
    """Returns the weighted counts by time, and the variance of the log survival at some times.

    There is no curve if one row outweighs the group's other events, or its other censored rows.
    """
    counts, size = table.counts, table.spread.shape[1]
    if not counts["shown"]:
        return None
    slots, events, weights, is_member = rows.slots, rows.causes > 0, rows.weights, rows.weights > 0
    ends = [[end for end, _ in counts[status]] for status in ("censored", "events")]
    is_counted = [is_member & (events == status) for status in (0, 1)]
    if not ends[0]:  # the censored rows are counted together with the last events
        ends, slots_counted = [[*ends[1], size + 1]], np.where(events, slots, size)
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
        unions([all_ends[each - 1] for each in own], slots_counted[flags], weights[flags], size)
        for all_ends, own, flags in zip(ends, kept, is_counted, strict=True))
    of_events, of_censored, limits = found[-1], found[0], weighting.guard.limits
    times, exact = of_events.ends, [size, size]  # by status, until when its own weights are added up
    if len(found) == 1:
        times, exact = times[:-1], [0, max([0, *times[:-1]])]
        of_censored = Unions([size], of_events.rows[-1:],
                             *(np.full(size, each[-1]) for each in of_events[2:]))
    step = resolution(counts["rows"], limits)
    placed = table.spread * (not table.is_cut or np.arange(size) < np.transpose([exact]))
    of_censored, of_events = yield from together(
        with_drift(weighed, placed[status], slots[flags], weights[flags], exact[status], step, limits)
        for status, weighed in enumerate((of_censored, of_events))
        for flags in [is_member & (events == status)])
    if len(later := _parts(placed[1], [exact[1], size], step)):
        flags = is_member & events & (slots >= exact[1])
        kept_later = yield from weighting.guard.intervals(
            weights[flags], np.searchsorted(later, slots[flags], "right"), len(later))
        times = [*times, *(int(later[each - 1]) for each in kept_later)]
    last, times = max([exact[1], *times]), [end - 1 for end in times]
    censored, ended = table.spread * [of_censored.means, of_events.means]
    at_risk = np.cumsum((censored + ended)[::-1])[::-1]
    hazards = Hazards(at_risk, ended)
    spread = yield from variances(functools.partial(hazards.log_survival_influence, rows), times,
                                  np.cumsum(hazards.hazards), weighting)
    return {"at_risk": at_risk.tolist(), "events": ended.tolist(), "times": times, "variances": spread,
            "last": last, "weight": of_events.means.tolist(),
            "doubts": [doubt(*each).tolist() for each in zip(table.spread, (of_censored, of_events),
                                                              strict=True)]}


def unions(ends: list[int], slots: Array, weights: Array, size: int) -> Program[Unions]:
    places = np.searchsorted(ends, slots, "right")
    (rows, totals, squares), = yield from add_reals("weights by interval", [[
        np.bincount(places, weights**power, len(ends)) for power in range(3)]], bits=WIDE_BITS)
    by_time = np.minimum(np.searchsorted(ends, np.arange(size), "right"), len(ends) - 1)
    return Unions(ends, rows, *((each / np.maximum(rows, 1))[by_time] for each in (totals, squares)))


def _parts(rows: Array, edges: Sequence[int], step: int) -> Array:
    """Returns the ends of equal parts between the edges. rows: the estimates by time"""
    reached, found = before(rows), list[int]()
    for start, end in itertools.pairwise(edges):
        if (within := reached[end] - reached[start]) >= STEPS_OF_PART * step:
            count = max(int(within / max(reached[-1] / PARTS, STEPS_OF_PART * step)), 1)
            found += [*np.searchsorted(reached, reached[start] + within * np.arange(1, count) / count), end]
    return np.unique(np.array(found, np.intp))


def with_drift(weighed: Unions, rows: Array, slots: Array, weights: Array, exact: int, step: int,
               limits: Limits) -> Program[Unions]:
    """Finds by rough comparisons how the weights change within wide unions, as when the sickest die first.

    rows: the estimates by time. exact: the last end up to which the rows' weights have been added up
    """
    edges = [0, *(end for end in weighed.ends if end <= exact)]
    inner = np.setdiff1d(_parts(rows, [*edges, len(rows)], step), edges)
    if not len(inner):
        return weighed
    guess, units = before(rows * weighed.means), 4 * limits.pooled
    unit = step * guess[-1] / math.fsum(rows) / units
    own = np.round(before(np.bincount(slots, weights, len(rows)))[inner] / unit)
    low, high = yield from limits.rough(own, np.full(len(inner), int(MOST_DRIFT * guess[-1] / unit)), units)
    found, knots = guess.copy(), np.union1d([*edges, len(rows)], inner)
    found[inner] = np.clip(guess[inner], low * unit, high * unit)
    found[-1] = guess[-1] + (found - guess)[max(exact, *inner)]
    gained, guessed = np.maximum(np.diff(found[knots]), 0), np.diff(guess[knots])
    factors = np.divide(gained, guessed, out=np.ones(len(gained)), where=guessed > 0).repeat(np.diff(knots))
    return weighed._replace(means=weighed.means * factors, squares=weighed.squares * factors * factors)


def doubt(rows: Array, weighed: Unions) -> Array:
    """The variance of the weight up to each time, given that of the unions. rows: by time"""
    found = np.zeros(len(rows))
    for start, end in itertools.pairwise([0, *weighed.ends]):
        if len(reached := np.cumsum(rows[start:end])) and reached[-1] > 1:
            found[start:end] = reached * (reached[-1] - reached) / (reached[-1] - 1)
    return np.asarray(found * np.maximum(weighed.squares - weighed.means * weighed.means, 0))


def variances(influence: Callable[[int], Array], times: Sequence[int], scale: Array, weighting: Weighting
              ) -> Program[list[float]]:
    """The infinitesimal jackknife of a curve, as in R's survfit.

    influence: of the rows on the curve at one of the ascending `times`
    scale: by time, what the correction for estimated weights is linear in between the landmarks
    """
    found, is_exact = [], weighting.guard.limits.is_off
    for batch in itertools.batched(times, TIMES_AT_ONCE if is_exact else len(times) or 1, strict=False):
        marks = list(batch if is_exact else dict.fromkeys(
            batch[(len(batch) * each - 1) // LANDMARKS] for each in range(1, LANDMARKS + 1)))
        carried = yield from weighting.correction(np.transpose(list(map(influence, marks))))
        for time in batch:
            shares = [np.interp(scale[time], [0, *scale[marks]], np.append(0, each))
                      for each in np.eye(len(marks))]
            found.append(np.square(influence(time) + carried @ shares).sum())
    # With equal weights, all digits would show the times of an interval's few events.
    total, = yield from add_reals("squared influences on the curve",
                                  [found if is_exact else [float(f"{each:.3g}") for each in found]],
                                  bits=WIDE_BITS)
    return list(total.tolist())


def mean_covariance(influences: Sequence[Array], weighting: Weighting) -> Program[list[list[float]]]:
    """influences: of the rows on each group's restricted mean"""
    own = np.transpose(influences) + (yield from weighting.correction(np.transpose(influences)))
    total, = yield from add_reals("products of the influences", [own.T @ own], bits=WIDE_BITS)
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
