# SPDX-License-Identifier: Apache-2.0
"""Divides the events of a group's life table among their causes.

The commonest cause gets what the others leave. Each other one is counted in unions of the table's intervals,
in which it, the commonest cause, and all the rest pass.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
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

    @property
    def is_counted(self) -> Array:
        rows = self.rows
        return np.asarray((rows.weights > 0) & (rows.causes > 0) & (rows.slots < max(self.ends, default=0)))


class Causes(NamedTuple):
    """size: their number. codes, times: of each row, also after the last time. cuts: as in `Timed`"""

    size: int
    codes: Array
    times: Array
    cuts: Array

    def apart(self, group: Group, parts: Sequence[Sequence[int]], ends: Sequence[int], limits: Limits
              ) -> Program[list[int]]:
        """Returns the ends at which each part of the causes may be counted, given the earlier answers."""
        def times_of(part: Sequence[int]) -> Array:
            return np.asarray(self.times[(group.rows.weights > 0) & np.isin(self.codes - 1, part)])

        cuts = self.cuts[np.array(ends, np.intp) - 1]
        kept = yield from together(
            close_cuts.apart(Ordered.of(functools.partial(times_of, part)), cuts, limits)
            for part in parts if part)
        return [end for end, cut in zip(ends, cuts, strict=True) if all(cut in each for each in kept)]


def program(groups: Sequence[Group], causes: Causes, limits: Limits, weighting: Weighting | None
            ) -> Program[Document]:
    """Returns the "parts" into which rare causes are merged, and for each group a list of their "shares"."""
    own = np.transpose([np.bincount(each.rows.causes[each.is_counted] - 1, minlength=causes.size)
                        for each in groups])
    if not (parts := (yield from limits.merged(own))):
        return {"parts": [list(range(causes.size))], "groups": [None] * len(groups)}
    last = yield from together(causes.apart(each, parts, each.ends[-1:], limits) for each in groups)
    groups = [each if end else each._replace(ends=[]) for each, end in zip(groups, last, strict=True)]
    own *= [bool(each.ends) for each in groups]
    totals, = yield Request("events by cause", [counts(merging.totals(own, parts))])
    return {"parts": parts, "groups": (yield from together(
        _of_group(group, causes, parts, total, limits, weighting)
        for group, total in zip(groups, totals.reshape(len(parts), -1).T, strict=True)))}


def _of_group(group: Group, listed: Causes, parts: merging.Parts, totals: Array, limits: Limits,
              weighting: Weighting | None) -> Program[list[Document] | None]:
    if not group.ends:
        return None
    commonest, flags = int(np.argmax(totals)), [np.isin(group.rows.causes - 1, part) for part in parts]

    def apart(part: list[int], ends: Sequence[int]) -> Program[list[int]]:
        return listed.apart(group, [part, sorted({*range(listed.size)} - {*part})], ends, limits)

    placed = yield from together(
        _placed(group, each, flags[commonest], functools.partial(apart, parts[index]), limits, weighting)
        for index, each in enumerate(flags) if index != commonest)
    if len(others := list(filter(None, placed))) < len(placed):
        return None
    found = list(zip(*_shares(group.hazards.ended, others), strict=True))
    found.insert(commonest, found.pop())
    causes = [{"events": int(total), "shares": shares.tolist(), "doubts": doubts.tolist()}
              for (shares, doubts), total in zip(found, totals, strict=True)]
    if weighting:
        variances = yield from together(weighted_curves.variances(
            functools.partial(group.hazards.incidence_influence, group.rows, np.array(cause["shares"]), own),
            [end - 1 for end in group.ends], group.hazards.incidence(np.array(cause["shares"])), weighting)
            for cause, own in zip(causes, flags, strict=True))
        causes = [cause | {"variances": own} for cause, own in zip(causes, variances, strict=True)]
    return causes


def _placed(group: Group, is_cause: Array, is_commonest: Array,
            apart: Callable[[Sequence[int]], Program[list[int]]], limits: Limits, weighting: Weighting | None
            ) -> Program[Placed | None]:
    """Estimates the events of one cause at each time, in the unit of the weights."""
    rows, is_counted, size = group.rows, group.is_counted, len(group.hazards.hazards)
    places, weights = np.searchsorted(group.ends, rows.slots[is_counted], "right"), rows.weights[is_counted]
    kinds = [each[is_counted] for each in (is_cause, is_commonest, ~is_cause)]

    def fails(ranges: Sequence[tuple[int, int]]) -> Program[Array]:
        cells = [weights[kind & (places >= start) & (places < end)] for start, end in ranges
                 for kind in kinds]
        failing = ~(yield from limits.passes(np.array(list(map(len, cells)))))
        if weighting:
            failing |= yield from weighting.guard.outweighed(map(np.square, cells))
        return np.asarray(failing.reshape(len(ranges), -1).any(axis=1))

    count = len(group.ends)
    if not (kept := list(range(1, count + 1)) if limits.is_off
            else (yield from halving.intervals(count, fails))):
        return None
    ends = yield from apart([group.ends[each - 1] for each in kept])
    if group.ends[-1] not in ends:
        return None
    slots = rows.slots[is_counted & is_cause]
    unions = yield from weighted_curves.unions(ends, slots, weights[kinds[0]], size)
    own = np.bincount(slots, minlength=size)
    if limits.is_off:
        spread = np.zeros(size)
        spread[np.subtract(ends, 1)] = unions.rows
        return Placed(spread * unions.means, np.arange(size + 1), np.zeros(size))
    found = yield from life_tables.placed(own, (yield from limits.crowded_ranges(own)), ends,
                                          unions.rows.astype(np.int64), group.size, limits)
    found.spread[ends[-1]:] = 0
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
