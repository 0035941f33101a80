# SPDX-License-Identifier: Apache-2.0
"""How a cell's text spells a missing value or a number."""

from __future__ import annotations

import decimal
import math
import re
import string
from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.tables import Cells, Printed, Stored, normalized

MISSING = frozenset((
    "", "na", "n/a", "#n/a", "<na>", "nan", "null", "none", "?",
    ".", "._", *(f".{letter}" for letter in string.ascii_lowercase),  # SAS and Stata
    "#null!", "\\n", "na_integer_", "na_real_", "na_character_"))  # SPSS, MySQL and R
BOOLEANS = {"true": "1", "false": "0"}
ABSENT = -1  # the index of a missing category
OTHER_MARK = {".": ",", ",": "."}
SPACERS = " '\u2019\u00a0\u2009\u202f"  # that separate thousands
_GROUPED = {mark: re.compile(rf"([-+\u2212]?[1-9]\d{{0,2}}(?:[{other}{SPACERS}]\d{{3}})+)([{mark}]\d*)?")
            for mark, other in OTHER_MARK.items()}


def is_missing(cell: str) -> bool:
    return cell.strip().lower() in MISSING


def ungrouped(cell: str, mark: str) -> str:
    """Removes the thousands separators of a number with this decimal mark, if they are in place."""
    found = _GROUPED[mark].fullmatch(cell.strip())
    return re.sub(f"[.,{SPACERS}]", "", found[1]) + (found[2] or "") if found else cell


def exact_number(text: str) -> decimal.Decimal | None:
    """Takes either mark for the decimal one."""
    plain = BOOLEANS.get(text.lower(), text.replace(",", ".").replace("\u2212", "-"))
    is_number = re.fullmatch(r"[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,4})?", plain)
    return decimal.Decimal(plain) if is_number else None


def as_stored(number: decimal.Decimal, values: Array) -> int | float | None:
    """Returns the value that would stand for this number in the array."""
    if values.dtype.kind != "f":
        return int(number) if number == number.to_integral_value() and abs(number) < 2**64 else None
    with np.errstate(over="ignore"):
        return float(values.dtype.type(float(number)))


class MissingCodes:
    """The values that a site has declared missing. A number matches in any spelling."""

    def __init__(self, codes: Sequence[str], mark: str | None) -> None:
        self._words, self._mark = {normalized(code).casefold() for code in codes}, mark
        self._numbers = {number for number in map(exact_number, self._words) if number is not None}
        self._floats = set(map(float, self._numbers))

    def blanked(self, cells: Cells) -> Cells:
        if not self._words:
            return cells
        if isinstance(cells, Stored):
            missing = cells.missing.copy()
            for code in {as_stored(number, cells.values) for number in self._numbers} - {None}:
                if cells.values.dtype.kind == "f" or _holds(cells.values, code):
                    missing |= cells.values == cells.values.dtype.type(code)
            return Stored(cells.values, missing)
        mark = None if isinstance(cells, Printed) else self._mark
        codes = {cell for cell in set(cells) if self._matches(cell, mark)}
        kept = ["" if cell in codes else cell for cell in cells]
        return Printed(kept) if isinstance(cells, Printed) else kept

    def _matches(self, cell: str, mark: str | None) -> bool:
        try:  # most cells are other numbers
            value = float(cell.replace(",", "."))
            if math.isfinite(value) and value not in self._floats and not (mark and OTHER_MARK[mark] in cell):
                return False
        except ValueError:
            pass
        text = normalized(cell)
        return (text.casefold() in self._words
                or exact_number(ungrouped(text, mark) if mark else text) in self._numbers)


def _holds(values: Array, number: float | None) -> bool:
    limits = np.iinfo(values.dtype)
    return number is not None and limits.min <= number <= limits.max
