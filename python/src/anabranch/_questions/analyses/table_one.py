# SPDX-License-Identifier: Apache-2.0
"""The sums of Table 1: counts, moments and quartiles of each column in each group."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import CHUNK_VALUES, ROW_BITS
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.layout_sums import SITE_BITS
from anabranch._questions.totals.program import FitError, Program, Request, counts
from anabranch._questions.totals.quantiles import CUTS, FIRST_CUTS, QuantileSearch
from anabranch._questions.totals.small_cells import (
    DEFAULT_MIN_CELL,
    GroupedRanks,
    rounded_ranks,
    without_small_categories,
)
from anabranch._questions.totals.statistics import FEWEST_VALUES, left_out, needs_rounding, shows_few
from anabranch._questions.totals.statistics_rounds import VALUE_BITS
from anabranch._questions.totals.table_scan import Moments, mean_and_variance
from anabranch.errors import AnabranchError

QUARTILES = 25, 50, 75
FLOATS = 2**24  # in the interval of a quartile, which gives it eight digits
MAX_GROUPS, MAX_CELLS = 50, 1_000
MERGE = "merge rare categories, or leave the column out"


def groups_of(analysis: Analysis) -> list[str]:
    return analysis.categories[analysis["group"]] if analysis["group"] else ["all"]


def memory(analysis: Analysis) -> Memory:
    groups = len(groups_of(analysis))
    if groups > MAX_GROUPS or groups * len(analysis["columns"]) > MAX_CELLS:
        raise AnabranchError(f"Table 1 has at most {MAX_GROUPS} groups, and {MAX_CELLS:,} columns times "
                             "groups: split it")
    return Memory(8 * (3 * len(analysis.columns) + 6), 100_000 * (groups + 1) * len(analysis["columns"]))


class _Cell:
    """The values of a numeric column in one group, without those that the site withholds.

    least: the fewest values that it sends. cell: its limit on counts
    """

    def __init__(self, values: Array, least: int, cell: int) -> None:
        present = values[~np.isnan(values)]
        self.values, self._cell = np.delete(present, left_out(len(values), len(present), cell)), cell
        self.moments = self._moments()
        if shows_few(self.moments, least, cell):
            self.values = present[:0]
            self.moments = self._moments()
        self.values.sort()
        self.is_reduced, self.is_grouped = len(self.values) < len(present), False
        self._ranks, self._is_rounded = GroupedRanks(len(self.values), cell), needs_rounding(self.moments,
                                                                                             cell)

    def _moments(self) -> Moments:
        moments = Moments(np.zeros(0))
        for start in range(0, len(self.values), CHUNK_VALUES):
            moments.add(self.values[start:start + CHUNK_VALUES])
        return moments

    def below(self, cuts: Array) -> Array:
        true = np.searchsorted(self.values, cuts)
        if self._cell == 1 or not len(self.values) or not len(cuts):
            return true
        sent = rounded_ranks(true, len(self.values), self._cell) if self._is_rounded else self._ranks.answer(
            cuts, true)
        self.is_grouped |= bool((sent != true).any())
        return sent


def _least_count(limits: Limits) -> int:
    """As in statistics, a site that has set a limit hides its small counts instead of refusing."""
    return limits.min_cell or limits.min_pooled or 1


def kept_groups(analysis: Analysis, rows: Rows, limits: Limits) -> list[Array]:
    """Returns the indices of each group's rows, or none for a group that the site leaves out."""
    group = rows[analysis["group"]] if analysis["group"] else np.zeros(len(rows))
    members = [np.flatnonzero(group == index) for index in range(len(groups_of(analysis)))]
    return [each[:0] if len(each) < _least_count(limits) else each for each in members]


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    cell, names, members = _least_count(limits), analysis["columns"], kept_groups(analysis, rows, limits)
    has_left_out = sum(map(len, members)) < len(rows)
    sizes, dropped, present = yield from _margins(analysis, rows, members, limits, cell)
    least = 1 if limits.own == 1 == cell or not limits.checks_design else max(cell, FEWEST_VALUES)
    tables, cells, reduced = {}, {}, []
    for name, pooled in zip(names, present, strict=True):
        if categories := analysis.categories.get(name):
            true = [np.bincount(own[~np.isnan(own)].astype(np.intp), minlength=len(categories))
                    for own in (rows[name][each] for each in members)]
            tables[name] = [without_small_categories(own, len(each), cell)
                            for own, each in zip(true, members, strict=True)]
            reduced.append(not np.array_equal(true, tables[name]))
        else:
            kept = [_Cell(rows[name][each], least, cell) for each in members]
            reduced.append(any(each.is_reduced for each in kept))
            # The sums of a few values would show them.
            cells[name] = [each if count >= DEFAULT_MIN_CELL else _Cell(np.zeros(0), least, cell)
                           for each, count in zip(kept, pooled, strict=True)]
    numeric = [each for own in cells.values() for each in own]
    flags, numbers, sums, squares, *counted = yield Request("counts, sums and sums of squares by group", [
        counts([has_left_out, *reduced]), counts([len(each.values) for each in numeric]),
        Part(np.array([each.moments.sum for each in numeric], object), VALUE_BITS + ROW_BITS + SITE_BITS),
        Part(np.array([each.moments.squares for each in numeric], object),
             2 * VALUE_BITS + ROW_BITS + SITE_BITS),
        *map(counts, tables.values())])
    shape = len(cells), len(sizes)
    quartiles, grouped = yield from _quartiles(list(cells.values()), numbers.reshape(shape).tolist())
    columns: Document = {name: {"counts": total.reshape(len(sizes), -1).tolist()}
                         for name, total in zip(tables, counted, strict=True)}
    for name, *totals, found, sites in zip(cells, *(each.reshape(shape).tolist() for each in (
            numbers, sums, squares)), quartiles, grouped, strict=True):
        moments = [(own[0], *mean_and_variance(*own))
                   for own in [*zip(*totals, strict=True), tuple(map(sum, totals))]]
        columns[name] = {"moments": [[count, mean, variance and math.sqrt(variance)]
                                     for count, mean, variance in moments],
                         "quartiles": found, "grouped": sites}
    for name, sites, own in zip(names, flags[1:].tolist(), present, strict=True):
        columns[name] |= {"reduced": sites, "present": own}
    return {"nobs": sum(sizes), "dropped": dropped, "sizes": sizes, "left_out": int(flags[0]),
            "columns": {name: columns[name] for name in names}}


