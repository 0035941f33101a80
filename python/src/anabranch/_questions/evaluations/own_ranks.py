# SPDX-License-Identifier: Apache-2.0
"""The exact AUC and average precision in a run of one site, which knows the order of all rows."""

from __future__ import annotations

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.evaluations.ranking import Estimate, Ranking
from anabranch._questions.totals.program import Program, add_reals


class OwnRanks:
    def __init__(self, ranking: Ranking) -> None:
        self._scores, self._rows = ranking.scores, [each.rows for each in ranking.histograms]

    def auc(self, with_squares: bool) -> Program[tuple[Estimate, list[float]]]:
        """Also returns the squares for `Ranking.variance`."""
        negative, positive = self._scores
        shares = [1 - _middle_ranks(negative, positive) / self._rows[1],
                  _middle_ranks(positive, negative) / self._rows[0]]
        total, squares = yield from add_reals("the ranks of the rows among those of the other label", [
            shares[1].sum(), [np.square(each).sum() for each in shares if with_squares]])
        value = float(total) / self._rows[1]
        return Estimate(value, value, value), squares.tolist()

    def average_precision(self) -> Program[Estimate]:
        """As in scikit-learn, it is the mean precision at the score of each event."""
        wrong, hits = (len(each) - np.searchsorted(each, self._scores[1]) for each in self._scores)
        total, = yield from add_reals("the precision at each event", [(hits / (hits + wrong)).sum()])
        value = float(total) / self._rows[1]
        return Estimate(value, value, value)


def _middle_ranks(scores: Array, among: Array) -> Array:
    return (np.searchsorted(among, scores) + np.searchsorted(among, scores, "right")) / 2
