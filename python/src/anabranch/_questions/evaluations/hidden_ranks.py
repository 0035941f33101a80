# SPDX-License-Identifier: Apache-2.0
"""The AUC and the average precision at several sites, from bins whose counts no sum shows.

Only the order of the rows within a bin is in doubt, however wide the intervals that pass are.
"""

from __future__ import annotations

import hashlib
import random

import numpy as np

from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._questions.disclosure.hidden_products import BITS, HiddenProducts, times
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.pooled_test import MISMATCH
from anabranch._questions.evaluations.ranking import Estimate, Ranking
from anabranch._questions.totals.program import Program

PRECISION_BITS = 20  # of the average precision
CUTS = 8  # of each range in one step of a search


class HiddenRanks:
    """negative, positive: the site's shares of the pooled rows in each bin, from the highest score down"""

    def __init__(self, ranking: Ranking, limits: Limits, products: HiddenProducts, negative: Array,
                 positive: Array) -> None:
        self._ranking, self._limits, self._products = ranking, limits, products
        self._negative, self._positive, self._is_loose = negative, positive, ~ranking.bins.ties[::-1]

    @staticmethod
    def of(ranking: Ranking, limits: Limits) -> Program[HiddenRanks]:
        products = yield from HiddenProducts.agreed(limits.terms.test)
        shares = yield from products.shares([ranking.bins.counted(each)[::-1] for each in ranking.scores])
        return HiddenRanks(ranking, limits, products, *shares)

    def auc(self, with_squares: bool) -> Program[tuple[Estimate, list[float]]]:
        """Also returns the squares for `Ranking.variance`."""
        negative, positive, pairs = self._negative, self._positive, 2 * self._ranking.pairs
        # Twice the rows of the other label that are on the right side, where a tie counts half.
        above = 2 * positive.cumsum(axis=1) - positive
        below = 2 * negative[:, ::-1].cumsum(axis=1)[:, ::-1] - negative
        own = [(wins := times(positive, below)).sum(), times(negative, positive)[self._is_loose].sum()]
        if with_squares:
            weighted = yield from self._products.shares([times(negative, above), wins])
            own += [times(*each).sum() for each in zip(weighted, (above, below), strict=True)]
        won, doubtful, *squares = yield from self._products.opened("the pairs of rows that are in order", own)
        if not 0 <= doubtful <= won <= pairs:
            raise ShareableError(MISMATCH)
        return (Estimate(won / pairs, (won - doubtful) / pairs, (won + doubtful) / pairs),
                [total / (2 * other.rows) ** 2
                 for total, other in zip(squares, self._ranking.histograms[::-1], strict=False)])

    def average_precision(self) -> Program[Estimate]:
        """As in scikit-learn, it is the mean ratio of an event's rank among the events to that among all.

        Products cannot divide by a rank r. If r lies between l and h, then y = (l + h - r) / m is close to
        1 / r for a suitable m. With e = 1 - r y, the relative error of y (1 + e + e²) is only e³.
        """
        products, positive, both = self._products, self._positive, self._negative + self._positive
        events, (low, high) = self._ranking.histograms[1].rows, (yield from self._rank_ranges())
        scale = 4 * low * high + (low + high) ** 2  # 8 m, which is also the unit of e below
        ranks, unit = both.cumsum(axis=1), 1 << BITS - events.bit_length() - 2
        line = products.constant(low + high) - ranks
        hits, product = yield from products.shares([times(positive, positive.cumsum(axis=1)),
                                                    times(ranks, line)])
        miss = products.constant(scale) - 8 * product
        first, square = yield from products.shares([times(hits, line), times(miss, miss)])
        precisions = times(first, products.constant(scale**2) + scale * miss + square)
        # Another row in an event's bin changes its precision by at most 1 / r, and r is then at least 2.
        weights = (unit // np.maximum(low, 2))[self._is_loose]
        doubts = times(positive, self._negative), times(positive, positive) - positive[0]
        own = [precisions @ (8 * unit // scale**3), *(each[self._is_loose] @ weights for each in doubts)]
        own = [each + noise for each, noise in zip(own, self._noise(unit * events), strict=True)]
        value, up, down = (each / (unit * events)
                           for each in (yield from products.opened("the precision at each event", own)))
        errors, is_first = ((high - low) ** 6 / scale**3).astype(float), low == 1
        later = float(errors[~is_first].max(initial=0))
        error = float((errors * high)[is_first].max(initial=0)) / events + value * later / (1 - later)
        return Estimate(min(value, 1), max(value - error - down / 2, 0), min(value + error + up, 1))

    def _noise(self, one: int) -> list[int]:
        """All digits of the three sums would give the label at each rank, so each site blurs the last ones.

        The same scores get the same noise, which repeated runs cannot average. The lower bound allows for it.
        """
        chance = random.Random(hashlib.sha256(np.concatenate(self._ranking.scores).tobytes()).digest())
        most = (one >> PRECISION_BITS) // len(self._limits.seat.sites)
        value, up, down = (chance.randrange(most) for _ in range(3))
        return [value, up, down + 2 * most]

    def _rank_ranges(self) -> Program[tuple[Array, Array]]:
        """For each bin, the least and the greatest rank that its last row can have, within a factor of 2.

        That takes a few quantiles of the scores, each with enough rows on both sides.
        """
        ranking, least = self._ranking, self._limits.pooled
        own = ranking.bins.counted(np.concatenate(ranking.scores))[::-1].cumsum()
        rows = sum(each.rows for each in ranking.histograms)
        ranks = (least + 1) << np.arange(((rows - least) // (least + 1)).bit_length())
        start, end = np.zeros((len(ranks), 1), int), np.full((len(ranks), 1), len(own) - 1)
        while (start < end).any():
            cuts = start + (end - start) * np.arange(CUTS) // CUTS
            place = (yield from self._limits.is_below(own[cuts], ranks[:, None])).sum(axis=1, keepdims=True)
            start, end = (np.take_along_axis(np.hstack(each), place, 1)
                          for each in ([start, cuts + 1], [cuts, end]))
        steps = np.searchsorted(start[:, 0], np.arange(len(own)), "right")
        return np.append(1, ranks).astype(object)[steps], np.append(ranks - 1, rows).astype(object)[steps]
