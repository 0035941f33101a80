# SPDX-License-Identifier: Apache-2.0
"""Reads the cells of one sheet of an Excel workbook."""

from __future__ import annotations

import itertools
import pathlib
import re
import zipfile
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._base.optional import optional
from anabranch._tables.csv_header import MAX_TITLE_LINES
from anabranch._tables.table_format import TableFormat, memory_limit
from anabranch._tables.tables import Cells, Stored, Table, TableError, caseless, chunk_rows, number_text

# The library holds a whole sheet, as a rectangle from its first to its last filled cell.
BYTES_PER_CELL = 32
BYTES_PER_XML_BYTE, BYTES_PER_XLS_BYTE = 4, 20
MAX_CELLS = 50_000_000
_FILLED_CELL = re.compile(rb'<(?:\w+:)?c\s[^>]*?\br="([A-Z]+)(\d+)"[^>]*(?<!/)>')


class WorkbookTable(Table):
    """sheet: its name. header_row: the number that Excel shows for the row with the titles"""

    def __init__(self, path: pathlib.Path, stated: TableFormat) -> None:
        self._library = optional("python_calamine", "formats")
        _require_room(path)
        try:
            with path.open("rb") as stream, self._library.CalamineWorkbook.from_filelike(stream) as book:
                self._sheet = self._chosen(book, stated.sheet, path)
        except self._library.PasswordError:
            raise TableError("the workbook has a password: save it without one", str(path)) from None
        except self._library.CalamineError as problem:
            raise ValueError(problem) from None
        self.sheet, self.header_row = str(self._sheet.name), 0
        self.header_row, titles = self._header()
        super().__init__([self._text(each, None) for each in titles], stated)

    def _chosen(self, book: Any, name: str | None, path: pathlib.Path) -> Any:
        sheets = [each for each in book.sheets_metadata if each.typ == self._library.SheetTypeEnum.WorkSheet]
        listing = f"{path} has {', '.join(each.name for each in sheets)}"
        if name is not None:
            names = [each.name for each in sheets if caseless(each.name) == caseless(name)]
            if not names:
                raise TableError("the workbook lacks the `sheet` that site.yaml states", listing)
        else:
            names = [each.name for each in sheets if each.visible == self._library.SheetVisibleEnum.Visible]
        loaded = (book.get_sheet_by_name(each, load_merged_cells=True) for each in names)
        filled = (each for each in loaded if each.start is not None)
        if (sheet := next(filled, None)) is None:
            raise TableError("the table has no rows", listing)
        if next(filled, None) is not None:
            raise TableError("the workbook has several sheets: state the table's `sheet` in site.yaml",
                             listing)
        return sheet

    def _header(self) -> tuple[int, list[Any]]:
        """Titles, and headings of groups of columns, fill at most half of the columns."""
        first = list(itertools.islice(self._rows(), MAX_TITLE_LINES + 2))
        counts = [sum(not _is_blank(cell) for cell in row) for _, row in first]
        return next((each for each, count in zip(first, counts, strict=True) if 2 * count > max(counts)),
                    (0, []))

    def _rows(self) -> Iterator[tuple[int, list[Any]]]:
        """Yields the rows below the header that are not empty, with their numbers."""
        for number, row in enumerate(self._sheet.iter_rows(preserve_errors=True), 1):
            if number > self.header_row and not all(map(_is_blank, row)):
                yield number, row

    def chunks(self, places: Sequence[int]) -> Iterator[list[Cells]]:
        self._require_unmerged(places)
        # A number among text is text in every chunk, or else it would be two different identifiers.
        is_text = [False] * len(places)
        for _, row in self._rows():
            is_text = [was or not (isinstance(row[place], (int, float)) or row[place] == "")
                       for was, place in zip(is_text, places, strict=True)]
        for batch in itertools.batched(self._rows(), chunk_rows(len(self.titles)), strict=False):
            self.last_row = [self._text(cell, None) for cell in batch[-1][1]]
            yield [self._cells([row[place] for _, row in batch], self.decimal_of(place), as_text)
                   for place, as_text in zip(places, is_text, strict=True)]

    def filled_rows(self) -> list[bool]:
        filled = {number for number, _ in self._rows()}
        return [number in filled for number in range(self.header_row + 1, max(filled, default=0) + 1)]

    def locate(self, row: int) -> str:
        return f"row {next(itertools.islice(self._rows(), row, None))[0]} of the sheet {self.sheet!r}"

    def _require_unmerged(self, places: Sequence[int]) -> None:
        """Only the first of merged cells has the value, so the others would count as missing."""
        for (top, left), (bottom, right) in self._sheet.merged_cell_ranges:
            for place in places if bottom >= self.header_row else ():
                if left <= self._sheet.start[1] + place <= right:
                    raise TableError(f"the column {self.titles[place]!r} has merged cells: unmerge them, and "
                                     "give each its value", f"row {top + 1} of the sheet {self.sheet!r}")

    def _cells(self, values: list[Any], mark: str | None, as_text: bool) -> Cells:
        if as_text:
            return [self._text(each, mark) for each in values]
        return Stored.of_floats(np.array([np.nan if each == "" else each for each in values], float))

    def _text(self, value: Any, mark: str | None) -> str:
        """A number among text must be written with the mark by which that text is read."""
        if isinstance(value, float):
            return number_text(value).replace(".", mark or ".")
        return str(value.value if isinstance(value, self._library.CellError) else value)


def _is_blank(cell: Any) -> bool:
    return isinstance(cell, str) and not cell.strip()


def _require_room(path: pathlib.Path) -> None:
    """The library would abort the process if it ran out of memory."""
    if zipfile.is_zipfile(path):
        with zipfile.ZipFile(path) as archive:
            parts = [each for each in archive.infolist() if each.filename.lower().endswith(".xml")]
            needed = BYTES_PER_XML_BYTE * sum(each.file_size for each in parts)
            _require_within_limit(path, needed)
            sheets = [each for each in parts if "worksheets/" in each.filename]
            needed += BYTES_PER_CELL * sum(_area(archive, each) for each in sheets)
    else:
        needed = BYTES_PER_XLS_BYTE * path.stat().st_size
    _require_within_limit(path, needed)


def _require_within_limit(path: pathlib.Path, needed: int) -> None:
    """The other half is for the columns that a run keeps."""
    if (limit := memory_limit()) and needed > limit // 2:
        raise TableError("the workbook needs more than half of max_memory: save the table as CSV, which is "
                         "read in chunks, or raise that limit in site.yaml",
                         f"{path} takes about {needed >> 20} MiB")


def _area(archive: zipfile.ZipFile, sheet: zipfile.ZipInfo) -> int:
    rows, last, rest = 0, b"", b""
    with archive.open(sheet) as stream:
        while block := stream.read(1 << 20):
            if cells := _FILLED_CELL.findall(rest + block):
                rows = max(rows, int(cells[-1][1]))
                last = max({last, *(cell[0] for cell in cells)}, key=lambda name: (len(name), name))
            rest = block[-200:]
    area: int = rows * sum((letter - 64) * 26**power for power, letter in enumerate(reversed(last)))
    if area > MAX_CELLS:
        raise TableError(f"a sheet of the workbook spans more than {MAX_CELLS:,} cells: delete stray cells "
                         "outside the table, or save it as CSV",
                         f"{archive.filename} has cells up to row {rows} and column {last.decode()}")
    return area
