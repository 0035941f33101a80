# SPDX-License-Identifier: Apache-2.0
"""What all kinds of table have in common: named columns, whose cells are read a chunk at a time."""

from __future__ import annotations

import abc
import collections
import contextlib
import csv
import dataclasses
import pathlib
import re
import unicodedata
import zipfile
import zlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.table_format import TableFormat
from anabranch.errors import AnabranchError

CHUNK_CELLS = 100_000
_PLAIN_NUMBER = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?")


@dataclasses.dataclass(frozen=True)
class Stored:
    """Integers or floats in the type in which they are stored, since float64 would merge large integers."""

    values: Array
    missing: Array

    @staticmethod
    def of_floats(values: Array) -> Stored:
        """For formats that store integers as floats too. NaN is missing."""
        missing = np.isnan(values)
        known = np.where(missing, 0, values)
        is_whole = values.itemsize == 8 and (np.abs(known) < 2**53).all() and not (known % 1).any()
        return Stored(known.astype(np.int64) if is_whole else values, missing)

    def __len__(self) -> int:
        return len(self.values)

    def __getitem__(self, row: int) -> str:
        return "" if self.missing[row] else str(self.values[row])


class Printed(list[str]):
    """Text that a library has made from values, such as decimals. No locale applies to it."""


# Text is empty for a missing value.
Cells = Stored | Sequence[str]


class TableError(AnabranchError):
    """`shared` names no value, line or path, so a site can always report it. The message adds those."""

    def __init__(self, shared: str, private: str = "") -> None:
        super().__init__(f"{shared} ({private})" if private else shared)
        self.shared, self.private = shared, private


def normalized(text: object) -> str:
    return unicodedata.normalize("NFC", str(text)).strip()


def caseless(title: object) -> str:
    """Also ignores where a spreadsheet has broken the line."""
    return " ".join(normalized(title).casefold().split())


def number_text(value: float) -> str:
    return str(value).removesuffix(".0")


