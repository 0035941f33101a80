# SPDX-License-Identifier: Apache-2.0
"""Adjusts a GLM for the site without a sum that belongs to one site.

For given slopes, each site finds its own best intercept, and adds the score and the information that remain.
That gives the slopes and the covariance of the model with an indicator for each site.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.analyses import negative_binomial, random_intercept
from anabranch._questions.analyses.definition import NEGATIVE_BINOMIAL, Analysis
from anabranch._questions.analyses.families import FAMILIES
from anabranch._questions.analyses.glm import Glm, Sums
from anabranch._questions.analyses.newton import Evaluation, newton
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError, Program, Request, counts, together

MOST_STEPS = 200
# Why a model with "@site" has no intercepts.
NO_CONSENT, SMALL_GROUP, ONE_OUTCOME, PENALIZED = "no-consent", "small-group", "one-outcome", "penalized"
_CAUSES = {
    NO_CONSENT: "they would show each site's totals, which all sites must permit (privacy.allow_site_totals)",
    SMALL_GROUP: "a site's own totals would show a few of its rows, as those of a rare category do",
    PENALIZED: "each site keeps its own in a model with a penalty",
    ONE_OUTCOME: "a site has the same outcome in all its rows, so its intercept is infinite"}


def without_intercepts(fit: Document) -> str:
    return f"the sites' intercepts are absent: {_CAUSES[fit['no_intercepts']]}"


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if "random" in analysis.options:
        return _random(Glm(analysis, rows, limits), limits, rows.seed("random intercept"))
    if analysis.only_adjusts:
        return _adjusted(analysis, rows, limits)
    if (analysis.has_site or analysis.balances_sites or len(limits.seat.sites) < 2
            or analysis.has_bounded_link):
        return (_within_bounds if analysis.has_bounded_link else _plain)(Glm(analysis, rows, limits))
    return _with_comparison(Glm(analysis, rows, limits), limits)


def _random(model: Glm, limits: Limits, seed: int) -> Program[Document]:
    """A large variance gives the fit with an intercept for each site, so the checks are those of that fit."""
    own = OwnIntercept(model, limits)
    first: list[Program[Any]] = [model.prepare(), own.tests()]
    start, refusal = yield from together(first)
    yield from own.count(refusal)
    yield from model.design.require_low_leverage(own.weights(), [own.rows])
    return (yield from random_intercept.fit(model, start, own.sites, seed))


def _within_bounds(model: Glm) -> Program[Document]:
    start = yield from model.prepare()
    try:
        return (yield from model.solve(start))
    except FitError as problem:
        raise FitError(f"{problem}. With this link, a fit also fails if the best model predicts impossible "
                       "means, such as risks above 1: use the default link with marginal") from None


def _plain(model: Glm) -> Program[Document]:
    return (yield from _solved(model, (yield from model.prepare())))


def _solved(model: Glm, start: Array) -> Program[Document]:
    if model.family == NEGATIVE_BINOMIAL:
        return (yield from negative_binomial.fit(
            model, lambda: model.solve(model.fitted.beta if model.distribution.alpha else start),
            lambda: model.fitted))
    return (yield from model.solve(start))


def _adjusted(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    """The sites' intercepts are part of the result only if every site can show its own totals."""
    model, cause = Glm(analysis.without_site(), rows, limits), NO_CONSENT
    own = OwnIntercept(model, limits)
    model.require_own()
    if limits.terms.sites == 1:
        whole = Glm(analysis, rows, limits.by_site())
        has_one_outcome, objects = yield from limits.terms.test.any_site(
            np.array([len(rows) > 0 and not own.rows.size, refuses(whole.require_own)]))
        if not (has_one_outcome or objects):
            return (yield from _plain(whole))
        cause = ONE_OUTCOME if has_one_outcome else SMALL_GROUP
    return (yield from own.fit()) | {"no_intercepts": cause}


