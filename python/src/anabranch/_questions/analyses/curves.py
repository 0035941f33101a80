# SPDX-License-Identifier: Apache-2.0
"""Kaplan-Meier curves, their medians and the log-rank test, from the pooled counts by time and group."""

from __future__ import annotations

import collections
from collections.abc import Mapping, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid, curve_bounds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.distributions import LEAST_P, chi2_tail, critical_value
from anabranch._questions.analyses.kaplan_meier import log_rank_terms
from anabranch._tables.preparation import SITE

LARGE_SHARE = 0.2  # of the events, at one time
LEAST_TIES = 10  # with fewer, chance outweighs the effect of a grid
LARGE_CHANGE, LARGE_PART = 0.5, 0.1  # of the log-rank test's z statistic: in itself, and relative to it
NO_TEST = ("there is no log-rank test, because rounding the times up to this grid can have changed it: "
           "choose finer times, or compare the groups with a Cox regression")
MOST_STEPS = 1000  # of a curve of grouped times, besides those at its counts


def report(analysis: Analysis, fit: Document, grouped_sites: Sequence[str] = ()) -> Document:
    if "counts" in fit:
        return _of_intervals(analysis, fit)
    sent = _with_at_risk(fit["censored"], fit["events"])
    estimated = _with_at_risk(*fit["grouping"]["spread"]) if "grouping" in fit else sent
    at_risk, events, censored = estimated
    grid, table, overview = np.array(analysis["times"]), [], []
    bounds = curve_bounds.Bounds(grid, fit) if "grouping" in fit else None
    for index, group in enumerate(fit["groups"]):
        own = sent[:, index]
        curve = _curve(grid, own, estimated[:, index], is_spread=bounds is not None)
        if bounds:
            curve = bounds.added_to(curve, index)
        table += [{"group": group, **row} for row in curve]
        overview.append(_overview(group, int(own[0][0]), int(own[1].sum()), curve))
    test, facts, notes = _log_rank(at_risk, events), [], []
    if test and analysis.version > 4 and fit["rounded"] and _depends_on_grid(test, fit):
        test, notes = None, [NO_TEST]
    facts += _test_facts(test)
    if fit.get("rounded", True):  # version 1 does not tell whether any time was off the grid
        steps = dict(zip(analysis["times"], np.diff(analysis["times"], prepend=0).tolist(), strict=True))
        step = f"{max(steps.values()):g}"
        facts.append(["times", f"rounded up to the grid, so up to {step} later"])
        if analysis.version < 5:  # later versions have no result on a coarse grid
            is_delayed = any(_is_delayed(each, steps) for each in overview)
            notes = _coarse_grid(step, at_risk, events, censored, is_delayed)
    found = {"table": table, "overview": overview, "logrank": test, "facts": facts, "notes": notes,
             "title": f"Kaplan-Meier estimate of {analysis.modeled} by {analysis['time']}"}
    if bounds:
        found |= {"grouped_sites": list(grouped_sites), "bounds": bounds.by_group,
                  "facts": facts + bounds.facts(), "notes": bounds.notes(grouped_sites, bool(test)) + notes}
    return found


def _of_intervals(analysis: Analysis, fit: Document) -> Document:
    grid, estimated = np.array(analysis["times"]), _with_at_risk(fit["censored"], fit["events"])
    table, overview, notes = [], [], []
    for index, (group, counts) in enumerate(zip(fit["groups"], fit["counts"], strict=True)):
        curve = _life_table(grid, counts, estimated[:, index])
        table += [{"group": group, **row} for row in curve]
        events = sum(count
                     for _, count in counts["events"]) if counts["censored"] or not counts["rows"] else None
        overview.append(_overview(group, counts["rows"], events, curve))
    sums, facts = fit.get("logrank"), []
    test = sums and _chi_squared(np.array(sums["excess"]), np.array(sums["variance"]))
    if test:
        facts += [*_test_facts(test), ["strata of the test", "the sites"]]
    elif analysis["group"] == SITE and fit["is_exact"] and not fit["rounded"]:
        facts += _test_facts(test := _log_rank(*estimated[:2]))
    elif "logrank" in fit:
        notes.append("there is no log-rank test, because it compares the groups within each site, and too "
                     "few sites have events while two groups are at risk")
    if fit["rounded"]:
        facts.append(["times", f"rounded up to the grid, so up to {np.diff(grid, prepend=0).max():g} later"])
    if not fit["is_exact"]:
        facts.append(["counts", "by interval, between whose ends the curve is interpolated"])
    return {"table": table, "overview": overview, "logrank": test, "facts": facts, "notes": notes,
            "title": f"Kaplan-Meier estimate of {analysis.modeled} by {analysis['time']}"}


