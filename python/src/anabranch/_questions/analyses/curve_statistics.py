# SPDX-License-Identifier: Apache-2.0
"""Kaplan-Meier estimates, their medians and the log-rank test, from counts by group and time."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import coarse_grid
from anabranch._questions.analyses.distributions import LEAST_P, chi2_tail, critical_value
from anabranch._questions.disclosure.life_tables import TOLERANCE

LARGE_SHARE = 0.2  # of the events, at one time
LEAST_TIES = 10  # with fewer, chance outweighs the effect of a grid
LARGE_CHANGE, LARGE_PART = 0.5, 0.1  # of the log-rank test's z statistic: in itself, and relative to it
HALF = 0.5 + 1e-12  # a product may be a rounding error above an exact half
MOST_STEPS = 1000  # of an interpolated curve, besides those at its counts
NO_TEST = ("there is no log-rank test, because rounding the times up to this grid can have changed it: "
           "choose finer times, or compare the groups with a Cox regression")


def with_at_risk(censored: Sequence[Sequence[float]], events: Sequence[Sequence[float]]) -> Array:
    """Returns the rows at risk, the events and the censored rows, each by group and time."""
    leaving = np.array([events, censored], float)
    return np.array([np.cumsum(leaving.sum(axis=0)[:, ::-1], axis=1)[:, ::-1], *leaving])


def estimate(at_risk: Array, events: Array) -> tuple[Array, Array, Array]:
    """The curve and its interval, which uses Greenwood's variance on the log-log scale."""
    with np.errstate(all="ignore"):
        return with_interval(np.cumprod(1 - events / at_risk),
                             np.cumsum(events / (at_risk * (at_risk - events))), events)


def with_interval(survival: Array, variance: Array, events: Array) -> tuple[Array, Array, Array]:
    """variance: of the curve's logarithm"""
    with np.errstate(all="ignore"):
        spread = np.sqrt(variance) / -np.log(survival)
        # A fraction of an event would give an interval that reaches 0.
        spread = np.where(np.cumsum(events) < 1, np.minimum(spread, 1), spread)
        low, high = (np.where(survival % 1 > 0, survival ** np.exp(sign * critical_value(0.05) * spread),
                              survival) for sign in (1, -1))
    return survival, low, high


def is_close(margins: Array, errors: Array) -> Array:
    """Where a weighted curve or an incidence has a value. errors: its standard errors"""
    return np.asarray(margins <= np.maximum(TOLERANCE, 1.2 * errors))


def median(curve: Sequence[Document], column: str = "survival") -> float | None:
    """With the column "low" or "high", a limit of Brookmeyer and Crowley's 95% interval.

    It is None if the curve does not reach one half, or passes it where it has no value.
    """
    for before, row in zip([{column: 1}, *curve], curve, strict=False):
        if row[column] is not None and row[column] <= HALF:
            return None if before[column] is None else row["time"]
    return None


def overview_of(group: str, rows: int, events: int | None, curve: Sequence[Document]) -> Document:
    last = next((row for row in reversed(curve) if row["survival"] is not None), {})
    return {"group": group, "rows": rows, "events": events, "median": median(curve),
            "median low": median(curve, "low"), "median high": median(curve, "high"),
            **{f"last {key}": last.get(key) for key in ("time", "survival", "low", "high")}}


def _shares(at_risk: Array, events: Array) -> tuple[Array, Array, Array]:
    rows, ended = np.where(at_risk.any(axis=0), at_risk.sum(axis=0), 1), events.sum(axis=0)
    return at_risk / rows, ended, ended * (rows - ended) / np.maximum(rows - 1, 1)


def log_rank_terms(at_risk: Array, events: Array) -> tuple[Array, Array]:
    """Takes counts by group and time. Returns the observed less expected events, and their covariance."""
    share, ended, weight = _shares(at_risk, events)
    return (events - share * ended).sum(axis=1), np.diag(share @ weight) - (share * weight) @ share.T


def log_rank(at_risk: Array, events: Array) -> Document | None:
    """The test without strata."""
    excess, variance = log_rank_terms(at_risk, events)
    share, _, weight = _shares(at_risk, events)
    is_compared = (share * (1 - share)) @ weight > 0
    if not len(kept := np.flatnonzero(is_compared)[1:]):  # the first follows from the rest
        return None
    return chi_squared(float(excess[kept] @ np.linalg.solve(variance[np.ix_(kept, kept)], excess[kept])),
                       len(kept))


def chi_squared(statistic: float, df: int) -> Document:
    return {"statistic": statistic, "df": df, "pvalue": chi2_tail(statistic, df)}


def facts_of(test: Document | None) -> list[list[str]]:
    if not test:
        return []
    pvalue = f"= {test['pvalue']:.4g}" if test["pvalue"] else f"< {LEAST_P:g}"
    return [["log-rank test", f"chi2 {test['statistic']:.4g} with {test['df']} df, p {pvalue}"]]


def has_large_tie(events: Array) -> bool:
    return bool(events.sum(axis=0).max() >= max(LEAST_TIES, LARGE_SHARE * events.sum()))


def depends_on_grid(test: Document, fit: Document) -> bool:
    """Whether the order of the rows within the steps, which the counts do not show, matters to the test."""
    pooled = coarse_grid.Counts.of(fit)
    fewest = pooled.fewest_at_risk()
    expected = fewest * (pooled.events.sum(axis=0) / np.where(fewest.any(axis=0), fewest.sum(axis=0), 1))
    # A test of the events that the opposite order expects measures how far that order moves the statistic.
    change = (log_rank(pooled.at_risk, expected) or {"statistic": 0})["statistic"]
    return has_large_tie(pooled.events) or change > max(LARGE_CHANGE**2, LARGE_PART**2 * test["statistic"])
