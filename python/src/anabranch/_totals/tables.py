# SPDX-License-Identifier: Apache-2.0
"""Reads some columns of a DataFrame, a CSV file or a Parquet file, a chunk at a time."""

from __future__ import annotations

import codecs
import collections
import csv
import gzip
import itertools
import os
import pathlib
import re
import unicodedata
from collections.abc import Iterator, Sequence
from typing import IO, Any

import numpy as np

from anabranch._base.optional import optional
from anabranch._base.vectors import Array
from anabranch.errors import AnabranchError

CHUNK_CELLS = 100_000
SEPARATORS = ",;\t|"
MAX_HEADER = 1 << 20
MAX_TITLE_LINES = 10

# An array of floats with NaN for missing values, or else text that is empty for them.
Cells = Array | Sequence[str]


class TableError(AnabranchError):
    """`shared` names no value, line or path, so a site can always report it. The message adds those."""

    def __init__(self, shared: str, private: str = "") -> None:
        super().__init__(f"{shared} ({private})" if private else shared)
        self.shared, self.private = shared, private


def normalized(text: object) -> str:
    return unicodedata.normalize("NFC", str(text)).strip()


class Table:
    """separator: of a CSV file, once its reading has begun"""

    def __init__(self, source: Any) -> None:
        self._source, self.separator = source, ","
        self._titles: list[str] = []

    def chunks(self, names: Sequence[str] | None) -> Iterator[list[Cells]]:
        """Yields the cells of these columns, or of all columns of the CSV file that was read before."""
        names = self._titles if names is None else names
        if not names:
            return
        if not isinstance(self._source, (str, os.PathLike)):
            yield from _of_frame(self._source, names)
            return
        path = pathlib.Path(self._source)
        try:
            with path.open("rb") as stream:
                magic = stream.read(4)
            if magic in (b"PK\3\4", b"\xd0\xcf\x11\xe0"):
                raise TableError("the data is a workbook or an archive: save it as CSV or Parquet", str(path))
            if magic == b"PAR1":
                yield from _of_parquet(path, names)
                return
            with _open_text(path, gzip.open if magic.startswith(b"\x1f\x8b") else open) as text:
                yield from self._of_csv(text, names)
        except AnabranchError:
            raise
        except csv.Error as problem:
            raise TableError("the data is not a readable CSV file: look for a quote that is not closed",
                             f"{path}: {problem}") from None
        except (OSError, EOFError, ValueError) as problem:
            raise TableError("the data is not a readable CSV or Parquet file", f"{path}: {problem}") from None

    def _of_csv(self, text: IO[str], names: Sequence[str]) -> Iterator[list[Cells]]:
        skipped, self.separator, titles = _header(text, names)
        places = _places(titles, names)
        self._titles = [each for each in titles if titles.count(each) == 1]
        width = max(place for place, title in enumerate(titles, 1) if title.strip())
        reader = csv.reader(text, delimiter=self.separator, skipinitialspace=True, strict=True)

        def rows() -> Iterator[list[str]]:
            for row in reader:
                if row and (row[0].strip() or "".join(row).strip()):
                    if len(row) != width and (len(row) < width or "".join(row[len(titles):]).strip()):
                        raise TableError("a row has another number of fields than the header",
                                         f"line {skipped + reader.line_num} has {len(row)}, not {width}")
                    yield row

        remaining = rows()
        while chunk := list(itertools.islice(remaining, max(1, CHUNK_CELLS // len(titles)))):
            yield [[row[place] for row in chunk] for place in places]


def _open_text(path: pathlib.Path, opener: Any) -> Any:
    with opener(path, "rb") as stream:
        encoding = "utf-16" if stream.read(2) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE) else "utf-8-sig"
        stream.seek(0)
        decoder = codecs.getincrementaldecoder("utf-8")()
        try:
            while encoding == "utf-8-sig" and (block := stream.read(1 << 20)):
                decoder.decode(block)
        except UnicodeError:
            encoding = "cp1252"  # what Excel writes in Western locales
    return opener(path, "rt", encoding=encoding, newline="")


def _header(text: IO[str], names: Sequence[str]) -> tuple[int, str, list[str]]:
    """Returns the header's line number, separator and cells.

    Only lines with a single cell count as titles, because a data row can contain the names too.
    """
    wanted, separators = set(map(_caseless, names)), SEPARATORS
    header: tuple[int, str, list[str]] = 0, ",", []
    above: list[dict[str, list[str]]] = []
    for number, line in enumerate(iter(lambda: text.readline(MAX_HEADER), ""), 1):
        if not above and (hint := re.fullmatch(r'"?sep=(.)"?\s*', line)):  # for Excel
            separators = hint[1]
        elif line.strip(f'{SEPARATORS}" \r\n'):
            splits = {each: next(csv.reader([line], delimiter=each, skipinitialspace=True))
                      for each in separators}
            separator = _likeliest(splits, wanted)
            cells = splits[separator]
            if not above or any(cells[1:]) and not any(any(each[separator][1:]) for each in above):
                header = number, separator, cells
            if wanted <= set(map(_caseless, header[2])) or len(above) == MAX_TITLE_LINES:
                break
            above.append(splits)
    return header


def _likeliest(splits: dict[str, list[str]], wanted: set[str]) -> str:
    return max(splits, key=lambda each: (
        len(wanted & set(map(_caseless, splits[each]))), len(splits[each]), each == ";"))


def _caseless(title: object) -> str:
    return normalized(title).casefold()


def _places(titles: Sequence[object], names: Sequence[str]) -> list[int]:
    """Ignores case only for a name that the table lacks, and that no other name resembles."""
    found, similar = list(map(normalized, titles)), list(map(_caseless, titles))
    spellings, places = collections.Counter(map(_caseless, names)), []
    for name in map(normalized, names):
        is_exact = name in found or spellings[_caseless(name)] > 1
        key, among = (name, found) if is_exact else (_caseless(name), similar)
        if among.count(key) != 1:
            raise TableError(f"the column {name!r} {'appears twice' if key in among else 'is missing'}",
                             f"the table has {', '.join(found)[:1000] or 'no columns'}")
        places.append(among.index(key))
    return places


def _of_frame(frame: Any, names: Sequence[str]) -> Iterator[list[Cells]]:
    if not hasattr(frame, "iloc") or not hasattr(frame, "columns"):
        raise TableError(f"a table is a pandas DataFrame or a path, not a {type(frame).__name__}")
    places, rows = _places(list(frame.columns), names), max(1, CHUNK_CELLS // len(names))
    for begin in range(0, len(frame), rows):
        yield [_cells(frame.iloc[begin:begin + rows, place]) for place in places]


def _cells(series: Any) -> Cells:
    if series.dtype.kind in "biuf":
        # Widened, a float32 of 0.1 would no longer be the category 0.1.
        size = getattr(series.dtype, "itemsize", 8) if series.dtype.kind == "f" else 8
        return np.asarray(series.to_numpy(f"f{size}", na_value=np.nan))
    return ["" if missing else value.decode(errors="replace") if isinstance(value, bytes) else str(value)
            for value, missing in zip(series, series.isna(), strict=True)]


def _of_parquet(path: pathlib.Path, names: Sequence[str]) -> Iterator[list[Cells]]:
    parquet, _ = optional("pyarrow.parquet", "tables"), optional("pandas", "tables")
    # Without a buffer size, it would read a whole row group at once.
    with parquet.ParquetFile(path, buffer_size=1 << 16, pre_buffer=False) as file:
        titles = file.schema_arrow.names
        own = [titles[place] for place in _places(titles, names)]
        for batch in file.iter_batches(max(1, CHUNK_CELLS // len(names)), columns=own, use_threads=False):
            yield [_cells(batch.column(title).to_pandas()) for title in own]
