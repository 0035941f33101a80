# SPDX-License-Identifier: Apache-2.0
"""What `where` and `derive` add to an analysis of any kind."""

from __future__ import annotations

import numpy as np

from anabranch._analysis.definition import Analysis
from anabranch._analysis.limits import Limits
from anabranch._analysis.program import Program, Request, counts
from anabranch._analysis.rows import Rows
from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._tables.derivations import LOG, RATIO
from anabranch._totals import flow
from anabranch._totals.small_cells import DEFAULT_MIN_CELL, is_small

DOMINANCE = 10  # times the norm of all but the few largest values


def require_no_outliers(analysis: Analysis, rows: Rows, limits: Limits) -> None:
    """A researcher can put the pole of a ratio beside one row's value. Sums would then be that row's."""
    preparation, few = analysis.preparation, limits.pooled - 1 if limits.checks_design else 0
    for name in analysis.columns if few else ():
        is_weight = name == analysis.options.get("weights")
        has_pole = any(preparation.derived[each].function in (LOG, RATIO)
                       for each in preparation.closure([name]) if each in preparation.derived)
        if (is_weight or has_pole) and name not in analysis.categories:
            values = rows[name][~np.isnan(rows[name])]
            center = 0 if is_weight or not len(values) else np.median(values)
            sizes = np.sort(np.abs(values - center))
            if len(sizes) > 2 * few and sizes[-1] > DOMINANCE * np.linalg.norm(sizes[:-few]) > 0:
                raise RefusalError(f"a few of this site's rows outweigh all others in {name!r}, so the sums "
                                   "would show them", "cut it into categories, or exclude extreme values")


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
