# SPDX-License-Identifier: Apache-2.0
"""Encodes and protects an update, and splits it into records, with one segment in memory at a time."""
from __future__ import annotations

import contextlib
import itertools
import pathlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from anabranch.codec import UpdateEncoder, place
from anabranch.codec.values import Floats
from anabranch.novelty import Novelty
from anabranch.privacy.update import ProtectedUpdate
from anabranch.records import Fields
from anabranch.spool import Spool
from anabranch.vector_file import Draft
from anabranch.vectors import Sliced

COUNT_BYTES = 8  # covers the counts of a record's parts and segments, whose lengths vary


class Outbox:
    """The temporary files of one update. Whatever `State.prepare` has not taken is deleted on exit.

    Attributes:
        segments: The encoded segments, in the encoder's order.
        kept: By block, the residuals or expectations that apply once the update is aggregated.
    """

    def __init__(self, folder: pathlib.Path, encoder: UpdateEncoder, old: Mapping[int, Sliced],
                 new: Mapping[int, Sliced]) -> None:
        """old, new: The trained blocks before and after training."""
        self._folder, self._encoder, self._old, self._new = folder, encoder, old, new
        self._files = contextlib.ExitStack()
        self.segments = self._spooled(())
        self.kept: dict[int, Draft] = {}

    def __enter__(self) -> Outbox:
        return self

    def __exit__(self, *problem: object) -> None:
        self._files.close()

    def encode(self, residual: Mapping[int, Floats]) -> None:
        """Encodes the changes. residual: What earlier updates left out, by segment."""
        for segment in self._encoder.segments:
            coded, left_out = self._encoder.encode_one(segment, self._old, self._new, residual)
            self._add(segment, coded, left_out)

    def encode_silence(self) -> None:
        """Encodes an update without changes."""
        for segment in self._encoder.segments:
            self._add(segment, self._encoder.silence_one(segment, self._new), None)

    def encode_innovation(self, novelty: Novelty) -> None:
        """Encodes what the job does not expect, or nothing if that is below the threshold."""
        for segment in self._encoder.segments:
            self._add(segment, *novelty.encode_one(self._encoder, segment))

    def protect(self, update: ProtectedUpdate, received: Mapping[int, Sliced]) -> None:
        """Replaces the segments by their clipped, noised, masked or encrypted forms."""
        if update.changes_segments:
            with self.segments as coded:
                self.segments = self._spooled(update.protect_each(coded, self._encoder, received))

    def _add(self, segment: Fields, coded: Fields, kept: Floats | None) -> None:
        self.segments.append(coded)
        if kept is not None:
            self._draft(segment["block"])[place(segment)] = kept

    def _draft(self, block: int) -> Draft:
        if block not in self.kept:
            self.kept[block] = Draft(self._folder, f"residual-{block}", len(self._new[block]))
            self._files.callback(self.kept[block].discard)
        return self.kept[block]

    def _spooled(self, segments: Iterable[Fields]) -> Spool[Fields]:
        spool = self._files.enter_context(Spool[Fields](self._folder))
        for segment in segments:
            spool.append(segment)
        return spool


def each_record(update: Fields, segments: Sequence[Fields] | Spool[Fields], encode: Callable[[Fields], bytes],
                max_bytes: int) -> Iterator[bytes]:
    """Yields the fewest records that hold the segments in their order.

    Every record states the number of parts, so the segments are measured in a first pass.
    """
    head = {**update, "part": 0, "parts": len(segments), "segments": []}
    empty = len(encode(head))
    counts, size = [0], empty + COUNT_BYTES
    for segment in segments:
        more = len(encode({**head, "segments": [segment]})) - empty
        if counts[-1] and size + more > max_bytes:
            counts.append(0)
            size = empty + COUNT_BYTES
        counts[-1] += 1
        size += more
    remaining = iter(segments)
    for part, count in enumerate(counts):
        yield encode({**update, "part": part, "parts": len(counts),
                      "segments": list(itertools.islice(remaining, count)),
                      "metrics": update["metrics"] if part == 0 else {}})
