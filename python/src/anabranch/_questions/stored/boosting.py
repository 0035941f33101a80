# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of boosted trees."""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import (
    bins,
    boosting,
)
from anabranch._questions.analyses.definition import (
    Analysis,
)
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.stored.steps import without
from anabranch._questions.totals.program import Program


class _QuantileBins(boosting.Boosting):
    @staticmethod
    def find_edges(columns: Iterable[Array], max_bin: int, rows: int
                   ) -> Program[tuple[list[Array], list[int]]]:
        settled, present = yield from bins.find_intervals(columns, max_bin, rows, lambda sizes: sizes.sum())
        return [bins.edges_of(each, max_bin, np.zeros(each.shape[1], bool)) for each in settled], present


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis.version > 1:
        return boosting.program(analysis, rows, limits)
    return without("missing", _QuantileBins(analysis, rows, limits).fit())


