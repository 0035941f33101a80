# SPDX-License-Identifier: Apache-2.0
"""Reads the cells of Stata, SPSS and SAS files, with their value labels, missing codes and dates."""

from __future__ import annotations

import datetime
import pathlib
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.optional import optional
from anabranch._tables.file_kinds import SAS, SAS_TRANSPORT, SPSS, SPSS_PORTABLE, STATA
from anabranch._tables.sas_transport import require_whole
from anabranch._tables.table_format import TableFormat
from anabranch._tables.tables import Cells, Printed, Stored, Table, TableError, chunk_rows, number_text

READERS = {STATA: "read_dta", SPSS: "read_sav", SPSS_PORTABLE: "read_por", SAS: "read_sas7bdat",
           SAS_TRANSPORT: "read_xport"}
# The library reads a compressed file from its start for each block, so a block has several chunks.
BLOCK_BYTES, BYTES_PER_CELL = 1 << 24, 64
OLD_STATA_MISSING = 2.0**333  # up to Stata 5

Formatter = Callable[[float], object]
_1960, _1582 = datetime.datetime(1960, 1, 1), datetime.datetime(1582, 10, 14)


def _since(origin: datetime.datetime, seconds: float) -> Formatter:
    return lambda value: origin + datetime.timedelta(seconds=value * seconds)


def _period(per_year: int, months: int = 0, days: int = 0) -> Formatter:
    """Gives the first day of a week, month, quarter or half-year."""
    def first_day(value: float) -> datetime.date:
        years, index = divmod(int(value), per_year)
        return datetime.date(1960 + years, 1 + index * months, 1) + datetime.timedelta(index * days)

    return first_day


def _duration(seconds: float) -> Formatter:
    return lambda value: datetime.timedelta(seconds=value * seconds)


# These files store a date as a number, and only its display format says so. The library knows fewer formats.
_SAS_FORMATS = {
    r"(DATETIME|DATEAMPM|MDYAMPM|DT(DATE|MONYY|WKDATX|YEAR|YYQC)|(E|B|IS)8601D[NTXZ]|NLDATM[A-Z]*|EURDFDT)"
    r"[\d.]*": _since(_1960, 1),
    r"(DATE|DAY|DOWNAME|JUL(DAY|IAN)|(DDMMYY|MMDDYY|YYMMDD|MMYY|YYMM|YYQR?)[BCDNPS]?|MON(NAME|TH|YY)|QTRR?|"
    r"WEEK(DATE|DATX|DAY|[UVW])|WORDDAT[EX]|YEAR|YYMON|(E|B|IS)8601DA|NLDATE[A-Z]*|EURDF(DD|DE|MY|WDX|WKX)|"
    r"MINGUO|NENGO)[\d.]*": _since(_1960, 86400),
    r"(TIME|TIMEAMPM|HHMM|MMSS|TOD|(E|B|IS)8601TM)[\d.]*": _duration(1)}
_SPSS_FORMATS = {r"([AEJS]?DATE|DATETIME|YMDHMS|MOYR|QYR|WKYR)[\d.]*": _since(_1582, 1),
                 r"[DM]?TIME[\d.]*": _duration(1)}
_FORMATS = {
    SAS: _SAS_FORMATS, SAS_TRANSPORT: _SAS_FORMATS, SPSS: _SPSS_FORMATS, SPSS_PORTABLE: _SPSS_FORMATS,
    STATA: {r"%-?TC.*": _since(_1960, 0.001), r"%-?T?D.*": _since(_1960, 86400),
            r"%-?TW.*": _period(52, days=7), r"%-?TM.*": _period(12, 1), r"%-?TQ.*": _period(4, 3),
            r"%-?TH.*": _period(2, 6)}}


