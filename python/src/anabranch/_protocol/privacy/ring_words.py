# SPDX-License-Identifier: Apache-2.0
"""Large parameter segments under masks between sites. See "Ring words" in docs/protocol.md.

No unmasking server interpolates these masks, so the modulus is a power of two, and masks are added in the
processor's own arithmetic. A payload has one wide word for each value, or one scaled word of 16 bits.
"""

from __future__ import annotations

import base64
import functools
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from anabranch._protocol.privacy import masks
from anabranch._protocol.privacy.hidden import pack, unpack
from anabranch._protocol.privacy.keys import KeyStream, derive
from anabranch._protocol.privacy.masked_parameters import (
    RUN,
    SMALL_SEGMENT,
    Changes,
    Doubles,
    MaskedParameters,
)
from anabranch._protocol.privacy.masked_parameters import is_asked as has_wide_parameters
from anabranch._protocol.privacy.masked_parameters import value_bits as wide_bits
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch.errors import SitOut

WORDS, STEPS = PREFIX + "ring-words", PREFIX + "ring-steps"
WIDE_BITS = 54
SCALED_BITS, SCALED_MAX = 16, 2**15 - 1
TRAILER = 5  # wide words after the scaled ones: 0, 1, the step, the peak and the number of clamped values
Words = npt.NDArray[np.signedinteger]


def is_asked(plan: Fields, segment: Fields) -> bool:
    return (has_wide_parameters(plan, segment) and segment["length"] > SMALL_SEGMENT
            and WORDS in plan["training"]["extra"])


def is_scaled(plan: Fields) -> bool:
    return bool(plan["training"]["extra"].get(WORDS) == "scaled")


def value_bits(plan: Fields, segment: Fields) -> int:
    """The bits of a parameter, if the plan has steps for all large segments or for none."""
    has_steps = is_scaled(plan) and plan["training"]["extra"].get(STEPS, "").strip("A=")
    return SCALED_BITS if has_steps and is_asked(plan, segment) else wide_bits(segment)


