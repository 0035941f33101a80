# SPDX-License-Identifier: Apache-2.0
"""The partial likelihood of one stratum or of a shared baseline, with Efron's method for ties."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.newton import Evaluation, symmetric, upper
from anabranch._questions.totals.program import Program, add_reals

EVENTS_AT_ONCE = 1 << 18


class _RiskSets(NamedTuple):
    """By time: the sums of the risks, and of the risks times each regressor, and the sums of `_efron`."""

    at_risk: Array
    tied: Array
    efron: Array


def add_up(own: list[Any], beta: Array, state: list[Any]) -> Program[Evaluation]:
    loss, score, upper_half = yield from add_reals("likelihood, score and information", own, [beta, state])
    return Evaluation(float(loss), score, symmetric(upper_half))


class PartialLikelihood:
    """matrix: the regressors after a column of ones. pooled: the events of all sites at each time, if shared

    entries: for each row, the number of times before it is at risk
    weights: of the rows of a stratum. As in R's coxph, tied events enter Efron's sums with their mean weight
    """

    def __init__(self, matrix: Array, slots: Array, events: Array, times: int, pooled: Array | None = None,
                 entries: Array | None = None, weights: Array | None = None) -> None:
        self._x, self._slots, self._events, self._times = matrix, slots, events, times
        self._entries = entries
        own = np.bincount(slots, events, times)
        self._is_shared, self._ties = pooled is not None, own.astype(np.int64) if pooled is None else pooled
        # A time's logarithms and products are not exact, so sites add them in shares instead of each
        # computing them for the shared state.
        self._share = own / np.maximum(self._ties, 1)
        self._weights = 1 if weights is None else weights
        self._tied_weight = 1 if weights is None else np.where(
            own > 0, np.bincount(slots, events * weights, times) / np.maximum(own, 1), 1)

    def terms(self, beta: Array) -> list[Any]:
        """The loss, the score and the information of a stratum."""
        return self.weighted_terms(beta, [1])[0]

    def weighted_terms(self, beta: Array, weights: Sequence[Array | int]) -> list[list[Any]]:
        """For each of `weights`, the `terms` in which each time's part is multiplied by its weight."""
        eta, risk, leaving, tied = self._risks(beta)
        sets = self._sets(risk, leaving, tied)
        return [self._terms(eta, risk, sets, each) for each in weights]

    def score_residuals(self, beta: Array) -> Array:
        """Of all rows of a stratum, multiplied by their weights."""
        _, risk, leaving, tied = self._risks(beta)
        at_risk, tied, (_, hazard, tied_hazard, plain, mixed, squared) = self._sets(risk, leaving, tied)
        x, slots, is_event = self._x[:, 1:], self._slots, self._events > 0
        means = ((at_risk.T * hazard - tied.T * tied_hazard)
                 / (np.maximum(self._ties, 1) * self._tied_weight)).T
        scores = self._exposed((at_risk.T * plain - tied.T * mixed).T)
        scores[is_event] -= (at_risk.T * mixed - tied.T * squared).T[slots[is_event]]
        scores -= x * (self._exposed(hazard) - self._events * tied_hazard[slots])[:, None]
        scores *= risk[:, None]
        weights = (self._events * self._weights)[is_event]
        scores[is_event] += (x[is_event] - means[slots[is_event]]) * weights[:, None]
        return scores

    def _risks(self, beta: Array) -> tuple[Array, Array, Array, Array]:
        with np.errstate(all="ignore"):
            eta = self._x[:, 1:] @ beta
            eta -= 0 if self._is_shared else eta.max(initial=-np.inf)
            risk = np.exp(eta) * self._weights
            return eta, risk, self._by_time(risk, self._slots), self._by_time(risk * self._events,
                                                                              self._slots)

    def _sets(self, risk: Array, leaving: Array, tied: Array) -> _RiskSets:
        with np.errstate(all="ignore"):
            if self._entries is not None:
                leaving[:-1] -= self._by_time(risk, self._entries)[1:]
            at_risk = np.cumsum(leaving[::-1], axis=0, out=leaving[::-1])[::-1]
            return _RiskSets(at_risk[:, 1:], tied[:, 1:],
                             self._efron(at_risk[:, 0], tied[:, 0]) * self._tied_weight)

    def _terms(self, eta: Array, risk: Array, sets: _RiskSets, weight: Array | int = 1) -> list[Any]:
        x, events, (at_risk, tied, efron) = self._x[:, 1:], self._events, sets
        observed = events * self._weights * np.broadcast_to(weight, self._times)[self._slots]
        with np.errstate(all="ignore"):
            logs, hazard, tied_hazard, plain, mixed, squared = efron * weight
            expected = risk * (self._exposed(hazard) - events * tied_hazard[self._slots])
            cross = (at_risk.T * (self._share * mixed)) @ tied
            information = ((x.T * expected) @ x - (at_risk.T * (self._share * plain)) @ at_risk
                           + cross + cross.T - (tied.T * (self._share * squared)) @ tied)
            return [self._share @ logs - observed @ eta, (observed - expected) @ x, upper(information)]

    def _exposed(self, by_time: Array) -> Array:
        """For each row, the sum over the times at which it is at risk."""
        totals = np.cumsum(by_time, axis=0)
        if self._entries is None:
            return totals[self._slots]
        return np.asarray(totals[self._slots] - (totals - by_time)[self._entries])

    def _by_time(self, weights: Array, slots: Array) -> Array:
        sums = np.zeros((self._times, self._x.shape[1]))
        for index, column in enumerate(self._x.T):
            sums[:, index] = np.bincount(slots, column * weights, self._times)
        return sums

    def _efron(self, at_risk: Array, tied: Array) -> Array:
        """For each time, sums over its events. The k-th of d has lost the fraction k/d of the tied risk."""
        sums, ends = np.zeros((6, self._times)), np.cumsum(self._ties)
        for start in range(0, int(ends[-1]), EVENTS_AT_ONCE):
            event = np.arange(start, min(start + EVENTS_AT_ONCE, int(ends[-1])))
            time = np.searchsorted(ends, event, "right")
            lost = 1 - (ends[time] - event) / self._ties[time]
            inverse = 1 / (at_risk[time] - lost * tied[time])
            for total, terms in zip(sums, (-np.log(inverse), inverse, lost * inverse, inverse**2,
                                           lost * inverse**2, (lost * inverse)**2), strict=True):
                total += np.bincount(time, terms, self._times)
        return sums