def _life_table(grid: Array, counts: Document, estimated: Array) -> list[Document]:
    """A count is that of the interval which ends at its time. The number at risk is that at its start."""
    rows: dict[int, Document] = collections.defaultdict(dict)
    for status in "events", "censored":
        for end, count in counts[status]:
            own = rows[min(end, len(grid)) - 1]
            own[status] = own.get(status, 0) + count
    left: int | None = counts["rows"]
    remaining = counts["rows"]
    for _, own in sorted(rows.items()):
        own["at_risk"], remaining = left, remaining - own["events"] - own.get("censored", 0)
        left = remaining if "censored" in own else None
    last = min(counts["last"], len(grid))
    falls = np.flatnonzero(estimated[1, :last] > 0)
    shown = sorted({*rows, *falls[::-(-len(falls) // MOST_STEPS) or 1].tolist(), *[last - 1] * bool(last)})
    curve = np.array(_estimate(*estimated[:2, :last])).T.tolist()
    return [{"time": float(grid[at]), **dict.fromkeys(("at_risk", "events", "censored")), **rows.get(at, {}),
             **dict(zip(("survival", "low", "high"), curve[at] if at < last else [None] * 3, strict=True))}
            for at in shown]


def _overview(group: str, rows: int, events: int | None, curve: Sequence[Document]) -> Document:
    last = next((row for row in reversed(curve) if row["survival"] is not None), {})
    return {"group": group, "rows": rows, "events": events, "median": median(curve),
            "median low": median(curve, "low"), "median high": median(curve, "high"),
            **{f"last {key}": last.get(key) for key in ("time", "survival", "low", "high")}}


def _test_facts(test: Document | None) -> list[list[str]]:
    if not test:
        return []
    pvalue = f"= {test['pvalue']:.4g}" if test["pvalue"] else f"< {LEAST_P:g}"
    return [["log-rank test", f"chi2 {test['statistic']:.4g} with {test['df']} df, p {pvalue}"]]


def _with_at_risk(censored: Sequence[Sequence[float]], events: Sequence[Sequence[float]]) -> Array:
    """Returns the rows at risk, the events and the censored rows, each by group and time."""
    leaving = np.array([events, censored], float)
    return np.array([np.cumsum(leaving.sum(axis=0)[:, ::-1], axis=1)[:, ::-1], *leaving])


def median(curve: Sequence[Document], column: str = "survival") -> float | None:
    """With the column "low" or "high", a limit of Brookmeyer and Crowley's 95% interval."""
    # The product may be a rounding error above an exact half.
    return next((row["time"] for row in curve if row[column] is not None and row[column] <= 0.5 + 1e-12),
                None)


def _has_large_tie(events: Array) -> bool:
    return bool(events.sum(axis=0).max() >= max(LEAST_TIES, LARGE_SHARE * events.sum()))


def _depends_on_grid(test: Document, fit: Document) -> bool:
    """Whether the order of the rows within the steps, which the counts do not show, matters to the test."""
    pooled = coarse_grid.Counts.of(fit)
    fewest = pooled.fewest_at_risk()
    expected = fewest * (pooled.events.sum(axis=0) / np.where(fewest.any(axis=0), fewest.sum(axis=0), 1))
    # A test of the events that the opposite order expects measures how far that order moves the statistic.
    change = (_log_rank(pooled.at_risk, expected) or {"statistic": 0})["statistic"]
    return _has_large_tie(pooled.events) or change > max(LARGE_CHANGE**2, LARGE_PART**2 * test["statistic"])


def _is_delayed(group: Document, steps: Mapping[float, float]) -> bool:
    """Whether the step before the median is over a tenth of it, and over about one standard error."""
    middle, low, high = (group[key] for key in ("median", "median low", "median high"))
    return middle is not None and steps[middle] > max(middle / 10, ((high or 2 * middle - low) - low) / 4)


def _coarse_grid(step: str, at_risk: Array, events: Array, censored: Array, is_delayed: bool) -> list[str]:
    """The curves assume that a time's censored rows outlast its events. The opposite order bounds the error.

    That gives no useful bound at a curve's last time, at which all remaining rows are censored.
    """
    rows, ended, left = at_risk[:, :-1], events[:, :-1], censored[:, :-1] * (at_risk[:, 1:] > 0)
    survival = np.cumprod(1 - ended / np.maximum(rows, 1), axis=1)
    excess = survival - np.cumprod(1 - ended / np.maximum(rows - left, 1), axis=1)
    errors = survival * np.sqrt(np.cumsum(ended / np.maximum(rows * (rows - ended), 1), axis=1))
    is_biased = (excess > np.maximum(errors, coarse_grid.LEAST_ERROR)).any()
    if not (is_biased or is_delayed or _has_large_tie(events)):
        return []
    bound = np.ceil(1000 * excess.max(initial=0)) / 1000
    raised = f", and can have raised the survival before the last time by up to {bound:.3f}" if bound else ""
    share = events.sum(axis=0).max() / events.sum()
    return [f"the grid of times is coarse: one time has {share:.0%} of the events. Rounding up "
            f"can have delayed a median and its interval by up to {step}{raised}: choose finer times"]


def _curve(times: Array, sent: Array, estimated: Array, is_spread: bool) -> list[Document]:
    is_followed, is_shown = sent[0] > 0, sent[1] + sent[2] > 0
    if is_spread:  # the curve also falls between the counts
        is_shown[::-(-len(times) // MOST_STEPS)] = True
    at_risk, events, _ = estimated[:, is_followed]
    survival, low, high = _estimate(at_risk, events)
    shown = np.flatnonzero(is_shown & is_followed)
    columns = {"time": times, **dict(zip(("at_risk", "events", "censored"), sent.astype(int), strict=True)),
               "survival": survival, "low": low, "high": high}
    return [dict(zip(columns, row, strict=True))
            for row in zip(*(each[shown].tolist() for each in columns.values()), strict=True)]


def _estimate(at_risk: Array, events: Array) -> tuple[Array, Array, Array]:
    """The curve and its interval, which uses Greenwood's variance on the log-log scale."""
    survival = np.cumprod(1 - events / at_risk)
    with np.errstate(all="ignore"):
        spread = np.sqrt(np.cumsum(events / (at_risk * (at_risk - events)))) / -np.log(survival)
        # A fraction of an event would give an interval that reaches 0.
        spread = np.where(np.cumsum(events) < 1, np.minimum(spread, 1), spread)
        low, high = (np.where(survival % 1 > 0, survival ** np.exp(sign * critical_value(0.05) * spread),
                              survival) for sign in (1, -1))
    return survival, low, high


def _log_rank(at_risk: Array, events: Array) -> Document | None:
    return _chi_squared(*log_rank_terms(at_risk, events))


def _chi_squared(excess: Array, variance: Array) -> Document | None:
    """Only the groups that are ever at risk beside another one count, and each such set has one df less."""
    values, vectors = np.linalg.eigh(variance)
    if not (kept := values > 1e-10 * max(values[-1], 1e-3)).any():
        return None
    statistic = float((np.square(excess @ vectors[:, kept]) / values[kept]).sum())
    return {"statistic": statistic, "df": int(kept.sum()), "pvalue": chi2_tail(statistic, int(kept.sum()))}
