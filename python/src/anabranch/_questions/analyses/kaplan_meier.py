# SPDX-License-Identifier: Apache-2.0
"""Counts events and censored rows by time and group, from which curves and the log-rank test follow."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid, grouped_times
from anabranch._questions.analyses.definition import KAPLAN_MEIER, Analysis
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError, Program, Request, counts
from anabranch._questions.totals.small_cells import is_small
from anabranch.errors import AnabranchError

MAX_CELLS = 100_000  # times × groups
GROUP_ROWS = 20
BY_TIME = "counts by time and group"
_OWN_REMEDY = "use protection.kind=masked, or have the site set privacy.min_cell, which groups its times"


def memory(analysis: Analysis) -> Memory:
    if len(analysis["times"]) * len(groups_of(analysis)) > MAX_CELLS:
        raise AnabranchError(f"the times multiplied by the groups exceed {MAX_CELLS:,}: choose fewer")
    return Memory(8 * (2 * len(analysis.columns) + 6))


def groups_of(analysis: Analysis) -> list[str]:
    return analysis.categories[analysis["group"]] if analysis["group"] else ["all"]


def follow_up(analysis: Analysis, rows: Rows) -> tuple[Array, Array]:
    """Returns each row's time and whether it ends with the event."""
    rows.require(analysis["time"], rows[analysis["time"]] >= 0, "0 or more")
    return rows[analysis["time"]], rows.indicator(analysis["event"])


def on_grid(times: Array, events: Array, grid: Array) -> tuple[Array, Array]:
    """Rounds each time up to the grid, and censors later ones at its end. Returns indices and events."""
    return np.minimum(np.searchsorted(grid, times), len(grid) - 1), events * (times <= grid[-1])


def is_grouped(analysis: Analysis, rows: Rows, limits: Limits) -> bool:
    """Whether the site groups its times. It says so in the roll call."""
    return (analysis.kind == KAPLAN_MEIER
            and bool(is_small(_cells(analysis, rows)[0], limits.min_cell or 1).any()))


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    fit = yield from count(analysis, rows, limits)
    if fit["rounded"]:
        group = rows[analysis["group"]] if analysis["group"] else np.zeros(len(rows))
        yield from coarse_grid.require_fine(np.array(analysis["times"]), fit, *follow_up(analysis, rows),
                                            group, limits)
    return fit


def _cells(analysis: Analysis, rows: Rows) -> tuple[Array, bool]:
    """Returns the counts by status, group and time, and whether any time was rounded.

    A further time has the rows that outlast the grid. Without it, they could not be told from those that
    leave during the last step, and the error at the last time would have no useful bound.
    """
    grid = np.array(analysis["times"])
    times, events = follow_up(analysis, rows)
    slots, events = on_grid(times, events, grid)
    is_rounded = bool((times < grid[slots]).any())
    slots = slots + ((times >= grid[-1]) & (events == 0))
    group = rows[analysis["group"]] if analysis["group"] else 0
    shape = 2, len(groups_of(analysis)), len(grid) + 1
    places = ((events * shape[1] + group) * shape[2] + slots).astype(np.intp)
    return np.bincount(places, minlength=int(np.prod(shape))).reshape(shape), is_rounded


def count(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    (cells, is_rounded), dropped = _cells(analysis, rows), limits.dropped(rows.dropped)
    least = limits.min_cell or 1
    if has_grouped := bool(is_small(cells, least).any()):
        cells = grouped_times.grouped(cells, least)
        if not cells.any():  # a site that adds only zeros would weaken the masks of the others
            raise RefusalError(f"{_subject(analysis, 'every')} has fewer than {least} complete rows at this "
                               "site (privacy.min_cell)", _merging(analysis) + "leave this site out")
    own = cells.sum(axis=(0, 2))
    if not limits.is_masked:
        _require_groups(analysis, own, _least_rows(limits), "at this site",
                        "leave this site out" if limits.is_by_site else _OWN_REMEDY)
    sizes, (grouping_sites,) = yield Request("the rows of each group", [counts(own), counts([has_grouped])])
    if limits.is_masked:
        _require_groups(analysis, sizes, _least_rows(limits), "at all sites together",
                        "add sites, or have this site set privacy.min_cell, which groups its times")

    parts = [dropped, cells, [is_rounded]]
    if grouping_sites:
        parts += [grouped_times.spread(cells, least) if has_grouped else grouped_times.UNIT * cells,
                  *(each * has_grouped for each in grouped_times.margins(cells, least))]
    all_dropped, total, rounded, *others = yield Request(BY_TIME, [counts(each) for each in parts])
    total = total.reshape(cells.shape)
    fit = fit_of(analysis, _folded(total), all_dropped) | {"rounded": bool(rounded[0])}
    fit["outlasting"] = total[0, :, -1].tolist()
    if grouping_sites:
        spread, below, above = (each.reshape(cells.shape) for each in others[:3])
        running = np.cumsum(total, axis=2)
        fit["grouping"] = {"sites": int(grouping_sites), "absent": others[3].tolist(),
                           "spread": (_folded(spread) / grouped_times.UNIT).tolist(),
                           "fewest": _up_to_end(running - below), "most": _up_to_end(running + above)}
    return fit


def _folded(cells: Array) -> Array:
    """Counts the rows that outlast the grid at its last time."""
    return np.concatenate([cells[..., :-2], cells[..., -2:].sum(axis=2, keepdims=True)], axis=2)


def _up_to_end(cumulative: Array) -> list[list[list[int]]]:
    """Removes the further time of `_cells`. No true event is there, so the last time has all of them."""
    return [cumulative[0, :, :-1].tolist(), np.delete(cumulative[1], -2, axis=1).tolist()]


def fit_of(analysis: Analysis, total: Array, dropped: Array) -> Document:
    if not total.any():
        raise FitError("no site has a complete row")
    censored, observed = total.tolist()
    return {"groups": groups_of(analysis), "censored": censored, "events": observed,
            "nobs": int(total.sum()), "dropped": dropped.tolist()}


def _least_rows(limits: Limits) -> int:
    """An exact curve shows each row's time and group, so a group must be too large to name a person."""
    return max(GROUP_ROWS, limits.pooled) if limits.checks_design and not limits.min_cell else 1


def _require_groups(analysis: Analysis, sizes: Array, least: int, where: str, remedy: str) -> None:
    if is_small(sizes, least).any():
        raise RefusalError(f"{_subject(analysis, 'a')} has fewer than {least} complete rows {where}, so its "
                           "curve would single them out", _merging(analysis) + remedy)


def _subject(analysis: Analysis, which: str) -> str:
    return f"{which} group of {analysis['group']!r}" if analysis["group"] else "the analysis"


def _merging(analysis: Analysis) -> str:
    return "merge groups, or " if analysis["group"] else ""
