# SPDX-License-Identifier: Apache-2.0
"""Divides the events of the groups' life tables among their causes.

The commonest cause gets what the others leave. Each other one is counted in unions of the tables' intervals,
in which it, the commonest cause, and all the rest pass in every group.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import weighted_curves
from anabranch._questions.analyses.curve_summaries import hazards_of, last_of
from anabranch._questions.analyses.hazards import FollowUp, Hazards
from anabranch._questions.analyses.weighted_curves import Unions
from anabranch._questions.analyses.weighting import Weighting
from anabranch._questions.disclosure import close_cuts, halving, life_tables, merging
from anabranch._questions.disclosure.close_cuts import Ordered
from anabranch._questions.disclosure.life_tables import Placed
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program, Request, counts, together

FITTING_STEPS, LEAST_SHARE = 50, 1e-14


class Group(NamedTuple):
    """ends: of the intervals in which its events are counted. last: as `last_of` gives it

    times: at which a weighted curve has its variances
    """

    rows: FollowUp
    hazards: Hazards
    size: int
    ends: Sequence[int]
    last: int
    times: Sequence[int]

    @staticmethod
    def of(rows: FollowUp, fit: Document, index: int) -> Group:
        ends, times = [end for end, _ in fit["counts"][index]["events"]], []
        if "weighted" in fit:
            times = (fit["weighted"][index] or {}).get("times", [])
            ends = [end for end in ends if end - 1 in times]
        return Group(rows, hazards_of(fit, index), fit["counts"][index]["rows"], ends, last_of(fit, index),
                     times)

    def events(self, part: Sequence[int], end: int) -> Array:
        """Flags the events of these causes before the end."""
        rows = self.rows
        return np.asarray((rows.weights > 0) & np.isin(rows.causes - 1, part) & (rows.slots < end))


class Causes(NamedTuple):
    """size: their number. codes, times: of each row, also after the last time. cuts: as in `Timed`"""

    size: int
    codes: Array
    times: Array
    cuts: Array


class _Counted:
    """The events of all groups by cause. ends: those that the groups have in common"""

    def __init__(self, groups: Sequence[Group], causes: Causes, limits: Limits, weighting: Weighting | None
                 ) -> None:
        self._causes, self._limits, self._weighting = causes, limits, weighting
        self._groups = [each for each in groups if each.size]
        ends = [{*each.ends} for each in groups if each.last]
        # Without limits, a group's ends are the times at which it has rows.
        self.ends = sorted((set.union if limits.is_off else set.intersection)(*ends)) if ends else []
        self.last = max(self.ends, default=0)

    def _ordered(self, parts: Sequence[Sequence[int]], ends: Sequence[int]) -> tuple[list[Ordered], Array]:
        """Returns the times of each part of the causes, in all groups and in each, and the ends as cuts."""
        _, codes, times, cuts = self._causes

        def times_of(part: Sequence[int], group: Group | None) -> Array:
            return np.asarray(times[np.isin(codes - 1, part) & (group is None or group.rows.weights > 0)])

        return ([Ordered.of(functools.partial(times_of, part, group)) for part in parts
                 for group in [None, *self._groups * bool(self._groups[1:])]],
                cuts[np.array(ends, np.intp) - 1])

    def apart(self, parts: Sequence[Sequence[int]], ends: Sequence[int]) -> Program[list[int]]:
        """Returns the ends at which each part of the causes may be counted, given the earlier answers."""
        kept = yield from close_cuts.all_apart(*self._ordered(parts, ends), self._limits)
        return [end for end in ends if self._causes.cuts[end - 1] in kept]

    def ends_of(self, part: Sequence[int], commonest: Sequence[int]) -> Program[list[int]]:
        if self._limits.is_off or not self.ends:
            return self.ends
        rest = sorted({*range(self._causes.size)} - {*part})
        kinds = [(np.searchsorted(self.ends, each.rows.slots[flags], "right"), each.rows.weights[flags])
                 for each in self._groups for own in (part, commonest, rest)
                 for flags in [each.events(own, self.last)]]

        def fails(ranges: Sequence[tuple[int, int]]) -> Program[Array]:
            cells = [weights[(places >= start) & (places < end)] for start, end in ranges
                     for places, weights in kinds]
            failing = ~(yield from self._limits.passes(np.array(list(map(len, cells)))))
            if self._weighting:
                failing |= yield from self._weighting.guard.outweighed(map(np.square, cells))
            return np.asarray(failing.reshape(len(ranges), -1).any(axis=1))

        # The last interval ends earlier if it would leave only a few events of a cause after it.
        is_near = yield from close_cuts.is_near_total(*self._ordered([part, rest], self.ends), self._limits)
        if is_near.all():
            return []
        kept = yield from halving.intervals(int(np.flatnonzero(~is_near)[-1]) + 1, fails)
        return (yield from self.apart([part, rest], [self.ends[each - 1] for each in kept]))


def program(groups: Sequence[Group], causes: Causes, limits: Limits, weighting: Weighting | None
            ) -> Program[Document]:
    """Returns the "parts" into which rare causes are merged, and for each group a list of their "shares"."""
    counted = _Counted(groups, causes, limits, weighting)
    # By cause and group, the events that can be counted, and all that the curve has.
    own = np.array([[[each.events([cause], end).sum() for end in (counted.last, max(counted.last, each.last))]
                     for each in groups] for cause in range(causes.size)])
    if not (parts := (yield from limits.merged(own))):
        return {"parts": [list(range(causes.size))], "groups": [None] * len(groups)}
    own, totals = merging.totals(own, parts), np.full((len(parts), len(groups)), None)
    if (yield from counted.apart(parts, counted.ends[-1:])):
        totals = (yield Request("events by cause", [counts(own[..., 0])]))[0].reshape(totals.shape)
    commonest = yield from merging.smallest(-own[..., 1].sum(axis=1), range(len(parts)), limits.is_below)
    others = parts[:commonest] + parts[commonest + 1:]
    ends = yield from together(counted.ends_of(each, parts[commonest]) for each in others)

    def of_group(group: Group, events: list[int | None]) -> Program[list[Document] | None]:
        if not group.last or weighting and not all(ends):  # only an interval gives a cause's mean weight
            return None
        placed = yield from together(_placed(group, part, own, bool(weighting), limits)
                                     for part, own in zip(others, ends, strict=True))
        found = list(zip(*_shares(group.hazards.ended, placed), strict=True))
        found.insert(commonest, found.pop())
        return (yield from together(_of_cause(group, part, total, *own, weighting)
                                    for part, total, own in zip(parts, events, found, strict=True)))

    return {"parts": parts,
            "groups": (yield from together(map(of_group, groups, totals.T.tolist(), strict=True)))}


def _of_cause(group: Group, part: Sequence[int], events: int | None, shares: Array, doubts: Array,
              weighting: Weighting | None) -> Program[Document]:
    cause = {"events": events, "shares": shares.tolist(), "doubts": doubts.tolist()}
    if weighting:
        cause["variances"] = yield from weighted_curves.variances(
            functools.partial(group.hazards.incidence_influence, group.rows, shares,
                              np.isin(group.rows.causes - 1, part)),
            group.times, group.hazards.incidence(shares), weighting)
    return cause


def _placed(group: Group, part: Sequence[int], ends: list[int], is_weighted: bool, limits: Limits
            ) -> Program[Placed]:
    """Estimates the events of one cause at each time, in the unit of the weights."""
    exact, size = max(ends, default=0), len(group.hazards.hazards)
    is_cause = group.events(part, last := max(exact, group.last))
    slots, weights = group.rows.slots[is_cause], group.rows.weights[is_cause]
    unions = Unions([], np.zeros(0), np.ones(size), np.ones(size))
    if ends:
        unions = yield from weighted_curves.unions(ends, slots[slots < exact], weights[slots < exact], size)
    own = np.bincount(slots, minlength=size)
    if limits.is_off:
        spread = np.zeros(size)
        spread[np.subtract(ends, 1)] = unions.rows
        return Placed(spread * unions.means, np.arange(size + 1), np.zeros(size))
    found = yield from life_tables.placed(own, (yield from limits.crowded_ranges(own)), ends,
                                          unions.rows.astype(np.int64), group.size, limits)
    found.spread[last:] = 0
    if is_weighted:
        unions = yield from weighted_curves.with_drift(unions, found.spread, slots, weights, exact,
                                                       life_tables.resolution(group.size, limits), limits)
    return Placed(found.spread * unions.means, found.knots, np.sqrt(
        np.square(found.uncertainty * unions.means)
        + weighted_curves.doubt(found.spread, unions._replace(ends=[*ends, size]))))


def _shares(ended: Array, others: Sequence[Placed]) -> tuple[Array, Array]:
    """By cause and time, with the commonest last: the share of the events, and about how many are misplaced.

    Proportional fitting makes the causes add up at each time, and keeps each one's events between its knots.
    """
    wanted = np.array([each.spread for each in others]).reshape(len(others), len(ended))
    cells = np.vstack([wanted, np.maximum(ended - sum(wanted), 0)]) + LEAST_SHARE * ended
    places = [np.searchsorted(each.knots, np.arange(len(ended)), "right") for each in others]
    targets = [_at_most(np.bincount(own, spread), np.bincount(own, ended))
               for own, spread in zip(places, wanted, strict=True)]
    for _ in range(FITTING_STEPS):
        for own, place, target in zip(cells, places, targets, strict=False):
            own *= _ratio(target, np.bincount(place, own))[place]
        cells *= _ratio(ended, sum(cells))
    misfit = np.cumsum(cells[:-1] - wanted, axis=1)
    squares = np.square(misfit) + np.square([each.doubt for each in others]).reshape(wanted.shape)
    return _ratio(cells, ended), np.sqrt(np.vstack([squares, sum(squares, np.zeros(len(ended)))]))


def _at_most(wanted: Array, room: Array) -> Array:
    """Moves what exceeds the room to the next places, so that the errors of rough counts do not add up."""
    excess = np.cumsum(wanted - room)
    waiting = excess - np.minimum.accumulate(np.minimum(excess, 0))
    return np.asarray(np.maximum(wanted - np.diff(waiting, prepend=0), 0))


def _ratio(above: Array, below: Any) -> Array:
    return np.asarray(np.divide(above, below, out=np.zeros(above.shape), where=below > 0))
