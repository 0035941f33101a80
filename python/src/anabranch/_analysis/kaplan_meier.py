# SPDX-License-Identifier: Apache-2.0
"""Counts events and censored rows by time and group, from which curves and the log-rank test follow."""

from __future__ import annotations

import numpy as np

from anabranch._analysis.definition import Analysis
from anabranch._analysis.limits import Limits
from anabranch._analysis.program import FitError, Program, Request, counts
from anabranch._analysis.rows import Memory, Rows
from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch.errors import AnabranchError

MAX_CELLS = 100_000  # times × groups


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


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    grid, groups = np.array(analysis["times"]), groups_of(analysis)
    times, events = follow_up(analysis, rows)
    slots, events = on_grid(times, events, grid)
    group = rows[analysis["group"]] if analysis["group"] else 0
    shape = 2, len(groups), len(grid)
    cells = np.bincount(((events * len(groups) + group) * len(grid) + slots).astype(np.intp),
                        minlength=int(np.prod(shape)))
    limits.require_stated_cells(cells, "a time and group")
    is_rounded = [counts([(times < grid[slots]).any()])] if analysis.version > 1 else []
    dropped, total, *rounded = yield Request(
        "counts by time and group", [counts(limits.dropped(rows.dropped)), counts(cells), *is_rounded])
    if not total.any():
        raise FitError("no site has a complete row")
    censored, observed = total.reshape(shape).tolist()
    return {"groups": groups, "censored": censored, "events": observed, "nobs": int(total.sum()),
            "dropped": dropped.tolist(), **({"rounded": bool(rounded[0][0])} if rounded else {})}
