# SPDX-License-Identifier: Apache-2.0
"""Reads the columns of a study from the site's file once, and gives all of its analyses that copy."""

from __future__ import annotations

import contextlib
import hashlib
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.totals.spool import Spool
from anabranch._tables.columns import open_table
from anabranch._tables.csv_block import BlockColumn
from anabranch._tables.tables import Cells, Printed, Stored, TableError


class TableCopy:
    """folder: for the cells of a large table

    table: the opened table, whose cells come from the copy
    digests: by column, once it has been read
    """

    def __init__(self, source: Any, names: Sequence[str], folder: pathlib.Path | None) -> None:
        self.table, self._folder = open_table(source, names), folder
        self.digests: dict[str, str] = {}
        self._wanted: set[int] = set()
        for name in names:
            with contextlib.suppress(TableError):  # only the analyses that need this column fail
                self._wanted.update(self.table.places([name]))
        self._spool, self._kinds = Spool(), dict[int, list[type]]()
        # Only this method is replaced, so the table keeps all else that its format knows, such as its lines.
        self._read = self.table.chunks
        self.table.chunks = self._chunks  # type: ignore[method-assign]

    def load(self, places: Sequence[int] = ()) -> None:
        """Reads the file unless the copy has the study's columns and these."""
        self._wanted.update(places)
        if self._wanted <= self._kinds.keys():
            return
        wanted, spool = sorted(self._wanted), Spool(self._folder)
        kinds: dict[int, list[type]] = {place: [] for place in wanted}
        digests = {place: hashlib.sha256(repr(self.table.stated).encode()) for place in wanted}
        for chunk in self._read(wanted):
            for place, cells in zip(wanted, chunk, strict=True):
                kinds[place].append(type(cells))
                for values in _packed(cells):
                    spool.append(place, values)
                    digests[place].update(values.tobytes())
        self._spool, self._kinds = spool, kinds
        self.digests = {self.table.titles[place]: each.hexdigest() for place, each in digests.items()}

    def _chunks(self, places: Sequence[int]) -> Iterator[list[Cells]]:
        self.load(places)
        return map(list, zip(*map(self._cells, places), strict=True))

    def _cells(self, place: int) -> Iterator[Cells]:
        arrays = self._spool.chunks(place)
        return (_unpacked(kind, arrays) for kind in self._kinds[place])


def _packed(cells: Cells) -> list[Array]:
    if isinstance(cells, Stored):
        return [cells.values, cells.missing]
    text = cells.joined if isinstance(cells, BlockColumn) else json.dumps(list(cells)).encode()
    return [np.frombuffer(text, np.uint8)]


def _unpacked(kind: type, arrays: Iterator[Array]) -> Cells:
    values = next(arrays)
    if kind is Stored:
        return Stored(values, next(arrays))
    if kind is BlockColumn:
        ends = np.flatnonzero(values == 0).astype(np.int32)
        starts = np.append(np.int32(0), ends[:-1] + 1)
        return BlockColumn(values, starts, ends - starts)
    return (Printed if kind is Printed else list)(json.loads(values.tobytes()))
