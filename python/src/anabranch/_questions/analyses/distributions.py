# SPDX-License-Identifier: Apache-2.0
"""The tails of the normal, t, F and chi-squared distributions."""

from __future__ import annotations

import importlib
from typing import Any

from anabranch.errors import AnabranchError

LEAST_P = 1e-300  # a p-value that has underflowed is below this


def special() -> Any:
    """A site that only adds up sums is spared SciPy's memory."""
    return importlib.import_module("scipy.special")


def two_sided(statistic: float, df: float | None = None) -> float:
    """The p-value of a t statistic, or without `df` of a z statistic."""
    low = -abs(statistic)
    return 2 * float(special().ndtr(low) if df is None else special().stdtr(df, low))


def critical_value(alpha: float, df: float | None = None) -> float:
    """The statistic whose p-value is `alpha`."""
    if not 0 < alpha < 1:
        raise AnabranchError(f"alpha is {alpha}, but must be between 0 and 1")
    return -float(special().stdtrit(df, alpha / 2) if df else special().ndtri(alpha / 2))


def f_tail(statistic: float, first: float, second: float) -> float:
    """The p-value of an F statistic with these degrees of freedom."""
    return float(special().fdtrc(first, second, max(statistic, 0)))


def chi2_tail(statistic: float, df: int) -> float:
    return 1.0 if statistic <= 0 else float(special().chdtrc(df, statistic))
