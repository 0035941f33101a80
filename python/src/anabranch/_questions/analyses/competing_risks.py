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
from anabranch._questions.analyses.hazards import FollowUp, Hazards
from anabranch._questions.analyses.weighting import Weighting
from anabranch._questions.disclosure import close_cuts, halving, life_tables, merging
from anabranch._questions.disclosure.close_cuts import Ordered
from anabranch._questions.disclosure.life_tables import Placed
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program, Request, counts, together

FITTING_STEPS, LEAST_SHARE = 50, 1e-14


class Group(NamedTuple):
    """ends: of the intervals in which its events are counted. There is none if it has no curve"""

    rows: FollowUp
    hazards: Hazards
    ends: Sequence[int]
    size: int


class Causes(NamedTuple):
    """size: their number. codes, times: of each row, also after the last time. cuts: as in `Timed`"""

    size: int
    codes: Array
    times: Array
    cuts: Array


class _Counted:
    """The events of all groups by cause. ends: those that the groups with a curve have in common"""

    def __init__(self, groups: Sequence[Group], causes: Causes, limits: Limits, weighting: Weighting | None
                 ) -> None:
        self._causes, self._limits, self._weighting = causes, limits, weighting
        self._groups = [each for each in groups if each.size]
        ends = [{*each.ends} for each in groups if each.ends]
        # Without limits, a group's ends are the times at which it has rows.
        self.ends = sorted((set.union if limits.is_off else set.intersection)(*ends)) if ends else []

    def flags(self, group: Group, part: Sequence[int]) -> Array:
        """The group's events of these causes, up to the last end."""
        rows = group.rows
        return np.asarray((rows.weights > 0) & np.isin(rows.causes - 1, part)
                          & (rows.slots < max(self.ends, default=0)))

    def apart(self, parts: Sequence[Sequence[int]], ends: Sequence[int]) -> Program[list[int]]:
        """Returns the ends at which each part of the causes may be counted, given the earlier answers."""
        _, codes, times, cuts = self._causes

        def times_of(part: Sequence[int], group: Group | None) -> Array:
            return np.asarray(times[np.isin(codes - 1, part) & (group is None or group.rows.weights > 0)])

        kept = yield from close_cuts.all_apart(
            (Ordered.of(functools.partial(times_of, part, group)) for part in parts
             for group in [None, *self._groups * bool(self._groups[1:])]),
            cuts[np.array(ends, np.intp) - 1], self._limits)
        return [end for end in ends if cuts[end - 1] in kept]

    def ends_of(self, part: Sequence[int], commonest: Sequence[int]) -> Program[list[int]]:
        """Returns nothing if the cause cannot be counted until the last end."""
        if self._limits.is_off:
            return self.ends
        rest = sorted({*range(self._causes.size)} - {*part})
        kinds = [(np.searchsorted(self.ends, each.rows.slots[flags], "right"), each.rows.weights[flags])
                 for each in self._groups for own in (part, commonest, rest)
                 for flags in [self.flags(each, own)]]

        def fails(ranges: Sequence[tuple[int, int]]) -> Program[Array]:
            cells = [weights[(places >= start) & (places < end)] for start, end in ranges
                     for places, weights in kinds]
            failing = ~(yield from self._limits.passes(np.array(list(map(len, cells)))))
            if self._weighting:
                failing |= yield from self._weighting.guard.outweighed(map(np.square, cells))
            return np.asarray(failing.reshape(len(ranges), -1).any(axis=1))

        kept = yield from halving.intervals(len(self.ends), fails)
        ends = yield from self.apart([part, rest], [self.ends[each - 1] for each in kept])
        return ends if self.ends[-1] in ends else []


