# SPDX-License-Identifier: Apache-2.0
"""Finds the header and the separator of a CSV file."""

from __future__ import annotations

import csv
import dataclasses
import itertools
import re
from collections.abc import Sequence
from typing import IO

from anabranch._tables.table_format import TableFormat
from anabranch._tables.tables import caseless, renamed

SEPARATORS = ",;\t|"
MAX_HEADER = 1 << 20
MAX_TITLE_LINES = 10
_QUOTED_NUMBER = re.compile(r'"[-+]?\d+,\d+"\s*')


@dataclasses.dataclass(frozen=True)
class Header:
    """end: the number of lines up to the first data row

    fits: whether the next row has as many cells
    """

    cells: list[str]
    separator: str = ","
    end: int = 0
    fits: bool = False


def find_header(text: IO[str], names: Sequence[str], stated: TableFormat) -> Header:
    """Only lines with a single cell count as titles, because a data row can contain the names too.

    names: the columns that the header is expected to have, if any are known
    """
    wanted, lines, separators = set(map(caseless, names)), _first_lines(text), SEPARATORS

    def matches(candidate: Header) -> int:
        return len(wanted.intersection(map(caseless, renamed(candidate.cells, stated))))

    header, begin = Header([]), 0
    above: list[dict[str, Header]] = []
    while begin < len(lines) and len(above) <= MAX_TITLE_LINES:
        line, end = lines[begin], begin + 1
        if not above and (hint := re.fullmatch(r'"?sep=(.)"?\s*', line)):  # for Excel
            separators = hint[1]
        elif line.strip(f'{SEPARATORS}" \r\n') or line.count('"') % 2:
            splits = {each: _split(lines, begin, each) for each in separators}
            best = max(splits.values(), key=lambda each: (
                matches(each), each.fits, len(each.cells), each.separator == ";"))
            is_first_wide = any(best.cells[1:]) and not any(
                any(each[best.separator].cells[1:]) for each in above)
            is_complete = bool(wanted) and matches(best) == len(wanted)
            if not above or is_first_wide and (is_complete or _is_likelier(best, header)):
                header = best
                if is_complete:
                    break
            above.append(splits)
            end = best.end
        begin = end
    # Where a single column has quotes around its commas, commas were the separator.
    if len(header.cells) == 1 and any(map(_QUOTED_NUMBER.fullmatch, lines[header.end:])):
        return dataclasses.replace(header, separator=",")
    return header


def _first_lines(text: IO[str]) -> list[str]:
    lines, size = [], 0
    while size < MAX_HEADER and (line := text.readline(MAX_HEADER)):
        lines.append(line)
        size += max(len(line), 100)
    return lines


def _split(lines: Sequence[str], begin: int, separator: str) -> Header:
    """A quoted cell may continue on later lines, but a title's stray quote must not swallow them."""
    reader = csv.reader(itertools.islice(lines, begin, None), delimiter=separator, skipinitialspace=True,
                        strict=True)
    try:
        cells, end = next(reader), begin + reader.line_num
    except csv.Error:
        cells, end = next(csv.reader([lines[begin]], delimiter=separator, skipinitialspace=True)), begin + 1
    following = next(csv.reader(lines[end:end + 100], delimiter=separator, skipinitialspace=True), [])
    return Header(cells, separator, end, any(cells[1:]) and len(following) == len(cells))


def _is_likelier(candidate: Header, earlier: Header) -> bool:
    return not earlier.fits and any(map(str.isalpha, "".join(candidate.cells)))
