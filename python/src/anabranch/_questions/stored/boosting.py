# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of boosted trees, which counted rows in any interval and had leaves of any size."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import boosting
from anabranch._questions.analyses.bins import KEY_BITS, Bins, bin_size, edges_of, feature_names
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.stored import design_check
from anabranch._questions.totals.program import Program, Request, counts

STEP_BITS = 4
FEWEST_DIVIDED = 5


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    """limits: must be off"""
    return _Earlier(analysis, rows, limits).fit()


class _Earlier(boosting.Boosting):
    def fit(self) -> Program[Document]:
        self._earlier: Document = {}
        fit = yield from super().fit()
        del fit["missing"], fit["unused"]
        if self._analysis.version == 1:
            del self._earlier["missing"]
        return fit | self._earlier  # the digest of the result depends on the order of its keys

    def _count(self, labels: Array, views: list[View]) -> Program[list[Array]]:
        sizes, labels, *levels = yield Request("numbers of rows", [
            counts([0] * 4), counts(labels), *[design_check.levels(views)] * bool(views)])
        self._earlier["dropped"] = sizes[2:].tolist()
        if views and sizes[0] and (sizes[1] or not self._analysis["validation_fraction"]):
            yield from design_check.search(levels[0], views)
        return [sizes[:2], labels]

    def _find_bins(self) -> Program[list[Bins]]:
        """Each sum has divided the crowded intervals of float32 values into 16."""
        max_bin, rows = self._analysis["max_bin"], self._pooled_training
        is_first = self._analysis.version == 1
        crowded = [np.zeros(1, np.int64) for _ in feature_names(self._analysis)]
        settled = [np.zeros((2, 0), np.int64) for _ in crowded]  # the start and the rows of each interval
        for shift in range(KEY_BITS - STEP_BITS, -1, -STEP_BITS):
            starts = [np.add.outer(each, np.arange(1 << STEP_BITS) << shift).ravel() for each in crowded]
            if not any(map(len, starts)):
                break
            totals = yield Request("counts by interval",
                                   [counts(np.zeros(len(low)), rows.bit_length()) for low in starts], crowded)
            self._earlier.setdefault("missing", [rows - int(total.sum()) for total in totals])
            for index, (low, total) in enumerate(zip(starts, totals, strict=True)):
                sizes = np.append(settled[index][1], total)
                capacity = sizes.sum() if is_first else max_bin * bin_size(sizes, max_bin)
                divides = (2 * max_bin * total > capacity) & (total >= FEWEST_DIVIDED) & (shift > 0)
                crowded[index] = low[divides]
                kept = np.stack([low, total])[:, ~divides & (total > 0)]
                settled[index] = np.hstack([settled[index], kept])
        return [Bins(edges_of(each, max_bin, (each[1] > bin_size(each[1], max_bin)) & (not is_first)), True)
                for each in settled]
