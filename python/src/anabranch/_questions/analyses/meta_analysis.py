# SPDX-License-Identifier: Apache-2.0
"""A random-effects meta-analysis of the effects by site, by restricted maximum likelihood."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.distributions import critical_value, two_sided
from anabranch._tables.preparation import SITE

GRID = np.append(0, np.geomspace(1e-8, 1e8, 161))  # of the variance, in that of a typical site's estimate
HALVINGS = 50


def table(effects: Document, ratio: str | None) -> Iterator[Document]:
    """effects: as `site_effects.of` returns them. The shared terms make them correlated"""
    for effect, group in itertools.groupby(enumerate(effects["names"]), lambda each: each[1][0]):
        places = [index for index, _ in group]
        if not effect.startswith(SITE):
            row = _pooled(effects["params"][places], effects["covariance"][np.ix_(places, places)])
            yield {"effect": effect, **row} | ({ratio: math.exp(row["coef"])} if ratio else {})


def _pooled(values: Array, covariance: Array) -> Document:
    """The intervals use the t distribution, because the sites are few."""
    def at(variance: float) -> tuple[float, float, Array, Array]:
        """Returns twice the log-likelihood and its slope, each site's weight, and the residual projection."""
        precision = np.linalg.inv(covariance + variance * np.eye(len(values)))
        weights = precision.sum(axis=0)
        projection = precision - np.outer(weights, weights) / weights.sum()
        return (np.linalg.slogdet(precision)[1] - math.log(weights.sum()) - values @ projection @ values,
                np.square(projection @ values).sum() - projection.trace(), weights, projection)

    df = len(values) - 1
    grid = GRID * (typical := df / at(0)[3].trace())
    best = int(np.argmax([at(each)[0] for each in grid]))  # the likelihood can have several maxima
    low, high = grid[max(best - 1, 0)], grid[min(best + 1, len(grid) - 1)]
    for _ in range(HALVINGS):
        low, high = ((low + high) / 2, high) if at((low + high) / 2)[1] > 0 else (low, (low + high) / 2)
    weights, critical = at(low)[2], critical_value(0.05, df)
    mean, error = float(weights @ values / weights.sum()), 1 / math.sqrt(weights.sum())
    reach = critical * math.sqrt(error**2 + low)
    return {"coef": mean, "std err": error, "low": mean - critical * error, "high": mean + critical * error,
            "pvalue": two_sided(mean / error, df), "tau2": float(low), "I2": float(low / (low + typical)),
            "prediction low": mean - reach, "prediction high": mean + reach}
