# SPDX-License-Identifier: Apache-2.0
"""Fits by turns the coefficients of a negative binomial model, and the alpha of its variance."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.distributions import special
from anabranch._questions.analyses.fitted_rows import FittedRows
from anabranch._questions.analyses.glm import Glm
from anabranch._questions.analyses.newton import TOLERANCE, Evaluation, newton
from anabranch._questions.totals.program import FitError, Program, add_reals

MOST_TURNS = 30
LEAST_ALPHA = 1e-6  # below it, the differences of the gamma functions have too few digits


def fit(model: Glm, solve: Callable[[], Program[Document]], fitted: Callable[[], FittedRows]
        ) -> Program[Document]:
    """solve: fits the coefficients at the model's alpha, which begins at 0. fitted: returns its last fit"""
    y, weights = model.y, model.weights_of(slice(None))
    for _ in range(MOST_TURNS):
        found, alpha = (yield from solve()), model.distribution.alpha
        mean = np.exp(fitted().linear())
        if not alpha:
            (excess, squares), = yield from add_reals("the excess of the squared residuals", [[
                weights @ (np.square(y - mean) - y), weights @ np.square(mean)]])
            if not (start := float(excess / squares)) > LEAST_ALPHA:
                raise FitError("the counts vary no more than the Poisson family expects: use that family")
        (best,), variance, last = yield from newton(
            lambda at, mean=mean: _evaluate(y, mean, weights, float(at[0])),  # type: ignore[misc]
            np.array([alpha or start]), ["alpha"])
        if (best - alpha) * (best - alpha) < TOLERANCE * variance[0, 0]:
            return found | {"alpha": float(best), "llf": -last.loss}
        model.distribution = dataclasses.replace(model.distribution, alpha=float(best))
    raise FitError("the dispersion of the negative binomial model does not converge: use fewer terms")


def _evaluate(y: Array, mean: Array, weights: Array, alpha: float) -> Program[Evaluation]:
    size, functions = 1 / alpha if alpha > 0 else np.nan, special()
    with np.errstate(all="ignore"):
        likelihood = (functions.gammaln(y + size) - functions.gammaln(size) - functions.gammaln(y + 1)
                      - size * np.log1p(mean / size) + functions.xlogy(y, mean / (size + mean)))
        first = (functions.digamma(y + size) - functions.digamma(size) - np.log1p(mean / size)
                 + (mean - y) / (size + mean))
        second = (functions.polygamma(1, y + size) - functions.polygamma(1, size) + 1 / size
                  - 2 / (size + mean) + (y + size) / np.square(size + mean))
        scores = -size**2 * first
        own = [-likelihood, scores, -size**4 * second - 2 * size**3 * first, np.square(scores)]
    (loss, score, information, squares), = yield from add_reals(
        "likelihood, score and information of the dispersion", [np.array(own) @ weights], alpha)
    # Far from the maximum, the observed information can be negative.
    return Evaluation(float(loss) if alpha > 0 else np.nan, np.array([score]),
                      np.array([[information if information > 0 else squares]]))
