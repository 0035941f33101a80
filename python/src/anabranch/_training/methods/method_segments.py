# SPDX-License-Identifier: Apache-2.0
"""Connects a client method, which has tensors by name, with the encoder, which has segments."""
from __future__ import annotations

import bisect
from collections.abc import Collection, Iterable, Iterator, Mapping

import numpy as np

from anabranch._protocol.codec import UpdateEncoder, decode_segment
from anabranch._protocol.transport.topics import Vector
from anabranch._protocol.wire.records import Fields
from anabranch._training.methods.method_api import Grid
from anabranch._training.model.model import Array, Arrays
from anabranch._training.model.weights import as_floats


class MethodSegments:
    """What a method has decided about the encoding of one update."""

    def __init__(self, places: Mapping[int, Mapping[str, slice]], values: Arrays, silent: Collection[str],
                 grid: Grid | None) -> None:
        """places: of the round's parameters, by block
        values: to encode instead of the usual ones; may be empty
        """
        self._places = {block: sorted(each.items(), key=lambda item: item[1].start)
                        for block, each in places.items()}
        self._ends = {block: [place.stop for _, place in each] for block, each in self._places.items()}
        self._values = {name: as_floats(array.ravel()) for name, array in values.items()}
        self._silent, self.grid = silent, grid

    @property
    def replaces(self) -> bool:
        """Whether `values` changes anything."""
        return bool(self._values)

    def _overlaps(self, segment: Fields) -> Iterator[tuple[str, slice, slice]]:
        """Each tensor in a segment, with the range that they share: in the tensor, and in the segment."""
        places, begin = self._places.get(segment["block"], []), segment["offset"]
        end = begin + segment["length"]
        for index in range(bisect.bisect_right(self._ends.get(segment["block"], []), begin), len(places)):
            name, place = places[index]
            if place.start >= end:
                break
            first, last = max(begin, place.start), min(end, place.stop)
            yield name, slice(first - place.start, last - place.start), slice(first - begin, last - begin)

    def is_silent(self, segment: Fields) -> bool:
        """Whether no change of this segment is sent."""
        names = [name for name, _, _ in self._overlaps(segment)]
        return bool(names) and all(name in self._silent for name in names)

    def values(self, segment: Fields, values: Vector) -> Vector:
        """What to encode instead of these values."""
        values = values.copy()
        for name, in_tensor, in_segment in self._overlaps(segment):
            if name in self._values:
                values[in_segment] = self._values[name][in_tensor]
        return values

    def release(self) -> None:
        """Frees the values once they are encoded."""
        self._values = {}

    def decode(self, coded: Iterable[Fields], encoder: UpdateEncoder, like: Arrays) -> dict[str, Array]:
        """What the server reads of each tensor."""
        sent = {name: np.zeros(array.shape, np.complex64 if array.dtype.kind == "c" else np.float32)
                for name, array in like.items()}
        segments = {segment["index"]: segment for segment in encoder.segments}
        for part in coded:
            segment = segments[part["segment"]]
            if overlaps := list(self._overlaps(segment)):
                transform = encoder.transform(segment)
                elements, values = decode_segment(part, transform.coefficients)
                coefficients = np.zeros(transform.coefficients)
                coefficients[elements] = values
                read = transform.inverse(coefficients)
                for name, in_tensor, in_segment in overlaps:
                    sent[name].reshape(-1).view(np.float32)[in_tensor] = read[in_segment]
        return sent
