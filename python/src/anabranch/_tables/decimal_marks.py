# SPDX-License-Identifier: Apache-2.0
"""Decides whether a column's points or commas are decimal marks, since 1,234 can mean a thousand times more.

The answer depends on the whole file, but not on which of its columns are read.
"""

from __future__ import annotations

import collections
import dataclasses
import re
from collections.abc import Sequence

from anabranch._tables.cells import OTHER_MARK, SPACERS, is_missing, ungrouped
from anabranch._tables.tables import Printed, Stored, Table, TableError

NAMES = {".": "points", ",": "commas"}
USUAL = {",": ".", ";": ","}  # by separator; tabs and bars go with either mark
# A mark cannot group thousands unless it has one to three digits before it, and exactly three after it.
_IN_NUMBER = {mark: re.compile(rf"[{mark}](?:\d|(?<=\d.))") for mark in NAMES}
_SURELY_DECIMAL = {mark: re.compile(
    rf"[{mark}](?:(?<=\d.)(?!\d{{3}}\b)|(?<!\d.)\d|(?<=\b0.)|(?<=\b0\d.)|(?<=\d{{4}}.))") for mark in NAMES}
_MEASUREMENT = re.compile(
    rf"\s*[<>=~≤≥$€£]{{0,2}}\s?([-+\u2212]?[\d.,{SPACERS}]{{0,40}}\d(?:[eE][-+]?\d+)?)\s?[^\d\s.,]{{0,8}}\s*")


@dataclasses.dataclass(frozen=True)
class Sample:
    """A cell, and the index of its row."""

    row: int
    text: str

    def describe(self, table: Table) -> str:
        return f"{table.locate(self.row)} has {self.text[:200]!r}"


@dataclasses.dataclass
class Marks:
    """What the numbers of one column show.

    first: the first number with each mark
    sure: the marks that are decimal marks in some number
    """

    first: dict[str, Sample] = dataclasses.field(default_factory=dict)
    sure: set[str] = dataclasses.field(default_factory=set)

    def observe(self, cells: Sequence[str], text: str, first_row: int) -> None:
        """text: the cells, joined"""
        for mark, pattern in _IN_NUMBER.items():
            if mark in self.sure or mark not in text or not pattern.search(text):
                continue
            if mark not in self.first:
                self.first[mark] = next(Sample(row, cell) for row, cell in enumerate(cells, first_row)
                                        if pattern.search(cell))
            if _SURELY_DECIMAL[mark].search(text):
                self.sure.add(mark)


class DecimalMarks:
    """Consults a table's other columns only about a column that leaves a doubt."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._columns: dict[int, Marks] = collections.defaultdict(Marks)
        self._evidence: dict[str, tuple[list[str], list[str]]] = {}

    def of(self, place: int) -> Marks:
        return self._columns[place]

    def require_one_meaning(self, name: str, place: int) -> None:
        """Call this after the last chunk."""
        table, marks = self._table, self.of(place)
        if len(marks.first) > 1:
            raise TableError(
                f"the column {name!r} has commas and points: save its numbers with one decimal mark, or "
                "state that mark in site.yaml if the other separates thousands",
                " and ".join(sample.describe(table) for sample in marks.first.values()))
        for mark, sample in marks.first.items():
            if mark not in marks.sure and (doubt := self._doubt(mark)):
                raise TableError(
                    f"the {NAMES[mark]} in the column {name!r} could be decimal marks or thousands "
                    "separators: state the decimal mark in site.yaml, or save the numbers without grouping",
                    f"{sample.describe(table)}, and {doubt}")

    def _doubt(self, mark: str) -> str | None:
        other, usual = OTHER_MARK[mark], USUAL.get(self._table.separator)
        if mark == usual and any(each.sure == {mark} == set(each.first) for each in self._columns.values()):
            return None
        against, unclear = self._columns_with(other)
        if not against and (mark == usual or usual is None and mark == "." and not unclear):
            return None
        if self._columns_with(mark)[0] and (mark == usual or not against):
            return None
        if against:
            return f"the column {against[0]!r} has decimal {NAMES[other]}"
        return f"no number in the file clearly has decimal {NAMES[mark]}"

    def _columns_with(self, mark: str) -> tuple[list[str], list[str]]:
        """Returns the numeric columns that surely have this decimal mark, and those that may have it."""
        if mark not in self._evidence:
            self._evidence[mark] = _search(self._table.whole, mark)
        return self._evidence[mark]


def _search(table: Table, mark: str) -> tuple[list[str], list[str]]:
    """A column counts if most of its cells with a mark are numbers, and none is a list such as 1,2,4."""
    other = OTHER_MARK[mark]
    grouping = re.compile(rf"[{other}]\d{{3}}[{other}]\d")
    in_cell = r'"[^",\n]+,\d' if mark == table.separator else rf"[{mark}]\d"
    if not table.may_hold(re.compile(in_cell)) and not table.may_hold(grouping):
        return [], []
    counts: list[collections.Counter[str]] = [collections.Counter() for _ in table.titles]
    for chunk in table.chunks(range(len(table.titles))):
        for count, cells in zip(counts, chunk, strict=True):
            if isinstance(cells, (Stored, Printed)):
                continue
            if mark in (text := "\0".join(cells)) or grouping.search(text):
                for cell, times in collections.Counter(cells).items():
                    count[_kind_of(cell, mark)] += times
    numeric = [(title, count) for title, count in zip(table.titles, counts, strict=True)
               if not count["list"] and count["sure"] + count["unclear"] >= count["text"]]
    return ([title for title, count in numeric if count["sure"]],
            [title for title, count in numeric if count["unclear"]])


def _kind_of(cell: str, mark: str) -> str:
    if mark not in cell and cell.count(OTHER_MARK[mark]) < 2 or is_missing(cell):
        return "silent"
    if not (found := _MEASUREMENT.fullmatch(cell)):
        return "text"
    number = found[1]
    if ungrouped(number, mark) != number:
        return "sure"
    if ungrouped(number, OTHER_MARK[mark]) != number:
        return "unclear" if number.count(mark) == 1 and OTHER_MARK[mark] not in number else "text"
    if OTHER_MARK[mark] in number:
        return "text"
    return "sure" if number.count(mark) == 1 else "list"
