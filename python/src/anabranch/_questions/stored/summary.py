# SPDX-License-Identifier: Apache-2.0
"""Turns the totals of statistics with layout 2 to 4 into its result."""

from __future__ import annotations

import math
from collections.abc import Sequence

from anabranch._base.documents import Document
from anabranch._questions.stored.digits import Totals
from anabranch._questions.stored.limit_notes import Limits, notes_of
from anabranch._questions.stored.statistics_rounds import VOTES, Progress, edges_of, moments
from anabranch._questions.totals import flow, units
from anabranch._questions.totals.prepared_query import compared, preparation_of
from anabranch._questions.totals.query import Column, Query
from anabranch._questions.totals.summary import PERCENTILES, without_other_units
from anabranch.errors import AnabranchError


def summarize(query: Query, rounds: Sequence[Totals], cohorts: Sequence[Sequence[str]] = ()) -> Document:
    """cohorts: the sites that each round has selected, by which the result names those with limits"""
    totals = merged(rounds)
    result = counted(query, totals)
    limits = [Limits.of(each.name, rounds, cohorts) for each in query.columns]
    for column, own, found in zip(query.columns, limits, result["columns"], strict=True):
        found.update(own.fields())
        if found.get("variance"):
            search = Progress(column, rounds).search
            found.update({f"{percent}%": search.quantile(percent) for percent in PERCENTILES})
    result["notes"] = (_without_other_units(query, totals, result["columns"]) + result["notes"]
                       + notes_of(limits))
    if "flow" in totals:
        result["flow"], more = flow.report(preparation_of(query), totals["flow"], result["rows"], None)
        result["notes"] += more
    return result


def merged(rounds: Sequence[Totals]) -> Totals:
    """Later rounds repeat only the fields of the quantile search."""
    return {name: values for each in reversed(rounds) for name, values in each.items()}


def counted(query: Query, totals: Totals) -> Document:
    """The counts, moments and histograms. Only constant columns have their quantiles yet."""
    rows, = totals["rows"]
    columns = [_numeric(each, totals) if each.categories is None else _categorical(each, totals)
               for each in query.columns]
    notes = [f"{each['other']:,} values of {each['column']!r} are in none of its categories"
             for each in columns if each.get("other")]
    return {"rows": rows, "notes": notes,
            "columns": [{"column": each["column"], "count": each["count"], "missing": rows - each["count"],
                         **each} for each in columns]}


def _without_other_units(query: Query, totals: Totals, columns: list[Document]) -> list[str]:
    """Removes the numbers of the columns that rest on another unit at some site. Returns the notes."""
    preparation, found = preparation_of(query), units.differing(compared(query), totals.get(VOTES, []))
    if selecting := [name for name in found if name in units.selecting(preparation)]:
        raise AnabranchError("there are no statistics, because where would select the wrong rows: "
                             + units.explanation(selecting))
    return without_other_units(preparation, found, columns)


def _categorical(column: Column, totals: Totals) -> Document:
    *counts, other = totals[f"{column.name}: categories"]
    return {"column": column.name, "count": sum(counts) + other,
            "categories": dict(zip(column.categories or (), counts, strict=True)), "other": other}


def _numeric(column: Column, totals: Totals) -> Document:
    count, mean, variance = moments(totals, column.name)
    edges, histogram = edges_of(column, totals).tolist(), totals[f"{column.name}: histogram"]
    return {"column": column.name, "count": count, "mean": mean, "variance": variance,
            "std": None if variance is None else math.sqrt(variance),
            **{f"{percent}%": mean if variance == 0 else None for percent in PERCENTILES},
            "edges": edges, "counts": histogram[1:-1], "below": histogram[0], "above": histogram[-1]}
