# SPDX-License-Identifier: Apache-2.0
"""A round's compression without a broker or a job, which makes many seeds affordable.

It uses the sites' encoders and the auditor's sums, with hidden row counts. Masks are left out, because they
change no bit. It never damps the residual of the downlink, as the job does unless the upload is shared.
"""

from __future__ import annotations

import importlib
import math
import sys
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from shared_low_rank import ROOT

from anabranch._protocol.codec import _bounded_error, values
from anabranch._protocol.codec._shared_low_rank import GRID_NAME, rank_of
from anabranch._protocol.codec.values import Floats

sys.path.insert(0, str(ROOT / "python/tests"))
GridRounds = importlib.import_module("grid_rounds").GridRounds


class OfflineCodec:
    """settings: with `encoding.preset` and `downlink.preset`, which is not implied here"""

    def __init__(self, shapes: Sequence[Sequence[int]], weights: list[int], settings: Mapping[str, str],
                 seed: int) -> None:
        self._uplink = settings.get("encoding.preset", "")
        self._downlink = settings.get("downlink.preset", "none")
        self._grid = GridRounds(shapes, rank_of(self._uplink) or 0, hides_counts=True)
        self._grid.number = 1000 * seed
        self._weights, self._residuals = weights, dict[Any, Floats]()
        self._bits: dict[str, list[float]] = {"bits": [], "down": []}
        tensors = {each["name"]: each for each in self._grid.manifest["blocks"][0]["tensors"]}
        self._places = np.concatenate([tensors[f"t{number}"]["offset"] + np.arange(math.prod(shape))
                                       for number, shape in enumerate(shapes)])

    def step(self, changes: list[Floats]) -> Floats:
        """Returns the change that the job publishes. All vectors have the tensors in their given order."""
        placed = np.empty((len(changes), self._grid.length), np.float32)
        placed[:, self._places] = changes
        if self._uplink == GRID_NAME or rank_of(self._uplink):
            mean = self._grid.play(placed, dict(enumerate(self._weights)))
            self._bits["bits"].append(self._grid.bits)
        else:
            sent = [self._send(change, self._uplink, site, "bits") for site, change in enumerate(placed)]
            mean = np.average(sent, 0, self._weights)
        return self._send(mean.astype(np.float32), self._downlink, "job", "down")[self._places]

    def bits(self) -> dict[str, float]:
        """Per value and round, in each direction."""
        return {direction: float(np.mean(bits)) for direction, bits in self._bits.items() if bits}

    def _send(self, change: Floats, preset: str, sender: object, direction: str) -> Floats:
        error, manifest = _bounded_error.error_of({"preset": preset}), self._grid.manifest
        owed = change + self._residuals.get(sender, 0)
        sent, size = owed.copy(), 0
        for segment in manifest["segments"]:
            part = sent[segment["offset"]:segment["offset"] + segment["length"]]
            if error:
                shapes = _bounded_error.shapes(manifest, segment)
                content, part[:] = _bounded_error.encode(part, shapes, error)
                size += len(content)
            elif preset == "dense-i16":
                part[:] = values.meaning(*values.affine(part, 16, "SYMMETRIC", False, 0))
                size += 2 * len(part)
            else:
                size += part.nbytes
        if error or sender == "job":
            self._residuals[sender] = owed - sent
        self._bits[direction].append(8 * size / len(sent))
        return sent
