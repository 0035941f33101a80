# SPDX-License-Identifier: Apache-2.0
"""One update on its way out: clipped, noised, masked or encrypted, and sealed, as far as its plan asks."""
from __future__ import annotations

import logging
import math
from typing import Callable, Iterable, Mapping, Protocol

import numpy as np
import numpy.typing as npt

from anabranch._protocol.codec import UpdateEncoder, _shared_low_rank, place
from anabranch._protocol.codec.indices import GAP_VARINT
from anabranch._protocol.codec.ranges import saturated
from anabranch._protocol.codec.values import Floats
from anabranch.errors import SitOut
from anabranch._protocol.privacy import (
    _pair_masks, exact_sums, masked_parameters, masks, pooled_count, ring_words, single_words)
from anabranch._protocol.privacy.encrypted_buffers import EncryptedBuffers
from anabranch._protocol.privacy.envelope import OVERHEAD_BYTES, ExchangeKey, seal
from anabranch._protocol.privacy.floor import kind_of
from anabranch._protocol.privacy.hidden import HIDDEN, pack
from anabranch._protocol.privacy.keys import KeyStream
from anabranch._protocol.privacy.masked_buffers import MaskedBuffers, is_wide
from anabranch._protocol.privacy.ranges import OutOfRange, tensor_at
from anabranch._protocol.privacy.sparse_update import SparseUpdate
from anabranch._protocol.wire.records import Fields, Records
from anabranch._protocol.wire.signature import Signer
from anabranch._protocol.privacy.model_key import ModelKey
from anabranch._base.vectors import Sliced

LOG = logging.getLogger("anabranch.privacy")
CLIPPED_AT_SITE = "update clipped at the site"
NOISE_BITS = 16  # noise is drawn in units: the low bits of a float would tell where it came from
UNCHANGED = {"count": 0, "indexCode": (GAP_VARINT, {}), "valueCode": (HIDDEN, {}), "values": b""}
Doubles = npt.NDArray[np.float64]


def _doubles(part: Fields) -> Doubles:
    return np.frombuffer(part["values"], "<f4").astype(np.float64)


class _Federation(Protocol):
    """What protecting an update needs from the transport."""

    federation: str
    records: Records
    model_key: ModelKey


