# SPDX-License-Identifier: Apache-2.0
"""The partial likelihood of a shared baseline on the recorded times, with Efron's method for ties."""

from __future__ import annotations

from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.newton import Evaluation, symmetric
from anabranch._questions.analyses.partial_likelihood import PartialLikelihood, add_up
from anabranch._questions.disclosure.hidden_products import HiddenProducts
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals, together


def with_hidden_means(own: list[Any], means: Array, products: HiddenProducts, beta: Array, state: list[Any]
                      ) -> Program[Evaluation]:
    """Adds up an evaluation, and takes the products of the risk sets' means off its information.

    A term's sums by time stay hidden. That of a rare indicator would be a single row's risk, and the risks of
    a few iterations would give that row's other terms.
    means: the site's part of them by time, each multiplied by the square root of its weight
    """
    both: list[Program[Any]] = [add_up(own, beta, state), products.gram("products of means by time", means)]
    total, squares = yield from together(both)
    return Evaluation(total.loss, total.score, total.information - symmetric(squares))


class SharedLikelihood(PartialLikelihood):
    """ties: the events of all sites at each time"""

    def __init__(self, matrix: Array, slots: Array, events: Array, ties: Array, products: HiddenProducts
                 ) -> None:
        super().__init__(matrix, slots, events, len(ties), ties)
        self._products = products

    def evaluate(self, beta: Array, state: list[Any]) -> Program[Evaluation]:
        eta, risk, leaving, tied = self._risks(beta)
        leaving[:, 0], tied[:, 0] = yield from add_reals("risk sums by time", [leaving[:, 0], tied[:, 0]],
                                                         beta, WIDE_BITS)
        sets, has_events = self._sets(risk, leaving, tied), self._ties > 0
        at_risk, tied = sets.at_risk[has_events], sets.tied[has_events]
        with np.errstate(all="ignore"):
            # A time's products are a quadratic form in its two sums, which is the sum of two squares.
            plain, mixed, squared = sets.efron[3:, has_events, None]
            means = np.vstack([np.sqrt(plain) * (at_risk - mixed / plain * tied),
                               np.sqrt(np.maximum(squared - mixed / plain * mixed, 0)) * tied])
        nothing = np.zeros(sets.tied.shape)
        own = self._terms(eta, risk, sets._replace(at_risk=nothing, tied=nothing))
        return (yield from with_hidden_means(own, means, self._products, beta, state))
