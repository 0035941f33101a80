# SPDX-License-Identifier: Apache-2.0
"""Turns the cells of a column into floats."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.cells import BOOLEANS, MISSING, OTHER_MARK, SPACERS, is_missing, ungrouped
from anabranch._tables.column_spec import MAX_MAGNITUDE
from anabranch._tables.csv_block import BlockColumn
from anabranch._tables.decimal_marks import NAMES, Marks, Sample
from anabranch._tables.tables import Cells, Printed, Stored, Table, TableError

# Takes the index of a cell's row, its text, and what is wrong with it.
Reject = Callable[[int, str, str], None]


def _plain(text: str) -> str:
    # Python would take 1_000 for a number.
    return text.lower().replace(",", ".").replace("\u2212", "-").replace("_", "\1")


def _is_grouped(cell: str) -> bool:
    return any(ungrouped(cell, mark) != cell for mark in OTHER_MARK)


_WORDS = BOOLEANS | dict.fromkeys(map(_plain, MISSING), "nan")
_FOREIGN = {mark: re.compile(rf"[{other}](?:\d|(?<=\d.))") for mark, other in OTHER_MARK.items()}
_TOTAL = re.compile(r"(?i)(grand )?total[es]?|totaal|sum|summ?a|summe|somme|gesamt(summe|ergebnis)?")


def total_label(table: Table) -> str:
    """The first cell of the last row that has been read, if it is a word such as `Total`."""
    label = next(filter(None, map(str.strip, table.last_row)), "")
    return label if _TOTAL.fullmatch(label.rstrip(": ")) else ""


class NumericColumn:
    """marks: receives what the column shows of its decimal mark, unless the site has stated that

    reject: receives each bad cell, which then counts as missing. Without it, a bad cell is an error
    """

    def __init__(self, table: Table, name: str, place: int, marks: Marks, reject: Reject | None = None
                 ) -> None:
        self._reject = reject
        self._table, self._name, self._marks, self._mark = table, name, marks, table.decimal_of(place)
        self._rows, self._nonzero, self._sum, self._last = 0, 0, 0.0, math.nan

    def read(self, cells: Cells, first_row: int) -> Array:
        """Returns NaN for a missing value."""
        if isinstance(cells, Stored):
            values = np.where(cells.missing, np.nan, cells.values.astype(np.float64))
        else:
            values = self._parse(cells, first_row)
        if (huge := np.abs(values) > MAX_MAGNITUDE).any():
            fault = f"is infinite or beyond {MAX_MAGNITUDE:g}"
            for row in np.flatnonzero(huge).tolist():
                if not self._reject:
                    raise self._error(f"has a value that {fault}", first_row + row, cells[row])
                self._reject(first_row + row, cells[row], fault)
            values[huge] = np.nan
        if len(values):
            self._rows, self._last = first_row + len(values), float(values[-1])
            self._nonzero += int(np.count_nonzero(np.abs(values) > 0))
            self._sum += float(np.nansum(values))
        return values

    def require_no_total(self) -> None:
        """Call this after the last chunk. The label alone proves nothing, since `Total` can be a category."""
        label = total_label(self._table)
        if label and self._nonzero > 2 and math.isclose(self._sum, 2 * self._last, rel_tol=1e-6):
            raise TableError("the table ends with a row of totals: remove it",
                             f"{Sample(self._rows - 1, label).describe(self._table)} and the sum of the "
                             f"column {self._name!r}")

    def is_number(self, cell: str) -> bool:
        """Also true of a missing value."""
        plain = _plain(ungrouped(cell, self._mark) if self._mark else cell).strip()
        try:
            float(_WORDS.get(plain, plain))
        except ValueError:
            return False
        return True

    def _parse(self, cells: Sequence[str], first_row: int) -> Array:
        if isinstance(cells, BlockColumn) and (numbers := self._parse_block(cells, first_row)) is not None:
            return numbers
        text = "\0".join(cells)
        is_written = not isinstance(cells, Printed)
        if self._mark and is_written:
            text = self._without_grouping(cells, text, self._mark, first_row)
        plain = _plain(text).split("\0")
        try:
            values = np.array([float(_WORDS.get(each, each)) for each in map(str.strip, plain)])
        except ValueError:
            values = np.empty(0)
        if len(values) != len(cells):
            if self._reject and (rest := self._without_words(cells, first_row, self._reject)) != list(cells):
                return self._parse(rest if is_written else Printed(rest), first_row)
            row, cell = next(((row, cell) for row, cell in enumerate(cells) if not self.is_number(cell)),
                             (0, cells[0]))
            raise self._error("is not numeric: correct the value, or state " + (
                "the decimal mark in site.yaml to read thousands separators" if _is_grouped(cell)
                else "it as a missing code in site.yaml, or give it a number under the column's `values`"),
                first_row + row, cell)
        if is_written and not self._mark:
            self._marks.observe(cells, text, first_row)
        return values

    def _parse_block(self, cells: BlockColumn, first_row: int) -> Array | None:
        values, marks = cells.numbers() or (None, set())
        if self._mark:
            return None if OTHER_MARK[self._mark] in marks else values
        if marks - self._marks.sure:
            self._marks.observe(cells, cells.joined.decode(), first_row)
        return values

    def _without_words(self, cells: Sequence[str], first_row: int, reject: Reject) -> list[str]:
        """Keeps a number with thousands separators, because it puts the column's other numbers in doubt."""
        words = {cell for cell in set(cells) if not self.is_number(cell) and not _is_grouped(cell)}
        for row, cell in enumerate(cells, first_row):
            if cell in words:
                reject(row, cell, "is not a number")
        return ["" if cell in words else cell for cell in cells]

    def _without_grouping(self, cells: Sequence[str], text: str, mark: str, first_row: int) -> str:
        if not any(each in text for each in OTHER_MARK[mark] + SPACERS):
            return text
        numbers = [ungrouped(cell, mark) for cell in cells]
        if _FOREIGN[mark].search(text := "\0".join(numbers)):
            for row, number in enumerate(numbers):
                if _FOREIGN[mark].search(number) and not is_missing(number):
                    raise self._error(f"has {NAMES[OTHER_MARK[mark]]} that are neither the decimal mark in "
                                      "site.yaml nor thousands separators: state the column's own mark",
                                      first_row + row, cells[row])
        return text

    def _error(self, fault: str, row: int, cell: str) -> TableError:
        return TableError(f"the column {self._name!r} {fault}", Sample(row, cell).describe(self._table))
