# SPDX-License-Identifier: Apache-2.0
"""Rubin's rules, which pool the fits of several imputations."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.newton import product
from anabranch._questions.totals.program import FitError

MOST_DF = 1e6  # where t is normal to five digits
# What describes one imputation, and has no pooled form.
_OF_ONE = "deviance", "pearson_chi2", "scale", "constant", "llf", "pairs"


def pooled(fits: Sequence[Document]) -> Document:
    """The first fit with pooled estimates. "between" is the part of their covariance that the gaps add."""
    first, count = fits[0], len(fits)
    if any(each.get("names") != first.get("names") for each in fits):
        raise FitError("a site can show its intercept in only some imputations: merge rare categories")
    params = np.array([each["params"] for each in fits])
    mean, within = _mean(params), _mean(np.array([each["covariance"] for each in fits]))
    between = product((params - mean).T, params - mean) * ((1 + 1 / count) / (count - 1))
    found = {key: value for key, value in first.items() if key not in _OF_ONE} | {
        "params": mean.tolist(), "covariance": (within + between).tolist(), "between": between.tolist(),
        "imputations": count}
    for key in first.keys() & {"adjusted", "marginal"}:
        own = [each[key] for each in fits]
        found[key] = next((each for each in own if "cause" in each), None) or pooled(own)
    if "alpha" in first:
        found["alpha"] = math.fsum(each["alpha"] for each in fits) / count
    if "weighting" in first:
        own = [each["weighting"] for each in fits]
        found["weighting"] = own[0] | ({"model": pooled([each["model"] for each in own]),
                                        "trims": np.max([each["trims"] for each in own], axis=0).tolist()}
                                       if "model" in own[0] else {})
    return found


def _mean(values: Array) -> Array:
    return np.asarray(product(np.ones((1, len(values))), values)[0] / len(values))


def missing_share(fit: Document, contrast: Array) -> float:
    """The share of a contrast's variance that is due to the gaps."""
    return float(contrast @ fit["between"] @ contrast / (contrast @ fit["covariance"] @ contrast or 1))


def df_of(fit: Document, contrast: Array, complete: float | None) -> float | None:
    """Barnard and Rubin's degrees of freedom. complete: those without gaps, or None for a z test"""
    if "between" not in fit:
        return complete
    share = missing_share(fit, contrast)
    observed = (complete + 1) / (complete + 3) * complete * (1 - share) if complete else math.inf
    return 1 / max(share * share / (fit["imputations"] - 1) + 1 / observed, 1 / MOST_DF)
