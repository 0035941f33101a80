# SPDX-License-Identifier: Apache-2.0
"""Keeps two sums for the same model, with and without a site, from differing by that site's update."""

from __future__ import annotations

import os

lazy import numpy as np

from anabranch._protocol.wire.features import PREFIX
lazy from anabranch._protocol.codec.ranges import saturated
lazy from anabranch._protocol.codec.values import Floats
lazy from anabranch._protocol.privacy.keys import KEY_BYTES, KeyStream, derive

METRIC = PREFIX + "shortened"


class Shortening:
    """Multiplies each change of one update by its own secret factor between 0 and 1.

    A result lies between the received and the trained value, so ranges and clipping norms still hold, and a
    variance stays positive.
    """

    def __init__(self) -> None:
        self._secret = os.urandom(KEY_BYTES)

    def __call__(self, segment: int, values: Floats, origin: Floats | None) -> Floats:
        """origin: the values before training, unless `values` are changes"""
        factors = KeyStream(derive(self._secret, "shorten", segment)).take(len(values), "<u4") * 2.0**-32
        if origin is None:
            return np.asarray(factors * values, np.float32)
        start = saturated(origin).astype(np.float64)
        moved = start + factors * (saturated(values) - start)
        return np.asarray(np.where(values == origin, values, moved), np.float32)
