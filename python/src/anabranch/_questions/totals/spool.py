# SPDX-License-Identifier: Apache-2.0
"""Keeps the chunks of a table's columns, so that the table is read once and the memory stays bounded."""

from __future__ import annotations

import collections
import pathlib
import tempfile
from collections.abc import Hashable, Iterator

import numpy as np

from anabranch._base.vectors import Array

IN_MEMORY_BYTES = 8 << 20


class Spool:
    """folder: for a file without a name, which the system deletes with the process"""

    def __init__(self, folder: pathlib.Path | None = None) -> None:
        self._file = tempfile.SpooledTemporaryFile(IN_MEMORY_BYTES, dir=str(folder) if folder else None)
        self._places = collections.defaultdict[Hashable, list[tuple[int, int, np.dtype]]](list)

    def __del__(self) -> None:
        self._file.close()

    def __contains__(self, key: Hashable) -> bool:
        return key in self._places

    def append(self, key: Hashable, values: Array) -> None:
        self._places[key].append((self._file.seek(0, 2), values.nbytes, values.dtype))
        self._file.write(values.tobytes())

    def chunks(self, key: Hashable) -> Iterator[Array]:
        for start, size, kind in self._places.get(key, ()):
            self._file.seek(start)
            yield np.frombuffer(self._file.read(size), kind)
