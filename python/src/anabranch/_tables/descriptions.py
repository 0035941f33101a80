# SPDX-License-Identifier: Apache-2.0
"""Describes columns for a site's catalog. Of the rows, it tells only which type most cells have."""

from __future__ import annotations

import collections
import contextlib
import json
import pathlib
import sys
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._tables.cells import exact_number, is_missing, ungrouped
from anabranch._tables.columns import open_table
from anabranch._tables.conversions import Conversion
from anabranch._tables.csv_table import CsvTable
from anabranch._tables.dates import DateColumn
from anabranch._tables.decimal_marks import Marks
from anabranch._tables.numeric_column import NumericColumn
from anabranch._tables.table_format import declare
from anabranch._tables.tables import Cells, Stored, Table, TableError, caseless
from anabranch._tables.workbook_table import WorkbookTable
from anabranch.errors import AnabranchError

NUMBER, DATE, TEXT, LABELED = "number", "date", "text", "labeled"
MAX_COLUMNS = 300  # of a table that is permitted whole
SAMPLED_ROWS = 10_000


def describe(path: pathlib.Path, names: Sequence[str], is_whole: bool, fewest: int) -> Document:
    """Returns those of the "named" columns that the table has, and "all" columns or else None.

    is_whole: whether all columns are permitted
    fewest: the number of cells on which a type must rest
    """
    table = open_table(path, names)
    lists_all = is_whole and len(table.titles) <= MAX_COLUMNS
    spellings: dict[str, list[int]] = collections.defaultdict(list)
    for place, title in enumerate(table.titles):
        spellings[caseless(title)].append(place)
    # A name that fits two columns is left to the run, which explains that.
    places = {name: table.titles.index(name) if name in table.titles else found[0]
              for name in names if (found := spellings.get(caseless(name)))}
    if names and not places:
        raise TableError("the table has none of the permitted columns")  # its header may have been missed
    types = _types(table, range(len(table.titles)) if lists_all else sorted(set(places.values())), fewest)

    def column(name: str, place: int) -> Document:
        rules = table.rules_of(place)
        fields = {"type": types[place], "unit": rules.get("unit"), "categories": rules.get("categories")}
        return {"name": name, **{key: value for key, value in fields.items() if value}}

    return {"named": [column(name, place) for name, place in places.items()],
            "all": [column(title, place) for place, title in enumerate(table.titles) if title]
            if lists_all and _has_header(table, types) else None}


def _has_header(table: Table, types: dict[int, str | None]) -> bool:
    """In a file without a header, the titles are a patient's values."""
    if not isinstance(table, CsvTable | WorkbookTable):
        return True
    own = [_TypeCounts(table, place).type_of(str(title)) for place, title in enumerate(table.own_titles)]
    return not {NUMBER, DATE} & set(own) and any(
        title == TEXT and types[place] in (NUMBER, DATE) for place, title in enumerate(own))


def _types(table: Table, places: Sequence[int], fewest: int) -> dict[int, str | None]:
    types = {place: _stated_type(table, place) for place in places}
    counts, rows = {place: _TypeCounts(table, place) for place in places if not types[place]}, 0
    for chunk in table.chunks(list(counts)) if counts else ():
        for each, cells in zip(counts.values(), chunk, strict=True):
            each.add(cells, rows)
        if (rows := rows + len(chunk[0])) >= SAMPLED_ROWS:
            break
    return types | {place: each.majority(fewest) for place, each in counts.items()}


def _stated_type(table: Table, place: int) -> str | None:
    rules = table.rules_of(place)
    if table.labels_of(place):  # which fits its codes and its labels
        return LABELED
    if "categories" in rules:
        return TEXT if None in map(exact_number, rules["categories"]) else NUMBER
    return DATE if "dates" in rules else NUMBER if rules.keys() & {"unit", "multiply", "add"} else None


def _ignore(row: int, cell: str, fault: str) -> None:
    """A single bad cell must not show in the catalog."""


class _TypeCounts:
    def __init__(self, table: Table, place: int) -> None:
        self._table, self._title = table, table.titles[place]
        self._convert = Conversion(table, place, Marks(), _ignore)
        self._numbers = NumericColumn(table, self._title, place, Marks())
        self._dates: DateColumn | None = None
        with contextlib.suppress(TableError):  # the title appears twice
            self._dates = DateColumn(table, self._title, _ignore)
        self._counts: collections.Counter[str] = collections.Counter()

    def add(self, cells: Cells, first_row: int) -> None:
        with contextlib.suppress(TableError):
            cells = self._convert(cells, first_row)
        if isinstance(cells, Stored):
            self._counts[NUMBER] += int((~cells.missing).sum())
            return
        for cell, times in collections.Counter(cells).items():
            if found := self.type_of(cell):
                self._counts[found] += times

    def type_of(self, cell: str) -> str | None:
        if is_missing(cell):
            return None
        if self._numbers.is_number(cell) or any(ungrouped(cell, mark) != cell for mark in ".,"):
            return NUMBER
        return DATE if self._dates and not np.isnan(self._dates.read([cell], 0)[0]) else TEXT

    def majority(self, fewest: int) -> str | None:
        return next((found for found, count in self._counts.items()
                     if count >= fewest and 2 * count > self._counts.total()), None)


def main() -> None:
    """Answers a request on standard input. A table that cannot be read is left out."""
    request = json.load(sys.stdin)
    described: Document = {}
    declare(request["formats"], request["maxMemory"])
    for name, (path, names, is_whole) in request["datasets"].items():
        with contextlib.suppress(AnabranchError, OSError):
            described[name] = describe(pathlib.Path(path), names, is_whole, request["fewest"])
    json.dump(described, sys.stdout)


if __name__ == "__main__":
    main()
