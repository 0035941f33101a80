# SPDX-License-Identifier: Apache-2.0
"""Statistics as a program of sums: counts, moments, quantiles and histograms of a table's columns."""

from __future__ import annotations

import functools
import hashlib
import itertools
import math
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Runs
from anabranch._questions import site
from anabranch._questions.disclosure import cohort, order_statistics, row_sets, summaries
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.flow_chart import Flow, further_text
from anabranch._questions.disclosure.limits import Limits, listed
from anabranch._questions.disclosure.outliers import Outliers, has_pole
from anabranch._questions.totals import units
from anabranch._questions.totals.prepared_query import compared, preparation_of
from anabranch._questions.totals.program import FitError, Program, together
from anabranch._questions.totals.query import Column, Query
from anabranch._questions.totals.spool import Spool
from anabranch._questions.totals.summary import PERCENTILES, QUANTILES, suppressed, without_other_units
from anabranch._tables.cells import ABSENT
from anabranch._tables.columns import count_indices, read_columns
from anabranch._tables.prepared_table import PreparedTable, prepared

COLUMNS_AT_ONCE = 100
SORTED_AT_ONCE = 1 << 18


class Statistics:
    """Reads the table once here, so that a wrong one fails before other sites wait for this one.

    source: the table, or None for a party without rows
    min_rows: with fewer rows, the site adds none. With fewer values of a column, it vetoes that
    folder: for the columns of a large table
    """

    def __init__(self, source: Any, query: Query, limits: Limits, min_rows: int = 1,
                 memory: AnsweredRows | None = None, folder: pathlib.Path | None = None) -> None:
        self._query, self._min_rows, self._folder, self._spool = query, min_rows, folder, Spool(folder)
        self._preparation = preparation = preparation_of(query)
        self._magnitudes = {name: units.Magnitudes() for name in compared(query)}
        self.rows, self.digest = 0, ""
        eligible, flow = 0, Flow.of_nothing(preparation)
        if source is not None:
            table = prepared(source, preparation, [each.name for each in query.columns])
            self._read(table if preparation else source, limits)
            if self.rows >= min_rows or not self.rows:
                eligible = row_sets.selected_in(table, self.rows)
                flow = Flow(table.excluded, table.listed) if isinstance(table, PreparedTable) else flow
                self._magnitudes |= units.measure_inputs(source, preparation, self._magnitudes)
            else:
                self.rows, self._spool = 0, Spool()
                self._magnitudes = {name: units.Magnitudes() for name in self._magnitudes}
        self._cohort = cohort.Cohort(preparation, (), flow, eligible, eligible, memory
                                     or AnsweredRows(source))
        self._cohort.read_earlier()

    def _read(self, source: Any, limits: Limits) -> None:
        columns, content = self._query.columns, hashlib.sha256()
        outliers = {each.name: Outliers(limits.pooled) for each in columns
                    if limits.pooled > 1 and each.categories is None
                    and has_pole(self._preparation, each.name)}
        for chunk in read_columns(source, {each.name: each.categories for each in columns}):
            self.rows += len(chunk[0])
            for column, values in zip(columns, chunk, strict=True):
                self._spool.append(column.name, values if column.categories is None
                                   else values.astype(np.int16))
                content.update(values.tobytes())
                if column.name in self._magnitudes:
                    self._magnitudes[column.name].add(values)
                if column.name in outliers:
                    outliers[column.name].add(values[~np.isnan(values)].astype(float))
        for name, each in outliers.items():
            each.require_none(name)
        self.digest = content.hexdigest()

    def program(self, limits: Limits) -> Program[Document]:
        columns = self._query.columns
        empty = yield from cohort.empty_sites(self._cohort, limits)
        vetoed = yield from limits.terms.test.any_site(np.array([
            0 < np.count_nonzero(self._present(each)) < self._min_rows for each in columns]))
        asked = [each for each, is_vetoed in zip(columns, vetoed, strict=True) if not is_vetoed]
        selection = yield from cohort.select(self._cohort, limits, None, [
            cohort.Column(each.name, row_sets.has_value(self._preparation, each.name),
                          functools.partial(self._present, each)) for each in asked])
        facts = yield from selection.counting
        chosen = {each.name: own for each, own in zip(asked, selection.columns, strict=True) if own.parts}
        cuts = order_statistics.cuts_for(2 * len(PERCENTILES) * sum(not each.categories for each in asked))
        ordered, is_near = Spool(self._folder), selection.is_near(facts, limits)

        def described(column: Column) -> Program[Document]:
            if column.name not in chosen:
                return {"count": None} | (_categories(column, [None] * (len(column.categories) + 1))
                                          if column.categories else _numbers(summaries.Summary(0)))
            values = self._values(column, [*selection.rows.left_out, *chosen[column.name].left_out])
            if column.categories:
                return (yield from _categorical(column, values, limits))
            _, own = yield from summaries.summaries([_sorted(values, ordered, column.name)], PERCENTILES,
                                                    limits, cuts, None if is_near else column.edges)
            return {"count": own.size, **_numbers(own), **(own.histogram or {})}

        steps: list[Program[Any]] = [self._other_units(limits, chosen),
                                     summaries.in_batches(map(described, columns), COLUMNS_AT_ONCE)]
        rows, (differing, found) = facts["rows"], (yield from together(steps))
        found = [{"column": column.name, "count": own["count"],
                  "missing": None if own["count"] is None else rows - own["count"], **own}
                 for column, own in zip(columns, found, strict=True)]
        notes = [*without_other_units(self._preparation, differing, found), *_notes(found, chosen, limits),
                 *facts["notes"]]
        if is_near and not all(each.categories for each in asked):
            notes.append("there are no histograms, because they would differ from those of the whole table "
                         "or of an earlier answer by single rows")
        if empty:
            notes.append(f"{cohort.having(empty)} no row that meets the criteria, or fewer than "
                         "privacy.min_rows, so the statistics rest on the other sites")
        return {"rows": rows, "columns": found,
                "sites": [each for each in limits.seat.sites if each not in empty],
                "notes": notes,
                **{key: facts[key] for key in ["flow"] if key in facts}}

    def _other_units(self, limits: Limits, chosen: Iterable[str]) -> Program[list[str]]:
        """A suppressed column has no part in the check, which would show the rough size of its values."""
        needed = self._preparation.sources([*chosen, *self._preparation.selecting])
        magnitudes = {name: self._magnitudes[name] for name in needed if name in self._magnitudes}
        differing, _ = yield from units.Comparison(magnitudes, limits.pooled, limits.own).check(limits.passes)
        if selecting := [name for name in differing if name in units.selecting(self._preparation)]:
            raise FitError("there are no statistics, because where would select the wrong rows: "
                           + units.explanation(selecting))
        return differing

    def _present(self, column: Column) -> Array:
        return np.concatenate([np.zeros(0, bool), *(_is_present(column, each)
                                                    for each in self._spool.chunks(column.name))])

    def _values(self, column: Column, left_out: Sequence[int]) -> Iterator[Array]:
        start = 0
        for chunk in self._spool.chunks(column.name):
            kept = _is_present(column, chunk)
            kept[[each - start for each in left_out if 0 <= each - start < len(chunk)]] = False
            start += len(chunk)
            yield chunk[kept]


