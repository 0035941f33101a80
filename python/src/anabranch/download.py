# SPDX-License-Identifier: Apache-2.0
"""Reads versions of blocks from the model and deltas topics, one segment at a time."""
from __future__ import annotations

import collections
import functools
import hashlib
import pathlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Generic, TypeVar

import numpy as np

from anabranch.codec import changed, place
from anabranch.codec.values import Floats
from anabranch.errors import Away
from anabranch.records import Fields, Records
from anabranch.spool import Spool
from anabranch.vector_file import FLOAT_BYTES, Draft
from anabranch.vectors import Sliced

if TYPE_CHECKING:
    from anabranch.topics import Topics

Target = TypeVar("Target", Floats, Draft)


class Download(Generic[Target]):
    """Writes versions of blocks into arrays or files."""

    def __init__(self, topics: Topics, manifest: Fields, patience: float,
                 allocate: Callable[[int, int], Target], folder: pathlib.Path | None = None) -> None:
        """
        Args:
            topics: The federation's topics.
            manifest: The federation's manifest.
            patience: Seconds to wait for a missing record.
            allocate: Returns the vector to fill, given a block and its length.
            folder: Where deltas and ciphertexts wait until they are used. With None they stay in memory.
        """
        self._topics, self._manifest, self._patience, self._folder = topics, manifest, patience, folder
        self._allocate: Callable[[int, int], Target] = allocate
        self._segments = segments_by_block(manifest)

    def blocks(self, named: Iterable[Fields], held: Mapping[int, Fields]) -> Iterator[tuple[int, Target]]:
        """Yields each announced block with its vector as soon as its digest is verified.

        Args:
            named: The blocks as an announcement lists them.
            held: Earlier versions by block, each with its "vector", to which deltas may be applied.

        Raises:
            Away: If a version is missing or has another digest.
        """
        blocks = {each["block"]: each for each in named}
        if self._topics.model_key.secret:  # an encrypted model has no deltas
            yield from self.whole(blocks)
            return
        start = {block: held[block] for block, each in blocks.items()
                 if block in held and each["snapshot"]
                 and each["snapshot"]["version"] <= held[block]["version"] < each["version"]}
        whole = {block: each["snapshot"] or each for block, each in blocks.items() if block not in start}
        snapshots: dict[int, Target] = {}
        for block, vector in self.whole(whole):
            if whole[block]["version"] < blocks[block]["version"]:
                start[block], snapshots[block] = {**whole[block], "vector": vector}, vector
            else:
                yield block, self._verified(blocks[block], vector)
        for block, vector in self.replayed(start, {block: blocks[block] for block in start}, snapshots):
            yield block, self._verified(blocks[block], vector)

    def whole(self, wanted: Mapping[int, Fields]) -> Iterator[tuple[int, Target]]:
        """Yields full versions from the model topic. Only encrypted ones are verified here."""
        # Starting at each version's own time skips the older records of blocks that are not wanted.
        for since in sorted({each["publishedAt"] for each in wanted.values()}):
            group = {block: each for block, each in wanted.items() if each["publishedAt"] == since}
            yield from self._decrypted(group, since) if self._topics.model_key.secret else self._plain(
                group, since)

    def _plain(self, wanted: Mapping[int, Fields], since: int) -> Iterator[tuple[int, Target]]:
        vectors = {block: self._new(block) for block in wanted}
        for segment, values, is_last in self._model_segments(wanted, since):
            block = segment["block"]
            if len(values) != FLOAT_BYTES * segment["length"]:
                raise other_digest(block, wanted[block])
            vectors[block][place(segment)] = np.frombuffer(values, "<f4")
            if is_last:
                yield block, vectors[block]

    def _decrypted(self, wanted: Mapping[int, Fields], since: int) -> Iterator[tuple[int, Target]]:
        # The digest comes first: a wrong ciphertext is fetched again, but failing to decrypt is fatal.
        with Spool[bytes](self._folder) as ciphertexts:
            positions = {segment["index"]: ciphertexts.append(values)
                         for segment, values, _ in self._model_segments(wanted, since)}
            for block, each in wanted.items():
                segments = self._segments[block]
                if combined_digest(ciphertexts[positions[s["index"]]] for s in segments) != each["digest"]:
                    raise other_digest(block, each)
                vector = self._new(block)
                for segment in segments:
                    vector[place(segment)] = self._topics.model_key.load(
                        self._manifest, segment, ciphertexts[positions[segment["index"]]])
                yield block, vector

    def _model_segments(self, wanted: Mapping[int, Fields], since: int
                        ) -> Iterator[tuple[Fields, bytes, bool]]:
        """Yields each segment once, with its values and whether it completes its block."""
        missing = {(segment["index"], each["version"]): segment
                   for block, each in wanted.items() for segment in self._segments[block]}
        left = collections.Counter(segment["block"] for segment in missing.values())
        for record in self._topics.read("model", since, self._patience):
            if record.key != b"manifest" and Records.is_marked(record.value):
                content = self._topics.records.decode(record.value or b"")
                if segment := missing.pop((content["segment"], content["version"]), None):
                    left[segment["block"]] -= 1
                    yield segment, content["values"], not left[segment["block"]]
            if not missing:
                return
        raise Away("a version of the model is announced and not there yet")

    def replayed(self, held: Mapping[int, Fields], wanted: Mapping[int, Fields],
                 targets: Mapping[int, Target]) -> Iterator[tuple[int, Target]]:
        """Yields the versions to which deltas lead from those that are held, unverified.

        Args:
            held: The starting versions by block, each with its "vector".
            wanted: The versions to reach.
            targets: Vectors that may be overwritten with the result. Other blocks get new ones.
        """
        if not wanted:
            return
        vectors = {block: targets[block] if block in targets else self._new(block) for block in wanted}
        missing = {segment["index"]: segment for block in wanted for segment in self._segments[block]}
        left = collections.Counter(segment["block"] for segment in missing.values())
        links: dict[tuple[int, int], Fields] = {}
        since = min(held[block]["publishedAt"] for block in wanted)
        # Only the last delta shows which earlier ones belong to a discarded history, so those wait on disk.
        with Spool[Fields](self._folder) as waiting:
            for record in self._topics.read("deltas", since, self._patience):
                if not Records.is_marked(record.value):
                    continue
                delta = self._topics.records.decode(record.value or b"", branches=True)
                index = delta["change"]["segment"]
                if index not in missing:
                    continue
                block = missing[index]["block"]
                first, last = held[block]["version"], wanted[block]["version"]
                changes: Iterable[Fields]
                if (delta["fromVersion"], delta["version"]) == (first, last):
                    changes = [delta["change"]]
                elif first < delta["version"] <= last:
                    links[index, delta["version"]] = {"fromVersion": delta["fromVersion"],
                                                      "change": {"at": waiting.append(delta["change"])}}
                    if (path := delta_chain(links, index, first, last)) is None:
                        continue
                    changes = (waiting[link["at"]] for link in path)
                else:
                    continue
                where = place(missing.pop(index))
                vectors[block][where] = functools.reduce(changed, changes, held[block]["vector"][where])
                left[block] -= 1
                if not left[block]:
                    yield block, vectors[block]
                if not missing:
                    return
        raise Away("no changes lead from the version that is here to the one that is announced")

    def _new(self, block: int) -> Target:
        return self._allocate(block, length_of(self._segments[block]))

    def _verified(self, announced: Fields, vector: Target) -> Target:
        if content_digest(vector, self._segments[announced["block"]]) != announced["digest"]:
            raise other_digest(announced["block"], announced)
        return vector


