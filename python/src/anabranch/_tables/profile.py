# SPDX-License-Identifier: Apache-2.0
"""Describes every column of a table for its own site. None of this is sent."""

from __future__ import annotations

import collections
import math
import re

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.cells import is_missing, ungrouped
from anabranch._tables.conversions import Conversion
from anabranch._tables.dates import DateColumn
from anabranch._tables.decimal_marks import DecimalMarks
from anabranch._tables.numeric_column import NumericColumn
from anabranch._tables.tables import Cells, Stored, Table, TableError, normalized

MAX_CATEGORIES = 20
USUAL_CODES = -9999, -999, -99, -88, -9, 999, 9999, 99999
_DIAGNOSIS = re.compile(r"[A-Z]\d[\d.]*")  # ICD-9 has V30.0 beside 250.1


class ColumnProfile:
    """fault: why the column cannot be read as numbers

    counts: of each value, or None if there are many different ones
    labels: the value labels, by their codes
    dates: reads the column if the site has described its dates. Then `low` and `high` are days
    """

    def __init__(self, table: Table, place: int, marks: DecimalMarks) -> None:
        self.title = table.titles[place]
        self.missing, self.numbers, self.words = 0, 0, 0
        self.low, self.high, self.is_whole = math.inf, -math.inf, True
        self.counts: collections.Counter[str] | None = collections.Counter()
        self.fault: TableError | None = None
        self.reader = NumericColumn(table, self.title, place, marks.of(place))
        self.labels, self.unit = table.labels_of(place), table.rules_of(place).get("unit", "")
        self.dates = DateColumn(table, self.title) if "dates" in table.rules_of(place) else None
        self._convert = Conversion(table, place, marks.of(place))
        self._has_only_diagnoses = True
        self._ordinary: list[float] = []  # the extremes without the usual codes

    def add(self, cells: Cells, first_row: int) -> None:
        cells = self._convert(cells, first_row)
        if self.dates:
            days = self.dates.read(cells, first_row)
            cells = Stored.of_floats(days)
        if not self.fault:
            try:
                self._add_numbers(cells, self.reader.read(cells, first_row))
            except TableError as fault:
                self.fault = fault
        if self.fault:
            self._add_text(_counted(cells))
        if self.counts is not None:
            for cell, times in _counted(cells).items():
                if not is_missing(cell):
                    self.counts[normalized(cell)] += times
            if len(self.counts) > MAX_CATEGORIES:
                self.counts = None

    @property
    def is_mostly_numeric(self) -> bool:
        return self.numbers >= self.words and not (self.words and self._has_only_diagnoses)

    @property
    def is_coded(self) -> bool:
        """Whether a few values repeat, as in a scale of 1, 2, 3 and `unknown`."""
        return self.counts is not None and self.numbers + self.words >= 3 * len(self.counts)

    def likely_codes(self) -> list[float]:
        """Returns the usual missing codes that lie far outside all other values."""
        if self.fault or not self._ordinary:
            return []
        low, high = self._ordinary
        return [each for each in (self.low, self.high) if each in USUAL_CODES
                and (each < 0 <= low or not low - (high - low) <= each <= high + (high - low))]

    def _add_numbers(self, cells: Cells, values: Array) -> None:
        is_present = ~np.isnan(values)
        values = (cells.values if isinstance(cells, Stored) else values)[is_present]
        self.missing += len(cells) - len(values)
        self.numbers += len(values)
        if len(values):
            self.low, self.high = min(self.low, values.min().item()), max(self.high, values.max().item())
            self.is_whole = self.is_whole and not (values % 1).any()
        if len(ordinary := values[~np.isin(values, USUAL_CODES)]):
            extremes = [*self._ordinary, ordinary.min().item(), ordinary.max().item()]
            self._ordinary = [min(extremes), max(extremes)]

    def _add_text(self, counts: collections.Counter[str]) -> None:
        for cell, times in counts.items():
            if is_missing(cell):
                self.missing += times
            elif self.reader.is_number(cell) or any(ungrouped(cell, mark) != cell for mark in ".,"):
                self.numbers += times
            else:
                self.words += times
                self._has_only_diagnoses = self._has_only_diagnoses and bool(_DIAGNOSIS.fullmatch(cell))


def profile(table: Table) -> tuple[int, list[ColumnProfile]]:
    """Returns the number of rows, and a profile of each column."""
    marks, rows = DecimalMarks(table), 0
    columns = [ColumnProfile(table, place, marks) for place in range(len(table.titles))]
    for chunk in table.chunks(range(len(columns))) if columns else ():
        for column, cells in zip(columns, chunk, strict=True):
            column.add(cells, rows)
        rows += len(chunk[0])
    for place, column in enumerate(columns):
        try:
            if not column.fault:
                marks.require_one_meaning(column.title, place)
        except TableError as fault:
            column.fault = fault
        if not column.fault:
            column.reader.require_no_total()
    return rows, columns


def _counted(cells: Cells) -> collections.Counter[str]:
    if not isinstance(cells, Stored):
        return collections.Counter(cells)
    values, counts = np.unique(cells.values[~cells.missing], return_counts=True)
    return collections.Counter({"": int(cells.missing.sum()),
                                **dict(zip(map(str, values), counts.tolist(), strict=True))})