def replay(query: Query, sums: Iterable[Runs], sites: Sequence[str]) -> Document:
    return document_of(site.observer(Statistics(None, query, Limits()).program, sites).outcome_of(sums),
                       sites)


def document_of(outcome: Document, sites: Sequence[str]) -> Document:
    found: Document = outcome.get("result") or outcome | {"sites": sorted(sites), "notes": []}
    return found


def _is_present(column: Column, values: Array) -> Array:
    return np.asarray(values != ABSENT if column.categories else ~np.isnan(values))


def _sorted(chunks: Iterable[Array], spool: Spool, name: str) -> summaries.Values:
    """Joins the short chunks of a wide table, because every step of the quantile search reads each."""
    for _, alike in itertools.groupby(chunks, lambda chunk: chunk.dtype):
        waiting, size = list[Array](), 0
        for chunk in alike:
            if size >= SORTED_AT_ONCE:
                spool.append(name, np.sort(np.concatenate(waiting)))
                waiting, size = [], 0
            waiting.append(chunk)
            size += len(chunk)
        spool.append(name, np.sort(np.concatenate(waiting)))
    return functools.partial(spool.chunks, name)


def _categorical(column: Column, values: Iterable[Array], limits: Limits) -> Program[Document]:
    names = list(column.categories or ())
    own = sum((count_indices(each, names) for each in values), np.zeros(len(names) + 1, np.int64))
    (_, counts), merged, together = yield from summaries.categories(own[:, None], limits)
    found = {"count": sum(filter(None, counts)) + sum(together[-1:]), **_categories(column, counts)}
    return found | ({"merged": {"categories": [names[each] for each in merged if each < len(names)],
                                "other": len(names) in merged, "count": together[-1]}} if merged else {})


def _categories(column: Column, counts: Sequence[int | None]) -> Document:
    return {"categories": dict(zip(column.categories or (), counts, strict=False)), "other": counts[-1]}


def _numbers(own: summaries.Summary) -> Document:
    return {"mean": own.mean, "variance": own.variance, "std": own.variance and math.sqrt(own.variance),
            **dict(zip(QUANTILES, own.quantiles or [None] * len(QUANTILES), strict=True))}


def _notes(columns: Sequence[Document], chosen: dict[str, cohort.Chosen], limits: Limits) -> Iterator[str]:
    yield from (f"{each['other']:,} values of {each['column']!r} are in none of its categories"
                for each in columns if each.get("other"))
    if names := [name for name, own in chosen.items() if own.has_further]:
        yield (f"{further_text(limits, 'values')}, and count as missing, because {listed(names)} would "
               "otherwise show a few rows as a difference. The numbers are exact for the other values")
    if names := [each["column"] for each in columns if {"count", "mean"} & {*suppressed(each)}]:
        yield f"the numbers of {listed(names)} are suppressed, because they would show {limits.rule}"
    described = [each for each in columns if each.get("mean") is not None]
    if names := [each["column"] for each in described if suppressed(each)]:
        yield (f"some quantiles of {listed(names)} are suppressed, because a quantile needs {limits.pooled} "
               "values on each side")
    if names := [each["column"] for each in described if "edges" not in each]:
        yield f"there is no histogram of {listed(names)}, because it would show {limits.rule}"
    if names := [each["column"] for each in columns if "merged" in each]:
        yield f"categories of {listed(names)} are merged, because a count would show {limits.rule}"
