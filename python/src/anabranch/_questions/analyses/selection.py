# SPDX-License-Identifier: Apache-2.0
"""Applies the disclosure rule to the rows and groups of an analysis of any kind, before its own sums."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import BOOSTING, GLM, TABLE_ONE, Analysis
from anabranch._questions.analyses.marginal import levels_of
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure import cohort, row_sets
from anabranch._questions.disclosure.cohort import Cohort, Groups, Selection
from anabranch._questions.disclosure.flow_chart import COMPLETE, Flow
from anabranch._questions.disclosure.limits import Limits, listed
from anabranch._questions.disclosure.outliers import Outliers, has_pole
from anabranch._questions.totals.program import Program
from anabranch._tables.preparation import SITE
from anabranch._tables.tables import CHUNK_CELLS


def required_of(analysis: Analysis) -> list[str]:
    """Trees need only the outcome, and Table 1 its group. Others drop the rows that they do not impute."""
    if analysis.kind == TABLE_ONE:
        weighing = analysis.propensity_model().columns if analysis.propensity else [analysis.weight_column]
        return list(dict.fromkeys(filter(None, [analysis["group"], *weighing])))
    if analysis.options.get("missing") == "keep":
        return []
    imputable = set(analysis.imputable)
    return analysis.responses if analysis.kind == BOOSTING else [name for name in analysis.columns
                                                                 if name not in imputable]


def require_no_outliers(analysis: Analysis, rows: Rows, limits: Limits) -> None:
    for name in analysis.columns if limits.pooled > 1 else ():
        is_weight = name == analysis.weight_column and analysis.kind == GLM  # the others use `heavy_rows`
        if (is_weight or has_pole(analysis.preparation, name)) and name not in analysis.categories:
            outliers = Outliers(limits.pooled)
            for start in range(0, len(rows), CHUNK_CELLS):
                values = rows[name][start:start + CHUNK_CELLS]
                outliers.add(values[~np.isnan(values)])
            outliers.require_none(name, 0 if is_weight else None)


def cohort_of(analysis: Analysis, rows: Rows) -> Cohort:
    required = [name for name in required_of(analysis) if name != SITE]
    complete = ("" if not required else COMPLETE if analysis.kind != TABLE_ONE or required[1:]
                else f"{required[0]} is known")
    eligible, kept = rows.sets or ((1 << len(rows) + rows.dropped) - 1, (1 << len(rows)) - 1)
    return Cohort(analysis.preparation, [_has_value(analysis, name) for name in required],
                  Flow(rows.excluded, rows.listed, rows.dropped, complete), eligible, kept, rows.memory)


def _has_value(analysis: Analysis, name: str) -> str:
    """A listed category can be a word such as NA, which otherwise stands for a missing value."""
    if name in analysis.categories:
        return row_sets.condition(analysis.preparation, name, {"in": sorted(analysis.categories[name])})
    return row_sets.has_value(analysis.preparation, name)


def selected(analysis: Analysis, rows: Rows, limits: Limits, is_fitted: bool = False
             ) -> Program[tuple[Analysis, Rows, Program[Document]]]:
    """Returns the analysis with its sites and merged groups, the rows to use, and a program that counts them.

    That one returns the "empty" sites, and the facts of `flow_chart.counted`.
    is_fitted: whether "@site" already has its categories and its column
    """
    own, seat = cohort_of(analysis, rows), limits.seat
    empty = yield from cohort.empty_sites(own, limits)
    if SITE in analysis.columns and not is_fitted:
        analysis = analysis.at_sites([each for each in seat.sites if each not in empty])
        rows = rows.at_site(analysis, seat.name or "")
    names = analysis["columns"] if analysis.kind == TABLE_ONE else []
    found = yield from cohort.select(own, limits, None if is_fitted else _groups(analysis, rows), [
        cohort.Column(name, _has_value(analysis, name),
                      functools.partial(lambda each: ~np.isnan(each), rows[name]))
        for name in names])
    facts: Document = {"empty": empty}
    columns, notes = _kept(rows, names, found), list[str]()
    if group := analysis.options.get("group"):
        parts, values = found.rows.parts, analysis.categories[group]
        labels = [" or ".join(values[each] for each in part) for part in parts]
        places = {each: index for index, part in enumerate(parts) for each in part}
        columns[group] = np.array([places[each] for each in range(len(values))],
                                  float)[columns[group].astype(int)]
        analysis = dataclasses.replace(analysis, categories=analysis.categories | {group: labels})
        facts["groups"] = labels
        notes = [f"the groups {listed([values[each] for each in part])} are merged, because one of them "
                 f"would show {limits.rule}" for part in parts if part[1:]]

    def counting() -> Program[Document]:
        counted = yield from found.counting
        return counted | facts | {"notes": counted["notes"] + notes}

    chosen = dict(zip(names, found.columns, strict=True))
    return analysis, dataclasses.replace(rows, columns=columns, dropped=0, chosen=chosen), counting()


def _groups(analysis: Analysis, rows: Rows) -> Groups | None:
    """The arms of a propensity model count too, because its balance describes each."""
    if not (group := analysis.options.get("group") or (analysis.propensity or {}).get("treatment")):
        return None
    values, indices = levels_of(analysis, group), (
        rows[group] if group in analysis.categories else rows.indicator(group))

    def conditions(part: Sequence[int]) -> list[str]:
        if group == SITE:
            return [] if np.isin(rows[SITE][:1], part).any() else [row_sets.NEVER]
        return [row_sets.condition(analysis.preparation, group,
                                   {"in": sorted(values[each] for each in part)})]

    return Groups(len(values), indices.astype(np.int32), conditions)


def _kept(rows: Rows, names: Sequence[str], found: Selection) -> dict[str, np.ndarray]:
    """A further value counts as missing, and so do all values of a suppressed column."""
    columns = dict(rows.columns)
    for name, own in zip(names, found.columns, strict=True):
        if own.left_out or not own.parts:
            columns[name] = columns[name].copy()
            columns[name][own.left_out or slice(None)] = np.nan
    further = found.rows.left_out
    return {name: np.delete(values, further) for name, values in columns.items()} if further else columns