class ProtectedUpdate:
    """With secrets of its own: two payloads under one mask would show their difference."""

    def __init__(self, announcement: Fields, head: Fields, topics: _Federation, signer: Signer | None,
                 _pairs: _pair_masks.Seeds = _pair_masks.NO_SEEDS) -> None:
        """head: the fields that all its parts have"""
        self._plan, self._topics = announcement["plan"], topics
        self._announcement, self._pairs = announcement, _pairs
        self._kind, self._asked = kind_of(self._plan), self._plan["protection"] or {"clip": 0}
        self._noise = self._plan["training"]["noise"] or {"by": None}
        self._weight = pooled_count.weight_of(self._plan, head["samples"])
        self._ticket = {"maskKey": b"", "signature": b""}
        self._dither_key = b""
        self.seeds: list[bytes] = []  # of its masks
        self.clipped: str | None = None  # set by protect if it has scaled down or clamped the update
        self._rounding = single_words.RoundingLoss(self._plan, self._weight)
        self.overhead = OVERHEAD_BYTES if self._kind in ("sealed", "masked") else 0  # of a record
        if _pair_masks.is_between_sites(self._plan):
            if _pair_masks.is_asked(self._plan) and not _pairs.each:
                raise SitOut("the plan asks for masks, but has neither unmasking servers nor mask keys")
            self.seeds, self._ticket = _pairs.each, {"maskKey": _pairs.keys, "signature": b""}
        elif self._kind == "masked":
            own, context = ExchangeKey(), masks.context(announcement, topics.records)
            self.seeds = [masks.seed(own, bytes.fromhex(key), context)
                          for key in self._asked["openers"]["sets"]]
            self._ticket = {"maskKey": own.public, "signature": signer.header(
                f"/ticket/{head['clientId']}", context, own.public, 0) if signer else b""}

    def protect(self, coded: list[Fields], encoder: UpdateEncoder, old: Mapping[int, Floats]) -> list[Fields]:
        """All segments as they may be sent; SitOut if a value does not fit the round's range.

        old: the version that was received, by block
        """
        if not self.changes_segments:
            return coded
        return list(map(self.protection_of(coded, encoder, old), coded, encoder.segments, strict=True))

    @property
    def changes_segments(self) -> bool:
        """Whether the plan asks for more than sealing."""
        return (self._noise["by"] == "CLIENTS" or self._kind not in ("plain", "sealed")
                or _shared_low_rank.is_asked(self._plan))

    def payload_sizes(self, encoder: UpdateEncoder) -> list[int] | None:
        """Returns the bytes of each dense segment's values if masking is all that happens to them."""
        if self._kind != "masked" or self._asked["bits"] or self._noise["by"] == "CLIENTS":
            return None
        plan = self._plan
        if not all(masked_parameters.is_asked(plan, each) or is_wide(plan, each) for each in encoder.segments):
            return None
        return [MaskedBuffers(plan, encoder.manifest, each).payload_bytes() if is_wide(plan, each)
                else ring_words.encoding_of(plan, each).payload_bytes(each["length"])
                for each in encoder.segments]

    def protection_of(self, coded: Iterable[Fields], encoder: UpdateEncoder, old: Mapping[int, Sliced],
                      untrained: Callable[[Fields], list[slice]] = lambda segment: []
                      ) -> Callable[[Fields, Fields], Fields]:
        """Returns what protects each part of `coded`, given with its segment. `coded` may be read twice.

        untrained: returns the runs of a segment's elements that the update's tensor list excludes
        """
        if low_rank := encoder._low_rank:
            return lambda part, segment: part | self._of_low_rank(part, segment, encoder, low_rank.terms.bits, old)
        sparse = SparseUpdate(encoder.sparse, self._announcement, encoder.manifest) if encoder.sparse else None
        if self._plan["encoding"]["value"] != "F32" and not sparse:
            raise SitOut("the plan's values are not float32")
        noised = self._noise["by"] == "CLIENTS"

        def is_clipped(segment: Fields) -> bool:
            return noised or segment["role"] != "BUFFER"  # buffers are no changes, but noise covers all

        clip = min(self._asked["clip"] if self._asked["clip"] > 0 else math.inf,
                   self._noise["clip"] if noised else math.inf)
        norm = 0.0
        if clip < math.inf:
            clipped = (_doubles(part) for part, segment in zip(coded, encoder.segments, strict=True)
                       if is_clipped(segment))
            norm = math.sqrt(sum(x @ x for x in clipped))
        if norm > clip and not self._noise["by"]:
            self.clipped = (f"{CLIPPED_AT_SITE}: aggregation.clipping scaled its norm from {norm:g} "
                            f"to {clip:g}")
        if self._kind == "masked" and not self._asked["bits"]:
            self._dither_key = masked_parameters.dither_key(part["values"] for part in coded)

        def fields(part: Fields, segment: Fields) -> Fields:
            if encoder.slices and not encoder.slices.includes(segment):
                return UNCHANGED
            if sparse and segment["role"] != "BUFFER":
                return self._masked_sparse(sparse, _doubles(part), segment, encoder, old[segment["block"]])
            if masked_parameters.is_asked(self._plan, segment) and norm <= clip and not noised:
                values = self._wide(np.frombuffer(part["values"], "<f4"), segment, encoder)
                return {"valueCode": (HIDDEN, {}), "values": values}
            x = _doubles(part)
            if is_clipped(segment) and norm > clip:
                x[:] = (clip / norm * x).astype(np.float32)
            x = self._noised(x) if noised else x
            # The job cannot remove noise from a part of a ciphertext.
            if self._kind == "encrypted" and segment["role"] != "BUFFER":
                for run in untrained(segment):
                    x[run] = 0
            return self._fields(x, segment, encoder, old)

        def protect(part: Fields, segment: Fields) -> Fields:
            try:
                protected = part | fields(part, segment)
            except OutOfRange as error:
                LOG.warning("round %d: %s (found %g)", self._plan["round"], error, error.found)
                raise
            if segment is encoder.segments[-1] and (warning := self._rounding.warning()):
                LOG.warning("round %d: %s", self._plan["round"], warning)
            return protected

        return protect

    def _of_low_rank(self, part: Fields, segment: Fields, encoder: UpdateEncoder, bits: int,
                     old: Mapping[int, Sliced]) -> Fields:
        if segment["role"] == "BUFFER":
            return {} if self._kind != "masked" else self._fields(_doubles(part), segment, encoder, old)
        words = np.frombuffer(part["values"], "<i4").astype(np.int64)
        seeds = self.seeds if self._kind == "masked" else ()
        words = masks.masked(words, seeds, bits, self._plan["planId"], segment["index"])
        return {"values": pack(words, bits)}

    def of_sum(self, runs: exact_sums.Runs, segment: Fields, header: bytes = b"") -> Fields:
        """The fields of a segment with a site's integers for an exact sum."""
        seeds = self.seeds if self._kind == "masked" else ()
        values = header + exact_sums.payload(runs, seeds, self._plan["planId"], segment["index"])
        return {"valueCode": (HIDDEN, {}), "values": values}

    def _noised(self, x: Doubles) -> Doubles:
        """Values are cut towards 0 first, which keeps them within the clip."""
        deviation = self._noise["multiplier"] * self._noise["clip"] / math.sqrt(self._noise["honest"])
        step = 2.0**(math.frexp(deviation)[1] - 1 - NOISE_BITS)
        units: Doubles = np.trunc(x / step) + np.rint(deviation / step * KeyStream().gaussians(len(x)))
        return units * step

    def _fields(self, x: Doubles, segment: Fields, encoder: UpdateEncoder, old: Mapping[int, Sliced]
                ) -> Fields:
        if self._kind not in ("masked", "encrypted"):
            return {"values": x.astype("<f4").tobytes()}
        hide = self._masked if self._kind == "masked" else self._encrypted
        return {"valueCode": (HIDDEN, {}), "values": hide(x, segment, encoder, old[segment["block"]])}

    def _masked(self, x: Doubles, segment: Fields, encoder: UpdateEncoder, block: Sliced) -> bytes:
        plan, bits = self._plan, self._asked["bits"]
        if is_wide(plan, segment):
            return MaskedBuffers(plan, encoder.manifest, segment).encode(
                x.astype(np.float32), saturated(block[place(segment)]), self._weight, self.seeds)
        if masked_parameters.is_asked(plan, segment):
            return self._wide(x, segment, encoder)
        numbers = single_words.for_masking(plan, encoder, segment, x, self._weight)
        self._rounding.add(x, segment, encoder.manifest)
        return pack(masks.masked(numbers, self.seeds, bits, plan["planId"], segment["index"]), bits)

    def _wide(self, x: masked_parameters.Changes, segment: Fields, encoder: UpdateEncoder) -> bytes:
        encoding = ring_words.encoding_of(self._plan, segment)
        single_words.require_range(encoder, segment, x, encoding.max_exponent)
        self._rounding.add(x, segment, encoder.manifest)
        payload = encoding.encode(x, self._weight, self._dither_key, self.seeds)
        if encoding.clamped and not self.clipped:
            self.clipped = (f"{CLIPPED_AT_SITE}: changes of the tensor "
                            f"'{tensor_at(encoder.manifest, segment, int(np.abs(x).argmax()))}' have outgrown "
                            "the range of protection.words: scaled, which follows them in the next round")
        return payload

    def _masked_sparse(self, sparse: SparseUpdate, x: Doubles, segment: Fields, encoder: UpdateEncoder,
                       received: Sliced) -> Fields:
        plan, bits = self._plan, self._asked["bits"]
        index, words = sparse.encode(segment, x.astype(np.float32), received, lambda sent: (
            single_words.for_masking(plan, encoder, segment, sent, self._weight)))
        return {**index, "valueCode": (HIDDEN, {}),
                "values": pack(masks.masked(words, self.seeds, bits, plan["planId"], segment["index"]), bits)}

    def _encrypted(self, x: Doubles, segment: Fields, encoder: UpdateEncoder, block: Sliced) -> bytes:
        assert self._topics.model_key.secret
        received = saturated(block[place(segment)])
        self._rounding.add(x, segment, encoder.manifest)
        wide = EncryptedBuffers.of(encoder.manifest, segment)
        return self._topics.model_key.secret.encrypt(
            wide.encode(x.astype(np.float32), received, self._weight) if wide
            else single_words.for_encryption(self._plan, encoder.manifest, segment, x, received, self._weight))

    def sealed(self, record: bytes) -> bytes:
        """A part as it lies on the topic."""
        if not self.overhead:
            return record
        sealed = seal(bytes.fromhex(self._asked["jobKey"]), self._topics.federation, record)
        return self._topics.records.encode("Envelope", {"sealed": sealed, **self._ticket})
