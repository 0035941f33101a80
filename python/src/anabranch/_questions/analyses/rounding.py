# SPDX-License-Identifier: Apache-2.0
"""Estimates how much merging the times has changed a shared Cox model, from each site's exact times."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.shared_times import SharedTimes


class Baseline(NamedTuple):
    """A fitted model. x, risk: by row. The rest is by merged time.

    tied_hazard: the part of the hazard that the time's events miss on average
    means: of x, weighted by the risk
    """

    x: Array
    risk: Array
    hazard: Array
    tied_hazard: Array
    means: Array


class Merged(NamedTuple):
    """A fit on merged times, with the site's exact ones. ends: the merged times. times, events: by row"""

    model: Baseline
    shared: SharedTimes
    ends: Array
    times: Array
    events: Array

    def moved_rows(self) -> int:
        """The rows whose place among the events may differ from that on the exact times."""
        slots = self.shared.slots
        return int(np.where(self.events > 0, self.times != self.ends[slots],
                            slots != np.searchsorted(self.ends, self.times, "right") - 1).sum())

    def rows_apart(self) -> int:
        """The rows outside the largest tie of their cell, which the other sums of the fit could cancel."""
        ties, sizes = np.unique([2 * self.shared.slots + self.events, self.times], axis=1, return_counts=True)
        return int(sizes.sum() - np.maximum.reduceat(sizes, np.unique(ties[0], return_index=True)[1]).sum())

    def score_change(self, least: int) -> Array:
        """To first order, what the score would gain if each row left the risk set at its exact time.

        least: the fewest of the site's events that their ranks may set apart
        """
        (model, shared, ends, times, events), cells = self, self.shared.cells
        hazard, tied_hazard, size = model.hazard[cells], model.tied_hazard[cells], len(ends)
        # Without events to rank it by, a censored row is placed by its time.
        starts = np.maximum(ends[cells - 1], 0)
        shares = np.where(times < ends[cells], (times - starts) / np.maximum(ends[cells] - starts, 1e-300), 1)
        excess = (1 - events) * _excess_by_rank(shares, shares, hazard, tied_hazard, events)
        ranked = np.ones(len(times))
        if ranks := _ranks(cells, times, events > 0, least):
            own = np.bincount(cells, events, size)[cells]
            excess = np.where(own > 0, _excess_by_rank(*ranks, hazard, tied_hazard, events), excess)
            ranked = np.maximum(own, 1)
        # The order among other sites' events is unknown. The model expects a higher risk to end earlier.
        if 2 * events @ (times < ends[cells]) >= events.sum():
            typical = -np.log1p(-shared.events / (shared.at_risk + 0.5))
            excess += events * (1 / ranked - 1 / np.maximum(shared.events, 1)[cells]) * hazard * (
                _mean_share(typical[cells]) - _mean_share(model.risk * hazard))
        # The fit has also moved censored rows to other merged times, and so added risk to those between.
        total, excess = np.cumsum(model.hazard), excess * model.risk
        added = np.bincount(shared.slots, model.risk, size) - np.bincount(cells, model.risk, size)
        return np.asarray((excess + model.risk * (total[shared.slots] - total[cells])) @ model.x - (
            np.bincount(cells, excess, size) + np.cumsum(added[::-1])[::-1] * model.hazard) @ model.means)

    def unknown_order(self) -> float:
        """The variance that the order among other sites' events adds to the score. An event's own is 1."""
        (model, shared, ends, times, events), cells = self, self.shared.cells
        own = np.bincount(cells, events, len(ends))[cells]
        # That of a row's rank among all events of its merged time, given its rank among the site's own.
        variance = (1 - own / np.maximum(shared.events, 1)[cells]) / (6 * (own + 2 - events))
        is_inside = np.where(events > 0, times != ends[cells], times < ends[cells])
        return float(np.square(model.risk * model.hazard[cells]) @ (variance * is_inside))


def _excess_by_rank(before: Array, after: Array, hazard: Array, tied_hazard: Array, events: Array) -> Array:
    """The hazard that the fit gives each row beyond its rank.

    It accumulates as a power of the rank, with the mean that Efron's method gives it.
    """
    power = 1 + tied_hazard / np.where(hazard > 0, hazard - tied_hazard, 1)
    is_tie, width = after > before, np.where(after > before, after - before, 1)
    reached = np.where(is_tie, (after**power - before**power) / (power * width), after**(power - 1))
    return np.asarray(hazard * (1 - reached) - events * tied_hazard)


def _mean_share(hazard: Array) -> Array:
    """The share of a row's hazard at a time after which its event occurs on average, if it occurs then."""
    hazard = np.clip(hazard, 1e-4, 100)
    return np.asarray(1 / hazard - 1 / np.expm1(hazard))


def _ranks(cells: Array, times: Array, is_event: Array, least: int) -> tuple[Array, Array] | None:
    """Returns the shares of its cell's events that precede each row, without and with those of its time.

    Returns None if that would set fewer than `least` events apart from their cell's largest tie.
    """
    order = np.argsort(times[is_event], kind="stable")
    event_times, event_cells = times[is_event][order], cells[is_event][order]
    _, firsts, ties = np.unique(event_times, return_index=True, return_counts=True)
    starts = np.unique(event_cells[firsts], return_index=True)[1]
    if not len(ties) or ties.sum() - np.maximum.reduceat(ties, starts).sum() < least:
        return None
    first = np.searchsorted(event_cells, cells)
    events = np.searchsorted(event_cells, cells, "right") - first
    before, after = (np.where(events > 0, np.searchsorted(event_times, times, side) - first, 1)
                     / np.maximum(events, 1) for side in ("left", "right"))
    return np.where(is_event, before, after), after
