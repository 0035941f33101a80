# SPDX-License-Identifier: Apache-2.0
"""Encodes and protects an update, and splits it into records, with one segment in memory at a time."""
from __future__ import annotations

import contextlib
import itertools
import logging
import pathlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

import numpy as np

from anabranch._base.vectors import Sliced
from anabranch._protocol.codec import UpdateEncoder, _bounded_error, _lossless, place
from anabranch._protocol.codec._noised import ZERO_UPDATE, is_within
from anabranch._protocol.codec.frozen import Upload
from anabranch._protocol.codec.innovation import Novelty
from anabranch._protocol.codec.transform import PLAIN
from anabranch._protocol.codec.values import Floats
from anabranch._protocol.privacy.update import ProtectedUpdate
from anabranch._protocol.storage.spool import IN_MEMORY_BYTES, Spool
from anabranch._protocol.storage.vector_file import FLOAT_BYTES, Draft
from anabranch._protocol.wire.records import Fields

COUNT_BYTES = 8  # covers the counts of a record's parts and segments, whose lengths vary
SEGMENT_BYTES = 64  # covers the fields of an untransformed segment, except its index and values
# One dense segment with its record's fields. A cut connection then loses no more than without compression.
_PACKED_PART_BYTES = 530_000


class DenseSegments:
    """Segments that are encoded whenever they are read."""

    def __init__(self, segments: Sequence[Fields], encode: Callable[[Fields], Fields],
                 sizes: Sequence[int] = ()) -> None:
        """sizes: The most bytes of each segment's values; by default those of float32."""
        self._segments, self.encode = segments, encode
        self.max_sizes = [SEGMENT_BYTES + size
                          for size in sizes or (FLOAT_BYTES * each["length"] for each in segments)]

    def __len__(self) -> int:
        return len(self._segments)

    def __iter__(self) -> Iterator[Fields]:
        return map(self.encode, self._segments)


class Outbox:
    """The temporary files of one update. Whatever `State.prepare` has not taken is deleted on exit.

    Attributes:
        segments: The encoded segments, in the encoder's order.
        kept: By block, the residuals or expectations that apply once the update is aggregated.
    """

    def __init__(self, folder: pathlib.Path, encoder: UpdateEncoder, upload: Upload,
                 old: Mapping[int, Sliced], new: Mapping[int, Sliced],
                 compress: Callable[[Fields], Fields] | None = None) -> None:
        """Narrows the encoder to the upload's segments.

        old, new: The trained blocks before and after training.
        compress: Compresses a segment's float32 values without loss.
        """
        self._compress = compress
        self._folder, self._encoder, self._upload, self._old, self._new = folder, encoder, upload, old, new
        sent = {segment["index"] for segment in upload.segments}
        self._omitted = [segment for segment in encoder.segments if segment["index"] not in sent]
        encoder.segments = [segment for segment in encoder.segments if segment["index"] in sent]
        limit = upload._limit
        if limit and not all(is_within(limit, each, old, new) for each in encoder.segments):
            logging.getLogger("anabranch").warning(
                "Training produced a change that is NaN or beyond ±%g. %s", limit, ZERO_UPDATE)
            self._new = old
        self._files = contextlib.ExitStack()
        self._spool = self._spooled(())
        self.segments: Spool[Fields] | DenseSegments = self._spool
        self.kept: dict[int, Draft] = {}

    def __enter__(self) -> Outbox:
        return self

    def __exit__(self, *problem: object) -> None:
        self._files.close()

    def encode(self, residual: Mapping[int, Floats]) -> None:
        """Encodes the changes. residual: What earlier updates left out, by segment."""
        if self._needs_no_spool():
            # A reference to this object would be a cycle, which keeps the trained vectors alive.
            encoder, upload, old, new = self._encoder, self._upload, self._old, self._new
            self.segments = DenseSegments(encoder.segments, lambda each: upload.compact(
                each, encoder.encode_one(each, old, new, {})[0]))
            return
        for segment in self._encoder.segments:
            self._add(segment, *self._encode_trained(segment, residual))
        for segment in self._omitted:  # a block's file is replaced as a whole
            if segment["block"] in self.kept and segment["index"] in residual:
                self.kept[segment["block"]][place(segment)] = residual[segment["index"]]

    def _needs_no_spool(self) -> bool:
        """Whether the update is large and dense, and encoding it changes no state."""
        encoder, encoding = self._encoder, self._encoder.encoding
        return ((encoding["index"], encoding["value"], encoder.code[0]) == ("DENSE", "F32", PLAIN)
                and not (encoding["errorFeedback"] or encoder.method or encoder.sparse or encoder.slices)
                and not (self._compress or _bounded_error.error_of(encoding))
                and FLOAT_BYTES * sum(segment["length"] for segment in encoder.segments) > IN_MEMORY_BYTES)

    def _encode_trained(self, segment: Fields, residual: Mapping[int, Floats]
                        ) -> tuple[Fields, Floats | None]:
        """The residual of an untrained tensor is not sent, and waits until the tensor is trained again."""
        index, untrained = segment["index"], self._upload.untrained(segment)
        if not (untrained and self._encoder.encoding["errorFeedback"]):
            return self._encoder.encode_one(segment, self._old, self._new, residual)
        waits = np.zeros(segment["length"], np.bool_)
        for run in untrained:
            waits[run] = True
        before = residual[index] if index in residual else np.zeros(len(waits), np.float32)
        coded, left_out = self._encoder.encode_one(segment, self._old, self._new,
                                                   {index: np.where(waits, np.float32(0), before)})
        return coded, None if left_out is None else np.where(waits, before, left_out)

    def encode_silence(self) -> None:
        """Encodes an update without changes."""
        for segment in self._encoder.segments:
            self._add(segment, self._encoder.silence_one(segment, self._new), None)

    def encode_innovation(self, novelty: Novelty) -> None:
        """Encodes what the job does not expect, or nothing if that is below the threshold."""
        for segment in self._encoder.segments:
            self._add(segment, *novelty.encode_one(self._encoder, segment))
        # Omitted segments expect zeros. Their files are renewed, because all must record the same decay.
        for segment in self._omitted:
            if novelty.has_stored(segment):
                self._draft(segment["block"])

    def protect(self, update: ProtectedUpdate, received: Mapping[int, Sliced]) -> None:
        """Replaces the segments by their clipped, noised, masked or encrypted forms."""
        if not update.changes_segments:
            return
        plain, segments = self.segments, self._encoder.segments
        with self._spool:
            protect = update.protection_of(plain, self._encoder, received, self._upload.untrained)
            if isinstance(plain, DenseSegments) and (sizes := update.payload_sizes(self._encoder)):
                self.segments = DenseSegments(segments, lambda each: protect(plain.encode(each), each), sizes)
            else:
                self.segments = self._spooled(map(protect, plain, segments, strict=True))

    def _add(self, segment: Fields, coded: Fields, kept: Floats | None) -> None:
        coded = self._upload.compact(segment, coded)
        self._spool.append(self._compress(coded) if self._compress else coded)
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


