# SPDX-License-Identifier: Apache-2.0
"""The weights of a site's rows, and what their estimation adds to the errors of a weighted estimate."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.heavy_rows import HeavyRows
from anabranch._questions.disclosure.isolation import Column
from anabranch._questions.totals.program import Program


class Scores(NamedTuple):
    """What follows from a propensity model. A slope is that of a logarithm, by the row's log-odds.

    terms: of the model
    target: each row's weight in the population that the estimand describes
    carried: takes the derivatives of some estimates by each row's log-odds. It returns how each row moves
        those estimates by way of the model
    """

    terms: Sequence[Column]
    weight_slopes: Array
    target: Array
    target_slopes: Array
    carried: Callable[[Array], Program[Array]]


@dataclasses.dataclass(frozen=True)
class Weighting:
    """values: the weights, divided by `unit`. mean: that of the values at all sites"""

    values: Array
    unit: float
    mean: float
    guard: HeavyRows
    scores: Scores | None = None

    def correction(self, influence: Array) -> Program[Array]:
        """Returns what the fit of the weights adds to `influence`.

        influence: by row and estimate, how far the row moves the estimate if the weights are fixed
        """
        if not self.scores:
            return np.zeros(influence.shape)
        return (yield from self.scores.carried(influence * self.scores.weight_slopes[:, None]))