def _margins(analysis: Analysis, rows: Rows, members: Sequence[Array], limits: Limits, cell: int
             ) -> Program[tuple[list[int], list[int], list[list[int]]]]:
    """Checks that no group, category or value has only a few rows, before a sum relates it to a group.

    Returns the rows of each group, the dropped ones, and for each column its values in each group.
    """
    names, group = analysis["columns"], analysis["group"] or "the table"
    margins = {group: np.array(list(map(len, members)))}
    for name in names:
        values = rows[name][~np.isnan(rows[name])]
        if name in analysis.categories:
            margins[name] = np.bincount(values.astype(np.intp), minlength=len(analysis.categories[name]))
        else:
            margins[name] = np.array([np.count_nonzero(values != 0), np.count_nonzero(values != 1)])
    present = np.array([[np.count_nonzero(~np.isnan(rows[name][each])) for each in members]
                        for name in names])
    checks = limits.checks_design and not (limits.min_cell or limits.min_pooled)
    if checks:
        for name, own in margins.items():
            limits.require_own(name, own, MERGE)
    elif cell > 1:  # exact margins would show what it hides in the groups
        margins |= {name: cell * (margins[name] >= cell) for name in names}
        present = np.array([[_shown(rows[name][each], name in analysis.categories, cell) for each in members]
                            for name in names])
    dropped, present, *totals = yield Request("the rows of each group and category", [
        counts(limits.dropped(rows.dropped)), counts(present), *map(counts, margins.values())])
    if not totals[0].any():
        raise FitError("no site has enough rows in any group")
    if checks:
        shared = [total * (mine > 0) for total, mine in zip(totals, margins.values(), strict=True)]
        limits.require_pooled(list(margins), shared, MERGE)
    return totals[0].tolist(), dropped.tolist(), present.reshape(len(names), -1).tolist()


def _shown(values: Array, is_categorical: bool, cell: int) -> int:
    """How many values a site with a limit sends."""
    if not is_categorical:
        return len(_Cell(values, max(cell, FEWEST_VALUES), cell).values)
    own = np.bincount(values[~np.isnan(values)].astype(np.intp), minlength=1)
    return int(without_small_categories(own, len(values), cell).sum())


def _quartiles(cells: Sequence[Sequence[_Cell]], numbers: Sequence[Sequence[int]]
               ) -> Program[tuple[list[list[list[float | None]]], list[int]]]:
    """Returns those of each group and of all rows, and how many sites have grouped each column's values."""
    asked = [(part, count, QuantileSearch(count, False, QUARTILES, FLOATS))
             for own, sizes in zip(cells, numbers, strict=True)
             for part, count in [*zip(([each] for each in own), sizes, strict=True), (list(own), sum(sizes))]]
    cuts = [FIRST_CUTS[:len(FIRST_CUTS) * bool(count)] for _, count, _ in asked]
    for step in range(len(CUTS)):
        if not any(map(len, cuts)):
            break
        totals = yield Request("counts below some values", [
            counts(sum(each.below(at) for each in part), count.bit_length() + 1)
            for (part, count, _), at in zip(asked, cuts, strict=True)], cuts)
        for (_, count, search), at, total in zip(asked, cuts, totals, strict=True):
            if step:
                search.next_round()
            search.narrow(at, total.tolist(), count)
        cuts = [search.cuts() for _, _, search in asked] if step + 1 < len(CUTS) else []
    grouped, = yield Request("whether values were grouped",
                             [counts([any(each.is_grouped for each in own) for own in cells])])
    found = [[search.quantile(percent) for percent in QUARTILES] for _, _, search in asked]
    size = len(found) // max(len(cells), 1)
    return [found[index * size:(index + 1) * size] for index in range(len(cells))], grouped.tolist()
