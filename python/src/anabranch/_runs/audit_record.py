# SPDX-License-Identifier: Apache-2.0
"""The server's record of who has done what. The server appends everything but the operator's exports."""

from __future__ import annotations

import datetime
import json
import os
import pathlib
import warnings

from anabranch._base import documents
from anabranch._base._durable import append
from anabranch._base.documents import Document
from anabranch._base.formats import require_format
from anabranch._base.presence import exists
from anabranch._runs.run import OPERATOR
from anabranch.errors import AnabranchError, AnabranchWarning

FILE = "audit.jsonl"
COLUMNS = "at", "who", "action", "run", "member", "detail"


def record_export(store: pathlib.Path, run: int, what: str) -> None:
    """The store may be a read-only backup, whose runs must still be exported."""
    now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    line = documents.encode({"at": now, "who": OPERATOR, "action": "exported", "run": run, "detail": what})
    try:
        append(store / FILE, b"\n" * _is_cut(store / FILE) + line + b"\n")
    except (AnabranchError, OSError) as problem:
        warnings.warn(f"this export is not in the audit record: {problem}", AnabranchWarning, stacklevel=3)


def _is_cut(file: pathlib.Path) -> bool:
    if not exists(file) or not file.stat().st_size:
        return False
    with file.open("rb") as stream:
        stream.seek(-1, os.SEEK_END)
        return stream.read() != b"\n"


def read_record(store: pathlib.Path) -> list[Document]:
    """By time. An invitation may have been noticed after later entries."""
    file, rows = store / FILE, []
    for number, line in enumerate(file.read_bytes().splitlines() if exists(file) else (), 1):
        try:
            entry = dict(json.loads(line)) if line else None
        except (ValueError, TypeError):
            warnings.warn(f"line {number} of {file} is left out, because it is incomplete or damaged. A "
                          "crash or a full disk can cause that", AnabranchWarning, stacklevel=3)
            continue
        if entry is not None:
            require_format(file, entry.get("format", 1))
            rows.append({column: entry.get(column) for column in COLUMNS})
    return sorted(rows, key=lambda row: str(row["at"]).removesuffix("Z"))
