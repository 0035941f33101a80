# SPDX-License-Identifier: Apache-2.0
"""The report of survival curves: their table, their medians, the log-rank test, and what is absent."""

from __future__ import annotations

import collections
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import curve_summaries, older_curves
from anabranch._questions.analyses.curve_statistics import (
    HALF,
    MOST_STEPS,
    NO_TEST,
    chi_squared,
    depends_on_grid,
    estimate,
    facts_of,
    is_close,
    log_rank,
    overview_of,
    with_at_risk,
    with_interval,
)
from anabranch._questions.analyses.definition import Analysis
from anabranch._tables.preparation import SITE

MOST_STRETCHES = 4  # that a text lists


def report(analysis: Analysis, fit: Document, grouped_sites: Sequence[str] = ()) -> Document:
    if analysis.version < 6:
        return older_curves.report(analysis, fit, grouped_sites)
    grid, estimated = np.array(analysis["times"]), with_at_risk(fit["censored"], fit["events"])
    table, overview, facts, until_horizon = [], [], [], []
    for index, (group, counts) in enumerate(zip(fit["groups"], fit["counts"], strict=True)):
        last = min(counts["shown"][-1][1], len(grid)) if counts["shown"] else 0
        values, margins = np.array(estimate(*estimated[:2, index, :last])), fit["margins"][index]
        if "weighted" in fit:
            values, margins, shown = _weighted(fit["weighted"][index], estimated[:2, index, :last], margins,
                                               counts["shown"])
            counts = counts | {"shown": shown}
        curve = _life_table(grid, counts, values, margins, fit["is_exact"])
        if "weighted" in fit and not fit["is_exact"]:  # the weights are known only for unions of intervals
            ends = {grid[min(end, len(grid)) - 1] for end, _ in counts["events"]
                    if end - 1 in (fit["weighted"][index] or {}).get("times", ())}
            curve = [row | {"interpolated": row["survival"] is not None and row["time"] not in ends}
                     for row in curve]
        if analysis.causes:
            curve = curve_summaries.with_incidences(analysis, fit, index, curve, np.array(margins))
        if horizon := analysis.options.get("restricted_mean"):
            place = max(int(np.searchsorted(grid, horizon, "right")) - 1, 0)
            has_ended = fit["is_exact"] and values.size and not values[0, -1]
            is_known = has_ended or _flags(counts["shown"], len(grid))[place]
            until_horizon.append(np.array(margins) if is_known else None)
        table += [{"group": group, **row} for row in curve]
        has_all = counts["censored"] or not counts["rows"]
        events = sum(count for _, count in counts["events"]) if has_all else None
        overview.append(overview_of(group, counts["rows"], events, curve))
        if not fit["is_exact"] and any(start or end < len(grid) for start, end in counts["shown"][:1]):
            facts.append([f"times with a value ({group})", _stretches(grid, counts["shown"])])
    if facts:
        facts.append(["other times", "too few rows are at risk, or the curve could be too far from "
                      "the exact one"])
    if not fit["is_exact"]:
        facts.insert(0, ["counts", "by interval, within which the curve is interpolated"])
        facts.insert(1, ["medians", "approximate; empty if not reached, or if the curve has no value there"])
    if fit["rounded"]:
        facts.append(["times", f"rounded up to the grid, so up to {np.diff(grid, prepend=0).max():g} later"])
    test, notes = (_across_sites(fit, estimated) if analysis["group"] == SITE and not analysis.causes
                   else _within_sites(fit))
    strata = [["strata of the test", "the sites"]] if test and analysis["group"] != SITE else []
    if "weighted" in fit:
        strata += [["form of the test", "the robust score test of a weighted Cox model"]] * bool(test)
        facts.append(["at_risk, events, censored", "numbers of rows, without weights"])
    found: Document = {
        "table": table, "overview": overview, "logrank": test, "facts": facts_of(test) + strata + facts,
        "notes": notes, "title": f"Kaplan-Meier estimate of {analysis.modeled} by {analysis['time']}"}
    if analysis.causes:
        found["title"] = f"Cumulative incidence of {analysis['event']} by {analysis['time']}"
        found["facts"].append(["survival, events and medians", "of all causes together"])
        found["incidence"] = list(curve_summaries.last_incidences(analysis, fit, table))
    if until_horizon:
        found["restricted_means"] = curve_summaries.restricted_means(analysis, fit, until_horizon)
        found["notes"] += [f"there is no restricted mean of {group!r}, whose curve has no value at that "
                           "time: choose an earlier one"
                           for group, own in zip(fit["groups"], until_horizon, strict=True)
                           if own is None]
    found["at_risk"] = curve_summaries.at_risk(analysis["times"], fit)
    return found


