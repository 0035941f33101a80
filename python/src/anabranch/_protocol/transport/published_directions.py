# SPDX-License-Identifier: Apache-2.0
"""Keeps each segment's newest directions and scales in a file, and verifies them for a plan."""
from __future__ import annotations

import contextlib
import functools
import hashlib
import pathlib
import re
import threading
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from anabranch._base import held_files
from anabranch._protocol.codec._directions import (
    GRID_HEADER,
    HEADER_BYTES,
    LASTING_ROUNDS,
    inflated,
    was_limited,
)
from anabranch._protocol.codec._shared_low_rank import DIRECTIONS, name_of
from anabranch._protocol.storage.vector_file import writing_to
from anabranch._protocol.wire.records import Fields, Records
from anabranch.errors import SitOut

if TYPE_CHECKING:
    from anabranch._protocol.transport.topics import Topics

VERSION_BYTES = 8
ENTRY = re.compile(r"(\d{1,9}):(\d{1,9}):([0-9a-f]{64})")


class PublishedDirections:
    """A cache: a file that is missing or damaged is downloaded again."""

    def __init__(self, folder: pathlib.Path, patience: float) -> None:
        """patience: seconds to wait for a record that is not there"""
        self._folder, self._patience = folder, patience
        self._lock = threading.RLock()  # simulated sites share one

    def keep(self, record: Fields) -> None:
        """Stores a record of the deltas topic that has a negative version."""
        version, change = (-record["version"]).to_bytes(VERSION_BYTES, "little"), record["change"]
        with self._lock, writing_to(self._folder):
            # Emptying a file would make ext4 write it to the disk, and replacing it is slow too.
            (file := self._file(change["segment"])).touch()
            with open(file, "r+b", opener=held_files.opener) as stream:
                stream.write(version + change["values"])
                stream.truncate()

    def of_plan(self, topics: Topics, announcement: Fields, manifest: Fields, warn: Callable[[str], None]
                ) -> Callable[[int], bytes]:
        """Returns a function from a segment's index to the content that the plan names for it.

        Raises SitOut if that is not on the topic. The job then starts again from random directions.
        """
        named = announcement["plan"]["training"]["extra"].get(DIRECTIONS, "")
        digests: dict[int, bytes] = {}
        fetch_again: dict[int, Callable[[], object]] = {}
        for text in filter(None, named.split(",")):
            if not (entry := ENTRY.fullmatch(text)) or int(entry[1]) >= len(announcement["blocks"]):
                raise SitOut(f"the plan's {DIRECTIONS} is malformed")
            block = announcement["blocks"][int(entry[1])]
            segments = [each for each in manifest["segments"] if each["block"] == block["block"]]
            fetch = fetch_again[block["block"]] = functools.partial(
                self._fetch, topics, block, segments, int(entry[2]), bytes.fromhex(entry[3]))
            with self._lock:
                found = fetch()
            digests.update({index: digest for index, (digest, _) in found.items()})
            if any(was_limited(header) for _, header in found.values()):
                warn("the model moved less than the mean of the updates: most of the cohort's weight was "
                     "missing, and the grid of encoding.preset was too coarse for the other sites")
            if any(header[1] >= LASTING_ROUNDS for _, header in found.values()):
                warn(f"the changes of '{manifest['blocks'][block['block']]['name']}' keep exceeding the "
                     f"range of {name_of(announcement['plan'])} at some site, and the excess stays in its "
                     "residual")

        def content(index: int) -> bytes:
            if index not in digests:
                return b""
            segment = manifest["segments"][index]
            version = announcement["blocks"][segment["block"]]["version"]
            with self._lock:
                stored = self._read(segment, version)
                if hashlib.sha256(stored).digest() != digests[index] and self._version(index) <= version:
                    fetch_again[segment["block"]]()
                    stored = self._read(segment, version)
            # Masks are bound to the digest, so nothing else may decide what this site sends.
            if hashlib.sha256(stored).digest() != digests[index]:
                raise SitOut("the round's directions have been replaced")
            return stored

        return content

    def _fetch(self, topics: Topics, block: Fields, segments: list[Fields], count: int, digest: bytes
               ) -> dict[int, tuple[bytes, bytes]]:
        """Returns the digest and the header of each segment that has directions."""
        found: dict[int, tuple[bytes, bytes]] = {}

        def is_complete_with(more: Iterable[Fields]) -> bool:
            for segment in more:
                if len(content := self._read(segment, block["version"])) >= HEADER_BYTES:
                    found[segment["index"]] = hashlib.sha256(content).digest(), content[:GRID_HEADER.size]
            return len(found) == count and digest == hashlib.sha256(
                b"".join(found[index][0] for index in sorted(found))).digest()

        if is_complete_with(segments):
            return found
        found.clear()  # after a restore, the same version may have other directions
        by_index = {segment["index"]: segment for segment in segments}
        for record in topics.read("deltas", block["publishedAt"], self._patience):
            delta = topics.records.decode(record.value or b"") if Records.is_marked(record.value) else None
            if delta and delta["version"] == -block["version"] and delta["change"]["segment"] in by_index:
                self.keep(delta)
                if is_complete_with([by_index[delta["change"]["segment"]]]):
                    return found
        raise SitOut(f"the directions of version {block['version']} are not on {topics.name('deltas')}")

    def _read(self, segment: Fields, version: int) -> bytes:
        """Empty if there is no readable file of that version."""
        with self._lock, contextlib.suppress(OSError, ValueError):
            stored = self._file(segment["index"]).read_bytes()
            if stored[:VERSION_BYTES] == version.to_bytes(VERSION_BYTES, "little"):
                return inflated(stored[VERSION_BYTES:], segment)
        return b""

    def _version(self, segment: int) -> int:
        """That of a segment's file, or 0 without one."""
        with contextlib.suppress(OSError):
            return int.from_bytes(self._file(segment).read_bytes()[:VERSION_BYTES], "little")
        return 0

    def _file(self, segment: int) -> pathlib.Path:
        return self._folder / f"directions-{segment}"
