# SPDX-License-Identifier: Apache-2.0
"""The marginal means of a GLM, and their differences and ratios, by the delta method."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import rubin
from anabranch._questions.analyses.definition import OVERLAP, Analysis
from anabranch._questions.analyses.distributions import critical_value, two_sided
from anabranch._questions.analyses.families import Family
from anabranch._questions.analyses.marginal import levels_of


def method_of(analysis: Analysis) -> str:
    if not analysis.propensity:
        return "standardized to the rows of the model"
    if len(analysis.terms) == 1:
        return "weighted"
    # The propensity model defines the overlap population.
    is_robust = analysis.propensity["estimand"] != OVERLAP and Family.of(analysis).is_canonical
    return "doubly robust" if is_robust else "weighted and standardized"


def table(analysis: Analysis, fit: Document, df: int | None) -> list[Document]:
    """fit: the means as its "params". df: as for the coefficients"""
    return list(_rows(analysis, fit, df))


def _rows(analysis: Analysis, fit: Document, complete_df: int | None) -> Iterator[Document]:
    means, covariance = np.array(fit["params"]), np.array(fit["covariance"])
    name, family, units = analysis.marginal or "", analysis["family"], np.eye(len(means))
    levels, word = levels_of(analysis, name), "risk" if family == "binomial" else "mean"

    def row(measure: str, level: str, value: float, gradient: Array, is_tested: bool,
            back: Callable[[float], float] = float) -> Document:
        """value, gradient: on the scale of the interval"""
        error = math.sqrt(max(gradient @ covariance @ gradient, 0))
        df = rubin.df_of(fit, gradient, complete_df)
        half = critical_value(0.05, df) * error
        return {"measure": measure, "of": f"{name} = {level}", "estimate": back(value),
                "std err": error * _slope(back, back(value)), "low": back(value - half),
                "high": back(value + half),
                "pvalue": two_sided(value / error, df) if is_tested and error else None}

    for level, mean, unit in zip(levels, means.tolist(), units, strict=True):
        if family == "binomial":
            yield row(word, level, math.log(mean / (1 - mean)), unit / (mean * (1 - mean)), False, _expit)
        elif family == "gaussian":
            yield row(word, level, mean, unit, False)
        else:
            yield row(word, level, math.log(mean), unit / mean, False, math.exp)
    for level, mean, unit in list(zip(levels, means.tolist(), units, strict=True))[1:]:
        against = f"{level} against {levels[0]}"
        yield row(f"{word} difference", against, mean - means[0], unit - units[0], True)
        if family != "gaussian":
            yield row(f"{word} ratio", against, math.log(mean / means[0]), unit / mean - units[0] / means[0],
                      True, math.exp)


def _expit(value: float) -> float:
    return 1 / (1 + math.exp(-value))


def _slope(back: Callable[[float], float], estimate: float) -> float:
    return estimate * (1 - estimate) if back is _expit else estimate if back is math.exp else 1
