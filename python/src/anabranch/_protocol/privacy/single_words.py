# SPDX-License-Identifier: Apache-2.0
"""Quantizes a segment to one integer per value, before it is masked or encrypted.

Masked rounds use this encoding where they have no wide one.
"""
from __future__ import annotations

import math

import numpy as np
import numpy.typing as npt

from anabranch._protocol.codec import PLAIN, UpdateEncoder, draws
from anabranch._protocol.codec.splitmix import subset
from anabranch._protocol.codec.values import Floats
from anabranch._protocol.privacy import masked_parameters, masks, ring_words
from anabranch._protocol.privacy.hidden import Numbers
from anabranch._protocol.privacy.model_key import VALUE_BITS, unit
from anabranch._protocol.privacy.ranges import BUFFERS, PARAMETERS, OutOfRange, recreate_with, tensor_at
from anabranch._protocol.wire.records import Fields

FINE = 1 << 10  # with fewer integers on each side of zero, rounding is stochastic so that it is unbiased
TOLERATED_ERROR = 0.5  # of an update's norm
NEGLIGIBLE_ERROR = 0.01  # of a segment's norm; if the step rules out more, the error is not measured
Doubles = npt.NDArray[np.float64]


class RoundingLoss:
    """Measures the error of rounding one update's parameters.

    The unit follows from the cohort's size and its largest weight, so it can exceed all changes of a small
    site. Only the site can tell. To limit repetition and cost, it checks rounds 1, 2, 4, 8 and so on.
    """

    def __init__(self, plan: Fields, weight: int) -> None:
        self._plan, self._weight = plan, weight
        self._squares = self._errors = 0.0

    def add(self, x: masked_parameters.Changes, segment: Fields, manifest: Fields) -> None:
        plan, asked, noise = self._plan, self._plan["protection"], self._plan["training"]["noise"]
        if segment["role"] == "BUFFER" or plan["round"].bit_count() != 1:
            return
        truncates = False
        if asked["kind"] == "ENCRYPTED":
            step = unit(manifest) * asked["totalWeight"] / self._weight
        elif masked_parameters.is_asked(plan, segment):
            step = ring_words.encoding_of(plan, segment).step(self._weight)
            if not step:
                return
        else:
            truncates = bool(noise and noise["by"] == "JOB")
            if not truncates and masks.bound(asked["bits"], len(plan["cohort"])) < FINE:
                return  # stochastic rounding keeps the mean
            grid = next(each for each in plan["grids"] if each["block"] == segment["block"])
            step = 2.0**grid["unitExponent"] / self._weight
        squares = float(np.einsum("i,i", x, x, dtype=np.float64))
        self._squares += squares
        if len(x) * step**2 <= NEGLIGIBLE_ERROR**2 * squares:
            return
        x = x.astype(np.float64)
        self._errors += float(np.square(x - step * (np.trunc if truncates else np.rint)(x / step)).sum())

    def warning(self) -> str:
        if not self._errors > TOLERATED_ERROR**2 * self._squares:
            return ""
        remedy = (f"create the encrypted model with a smaller {PARAMETERS}"
                  if self._plan["protection"]["kind"] == "ENCRYPTED"
                  else f"lower {PARAMETERS} or remove protection.bits" if self._plan["protection"]["bits"]
                  else f"set a small {PARAMETERS}")
        return (f"this site's changes are so small for its weight that rounding them for "
                f"{self._plan['protection']['kind'].lower()} sums has an error of "
                f"{math.sqrt(self._errors / self._squares):.0%} of their norm. The operator is not told, and "
                f"can {remedy}")


def for_masking(plan: Fields, encoder: UpdateEncoder, segment: Fields, x: Doubles, weight: int) -> Numbers:
    """Raises OutOfRange if a value is outside the range of the plan's grid."""
    grid = next(each for each in plan["grids"] if each["block"] == segment["block"])
    noise = plan["training"]["noise"]
    if noise and noise["by"] == "JOB":  # noise would not hide a skip, and clamping only shortens the update
        x = np.clip(x, -2.0**grid["maxExponent"], 2.0**grid["maxExponent"])
    require_range(encoder, segment, x, grid["maxExponent"])
    units = math.ldexp(weight, -grid["unitExponent"]) * x
    if noise and noise["by"] == "JOB":  # rounding toward zero keeps the update within the clip
        return units.astype(np.int64)
    if masks.bound(plan["protection"]["bits"], len(plan["cohort"])) >= FINE:
        return np.asarray(np.rint(units, out=units), np.int64)
    uniform = (draws(encoder.seed + segment["index"], len(x)) >> np.uint64(11)) * 2.0**-53
    return np.asarray(np.floor(units + uniform), np.int64)


def require_range(encoder: UpdateEncoder, segment: Fields, x: masked_parameters.Changes, max_exponent: int
                  ) -> None:
    limit = np.float64(2.0**max_exponent)
    if not -limit <= x.min(initial=0) <= x.max(initial=0) <= limit:  # also if a value is NaN
        position = int((np.abs(x) <= limit).argmin())
        raise outside_grid(encoder, segment, position, float(x[position]), max_exponent)


def outside_grid(encoder: UpdateEncoder, segment: Fields, position: int, found: float, limit: int
                 ) -> OutOfRange:
    """Returns the error for the value at a position of a segment's payload."""
    if segment["role"] == "BUFFER":
        return OutOfRange(tensor_at(encoder.manifest, segment, position), "value", found, limit,
                          f"upgrade the job, all sites and all unmasking servers, or raise {BUFFERS}")
    if encoder.code[0] != PLAIN:  # a transform mixes the tensors of a segment
        tensor = f"the segment that starts with {tensor_at(encoder.manifest, segment, 0)}"
    elif encoder.encoding["index"] == "SEEDED":
        elements = subset(encoder.seed_of(segment), encoder.shares[segment["block"]], segment["length"])
        tensor = tensor_at(encoder.manifest, segment, int(elements[position]))
    else:
        tensor = tensor_at(encoder.manifest, segment, position)
    return OutOfRange(tensor, "change", found, limit, f"raise {PARAMETERS}")


def for_encryption(plan: Fields, manifest: Fields, segment: Fields, x: Doubles, received: Floats, weight: int
                   ) -> Numbers:
    """Raises OutOfRange if the update could move the model out of its range.

    The job can only add, so buffers are sent as changes too. If every site's result is within the model's
    range, so is their weighted mean.

    x: changes of parameters, or values of buffers
    """
    buffer, old = segment["role"] == "BUFFER", received.astype(np.float64)
    share, change = weight / plan["protection"]["totalWeight"], x - old if buffer else x
    reached = old + max(1, share) * change
    bound = (2**VALUE_BITS - len(plan["cohort"])) * unit(manifest)  # with a margin for all sites' rounding
    fits = np.abs(reached) <= np.maximum(bound, np.abs(old))
    if not fits.all():
        element = int(fits.argmin())
        raise OutOfRange(tensor_at(manifest, segment, element), "value", float(reached[element]),
                         manifest["encryption"]["maxExponent"],
                         f"create the encrypted model with wide buffers or a larger {PARAMETERS}" if buffer
                         else recreate_with(PARAMETERS))
    factor = share / unit(manifest)
    units = np.rint(factor * change)
    if buffer:  # rounding must not take a variance below zero
        units = np.where((x >= 0) & (old >= 0), np.maximum(units, np.ceil(-factor * old)), units)
    return np.asarray(units, np.int64)
