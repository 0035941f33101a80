# SPDX-License-Identifier: Apache-2.0
"""Generalized linear models with classical, robust or clustered standard errors."""

from __future__ import annotations

import functools
import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import marginal
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import Design, Weights, regressors, scales
from anabranch._questions.analyses.families import Family, Fit, logarithm
from anabranch._questions.analyses.fitted_rows import FittedRows, products
from anabranch._questions.analyses.newton import (
    Evaluation,
    Singular,
    inverse,
    newton,
    product,
    symmetric,
    upper,
)
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.totals.program import WIDE_BITS, FitError, Program, add_reals

MAX_OFFSET = 60  # whose exponential is within the limit for values
NEAR = 1e-2  # a squared distance from the maximum, in standard errors
PERFECT_FIT = 1e-12  # a dispersion below which only rounding errors are left
# With fewer clusters, a test at the 5% level rejects about 10% or more of the true hypotheses.
FEWEST_CLUSTERS, FEWEST_FOR_T = 20, 6


def memory(analysis: Analysis) -> Memory:
    return Memory(8 * (2 * len(analysis.columns) + 12 + 2 * ("weights" in analysis.options) + analysis.folds),
                  300 * (1 + analysis.folds) * len(regressors(analysis)) ** 2)


def outcome_of(analysis: Analysis, rows: Rows) -> Array:
    name, family = analysis["outcome"], analysis["family"]
    if Family.of(analysis).is_count:
        rows.require(name, rows[name] >= 0,
                     f"0 or more for the {family.replace('poisson', 'Poisson')} family")
    elif family == "gamma":
        rows.require(name, rows[name] > 0, "positive for the gamma family")
    return rows.indicator(name) if family == "binomial" else rows[name]


def require_many_clusters(analysis: Analysis, clusters: int, coefficients: int) -> None:
    """Clustered errors are estimated from one score for each cluster, and are too small if there are few."""
    has_t_tests = analysis.options.get("family") == "gaussian"
    least = max(FEWEST_FOR_T if has_t_tests else FEWEST_CLUSTERS, coefficients + 1)
    if 0 < clusters < least:
        raise FitError(f"clustered errors of this model need {least} clusters, and {analysis['cluster']} has "
                       f"{clusters}, so they would be too small: add sites, or remove cluster and adjust for "
                       "that column as a categorical term")


class Sums(NamedTuple):
    """A site's part of one evaluation. meat: the products of the scores, or the expected information"""

    deviance: float
    pearson: float
    score: Array
    information: Array
    meat: Array