def avro_size(values: bytes) -> int:
    """Returns the encoded size of a bytes field, which begins with its length as a zigzag varint."""
    return len(values).bit_length() // 7 + 1 + len(values)


def each_record(update: Fields, segments: Sequence[Fields] | Spool[Fields] | DenseSegments,
                encode: Callable[[Fields], bytes], max_bytes: int, leading: Sequence[Fields] = (),
                last: Callable[[Fields], bytes] | None = None) -> Iterator[bytes]:
    """Yields the fewest records that hold the segments in their order.

    Every record states the number of parts, so the segments are measured in a first pass. `DenseSegments`
    count with their largest possible sizes instead. Records with packed values have a lower limit.

    leading: Entries that precede the segments.
    last: Encodes a further part without segments, given its other fields.
    """
    head = {**update, "part": 0, "parts": len(leading) + len(segments) + bool(last), "segments": []}
    empty = len(encode(head))

    def size_and_limit(segment: Fields) -> tuple[int, int]:
        without_values = len(encode({**head, "segments": [{**segment, "values": b""}]})) - empty
        return (without_values - avro_size(b"") + avro_size(segment["values"]),
                _PACKED_PART_BYTES if _lossless.is_packed(segment) else max_bytes)

    sizes = (((each, max_bytes) for each in segments.max_sizes) if isinstance(segments, DenseSegments)
             else map(size_and_limit, segments))
    counts, size, limit = [0], empty + COUNT_BYTES, max_bytes
    for more, own_limit in itertools.chain(map(size_and_limit, leading), sizes):
        if counts[-1] and size + more > min(limit, own_limit):
            counts.append(0)
            size, limit = empty + COUNT_BYTES, max_bytes
        counts[-1] += 1
        size, limit = size + more, min(limit, own_limit)
    remaining = itertools.chain(leading, segments)
    parts = len(counts) + bool(last)
    for part, count in enumerate(counts):
        yield encode({**update, "part": part, "parts": parts,
                      "segments": list(itertools.islice(remaining, count)),
                      "metrics": update["metrics"] if part == 0 else {}})
    if last:
        yield last({**update, "part": parts - 1, "parts": parts, "metrics": {}})
