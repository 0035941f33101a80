# SPDX-License-Identifier: Apache-2.0
"""Divides the events of a group's life table among their causes.

The commonest cause gets what the others leave. Each other one is counted in unions of the table's intervals,
in which it, the commonest cause, and all the rest pass.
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
from anabranch._questions.disclosure import halving, life_tables, merging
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


def program(groups: Sequence[Group], causes: int, limits: Limits, weighting: Weighting | None
            ) -> Program[Document]:
    """Returns the "parts" into which rare causes are merged, and for each group a list of their "shares"."""
    own = np.transpose([np.bincount(each.rows.causes[each.is_counted] - 1, minlength=causes)
                        for each in groups])
    if not (parts := (yield from limits.merged(own))):
        return {"parts": [list(range(causes))], "groups": [None] * len(groups)}
    totals, = yield Request("events by cause", [counts(merging.totals(own, parts))])
    return {"parts": parts, "groups": (yield from together(
        _of_group(group, [np.isin(group.rows.causes - 1, part) for part in parts], total, limits, weighting)
        for group, total in zip(groups, totals.reshape(len(parts), -1).T, strict=True)))}


def _of_group(group: Group, flags: Sequence[Array], totals: Array, limits: Limits, weighting: Weighting | None
              ) -> Program[list[Document] | None]:
    """flags: the rows of each cause"""
    if not group.ends:
        return None
    commonest = int(np.argmax(totals))
    placed = yield from together(_placed(group, each, flags[commonest], limits, weighting)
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


def _placed(group: Group, is_cause: Array, is_commonest: Array, limits: Limits, weighting: Weighting | None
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
    ends, slots = [group.ends[each - 1] for each in kept], rows.slots[is_counted & is_cause]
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
