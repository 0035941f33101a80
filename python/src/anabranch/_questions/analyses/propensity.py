# SPDX-License-Identifier: Apache-2.0
"""Finds the weights of an analysis: those of a column, or those of a propensity model that it fits first."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.analyses import weighted_summaries
from anabranch._questions.analyses.definition import ATE, ATT, GLM, Analysis
from anabranch._questions.analyses.design import regressors
from anabranch._questions.analyses.fitted_rows import FittedRows
from anabranch._questions.analyses.glm import Glm
from anabranch._questions.analyses.marginal import levels_of
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.site_intercepts import OwnIntercept
from anabranch._questions.analyses.weighting import Scores, Weighting
from anabranch._questions.disclosure import heavy_rows, summaries
from anabranch._questions.disclosure.heavy_rows import HeavyRows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError, Program, Request, counts, together
from anabranch._tables.preparation import SITE

BINS = 20  # of the scores
TRIM_STEP = 1.1
COLUMNS_AT_ONCE = 100
MOST_LOG_ODDS = 60  # which keeps the weights within the limit for values


def is_needed(analysis: Analysis) -> bool:
    """A GLM takes a column of weights as it is."""
    return bool(analysis.propensity or analysis.weight_column and analysis.kind != GLM)


def memory(analysis: Analysis) -> Memory:
    """What weights and marginal means add. Both hold the regressors of all rows at once."""
    size = len(regressors(analysis)) if analysis.marginal or is_needed(analysis) else 0
    size += len(regressors(analysis.propensity_model())) if analysis.propensity else 0
    return Memory(8 * (5 * size + 40 * bool(size or is_needed(analysis))), 400 * size**2)


def require_own(analysis: Analysis, rows: Rows, limits: Limits) -> None:
    if name := analysis.weight_column:
        rows.require(name, rows[name] > 0, "positive to serve as the weights")
    elif analysis.propensity:
        Glm(analysis.propensity_model(), rows, limits).require_own()


def weighted(program: Callable[[Analysis, Rows, Limits], Program[Document]], analysis: Analysis, rows: Rows,
             limits: Limits, describes: bool = True) -> Program[Document]:
    """Runs the program on weighted rows. describes: whether the fit gets the balance and the overlap"""
    if not is_needed(analysis):
        if column := analysis.weight_column:
            yield from heavy_rows.require_no_overwhelming(column, rows[column], limits)
        return (yield from program(analysis, rows, limits))
    rows, scores, found = rows.by_cluster(analysis), None, Document()
    if analysis.propensity:
        fitted, found["model"] = yield from _fit(analysis, rows, limits)
        group, eta = analysis.propensity["treatment"], np.clip(fitted.linear(), -MOST_LOG_ODDS, MOST_LOG_ODDS)
        found["trims"] = yield from _trims(analysis.propensity, rows[group], eta, limits)
        values, scores = _weights(analysis.propensity["estimand"], rows[group], eta, found["trims"], fitted)
        guard = HeavyRows(limits, "set trim, use estimand: overlap, or exclude patients who hardly ever get "
                                  "one of the treatments")
    else:
        group, values = analysis.options.get("group"), rows[analysis["weights"]]
        guard = HeavyRows(limits, "limit the largest weights, or merge small groups")
        yield from limits.require_columns([(analysis["weights"], values)])
    unit = yield from heavy_rows.unit_of(values, limits)
    names = [f"{group} = {each}" for each in levels_of(analysis, group)] if group else ["all"]
    members = [rows[group] == index for index in range(len(names))] if group else [np.ones(len(rows), bool)]
    totals = yield from guard.group_totals([values[each] / unit for each in members], names)
    weighting = Weighting(values / unit, unit, float(sum(totals[:, 1]) / sum(totals[:, 0])), guard, scores)
    if scores:
        yield from guard.require_spread(weighting.values, fitted.design.checked({}))
    fit = yield from program(analysis, dataclasses.replace(rows, weighting=weighting), limits)
    if scores and describes:  # only now, because the program checks its columns together with these
        found["balance"], found["overlap"] = yield from _diagnostics(analysis, rows, members, eta, weighting)
    return fit | {"weighting": found | {"groups": [
        {"name": name, "rows": int(size), "weights": total * unit, "squares": squares * unit * unit}
        for name, (size, total, squares) in zip(names, totals.tolist(), strict=True)]}}


def _fit(analysis: Analysis, rows: Rows, limits: Limits) -> Program[tuple[FittedRows, Document]]:
    propensity = analysis.propensity or {}
    if len(levels_of(analysis, propensity["treatment"])) < 2:  # the groups are merged
        raise RefusalError(f"a group of {propensity['treatment']!r} would show {limits.rule}",
                           "add sites, or widen the criteria")
    model = Glm(analysis.propensity_model(), rows, limits)
    try:
        if analysis.balances_sites:
            own = OwnIntercept(model, limits)
            if (yield from limits.terms.test.any_site(np.array([len(rows) > len(own.rows)])))[0]:
                raise FitError("all rows of a site have the same treatment, so they have no counterpart "
                               f"there: leave out that site, or remove {SITE} from its terms")
            fit = yield from own.fit()
        else:
            fit = yield from model.fit()
    except FitError as problem:
        raise FitError(f"in the propensity model, {problem}") from None
    return (own if analysis.balances_sites else model).fitted, {
        key: fit[key] for key in ("names", "params", "covariance")}


def _received(treated: Array, eta: Array) -> Array:
    """Each row's probability of the treatment that it has had."""
    return np.asarray(np.exp(-np.logaddexp(0, (1 - 2 * treated) * eta)))


