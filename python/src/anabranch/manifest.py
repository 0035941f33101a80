# SPDX-License-Identifier: Apache-2.0
"""Where a model's tensors lie in the federation's vectors."""
from __future__ import annotations

import fnmatch
import math
from typing import Collection, Iterator

from anabranch.errors import AnabranchError
from anabranch.fixed import fixed_settings
from anabranch.layout import AVERAGED as AVERAGED
from anabranch.layout import Layout as Layout
from anabranch.layout import other as other
from anabranch.layout import some as some
from anabranch.model import Array, Model
from anabranch.records import Fields
from anabranch.spans import blocks_of
from anabranch.wrappers import unwrap

LONGEST = 131_072  # elements of a segment
ROLES = "PARAMETER", "BUFFER"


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
