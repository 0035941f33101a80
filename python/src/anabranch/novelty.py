# SPDX-License-Identifier: Apache-2.0
"""Computes the same update as `innovation.innovation`, in two passes over the segments."""
from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

import numpy as np

from anabranch.codec import UpdateEncoder, place
from anabranch.codec.values import Floats
from anabranch.innovation import STEPS, Expected
from anabranch.records import Fields
from anabranch.vectors import Sliced


class Novelty:
    """The difference between a site's changes and those that the job expects.

    Attributes:
        metrics: What the job needs to adapt its threshold and decay.
        decayed: The steps by which expectations have shrunk up to this plan.
        is_sent: Whether the difference reaches the plan's threshold.
    """

    def __init__(self, plan: Fields, segments: Iterable[Fields], old: Mapping[int, Sliced],
                 new: Mapping[int, Sliced], expected: Expected) -> None:
        """Measures the difference. old, new: The trained blocks before and after training."""
        extra = plan["training"]["extra"]
        self._old, self._new, self._expected = old, new, expected.vectors
        self.decayed = int(extra["innovation.decayed"])
        steps = self.decayed - expected.decayed  # negative if the job was reset and expects nothing
        self._decay = np.float32(0 if steps < 0 else 2.0 ** (-steps / STEPS))
        squares, product, square = 0.0, 0.0, 0.0
        for segment in segments:
            if segment["role"] != "BUFFER":
                change, before = self._change(segment), self._before(segment)
                if expected.sent:
                    product += float(np.dot(change.astype(np.float64), before))
                    square += float(np.dot(before.astype(np.float64), before))
                squares += float(np.sum((change - (before * self._decay).astype(np.float64))**2))
        self.metrics = {"innovation": math.sqrt(squares), "innovationProduct": product,
                        "innovationSquare": square}
        self.is_sent = not math.sqrt(squares) < float(extra["innovation.threshold"])

    def encode_one(self, encoder: UpdateEncoder, segment: Fields) -> tuple[Fields, Floats | None]:
        """Returns an encoded segment and what the job will expect of it. Buffers have no expectation."""
        if segment["role"] == "BUFFER":
            return encoder.silence_one(segment, self._new), None
        carried = self._before(segment) * self._decay
        if not self.is_sent or encoder.method and encoder.method.is_silent(segment):
            return encoder.silence_one(segment, self._new), carried
        coded, left_out = encoder.encode_one(segment, self._old, self._new, {segment["index"]: -carried},
                                             feedback=True)
        assert left_out is not None
        change = self._change(segment)
        return coded, (encoder.method.values(segment, change) if encoder.method else change) - left_out

    def _change(self, segment: Fields) -> Floats:
        return self._new[segment["block"]][place(segment)] - self._old[segment["block"]][place(segment)]

    def _before(self, segment: Fields) -> Floats:
        before = self._expected.get(segment["index"])
        return np.zeros(segment["length"], np.float32) if before is None else before
