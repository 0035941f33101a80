# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of Kaplan-Meier curves."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._questions.analyses import (
    kaplan_meier,
)
from anabranch._questions.analyses.definition import (
    Analysis,
)
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.stored.steps import without
from anabranch._questions.totals.program import Program, Request, counts


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis.version > 4:
        return (yield from kaplan_meier.program(analysis, rows, limits))
    if analysis.version > 2:
        return (yield from without("outlasting", kaplan_meier.count(analysis, rows, limits)))
    cells = np.zeros((2, len(kaplan_meier.groups_of(analysis)), len(analysis["times"])))
    dropped, total, *rounded = yield Request(
        kaplan_meier.BY_TIME, [counts([0, 0]), counts(cells), *[counts([0])] * (analysis.version > 1)])
    return kaplan_meier.fit_of(analysis, total.reshape(cells.shape), dropped) | (
        {"rounded": bool(rounded[0][0])} if rounded else {})


