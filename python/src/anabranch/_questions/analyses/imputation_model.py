# SPDX-License-Identifier: Apache-2.0
"""One regression of a chain of imputations. It takes one step of Newton's method in each cycle.

Each site has an intercept of its own, which a penalty draws toward the common one. A site that never measures
the column therefore uses the common one.
"""

from __future__ import annotations

import math

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.families import FAMILIES, Fit
from anabranch._questions.analyses.newton import Singular, inverse, product, symmetric, upper
from anabranch._questions.totals.program import FitError, Program, add_reals

SITE_PENALTY = 1.0  # as if the intercepts had the variance of one residual, or of 1 on the log-odds scale
RIDGE = 0.1  # on the standardized slopes. It allows for collinear predictors, and for those that separate
LONGEST_STEP = 2.0  # in log-odds
OWN_STEPS = 25
BITS = 40


class ImputationModel:
    """family: gaussian or binomial. reaches: how far each standardized predictor usually is from 0"""

    def __init__(self, name: str, family: str, reaches: Array) -> None:
        self._name, self._family, self._reaches = name, family, reaches
        self._slopes, self._intercept, self._own, self.deviation = np.zeros(len(reaches)), 0.0, 0.0, 1.0

    def linear(self, x: Array) -> Array:
        return np.asarray(x @ self._slopes + self._intercept + self._own)

    def step(self, x: Array, y: Array, weights: Array) -> Program[None]:
        """x, y: of the rows in which the column is known"""
        fit = self._with_own_intercept(x, y, weights)
        cross = (weights * fit.curvature) @ x
        information = ((x.T * (weights * fit.curvature)) @ x
                       - np.outer(cross, cross) / (weights @ fit.curvature + SITE_PENALTY))
        common = FAMILIES[self._family](y, self.linear(x) - self._own)
        score, half, (size, deviance, lack, curvature), cross = yield from add_reals(
            "an imputation model's score and information, with random weights",
            [(weights * fit.score) @ x, upper(information),
             [weights.sum(), weights @ fit.deviance, weights @ common.score, weights @ common.curvature],
             (weights * common.curvature) @ x], [self._slopes, self._intercept], BITS)
        try:
            step = product(inverse(symmetric(half) + RIDGE * np.eye(len(score))),
                           score - RIDGE * self._slopes)
        except Singular:  # a sum has overflowed
            raise FitError(f"{self._name} cannot be imputed, because some values are extreme: correct them"
                           ) from None
        shift = (lack - math.fsum((cross * step).tolist())) / (curvature + RIDGE)
        if self._family == "gaussian":
            # Random weights double the optimism of a fit.
            self.deviation = math.sqrt(deviance / max(size - 2 * len(score), size / 2))
        else:
            length = max(np.abs(step * self._reaches).max(initial=0), abs(shift), LONGEST_STEP) / LONGEST_STEP
            step, shift = step / length, shift / length
        self._slopes, self._intercept = self._slopes + step, self._intercept + float(shift)
        self._with_own_intercept(x, y, weights)

    def _with_own_intercept(self, x: Array, y: Array, weights: Array) -> Fit:
        common = self.linear(x) - self._own
        for _ in range(OWN_STEPS):
            fit = FAMILIES[self._family](y, common + self._own)
            step = (weights @ fit.score - SITE_PENALTY * self._own) / (weights @ fit.curvature + SITE_PENALTY)
            if abs(step) < 1e-6:
                break
            self._own += step if self._family == "gaussian" else float(np.clip(step, -1, 1))
        return fit
