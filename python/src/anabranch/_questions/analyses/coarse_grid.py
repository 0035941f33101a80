# SPDX-License-Identifier: Apache-2.0
"""Ends a survival analysis without a result if rounding the times up to its grid can have distorted it.

A curve assumes that the censored rows of a step outlast its events. The opposite order bounds the error.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.totals.program import FitError, Program

LEAST_ERROR = 0.01  # a curve may always be this far off, however small its standard error is
LARGE_DELAY = 0.1  # of a median
FEW_AT_RISK = 10  # in such a tail, one row moves a curve further than any grid
_REMEDY = "choose finer times, such as every: 1 for whole days"


class Counts(NamedTuple):
    """By group and time. early: the censored rows that may have left before an event of their step"""

    at_risk: Array
    events: Array
    early: Array
    is_shown: Array

    @staticmethod
    def of(fit: Document, as_sent: bool = False) -> Counts:
        """If sites have grouped times, the curves rest on counts that are spread over adjacent times."""
        censored, events = np.array(fit["grouping"]["spread"] if "grouping" in fit and not as_sent
                                    else [fit["censored"], fit["events"]], float)
        at_risk = np.cumsum((censored + events)[:, ::-1], axis=1)[:, ::-1]
        censored[:, -1] = np.maximum(censored[:, -1] - fit["outlasting"], 0)
        if "grouping" in fit:  # the bounds of a grouped curve include the effect of its last step
            censored[_is_last(at_risk)] = 0
        is_shown = np.full(events.shape, "counts" not in fit)
        for own, counts in zip(is_shown, fit.get("counts", ()), strict=False):
            for start, end in counts["shown"]:
                own[start:end] = True
        return Counts(at_risk, events, censored * (at_risk >= FEW_AT_RISK), is_shown)

    def fewest_at_risk(self) -> Array:
        """All rows leave in a curve's last step, so the opposite order would always bring it down to 0.

        If they leave evenly, the hazard is twice that of the counts. Three times allows for uneven cases.
        """
        stayed, least = self.at_risk - self.early, _is_last(self.at_risk) * self.at_risk / 3
        return np.asarray(np.maximum(stayed, least))

    def excess(self) -> float:
        """The most by which a curve can be too high at the times where that exceeds its standard error."""
        (survival, errors), (lowest, wider) = (_estimate(rows, self.events)
                                               for rows in (self.at_risk, self.fewest_at_risk()))
        excess = survival - lowest
        tolerated = np.maximum(np.maximum(errors, wider), LEAST_ERROR)
        return float(excess[(excess > tolerated) & self.is_shown].max(initial=0))


def require_fine(grid: Array, fit: Document, leaving_early: Callable[[int, Array], Program[Array]]
                 ) -> Program[None]:
    """leaving_early: lowers each group's `Counts.early` in the last step, whose index it gets"""
    pooled = Counts.of(fit)
    if pooled.excess() and "grouping" not in fit and not any(fit["outlasting"]):
        last = int(np.flatnonzero(pooled.at_risk.any(axis=0))[-1])
        pooled.early[:, last] = yield from leaving_early(last, pooled.early[:, last])
    # Grouping alone can make either of its two forms look coarse, but a coarse grid shows in both.
    if excess := min(pooled.excess(), Counts.of(fit, as_sent=True).excess()):
        raise FitError(f"the grid of times is too coarse, because rounding up can have raised a curve by "
                       f"{excess:.3f}, which is more than its standard error: {_REMEDY}")
    for survival, errors, is_shown in zip(*_estimate(pooled.at_risk, pooled.events), pooled.is_shown,
                                          strict=True):
        if is_shown[np.argmax(survival <= 0.5 + 1e-12)] and (step := _delay(grid, survival, errors)):
            raise FitError("the grid of times is too coarse, because rounding up can have delayed a median "
                           f"by up to {step:g}: {_REMEDY}")


def _delay(grid: Array, survival: Array, errors: Array) -> float:
    """The step before the median, if it is large beside both the median and its standard error, or else 0."""
    low, middle, high = (next(iter(grid[survival + sign * 2 * errors <= 0.5 + 1e-12]), None)
                         for sign in (-1, 0, 1))
    if low is None or middle is None:
        return 0
    step = float(middle - grid[grid < middle].max(initial=0))
    error = (middle - low) / 2 if high is None else (high - low) / 4
    return step if step > max(LARGE_DELAY * middle, error) else 0


def _is_last(at_risk: Array) -> Array:
    return np.asarray(np.pad(at_risk[:, 1:], ((0, 0), (0, 1))) == 0)


def _estimate(at_risk: Array, events: Array) -> tuple[Array, Array]:
    """The curves, and Greenwood's standard errors."""
    survival = np.cumprod(1 - events / np.maximum(at_risk, 1), axis=1)
    return survival, survival * np.sqrt(np.cumsum(events / np.maximum(at_risk * (at_risk - events), 1), 1))
