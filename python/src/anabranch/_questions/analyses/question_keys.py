# SPDX-License-Identifier: Apache-2.0
"""The description of an analysis' keys, which the server's audit record reads too."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from anabranch._protocol.wire.records import SCHEMAS
from anabranch._tables.preparation import SITE

PROPENSITY_TERMS = "weights.propensity.terms"
DESCRIPTION = json.loads((SCHEMAS / "questions.json").read_bytes())
WORDS: dict[str, str] = {key: each["words"] for key, each in DESCRIPTION["keys"].items()}


def flattened(options: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Names a nested key by its path, as in weights.propensity.terms."""
    found: dict[str, Any] = {}
    for key, value in options.items():
        found |= flattened(value, f"{prefix}{key}.") if isinstance(value, Mapping) else {prefix + key: value}
    return found


def columns_named(options: Mapping[str, Any]) -> Iterator[str]:
    """A propensity model's "@site" is no column of the analysis, because it only adjusts."""
    options = flattened(options)
    for key, each in DESCRIPTION["keys"].items():
        if "columns" in each and (value := options.get(key)):
            value = [name for name in value if name != SITE] if key == PROPENSITY_TERMS else value
            for name in [value] if isinstance(value, str) else value:
                yield from map(str.strip, name.split(":")) if each["columns"] == "products" else [name]
