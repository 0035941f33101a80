# SPDX-License-Identifier: Apache-2.0
"""Reads the cells of a CSV file."""

from __future__ import annotations

import codecs
import contextlib
import csv
import io
import itertools
import operator
import pathlib
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Literal, NamedTuple

from anabranch._tables.csv_block import Block
from anabranch._tables.csv_header import find_header
from anabranch._tables.file_kinds import compression_of, unpacked
from anabranch._tables.table_format import TableFormat
from anabranch._tables.tables import Cells, Table, TableError, caseless, chunk_rows, is_damage, reading

BATCH_ROWS = 64  # that are checked together
CHUNK_BYTES = 1 << 22
MAX_FIELD = 1 << 24  # characters; it limits what a quote that is not closed can swallow
BYTE_ORDER_MARKS = {codecs.BOM_UTF8: "utf-8-sig", codecs.BOM_UTF32_LE: "utf-32",
                    codecs.BOM_UTF32_BE: "utf-32", codecs.BOM_UTF16_LE: "utf-16",
                    codecs.BOM_UTF16_BE: "utf-16"}
WESTERN = "windows-1252"  # what Excel writes in Western locales


class _Position(NamedTuple):
    """rows: that have been read. fields: of each. limit: the offset in the file that ends the next chunk"""

    rows: int
    fields: int
    limit: int


