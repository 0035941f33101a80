# SPDX-License-Identifier: Apache-2.0
"""A group's pooled hazards on the grid, the estimates that follow from them, and each row's influence."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array


class FollowUp(NamedTuple):
    """The site's rows. slots: in the grid. causes: 0 for a censored row. weights: 0 outside the group"""

    slots: Array
    causes: Array
    weights: Array


class Hazards:
    """at_risk, ended: by time. They can be sums of weights"""

    def __init__(self, at_risk: Array, ended: Array) -> None:
        self.ended = ended
        self._inverse = np.divide(1, at_risk, out=np.zeros(len(at_risk)), where=at_risk > 0)
        self.hazards = np.minimum(ended * self._inverse, 1)
        self.survival = np.cumprod(1 - self.hazards)
        self.before = np.append(1, self.survival[:-1])
        self._odds = np.divide(1, 1 - self.hazards, out=np.zeros(len(at_risk)), where=self.hazards < 1 - 1e-9)

    @staticmethod
    def of(censored: Array, ended: Array) -> Hazards:
        return Hazards(np.cumsum((censored + ended)[::-1])[::-1], ended)

    @property
    def steps(self) -> Array:
        """How far one event, or one unit of weight, moves a curve at each time."""
        return np.asarray(self.before * self._inverse)

    def _influence(self, rows: FollowUp, slopes: Array, of_cause: Array | float = 0, share: Array | float = 0,
                   is_cause: Array | bool = False) -> Array:
        """slopes: of the estimate by each hazard. of_cause: what the cause with this share adds to them"""
        expected = np.cumsum((slopes + of_cause * share) * self.hazards * self._inverse)
        observed = ((rows.causes > 0) * (slopes * self._inverse)[rows.slots]
                    + is_cause * (of_cause * self._inverse)[rows.slots])
        return np.asarray(rows.weights * (observed - expected[rows.slots]))

    def _until(self, time: int) -> Array:
        return np.arange(len(self.hazards)) <= time

    def log_survival_influence(self, rows: FollowUp, time: int) -> Array:
        return self._influence(rows, -self._odds * self._until(time))

    def incidence(self, share: Array) -> Array:
        """Aalen and Johansen's estimate. share: of the cause among the events at each time"""
        return np.cumsum(self.before * self.hazards * share)

    def incidence_influence(self, rows: FollowUp, share: Array, is_cause: Array, time: int) -> Array:
        incidence, until = self.incidence(share), self._until(time)
        return self._influence(rows, (incidence - incidence[time]) * self._odds * until, self.before * until,
                               share, is_cause)

    def incidence_variance(self, share: Array) -> Array:
        """For unweighted rows, the sum of the squared influences at each time."""
        found, own = self.incidence(share), self.hazards * share
        greenwood, mixed = self.hazards * self._odds * self._inverse, own * self.steps
        return np.asarray(np.maximum(
            found**2 * np.cumsum(greenwood) - 2 * found * np.cumsum(found * greenwood + mixed)
            + np.cumsum(found**2 * greenwood + 2 * found * mixed + self.before * (1 - own) * mixed), 0))

    def _areas(self, widths: Array) -> Array:
        """Under the curve, from each time on."""
        return np.cumsum((self.survival * widths)[::-1])[::-1]

    def restricted_mean(self, widths: Array, horizon: float) -> float:
        """widths: for how long the value at each time holds before the horizon"""
        return horizon - float(((1 - self.survival) * widths).sum())

    def restricted_mean_influence(self, rows: FollowUp, widths: Array) -> Array:
        return self._influence(rows, -self._areas(widths) * self._odds)

    def restricted_mean_variance(self, widths: Array) -> float:
        """For unweighted rows."""
        return float((self._areas(widths) ** 2 * self.hazards * self._odds * self._inverse).sum())


def widths_of(grid: Array, horizon: float, is_rounded: bool) -> Array:
    """An event that is rounded up to the grid has happened in the middle of its step, on average."""
    starts = (np.append(0, grid[:-1]) + grid) / 2 if is_rounded else grid
    return np.append(np.diff(np.minimum(np.append(starts, np.inf), horizon)), 0)
