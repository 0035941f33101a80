# SPDX-License-Identifier: Apache-2.0
"""Pooled accuracy, AUC, ROC and calibration from summed histograms.

No fixed bins suit both logits and probabilities near 0. The first round therefore counts the scores in
logarithmic bins, and the second divides each bin by its share of the rows and counts by label.
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._totals.digits import Field, Layout, Totals

# Binary fractions, so that every platform computes the same edges. 0, 0.5 and 1 are among them.
_STEPS = np.array([math.ldexp(quarter, power - 2) for power in range(-150, 32) for quarter in range(4, 8)])
COARSE = np.unique(np.concatenate([-_STEPS, [0], _STEPS, 1 - _STEPS[_STEPS < 0.5]]))
DIVISIONS = 4_000
FINE_BINS = len(COARSE) + 1 + DIVISIONS
LAYOUT = Layout([
    {"scores": Field(len(COARSE) + 1)},
    {"negative": Field(FINE_BINS), "positive": Field(FINE_BINS), "rows": Field(1), "logits": Field(1),
     "correct": Field(1), "labelled": Field(1)}])
ROC_POINTS = 200
DECILES = 10


class Outcomes(NamedTuple):
    """What a model has made of one site's held-out rows.

    correct, labelled: the predictions behind an accuracy, if the task is not binary
    scores, positive: of each row of a binary task
    are_logits: whether the scores are known to be, even if all lie between 0 and 1
    """

    rows: int
    correct: int = 0
    labelled: int = 0
    scores: Array = np.zeros(0)
    positive: Array = np.zeros(0, bool)
    are_logits: bool = False

    def totals(self, earlier: list[Totals]) -> Totals:
        if not earlier:
            return {"scores": _histogram(self.scores, COARSE, len(COARSE) + 1)}
        edges = fine_edges(earlier[0]["scores"])
        return {"negative": _histogram(self.scores[~self.positive], edges, FINE_BINS),
                "positive": _histogram(self.scores[self.positive], edges, FINE_BINS), "rows": [self.rows],
                "logits": [int(self.are_logits)], "correct": [self.correct], "labelled": [self.labelled]}


def _histogram(scores: Array, edges: Array, length: int) -> list[int]:
    """A bin includes its high end, because a score predicts the positive class only above a threshold."""
    return list(np.bincount(np.searchsorted(edges, scores), minlength=length).tolist())


def fine_edges(counts: list[int]) -> Array:
    rows, edges = max(1, sum(map(abs, counts))), [COARSE]
    for low, high, count in zip(COARSE[:-1], COARSE[1:], counts[1:-1], strict=True):
        if (parts := 1 + abs(count) * DIVISIONS // rows) > 1:
            edges.append(low + (high - low) * (np.arange(1, parts) / parts))
    return np.unique(np.concatenate(edges))


def pooled(rounds: list[Totals]) -> Document:
    """Everything rests on the second round, so a site that has dropped out is in none of it."""
    edges, totals = fine_edges(rounds[0]["scores"]), rounds[1]
    negative, positive = (np.array(totals[name][:len(edges) + 1], float) for name in ("negative", "positive"))
    (correct,), (labelled,), both = totals["correct"], totals["labelled"], negative + positive
    result: Document = {"rows": totals["rows"][0], "accuracy": correct / labelled if labelled else None,
                        "auc": None, "roc": [], "calibration": []}
    if labelled or not both.any() or both.sum() != result["rows"]:
        return result | ({"accuracy": None} if both.any() else {})
    high = np.append(edges, np.inf)
    are_logits = totals["logits"][0] or both[(high < 0) | (high > 1)].any()
    hits = np.where(high > (0 if are_logits else 0.5), positive, negative)
    result["accuracy"] = float(hits.sum() / both.sum())
    middle = (np.append(edges, edges[-1]) + np.append(edges[0], edges)) / 2
    chance = np.exp(-np.logaddexp(0, -middle)) if are_logits else np.clip(middle, 0, 1)
    result["calibration"] = _calibration(chance, positive, both)
    if negative.any() and positive.any():
        pairs = positive @ (np.cumsum(negative) - negative / 2)
        result.update(auc=float(pairs / positive.sum() / negative.sum()), roc=_roc(negative, positive))
    return result


def _roc(negative: Array, positive: Array) -> list[list[float]]:
    """Points of (false positive rate, true positive rate), about evenly spaced along the curve."""
    points = np.column_stack([np.append(0, np.cumsum(each[::-1])) / each.sum()
                              for each in (negative, positive)])
    _, kept = np.unique(np.floor(points.sum(axis=1) * ROC_POINTS / 2), return_index=True)
    return list(points[kept].tolist())


def _calibration(chance: Array, positive: Array, both: Array) -> list[list[float]]:
    """Points of (mean predicted probability, observed frequency). Deciles also suit rare outcomes."""
    decile = ((np.cumsum(both) - both / 2) * DECILES // both.sum()).astype(np.int64)
    rows, predicted, observed = (np.bincount(decile, each) for each in (both, both * chance, positive))
    return list((np.column_stack([predicted, observed])[rows > 0] / rows[rows > 0, None]).tolist())
