# SPDX-License-Identifier: Apache-2.0
"""Where a model's tensors lie in the federation's vectors."""
from __future__ import annotations

import fnmatch
import math
from typing import Collection, Iterator, Mapping

import numpy as np

from anabranch.errors import AnabranchError
from anabranch.fixed import PREFIX, fixed_settings
from anabranch.model import COMPLEX, FLOATS, Array, Arrays, Model
from anabranch.records import Fields
from anabranch.spans import blocks_of
from anabranch.topics import Vector
from anabranch.wrappers import match_names, unwrap

LONGEST = 131_072  # elements of a segment
ROLES = "PARAMETER", "BUFFER"
AVERAGED = {**FLOATS, **COMPLEX}


def manifest_of(model: Model, local: Collection[str], ring: int, divided: bool = False) -> Fields:
    """A manifest of one block, as ./anabranch model init --from makes it of the same tensors.

    What is not floating point, such as counters of batches, stays with the clients; its initial values
    are published in the settings. A complex tensor gets a last axis for its real and imaginary parts.
    local: names of more tensors that do; * stands for any characters
    ring: versions that stay on the model topic
    divided: whether the module's children are blocks of their own instead
    """
    arrays, types, buffers = model.read(), model.types(), model.buffers()
    aliases = {name: [alias for alias, first in model.aliases().items() if first == name] for name in arrays}
    unwrapped = model.unwrapped_names()
    chosen: set[str] = set()
    for pattern in local:
        matches = {name for name in arrays
                   if fnmatch.fnmatchcase(name, pattern) or fnmatch.fnmatchcase(unwrapped[name], pattern)}
        if not matches:
            raise AnabranchError(f"no tensor is called {pattern!r}, the model has {some(arrays)}")
        chosen |= matches
    roles = {name: "LOCAL" if types[name] not in AVERAGED or name in chosen
             else "BUFFER" if name in buffers else "PARAMETER" for name in arrays}
    settings = fixed_settings({name: array for name, array in arrays.items()
                               if roles[name] == "LOCAL" and name not in chosen})
    shapes = {name: sent_shape(array) for name, array in arrays.items()}
    travelling = [name for name in arrays if roles[name] != "LOCAL"]
    if not travelling:
        raise AnabranchError("the model has no tensor that could be trained together")

    def tensor(name: str, offset: int) -> Fields:
        return {"name": name, "shape": list(shapes[name]), "role": roles[name], "offset": offset,
                "dtype": AVERAGED.get(types[name], ""), "aliases": aliases[name]}

    blocks: list[Fields] = []
    segments: list[Fields] = []
    for block, names in (blocks_of(travelling) if divided else {"model": travelling}).items():
        tensors: list[Fields] = []
        end = 0
        for role in ROLES:
            placed = []
            for name in (name for name in names if roles[name] == role):
                placed.append(tensor(name, end))
                end += math.prod(shapes[name])
            for begin, length in cuts(placed):
                segments.append({"index": len(segments), "block": len(blocks), "role": role, "offset": begin,
                                 "length": length})
            tensors += placed
        blocks.append({"index": len(blocks), "name": block, "tensors": tensors})
    blocks[-1]["tensors"] += [tensor(name, -1) for name in arrays if roles[name] == "LOCAL"]
    return {"architecture": type(unwrap(model.module)).__name__, "settings": settings, "ring": ring,
            "stages": [], "spans": [], "blocks": blocks, "segments": segments, "encryption": None}


def sent_shape(array: Array) -> tuple[int, ...]:
    """The shape of a tensor in a manifest."""
    return (*array.shape, 2) if array.dtype.kind == "c" else array.shape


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
        here = {name: sent_shape(array) for name, array in model.read().items()}
        types, aliases = model.types(), model.aliases()
        self.block: dict[str, int] = {}  # of each tensor that travels
        self.buffers: set[str] = set()  # among those
        self.fixed: dict[str, tuple[str, tuple[int, ...]]] = {}  # setting and shape, see fixed.py
        self.unshared: list[str] = []  # complex tensors that are local only because of their type
        self._complex = {name for name in types if types[name] in COMPLEX}
        self._place: dict[str, slice] = {}
        self._shape: dict[str, tuple[int, ...]] = {}
        own = match_names([tensor["name"] for block in manifest["blocks"] for tensor in block["tensors"]],
                          model.unwrapped_names())
        for block in manifest["blocks"]:
            for tensor in block["tensors"]:
                name, shape = own.get(tensor["name"], tensor["name"]), tuple(tensor["shape"])
                name = aliases.get(name, name)  # others may have met a shared tensor elsewhere first
                if tensor["role"] == "LOCAL":
                    setting = manifest.get("settings", {}).get(PREFIX + tensor["name"])
                    if here.pop(name, None) is not None and setting:
                        self.fixed[name] = setting, shape
                    if name in self._complex and tensor["dtype"] not in FLOATS.values():
                        self.unshared.append(name)
                    continue
                found = here.pop(name, None)
                if found != shape:
                    raise AnabranchError(other(name, found, shape, federation, here))
                self.block[name], self._shape[name] = block["index"], shape
                self._place[name] = slice(tensor["offset"], tensor["offset"] + math.prod(shape))
                if tensor["role"] == "BUFFER":
                    self.buffers.add(name)
        strangers = [name for name in here if types[name] in AVERAGED]
        if strangers:
            raise AnabranchError(f"the model has tensors that the federation '{federation}' does not have: "
                                 f"{some(strangers)}. Build it as the federation's operator did")

    def arrays(self, vectors: Mapping[int, Vector]) -> dict[str, Array]:
        """The tensors in the flat vectors of some blocks, by name."""
        return {name: self._array(name, vectors[block][self._place[name]])
                for name, block in self.block.items() if block in vectors}

    def _array(self, name: str, values: Vector) -> Array:
        if name in self._complex:
            return values.astype(np.float32).view(np.complex64).reshape(self._shape[name][:-1])
        return values.reshape(self._shape[name])

    def vectors(self, arrays: Arrays, blocks: Collection[int]) -> dict[int, Vector]:
        """The flat vectors of blocks; tensors that are not there are 0."""
        found: dict[int, Vector] = {}
        for block in blocks:
            places = {name: self._place[name] for name, of in self.block.items() if of == block}
            found[block] = np.zeros(max(place.stop for place in places.values()), np.float32)
            for name, place in places.items():
                if name in arrays:
                    values = arrays[name].ravel()
                    found[block][place] = (values.astype(np.complex64).view(np.float32)
                                           if name in self._complex else values)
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