def _trims(propensity: Document, treated: Array, eta: Array, limits: Limits) -> Program[list[float]]:
    """The least probability that a row of each arm counts with.

    If it changed only a few weights, a second run with another one would show those rows. It is then raised.
    """
    if not (trim := propensity.get("trim")):
        return [0.0, 0.0]
    steps = [trim]
    while steps[-1] < 1:
        steps.append(float(f"{steps[-1] * TRIM_STEP:.2g}"))

    def of_arm(arm: int) -> Program[float]:
        below = np.searchsorted(np.sort(_received(treated, eta)[treated == arm]), steps)
        if not (yield from limits.is_few(below[:1]))[0]:
            return float(trim)
        return float(steps[int((yield from limits.is_few(below[:-1])).sum())])

    found = yield from together(map(of_arm, [0] if propensity["estimand"] == ATT else [0, 1]))
    return [*found, 0.0][:2]


def _weights(estimand: str, treated: Array, eta: Array, trims: list[float], fitted: FittedRows
             ) -> tuple[Array, Scores]:
    """A weight is the density of the target population, divided by the probability of the row's treatment."""
    score, received = _received(np.ones(len(eta)), eta), _received(treated, eta)
    least, slopes = np.take(trims, treated.astype(np.intp)), score - treated
    zeros = np.zeros(len(eta))
    if estimand == ATE:
        values, target, target_slopes = 1 / np.maximum(received, least), zeros + 1, zeros
    elif estimand == ATT:
        values = np.where(treated, 1,
                          np.where(received < least, 1 - least, score) / np.maximum(received, least))
        slopes, target, target_slopes = 1 - treated, treated, zeros
    else:
        values, target_slopes = _received(1 - treated, eta), 1 - 2 * score
        slopes, target = slopes + target_slopes, received * values
    return values, Scores(fitted.design.terms, slopes * (received >= least), target, target_slopes,
                          fitted.carried)


def _diagnostics(analysis: Analysis, rows: Rows, arms: list[Array], eta: Array, weighting: Weighting
                 ) -> Program[tuple[Document, list[list[list[int]]]]]:
    """Returns each column in both arms, and the end and the rows of each interval of an arm's scores."""
    limits, model = weighting.guard.limits, analysis.propensity_model()
    names = [name for name in model.columns if name != model["outcome"]]
    bins = np.minimum(_received(np.ones(len(eta)), eta) * BINS, BINS - 1).astype(np.intp)

    def histogram(arm: Array) -> Program[list[list[int]]]:
        own = np.bincount(bins[arm], minlength=BINS)
        if not (ends := (yield from limits.intervals(own))):
            return []
        total, = yield Request("counts by interval",
                               [counts(np.diff(np.append(0, np.cumsum(own))[[0, *ends]]))])
        return [[end, count] for end, count in zip(ends, total.tolist(), strict=True)]

    columns = yield from summaries.in_batches((weighted_summaries.column(
        rows[name], arms, len(analysis.categories.get(name, ())), weighting) for name in names),
                                              COLUMNS_AT_ONCE)
    return dict(zip(names, columns, strict=True)), (yield from together(map(histogram, arms)))
