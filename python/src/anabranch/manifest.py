# SPDX-License-Identifier: Apache-2.0
"""Where a model's tensors lie in the federation's vectors."""
from __future__ import annotations

import fnmatch
import math
from typing import Collection, Iterator, Mapping

import numpy as np

from anabranch.errors import AnabranchError
from anabranch.model import FLOATS, Array, Arrays, Model
from anabranch.records import Fields
from anabranch.spans import blocks_of
from anabranch.topics import Vector

LONGEST = 131_072  # elements of a segment
ROLES = "PARAMETER", "BUFFER"


def manifest_of(model: Model, local: Collection[str], ring: int, divided: bool = False) -> Fields:
    """A manifest of one block, as ./anabranch model init --from makes it of the same tensors.

    What is not floating point, such as counters of batches, stays with the clients.
    local: names of more tensors that do; * stands for any characters
    ring: versions that stay on the model topic
    divided: whether the module's children are blocks of their own instead
    """
    arrays, types, buffers = model.read(), model.types(), model.buffers()
    aliases = {name: [alias for alias, first in model.aliases().items() if first == name] for name in arrays}
    for pattern in local:
        if not any(fnmatch.fnmatchcase(name, pattern) for name in arrays):
            raise AnabranchError(f"no tensor is called {pattern!r}, the model has {some(arrays)}")
    roles = {name: "LOCAL" if types[name] not in FLOATS or any(fnmatch.fnmatchcase(name, p) for p in local)
             else "BUFFER" if name in buffers else "PARAMETER" for name in arrays}
    travelling = [name for name in arrays if roles[name] != "LOCAL"]
    if not travelling:
        raise AnabranchError("the model has no tensor that could be trained together")

    def tensor(name: str, offset: int) -> Fields:
        return {"name": name, "shape": list(arrays[name].shape), "role": roles[name], "offset": offset,
                "dtype": FLOATS.get(types[name], ""), "aliases": aliases[name]}

    blocks: list[Fields] = []
    segments: list[Fields] = []
    for block, names in (blocks_of(travelling) if divided else {"model": travelling}).items():
        tensors: list[Fields] = []
        end = 0
        for role in ROLES:
            placed = []
            for name in (name for name in names if roles[name] == role):
                placed.append(tensor(name, end))
                end += arrays[name].size
            for begin, length in cuts(placed):
                segments.append({"index": len(segments), "block": len(blocks), "role": role, "offset": begin,
                                 "length": length})
            tensors += placed
        blocks.append({"index": len(blocks), "name": block, "tensors": tensors})
    blocks[-1]["tensors"] += [tensor(name, -1) for name in arrays if roles[name] == "LOCAL"]
    return {"architecture": type(model.module).__name__, "settings": {}, "ring": ring, "stages": [],
            "spans": [], "blocks": blocks, "segments": segments, "encryption": None}


def cuts(tensors: list[Fields]) -> Iterator[tuple[int, int]]:
    """Offset and length of the segments for tensors that lie one behind the other.

    They share one while they fit; a longer one is cut between rows, if a row is not too long.
    """
    if not tensors:
        return
    start = end = tensors[0]["offset"]
    for tensor in tensors:
        size = math.prod(tensor["shape"])
        if end > start and size > LONGEST - (end - start):
            yield start, end - start
            start = end
        row = size // tensor["shape"][0] if tensor["shape"] else 1
        most = LONGEST if row > LONGEST else LONGEST // row * row
        left = size
        while left > LONGEST:
            yield start, most
            start, left = start + most, left - most
        end = start + left if size > LONGEST else end + size
    yield start, end - start


class Layout:
    """Which tensors of a user's model lie where in a federation's blocks."""

    def __init__(self, manifest: Fields, model: Model, federation: str) -> None:
        """AnabranchError if the model is not the federation's."""
        here = {name: array.shape for name, array in model.read().items()}
        types, aliases = model.types(), model.aliases()
        self.block: dict[str, int] = {}  # of each tensor that travels
        self._place: dict[str, slice] = {}
        self._shape: dict[str, tuple[int, ...]] = {}
        for block in manifest["blocks"]:
            for tensor in block["tensors"]:
                name, shape = tensor["name"], tuple(tensor["shape"])
                name = aliases.get(name, name)  # others may have met a shared tensor elsewhere first
                if tensor["role"] == "LOCAL":
                    here.pop(name, None)
                    continue
                found = here.pop(name, None)
                if found != shape:
                    raise AnabranchError(other(name, found, shape, federation, here))
                self.block[name], self._shape[name] = block["index"], shape
                self._place[name] = slice(tensor["offset"], tensor["offset"] + math.prod(shape))
        strangers = [name for name in here if types[name] in FLOATS]
        if strangers:
            raise AnabranchError(f"the model has tensors that the federation '{federation}' does not have: "
                                 f"{some(strangers)}. Build it as the federation's operator did")

    def arrays(self, vectors: Mapping[int, Vector]) -> dict[str, Array]:
        """The tensors in the flat vectors of some blocks, by name."""
        return {name: vectors[block][self._place[name]].reshape(self._shape[name])
                for name, block in self.block.items() if block in vectors}

    def vectors(self, arrays: Arrays, blocks: Collection[int]) -> dict[int, Vector]:
        """The flat vectors of blocks; tensors that are not there are 0."""
        found: dict[int, Vector] = {}
        for block in blocks:
            places = {name: self._place[name] for name, of in self.block.items() if of == block}
            found[block] = np.zeros(max(place.stop for place in places.values()), np.float32)
            for name, place in places.items():
                if name in arrays:
                    found[block][place] = arrays[name].ravel()
        return found


def other(name: str, found: tuple[int, ...] | None, expected: tuple[int, ...], federation: str,
          here: Collection[str]) -> str:
    """Says how a tensor differs."""
    if found is None:
        return (f"the federation '{federation}' has a tensor '{name}' of shape {expected}, the model that is "
                f"here has none; it has {some(here)}. Build it as the federation's operator did")
    return (f"tensor '{name}' has the shape {found}, the federation '{federation}' expects {expected}: build "
            "the model as the federation's operator did")


def some(names: Collection[str]) -> str:
    """Names for people: a model may have thousands."""
    first = ", ".join(list(names)[:8])
    return first if len(names) <= 8 else f"{first} and {len(names) - 8} more"
