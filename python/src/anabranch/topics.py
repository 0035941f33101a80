# SPDX-License-Identifier: Apache-2.0
"""What a federation has published: announcements, the manifest, versions of the model, receipts."""
from __future__ import annotations

import functools
import hashlib
from typing import Any, Iterable, Iterator, Mapping

import numpy as np
import numpy.typing as npt

from anabranch.cluster import Cluster, Reader, Record, partition_of
from anabranch.codec import changed, place
from anabranch.errors import Away
from anabranch.invitation import Invitation
from anabranch.notices import Inbox
from anabranch.privacy.model_key import ModelKey
from anabranch.records import Fields, Records
from anabranch.runs import RunStart

Vector = npt.NDArray[np.float32]

RING = 8  # announcements that f.plans keeps at least
PATIENCE = 30  # seconds for what an announcement names to become visible


class Topics:
    """Reads a federation's topics."""

    def __init__(self, invitation: Invitation, model_key: ModelKey = ModelKey()) -> None:
        self.federation, self.model_key = invitation.federation, model_key
        self.cluster = Cluster(invitation)
        self.records = Records()
        self._manifests: dict[bytes, bytes] = {}  # the values that have been read, by their SHA-256

    def name(self, topic: str) -> str:
        """A topic's whole name."""
        return f"{self.federation}.{topic}"

    def read(self, topic: str, since: int | None = None, patience: float = 0) -> Iterator[Record]:
        """The committed records that are there, from a time in ms since 1970 or from the beginning.

        patience: seconds to go on after the last record
        """
        with self.cluster.reader(self.name(topic)) as reader:
            reader.begin(since)
            yield from reader.there(patience)

    def announcements(self, newest: int = 1) -> Announcements:
        """What comes on the plans topic, beginning with so many of the newest that are there."""
        return Announcements(self, newest)

    def receipts(self, key: str, since: int | None) -> Receipts:
        """The receipts under a key, from a time in ms since 1970, or from now on."""
        return Receipts(self.cluster.reader(self.name("receipts"), follows=True), self.records, key, since)

    def manifest(self, digest: bytes) -> Fields:
        """The manifest whose record has this SHA-256."""
        if digest not in self._manifests:
            self._manifest_record(digest)
        return self.records.decode(self._manifests[digest])

    def run_start(self, announcement: Fields) -> RunStart:
        """Reads what identifies the run of the federation that is on the topics now."""
        return RunStart.of(self._manifest_record(announcement["manifest"]), announcement)

    def _manifest_record(self, digest: bytes) -> Record:
        with self.cluster.reader(self.name("model")) as reader:
            reader.begin(partitions=[0])
            for record in reader.there():
                if record.key == b"manifest" and record.value:
                    if hashlib.sha256(record.value).digest() == digest:
                        self._manifests[digest] = record.value
                        return record
        raise Away("the announced manifest is not on the model topic")

    def blocks(self, named: Iterable[Fields], manifest: Fields, held: Mapping[int, Fields]
               ) -> dict[int, Vector]:
        """The flat vectors of blocks at the versions that an announcement names, by block.

        held: what earlier announcements named, by block, with its "vector": changes since then are
            enough
        Away: if a version is not there, or not whole; the job publishes it again then
        """
        blocks, whole = {each["block"]: each for each in named}, {}
        for block, each in blocks.items():
            begin = each["snapshot"] or each
            here = held.get(block)
            if self.model_key.secret:  # nobody without the key can have made changes
                whole[block] = each
            elif not (each["snapshot"] and here and begin["version"] <= here["version"] < each["version"]):
                whole[block] = begin
        start = {**held, **self.whole(whole, manifest)}
        later = {block: each for block, each in blocks.items()
                 if start[block]["version"] < each["version"]}
        found = {block: start[block]["vector"] for block in blocks}
        found.update(self.replayed(start, later, manifest))
        for block, each in blocks.items():
            # Ciphertext has been checked already.
            if not self.model_key.secret and digest_of(
                    found[block], segments_of(manifest, block)) != each["digest"]:
                raise Away(f"version {each['version']} of block {block} has another digest than announced")
        return found

    def whole(self, wanted: Mapping[int, Fields], manifest: Fields) -> dict[int, Fields]:
        """Versions that lie whole on the model topic, by block, each with its "vector"."""
        found: dict[int, Fields] = {}
        ciphertexts: dict[int, bytes] = {}
        for since in sorted({each["publishedAt"] for each in wanted.values()}):
            missing = {(s["index"], each["version"]): s for block, each in wanted.items()
                       if each["publishedAt"] == since for s in segments_of(manifest, block)}
            vectors = {s["block"]: np.zeros(0, np.float32) for s in missing.values()}
            for block in vectors:
                length = sum(s["length"] for s in segments_of(manifest, block))
                vectors[block] = np.empty(length, np.float32)
            for record in self.read("model", since, PATIENCE):
                if record.key != b"manifest" and Records.is_marked(record.value):
                    content = self.records.decode(record.value or b"")
                    segment = missing.pop((content["segment"], content["version"]), None)
                    if segment and self.model_key.secret:
                        ciphertexts[segment["index"]] = content["values"]
                    elif segment:
                        vectors[segment["block"]][place(segment)] = np.frombuffer(content["values"], "<f4")
                if not missing:
                    break
            if missing:
                raise Away("a version of the model is announced and not there yet")
            found.update({block: {**wanted[block], "vector": vectors[block]} for block in vectors})
        for block, each in found.items() if ciphertexts else ():
            segments = segments_of(manifest, block)
            if digest_of_parts(ciphertexts[s["index"]] for s in segments) != each["digest"]:
                raise Away(f"version {each['version']} of block {block} has another digest than announced")
            for s in segments:
                each["vector"][place(s)] = self.model_key.load(manifest, s, ciphertexts[s["index"]])
        return found

    def replayed(self, held: Mapping[int, Fields], wanted: Mapping[int, Fields], manifest: Fields
                 ) -> dict[int, Vector]:
        """The flat vectors of versions, by the changes that lead to them from those that are held."""
        if not wanted:
            return {}
        deltas: dict[tuple[int, int], Fields] = {}
        missing = {s["index"]: s for block in wanted for s in segments_of(manifest, block)}
        found = {block: held[block]["vector"].copy() for block in wanted}
        since = min(held[block]["publishedAt"] for block in wanted)
        for record in self.read("deltas", since, PATIENCE):
            if not Records.is_marked(record.value):
                continue
            delta = self.records.decode(record.value or b"", branches=True)
            deltas[delta["change"]["segment"], delta["version"]] = delta
            segment = missing.get(delta["change"]["segment"])
            if segment:
                block = segment["block"]
                changes = chain(deltas, segment["index"], held[block]["version"], wanted[block]["version"])
                if changes is not None:
                    vector = found[block][place(segment)]
                    vector[:] = functools.reduce(changed, changes, vector)
                    del missing[segment["index"]]
            if not missing:
                return found
        raise Away("no changes lead from the version that is here to the one that is announced")


