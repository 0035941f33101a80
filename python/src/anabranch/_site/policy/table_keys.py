# SPDX-License-Identifier: Apache-2.0
"""Reads the section `tables` of site.yaml, in which a site describes its files."""

from __future__ import annotations

import fractions
import io
import os
import pathlib
import re
from collections.abc import Mapping
from typing import Any

from anabranch._base.yaml_file import Entries
from anabranch._tables.cells import exact_number
from anabranch._tables.date_styles import DateStyle
from anabranch._tables.tables import caseless
from anabranch._tables.time_zones import zone_named
from anabranch.errors import AnabranchError

MARKS = {".": ".", "point": ".", ",": ",", "comma": ","}
COLUMN_KEYS = "decimal", "missing", "dates", "time_zone", "multiply", "add", "unit", "values", "categories"
KEYS = ("sheet, encoding, decimal, dates, time_zone, missing, rename.COLUMN and columns.COLUMN, which has "
        f"{', '.join(COLUMN_KEYS)}")
MAX_NAME = 40  # characters of a unit or a sheet


def with_sheets_apart(entries: Entries, data: Mapping[str, pathlib.Path]) -> dict[str, pathlib.Path]:
    """Spells a workbook's path differently for each of its sheets, as in /data/../data/book.xlsx.

    Apps name a dataset only by its path. A link would do too, but Windows lets few users create one.
    """
    chosen = {name: (pathlib.Path(os.path.realpath(path)), caseless(entries[key]))
              for name, path in data.items() if (key := f"tables.{name}.sheet") in entries}
    apart = dict(data)
    for name, (file, sheet) in chosen.items():
        if (sheets := sorted({each for other, each in chosen.values() if other == file}))[1:]:
            detour = ["..", file.parent.name] * (1 + sheets.index(sheet))
            apart[name] = file.parent.joinpath(*detour, file.name)
    return apart


def read_tables(file: pathlib.Path, entries: Entries,
                data: Mapping[str, pathlib.Path]) -> dict[str, dict[str, Any]]:
    """Returns the fields of a TableFormat by path, because apps name a dataset by its path.

    entries: those whose key starts with `tables.`
    """
    formats: dict[str, dict[str, Any]] = {}
    for key, value in entries.items():
        # The names of datasets and columns may contain dots.
        name: str | None = key.removeprefix("tables.")
        while name is not None and name not in data:
            name = name.rpartition(".")[0] if "." in name else None
        if name is None:
            raise AnabranchError(f"{file}: {key} names no dataset under data, which has "
                                 f"{', '.join(data) or 'none'}")
        try:
            _store(formats.setdefault(name, {}), key[len(f"tables.{name}."):], value)
        except ValueError as problem:
            raise AnabranchError(f"{file}: {key} {problem}") from None
    tables: dict[str, dict[str, Any]] = {}
    for name, fields in formats.items():
        for column, rules in fields.get("columns", {}).items():
            new_values = rules.get("values", {}).values()
            if rules.keys() & {"multiply", "add"} and not all(map(_is_number, new_values)):
                raise AnabranchError(f"{file}: tables.{name}.columns.{column} has multiply or add, so its "
                                     "values must map to numbers, with a decimal point")
        if fields and tables.setdefault(str(data[name]), fields) != fields:
            raise AnabranchError(f"{file}: tables.{name} differs from another entry for the same path, "
                                 f"{data[name]}: make them equal, or remove one")
    return tables


def _store(fields: dict[str, Any], key: str, value: str | list[str]) -> None:
    # A mapped value may contain dots too.
    if column := (re.fullmatch(r"columns\.(.+?)\.(values\..*)", key, re.DOTALL)
                  or re.fullmatch(rf"columns\.(.+)\.({'|'.join(COLUMN_KEYS)})", key, re.DOTALL)):
        fields, key = fields.setdefault("columns", {}).setdefault(column[1], {}), column[2]
    if column and key.partition(".")[0] == "values":
        old = key.removeprefix("values")[1:].strip()
        if not (old and isinstance(value, str) and value.strip()):
            raise ValueError("must map values of the file to new ones, as in {m: M, '<0,5': 0.25}. Quote a "
                             "value with a comma, and list those that mean nothing under `missing`")
        fields.setdefault("values", {})[old] = value.strip()
    elif column and key == "categories":
        fields[key] = _codes(value)
        if not (value and all(fields[key]) and len(set(fields[key])) == len(fields[key])):
            raise ValueError(f"is {value!r}, but must list different values, as in [F, M]")
    elif column and key in ("multiply", "add"):
        fields[key] = _number(value, key == "multiply")
    elif key == ("unit" if column else "sheet"):
        if not isinstance(value, str) or not 0 < len(value.strip()) <= MAX_NAME:
            raise ValueError(f"is {value!r}, but must be a name of up to {MAX_NAME} characters")
        fields[key] = value.strip()
    elif key == "missing":
        fields[key] = _codes(value)
    elif key == "decimal":
        if not isinstance(value, str) or value.lower() not in MARKS:
            raise ValueError(f"is {value!r}, but must be point or comma")
        fields[key] = MARKS[value.lower()]
    elif key == "dates":
        try:
            style = DateStyle.of(value if isinstance(value, str) else "")
        except ValueError as expected:
            raise ValueError(f"is {value!r}, but must be {expected}") from None
        fields[key] = value if style.pattern or style.origin else style.order
    elif key == "time_zone":
        try:
            zone_named(value if isinstance(value, str) else "")
        except ValueError as expected:
            raise ValueError(f"is {value!r}, but must be {expected}") from None
        fields[key] = value
    elif key == "encoding":
        fields[key] = _encoding(value)
    elif key.startswith("rename."):
        if not isinstance(value, str) or not value.strip():
            raise ValueError(f"is {value!r}, but must be the column's new name")
        fields.setdefault("rename", {})[key.removeprefix("rename.")] = value.strip()
    elif value or key not in ("", "rename", "columns"):
        raise ValueError(f"is not a setting. The keys of a table are {KEYS}")


def _is_number(text: str) -> bool:
    return text.isascii() and not text.isalpha() and "," not in text and exact_number(text) is not None


def _number(value: str | list[str], is_factor: bool) -> float:
    """A fraction is exact where a decimal would be rounded, as in 5/9."""
    parts = [each.strip() for each in value.split("/")] if isinstance(value, str) else []
    if 0 < len(parts) <= 2 and all(map(_is_number, parts)):
        above, below = map(fractions.Fraction, [*parts, "1"][:2])
        if below and (1e-30 < abs(above / below) < 1e30 or not (above or is_factor)):
            return float(above / below)
    raise ValueError(f"is {value!r}, but must be a number{' other than 0' * is_factor}, such as 0.1, or a "
                     "fraction such as 1/88.4")


def _codes(value: str | list[str]) -> list[str]:
    if isinstance(value, str) and re.search(r"\d,\d", value):
        raise ValueError(f"is {value!r}, which may be one code or two: write a list like [-99.9, 999]")
    return [code.strip() for code in (value.split(",") if isinstance(value, str) else value)]


def _encoding(value: str | list[str]) -> str:
    try:
        return io.TextIOWrapper(io.BytesIO(), str(value) if isinstance(value, str) else "").encoding
    except (LookupError, ValueError):
        raise ValueError(f"is {value!r}, but must be an encoding such as utf-8 or windows-1250") from None
