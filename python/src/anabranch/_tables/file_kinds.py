# SPDX-License-Identifier: Apache-2.0
"""Tells a file's format from its first bytes, since exports often have a wrong or no suffix."""

from __future__ import annotations

import contextlib
import importlib
import pathlib
import re
import zipfile
from collections.abc import Iterator
from typing import IO

from anabranch._tables.tables import TableError

CSV, PARQUET, EXCEL = "CSV", "Parquet", "Excel"
STATA, SPSS, SPSS_PORTABLE, SAS, SAS_TRANSPORT = "Stata", "SPSS", "SPSS portable", "SAS", "SAS transport"
ZIP = "zip"
HEAD_BYTES = 1024
TABLE_SUFFIXES = (".csv", ".tsv", ".tab", ".psv", ".parquet", ".pq", ".xlsx", ".xlsm", ".xls", ".dta", ".sav",
                  ".zsav", ".por", ".sas7bdat", ".xpt")

_COMPRESSIONS = {rb"\x1f\x8b": "gzip", rb"BZh[1-9]1AY&SY": "bz2", rb"\xfd7zXZ\0": "lzma",
                 rb"\x28\xb5\x2f\xfd": "zstd", rb"PK\x03\x04": ZIP}
_READABLE = {rb"PAR1": PARQUET, rb"\xd0\xcf\x11\xe0": EXCEL, rb"\$FL[23]@\(#\)": SPSS,
             rb"<stata_dta>|[\x66-\x73][\0-\x02]\x01": STATA, rb".{400,600}SPSSPORT": SPSS_PORTABLE,
             rb"\0{12}\xc2\xea\x81\x60": SAS, rb"HEADER RECORD\*{7}LIB": SAS_TRANSPORT}
_SAVE = "save it as CSV, Excel (.xlsx) or Parquet"
_UNREADABLE = {
    rb"SQLite format 3\0": "a SQLite database: state a `database` and a `query` for the dataset in site.yaml",
    rb"\0\x01\0\0Standard (Jet|ACE) DB": f"an Access database: {_SAVE}",
    rb"\*\*COMPRESSED\*\*": "a SAS CPORT file, which only SAS can read: save it as sas7bdat or xpt",
    rb"\0{12}\xc2\xea\x81\x63": "a SAS catalog of formats: name the sas7bdat file beside it",
    rb".{8}ENCRYPTEDSAV": "an encrypted SPSS file: save it without a password",
    rb"RD[AX][23]\n|X\n\0\0\0[\x02\x03]": f"a file of R objects: {_SAVE}",
    rb"ARROW1\0|FEA1\0": f"an Arrow or Feather file: {_SAVE}",
    rb"7z\xbc\xaf|Rar!\x1a|.{257}ustar(  )?\0": "a 7z, RAR or tar archive: unpack it",
    rb"\x09[\0\x02\x04\x08][\x04\x06]\0": f"a workbook of Excel 4 or earlier: {_SAVE}",
    rb"(?i)(\xef\xbb\xbf)?\s*<(\?xml|!doctype html|html|table)\b": f"an HTML or XML document: {_SAVE}"}
_IN_ZIP = {"xl/workbook.bin": "a binary workbook (.xlsb)", "META-INF/manifest.xml": "an OpenDocument file",
           "word/document.xml": "a Word document"}


def kind_of(path: pathlib.Path) -> str:
    """Raises a TableError that names a format which cannot be read. Anything unknown is taken for CSV."""
    if (compression := compression_of(path)) == ZIP:
        with zipfile.ZipFile(path) as archive:
            names = archive.namelist()
        if "xl/workbook.xml" in names:
            return EXCEL
        if other := next((words for name, words in _IN_ZIP.items() if name in names), None):
            raise TableError(f"the data is {other}: {_SAVE}", str(path))
    with unpacked(path) as stream:
        head = stream.read(HEAD_BYTES)
    if other := _matching(_UNREADABLE, head):
        raise TableError(f"the data is {other}", str(path))
    kind = _matching(_READABLE, head) or CSV
    if compression and (kind != CSV or _matching(_COMPRESSIONS, head)):
        raise TableError("the data is compressed, but is no CSV file: unpack it", str(path))
    return kind


def suffix_of(file: pathlib.Path) -> str:
    """The suffix below that of a compression."""
    return pathlib.PurePath(re.sub(r"\.(gz|bz2|xz|zst|zip)$", "", file.name.lower())).suffix


def compression_of(path: pathlib.Path) -> str | None:
    with path.open("rb") as stream:
        return _matching(_COMPRESSIONS, stream.read(HEAD_BYTES))


@contextlib.contextmanager
def unpacked(path: pathlib.Path) -> Iterator[IO[bytes]]:
    compression = compression_of(path)
    if compression == ZIP:
        with zipfile.ZipFile(path) as archive, archive.open(_only_file(archive)) as stream:
            yield stream
        return
    # Python can be built without some of these modules.
    opener = importlib.import_module(f"compression.{compression}").open if compression else open
    with opener(path, "rb") as stream:
        yield stream


def _only_file(archive: zipfile.ZipFile) -> zipfile.ZipInfo:
    """Leaves out the hidden files that macOS adds."""
    files = [each for each in archive.infolist()
             if not each.is_dir() and not each.filename.rpartition("/")[2].startswith(".")]
    if len(files) != 1:
        raise TableError("the data is a zip archive that does not hold exactly one file: unpack the table",
                         f"{archive.filename} has {len(files)} files")
    if files[0].flag_bits & 1:
        raise TableError("the data is a zip archive with a password: unpack it", str(archive.filename))
    return files[0]


def _matching(patterns: dict[bytes, str], head: bytes) -> str | None:
    return next((each for pattern, each in patterns.items() if re.match(pattern, head, re.DOTALL)), None)
