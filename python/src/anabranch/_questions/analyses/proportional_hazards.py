# SPDX-License-Identifier: Apache-2.0
"""The score test of whether a stratified Cox model gains from products of its terms with the time."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import with_terms
from anabranch._questions.analyses.newton import Singular, inverse, product, symmetric
from anabranch._questions.analyses.partial_likelihood import PartialLikelihood
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals

ALL_TERMS = "all terms"
CANCELLATION = 1e3  # the information about a trend is a difference, which loses about this much precision


def score_tests(analysis: Analysis, strata: Sequence[tuple[PartialLikelihood, Array]], ends: Array,
                beta: Array, events: int) -> Program[Document]:
    """strata: each with its distinct times. ends: the site's event times. events: of all sites

    The time scale is t / (t + m). It is bounded like a rank, but needs only one sum of the event times. Their
    square roots keep a few very late events from deciding m.
    """
    (roots,), = yield from add_reals("the sum of the square roots of the event times",
                                     [[np.sqrt(ends).sum()]], beta, WIDE_BITS)
    middle = float(roots / events * (roots / events)) or 1.0
    scores, halves = np.zeros((3, len(beta))), np.zeros((3, len(beta) * (len(beta) + 1) // 2))
    for likelihood, times in strata:
        scale = (times - middle) / (times + middle)  # centering changes no test, and keeps more digits
        for power, (_, score, half) in enumerate(likelihood.weighted_terms(beta, [1, scale, scale * scale])):
            scores[power] += score
            halves[power] += half
    trend, *pooled = yield from add_reals("score and information, weighted by the time scale",
                                          [scores[1], *halves], [beta, middle], WIDE_BITS)
    plain, mixed, squared = map(symmetric, pooled)
    information = squared - product(product(mixed, inverse(plain)), mixed)

    def statistic(chosen: list[int]) -> float | None:
        try:
            covariance = inverse(information[np.ix_(chosen, chosen)],
                                 CANCELLATION * squared.diagonal()[chosen])
        except Singular:  # as when all events have one time
            return None
        return math.fsum((trend[chosen] * product(covariance, trend[chosen])).tolist())

    return {"time_scale": middle, "hazard_tests": [
        {"term": name, "statistic": statistic(chosen), "df": len(chosen)}
        for name, chosen in _hypotheses(analysis)]}


def _hypotheses(analysis: Analysis) -> list[tuple[str, list[int]]]:
    """Each coefficient, each term that is not one of them, and all terms, with their indices."""
    model = with_terms(analysis)
    single = [(regressor.name, [index]) for index, (_, regressor) in enumerate(model)]
    whole: dict[str, list[int]] = {}
    for index, (term, _) in enumerate(model):
        whole.setdefault(":".join(term), []).append(index)
    return [*single, *(each for each in whole.items() if each not in single),
            (ALL_TERMS, list(range(len(model))))]
