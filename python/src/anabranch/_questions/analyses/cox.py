# SPDX-License-Identifier: Apache-2.0
"""Cox regression with Efron's method for ties, stratified by site or with a shared baseline hazard."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import strata
from anabranch._questions.analyses.curves import LARGE_SHARE
from anabranch._questions.analyses.definition import SHARED_COX, Analysis
from anabranch._questions.analyses.design import Design, regressors
from anabranch._questions.analyses.disclosure import column_of
from anabranch._questions.analyses.glm import require_many_clusters
from anabranch._questions.analyses.grouped_baseline import change_if_ungrouped, grouped
from anabranch._questions.analyses.kaplan_meier import follow_up, on_grid
from anabranch._questions.analyses.merged_likelihood import MergedLikelihood
from anabranch._questions.analyses.newton import Evaluation, newton, product
from anabranch._questions.analyses.partial_likelihood import PartialLikelihood
from anabranch._questions.analyses.relations import View
from anabranch._questions.analyses.rounding import score_change
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.shared_times import SharedTimes, shared_times
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError, Program, Request, add_reals, counts
from anabranch.errors import AnabranchError

MAX_RISK_VALUES = 200_000  # times × coefficients of a shared baseline
LARGE_SHIFT = 0.25  # in standard errors; the true shift can be twice its estimate
SHIFTS = "the effect of rounded and merged times on the score"


def memory(analysis: Analysis) -> Memory:
    size = len(regressors(analysis)) + 1
    shared = len(analysis.options.get("times", ())) * size
    if shared > MAX_RISK_VALUES:
        raise AnabranchError(f"the times multiplied by the coefficients exceed {MAX_RISK_VALUES:,}: choose "
                             "fewer times")
    width = size + strata.count_of(analysis)  # in the check of the design
    copies = 6 + sum(more for key,
                     more in (("strata", 1), ("entry", 2), ("errors", 5)) if key in analysis.options)
    return Memory(8 * (2 * len(analysis.columns) + copies * size + 20), 400 * width**2 + 600 * shared)


def is_grouped(analysis: Analysis, rows: Rows, limits: Limits) -> bool:
    """Whether the site groups its times for a shared baseline. It says so in the roll call."""
    if analysis.permission != SHARED_COX:
        return False
    exact, events = on_grid(*follow_up(analysis, rows), np.array(analysis["times"]))
    return bool((grouped(exact, events, limits.own) != exact).any())


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis["baseline"] == "shared":
        return (yield from _shared_if_fine(analysis, rows, limits))
    design, own, events, clusters = yield from count_strata(analysis, rows, limits)
    require_many_clusters(analysis, clusters, len(design.names))
    fit, beta, covariance = yield from fit_strata(analysis, design, own, events)
    tests, covariance = yield from own.diagnostics(beta, covariance, events)
    return fit | tests | {"covariance": unscaled(design, covariance), "clusters": clusters or None}


def count_strata(analysis: Analysis, rows: Rows, limits: Limits
                 ) -> Program[tuple[Design, strata.Strata, int, int]]:
    """Checks the design. Also returns the events and the clusters of all sites."""
    cluster = analysis.options.get("cluster")
    sizes = np.unique(rows[cluster] if cluster else [], return_counts=True)[1]
    design, (times, events) = Design(analysis, rows, limits, sizes), follow_up(analysis, rows)
    own, whole = strata.Strata(analysis, rows, times, events), _whole(analysis, design, times, events)
    if entry := analysis.options.get("entry"):
        whole = whole._replace(responses=[*whole.responses, column_of(entry, rows[entry])])
    views = [whole, View([*design.terms, *own.indicators()], [], own.at_risk(), within_sites=True)]
    (total, *clusters), = yield from design.count(
        {analysis["event"]: events}, [counts([events.sum(), *[len(sizes)] * bool(cluster)])], views, views)
    if clusters:
        if clusters[0] < 2:
            raise FitError(f"clustered errors need two clusters in {cluster}")
        design.check.require_clusters(int(clusters[0]))
    return design, own, int(total), int(sum(clusters))


def fit_strata(analysis: Analysis, design: Design, own: strata.Strata, events: int
               ) -> Program[tuple[Document, Array, Array]]:
    yield from _standardize(analysis, design, events)
    own.begin(design)
    where = "stratum" if "strata" in analysis.options else "site"
    return (yield from _fit(design, own.evaluate, events, f"constant within each {where} that has events"))


def _whole(analysis: Analysis, design: Design, times: Array, events: Array) -> View:
    return View(design.terms, [column_of(analysis["time"], times), column_of(analysis["event"], events)],
                np.arange(len(times)))


def fit_shared(analysis: Analysis, design: Design, shared: SharedTimes, cells: Array, events: Array
               ) -> Program[tuple[Document, Array, MergedLikelihood | PartialLikelihood]]:
    """Also returns the covariance of the standardized coefficients. cells: each row's index in the grid"""
    ties, slots = shared.merged(shared.events), np.searchsorted(shared.ends, cells)
    yield from _standardize(analysis, design, total := int(ties.sum()))
    likelihood = (MergedLikelihood(design, cells, events, shared) if shared.keeps_order
                  else PartialLikelihood(design.matrix(slice(None)), slots, events, len(ties), ties))
    evaluate = (likelihood.evaluate if isinstance(likelihood, MergedLikelihood) else
                functools.partial(likelihood.evaluate, state=[design.means, design.deviations, ties]))
    fit, _, covariance = yield from _fit(design, evaluate, total, "constant")
    return fit | {"times": np.array(analysis["times"])[shared.ends].tolist()}, covariance, likelihood


