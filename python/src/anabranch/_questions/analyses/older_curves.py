# SPDX-License-Identifier: Apache-2.0
"""The report of survival curves of versions 1 to 5, which stored results need when they are opened."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid, curve_bounds
from anabranch._questions.analyses.curve_statistics import (
    MOST_STEPS,
    NO_TEST,
    depends_on_grid,
    estimate,
    facts_of,
    has_large_tie,
    log_rank,
    overview_of,
    with_at_risk,
)
from anabranch._questions.analyses.definition import Analysis


def report(analysis: Analysis, fit: Document, grouped_sites: Sequence[str] = ()) -> Document:
    sent = with_at_risk(fit["censored"], fit["events"])
    estimated = with_at_risk(*fit["grouping"]["spread"]) if "grouping" in fit else sent
    at_risk, events, censored = estimated
    grid, table, overview = np.array(analysis["times"]), [], []
    bounds = curve_bounds.Bounds(grid, fit) if "grouping" in fit else None
    for index, group in enumerate(fit["groups"]):
        own = sent[:, index]
        curve = _curve(grid, own, estimated[:, index], is_spread=bounds is not None)
        if bounds:
            curve = bounds.added_to(curve, index)
        table += [{"group": group, **row} for row in curve]
        overview.append(overview_of(group, int(own[0][0]), int(own[1].sum()), curve))
    test, facts, notes = log_rank(at_risk, events), [], []
    if test and analysis.version > 4 and fit["rounded"] and depends_on_grid(test, fit):
        test, notes = None, [NO_TEST]
    facts += facts_of(test)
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
    hazards, greenwood = ended / np.maximum(rows - left, 1), ended / np.maximum(rows * (rows - ended), 1)
    excess = survival - np.cumprod(1 - hazards, axis=1)
    errors = survival * np.sqrt(np.cumsum(greenwood, axis=1))
    is_biased = (excess > np.maximum(errors, coarse_grid.LEAST_ERROR)).any()
    if not (is_biased or is_delayed or has_large_tie(events)):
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
    survival, low, high = estimate(at_risk, events)
    shown = np.flatnonzero(is_shown & is_followed)
    columns = {"time": times, **dict(zip(("at_risk", "events", "censored"), sent.astype(int), strict=True)),
               "survival": survival, "low": low, "high": high}
    return [dict(zip(columns, row, strict=True))
            for row in zip(*(each[shown].tolist() for each in columns.values()), strict=True)]
