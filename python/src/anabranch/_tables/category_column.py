# SPDX-License-Identifier: Apache-2.0
"""Turns the cells of a column into the indices of listed categories."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.cells import (
    ABSENT,
    BOOLEANS,
    OTHER_MARK,
    as_stored,
    exact_number,
    is_missing,
    ungrouped,
)
from anabranch._tables.decimal_marks import Marks, Sample
from anabranch._tables.tables import Cells, Printed, Stored, Table, TableError, normalized

# What a file may be in, if it was read in another encoding.
ENCODINGS = ("utf-8", *(f"cp{page}" for page in (*range(1250, 1259), 437, 850, 852, 866, 874, 932, 949, 950)),
             "gbk", "euc-jp", "koi8-r", "iso8859-2", "iso8859-5", "iso8859-15", "mac-roman")


class CategoryColumn:
    """marks: receives a value such as 1,000, if its category depends on the decimal mark"""

    def __init__(self, table: Table, name: str, place: int, marks: Marks, categories: Sequence[str]) -> None:
        self._table, self._name, self._marks, self._mark = table, name, marks, table.decimal_of(place)
        self._other = len(categories)
        self._exact = {normalized(name): index for index, name in enumerate(categories)}
        self._by_code = {code_of(name): index for name, index in self._exact.items()}
        # Of the categories 01 and 1, a stored 1 is the second.
        self._by_value = {number: self._exact[name] for name in sorted(self._exact, key=len, reverse=True)
                          if (number := exact_number(name)) is not None}
        self._garbled = self._garbled_names() if not table.encoding.lower().startswith("utf") else {}

    def read(self, cells: Cells, first_row: int) -> Array:
        """Returns ABSENT for a missing value, and the number of categories for an unlisted one."""
        if isinstance(cells, Stored):
            return self._of_stored(cells, first_row)
        indices = {cell: self._index_of(cell, cells, first_row) for cell in dict.fromkeys(cells)}
        return np.fromiter(map(indices.__getitem__, cells), np.int64, len(cells))

    def _index_of(self, cell: str, cells: Sequence[str], first_row: int) -> int:
        text = normalized(cell)
        if text in self._exact:
            return self._exact[text]
        if is_missing(text):
            return ABSENT
        if isinstance(cells, Printed):
            number = exact_number(text)
            return self._other if number is None else self._by_value.get(number, self._other)
        if text in self._garbled:
            raise TableError(
                f"the column {self._name!r} has a category in another encoding: state the file's encoding in "
                "site.yaml", f"{Sample(first_row + cells.index(cell), cell).describe(self._table)} in "
                f"{self._table.encoding}, which is {self._garbled[text]}")
        if self._mark:
            text = ungrouped(text, self._mark)
        elif "." in text or "," in text:
            self._note_grouping(text, cell, cells, first_row)
        return self._by_code.get(code_of(text), self._other)

    def _note_grouping(self, text: str, cell: str, cells: Sequence[str], first_row: int) -> None:
        for mark, other in OTHER_MARK.items():
            whole = ungrouped(text, other) if mark in text and mark not in self._marks.first else text
            if whole != text and code_of(whole) in self._by_code:
                self._marks.first[mark] = Sample(first_row + cells.index(cell), cell)

    def _of_stored(self, cells: Stored, first_row: int) -> Array:
        values, places = np.unique(cells.values, return_inverse=True)
        listed: dict[float | None, list[int]] = {}
        for number, index in self._by_value.items():
            listed.setdefault(as_stored(number, values), []).append(index)
        indices = []
        for place, value in enumerate(values.tolist()):
            found = listed.get(value, [self._other])
            if len(found) > 1 and (rows := np.flatnonzero((places == place) & ~cells.missing)).size:
                raise TableError(
                    f"the column {self._name!r} is stored as floats with too few digits to tell its "
                    "categories apart: save it as integers or text",
                    Sample(first_row + int(rows[0]), str(value)).describe(self._table))
            indices.append(self._exact.get(str(values[place]), found[0]) if value in listed else self._other)
        return np.where(cells.missing, ABSENT, np.array(indices, np.int64)[places])

    def _garbled_names(self) -> dict[str, str]:
        garbled: dict[str, str] = {}
        for name in (each for each in self._exact if not each.isascii()):
            for encoding in ENCODINGS:
                with contextlib.suppress(UnicodeError):
                    garbled.setdefault(normalized(name.encode(encoding).decode(self._table.encoding)),
                                       f"{name!r} in {encoding}")
        return garbled


def code_of(text: str) -> str:
    """A column with missing values is often saved with 1.0 for 1, and SPSS writes .00 for 0.

    Other zeros count, as in 01 and 250.10.
    """
    if exact_number(text) is None:
        return text
    code = BOOLEANS.get(text.lower(), text.replace(",", ".").replace("\u2212", "-"))
    code = re.sub(r"\.0+$", "", re.sub(r"^(-?)\.", r"\g<1>0.", code))
    return "0" if code == "-0" else code