class Announcements:
    """Follows the plans topic."""

    def __init__(self, topics: Topics, newest: int) -> None:
        self._topics, self._newest = topics, newest
        self._reader: Reader | None = None
        self.notices = Inbox()

    def __enter__(self) -> Announcements:
        return self

    def __exit__(self, *problem: Any) -> None:
        if self._reader:
            self._reader.close()

    def poll(self, seconds: float) -> list[Fields]:
        """What was announced since the last call, in order; the first time the newest that are there."""
        if self._reader:
            return self._decoded(self._reader.poll(seconds))
        found: list[Record] = []
        with self._topics.cluster.reader(self._topics.name("plans")) as tail:
            end, back = tail.end(0), 64  # markers of transactions take offsets too
            while len(found) < self._newest and back < 8 * end + 64:
                tail.begin_at({0: max(0, end - back)})
                found = [record for record in tail.there() if Records.is_marked(record.value)]
                back *= 8
        if found:
            self._reader = self._topics.cluster.reader(self._topics.name("plans"), follows=True)
            self._reader.begin_at({0: end})
        return self._decoded(found[-self._newest:])

    def _decoded(self, records: Iterable[Record]) -> list[Fields]:
        marked = [record for record in records if Records.is_marked(record.value)]
        for record in marked:
            self.notices.read(record.headers)
        return [self._topics.records.decode(record.value or b"") for record in marked]


class Receipts:
    """Follows the receipts under one key."""

    def __init__(self, reader: Reader, records: Records, key: str, since: int | None) -> None:
        self._reader, self._records, self._key = reader, records, key.encode()
        own = partition_of(self._key, reader.partitions())
        if since is None:
            reader.begin_at({own: reader.end(own)})
        else:
            reader.begin(since, [own])

    def poll(self) -> list[Fields]:
        """Those that have come since the last call."""
        return [self._records.decode(record.value or b"") for record in self._reader.poll(0)
                if record.key == self._key and Records.is_marked(record.value)]

    def close(self) -> None:
        self._reader.close()


def segments_of(manifest: Fields, block: int) -> list[Fields]:
    """The segments of a block, in order."""
    return [segment for segment in manifest["segments"] if segment["block"] == block]


def digest_of(vector: Vector, segments: Iterable[Fields]) -> bytes:
    """Of a block's content, as announcements have it."""
    return digest_of_parts(vector[place(s)].tobytes() for s in segments)


def digest_of_parts(parts: Iterable[bytes]) -> bytes:
    """The SHA-256 of theirs."""
    return hashlib.sha256(b"".join(hashlib.sha256(part).digest() for part in parts)).digest()


def chain(deltas: Mapping[tuple[int, int], Fields], segment: int, start: int, end: int
          ) -> list[Fields] | None:
    """The changes of a segment from version start to version end; None while one is missing."""
    changes: list[Fields] = []
    while end > start:
        delta = deltas.get((segment, end))
        if not delta:
            return None
        changes.insert(0, delta["change"])
        end = delta["fromVersion"]
    return changes if end == start else None
