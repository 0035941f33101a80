# SPDX-License-Identifier: Apache-2.0
"""How well a model's probabilities match the events, from sums over whole labels and groups of intervals."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.newton import Evaluation, newton
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations.histograms import Histogram, common_edges
from anabranch._questions.evaluations.ranking import Ranking
from anabranch._questions.totals.program import WIDE_BITS, FitError, Program, add_reals

GROUPS = 10
LINE = "calibration_intercept", "calibration_slope"
MAX_LOGIT = 100  # a larger one would outweigh all other rows
SMALL_ERROR = 0.05  # of a row's probability
NORMAL_975 = 1.959963984540054  # the quantile of a two-sided 95% interval


def interval(value: float, variance: float) -> list[float]:
    return [value + sign * NORMAL_975 * math.sqrt(variance) for sign in (-1, 1)]


def _chances(scores: Array, are_logits: bool) -> Array:
    return np.asarray(np.exp(-np.logaddexp(0, -scores))) if are_logits else scores


def curve(ranking: Ranking, are_logits: bool, limits: Limits) -> Program[Document]:
    """Returns the points of (mean probability, observed frequency), and observed over expected events."""
    edges, below = _groups(ranking.histograms)
    scores = np.concatenate(ranking.scores)
    bins = ranking.bins.of(scores)
    groups, count = np.searchsorted(edges[1:-1], bins, "right"), len(edges) - 1
    # Among ties, a group's sum would show the scores of a few other rows.
    loose = np.bincount(groups[~ranking.bins.ties[bins]], minlength=count)
    parts = yield from limits.merged_in_order(loose, [[each] for each in range(count)])
    if not parts:
        return {}
    starts = [part[0] for part in parts]
    own = np.add.reduceat(np.bincount(groups, _chances(scores, are_logits), count), starts)
    expected, = yield from add_reals("the predicted events in groups of rows", [own], bits=WIDE_BITS)
    sizes, total = np.add.reduceat(np.diff(below), starts, axis=1), math.fsum(expected.tolist())
    return {"calibration": (np.array([expected, sizes[1]]) / sizes.sum(axis=0)).T.tolist(),
            "observed_over_expected": ranking.histograms[1].rows / total if total else None}


def _groups(histograms: Sequence[Histogram]) -> tuple[Array, Array]:
    """The common edges that are closest to the deciles."""
    edges, below = common_edges(histograms)
    rows = below.sum(axis=0)
    kept = np.unique(np.abs(GROUPS * rows - np.arange(GROUPS + 1)[:, None] * rows[-1]).argmin(axis=1))
    return edges[kept], below[:, kept]


def brier(ranking: Ranking, are_logits: bool, limits: Limits) -> Program[float | None]:
    """Returns None if the score would count the few errors of a model that is almost always certain."""
    errors = np.concatenate([np.abs(_chances(each, are_logits) - label)
                             for label, each in enumerate(ranking.scores)])
    if not (yield from limits.passes(np.array([(errors > SMALL_ERROR).sum()])))[0]:
        return None
    total, = yield from add_reals("the squared errors of the probabilities", [np.square(errors).sum()])
    return float(total) / sum(each.rows for each in ranking.histograms)


def line(scores: Sequence[Array], are_logits: bool, limits: Limits) -> Program[Document]:
    """The logistic regressions of the label on the logit, first with a slope of 1. Empty if they fail."""
    logits, labels = np.concatenate(scores), np.repeat([0.0, 1.0], [*map(len, scores)])
    if not are_logits:
        with np.errstate(divide="ignore"):
            logits = np.log(logits) - np.log1p(-logits)
    if (yield from limits.terms.test.any_site(np.array([(np.abs(logits) > MAX_LOGIT).any()])))[0]:
        return {}

    def evaluate(beta: Array) -> Program[Evaluation]:
        terms = np.array([np.ones_like(logits), logits])[:len(beta)]
        margins = beta @ terms + (logits if len(beta) == 1 else 0)
        chances = _chances(margins, True)
        loss, score, information = yield from add_reals("the score and information of the calibration", [
            (np.logaddexp(0, margins) - labels * margins).sum(), terms @ (labels - chances),
            (terms[:, None] * terms * (chances * _chances(-margins, True))).sum(axis=2)], beta)
        return Evaluation(float(loss), score, information)

    found: Document = {}
    for size, name in enumerate(LINE, 1):
        try:
            beta, covariance, _ = yield from newton(evaluate, np.zeros(size), LINE[:size])
        except FitError:
            continue
        value = float(beta[-1])
        found |= {name: value, f"{name}_interval": interval(value, float(covariance[-1, -1]))}
    return found