def shared_baseline(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    """Also estimates how far the grid has moved each coefficient."""
    design, (times, events) = Design(analysis, rows, limits), follow_up(analysis, rows)
    exact, events = on_grid(times, events, np.array(analysis["times"]))
    cells = grouped(exact, events, limits.own)
    shared = yield from shared_times(analysis, design, cells, _whole(analysis, design, times, events), events,
                                     limits)
    fit, covariance, likelihood = yield from fit_shared(analysis, design, shared, cells, events)
    is_moved, least = cells != exact, max(analysis["min_events"], limits.own)
    strict = dataclasses.replace(analysis, options=analysis.options | {"min_events": least})
    baseline = likelihood.baseline()
    stays = ~is_moved  # a moved row has no rank within its new time, but the other rows there do
    changes = [score_change(baseline._replace(x=baseline.x[stays], risk=baseline.risk[stays]), shared, strict,
                            times[stays], events[stays])]
    if is_moved.sum() >= limits.own:  # the sum would show fewer rows
        changes[0] += change_if_ungrouped(baseline, cells, exact, events)
    changes += likelihood.changes_if_coarser() if isinstance(likelihood, MergedLikelihood) else []
    scores, sites = yield from add_reals(SHIFTS, [changes, is_moved.any()])
    rounding, *merging = np.abs(product(covariance, scores.T).T) / np.sqrt(covariance.diagonal())
    shifts = rounding + np.max(merging, axis=0) if merging else rounding
    return fit | {"grouped": int(sites), "events_by_time": shared.merged(shared.events).tolist(),
                  "shifts": shifts.tolist()}


def _shared_if_fine(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    fit = yield from shared_baseline(analysis, rows, limits)
    if causes := coarseness(fit):
        grid, (times, events) = np.array(analysis["times"]), follow_up(analysis, rows)
        (rounding_sites,), = yield Request("whether the site has rounded a time",
                                           [counts([(times < grid[on_grid(times, events, grid)[0]]).any()])])
        if rounding_sites or fit["grouped"] or len(fit["times"]) < len(grid):
            raise FitError(f"the times are too coarse for a shared baseline: {', and '.join(causes)}. Choose "
                           "finer times, lower min_events if the sites permit it, or use baseline: "
                           "stratified, which needs no grid")
    return fit


def coarseness(fit: Document) -> list[str]:
    """The reasons to think that a shared baseline's coefficients differ from those on the exact times."""
    fullest, moved = int(np.argmax(fit["events_by_time"])), int(np.argmax(fit["shifts"]))
    share, shift = fit["events_by_time"][fullest] / fit["events"], fit["shifts"][moved]
    causes = []
    if share > LARGE_SHARE:
        causes.append(f"the time {fit['times'][fullest]:g} has {share:.0%} of the events, so the hazard "
                      "ratios may differ from those on the exact times")
    if not shift <= LARGE_SHIFT:
        causes.append(f"rounding and merging the times may have moved {fit['names'][moved]} by about "
                      f"{shift:.1f} standard errors")
    return causes


def _standardize(analysis: Analysis, design: Design, events: int) -> Program[None]:
    if not events:
        raise FitError(f"no complete row has the event {analysis['event']}")
    yield from design.standardize({})


def _fit(design: Design, evaluate: Callable[[Array], Program[Evaluation]], events: int, constant: str
         ) -> Program[tuple[Document, Array, Array]]:
    """Also returns the standardized coefficients and their covariance."""
    beta, covariance, last = yield from newton(evaluate, np.zeros(len(design.names)), design.names, constant,
                                               events)
    return {"names": design.names, "params": (beta / design.deviations).tolist(),
            "covariance": unscaled(design, covariance),
            "nobs": design.rows, "dropped": design.dropped, "events": events, "llf": -last.loss,
            "times": None}, beta, covariance


def unscaled(design: Design, covariance: Array) -> list[list[float]]:
    return list((covariance / np.multiply.outer(design.deviations, design.deviations)).tolist())
