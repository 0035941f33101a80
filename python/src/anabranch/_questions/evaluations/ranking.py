# SPDX-License-Identifier: Apache-2.0
"""What is known about the order of the pooled rows, and how close a score that rests on it must be."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.evaluations.bins import Bins
from anabranch._questions.evaluations.histograms import Histogram

TOLERANCE = 0.01


class Estimate(NamedTuple):
    """The score of the pooled rows is certain to lie between `low` and `high`."""

    value: float
    low: float
    high: float

    @property
    def error(self) -> float:
        return max(self.value - self.low, self.high - self.value)


def auc_tolerance(auc: float, negative: int, positive: int) -> float:
    """Half a standard error, by the formula of Hanley and McNeil (1982), which needs no further sum."""
    square = auc * auc
    variance = (auc - square + (positive - 1) * (auc / (2 - auc) - square)
                + (negative - 1) * (2 * square / (1 + auc) - square)) / (negative * positive)
    return max(TOLERANCE, math.sqrt(max(variance, 0)) / 2)


def precision_tolerance(precision: float, positive: int) -> float:
    """The binomial standard error of Boyd et al. (2013)."""
    return max(TOLERANCE, math.sqrt(max(precision * (1 - precision), 0) / positive))


@dataclasses.dataclass(frozen=True)
class Ranking:
    """scores: the site's own of each label, in ascending order. histograms: of each label"""

    scores: Sequence[Array]
    bins: Bins
    histograms: Sequence[Histogram]

    @property
    def pairs(self) -> int:
        return self.histograms[0].rows * self.histograms[1].rows

    def variance(self, auc: float, squares: Sequence[float]) -> float:
        """That of DeLong et al. (1988).

        squares: by label, the sum over its rows of the squared share of their pairs that are in order
        """
        return math.fsum(max(total / each.rows - auc * auc, 0) / (each.rows - 1)
                         for total, each in zip(squares, self.histograms, strict=True))

    def auc_of_counts(self, loose: Sequence[int | None]) -> Estimate:
        """Needs no further sum.

        loose: the most rows of each label whose scores are no ties, if that is known
        """
        spans = []
        for histogram, most in zip(self.histograms, loose, strict=True):
            first, last = histogram.edges[:-1], histogram.edges[1:] - 1
            if most is not None:  # these rows count as doubtful below, so the intervals shrink to their ties
                ties = np.array([-1, *np.flatnonzero(self.bins.ties), len(self.bins.ties)])
                inner = ties[np.searchsorted(ties, first)], ties[np.searchsorted(ties, last, "right") - 1]
                first, last = np.where(inner[0] <= inner[1], inner, [first, last])
            spans.append((first, last))
        (starts, ends), (first, last), (negative, positive) = *spans, self.histograms
        lowest = negative.below[np.searchsorted(ends, first)]
        highest = negative.below[np.searchsorted(starts, last, "right")]
        tied = np.append(negative.counts * ((starts == ends) & self.bins.ties[starts]), 0)
        # A tie with the first or the last score of the interval counts half.
        places = np.searchsorted(starts, [first, last])
        at_first, at_last = tied[places] * (np.append(starts, -1)[places] == [first, last])
        low, high = (int((positive.counts.astype(object) * each).sum()) / (2 * self.pairs)
                     for each in (2 * lowest + at_first, 2 * highest - at_last))
        doubt = sum((most or 0) / each.rows for most, each in zip(loose, self.histograms, strict=True))
        return Estimate((low + high) / 2, max(low - doubt, 0), min(high + doubt, 1))
