# SPDX-License-Identifier: Apache-2.0
"""Turns the cells of a column into numbers of calendar days. A time of day only decides the day."""

from __future__ import annotations

import collections
import datetime
import itertools
import math
import re
from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.cells import is_missing
from anabranch._tables.date_styles import DAY_FIRST, MONTH_FIRST, DateStyle
from anabranch._tables.decimal_marks import Sample
from anabranch._tables.numeric_column import Reject
from anabranch._tables.tables import Cells, Table, TableError
from anabranch._tables.time_zones import UTC, ColumnTimes, require_clear_dates, zone_named

MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
YEARS = range(1850, 2300)  # beyond these, a date is a code such as 9999-12-31
_TIME = (r"(?:[T :]\s?(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d(?:[.,]\d+)?))?\s?(?P<half>[AP]M)?"
         r"\s?(?:(?P<utc>Z|UTC)|(?P<sign>[-+])(?P<hours>\d\d)(?::?(?P<minutes>\d\d)(?::\d\d)?)?)?)?")
_YEAR_FIRST, _COMPACT, _YEAR_LAST, _NAMED = (re.compile(each + _TIME, re.ASCII | re.IGNORECASE) for each in (
    r"(\d{4})[-/.](\d\d?)[-/.](\d\d?)", r"(\d{4})(\d\d)(\d\d)(?:\.0)?", r"(\d\d?)([-/.]) ?(\d\d?)\2 ?(\d{4})",
    rf"(\d\d?)[- ]?({'|'.join(MONTHS)})[- ]?(\d{{4}})"))


def date_of(text: str, order: str | None = None) -> datetime.date:
    """Returns a datetime if the text has a time of day. Raises a ValueError that says what to do."""
    text = text.strip()
    if found := _YEAR_FIRST.fullmatch(text) or _COMPACT.fullmatch(text):
        year, month, day = found.group(1, 2, 3)
    elif found := _NAMED.fullmatch(text):
        day, month, year = found[1], str(MONTHS.index(found[2].lower()) + 1), found[3]
    elif found := _YEAR_LAST.fullmatch(text):
        day, mark, month, year = found.group(1, 2, 3, 4)
        if not order and mark != ".":
            raise ValueError(f"has its day or its month first: state `dates: {DAY_FIRST}` or "
                             f"`dates: {MONTH_FIRST}` for the table in site.yaml")
        day, month = (month, day) if order == MONTH_FIRST else (day, month)
    else:
        raise ValueError("is not a date: save it as in 2024-12-31, or state the pattern or origin of the "
                         "column's `dates` in site.yaml")
    try:
        if int(year) not in YEARS:
            raise ValueError(year)
        date = datetime.date(int(year), int(month), int(day))
        return _with_time(date, found) if found["hour"] else date
    except ValueError:
        raise ValueError("is not a possible date: correct it, or state it as a missing code in site.yaml"
                         ) from None


def _with_time(date: datetime.date, found: re.Match[str]) -> datetime.datetime:
    hour, half, zone = int(found["hour"]), (found["half"] or "").upper(), UTC if found["utc"] else None
    if half:
        hour = hour % 12 + 12 * (half == "PM")
    if found["sign"]:
        offset = datetime.timedelta(hours=int(found["hours"]), minutes=int(found["minutes"] or 0))
        zone = datetime.timezone(-offset if found["sign"] == "-" else offset)
    seconds = 3600 * hour + 60 * int(found["minute"]) + float((found["second"] or "0").replace(",", "."))
    # 24:00 and a leap second belong to the day that is written.
    return datetime.datetime.combine(date, datetime.time(), zone) + datetime.timedelta(
        seconds=min(seconds, 24 * 3600 - 0.001))


class DateColumn:
    """reject: receives each bad cell, which then counts as missing. Without it, a bad cell is an error

    times: for `require_clear_dates`, once all rows have been read
    """

    def __init__(self, table: Table, name: str, reject: Reject | None = None) -> None:
        self._table, self._name, self._reject = table, name, reject
        place, = table.places([name])
        own = table.rules_of(place).get("time_zone")
        self._style = DateStyle.of(table.rules_of(place).get("dates") or table.stated.dates)
        stated = own or table.stated.time_zone
        self.times = ColumnTimes(name, zone_named(stated) if stated else None, bool(own))
        self._is_utc = table.is_in_utc(place)

    def read(self, cells: Cells, first_row: int) -> Array:
        """Returns NaN for a missing value."""
        texts = [cells[row] for row in range(len(cells))]
        counts, days = collections.Counter(texts), dict[str, float]()
        for row, text in enumerate(texts, first_row):
            if text not in days:
                try:
                    days[text] = math.nan if is_missing(text) or text == "NaT" else self._day(
                        text, counts[text])
                except ValueError as fault:
                    if not self._reject:
                        raise TableError(f"the column {self._name!r} has a value that {fault}",
                                         Sample(row, text).describe(self._table)) from None
                    self._reject(row, text, str(fault))
        return np.array([days.get(text, math.nan) for text in texts], float)

    def _day(self, text: str, count: int) -> int:
        date: datetime.date | None = self._style.read(text.strip())
        if date is None or date.year not in YEARS:  # a table can also have typed dates
            date = date_of(text, self._style.order)
        if isinstance(date, datetime.datetime):
            date = self.times.date_of(date.replace(tzinfo=UTC) if self._is_utc else date, count)
        return date.toordinal()


def require_readable_dates(table: Table, names: Sequence[str]) -> None:
    """Reads as dates those of the columns whose first value is written like one."""
    dates: dict[str, DateColumn | None] = {}
    rows = 0
    for chunk in table.chunks(table.places(names)):
        for name, cells in zip(names, chunk, strict=True):
            if name not in dates:
                for first in itertools.islice((cells[row] for row in range(len(cells))
                                               if not is_missing(cells[row])), 1):
                    is_date = any(each.fullmatch(first.strip()) for each in (_YEAR_FIRST, _YEAR_LAST, _NAMED))
                    dates[name] = DateColumn(table, name) if is_date else None
            if column := dates.get(name):
                column.read(cells, rows)
        rows += len(chunk[0])
    require_clear_dates([each.times for each in dates.values() if each])
