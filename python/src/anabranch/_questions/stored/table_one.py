# SPDX-License-Identifier: Apache-2.0
"""Versions 4 and 5 of Table 1."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.table_one import QUARTILES, groups_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.order_statistics import FLOATS
from anabranch._questions.stored.quantiles import CUTS, FIRST_CUTS, QuantileSearch
from anabranch._questions.stored.steps import zeros
from anabranch._questions.totals.moments import SQUARE_BITS, SUM_BITS, mean_and_variance
from anabranch._questions.totals.program import FitError, Program, Request, counts


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    names, size = analysis["columns"], len(groups_of(analysis))
    widths = {name: len(analysis.categories[name]) for name in names if name in analysis.categories}
    numeric = [name for name in names if name not in widths]
    dropped, present, sizes, *_ = yield Request("the rows of each group and category", [
        zeros(2), zeros(len(names) * size), zeros(size), *(zeros(widths.get(name, 2)) for name in names)])
    if not sizes.any():
        raise FitError("no site has enough rows in any group")
    shape, none = (len(numeric), size), np.zeros(len(numeric) * size, object)
    flags, numbers, sums, squares, *counted = yield Request("counts, sums and sums of squares by group", [
        zeros(1 + len(names)), counts(none), Part(none, SUM_BITS), Part(none, SQUARE_BITS),
        *(zeros(size * each) for each in widths.values())])
    quartiles, grouped = yield from _quartiles(numbers.reshape(shape).tolist())
    columns: Document = {name: {"counts": total.reshape(size, -1).tolist()}
                         for name, total in zip(widths, counted, strict=True)}
    for name, *totals, found, sites in zip(numeric, *(each.reshape(shape).tolist() for each in (
            numbers, sums, squares)), quartiles, grouped, strict=True):
        moments = [(own[0], *mean_and_variance(*own))
                   for own in [*zip(*totals, strict=True), tuple(map(sum, totals))]]
        columns[name] = {"moments": [[count, mean, variance and math.sqrt(variance)]
                                     for count, mean, variance in moments],
                         "quartiles": found, "grouped": sites}
    for name, sites, own in zip(names, flags[1:].tolist(), present.reshape(-1, size).tolist(), strict=True):
        columns[name] |= {"reduced": sites, "present": own}
    return {"nobs": int(sizes.sum()), "dropped": dropped.tolist(), "sizes": sizes.tolist(),
            "left_out": int(flags[0]), "columns": {name: columns[name] for name in names}}


def _quartiles(numbers: Sequence[Sequence[int]]) -> Program[tuple[list[list[list[float | None]]], list[int]]]:
    """Returns those of each group and of all rows, and how many sites have grouped each column's values."""
    asked = [(count, QuantileSearch(count, False, QUARTILES, FLOATS))
             for sizes in numbers for count in [*sizes, sum(sizes)]]
    cuts = [FIRST_CUTS[:len(FIRST_CUTS) * bool(count)] for count, _ in asked]
    for step in range(len(CUTS)):
        if not any(map(len, cuts)):
            break
        totals = yield Request("counts below some values", [
            counts([0] * len(at), count.bit_length() + 1)
            for (count, _), at in zip(asked, cuts, strict=True)], cuts)
        for (count, search), at, total in zip(asked, cuts, totals, strict=True):
            if step:
                search.next_round()
            search.narrow(at, total.tolist(), count)
        cuts = [search.cuts() for _, search in asked] if step + 1 < len(CUTS) else []
    grouped, = yield Request("whether values were grouped", [zeros(len(numbers))])
    found = [[search.quantile(percent) for percent in QUARTILES] for _, search in asked]
    size = len(found) // max(len(numbers), 1)
    return [found[index * size:(index + 1) * size] for index in range(len(numbers))], grouped.tolist()