def _weighted(own: Document | None, unweighted: Array, margins: Sequence[float],
              shown: Sequence[Sequence[int]]
              ) -> tuple[Array, Array, list[list[int]]]:
    """Returns the curve with its interval, its margins, and the stretches of times that have a value."""
    if not own or not (last := min(own["last"], unweighted.shape[1])):
        return np.zeros((3, 0)), np.zeros(0), []
    (rows, events), at_risk, ended = unweighted[:, :last], np.array(own["at_risk"]), np.array(own["events"])
    shares = ended / np.where(at_risk > 0, at_risk, 1)
    hazards = np.minimum(shares, 1)
    variance = np.interp(np.cumsum(hazards), np.append(0, np.cumsum(hazards)[own["times"]]),
                         [0, *own["variances"]])[:last]
    curve = np.array(with_interval(np.cumprod(1 - hazards[:last]), variance, events))
    # A misplaced row moves the curve by its weight, and so does the unknown order of unequal weights.
    step = np.append(1, curve[0, :-1]) / at_risk[:last]
    unweighted_step = np.cumprod(np.append(1, 1 - events / rows))[:-1] / rows
    censored_doubt, event_doubt = np.sqrt(own["doubts"])[:, :last]
    misplaced = margins[:last] * step * own["weight"][:last] / unweighted_step
    doubt_before = np.append(0, censored_doubt[:-1])
    by_censoring = curve[0] * np.cumsum(hazards[:last] / at_risk[:last] * doubt_before)
    margin = np.linalg.norm([misplaced, step * event_doubt, by_censoring], axis=0)
    has_value = _flags(shown, last) & is_close(margin, curve[0] * np.sqrt(variance))
    edges = np.flatnonzero(np.diff(has_value, prepend=False, append=False))
    return curve, margin, edges.reshape(-1, 2).tolist()


def _flags(stretches: Sequence[Sequence[int]], times: int) -> Array:
    found = np.zeros(times, bool)
    for start, end in stretches:
        found[start:end] = True
    return found


def _within_sites(fit: Document) -> tuple[Document | None, list[str]]:
    """Groups that are never at risk beside each other at one site cannot be compared, and have no df."""
    if "logrank" not in fit:
        return None, []
    if sums := fit["logrank"]:
        values, vectors = np.linalg.eigh(sums["variance"])
        if (kept := values > 1e-10 * max(values[-1], 1e-3)).any():
            statistic = (np.square(np.array(sums["excess"]) @ vectors[:, kept]) / values[kept]).sum()
            return chi_squared(float(statistic), int(kept.sum())), []
    return None, ["there is no log-rank test, because it compares the groups within each site, and too few "
                  "events occur there while two groups are at risk"]


def _across_sites(fit: Document, estimated: Array) -> tuple[Document | None, list[str]]:
    """A test between sites needs the pooled counts at every time, and must not use estimates of them."""
    if "weighted" in fit:
        return None, ["there is no log-rank test between the weighted sites: compare the curves' intervals"]
    if not fit["is_exact"]:
        return None, ["there is no log-rank test between sites, because it needs exact counts at every time: "
                      "compare the curves' intervals"]
    test = log_rank(*estimated[:2])
    return (None, [NO_TEST]) if test and fit["rounded"] and depends_on_grid(test, fit) else (test, [])


def _stretches(grid: Array, shown: Sequence[Sequence[int]]) -> str:
    texts = [f"{grid[start]:g}" + f" to {grid[min(end, len(grid)) - 1]:g}" * (end - start > 1)
             for start, end in shown if start < len(grid)]
    return ", ".join(texts if len(texts) <= MOST_STRETCHES else [*texts[:2], "…", *texts[-2:]])


def _counted(times: int, counts: Document, is_exact: bool) -> dict[int, Document]:
    """A count is in the row at which its interval ends. The number at risk is known in the row after that."""
    rows: dict[int, Document] = collections.defaultdict(dict)
    for status in "events", "censored":
        for end, count in counts[status]:
            own = rows[min(end, times) - 1]
            own[status] = own.get(status, 0) + count
    left, start, at_risk = counts["rows"], 0, {} if is_exact else {0: counts["rows"]}
    for at, own in sorted(rows.items()):
        at_risk.setdefault(at if is_exact else start, left)
        left -= own["events"] + own.get("censored", 0)
        start = at + 1 if "censored" in own else start
    for at, count in at_risk.items() if counts["rows"] else ():
        rows[at]["at_risk"] = count
    return dict(rows)


def _life_table(grid: Array, counts: Document, curve: Array, margins: Array, is_exact: bool
                ) -> list[Document]:
    """Each row's curve holds until the next row, so a row without a value begins each gap."""
    rows, has_value = _counted(len(grid), counts, is_exact), np.append(_flags(counts["shown"], len(grid)),
                                                                       False)
    last = int(np.flatnonzero(has_value).max(initial=-1)) + 1
    curve = curve[:, :last]
    if last and not is_exact:
        widths = np.hypot(curve[1:] - curve[0], margins[:last])
        curve[1:] = np.clip(curve[0] + [[-1], [1]] * widths, 0, 1)
        steps = np.ceil((1 - curve[0]) / max(1 - curve[0, -1], 1e-12) * MOST_STEPS)
        changes = np.diff([steps, *(curve <= HALF)], prepend=0).any(axis=0) & has_value[:last]
        edges = np.flatnonzero(np.diff(has_value, prepend=not has_value[0]))
        ends = edges[~has_value[edges] & (edges > 0)] - 1
        rows = {at: {} for at in np.concatenate([np.flatnonzero(changes), edges, ends]).tolist()} | rows
    return [{"time": float(grid[at]), **dict.fromkeys(("at_risk", "events", "censored")), **own,
             **dict(zip(("survival", "low", "high"), curve[:, at].tolist() if has_value[at] else [None] * 3,
                        strict=True)),
             **({} if is_exact else {"interpolated": bool(has_value[at]) and "events" not in own})}
            for at, own in sorted(rows.items()) if at < len(grid)]
