# SPDX-License-Identifier: Apache-2.0
"""What is sent for a value: the value codes of docs/protocol.md.

A code is a branch of the schema's union as fastavro has it, its name with its fields, such as
(AFFINE, {"bits": 1, "lo": -0.5, "step": 1.0}). Its *words* are what stands for each value: floats or
their upper halves, or the numbers of affine codes.
"""
from __future__ import annotations

from typing import Any

import numpy as np
import numpy.typing as npt

from anabranch._protocol.codec import _packed
from anabranch._protocol.codec.indices import Code, bytes_for
from anabranch._protocol.codec.refusal import Refused, require
from anabranch._protocol.codec.splitmix import draw, draws

Floats = npt.NDArray[np.float32]
Words = npt.NDArray[Any]

F32, F16, BF16, AFFINE = ("anabranch.protocol." + name for name in ("F32", "F16", "BF16", "Affine"))
WORDS = {F32: "<f4", F16: "<u2", BF16: "<u2"}

# Rounding draws from a seed of its own: the first draw that no subset of a segment takes.
ROUNDING_DRAW = 131_072
FRACTION_BITS = 46

# Of float16.
LEAST_NORMAL = np.float32(2.0**-14)


def quantize(values: Floats, asked: dict[str, Any], seed: int) -> tuple[Code, Words]:
    """The value code that a plan asks for, and the word of each value.

    values: all finite
    seed: of stochastic rounding
    """
    if asked.get("grid"):
        return on_grid(values, *asked["grid"])
    if asked["value"] == "F32":
        return (F32, {}), values
    if asked["value"] == "F16":
        return (F16, {}), halves(values)
    if asked["value"] == "BF16":
        words = values.view(np.uint32)
        rounded = (words & 0x7fffffff) + (words >> 16 & 1) + 0x7fff >> 16
        return (BF16, {}), (words >> 16 & 0x8000 | np.minimum(rounded, 0x7f7f)).astype("<u2")
    return affine(values, asked["bits"], asked["fit"], asked["rounding"] == "STOCHASTIC", seed)


def on_grid(values: Floats, bits: int, lo: float, step: float) -> tuple[Code, Words]:
    """The nearest codes on a grid that a client method has chosen. Values outside it get the outermost."""
    most = 2**bits - 1
    span = float(np.float32(lo) + np.float32(most) * np.float32(step)) - lo
    exact = (values.astype(np.float64) - lo) * (most / span if span > 0 else 0.0) + 0.5
    return (AFFINE, {"bits": bits, "lo": lo, "step": step}), np.clip(exact, 0, most).astype(np.int32)


def halves(values: Floats) -> Words:
    """The bits of the nearest float16, of two the even, none beyond ±65504.

    NumPy's own conversion takes many times as long where numbers are below 2^-14, as updates are.
    """
    magnitudes = np.minimum(np.abs(values), np.float32(65504))
    # Up to 2^-14, whose word is 1024, words are multiples of 2^-24, as the floats from 0.5 to 1.
    words = (np.minimum(magnitudes, LEAST_NORMAL) + np.float32(0.5)).view(np.uint32)
    bits = np.maximum(magnitudes, LEAST_NORMAL).view(np.uint32)
    words += bits + (bits >> 13 & 1) + 0xfff >> 13
    words -= 0x3f000000 + (112 << 10) + 1024
    words |= values.view(np.uint32) >> 16 & 0x8000
    return words.astype("<u2")


@np.errstate(over="ignore", invalid="ignore")
def affine(
        values: Floats, bits: int, fit: str, stochastic: bool, seed: int) -> tuple[Code, Words]:
    """Affine codes on the grid that fits the values, each at most half a step from its value."""
    # The code `base` stands for the value `origin`, the greatest that is used is `most`.
    lo = step = np.float32(0)
    origin, base, most = 0.0, 0, 2**bits - 1
    if bits == 0 and len(values):
        lo = np.float32(total(values) / len(values))
    elif fit == "MEAN_MAGNITUDE" and len(values):
        mean = np.float32(total(np.abs(values)) / len(values))
        lo, step = np.float32(0) - mean, mean + mean
    elif fit == "SYMMETRIC" and len(values):
        base, most = most // 2, most // 2 * 2
        step = step_within(np.float32(0), np.abs(values).max(), base)
        lo = np.float32(0) - np.float32(base) * step
    elif len(values):
        lo = values.min() + np.float32(0)  # of a negative 0 the positive one
        step = step_within(lo, values.max(), most)
        origin = float(lo)
    highest = lo + np.float32(2**bits - 1) * step
    if not np.isfinite(highest):
        raise ValueError(f"values up to {np.abs(values).max()} are too far apart for affine codes; "
                         "lower the learning rate")
    code = AFFINE, {"bits": bits, "lo": float(lo), "step": float(step)}
    if bits == 0:
        return code, np.zeros(len(values), np.uint8)
    if fit == "MEAN_MAGNITUDE":
        return code, values >= 0  # a sign, which no rounding turns
    span = float(lo + np.float32(most) * step) - float(lo)
    per_unit = most / span if span else 0.0
    exact = values.astype(np.float64)
    exact -= origin
    if stochastic:
        # Codes with a fraction of 46 bits, of which a draw is taken: what is left is rounded up, and
        # so is the code where the draw is below its fraction.
        exact *= per_unit * 2.0**FRACTION_BITS
        whole = exact.astype(np.int64)
        dice = draws(draw(seed, ROUNDING_DRAW), len(values))
        dice >>= np.uint64(64 - FRACTION_BITS)
        whole -= dice.view(np.int64)
        whole += (base + 1 << FRACTION_BITS) - 1
        whole >>= FRACTION_BITS
        words = whole.astype(np.int32)
    else:
        exact *= per_unit
        exact += base + 0.5
        words = exact.astype(np.int32)
    return code, np.clip(words, 0, most, out=words)