def encoding_of(plan: Fields, segment: Fields) -> MaskedParameters:
    """Returns the encoding of a parameter segment in a masked round without a stated range."""
    if not is_asked(plan, segment):
        return MaskedParameters(plan, segment)
    extra = plan["training"]["extra"]
    if extra[WORDS] not in ("wide", "scaled") or plan["protection"]["openers"]:
        raise SitOut(f"the plan has an unknown {WORDS}: upgrade this program")
    codes = _step_codes(extra.get(STEPS, "")) if is_scaled(plan) else b""
    code = codes[segment["index"]] if segment["index"] < len(codes) else 0
    return ScaledRing(plan, segment, (4 + code % 4) << code // 4 >> 2) if code else WideRing(plan, segment)


@functools.lru_cache(maxsize=1)
def _step_codes(text: str) -> bytes:
    try:
        return base64.b64decode(text, validate=True)
    except ValueError:
        raise SitOut(f"the plan's {STEPS} is malformed") from None


def _mask(runs: Iterable[Words], seeds: Sequence[bytes], label: str, plan_id: int, segment: int
          ) -> Iterable[Words]:
    """Masks consecutive runs in place, each while it is in the processor's cache."""
    streams = [(KeyStream(derive(seed, label, plan_id, segment)),
                np.subtract if isinstance(seed, masks._Subtracted) else np.add) for seed in seeds]
    buffer = np.empty(8 * RUN, np.uint8)
    for run in runs:
        drawn = buffer[:run.nbytes].view(run.dtype)
        for stream, operation in streams:
            stream.fill(drawn)
            operation(run, drawn, out=run)
        yield run


def _runs_of(words: Words) -> list[Words]:
    return [words[at:at + RUN] for at in range(0, len(words), RUN)]


def _signed(total: Any, bits: int) -> npt.NDArray[np.int64]:
    return np.asarray(total << 64 - bits >> 64 - bits, np.int64)


class WideRing(MaskedParameters):
    """The integers of the wide encoding modulo 2^54, so both schemes have the same result and size."""

    def encode(self, changes: Changes, weight: int, key: bytes, seeds: Sequence[bytes]) -> bytes:
        def runs() -> Iterable[Words]:
            for units in self._units(changes, weight, key):
                run = np.zeros(len(units) + (len(units) < RUN), "<i8")  # a last 0 shows a wrong mask
                run[:len(units)] = units
                yield run
            if len(changes) % RUN == 0:
                yield np.zeros(1, "<i8")

        return self._masked(runs(), seeds, self._plan_id)

    def _masked(self, runs: Iterable[Words], seeds: Sequence[bytes], plan_id: int) -> bytes:
        return b"".join(pack(run, WIDE_BITS) for run in _mask(runs, seeds, "ring", plan_id, self._index))

    def with_masks(self, payload: bytes, count: int, seeds: Sequence[bytes], plan_id: int) -> bytes:
        return self._masked(_runs_of(unpack(payload, count + 1, WIDE_BITS)), seeds, plan_id)

    def _total(self, updates: Sequence[bytes], answers: object, count: int) -> Doubles:
        return _signed(sum(unpack(each, count, WIDE_BITS) for each in updates), WIDE_BITS).astype(np.float64)


class ScaledRing(MaskedParameters):
    """16-bit multiples of a step that the job has derived from the previous round."""

    def __init__(self, plan: Fields, segment: Fields, step: int) -> None:
        """step: in the units of the wide encoding"""
        super().__init__(plan, segment)
        self._step, self._sites = step, len(plan["cohort"])

    def step(self, weight: int) -> float:
        return 0.0  # stochastic rounding keeps the mean

    def payload_bytes(self, count: int) -> int:
        return 2 * count + (TRAILER * WIDE_BITS + 7) // 8

    def encode(self, changes: Changes, weight: int, key: bytes, seeds: Sequence[bytes]) -> bytes:
        dither = KeyStream(derive(key, "rounding", self._index))
        factor = weight / self._total_weight * self._scale
        largest = max(float(changes.max(initial=0)), -float(changes.min(initial=0))) * factor
        # The dither keeps the low digits of the sum from showing a site's own peak.
        peak = int(largest * (1 + int(dither.take(1, "<u4")[0]) * 2.0**-42))
        # The sum cannot wrap around. A limit that followed the weight would show row counts when it is hit.
        limit = SCALED_MAX // self._sites
        words = np.empty(len(changes), "<i2")
        for at in range(0, len(changes), RUN):
            # In units of 2^-16 steps, rounding at random is adding 16 random bits and dropping them.
            units = np.multiply(changes[at:at + RUN], factor / self._step * 2**16, dtype=np.float64)
            if largest / self._step >= limit:
                self.clamped += int(np.count_nonzero(np.abs(units) > limit << 16))
                units.clip(-limit << 16, limit << 16, out=units)
            fine = units.astype(np.int32)
            fine += dither.take(len(fine), "<u2")
            np.right_shift(fine, 16, out=words[at:at + RUN], casting="unsafe")
        trailer = np.array([0, 1, self._step % 2**WIDE_BITS, peak, self.clamped], "<i8")
        return self._masked(words, trailer, seeds, self._plan_id)

    def _masked(self, words: Words, trailer: Words, seeds: Sequence[bytes], plan_id: int) -> bytes:
        runs = (words[at:at + 4 * RUN] for at in range(0, len(words), 4 * RUN))
        trailer, = _mask([trailer], seeds, "ring", plan_id, self._index)
        return b"".join([*(run.data for run in _mask(runs, seeds, "scaled", plan_id, self._index)),
                         pack(trailer, WIDE_BITS)])

    def with_masks(self, payload: bytes, count: int, seeds: Sequence[bytes], plan_id: int) -> bytes:
        return self._masked(np.frombuffer(payload, "<i2", count).copy(),
                            unpack(payload[2 * count:], TRAILER, WIDE_BITS), seeds, plan_id)

    def _total(self, updates: Sequence[bytes], answers: object, count: int) -> Doubles:
        total = sum(np.frombuffer(each, "<i2", count).astype(np.int64) for each in updates)
        return _signed(total, SCALED_BITS) * float(self._step)