class LabeledTable(Table):
    """kind: one of the keys of READERS"""

    def __init__(self, path: pathlib.Path, stated: TableFormat, kind: str) -> None:
        self._library, self._path, self.kind = optional("pyreadstat", "formats"), path, kind
        self._options = {"encoding": stated.encoding} if stated.encoding and kind != SPSS_PORTABLE else {}
        self._about = self._read(metadataonly=True)[1]
        if kind == SAS_TRANSPORT:
            require_whole(path, sum(self._about.variable_storage_width.values()) or 1)
        self._labels = self._catalog_labels() if kind == SAS else self._about.variable_value_labels
        super().__init__(self._about.column_names, stated)

    def _read(self, **options: Any) -> tuple[Any, Any]:
        return self._call(READERS[self.kind], self._path, disable_datetime_conversion=True, **options)

    def _call(self, reader: str, path: pathlib.Path, **options: Any) -> tuple[Any, Any]:
        try:
            with path.open("rb") as stream:
                values, about = getattr(self._library, reader)(stream, output_format="dict", **self._options,
                                                               **options)
            return values, about
        except (self._library.ReadstatError, self._library.PyreadstatError, OSError, ValueError) as problem:
            raise TableError(f"the data is not a readable {self.kind} file: if it is damaged or cut off, "
                             "replace it. If its text is the cause, state its encoding in site.yaml",
                             f"{path}: {problem}") from None

    def _catalog_labels(self) -> dict[str, dict[Any, str]]:
        """SAS keeps the labels in a file of their own."""
        files = self._path.with_suffix(".sas7bcat"), self._path.with_name("formats.sas7bcat")
        if not (catalog := next((each for each in files if each.exists()), None)):
            return {}
        sets = {_format_name(name): labels
                for name, labels in self._call("read_sas7bcat", catalog)[1].value_labels.items()}
        names = {title: _format_name(name) for title, name in self._about.variable_to_label.items()}
        return {title: sets[name] for title, name in names.items() if name in sets}

    def file_labels(self, place: int) -> Mapping[str, str]:
        title = self.own_titles[place]
        is_text = self._about.readstat_variable_types[title] == "string"
        # A numeric column has a letter as the code of a labeled missing value.
        return {code if is_text else number_text(code): label.strip()
                for code, label in self._labels.get(title, {}).items()
                if isinstance(code, str) == is_text and label.strip()}

    def chunks(self, places: Sequence[int]) -> Iterator[list[Cells]]:
        titles, size = [self.own_titles[place] for place in places], chunk_rows(len(places))
        for block in self._blocks(titles):
            for start in range(0, len(block[titles[0]]), size):
                yield [self._cells(title, block[title][start:start + size]) for title in titles]

    def _blocks(self, titles: Sequence[str]) -> Iterator[dict[str, list[Any]]]:
        widths = self._about.variable_storage_width
        size = max(1, BLOCK_BYTES // sum(BYTES_PER_CELL + (widths[title] or 0) for title in titles))
        done, total = 0, self._about.number_rows
        while total is None or done < total:
            block = self._read(usecols=list(titles), row_offset=done, row_limit=size)[0]
            done += (rows := len(block[titles[0]]))
            yield block
            if rows < size:
                break
        if done < (total or 0):
            raise TableError("the data has fewer rows than its header states: replace the file",
                             f"{self._path} has {done} of {total}")

    def filled_rows(self) -> list[bool]:
        return [True] * sum(len(chunk[0]) for chunk in self.chunks([0]))

    def _cells(self, title: str, values: list[Any]) -> Cells:
        stored_as = self._about.readstat_variable_types[title]
        if stored_as == "string":
            return [each or "" for each in values]
        numbers = np.array(values, np.float32 if stored_as == "float" else float)
        if self.kind == STATA and stored_as == "double":
            numbers[numbers == OLD_STATA_MISSING] = np.nan
        shown = (self._about.original_variable_types[title] or "").upper()
        for pattern, formatter in _FORMATS[self.kind].items():
            if re.fullmatch(pattern, shown):
                distinct, places = np.unique(numbers, return_inverse=True)
                texts = [_formatted(each, formatter) for each in distinct.tolist()]
                return Printed(texts[place] for place in places.tolist())
        return Stored.of_floats(numbers)


def _format_name(text: str) -> str:
    """Leaves out the width, as in `SEX8.`."""
    return text.upper().rstrip("0123456789.")


def _formatted(value: float, formatter: Formatter) -> str:
    if np.isnan(value):
        return ""
    try:
        return str(formatter(value)).removesuffix(" 00:00:00")
    except (OverflowError, ValueError):
        return f"{number_text(value)} (no date)"
