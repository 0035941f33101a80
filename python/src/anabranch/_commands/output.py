# SPDX-License-Identifier: Apache-2.0
"""Prints rows as a table, JSON or CSV."""

from __future__ import annotations

import csv
import json
import re
import sys
from collections.abc import Mapping, Sequence
from typing import Any

from anabranch._base.printable import printable

FORMATS = "table", "json", "csv"
SHORT_HASH = 12


def byte_count(size: float) -> str:
    for unit in "B", "kB", "MB", "GB":
        if size < 999.95:
            return f"{size:.{0 if unit == 'B' else 1}f} {unit}"
        size /= 1000
    return f"{size:.1f} TB"


def print_json(value: object) -> None:
    print(json.dumps(value, indent=2, default=str))


def print_rows(rows: Sequence[Mapping[str, Any]], style: str) -> None:
    columns = list(dict.fromkeys(name for row in rows for name in row))
    lines: list[Sequence[object]] = [columns] if rows else []
    lines += [[row.get(name) for name in columns] for row in rows]
    if style == "json":
        print_json(rows)
    elif style == "csv":
        csv.writer(sys.stdout, lineterminator="\n").writerows(map(_csv_cell, line) for line in lines)
    else:
        print_table(lines)


def print_table(lines: Sequence[Sequence[object]]) -> None:
    texts = [[table_cell(cell) for cell in line] for line in lines]
    widths = [max(map(len, column)) for column in zip(*texts, strict=True)]
    for line in texts:
        print("  ".join(map(str.ljust, line, widths)).rstrip())


def table_cell(value: object) -> str:
    if isinstance(value, float):
        return f"{value:.2f}" if 100 <= abs(value) < 1e15 else f"{value:.4g}"
    text = "" if value is None else str(value)
    return text if text.isprintable() else printable(text)  # escaping is slow for a long table


def _csv_cell(value: object) -> object:
    """A spreadsheet would run text that begins like a formula."""
    if not isinstance(value, str) or re.fullmatch(r"[-+]?[\d.]+([eE][-+]?\d+)?", value):
        return value
    return ("'" if value.lstrip().startswith(("=", "+", "-", "@")) else "") + printable(value)