def program(groups: Sequence[Group], causes: Causes, limits: Limits, weighting: Weighting | None
            ) -> Program[Document]:
    """Returns the "parts" into which rare causes are merged, and for each group a list of their "shares"."""
    counted = _Counted(groups, causes, limits, weighting)
    own = np.array([[counted.flags(each, [cause]).sum() for each in groups] for cause in range(causes.size)])
    parts = yield from limits.merged(own)
    nothing = {"parts": parts or [list(range(causes.size))], "groups": [None] * len(groups)}
    if not (parts and (yield from counted.apart(parts, counted.ends[-1:]))):
        return nothing
    totals, = yield Request("events by cause", [counts(merging.totals(own, parts))])
    totals = totals.reshape(len(parts), -1)
    commonest = int(np.argmax(totals.sum(axis=1)))
    others = parts[:commonest] + parts[commonest + 1:]
    if not all(ends := (yield from together(counted.ends_of(each, parts[commonest]) for each in others))):
        return nothing

    def of_group(group: Group, events: Array) -> Program[list[Document] | None]:
        if not group.ends:
            return None
        placed = yield from together(_placed(group, counted.flags(group, part), own, bool(weighting), limits)
                                     for part, own in zip(others, ends, strict=True))
        shares, doubts = _shares(ended := group.hazards.ended, placed)
        doubts[:, counted.ends[-1]:] += np.cumsum(ended[counted.ends[-1]:])  # these can have any cause
        found = list(zip(shares, doubts, strict=True))
        found.insert(commonest, found.pop())
        return (yield from together(_of_cause(group, part, int(total), *own, weighting)
                                    for part, total, own in zip(parts, events, found, strict=True)))

    return {"parts": parts, "groups": (yield from together(map(of_group, groups, totals.T, strict=True)))}


def _of_cause(group: Group, part: Sequence[int], events: int, shares: Array, doubts: Array,
              weighting: Weighting | None) -> Program[Document]:
    cause = {"events": events, "shares": shares.tolist(), "doubts": doubts.tolist()}
    if weighting:
        cause["variances"] = yield from weighted_curves.variances(
            functools.partial(group.hazards.incidence_influence, group.rows, shares,
                              np.isin(group.rows.causes - 1, part)),
            [end - 1 for end in group.ends], group.hazards.incidence(shares), weighting)
    return cause


def _placed(group: Group, is_cause: Array, ends: list[int], is_weighted: bool, limits: Limits
            ) -> Program[Placed]:
    """Estimates the events of one cause at each time, in the unit of the weights."""
    slots, weights = group.rows.slots[is_cause], group.rows.weights[is_cause]
    size = len(group.hazards.hazards)
    unions = yield from weighted_curves.unions(ends, slots, weights, size)
    own = np.bincount(slots, minlength=size)
    if limits.is_off:
        spread = np.zeros(size)
        spread[np.subtract(ends, 1)] = unions.rows
        return Placed(spread * unions.means, np.arange(size + 1), np.zeros(size))
    found = yield from life_tables.placed(own, (yield from limits.crowded_ranges(own)), ends,
                                          unions.rows.astype(np.int64), group.size, limits)
    found.spread[ends[-1]:] = 0
    if is_weighted:
        unions = yield from weighted_curves.with_drift(unions, found.spread, slots, weights, group.size,
                                                       limits)
    return Placed(found.spread * unions.means, found.knots,
                  np.sqrt(np.square(found.doubt * unions.means)
                          + weighted_curves.doubt(found.spread, unions)))


def _shares(ended: Array, others: Sequence[Placed]) -> tuple[Array, Array]:
    """By cause and time, with the commonest last: the share of the events, and about how many are misplaced.

    Proportional fitting makes the causes add up at each time, and keeps each one's events between its knots.
    """
    wanted = np.array([each.spread for each in others]).reshape(len(others), len(ended))
    cells = np.vstack([wanted, np.maximum(ended - sum(wanted), 0)]) + LEAST_SHARE * ended
    for _ in range(FITTING_STEPS):
        for own, each in zip(cells, others, strict=False):
            places = np.searchsorted(each.knots, np.arange(len(ended)), "right")
            own *= _ratio(np.bincount(places, each.spread), np.bincount(places, own))[places]
        cells *= _ratio(ended, sum(cells))
    misfit = np.cumsum(cells[:-1] - wanted, axis=1)
    squares = np.square(misfit) + np.square([each.doubt for each in others]).reshape(wanted.shape)
    return _ratio(cells, ended), np.sqrt(np.vstack([squares, sum(squares, np.zeros(len(ended)))]))


def _ratio(above: Array, below: Any) -> Array:
    return np.asarray(np.divide(above, below, out=np.zeros(above.shape), where=below > 0))
