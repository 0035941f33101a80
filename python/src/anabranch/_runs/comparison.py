# SPDX-License-Identifier: Apache-2.0
"""Tables of runs and their rounds, as lists of dicts."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

from anabranch._runs.run import Run
from anabranch.errors import AnabranchError

SCORES = "heldOutAuc", "heldOutAccuracy", "heldOutScore", "heldOutLoss", "accuracy", "loss"
Row = dict[str, Any]


def metrics_of(report: Row) -> dict[str, float]:
    """JSON has no numbers that are not finite, so reports hold those as text."""
    return {name: value for name, value in report["metrics"].items()
            if isinstance(value, (int, float)) and math.isfinite(value)}


def rounds(run: Run) -> list[Row]:
    """One row for each round. A site's metric never replaces one of the fixed columns."""
    rows = []
    for report in run.reports():
        fixed = {"round": report["round"], "outcome": report["outcome"], "version": report["modelVersion"],
                 "uploaded_bytes": report["traffic"]["payloadBytes"], "epsilon": report.get("epsilon")}
        rows.append(fixed | {f"metrics.{name}" if name in fixed else name: value
                             for name, value in metrics_of(report).items()})
    return rows


def newest(rows: Sequence[Row]) -> Row:
    """The last value in each column of `rounds`."""
    return {name: value for row in rows for name, value in row.items()}


def compare(runs: Sequence[Run], metrics: Sequence[str]) -> list[Row]:
    facts = [{"code": run.code, "from": run.start_from, "sites": ",".join(run.sites),
              **run.effective_settings} for run in runs]
    # Keys that only follow from others, as those of a preset do, would repeat the same difference.
    keys = ["code", "from", "sites", *sorted({key for run in runs for key in run.settings})]
    differing = [key for key in keys if len({each.get(key) for each in facts}) > 1]
    histories = [rounds(run) for run in runs]
    reported = {name for history in histories for name, value in newest(history).items() if value is not None}
    if unknown := set(metrics) - reported:
        raise AnabranchError(f"none of the runs has the metric {min(unknown)!r}. They have "
                             f"{', '.join(sorted(reported)) or 'no rounds'}")
    shown = metrics or [name for name in (*SCORES, "epsilon") if name in reported]
    table = []
    for run, own, history in zip(runs, facts, histories, strict=True):
        last = newest(history)
        table.append({
            "run": run.id, "app": run.app, "state": run.state, **{key: own.get(key) for key in differing},
            "rounds": sum(row["outcome"] == "COMPLETED" for row in history),
            **{name: last.get(name) for name in shown}, "best_version": run.best_version,
            "uploaded_bytes": sum(row["uploaded_bytes"] for row in history)})
    return table