class CsvTable(Table):
    first_gap = 0  # the first blank line that `filled_rows` has skipped above a row

    def __init__(self, path: pathlib.Path, stated: TableFormat, names: Sequence[str]) -> None:
        # The limit is global, and lowering it afterwards could fail a reader in another thread.
        csv.field_size_limit(max(csv.field_size_limit(), MAX_FIELD))
        self._path, self._names, self.compression = path, names, compression_of(path)
        self.encoding = self._find_encoding(stated.encoding)
        self.has_guessed_encoding = self.encoding == WESTERN and not stated.encoding
        with self._text() as text:
            self.header = find_header(text, names, stated)
        self.separator = self.header.separator
        super().__init__(self.header.cells, stated)
        self._width = max((place for place, title in enumerate(self.titles, 1) if title), default=0)

    def chunks(self, places: Sequence[int]) -> Iterator[list[Cells]]:
        """Both ways of reading end their chunks at the same rows, because sums of floats depend on that."""
        size, done = chunk_rows(len(self.titles)), _Position(0, 0, CHUNK_BYTES)
        with reading(self._path), self._records() as (text, _):
            while block := self._regular_block(text, size, done):
                yield [block.column(place) for place in places]
                done = _Position(done.rows + block.rows, block.fields, text.buffer.tell() + CHUNK_BYTES)
        if block is None:
            yield from self._irregular_chunks(places, size, done)

    def _regular_block(self, text: Any, size: int, done: _Position) -> Block | Literal[False] | None:
        """Returns False at the end of the file, and None if the next chunk's lines are not regular."""
        lines: list[str] = []
        try:
            while batch := list(itertools.islice(text, min(size, BATCH_ROWS))):
                lines += batch
                if len(lines) >= size or text.buffer.tell() > done.limit:
                    break
        except Exception as problem:
            if is_damage(problem):  # an earlier row may have another error
                return None
            raise
        if not lines:
            return False
        block = Block.of(lines, self.separator) if text.buffer.tell() < done.limit + CHUNK_BYTES else None
        if not (block and self._width <= block.fields <= len(self.titles)
                and done.fields in (0, block.fields)):
            return None
        self.last_row = next(self._reader(lines[-1:]))
        return block

    def _irregular_chunks(self, places: Sequence[int], size: int, done: _Position) -> Iterator[list[Cells]]:
        getters = list(map(operator.itemgetter, places))
        with reading(self._path), self._records(done.rows) as (text, reader):
            columns: list[list[str]] = [[] for _ in places]
            limit = done.limit
            for rows in self._batches(reader, min(size, BATCH_ROWS), done):
                for column, getter in zip(columns, getters, strict=True):
                    column += map(getter, rows)
                if len(columns[0]) >= size or text.buffer.tell() > limit:
                    yield list(columns)
                    columns, limit = [[] for _ in places], text.buffer.tell() + CHUNK_BYTES
            if columns[0]:
                yield list(columns)

    def filled_rows(self) -> list[bool]:
        """A blank line is a row only in a single column, where nothing else may mark a missing value."""
        filled: list[bool] = []
        blank_lines: list[int] = []  # since the last row
        is_single = len(self.titles) == 1
        with reading(self._path), self._records() as (_, reader):
            for row in reader:
                if not (_has_content(row) or len(row) > 1 or row and is_single):
                    blank_lines.append(self.header.end + reader.line_num)
                    continue
                if is_single:
                    filled += [False] * len(blank_lines)
                elif blank_lines:
                    self.first_gap = self.first_gap or blank_lines[0]
                filled.append(_has_content(row))
                blank_lines.clear()
        return filled

    def locate(self, row: int) -> str:
        return self._find(row)[0]

    def may_hold(self, pattern: re.Pattern[str]) -> bool:
        with reading(self._path), self._text() as text:
            return any(map(pattern.search, iter(lambda: text.read(1 << 20) + text.readline(), "")))

    def looks_like_utf8(self) -> bool:
        return self._narrowest_encoding() == "utf-8"

    def _find_encoding(self, stated: str | None) -> str:
        with unpacked(self._path) as stream:
            start = stream.read(4)
        marked = next((name for mark, name in BYTE_ORDER_MARKS.items() if start.startswith(mark)), None)
        if known := marked or stated:
            return known
        for pattern, name in (rb"[^\0]\0[^\0]\0", "utf-16-le"), (rb"\0[^\0]\0[^\0]", "utf-16-be"):
            if re.fullmatch(pattern, start):
                return name
        return WESTERN if self._narrowest_encoding() is None else "utf-8"

    def _narrowest_encoding(self) -> str | None:
        """Returns ascii, utf-8, or None if the file is in neither."""
        decoder, is_ascii = codecs.getincrementaldecoder("utf-8")(), True
        with unpacked(self._path) as stream:
            try:
                while block := stream.read(1 << 20):
                    is_ascii &= decoder.decode(block).isascii()
            except UnicodeError:
                return None
        return "ascii" if is_ascii else "utf-8"

    @contextlib.contextmanager
    def _text(self) -> Iterator[Any]:
        with unpacked(self._path) as stream, io.TextIOWrapper(stream, self.encoding, newline="") as text:
            yield text

    @contextlib.contextmanager
    def _records(self, skipped_lines: int = 0) -> Iterator[tuple[Any, Any]]:
        with self._text() as text:
            for _ in range(self.header.end + skipped_lines):
                text.readline()
            reader = self._reader(text)
            try:
                yield text, reader
            except csv.Error as problem:
                line = self.header.end + skipped_lines + reader.line_num
                raise csv.Error(f"{problem}, at or before line {line}") from None

    def _reader(self, lines: Iterable[str]) -> Any:
        return csv.reader(lines, delimiter=self.separator, skipinitialspace=True, strict=True)

    def _batches(self, reader: Iterator[list[str]], size: int, done: _Position) -> Iterator[list[list[str]]]:
        """Yields the rows that are not empty. All must be equally long, or else cells may have shifted."""
        first, count, fields = operator.itemgetter(0), done.rows, done.fields
        while rows := list(itertools.islice(reader, size)):
            if not (all(rows) and all(map(str.strip, map(first, rows)))):
                rows = list(filter(_has_content, rows))
            if not rows:
                continue
            fields = fields or len(rows[0])
            if set(map(len, rows)) != {fields} or not self._width <= fields <= len(self.titles):
                for index, row in enumerate(rows, count):
                    self._require_aligned(row, index, fields)
            count, self.last_row = count + len(rows), rows[-1]
            yield rows

    def _require_aligned(self, row: list[str], index: int, fields: int) -> None:
        """fields: of the first row"""
        width, padded = self._width, len(self.titles)
        if len(row) < width or "".join(row[padded:]).strip():
            raise self._shifted(index, padded if len(row) > padded else width)
        # Excel pads only some blocks of rows. One more field could be a stray separator, though.
        is_padding = {len(row), fields} == {width, padded} and padded > width + 1
        if len(row) > fields and not (is_padding and not "".join(row[width:]).strip()):
            raise self._shifted(index, fields)
        if len(row) < fields and not is_padding:
            raise self._shifted(index, fields) if fields == padded else self._shifted(0, len(row))

    def _shifted(self, index: int, expected: int) -> TableError:
        where, row = self._find(index)
        wanted = set(map(caseless, self._names))
        places = [place for place, title in enumerate(self.titles) if not wanted or caseless(title) in wanted]
        cells = [f"{self.titles[place]!r} would be {row[place][:50]!r}"
                 for place in places if place < len(row)]
        last = (f"it ends before the column {self.titles[len(row)]!r}" if len(row) < self._width
                else f"the last column is {self.titles[self._width - 1]!r}")
        return TableError(
            "a row has another number of fields than the header or the other rows, so its cells may have "
            "shifted: look for a separator that is missing, or that needs quotes",
            "; ".join([f"{where} has {len(row)} fields, not {expected}", last, *cells[:10]]))

    def _find(self, index: int) -> tuple[str, list[str]]:
        """Reading again spares every other row the cost of a line number."""
        with reading(self._path), self._records() as (_, reader):
            remaining, line = index, 1
            for row in reader:
                if _has_content(row):
                    if not remaining:
                        return f"line {self.header.end + line}, data row {index + 1}", row
                    remaining -= 1
                line = reader.line_num + 1
        raise TableError("the data has changed while it was read")


def _has_content(row: list[str]) -> bool:
    return any(map(str.strip, row))
