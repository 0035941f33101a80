# SPDX-License-Identifier: Apache-2.0
"""A fitted GLM at the site's own rows, for standard errors that need each row's influence on the fit."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals


@dataclasses.dataclass(frozen=True)
class FittedRows:
    """beta, bread: the standardized coefficients, and the inverse of their information

    derivatives: takes linear predictors, and returns the rows' weighted scores and curvatures
    intercept: the site's own, if `beta` has none. It is infinite at a site with a single outcome
    """

    design: Design
    beta: Array
    bread: Array
    offset: Array
    derivatives: Callable[[Array], tuple[Array, Array]]
    intercept: float | None = None

    def linear(self, rows: Rows | None = None) -> Array:
        """The linear predictors. rows: the site's own with other values"""
        x = self.design.matrix(slice(None), rows)
        return np.asarray(self.offset + (x @ self.beta if self.intercept is None
                                         else x[:, 1:] @ self.beta + self.intercept))

    @functools.cached_property
    def _derivatives(self) -> tuple[Array, Array]:
        if self.intercept is not None and np.isinf(self.intercept):  # which fits every row exactly
            return np.zeros(len(self.offset)), np.zeros(len(self.offset))
        return self.derivatives(self.linear())

    @functools.cached_property
    def _shares(self) -> tuple[Array, Array]:
        """How each row moves the site's own intercept, and the means that this takes off the regressors."""
        scores, curvatures = self._derivatives
        total = curvatures.sum() or 1
        return scores / total, curvatures @ self.design.matrix(slice(None))[:, 1:] / total

    def regressors(self, rows: Rows | None = None) -> Array:
        """The derivatives of `linear` by `beta`."""
        x = self.design.matrix(slice(None), rows)
        return x if self.intercept is None else x[:, 1:] - self._shares[1]

    def influence(self) -> Array:
        """How far each row moves each coefficient."""
        return np.asarray(self._derivatives[0][:, None] * (self.regressors() @ self.bread))

    def carried(self, slopes: Array, gradient: Array | None = None) -> Program[Array]:
        """Returns how each row moves some estimates by way of this fit.

        slopes: by row and estimate, the derivative of the estimate by the row's linear predictor
        gradient: the site's part of the derivatives by `beta`, if the predictors are those of other values
        """
        x = self.regressors()
        total, = yield from add_reals("the derivatives of the estimates by the coefficients",
                                      [x.T @ slopes if gradient is None else gradient], self.beta, WIDE_BITS)
        found = self._derivatives[0][:, None] * (x @ (self.bread @ total))
        if self.intercept is not None:
            found += np.outer(self._shares[0], slopes.sum(axis=0))
        return np.asarray(found)


def products(influence: Array, clusters: Array | None) -> Array:
    """The site's part of a sandwich covariance. clusters: the identifier of each row's"""
    if clusters is not None:
        names, places = np.unique(clusters, return_inverse=True)
        influence = np.stack([np.bincount(places, each, len(names)) for each in influence.T], axis=1)
    return np.asarray(influence.T @ influence)
