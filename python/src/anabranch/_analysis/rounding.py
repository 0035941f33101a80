# SPDX-License-Identifier: Apache-2.0
"""Estimates how much the grid of times has changed a shared Cox model, from each site's exact times."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array


class Baseline(NamedTuple):
    """A fitted model. x, risk: by row. The rest is by time of the grid.

    tied_hazard: the part of the hazard that the time's events miss on average
    means: of x, weighted by the risk
    """

    x: Array
    risk: Array
    hazard: Array
    tied_hazard: Array
    means: Array


def score_change(model: Baseline, cells: Array, times: Array, events: Array, least: int) -> Array:
    """To first order, what the score would gain if each row left the risk set at its exact time.

    The site's own events rank the rows within a time of the grid. The hazard accumulates as a power of that
    rank, with the mean that Efron's method gives it.
    """
    ranks = _ranks(cells, times, events > 0, least)
    if ranks is None:
        return np.zeros(model.x.shape[1])
    (before, after), hazard, tied_hazard = ranks, model.hazard[cells], model.tied_hazard[cells]
    power = 1 + tied_hazard / np.where(hazard > 0, hazard - tied_hazard, 1)
    is_tie, width = after > before, np.where(after > before, after - before, 1)
    reached = np.where(is_tie, (after**power - before**power) / (power * width), after**(power - 1))
    excess = model.risk * (hazard * (1 - reached) - events * tied_hazard)
    return np.asarray(excess @ model.x - np.bincount(cells, excess, len(model.means)) @ model.means)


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
