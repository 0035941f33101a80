# SPDX-License-Identifier: Apache-2.0
"""The pooled scores of a binary task. Each is right, or absent with a note that says why."""

from __future__ import annotations

import math

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import bins, calibration, histograms
from anabranch._questions.evaluations.hidden_ranks import HiddenRanks
from anabranch._questions.evaluations.own_ranks import OwnRanks
from anabranch._questions.evaluations.ranking import Estimate, Ranking, auc_tolerance, precision_tolerance
from anabranch._questions.totals.program import Program, Request, counts

ROC_POINTS = 200
FURTHER = "interval of the AUC, average precision, Brier score, or calibration intercept or slope"


class BinaryScores:
    """scores: the site's own of each label, in ascending order

    is_varied: after `program`, whether sums over a label's rows may be shown
    """

    def __init__(self, scores: list[Array], are_logits: bool, limits: Limits) -> None:
        self._scores, self._are_logits, self._limits = scores, are_logits, limits
        self._found: Document = {"is_binary": True, "max_error": {}, "notes": []}
        self.is_varied = False

    def program(self) -> Program[Document]:
        limits, own = self._limits, np.array([*map(len, self._scores)])
        if not (yield from limits.passes(own)).all():
            self._note(f"there is no pooled score, because the rows of one label would show {limits.rule}")
            return self._found
        rows, = yield Request("the rows of each label", [counts(own)])
        self._found["events"], threshold = int(rows[1]), 0 if self._are_logits else 0.5
        grid = yield from bins.found(self._scores, rows, limits)
        cells = np.array([*map(grid.counted, self._scores)])
        ranking = Ranking(self._scores, grid, (yield from histograms.counted(cells, rows, grid, threshold,
                                                                             limits)))
        self._predictions(ranking, threshold)
        if not rows.all():
            self._note("there is no pooled AUC or calibration, because all rows have the same label")
            return self._found
        self._found["roc"] = _roc(ranking)
        # Many sums over a few values could be solved for the small cells that the intervals have merged.
        loose = cells[:, ~grid.ties].sum(axis=1)
        is_counted = [each.ties(grid)[each.counts > 0].all() for each in ranking.histograms]
        self.is_varied = bool(((yield from limits.passes(loose, if_empty=False)) | is_counted).all())
        yield from self._of_sums(ranking) if self.is_varied else self._of_counts(ranking, loose, rows)
        return self._found

    def _note(self, text: str) -> None:
        self._found["notes"].append(text)

    def _predictions(self, ranking: Ranking, threshold: float) -> None:
        cut, right = ranking.bins.of(np.array([threshold])) + 1, []
        for label, (name, histogram) in enumerate(zip(("specificity", "sensitivity"), ranking.histograms,
                                                      strict=True)):
            (fewest,), (most,) = histogram.before(cut)
            if fewest != most:
                self._note(f"there is no pooled {name} or accuracy, because the right or the wrong "
                           f"predictions for the label {label} would show {self._limits.rule}")
                continue
            right.append(int(histogram.rows - most if label else most))
            self._found[name] = right[-1] / histogram.rows if histogram.rows else None
        if right[1:]:
            self._found["accuracy"] = sum(right) / sum(each.rows for each in ranking.histograms)

    def _of_counts(self, ranking: Ranking, loose: Array, rows: Array) -> Program[None]:
        self._note(f"there is no calibration curve, {FURTHER}, because the model's output has few different "
                   f"values, and their counts would show {self._limits.rule}")
        bounds = bins.crowd(rows, self._limits)
        is_few, is_none = yield from self._limits.is_below(np.array([loose, loose]),
                                                           np.array([bounds, [1, 1]]))
        most = [0 if none else bound - 1 if few else None
                for bound, few, none in zip(bounds.tolist(), is_few, is_none, strict=True)]
        self._shows_auc(ranking.auc_of_counts(most), ranking)

    def _of_sums(self, ranking: Ranking) -> Program[None]:
        limits, found, are_logits = self._limits, self._found, self._are_logits
        # There would be about as many sums over a label as it has rows.
        has_rows = min(each.rows for each in ranking.histograms) >= 2 * limits.pooled
        ranks = (yield from HiddenRanks.of(ranking, limits)) if limits.seat.sites[1:] else OwnRanks(ranking)
        auc, squares = yield from ranks.auc(has_rows)
        if self._shows_auc(auc, ranking) and has_rows:
            variance = ranking.variance(auc.value, squares)
            found["auc_interval"] = np.clip(calibration.interval(auc.value, variance), 0, 1).tolist()
        found |= yield from calibration.curve(ranking, are_logits, limits)
        if "calibration" not in found:
            self._note(f"there is no calibration curve, because it would show {limits.rule}")
        if not has_rows:
            self._note(f"there is no {FURTHER}, because a label has fewer than {2 * limits.pooled} rows")
            return
        precision = yield from ranks.average_precision()
        self._shows("average_precision", "average precision", precision,
                    precision_tolerance(precision.value, ranking.histograms[1].rows))
        if (brier := (yield from calibration.brier(ranking, are_logits, limits))) is None:
            self._note(f"there is no Brier score, because the model's errors would show {limits.rule}")
        found |= {"brier": brier} | (yield from calibration.line(self._scores, are_logits, limits))
        if absent := [name.replace("_", " ") for name in calibration.LINE if name not in found]:
            self._note(f"there is no {' or '.join(absent)}, because the model's outputs separate the labels, "
                       f"are constant, or include a probability of 0 or 1 or a logit beyond "
                       f"±{calibration.MAX_LOGIT}")

    def _shows_auc(self, auc: Estimate, ranking: Ranking) -> bool:
        return self._shows("auc", "AUC", auc,
                           auc_tolerance(auc.value, *(each.rows for each in ranking.histograms)))

    def _shows(self, key: str, name: str, estimate: Estimate, tolerance: float) -> bool:
        if estimate.error > tolerance:
            low, high = math.floor(1000 * estimate.low) / 1000, math.ceil(1000 * estimate.high) / 1000
            self._note(f"there is no pooled {name}. It lies between {low:g} and {high:g}, and narrower "
                       f"intervals of the model's output would show {self._limits.rule}")
            return False
        self._found[key], self._found["max_error"][key] = estimate.value, round(estimate.error, 12)
        return True


def _roc(ranking: Ranking) -> list[list[float]]:
    """Exact points of (false positive rate, true positive rate), about evenly spaced along the curve."""
    _, below = histograms.common_edges(ranking.histograms)
    points = ((below[:, -1:] - below) / below[:, -1:]).T[::-1]
    _, kept = np.unique(np.floor(points.sum(axis=1) * ROC_POINTS / 2), return_index=True)
    return list(points[kept].tolist())