def step_within(lo: np.float32, greatest: np.float32, steps: int) -> np.float32:
    """The widest step with which so many lead from lo to the greatest value and not beyond."""
    step = np.float32((float(greatest) - float(lo)) / steps)
    while greatest < lo + np.float32(steps) * step < np.inf:
        step = np.nextafter(step, np.float32(-1))
    return step


def total(values: Floats) -> float:
    """The sum in float64, from the first to the last: another order may round otherwise."""
    return float(np.cumsum(values, dtype=np.float64)[-1]) + 0.0


def meaning(value: Code, words: Words) -> Floats:
    """What words stand for."""
    name, fields = value
    if name == BF16:
        return (words.astype(np.uint32) << 16).view(np.float32)
    if name == F16:
        return words.view(np.float16).astype(np.float32)
    floats = words.astype(np.float32, copy=False)
    if name == AFFINE:
        floats = floats * np.float32(fields["step"])
        floats += np.float32(fields["lo"])
    return floats


def encode_values(value: Code, words: Words) -> bytes:
    name, fields = value
    return pack(words, fields["bits"]) if name == AFFINE else np.asarray(words, WORDS[name]).tobytes()


def decode_values(value: Code, data: bytes, count: int, most: int = 128) -> Floats:
    """The values; Refused unless the bytes are those of so many, of which none is beyond ±2^most."""
    name, fields = value
    if name == AFFINE:
        words = unpack_affine(fields, data, count)
    elif name == F32 and _packed.is_packed(data, count):
        words = _packed.unpack(data, count)
    else:
        dtype = np.dtype(WORDS[name])
        require(len(data) == count * dtype.itemsize, "LENGTH", f"{len(data)} bytes of {count} values")
        words = np.frombuffer(data, dtype)
    values = meaning(value, words)
    far = ~(np.abs(values) <= min(2.0**most, float(np.finfo(np.float32).max)))
    if far.any():
        raise Refused("MAGNITUDE", f"value {np.argmax(far)} is {values[far][0]}, beyond 2^{most}")
    return values


def unpack_affine(fields: dict[str, Any], data: bytes, count: int) -> Words:
    bits, lo, step = fields["bits"], np.float32(fields["lo"]), np.float32(fields["step"])
    require(0 <= bits <= 16, "PARAMETER", f"affine: {bits} bits, expected 0 to 16")
    with np.errstate(all="ignore"):
        sound = step >= 0 and np.isfinite([lo, step, lo + np.float32(2**bits - 1) * step]).all()
    require(bool(sound), "PARAMETER", f"affine: no finite grid from {lo} in steps of {step}")
    size = bytes_for(count * bits)
    require(len(data) == size, "LENGTH", f"affine: {len(data)} bytes, expected {size}")
    used = count * bits % 8
    require(not used or not data[-1] >> used, "PADDING", "affine: padding bits are not all zeros")
    return unpack(data, bits, count)


def pack(words: Words, bits: int) -> bytes:
    """Numbers of so many bits, the lowest first."""
    if bits == 16:
        return words.astype("<u2").tobytes()
    size = bytes_for(len(words) * bits)
    if bits in (1, 2, 4, 8):
        packed: Words = np.zeros(size * 8 // bits, np.uint8)
        packed[:len(words)] = words
        while bits < 8:
            packed = packed[::2] | packed[1::2] << bits
            bits *= 2
        return packed.tobytes()
    width = 8 if bits < 8 else 16
    each = np.unpackbits(words.astype(f"<u{width // 8}").view(np.uint8), bitorder="little")
    return np.packbits(each.reshape(-1, width)[:, :bits], bitorder="little").tobytes()


def unpack(data: bytes, bits: int, count: int) -> Words:
    """The way back."""
    if bits in (8, 16):
        return np.frombuffer(data, f"<u{bits // 8}", count).astype("<u2")
    each = np.zeros((count, 16), np.uint8)
    stream = np.unpackbits(np.frombuffer(data, np.uint8), count=count * bits, bitorder="little")
    each[:, :bits] = stream.reshape(count, bits)
    return np.packbits(each, axis=1, bitorder="little").view("<u2").ravel()