def segments_by_block(manifest: Fields) -> dict[int, list[Fields]]:
    """Returns each block's segments in order."""
    segments: dict[int, list[Fields]] = collections.defaultdict(list)
    for segment in manifest["segments"]:
        segments[segment["block"]].append(segment)
    return segments


def length_of(segments: Iterable[Fields]) -> int:
    """Returns the number of elements in these segments."""
    return sum(segment["length"] for segment in segments)


def content_digest(vector: Sliced, segments: Iterable[Fields]) -> bytes:
    """Returns the digest of a block's values. For an unencrypted model it is the announced digest."""
    return combined_digest(vector[place(segment)].tobytes() for segment in segments)


def combined_digest(parts: Iterable[bytes]) -> bytes:
    """Returns the SHA-256 of the parts' SHA-256 digests."""
    return hashlib.sha256(b"".join(hashlib.sha256(part).digest() for part in parts)).digest()


def delta_chain(deltas: Mapping[tuple[int, int], Fields], segment: int, start: int, end: int
                ) -> list[Fields] | None:
    """Returns a segment's changes from version `start` to `end`, or None while one is missing."""
    changes: list[Fields] = []
    while end > start:
        delta = deltas.get((segment, end))
        if not delta or delta["fromVersion"] >= end:
            return None
        changes.append(delta["change"])
        end = delta["fromVersion"]
    return changes[::-1] if end == start else None


def other_digest(block: int, version: Fields) -> Away:
    """Returns the error for a version whose content is not the announced one."""
    return Away(f"version {version['version']} of block {block} has another digest than announced")
