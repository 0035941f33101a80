# SPDX-License-Identifier: Apache-2.0
"""Cox regression with Efron's method for ties, stratified by site or with a shared baseline hazard."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import penalized, strata
from anabranch._questions.analyses.curve_statistics import LARGE_SHARE
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import Design, regressors
from anabranch._questions.analyses.glm import require_many_clusters
from anabranch._questions.analyses.kaplan_meier import follow_up, in_source_unit, on_grid
from anabranch._questions.analyses.merged_likelihood import MergedLikelihood
from anabranch._questions.analyses.newton import Evaluation, newton, product
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.shared_likelihood import SharedLikelihood
from anabranch._questions.analyses.shared_times import merged_times, recorded_times, require_own_end
from anabranch._questions.disclosure.close_cuts import up_to
from anabranch._questions.disclosure.hidden_products import HiddenProducts
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.disclosure.time_intervals import Timed
from anabranch._questions.totals.program import FitError, Program, Request, counts, together
from anabranch.errors import AnabranchError

MAX_RISK_VALUES = 200_000  # times × coefficients of a shared baseline
LARGEST_SHIFT = 0.5  # in standard errors
MARGIN = 1.5  # the error that a correction leaves, as a multiple of it
DEVIATIONS = 2  # of the part of a shift that no site can compute


def memory(analysis: Analysis) -> Memory:
    size = len(regressors(analysis)) + 1
    shared = len(analysis.options.get("times", ())) * size
    if shared > MAX_RISK_VALUES:
        raise AnabranchError(f"the times multiplied by the coefficients exceed {MAX_RISK_VALUES:,}: choose "
                             "fewer times")
    width = size + strata.count_of(analysis)  # in the check of the design
    copies = 6 + sum(more for key,
                     more in (("strata", 1), ("entry", 2), ("errors", 5)) if key in analysis.options)
    copies += 2 * analysis.folds
    return Memory(8 * (2 * len(analysis.columns) + copies * size + 20), 400 * width**2 + 2000 * shared)


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    design = Design(analysis, rows, limits)
    if analysis["baseline"] == "shared":
        return (yield from _shared(analysis, design, rows, limits))
    times, events = follow_up(analysis, rows)
    own, whole = strata.Strata(analysis, rows, times, events), _whole(analysis, design, times, events)
    if entry := analysis.options.get("entry"):
        whole = whole._replace(responses=[*whole.responses, column_of(entry, rows[entry])])
    groups = own.at_risk()
    responses, views = {analysis["event"]: events}, [whole, View(
        [*design.terms, *own.indicators()], [], np.sort(np.concatenate(groups)), within_sites=True)]
    yield from design.count(responses, views)
    folds = yield from penalized.require_folds(analysis.folds, rows,
                                               functools.partial(design.require_part, responses, views))
    require_many_clusters(analysis, design.clusters, len(design.names))
    (total,), = yield Request("the number of events", [counts([events.sum()])])
    require_events(analysis, int(total))
    yield from design.standardize({}, None if own.weights is None else own.weights.__getitem__, groups)
    if "penalty" in analysis.options:
        return (yield from _penalized(analysis, design, rows, folds, own.weights)) | {"events": int(total)}
    return (yield from with_tests(design, own, *(yield from fit_strata(analysis, design, own, int(total)))))


def _penalized(analysis: Analysis, design: Design, rows: Rows, folds: list[Array], weights: Array | None
               ) -> Program[Document]:
    def terms_of(flags: Array | None) -> penalized.Terms:
        part = rows if flags is None else Rows({name: each[flags] for name, each in rows.columns.items()})
        own = strata.Strata(analysis, part, *follow_up(analysis, part))
        own.weights = weights if weights is None or flags is None else weights[flags]
        own.begin(design)
        return own.terms

    beta, found = yield from penalized.fit(analysis["penalty"], design, terms_of, folds,
                                           np.zeros(len(design.names)), weights=weights)
    return found | {"names": design.names, "params": (beta / design.deviations).tolist(), "nobs": design.rows}


def fit_strata(analysis: Analysis, design: Design, own: strata.Strata, events: int
               ) -> Program[tuple[Document, Array, Array]]:
    own.begin(design)
    where = "stratum" if "strata" in analysis.options else "site"
    return (yield from solve(design, own.evaluate, events, f"constant within each {where} that has events"))


def with_tests(design: Design, own: strata.Strata, fit: Document, beta: Array, covariance: Array
               ) -> Program[Document]:
    tests, covariance = yield from own.diagnostics(beta, covariance, fit["events"])
    return fit | tests | {"covariance": unscaled(design, covariance), "clusters": design.clusters or None}


def _whole(analysis: Analysis, design: Design, times: Array, events: Array) -> View:
    return View(design.terms, [column_of(analysis["time"], times), column_of(analysis["event"], events)],
                np.arange(len(times)))


def _shared(analysis: Analysis, design: Design, rows: Rows, limits: Limits) -> Program[Document]:
    """Fits the model on the recorded times if their sums pass, and otherwise on merged ones."""
    grid, (times, events) = np.array(analysis["times"], float), follow_up(analysis, rows)
    timed = Timed.of(up_to(in_source_unit(analysis, grid)), in_source_unit(analysis, times), events > 0)
    times, events = np.minimum(times, grid[-1]), on_grid(times, events, grid)[1]
    design.require_own({analysis["event"]: events}, [_whole(analysis, design, times, events)])
    require_events(analysis, not (yield from limits.is_below(np.array([events.sum()]), 1))[0])
    # No sum has the times themselves, so the check of all sites leaves them out.
    view = View(design.terms, [column_of(analysis["event"], events)], np.arange(len(times)))
    yield from design.count({analysis["event"]: events}, [view])
    yield from require_own_end(timed, limits)
    choice = grid, times, events, analysis["min_events"], limits
    both: list[Program[Any]] = [recorded_times(*choice), HiddenProducts.agreed(limits.terms.test)]
    found, products = yield from together(both)
    if found:
        ends, ties = found
        x = yield from _standardized(design, view, (events > 0) | (times >= grid[ends[0]]), limits)
        efron = SharedLikelihood(x, np.searchsorted(grid[ends], times, "right"), events, np.append(0, ties),
                                 products)
        fit, _ = yield from _by_time(design, efron, grid[ends], ties)
        return fit | {"shifts": [0.0] * len(design.names)}
    merged = yield from merged_times(*choice, timed)
    first = grid[np.argmax(np.cumsum(merged.spread[1]) >= 1)]
    x = yield from _standardized(design, view, (events > 0) | (times >= first), limits)
    likelihood = MergedLikelihood(x, grid, times, events, merged, products)
    fit, covariance = yield from _by_time(design, likelihood, grid[merged.ends], merged.events)
    drift, variance = yield from together([likelihood.drift(), likelihood.scatter(covariance, limits.pooled)])
    # The correction for the drift is linear, so it falls short in a wide merged time.
    step, errors = product(covariance, drift), np.sqrt(covariance.diagonal())
    shifts = (MARGIN * np.abs(step) + DEVIATIONS * np.sqrt(variance)) / errors
    fit |= {"params": (fit["params"] + step / design.deviations).tolist(), "shifts": shifts.tolist()}
    if causes := coarseness(fit | {"times": grid, "events_by_time": merged.spread[1]}, LARGEST_SHIFT):
        raise too_coarse(causes)
    return fit


def _standardized(design: Design, view: View, has_weight: Array, limits: Limits) -> Program[Array]:
    """Rows that leave before the first event hide nobody, so the others must pass the checks without them."""
    if not (yield from limits.is_below(np.array([(~has_weight).sum()]), 1))[0]:
        limits.require_own_design(summed := view._replace(rows=np.flatnonzero(has_weight)))
        yield from design.require_pooled(summed)
    yield from design.standardize({}, lambda part: 1.0 * has_weight[part])
    return design.matrix(slice(None))


def _by_time(design: Design, likelihood: MergedLikelihood | SharedLikelihood, times: Array, ties: Array
             ) -> Program[tuple[Document, Array]]:
    evaluate = functools.partial(likelihood.evaluate, state=[design.means, design.deviations, ties])
    fit, _, covariance = yield from solve(design, evaluate, int(ties.sum()), "constant")
    return fit | {"times": times.tolist(), "events_by_time": ties.tolist()}, covariance


def too_coarse(causes: list[str]) -> FitError:
    return FitError(f"the times are too coarse for a shared baseline: {', and '.join(causes)}. Choose finer "
                    "times, lower min_events if the sites permit it, or use baseline: stratified, which "
                    "needs no grid")


def coarseness(fit: Document, limit: float = 0.25) -> list[str]:
    """The reasons to think that a shared baseline's coefficients differ from those on the exact times.

    limit: up to version 5, the shifts had no margin for their unknown part, and so had a lower one
    """
    fullest, moved = int(np.argmax(fit["events_by_time"])), int(np.argmax(fit["shifts"]))
    share, shift = fit["events_by_time"][fullest] / fit["events"], fit["shifts"][moved]
    causes = []
    if share > LARGE_SHARE:
        causes.append(f"the time {fit['times'][fullest]:g} has {share:.0%} of the events, so the hazard "
                      "ratios may differ from those on the exact times")
    if not shift <= limit:
        causes.append(f"rounding and merging the times may have moved {fit['names'][moved]} by about "
                      f"{shift:.1f} standard errors")
    return causes


def require_events(analysis: Analysis, events: int) -> None:
    if not events:
        raise FitError(f"no complete row has the event {analysis['event']}")


def solve(design: Design, evaluate: Callable[[Array], Program[Evaluation]], events: int, constant: str
          ) -> Program[tuple[Document, Array, Array]]:
    """Also returns the standardized coefficients and their covariance."""
    beta, covariance, last = yield from newton(evaluate, np.zeros(len(design.names)), design.names, constant,
                                               events)
    return {"names": design.names, "params": (beta / design.deviations).tolist(),
            "covariance": unscaled(design, covariance),
            "nobs": design.rows, "events": events, "llf": -last.loss,
            "times": None}, beta, covariance


def unscaled(design: Design, covariance: Array) -> list[list[float]]:
    return list((covariance / np.multiply.outer(design.deviations, design.deviations)).tolist())