class Glm:
    """y, offset, weights: of the site's rows, as they are fitted"""

    design_class = Design

    def __init__(self, analysis: Analysis, rows: Rows, limits: Limits) -> None:
        rows = rows.by_cluster(analysis)
        self._analysis, self._rows, self._limits = analysis, rows, limits
        marginal.require_own(analysis, rows)
        self.family, self.y = analysis["family"], outcome_of(analysis, rows)
        self.offset = rows[analysis["offset"]] if analysis["offset"] else np.zeros(len(rows))
        if analysis["offset"] and self.family != "gaussian":
            rows.require(analysis["offset"], np.abs(self.offset) <= MAX_OFFSET,
                         "a logarithm to serve as the offset, such as that of the exposure")
        self.weights: Array | None = None  # with the pooled mean 1, so that tolerances suit any scale
        self._mean_weight = self.mean = self._exposure = 1.0
        if rows.weighting:
            self.weights = rows.weighting.values
        elif weights := analysis.weight_column:
            rows.require(weights, rows[weights] > 0, "positive to serve as the weights")
            self.weights = rows[weights]
        self._clusters = rows[analysis["cluster"]] if analysis["cluster"] else None
        self.design = self.design_class(analysis, rows, limits)
        self._outcome_scale = 0.0, 1.0  # the center and unit of the linear predictor
        self._y_unit = 1.0  # of a continuous outcome with another link
        self._has_dispersion = self.family in ("gaussian", "gamma")
        self.distribution = Family.of(analysis)
        self.has_expected_information = (analysis["errors"] == "classical"
                                         and not self.distribution.is_canonical)

    @property
    def view(self) -> View:
        """What the sums are computed from."""
        outcome, others = self._analysis["outcome"], (self._analysis["offset"], self._analysis.weight_column)
        return View([*self.design.terms, *(column_of(name, self._rows[name]) for name in others if name)],
                    [column_of(outcome, self._rows[outcome])], np.arange(len(self._rows)))

    def weights_of(self, part: Array | slice) -> Array:
        return np.ones(len(self.y[part])) if self.weights is None else self.weights[part]

    def require_own(self) -> None:
        self.design.require_own({self._analysis["outcome"]: self.y}, [self.view])

    def fit(self) -> Program[Document]:
        return (yield from self.solve((yield from self.prepare())))

    def prepare(self) -> Program[Array]:
        """Takes all sums before Newton's method, and returns its start."""
        yield from self.count()
        yield from self.standardize(self.weights_of)
        start = yield from self._start()
        yield from self.scale_weights()
        return start

    def solve(self, start: Array) -> Program[Document]:
        names, unscale = ["Intercept", *self.design.names], self.unscaling()
        if not self.distribution.is_concave:
            start = yield from self._approached(start, names)
        beta, bread, last = yield from newton(lambda at: self.add_up(self.sums(at), at), start, names)
        self.fitted = self.at(beta, bread)
        return {"names": names, "params": self.params(beta).tolist(),
                **self.measures(bread, last, unscale, len(names)),
                **(yield from self._from_influence(self.fitted, unscale, len(names)))}

    def _approached(self, start: Array, names: Sequence[str]) -> Program[Array]:
        """Fisher's scoring, until the observed information can take over."""
        def evaluate(beta: Array) -> Program[Evaluation]:
            return self.add_up(self.sums(beta, is_expected=True), beta)

        return (yield from newton(evaluate, start, names, tolerance=NEAR))[0]

    @property
    def outcome_unit(self) -> float:
        return self._outcome_scale[1]

    def unscaling(self) -> Array:
        """The matrix that turns standardized coefficients into those of the columns."""
        design, unit = self.design, self.outcome_unit
        unscale = np.diag(np.append(1, 1 / design.deviations)) * unit
        unscale[0, 1:] = -design.means / design.deviations * unit
        return unscale

    def params(self, beta: Array) -> Array:
        params = product(self.unscaling(), beta)
        params[0] += self._outcome_scale[0]
        return params

    def slopes(self, fitted: FittedRows, last: Evaluation, intercepts: int) -> Program[Document]:
        """The result of a fit from which the intercepts were eliminated."""
        names, unscale = self.design.names, np.diag(self._outcome_scale[1] / self.design.deviations)
        return {"names": names, "params": product(unscale, fitted.beta).tolist(), "intercepts": intercepts,
                **self.measures(fitted.bread, last, unscale, len(names) + intercepts),
                **(yield from self._from_influence(fitted, unscale, len(names) + intercepts))}

    def at(self, beta: Array, bread: Array, intercept: float | None = None) -> FittedRows:
        def derivatives(eta: Array) -> tuple[Array, Array]:
            fit, weights = self.distribution.fit(self.y, eta), self.weights_of(slice(None))
            return fit.score * weights, fit.curvature * weights

        return FittedRows(self.design, beta, bread, self.offset, derivatives, intercept)

    def _from_influence(self, fitted: FittedRows, unscale: Array, coefficients: int) -> Program[Document]:
        """The marginal means, and with a propensity model a covariance that allows for its fit."""
        if not self._analysis.marginal:
            return {}
        scores = self._rows.weighting.scores if self._rows.weighting else None
        means = yield from marginal.means(self._analysis, self._rows, fitted,
                                          scores.target if scores else self.weights_of(slice(None)),
                                          self._outcome_scale)
        influence, size = means.of_fit + means.of_target, len(means.values)
        if scores:
            own = fitted.influence()
            slopes = np.hstack([means.of_fit, own]) * scores.weight_slopes[:, None]
            slopes[:, :size] += means.of_target * scores.target_slopes[:, None]
            influence = np.hstack([influence, own]) + (yield from scores.carried(slopes))
        half, = yield from add_reals("products of the influences",
                                     [upper(products(influence, self._clusters))],
                                     bits=WIDE_BITS)
        covariance = symmetric(half) * self._small_sample(coefficients)
        found = {"marginal": {"params": means.values.tolist(),
                              "covariance": covariance[:size, :size].tolist()}}
        return found | ({"covariance": product(product(unscale, covariance[size:, size:]),
                                               unscale.T).tolist()}
                        if scores else {})

    def _small_sample(self, coefficients: int) -> float:
        clusters, rows = self.design.clusters, self.design.rows
        return clusters / (clusters - 1) * (rows - 1) / (rows - coefficients) if clusters else 1.0

    def measures(self, bread: Array, last: Evaluation, unscale: Array, coefficients: int) -> Document:
        design, weight = self.design, self._mean_weight
        unit = self.outcome_unit * self._y_unit if self.family == "gaussian" else 1.0
        (pearson, constants), *matrices = last.more
        residual_df = design.rows - coefficients
        dispersion = float(pearson) / residual_df if self._has_dispersion else 1.0
        if self._analysis["errors"] == "classical":
            covariance = (inverse(symmetric(matrices[0])) if matrices else bread) * (
                dispersion if self._has_dispersion else 1 / weight)
        else:
            covariance = (product(product(bread, symmetric(matrices[0])), bread)
                          * self._small_sample(coefficients))
        return {"nobs": design.rows,
                "covariance": product(product(unscale, covariance), unscale.T).tolist(),
                "deviance": 2 * last.loss * unit * unit * weight,
                "pearson_chi2": float(pearson) * unit * unit * weight,
                "scale": dispersion * unit * unit * (weight if self._has_dispersion else 1),
                "constant": float(constants), "clusters": design.clusters or None, "mean": self.mean}

    def count(self) -> Program[None]:
        """Checks the design."""
        yield from self.design.count({self._analysis["outcome"]: self.y}, [self.view])
        self.require_many(self.design.clusters)
        yield from marginal.require_cells(self._analysis, self._rows, self._limits)

    def require_many(self, clusters: int) -> None:
        require_many_clusters(self._analysis, clusters, len(self.design.names) + 1)

    def standardize(self, weights: Weights, groups: Sequence[Array] | None = None) -> Program[None]:
        """weights, groups: as in `Design.require_low_leverage`"""
        name = self._analysis["outcome"]
        if self.distribution.is_linear:
            (center, unit), = yield from self.design.standardize({name: self.y - self.offset}, weights,
                                                                 groups)
            self.y, self.offset = (self.y - self.offset - center) / unit, np.zeros(len(self.y))
            self._outcome_scale, self.mean = (center, unit), center
            return
        (self.mean, _), (self._exposure, _) = yield from self.design.standardize(
            {name: self.y, "the offset": np.exp(self.offset)}, weights, groups)
        if self.family == "gaussian" and not self.mean > 0:
            raise FitError(f"the log link needs a positive mean of {name}: use the default link")
        if not 0 < self.mean < (1 if self.family == "binomial" else math.inf):
            raise FitError(f"{name} is {self.mean:g} in all complete rows, so there is nothing to fit")
        if self._has_dispersion and not self.distribution.is_usual:  # so that the sums suit any unit
            self._y_unit, self.y = self.mean, self.y / self.mean
            self._outcome_scale = {"log": (logarithm(self.mean), 1.0), "identity": (0.0, self.mean),
                                   "inverse": (0.0, 1 / self.mean)}[self.distribution.link]

    def scale_weights(self) -> Program[None]:
        if self.weights is not None:
            (self._mean_weight, _), = yield from scales(iter([("the weights", self.weights)]),
                                                        self.design.rows)
            self.weights = self.weights / self._mean_weight

    def _start(self) -> Program[Array]:
        """Returns the coefficients of the model without terms, or for counts a better guess."""
        start = np.zeros(len(self.design.names) + 1)
        if self.distribution.is_linear:
            return start
        start[0] = self.distribution.start(self.mean / self._y_unit, self._exposure)
        is_loglinear = self.distribution.is_count and self.distribution.link == "log"
        return (yield from self._fit_logarithms(start)) if is_loglinear else start

    def _fit_logarithms(self, null: Array) -> Program[Array]:
        """The usual first step of IRLS. From the null model, Newton's method overshoots at a large count."""
        moments, information = np.zeros(len(null)), np.zeros((len(null), len(null)))
        for part in self.design.chunks():
            x, y, offset = self.design.matrix(part), self.y[part], self.offset[part]
            mean = (y + np.exp(null[0] + offset)) / 2
            moments += (mean * (np.log(mean) - offset) + y - mean) @ x
            information += (x.T * mean) @ x
        moments, upper_half = yield from add_reals(
            "score and information at the smoothed counts", [moments, upper(information)],
            [null, self.design.means, self.design.deviations])
        try:
            return product(inverse(symmetric(upper_half)), moments)
        except Singular:  # Newton's method names the terms
            return null

    @functools.cached_property
    def _constant(self) -> float:
        """The sum over the outcome that the log-likelihood needs beside the deviance."""
        weights = self._rows[name] if (name := self._analysis.weight_column) else None
        if self.family == "gamma":
            return float(np.log(self._rows[self._analysis["outcome"]]).sum())
        if self.family != "poisson":
            return 0.0 if weights is None or self.family == "binomial" else float(np.log(weights).sum()) / 2
        values, places = np.unique(self.y[self.y > 0], return_inverse=True)
        times = np.bincount(places, None if weights is None else weights[self.y > 0])
        return math.fsum(count * (y * math.log(y) - y - math.lgamma(y + 1))
                         for y, count in zip(values, times, strict=True))

    def sums(self, beta: Array, origin: Array | None = None, is_expected: bool = False) -> Sums:
        """origin: is subtracted from each row of the standardized regressors. is_expected: the information"""
        size, errors = len(beta), self._analysis["errors"]
        deviance = pearson = 0.0
        score, information, meat, unfinished = (
            np.zeros(size), np.zeros((size, size)), np.zeros((size, size)), np.zeros(size))
        with np.errstate(all="ignore"):
            for part in self.design.chunks():
                x, weights = self.design.matrix(part), self.weights_of(part)
                x -= 0 if origin is None else origin
                eta = x @ beta + self.offset[part]
                fit = self.distribution.fit(self.y[part], eta)
                if is_expected:
                    fit = fit._replace(curvature=np.asarray(self.distribution.expected(eta)))
                fit = Fit(*(each * weights for each in fit))
                deviance, pearson = deviance + fit.deviance.sum(), pearson + fit.pearson.sum()
                score += fit.score @ x
                information += (x.T * fit.curvature) @ x
                if errors != "classical":
                    x, unfinished = self._by_cluster(x * fit.score[:, None], part, unfinished)
                    meat += x.T @ x
                elif self.has_expected_information:
                    meat += (x.T * (weights * self.distribution.expected(eta))) @ x
        return Sums(deviance, pearson, score, information, meat)

    def add_up(self, own: Sums, beta: Array) -> Program[Evaluation]:
        has_meat = self._analysis["errors"] != "classical" or self.has_expected_information
        total, score, upper_half, *more = yield from add_reals(
            "deviance, score and information",
            [own.deviance, own.score, upper(own.information), [own.pearson, self._constant],
             *[upper(own.meat)] * has_meat],
            [beta, self.design.means, self.design.deviations, self._outcome_scale])
        dispersion = max(float(total) / self.design.rows, PERFECT_FIT) if self._has_dispersion else 1
        return Evaluation(float(total) / 2, score, symmetric(upper_half), more, dispersion)

    def _by_cluster(self, scores: Array, part: slice, unfinished: Array) -> tuple[Array, Array]:
        """Returns the scores of the clusters that end in this chunk, and that of one that goes on."""
        if self._clusters is None:
            return scores, unfinished
        own = self._clusters[part]
        sums = np.add.reduceat(scores, np.flatnonzero(np.append(True, own[1:] != own[:-1])))
        sums[0] += unfinished
        if part.stop < len(self._clusters) and self._clusters[part.stop] == own[-1]:
            return sums[:-1], sums[-1]
        return sums, np.zeros(len(unfinished))
