# SPDX-License-Identifier: Apache-2.0
"""Finds the faults of a SAS transport file that the library reads without an error."""

from __future__ import annotations

import pathlib
import re
from typing import IO

from anabranch._tables.tables import TableError

RECORD = 80  # bytes. The rows follow each other without regard to records, and blanks fill the last one
_ROWS_HEADER = re.compile(rb"HEADER RECORD\*{7}OBS(?:V\d|  )   HEADER RECORD!{7}( *\d*)")
_TABLE_HEADER = re.compile(rb"HEADER RECORD\*{7}MEMB(?:ER|V\d)  HEADER RECORD!{7}")


def require_whole(path: pathlib.Path, row_bytes: int) -> None:
    """Version 5 states no number of rows, so a cut where both a record and a row end cannot be seen."""
    size = path.stat().st_size
    with path.open("rb") as stream:
        stated = _skip_headers(stream)
        rows, rest = divmod(size - stream.tell(), row_bytes)
        while block := stream.read(RECORD << 14):
            if _TABLE_HEADER.search(block):
                raise TableError("the SAS transport file holds several tables: save this one alone",
                                 str(path))
        stream.seek(size - rest)
        if stated is None or rows < stated or size % RECORD or rest >= RECORD or stream.read().strip(b" \0"):
            raise TableError("the SAS transport file is cut off: replace it", str(path))


def _skip_headers(stream: IO[bytes]) -> int | None:
    """Returns the number of rows that they state, which may be 0 for any. None if they are incomplete."""
    while record := stream.read(RECORD):
        if header := _ROWS_HEADER.match(record):
            return int(header[1][:15].strip() or 0)
    return None
