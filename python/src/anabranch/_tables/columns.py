# SPDX-License-Identifier: Apache-2.0
"""The one way in which statistics runs and apps read a table's values."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.category_column import CategoryColumn
from anabranch._tables.cells import ABSENT
from anabranch._tables.conversions import Conversion, as_labels, labels_among
from anabranch._tables.csv_table import CsvTable
from anabranch._tables.dates import DateColumn
from anabranch._tables.decimal_marks import DecimalMarks
from anabranch._tables.file_kinds import CSV, EXCEL, PARQUET, kind_of
from anabranch._tables.labeled_table import LabeledTable
from anabranch._tables.narrow_floats import is_narrow
from anabranch._tables.numeric_column import NumericColumn, Reject
from anabranch._tables.scored_table import UNLISTED, ScoredTable
from anabranch._tables.table_format import format_of
from anabranch._tables.tables import Cells, Stored, Table, TableError, caseless, reading
from anabranch._tables.time_zones import require_clear_dates
from anabranch._tables.typed_tables import FrameTable, ParquetTable
from anabranch._tables.workbook_table import WorkbookTable

# Takes a column's cells in a chunk, and the index of their first row.
Reader = Callable[[Cells, int], Array]


def read_columns(source: Any, columns: Mapping[str, Sequence[str] | None]) -> Iterator[list[Array]]:
    """Yields one array per column for each chunk of rows. Use no result before the end, where checks run.

    source: a DataFrame or a path
    columns: the categories of each column, or None for a numeric one

    A numeric column gives float64, or its own type if that is a narrower float, with NaN for a missing value.
    A categorical one gives each value's index, which is `len(categories)` for an unlisted value and ABSENT
    for a missing one.
    """
    scan = Scan(open_table(source, list(columns)), list(columns))
    yield from scan.read([scan.reader(name, listed) if listed is not None
                          else keeping_narrow(scan.reader(name, None)) for name, listed in columns.items()])


def keeping_narrow(read: Reader) -> Reader:
    """Gives a float32 or float16 column its type back, which a comparison with a bound must know."""
    def read_narrow(cells: Cells, first_row: int) -> Array:
        values = read(cells, first_row)
        if isinstance(cells, Stored) and is_narrow(cells.values.dtype):
            return values.astype(cells.values.dtype)
        return values

    return read_narrow


def count_indices(indices: Array, categories: Sequence[str]) -> Array:
    """Returns the count of each category, and then that of all other values that are not missing."""
    return np.bincount(indices[indices != ABSENT], minlength=len(categories) + 1)


def open_table(source: Any, names: Sequence[str], sheet: str | None = None) -> Table:
    """names: the columns by which the header of a CSV file is recognized. sheet: of a workbook"""
    if isinstance(source, Table):
        return source
    if not isinstance(source, (str, os.PathLike)):
        return FrameTable(source)
    path = pathlib.Path(source)
    with reading(path):
        stated = format_of(path)
        if sheet is not None:
            if caseless(stated.sheet or sheet) != caseless(sheet):
                raise TableError("site.yaml states another sheet: read the table without `sheet`")
            stated = dataclasses.replace(stated, sheet=sheet)
        kind = PARQUET if path.is_dir() else kind_of(path)
        if kind == CSV:
            return CsvTable(path, stated, names)
        if kind == PARQUET:
            return ParquetTable(path, stated)
        return WorkbookTable(path, stated) if kind == EXCEL else LabeledTable(path, stated, kind)


class Scan:
    """One pass over some columns of a table.

    scored: receives the bad cells, which are then no errors
    """

    def __init__(self, table: Table, names: Sequence[str], scored: ScoredTable | None = None) -> None:
        self.table, self._marks, self._scored = table, DecimalMarks(table), scored
        self._places = dict(zip(names, table.places(names), strict=True))
        self._numeric: list[NumericColumn] = []
        self._dates: list[DateColumn] = []

    def reader(self, name: str, categories: Sequence[str] | None) -> Reader:
        place = self._places[name]
        if categories is None:
            self._numeric.append(NumericColumn(self.table, name, place, self._marks.of(place),
                                               self._reject(name)))
            return self._numeric[-1].read
        column = CategoryColumn(self.table, name, place, self._marks.of(place), categories)
        return lambda cells, first_row: column.read(self.as_listed(name, cells, categories), first_row)

    def as_listed(self, name: str, cells: Cells, categories: Sequence[str]) -> Cells:
        """Gives the value labels in place of the codes, if the categories are labels."""
        return as_labels(cells, labels_among(categories, self.table.labels_of(self._places[name])))

    def _reject(self, name: str) -> Reject | None:
        return functools.partial(self._scored.reject, name) if self._scored else None

    def date_reader(self, name: str) -> Reader:
        self._dates.append(DateColumn(self.table, name, self._reject(name)))
        return self._dates[-1].read

    def rejects(self, name: str, is_unlisted: Array, cells: Cells, first_row: int) -> bool:
        """Rejects the rows of these unlisted values. Returns False if they are an error instead."""
        if self._scored:
            for row in np.flatnonzero(is_unlisted).tolist():
                self._scored.reject(name, first_row + row, cells[row], UNLISTED)
        return self._scored is not None

    def read(self, readers: Sequence[Reader]) -> Iterator[list[Array]]:
        """readers: one for each name"""
        places, rows = list(self._places.values()), 0
        conversions = [Conversion(self.table, place, self._marks.of(place), self._reject(name))
                       for name, place in self._places.items()]
        for chunk in self.table.chunks(places):
            yield [read(convert(cells, rows), rows)
                   for read, convert, cells in zip(readers, conversions, chunk, strict=True)]
            rows += len(chunk[0])
        for name, place in self._places.items():
            self._marks.require_one_meaning(name, place)
        for column in [*self._numeric, *(each.numbers for each in conversions if each.numbers)]:
            column.require_no_total()
        require_clear_dates([each.times for each in self._dates])
