# SPDX-License-Identifier: Apache-2.0
"""Reads the manifest before `join` tries the user's functions, which then needs no copy of a frozen base."""
from __future__ import annotations

import math

from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Fields
from anabranch._training.model.base_digests import own_names
from anabranch._training.model.model import Model
from anabranch.errors import Away

LARGE = 1 << 20  # elements; copying fewer is faster than asking the broker


def has_large_base(model: Model) -> bool:
    shapes = model.shapes()
    return sum(math.prod(shapes[name]) for name in model.frozen()) >= LARGE


def current_manifest(topics: Topics) -> Fields | None:
    """None if the broker cannot tell now."""
    try:
        with topics.announcements() as plans:
            newest = plans.poll(0)
        return topics.manifest(newest[-1]["manifest"]) if newest else None
    except Away:
        return None


def downloaded_base(manifest: Fields, model: Model) -> set[str]:
    """The frozen tensors that get the federation's values before they are used."""
    own = own_names(manifest, model)
    return model.frozen() & {own[tensor["name"]] for block in manifest["blocks"]
                             for tensor in block["tensors"] if tensor["role"] != "LOCAL"}