def _with_comparison(model: Glm, limits: Limits) -> Program[Document]:
    """Adds the adjusted slopes to a pooled fit, or the reason why there are none."""
    def adjusted() -> Program[Document]:
        try:  # all sites find the same here, because the check of a site's own rows covers both fits
            yield from own.count(refusal)
            yield from model.design.require_low_leverage(own.weights(), [own.rows])
            fit = yield from own.solve_with_dispersion()
        except RefusalError as refused:
            return {"cause": refused.cause}
        except FitError as problem:
            return {"cause": str(problem)}
        return {key: fit[key] for key in ("names", "params", "covariance", "intercepts")}

    own = OwnIntercept(model, limits)
    first: list[Program[Any]] = [model.prepare(), own.tests()]
    start, refusal = yield from together(first)
    if model.family == NEGATIVE_BINOMIAL:  # both fits change the model's alpha
        pooled, second = (yield from _solved(model, start)), (yield from adjusted())
    else:
        pooled, second = yield from together([model.solve(start), adjusted()])
    return pooled | {"adjusted": second}


def refuses(check: Callable[[], None]) -> bool:
    try:
        check()
    except RefusalError:
        return True
    return False


class OwnIntercept:
    """rows: the indices of all the site's rows, or none if its intercept is infinite, as without events"""

    def __init__(self, model: Glm, limits: Limits) -> None:
        self._model, self._limits, self.sites = model, limits, 0
        y, family = model.y[model.weights_of(slice(None)) > 0], model.family  # a fold has zero weights
        is_finite = len(y) and (family in ("gaussian", "gamma")
                                or y.any() and (family != "binomial" or not y.all()))
        self.rows = np.arange(len(model.y) * bool(is_finite))
        self.view = model.view._replace(rows=self.rows, within_sites=True)

    def prepare(self) -> Program[None]:
        model = self._model
        first: list[Program[Any]] = [model.count(), self.tests()]
        _, refusal = yield from together(first)
        yield from self.count(refusal)
        yield from model.standardize(self.weights(), [self.rows])
        yield from model.scale_weights()

    def fit(self) -> Program[Document]:
        yield from self.prepare()
        return (yield from self.solve_with_dispersion())

    def solve_with_dispersion(self) -> Program[Document]:
        if self._model.family == NEGATIVE_BINOMIAL:
            return (yield from negative_binomial.fit(self._model, self.solve, lambda: self.fitted))
        return (yield from self.solve())

    def tests(self) -> Program[RefusalError | None]:
        """The first checks of the sums within sites. They show no value, so they can run beside others."""
        def refusal_of(check: Program[None]) -> Program[RefusalError | None]:
            try:
                yield from check
            except RefusalError as refusal:
                return refusal
            return None

        found = yield from together(map(refusal_of, [self._limits.require_hidden_means(len(self.rows)),
                                                     self._model.design.require_varied_within(self.view)]))
        return next(filter(None, found), None)

    def count(self, refusal: RefusalError | None) -> Program[None]:
        """The other checks, after the model has checked the sums of all rows. refusal: from `tests`"""
        def sites() -> Program[None]:
            (total,), = yield Request("whether the site has an intercept", [counts([len(self._model.y) > 0])])
            self.sites = int(total)
            self._limits.require_rows(len(design.names) + self.sites, pooled=design.rows)
            design.require_more_rows(len(design.names) + self.sites)

        if refusal:
            raise refusal
        design = self._model.design
        yield from together([sites(), design.require_no_small_group(self.view)])

    def weights(self) -> Callable[[Array], Array]:
        """Those of the rows in the first information, so that the check of leverage shows nothing more."""
        model = self._model
        if model.family in ("gaussian", "gamma") or not self.rows.size:
            return model.weights_of
        intercept = self._best(model.offset)
        return lambda part: model.weights_of(part) * model.distribution.fit(
            model.y[part], intercept + model.offset[part]).curvature

    def solve(self) -> Program[Document]:
        design = self._model.design
        beta, bread, last = yield from newton(self._evaluate, np.zeros(len(design.names)), design.names,
                                              "constant within each site", design.rows * self._scale())
        self.fitted = self._model.at(beta, bread, self._intercept(beta))
        return (yield from self._model.slopes(self.fitted, last, self.sites))

    def _intercept(self, beta: Array) -> float:
        model = self._model
        if not self.rows.size:
            return math.inf if model.y.any() else -math.inf
        with np.errstate(all="ignore"):
            return self._best(model.offset + np.concatenate([model.design.matrix(part)[:, 1:] @ beta
                                                             for part in model.design.chunks()]))

    def _scale(self) -> float:
        """About the information that a row has."""
        return self._model.mean if self._model.distribution.is_count else 1.0

    def _evaluate(self, beta: Array) -> Program[Evaluation]:
        return self._model.add_up(self.sums(beta), beta)

    def sums(self, beta: Array) -> Sums:
        model, size = self._model, len(beta)
        if not self.rows.size:  # the model fits such a site's rows exactly
            return Sums(0, 0, np.zeros(size), *np.zeros((2, size, size)))
        # Subtracting a row makes a column that is constant at this site exactly 0.
        origin = np.append(0, model.design.matrix(slice(1))[0, 1:])
        with np.errstate(all="ignore"):
            intercept = self._best(model.offset + np.concatenate([
                (model.design.matrix(part) - origin)[:, 1:] @ beta for part in model.design.chunks()]))
            own = model.sums(np.append(intercept, beta), origin)
            centering = _centering(own.information)
            of_meat = _centering(own.meat) if model.has_expected_information else centering
            return own._replace(
                score=centering @ own.score, information=centering @ own.information @ centering.T,
                meat=of_meat @ own.meat @ of_meat.T)

    def _best(self, eta: Array) -> float:
        """The intercept with the highest likelihood. eta: the rest of each row's linear predictor"""
        model = self._model
        y, weights = model.y, model.weights_of(slice(None))
        if not model.distribution.is_usual:
            return self._searched(eta, weights)
        if model.family == "gaussian":
            return float(np.average(y - eta, weights=weights))
        if model.family == "poisson":
            return float(np.log(weights @ y / (weights @ np.exp(eta - eta.max()))) - eta.max())
        if model.family == "gamma":
            return float(np.log(np.average(y * np.exp(eta.min() - eta), weights=weights)) - eta.min())
        odds = math.log(weights @ y / (weights @ (1 - y)))
        low, high, best = odds - eta.max(), odds - eta.min(), odds - eta.mean()
        for _ in range(MOST_STEPS):  # Newton's method, or bisection where that would leave the interval
            score = curvature = np.float64(0)
            for part in model.design.chunks():
                fit = FAMILIES["binomial"](y[part], best + eta[part])
                score += weights[part] @ fit.score
                curvature += weights[part] @ fit.curvature
            low, high, step = *((best, high) if score > 0 else (low, best)), score / curvature
            if not abs(step) > 1e-12:
                break
            best = best + step if low < best + step < high else (low + high) / 2
        return float(best)

    def _searched(self, eta: Array, weights: Array) -> float:
        """For any concave likelihood. It takes short steps until it has passed the maximum."""
        low, high, best = -math.inf, math.inf, -float(eta.mean())
        for _ in range(MOST_STEPS):
            fit = self._model.distribution.fit(self._model.y, best + eta)
            step = float(np.clip(weights @ fit.score / (weights @ fit.curvature), -1, 1))
            if not abs(step) > 1e-12:
                break
            low, high = (best, high) if step > 0 else (low, best)
            best = best + step if low < best + step < high else (low + high) / 2
        return best


def _centering(products: Array) -> Array:
    """The matrix that takes the weighted mean off each regressor, and drops the column of ones."""
    return np.column_stack([-products[0, 1:] / products[0, 0], np.eye(len(products) - 1)])
