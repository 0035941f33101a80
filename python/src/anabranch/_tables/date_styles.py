# SPDX-License-Identifier: Apache-2.0
"""The ways in which a site can describe its dates with the key `dates`."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import re

from anabranch._tables.cells import exact_number

ORDERS = DAY_FIRST, MONTH_FIRST = "day-first", "month-first"
EXCEL_ORIGIN = datetime.datetime(1899, 12, 30)
FIRST_EXCEL_DAY = 61  # Excel takes 1900 for a leap year, and writes 0 for an empty date
NAMED = {"excel": "days since 1899-12-30", "sas": "days since 1960-01-01", "stata": "days since 1960-01-01"}
EXPECTED = (f"{DAY_FIRST}, {MONTH_FIRST}, a pattern with the day, month and year such as '%d.%m.%y', "
            f"{', '.join(NAMED)}, or an origin such as 'days since 1970-01-01'")
_EXAMPLE = datetime.datetime(2001, 11, 23, tzinfo=datetime.UTC)


@dataclasses.dataclass(frozen=True)
class DateStyle:
    """order: of the day and the month in a date that ends with its year

    pattern: for `strptime`
    origin, step: what a number counts
    """

    order: str | None = None
    pattern: str | None = None
    origin: datetime.datetime | None = None
    step: datetime.timedelta = datetime.timedelta(1)

    @staticmethod
    def of(stated: str | None) -> DateStyle:
        """Raises a ValueError that says what is expected."""
        if stated is None or stated.lower() in ORDERS:
            return DateStyle(stated and stated.lower())
        counted = re.fullmatch(r"(?i)(days|seconds|milliseconds) since (.+)",
                               NAMED.get(stated.lower(), stated))
        with contextlib.suppress(ValueError, re.error):
            if counted:
                return DateStyle(origin=datetime.datetime.fromisoformat(counted[2]),
                                 step=datetime.timedelta(**{counted[1].lower(): 1}))
            example = re.search("%[yYF]", stated) and _parsed(_EXAMPLE.strftime(stated), stated)
            if example and example.date() == _EXAMPLE.date():
                return DateStyle({"%d": DAY_FIRST, "%m": MONTH_FIRST}.get(stated[:2]), stated)
        raise ValueError(EXPECTED)

    def read(self, text: str) -> datetime.datetime | None:
        """Returns None if the text is not in this style."""
        with contextlib.suppress(ValueError, OverflowError):
            if self.pattern:
                return _parsed(re.sub(r"^(\d+)\.0$", r"\1", text), self.pattern)
            if self.origin and (number := exact_number(text)) is not None and (
                    self.origin != EXCEL_ORIGIN or number >= FIRST_EXCEL_DAY):
                return self.origin + float(number) * self.step
        return None


def _parsed(text: str, pattern: str) -> datetime.datetime | None:
    found = datetime.datetime.strptime(text, pattern)
    # Without separators, strptime would shift the fields of a text that lacks a digit.
    if text.isdigit() and found.strftime(pattern) != text:
        return None
    # It would also take a birth in 55 for one in 2055.
    is_future = "%y" in pattern and found.year > datetime.date.today().year
    return found.replace(year=found.year - 100) if is_future else found
