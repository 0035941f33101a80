# SPDX-License-Identifier: Apache-2.0
"""The AUC and the average precision at one or two sites, which cannot hide their bins from each other.

Each site ranks its rows exactly among its own, and by the pooled intervals among those of the other site.
"""

from __future__ import annotations

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.evaluations.ranking import Estimate, Ranking
from anabranch._questions.totals.program import Program, add_reals


class IntervalRanks:
    def __init__(self, ranking: Ranking) -> None:
        self.scores, self.bins, self.histograms = ranking.scores, ranking.bins, ranking.histograms

    def auc(self, with_squares: bool) -> Program[tuple[Estimate, list[float]]]:
        """Also returns the squares for `Ranking.variance`."""
        negative, positive = (each.rows for each in self.histograms)
        shares = [1 - self._below(0, 1, 0.5) / positive, self._below(1, 0, 0.5) / negative]
        rarer = int(positive <= negative)  # the other label has the narrower intervals
        totals, squares = yield from add_reals("the ranks of the rows among those of the other label", [
            shares[rarer].sum(axis=1), [np.square(each[0]).sum() for each in shares if with_squares]])
        value, *ends = (totals / min(negative, positive)).tolist()
        return Estimate(value, *sorted(ends)), squares.tolist()

    def average_precision(self) -> Program[Estimate]:
        """As in scikit-learn, it is the mean precision at the score of each event."""
        wrong, hits = (each.rows - self._below(1, label, 0) for label, each in enumerate(self.histograms))
        hits = hits[[0, 2, 1]]  # the precision is lowest with the fewest hits and the most wrong rows
        totals, = yield from add_reals("the precision at each event", [(hits / (hits + wrong)).sum(axis=1)])
        return Estimate(*(totals / self.histograms[1].rows).tolist())

    def _below(self, label: int, other: int, tie: float) -> Array:
        """Returns how many pooled rows of a label are below each of the site's: about, at least and at most.

        Only the other sites' rows in the same interval are in doubt. They are taken to lie like this site's.
        label: of the site's rows. tie: what an equal score counts
        """
        def place(among: Array, tie: float) -> tuple[Array, Array]:
            start, end = np.searchsorted(self.bins.of(among), histogram.edges[[interval, interval + 1]])
            left, right = np.searchsorted(among, scores), np.searchsorted(among, scores, "right")
            return left - start + tie * (right - left), end - start

        scores, histogram = self.scores[label], self.histograms[other]
        interval = histogram.interval_of(self.bins.of(scores))
        lower, own = place(self.scores[other], tie)
        share = np.divide(*place(np.sort(np.concatenate(self.scores)), 0.5))
        shares = np.where(histogram.ties(self.bins)[interval], tie, [share, 0 * share, 0 * share + 1])
        return np.asarray(histogram.below[interval] + lower + shares * (histogram.counts[interval] - own))
