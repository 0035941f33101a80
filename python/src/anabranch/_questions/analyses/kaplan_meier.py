# SPDX-License-Identifier: Apache-2.0
"""The sums of Kaplan-Meier curves, and those of the log-rank test, which is stratified by site."""

from __future__ import annotations

import functools

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.table_one import groups_of
from anabranch._questions.disclosure.life_tables import life_table
from anabranch._questions.disclosure.limits import Limits, listed
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals, together
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.tables import CHUNK_CELLS
from anabranch.errors import AnabranchError

MAX_CELLS = 100_000  # times × groups


def memory(analysis: Analysis) -> Memory:
    if len(analysis["times"]) * len(groups_of(analysis)) > MAX_CELLS:
        raise AnabranchError(f"the times multiplied by the groups exceed {MAX_CELLS:,}: choose fewer")
    return Memory(8 * (2 * len(analysis.columns) + 6))


def follow_up(analysis: Analysis, rows: Rows) -> tuple[Array, Array]:
    """Returns each row's time and whether it ends with the event."""
    rows.require(analysis["time"], rows[analysis["time"]] >= 0, "0 or more")
    return rows[analysis["time"]], rows.indicator(analysis["event"])


def on_grid(times: Array, events: Array, grid: Array) -> tuple[Array, Array]:
    """Rounds each time up to the grid, and censors later ones at its end. Returns indices and events."""
    return np.minimum(np.searchsorted(grid, times), len(grid) - 1), events * (times <= grid[-1])


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    """The fit's "censored" and "events" are estimates for each time, and its "counts" are exact."""
    grid, names = np.array(analysis["times"]), groups_of(analysis)
    times, observed = follow_up(analysis, rows)
    slots, events = on_grid(times, observed, grid)
    is_rounded = np.array([(times < grid[slots]).any()])
    group = rows[analysis["group"]].astype(np.intp) if analysis["group"] else np.zeros(len(rows), np.intp)
    # A further time has the rows that outlast the grid. Without it, they could not be told from those that
    # leave during the last step, and the error at the last time would have no useful bound.
    places = (group * 2 + events.astype(np.intp)) * (len(grid)
                                                     + 1) + slots + (times >= grid[-1]) * (events == 0)
    cells = np.bincount(places, minlength=len(names) * 2 * (len(grid) + 1)).reshape(len(names), 2, -1)
    rounded, = yield from limits.terms.test.any_site(is_rounded)
    tables = yield from together(life_table(each, limits) for each in cells)
    spread = np.stack([each.spread for each in tables], axis=1)
    fit: Document = dict(zip(("censored", "events"), folded(spread).tolist(), strict=True)) | {
        "groups": names, "nobs": sum(each.rows for each in tables), "rounded": bool(rounded),
        "is_exact": limits.is_off,
        "outlasting": spread[0, :, -1].tolist(), "counts": [each.counts for each in tables], "notes": []}
    if rounded:
        yield from coarse_grid.require_fine(
            grid, fit, functools.partial(_leaving_early, grid, times, observed > 0, group, limits))
    if hidden := [name
                  for name, each in zip(names, tables, strict=True) if each.rows and not each.counts["last"]]:
        subject = f"curve of {listed(hidden)}, and no log-rank test" if names[1:] else "curve"
        fit["notes"].append(f"there is no {subject}, because the counts would show {limits.rule}")
    elif names[1:]:
        fit["logrank"] = yield from _log_rank(times, events > 0, group, len(names), limits)
    return fit


def folded(cells: Array) -> Array:
    """Counts the rows that outlast the grid at its last time."""
    return np.concatenate([cells[..., :-2], cells[..., -2:].sum(axis=2, keepdims=True)], axis=2)


def _log_rank(times: Array, is_event: Array, group: Array, size: int, limits: Limits
              ) -> Program[Document | None]:
    """Sums each group's observed less expected events within the sites, and their covariance."""
    ordered = [(np.sort(times[group == each]), np.sort(times[is_event & (group == each)]))
               for each in range(size)]
    excess, variance, compared = np.zeros(size), np.zeros((size, size)), 0
    distinct, step = np.unique(times[is_event]), CHUNK_CELLS // size + 1
    for start in range(0, len(distinct), step):
        at = distinct[start:start + step]
        at_risk = np.array([len(own) - np.searchsorted(own, at) for own, _ in ordered])
        events = np.array([np.searchsorted(own, at, "right") - np.searchsorted(own, at)
                           for _, own in ordered])
        more = log_rank_terms(at_risk, events)
        excess, variance = excess + more[0], variance + more[1]
        compared += int(events[:, (at_risk > 0).sum(axis=0) > 1].sum())
    if not (yield from limits.passes(np.array([compared]), if_empty=False))[0]:
        return None
    totals = yield from add_reals("observed less expected events, and their covariance", [excess, variance])
    return {"excess": totals[0].tolist(), "variance": totals[1].tolist()}


def log_rank_terms(at_risk: Array, events: Array) -> tuple[Array, Array]:
    """Takes counts by group and time. Returns the observed less expected events, and their covariance."""
    rows, ended = np.where(at_risk.any(axis=0), at_risk.sum(axis=0), 1), events.sum(axis=0)
    share, weight = at_risk / rows, ended * (rows - ended) / np.maximum(rows - 1, 1)
    return (events - share * ended).sum(axis=1), np.diag(share @ weight) - (share * weight) @ share.T


def _leaving_early(grid: Array, times: Array, is_event: Array, group: Array, limits: Limits, step: int,
                   early: Array) -> Program[Array]:
    """Of the rows in the last step, estimates by group those that may leave before one of its events.

    Many studies follow all patients equally long. A site tells that time only if enough rows share it.
    """
    in_step = np.searchsorted(grid, times) == step
    times, is_event, group = times[in_step], is_event[in_step], group[in_step]
    end = times.max(initial=0)
    tells = np.count_nonzero(~is_event & (times == end)) >= max(limits.pooled, limits.own, DEFAULT_MIN_CELL)
    (sites, ends), = yield from add_reals("the end of the follow-up", [[tells, tells * end]], bits=WIDE_BITS)
    if not sites:
        return early
    low, high = ends / sites * (1 - 1e-12), ends / sites * (1 + 1e-12)  # the mean of equal times is rounded
    if (yield from limits.terms.test.any_site(np.array([(times[is_event] > high).any()])))[0]:
        return early
    own = np.bincount(group[~is_event & (times < low)], minlength=len(early))
    return np.asarray(np.minimum(early, (yield from limits.rough(own, int(early.max())))))
