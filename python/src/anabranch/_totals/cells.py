# SPDX-License-Identifier: Apache-2.0
"""Turns a table's cells into numbers and categories."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._totals.query import MAX_MAGNITUDE
from anabranch._totals.tables import Cells, Table, TableError, normalized

MISSING = frozenset(("", "na", "n/a", "#n/a", "<na>", "nan", "null", "none"))
ABSENT = -1
_WORDS = {"true": "1", "false": "0", **dict.fromkeys(MISSING, "nan")}
# A mark that is not followed by exactly three digits, or follows a lone 0, cannot group thousands.
_SURELY_DECIMAL = re.compile(r"[.,](?!\d{3}\b)|\b0[.,]|\d{4}[.,]")


class Numbers:
    """Reads the numeric columns of one table, which has one decimal mark."""

    def __init__(self) -> None:
        self._marks: dict[str, str] = {}  # the first column with each
        self._mark_is_decimal = False

    def read(self, name: str, cells: Cells) -> Array:
        """Returns the values that are not missing."""
        values = self.read_all(name, cells)
        return np.asarray(values[~np.isnan(values)])

    def read_all(self, name: str, cells: Cells) -> Array:
        """Returns NaN for a missing value."""
        values = np.asarray(cells, np.float64) if isinstance(cells, np.ndarray) else self._parse(name, cells)
        if (np.abs(values) > MAX_MAGNITUDE).any():
            raise TableError(f"the column {name!r} has a value that is infinite or beyond {MAX_MAGNITUDE:g}")
        return np.asarray(values)

    def _parse(self, name: str, cells: Sequence[str]) -> Array:
        text = "\0".join(cells)
        self._marks |= {mark: name for mark in ".," if mark in text and mark not in self._marks}
        if self._marks and not self._mark_is_decimal:
            self._mark_is_decimal = bool(_SURELY_DECIMAL.search(text))
        # Python would take 1_000 for a number.
        plain = text.lower().replace(",", ".").replace("\u2212", "-").replace("_", "?").split("\0")
        try:
            return np.array([float(_WORDS.get(each, each)) for each in map(str.strip, plain)])
        except ValueError as problem:
            raise TableError(f"the column {name!r} is not numeric", str(problem)[:200]) from None

    def require_one_meaning(self, table: Table) -> None:
        """1,234 and 1.234 can each mean a thousand times more. Call this after the last chunk."""
        if len(self._marks) > 1:
            raise TableError(f"the column {self._marks[',']!r} has commas and {self._marks['.']!r} has "
                             "points: save the numbers with one decimal mark and no thousands separator")
        separator = table.separator
        unusual, marks, usual = (".", "points", "commas") if separator == ";" else (",", "commas", "points")
        if unusual in self._marks and not self._mark_is_decimal and not _shows_decimal(table, unusual):
            raise TableError(f"the {marks} in the column {self._marks[unusual]!r} could be decimal marks or "
                             f"thousands separators: save the numbers with decimal {usual} and no grouping")


def _shows_decimal(table: Table, mark: str) -> bool:
    return any(mark in cell and not math.isnan(_number(cell)) and _SURELY_DECIMAL.search(cell)
               for chunk in table.chunks(None) for cells in chunk for cell in cells)


def category_indices(cells: Cells, categories: Sequence[str]) -> Array:
    """Returns each cell's index in `categories`, or else their number, or ABSENT if its value is missing."""
    exact = {normalized(name): place for place, name in enumerate(categories)}
    value_of = _number if isinstance(cells, np.ndarray) else _code
    by_value = {value_of(name): place for name, place in exact.items()}

    def index_of(cell: object) -> int:
        text = normalized(cell)
        if text in exact:
            return exact[text]
        return ABSENT if text.lower() in MISSING else by_value.get(value_of(text), len(categories))

    if isinstance(cells, np.ndarray):
        values, places = np.unique(cells, return_inverse=True)
        return np.array([ABSENT if math.isnan(each) else index_of(each) for each in values], np.int64)[places]
    indices = {cell: index_of(cell) for cell in set(cells)}
    return np.fromiter(map(indices.__getitem__, cells), np.int64, len(cells))


def _code(text: str) -> str:
    """A column with missing values is often saved with 1.0 for 1. Other zeros count, as in 01 and 250.10."""
    if math.isnan(_number(text)):
        return text
    return re.sub(r"\.0+$", "", _WORDS.get(text.lower(), text.replace(",", ".")))


def _number(text: str) -> float:
    try:
        return float(_WORDS.get(text.lower(), text.replace(",", ".")))
    except ValueError:
        return math.nan
