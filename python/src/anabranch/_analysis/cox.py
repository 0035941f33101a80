# SPDX-License-Identifier: Apache-2.0
"""Cox regression with Efron's method for ties, stratified by site or with a shared baseline hazard."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

import numpy as np

from anabranch._analysis.definition import SHARED_COX, Analysis
from anabranch._analysis.design import Design, regressors
from anabranch._analysis.disclosure import column_of
from anabranch._analysis.grouped_baseline import change_if_ungrouped, grouped
from anabranch._analysis.kaplan_meier import follow_up, on_grid
from anabranch._analysis.limits import Limits
from anabranch._analysis.merged_likelihood import MergedLikelihood
from anabranch._analysis.newton import Evaluation, newton, product, symmetric, upper
from anabranch._analysis.program import WIDE_BITS, FitError, Program, add_reals, counts
from anabranch._analysis.relations import View
from anabranch._analysis.rounding import Baseline, score_change
from anabranch._analysis.rows import Memory, Rows
from anabranch._analysis.shared_times import shared_times
from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch.errors import AnabranchError

MAX_RISK_VALUES = 200_000  # times × coefficients of a shared baseline
EVENTS_AT_ONCE = 1 << 18


def memory(analysis: Analysis) -> Memory:
    size = len(regressors(analysis)) + 1
    shared = len(analysis.options.get("times", ())) * size
    if shared > MAX_RISK_VALUES:
        raise AnabranchError(f"the times multiplied by the coefficients exceed {MAX_RISK_VALUES:,}: choose "
                             "fewer times")
    return Memory(8 * (2 * len(analysis.columns) + 6 * size + 20), 200 * size**2 + 600 * shared)


def is_grouped(analysis: Analysis, rows: Rows, limits: Limits) -> bool:
    """Whether the site groups its times for a shared baseline. It says so in the roll call."""
    if analysis.permission != SHARED_COX or analysis.version < 3:
        return False
    exact, events = on_grid(*follow_up(analysis, rows), np.array(analysis["times"]))
    return bool((grouped(exact, events, limits.own) != exact).any())


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    design, (times, events) = Design(analysis, rows, limits), follow_up(analysis, rows)
    if analysis["baseline"] == "shared":
        return (yield from _shared(analysis, design, times, events, limits))
    grid = np.unique(times) if len(times) else np.zeros(1)
    # A row that leaves before the site's first event is in no risk set.
    at_risk = np.flatnonzero(times >= times[events > 0].min(initial=np.inf))
    views = [_whole(analysis, design, times, events), View(design.terms, [], at_risk, within_sites=True)]
    (total,), = yield from design.count({analysis["event"]: events}, [counts([events.sum()])], views, views)
    yield from _standardize(analysis, design, total)
    likelihood = _PartialLikelihood(design, *on_grid(times, events, grid), len(grid), None)
    fit, _ = yield from _fit(design, likelihood.evaluate, int(total),
                             "constant within each site that has events")
    return fit


def _whole(analysis: Analysis, design: Design, times: Array, events: Array) -> View:
    return View(design.terms, [column_of(analysis["time"], times), column_of(analysis["event"], events)],
                np.arange(len(times)))


def _shared(analysis: Analysis, design: Design, times: Array, events: Array, limits: Limits
            ) -> Program[Document]:
    grid = np.array(analysis["times"])
    exact, events = on_grid(times, events, grid)
    cells = grouped(exact, events, limits.own) if analysis.version > 2 else exact
    shared = yield from shared_times(analysis, design, cells, _whole(analysis, design, times, events), events,
                                     limits)
    ties, slots = shared.merged(shared.events), np.searchsorted(shared.ends, cells)
    yield from _standardize(analysis, design, total := int(ties.sum()))
    likelihood = (MergedLikelihood(design, cells, events, shared) if shared.keeps_order
                  else _PartialLikelihood(design, slots, events, len(ties), ties))
    fit, covariance = yield from _fit(design, likelihood.evaluate, total, "constant")
    fit["times"] = grid[shared.ends].tolist()
    if analysis.version == 1:
        return fit
    is_moved, least = cells != exact, max(analysis["min_events"], limits.own)
    strict = dataclasses.replace(analysis, options=analysis.options | {"min_events": least})
    baseline = likelihood.baseline()
    changes = [score_change(baseline, shared, strict,
                            np.where(np.isin(cells, cells[is_moved]), grid[cells], times), events)]
    if is_moved.sum() >= limits.own:  # the sum would show fewer rows
        changes[0] += change_if_ungrouped(baseline, cells, exact, events)
    changes += likelihood.changes_if_coarser() if isinstance(likelihood, MergedLikelihood) else []
    scores, *sites = yield from add_reals("the effect of rounded and merged times on the score",
                                          [changes, *([is_moved.any()] if analysis.version > 2 else [])])
    fit |= {"grouped": int(sites[0])} if sites else {}
    rounding, *merging = np.abs(product(covariance, scores.T).T) / np.sqrt(covariance.diagonal())
    shifts = rounding + np.max(merging, axis=0) if merging else rounding
    return fit | {"events_by_time": ties.tolist(), "shifts": shifts.tolist()}


def _standardize(analysis: Analysis, design: Design, events: int) -> Program[None]:
    if not events:
        raise FitError(f"no complete row has the event {analysis['event']}")
    yield from design.standardize({})


def _fit(design: Design, evaluate: Callable[[Array], Program[Evaluation]], events: int, constant: str
         ) -> Program[tuple[Document, Array]]:
    """Also returns the covariance of the standardized coefficients."""
    beta, covariance, last = yield from newton(evaluate, np.zeros(len(design.names)), design.names, constant,
                                               events)
    return {"names": design.names, "params": (beta / design.deviations).tolist(),
            "covariance": (covariance / np.multiply.outer(design.deviations, design.deviations)).tolist(),
            "nobs": design.rows, "dropped": design.dropped, "events": events, "llf": -last.loss,
            "times": None}, covariance


class _PartialLikelihood:
    """pooled: the events of all sites at each time, if those are shared"""

    def __init__(self, design: Design, slots: Array, events: Array, times: int, pooled: Array | None) -> None:
        self._x, self._slots, self._events, self._times = design.matrix(slice(None)), slots, events, times
        self._state = [design.means, design.deviations, pooled]
        own = np.bincount(slots, events, times)
        self._is_shared, self._ties = pooled is not None, own.astype(np.int64) if pooled is None else pooled
        # A time's logarithms and products are not exact, so sites add them in shares instead of each
        # computing them for the shared state.
        self._share = own / np.maximum(self._ties, 1)

    def evaluate(self, beta: Array) -> Program[Evaluation]:
        x, slots, events = self._x[:, 1:], self._slots, self._events
        with np.errstate(all="ignore"):
            eta = x @ beta
            eta -= 0 if self._is_shared else eta.max(initial=-np.inf)
            risk = np.exp(eta)
            leaving, tied = self._by_time(risk), self._by_time(risk * events)
        if self._is_shared:
            leaving, tied = yield from add_reals("risk sums by time", [leaving, tied], beta, WIDE_BITS)
        with np.errstate(all="ignore"):
            at_risk = np.cumsum(leaving[::-1], axis=0, out=leaving[::-1])[::-1]
            logs, hazard, tied_hazard, plain, mixed, squared = self._efron(at_risk[:, 0], tied[:, 0])
            expected = risk * (np.cumsum(hazard)[slots] - events * tied_hazard[slots])
            at_risk, tied = at_risk[:, 1:], tied[:, 1:]
            cross = (at_risk.T * (self._share * mixed)) @ tied
            information = ((x.T * expected) @ x - (at_risk.T * (self._share * plain)) @ at_risk
                           + cross + cross.T - (tied.T * (self._share * squared)) @ tied)
            own = [self._share @ logs - events @ eta, (events - expected) @ x, upper(information)]
            if self._is_shared:
                means = (at_risk.T * plain - tied.T * mixed) / np.where(hazard > 0, hazard, 1)
                self._last = Baseline(x, risk, hazard, tied_hazard, means.T)
        loss, score, upper_half = yield from add_reals("likelihood, score and information", own,
                                                       [beta, self._state])
        return Evaluation(float(loss), score, symmetric(upper_half))

    def baseline(self) -> Baseline:
        return self._last

    def _by_time(self, weights: Array) -> Array:
        sums = np.zeros((self._times, self._x.shape[1]))
        for index, column in enumerate(self._x.T):
            sums[:, index] = np.bincount(self._slots, column * weights, self._times)
        return sums

    def _efron(self, at_risk: Array, tied: Array) -> Array:
        """For each time, sums over its events. The k-th of d has lost the fraction k/d of the tied risk."""
        sums, ends = np.zeros((6, self._times)), np.cumsum(self._ties)
        for start in range(0, int(ends[-1]), EVENTS_AT_ONCE):
            event = np.arange(start, min(start + EVENTS_AT_ONCE, ends[-1]))
            time = np.searchsorted(ends, event, "right")
            lost = 1 - (ends[time] - event) / self._ties[time]
            inverse = 1 / (at_risk[time] - lost * tied[time])
            for total, terms in zip(sums, (-np.log(inverse), inverse, lost * inverse, inverse**2,
                                           lost * inverse**2, (lost * inverse)**2), strict=True):
                total += np.bincount(time, terms, self._times)
        return sums