def chunk_rows(columns: int) -> int:
    return max(1, CHUNK_CELLS // max(1, columns))


def renamed(titles: Sequence[object], stated: TableFormat) -> list[str]:
    found = list(map(normalized, titles))
    exact = {normalized(old): normalized(new) for old, new in stated.rename.items()}
    similar = {caseless(old): new for old, new in exact.items() if old not in found}
    return [exact.get(title) or similar.get(caseless(title), title) for title in found]


class Table(abc.ABC):
    """titles: the names of the columns, after the site's renames

    own_titles: their names in the file
    separator: of a CSV file
    encoding: of a CSV file
    last_row: of a CSV file, once it has been read
    """

    separator, encoding, has_guessed_encoding = ",", "utf-8", False
    last_row: Sequence[str] = ()

    def __init__(self, titles: Sequence[Any], stated: TableFormat) -> None:
        self.own_titles, self.titles, self.stated = titles, renamed(titles, stated), stated
        self._own_rules: dict[int, dict[str, Any]] = {}
        old_names = {caseless(old): new for old, new in stated.rename.items()}
        known = set(map(caseless, self.titles))
        for name, rules in stated.columns.items():
            title = name if caseless(name) in known else old_names.get(caseless(name), name)
            if caseless(title) in known:
                self._own_rules.setdefault(Table.places(self, [title])[0], {}).update(rules)
            elif not stated.is_shared:  # after a typo, the codes would count as values
                raise TableError("site.yaml describes a column that the table lacks: correct it under tables",
                                 f"it names {name!r}, and {self._listing()}")

    @abc.abstractmethod
    def chunks(self, places: Sequence[int]) -> Iterator[list[Cells]]:
        """Yields the cells of these columns."""

    @abc.abstractmethod
    def filled_rows(self) -> list[bool]:
        """For each row that a user sees, whether `chunks` yields it."""

    @property
    def whole(self) -> Table:
        """The table with all rows and columns, if this is a part of it."""
        return self

    def locate(self, row: int) -> str:
        """Tells a user where to find the data row with this index. It may read the table again."""
        return f"data row {row + 1}"

    def may_hold(self, pattern: re.Pattern[str]) -> bool:
        """False if a quick search of a CSV file's text finds nothing."""
        return True

    def places(self, names: Sequence[str]) -> list[int]:
        """Ignores case only for a name that the table lacks, and that no other name resembles."""
        similar = list(map(caseless, self.titles))
        spellings, places = collections.Counter(map(caseless, names)), []
        for name in map(normalized, names):
            is_exact = name in self.titles or spellings[caseless(name)] > 1
            key, among = (name, self.titles) if is_exact else (caseless(name), similar)
            if key not in among:
                others = [repr(each) for each in map(normalized, names)
                          if each != name and caseless(each) not in similar]
                raise TableError(f"the column {name!r} is missing",
                                 f"also missing: {', '.join(others)[:1000]}; " * bool(others)
                                 + f"{self._listing()}; a site maps its own names with 'rename' in site.yaml")
            if among.count(key) > 1:
                raise TableError(f"the column {name!r} appears twice", self._listing())
            places.append(among.index(key))
        return places

    def rules_of(self, place: int) -> Mapping[str, Any]:
        """What the site has stated for this very column."""
        return self._own_rules.get(place, {})

    def file_labels(self, place: int) -> Mapping[str, str]:
        """The value labels in the file, by their codes."""
        return {}

    def has_numeric_labels(self, place: int) -> bool:
        """Then the labels are the values. R saves the levels 0 and 1 of a factor with the codes 1 and 2."""
        labels = self.file_labels(place)
        return bool(labels) and all(map(_PLAIN_NUMBER.fullmatch, labels.values()))

    def labels_of(self, place: int) -> Mapping[str, str]:
        """The value labels that still apply after the site's conversions."""
        is_converted = self.rules_of(place).keys() & {"values", "multiply", "add"}
        return {} if is_converted or self.has_numeric_labels(place) else self.file_labels(place)

    def decimal_of(self, place: int) -> str | None:
        """The decimal mark that the site has stated."""
        return self.rules_of(place).get("decimal") or self.stated.decimal

    def is_in_utc(self, place: int) -> bool:
        """Whether the file's format says that a column's timestamps are in UTC, although they lack a zone."""
        return False

    def codes_of(self, place: int) -> list[str]:
        """The missing codes that the site has stated. A column's empty list exempts it from the table's."""
        own = self.rules_of(place).get("missing")
        return [] if own == [] else [*self.stated.missing, *(own or ())]

    def _listing(self) -> str:
        guess = "; if that is garbled, state the encoding in site.yaml" if self.has_guessed_encoding else ""
        return f"the table has {', '.join(self.titles)[:1000] or 'no columns'}{guess}"


def is_damage(problem: Exception) -> bool:
    """Two errors are known by their names, because Python can be built without their modules."""
    return (isinstance(problem, (OSError, EOFError, ValueError, NotImplementedError, zlib.error,
                                 zipfile.BadZipFile)) or type(problem).__name__ in ("LZMAError", "ZstdError"))


@contextlib.contextmanager
def reading(path: pathlib.Path) -> Iterator[None]:
    """Replaces the errors of libraries, whose messages may quote the data."""
    try:
        yield
    except AnabranchError:
        raise
    except csv.Error as problem:
        raise TableError("the data is not a readable CSV file: look for a quote that is not closed",
                         f"{path}: {problem}") from None
    except UnicodeError as problem:
        raise TableError("the data is not a readable table: if it is text, state its right encoding in "
                         "site.yaml", f"{path}: {problem}") from None
    except Exception as problem:
        if not is_damage(problem):
            raise
        raise TableError("the data is not a readable table: if it is damaged or cut off, replace it",
                         f"{path}: {problem}") from None
