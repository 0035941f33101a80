# SPDX-License-Identifier: Apache-2.0
"""Describes a model's shapes, from which the server makes the choice of `encoding.preset: auto`."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from anabranch._training.model.layout import AVERAGED
from anabranch._training.model.manifest import matching
from anabranch._training.model.model import Model


def asks_for_auto(settings: Mapping[str, object]) -> bool:
    return str(settings.get("encoding.preset")).strip().lower() == "auto"


def outline_of(model: Model, local: Collection[str]) -> str:
    """Returns a text such as "-1000x64,10x64,10", in which a minus marks a frozen or local parameter."""
    unsent, buffers, types = model.frozen() | matching(model, local), model.buffers(), model.types()
    return ",".join("-" * (name in unsent) + "x".join(map(str, shape or (1,)))
                    for name, shape in model.shapes().items()
                    if name not in buffers and types[name] in AVERAGED)
