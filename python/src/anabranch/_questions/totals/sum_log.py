# SPDX-License-Identifier: Apache-2.0
"""The file with a run's exact sums, at a site and in the run store. See "Exact sums" in docs/protocol.md."""

from __future__ import annotations

import hashlib
import pathlib
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from anabranch._base import held_files
from anabranch._base._durable import replacing, write_at
from anabranch._base.formats import require_format
from anabranch._base.presence import exists
from anabranch._base.vectors import Vector
from anabranch._protocol.privacy.exact_sums import DIGEST_BYTES, MAX_RUNS, Runs, payload_bytes, runs_of
from anabranch.errors import AnabranchError

FILE = "sums.bin"
HEADER = b"anabranch sums 1\n"
START = bytes(DIGEST_BYTES)  # stands before the first sum


class _Entry(NamedTuple):
    previous: bytes
    offset: int
    size: int


def digest_of(record: bytes) -> bytes:
    return hashlib.sha256(record).digest()


def as_model(digest: bytes) -> Vector:
    """The values that the model has after the sum with this digest."""
    return np.frombuffer(digest, np.uint8).astype("<f4")


class SumLog:
    """Reads the file up to its first damaged record. Only the places of the sums stay in memory."""

    def __init__(self, file: pathlib.Path) -> None:
        self.file, self.entries, self._end = file, dict[bytes, _Entry](), len(HEADER)
        if not exists(file):
            return
        size = file.stat().st_size
        with open(file, "rb", opener=held_files.opener) as stream:
            name, _, version = stream.readline(2 * len(HEADER)).strip().rpartition(b" ")
            if not (name == HEADER.rpartition(b" ")[0] and version.isdigit() and int(version)):
                raise AnabranchError(f"{file} is damaged: restore it from a backup")
            require_format(file, int(version))
            while start := stream.read(DIGEST_BYTES + 4 * (1 + MAX_RUNS)):
                if (length := DIGEST_BYTES + payload_bytes(start[DIGEST_BYTES:])) > size:
                    break
                stream.seek(self._end)
                record = stream.read(int(length))
                if stream.read(DIGEST_BYTES) != digest_of(record):
                    break
                self._note(record)

    def _note(self, record: bytes) -> None:
        self.entries[digest_of(record)] = _Entry(record[:DIGEST_BYTES], self._end, len(record))
        self._end += len(record) + DIGEST_BYTES

    def add(self, record: bytes, durable: bool = True) -> None:
        """durable: whether this record and the earlier ones must be on the disk when it returns"""
        if not exists(self.file):
            with replacing(self.file) as stream:
                stream.write(HEADER)
        write_at(self.file, self._end, record + digest_of(record), durable=durable)
        self._note(record)

    def sync(self) -> None:
        """Brings all records to the disk. There must be one."""
        write_at(self.file, self._end, b"")

    def __getitem__(self, digest: bytes) -> Runs:
        entry = self.entries[digest]
        with open(self.file, "rb", opener=held_files.opener) as stream:
            stream.seek(entry.offset + DIGEST_BYTES)
            return runs_of(stream.read(entry.size - DIGEST_BYTES))

    def leading_to(self, model: Vector) -> Iterator[Runs]:
        """Yields the sums that a version of the model stands for, oldest first."""
        digests = [model.astype(np.uint8).tobytes()]
        while digests[-1] != START:
            if digests[-1] not in self.entries:
                raise AnabranchError(f"{self.file} lacks a sum of the run, or is damaged: restore it from a "
                                     "backup")
            digests.append(self.entries[digests[-1]].previous)
        return map(self.__getitem__, reversed(digests[:-1]))
