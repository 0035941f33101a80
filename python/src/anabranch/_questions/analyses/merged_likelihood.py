# SPDX-License-Identifier: Apache-2.0
"""The Cox likelihood on merged times, in which each row is at risk until its own time on the grid."""

from __future__ import annotations

import math

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.newton import Evaluation, symmetric, upper
from anabranch._questions.analyses.rounding import Baseline
from anabranch._questions.analyses.shared_times import SharedTimes
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals


class MergedLikelihood:
    """Within a merged time, the baseline hazard is a multiple of the Nelson-Aalen estimate on the grid.

    That estimate follows from the counts, so a merged time needs one sum: its rows' risks, each weighted by
    the hazard to which the row is exposed. If all coefficients are 0, the score is that on the grid.
    """

    def __init__(self, design: Design, cells: Array, events: Array, shared: SharedTimes) -> None:
        """cells: the index of each row's time in the grid"""
        self._x, self._events = design.matrix(slice(None)), events
        self._state = [design.means, design.deviations, shared.ends]
        at_risk = shared.at_risk
        self._hazard, self._tied_hazard = _nelson_aalen(at_risk, shared.events)
        self._time_of = np.searchsorted(shared.ends, np.arange(len(at_risk)))
        self._ties, self._widths = shared.merged(shared.events), shared.merged(self._hazard)
        self._slots = self._time_of[cells]
        # The part of its merged time's hazard that a row is not exposed to.
        remaining = np.cumsum(self._widths)[self._time_of] - np.cumsum(self._hazard)
        self._missed = remaining[cells] + events * self._tied_hazard[cells]
        # Logarithms and products are not exact, so each site adds its share of them.
        self._share = np.bincount(self._slots, events, len(self._ties))
        self._log_rows = sum(own / pooled * (math.lgamma(rows + 1) - math.lgamma(rows - pooled + 1))
                             for own, pooled, rows in zip(np.bincount(cells, events, len(at_risk)),
                                                          shared.events, at_risk, strict=True) if own)

    def evaluate(self, beta: Array) -> Program[Evaluation]:
        x, slots = self._x[:, 1:], self._slots
        with np.errstate(all="ignore"):
            eta = x @ beta
            risk = np.exp(eta)
            own = np.stack([self._exposure(column * risk) for column in self._x.T], axis=1)
        exposed, = yield from add_reals("risk sums by time", [own], beta, WIDE_BITS)
        with np.errstate(all="ignore"):
            rates, means = self._ties / exposed[:, 0], exposed[:, 1:] / exposed[:, :1]
            expected = risk * (np.cumsum(rates * self._widths)[slots] - rates[slots] * self._missed)
            information = (x.T * expected) @ x - (means.T * self._share) @ means
            parts = [self._log_rows - self._share @ np.log(rates) - self._events @ eta,
                     (self._events - expected) @ x, upper(information)]
        self._last = risk, rates, means, exposed
        loss, score, upper_half = yield from add_reals("likelihood, score and information", parts,
                                                       [beta, self._state])
        return Evaluation(float(loss), score, symmetric(upper_half))

    def _exposure(self, weights: Array) -> Array:
        present = np.cumsum(np.bincount(self._slots, weights, len(self._ties))[::-1])[::-1]
        return np.asarray(present * self._widths
                          - np.bincount(self._slots, weights * self._missed, len(self._ties)))

    def baseline(self) -> Baseline:
        risk, rates, means, _ = self._last
        rates = rates[self._time_of]
        return Baseline(self._x[:, 1:], risk, rates * self._hazard, rates * self._tied_hazard,
                        means[self._time_of])

    def changes_if_coarser(self) -> list[Array]:
        """The site's share of what the last score would gain if the times were merged in pairs, in two ways.

        That is usually more than merging them has cost, and follows from the sums that are already known.
        """
        _, _, means, exposed = self._last
        changes = []
        for parity in 0, 1:
            pairs = (np.arange(len(means))[::-1] + parity) // 2
            joint = np.stack([np.bincount(pairs, column)[pairs] for column in exposed.T], axis=1)
            changes.append(self._ties @ (means - joint[:, 1:] / joint[:, :1]))
        return [change * (self._share.sum() / self._ties.sum()) for change in changes]


def _nelson_aalen(at_risk: Array, events: Array) -> tuple[Array, Array]:
    """Returns each time's hazard, and the part of it that its tied events miss on average."""
    hazard = _harmonic(at_risk) - _harmonic(at_risk - events)
    return hazard, np.where(events > 1, hazard * at_risk / np.maximum(events, 1) - 1, 0)


def _harmonic(n: Array) -> Array:
    """1 + 1/2 + ... + 1/n, within 0.002."""
    return np.asarray(np.where(n > 0, np.log(n + 0.5 + 1 / (24 * n + 12)) + np.euler_gamma, 0))
