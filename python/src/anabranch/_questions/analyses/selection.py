# SPDX-License-Identifier: Apache-2.0
"""What `where` and `derive` add to an analysis of any kind."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals import flow
from anabranch._questions.totals.outliers import Outliers, has_pole
from anabranch._questions.totals.program import Program, Request, counts
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL, is_small
from anabranch._tables.tables import CHUNK_CELLS


def require_no_outliers(analysis: Analysis, rows: Rows, limits: Limits) -> None:
    for name in analysis.columns if limits.checks_design and limits.pooled > 1 else ():
        is_weight = name == analysis.options.get("weights")
        if (is_weight or has_pole(analysis.preparation, name)) and name not in analysis.categories:
            outliers = Outliers(limits.pooled)
            for start in range(0, len(rows), CHUNK_CELLS):
                values = rows[name][start:start + CHUNK_CELLS]
                outliers.add(values[~np.isnan(values)])
            outliers.require_none(name, 0 if is_weight else None)


def with_flow(program: Program[Document], rows: Rows, limits: Limits) -> Program[Document]:
    """Counts the excluded rows once the program has checked the site's own."""
    totals: list[int] | None = None
    try:
        request = next(program)
        totals = yield from _flow(rows, limits)
        while True:
            request = program.send((yield request))
    except StopIteration as end:
        result: Document = end.value
    return result | {"flow": (yield from _flow(rows, limits)) if totals is None else totals}


def _flow(rows: Rows, limits: Limits) -> Program[list[int]]:
    excluded, least = np.array(rows.excluded), limits.pooled if limits.checks_design else 1
    sites, = yield Request("the criteria that exclude many rows",
                           [counts(excluded >= max(least, DEFAULT_MIN_CELL))])
    is_hidden = limits.own == 1 and least <= DEFAULT_MIN_CELL and sites[is_small(excluded, least)].all()
    total, = yield Request("the rows that each criterion excludes",
                           [counts(flow.shared(rows.excluded, rows.listed, least, bool(is_hidden)))])
    return [int(each) for each in total]
