# SPDX-License-Identifier: Apache-2.0
"""Layouts 1 to 4 of the totals of statistics."""

from __future__ import annotations

import bisect
import dataclasses
import itertools
from collections.abc import Sequence

from anabranch._base.documents import Document
from anabranch._questions.stored import statistics_rounds, summary
from anabranch._questions.stored.digits import Field, Layout, Totals
from anabranch._questions.totals.prepared_query import compared
from anabranch._questions.totals.query import Query
from anabranch._questions.totals.summary import PERCENTILES

_FIRST_PARTS = "categories", "count", "sum", "squares", "histogram"
INTERPOLATED = "the quantiles are only interpolated in the histograms: submit it again"


def layout_of(query: Query) -> Layout:
    """Takes a query of any of these layouts."""
    if query.layout > 1:
        return statistics_rounds.layout_of(_current(query))
    rounds = [{f"{column.name}: {part}": field for column in query.columns
               for part, field in statistics_rounds.fields_of(column, step).items() if part in _FIRST_PARTS}
              for step in (0, 1)]
    return Layout([{"rows": Field(1)} | rounds[0], *filter(None, rounds[1:])])


def summarize(query: Query, rounds: Sequence[Totals], cohorts: Sequence[Sequence[str]] = ()) -> Document:
    """Takes a query of any of these layouts."""
    if query.layout > 1:
        return summary.summarize(_current(query), rounds, cohorts)
    result = summary.counted(query, summary.merged(rounds))
    for column in result["columns"]:
        if column.get("variance") or column.get("count") == 1 and "edges" in column:
            histogram = [column["below"], *column["counts"], column["above"]]
            column.update({f"{each}%": _quantile(column["edges"], histogram, each) for each in PERCENTILES})
        if column.get("variance") and 2 * max(column["counts"]) > column["count"]:
            result["notes"].append(_crowded(column))
    return result


def _current(query: Query) -> Query:
    """Layouts 2 and 3 lack only the check of units."""
    if query.layout > 3:
        return query
    return dataclasses.replace(query,
                               differs_by_site=(*query.differs_by_site, *compared(query)))


def _quantile(edges: list[float], histogram: list[int], percent: int) -> float | None:
    """Interpolates within the quantile's bin. Returns None if it lies outside the bins."""
    ends = list(itertools.accumulate(histogram))
    rank = ends[-1] * percent / 100
    place = bisect.bisect_left(ends, rank)
    if not 0 < place < len(edges):
        return None
    return edges[place] - (edges[place] - edges[place - 1]) * (ends[place] - rank) / histogram[place]


def _crowded(column: Document) -> str:
    place = column["counts"].index(max(column["counts"]))
    low, high = column["edges"][place:place + 2]
    return (f"most values of {column['column']!r} lie between {low:.15g} and {high:.15g}, which is one bin, "
            "so its quantiles are no more precise than that. For finer ones, give it a narrower range")
