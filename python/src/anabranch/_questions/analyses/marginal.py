# SPDX-License-Identifier: Apache-2.0
"""The mean outcome that a GLM predicts if all rows had one treatment, with its sandwich covariance.

With inverse probability weights and a canonical link, the weighted residuals of each arm add up to 0. These
means then equal the augmented estimator, and are doubly robust (Robins et al. 2007, Statistical Science 22).
"""

from __future__ import annotations

import dataclasses
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.families import Family
from anabranch._questions.analyses.fitted_rows import FittedRows
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals

SATURATED = 700  # stands for the infinite intercept of a site with one outcome


class Means(NamedTuple):
    """values: by level. The others are by row and level, and add up to the row's influence on the means.

    of_fit: through the coefficients. of_target: as a member of the population
    """

    values: Array
    of_fit: Array
    of_target: Array


def levels_of(analysis: Analysis, name: str) -> list[str]:
    return analysis.categories.get(name, ["0", "1"])


def require_own(analysis: Analysis, rows: Rows) -> None:
    if (name := analysis.marginal) and name not in analysis.categories:
        rows.require(name, (rows[name] == 0) | (rows[name] == 1),
                     "0 or 1 to serve as marginal, unless the analysis lists its values under categories")


def require_cells(analysis: Analysis, rows: Rows, limits: Limits) -> Program[None]:
    """A level's mean outcome would show its few events."""
    if not (name := analysis.marginal):
        return
    outcome = analysis["outcome"]
    cells = [(f"{outcome} at {name} = {level}", rows[outcome][rows[name] == index])
             for index, level in enumerate(levels_of(analysis, name))]
    yield from limits.require_columns(cells)
    if rows.weighting:
        yield from rows.weighting.guard.require_spread(rows.weighting.values, (
            (label, (rows[name] == index) * (rows[outcome] != 0)) for index, (label, _) in enumerate(cells)))


def means(analysis: Analysis, rows: Rows, fitted: FittedRows, target: Array, scale: tuple[float, float]
          ) -> Program[Means]:
    """target: each row's weight in the population. scale: the center and unit of the linear predictor"""
    name, family = analysis.marginal or "", Family.of(analysis)
    predicted, slopes, gradient = [], [], []
    for index in range(len(levels_of(analysis, name))):
        changed = dataclasses.replace(rows, columns=rows.columns | {name: np.full(len(rows), float(index))})
        eta = np.nan_to_num(fitted.linear(changed), posinf=SATURATED, neginf=-SATURATED)
        if family.is_linear:
            mean = scale[0] + scale[1] * eta + (rows[analysis["offset"]] if analysis["offset"] else 0)
            slope = np.full(len(rows), scale[1])
        else:
            mean, slope, _ = family.means(scale[0] + scale[1] * eta)
            slope = scale[1] * slope
        predicted.append(mean)
        slopes.append(target * slope)
        gradient.append(slopes[-1] @ fitted.regressors(changed))
    size, totals = yield from add_reals("the predicted outcomes at each level",
                                        [target.sum(), np.array(predicted) @ target], fitted.beta, WIDE_BITS)
    of_fit = yield from fitted.carried(np.transpose(slopes) / size, np.transpose(gradient) / size)
    return Means(totals / size, of_fit, (np.transpose(predicted) - totals / size) * (target / size)[:, None])
