# SPDX-License-Identifier: Apache-2.0
"""Reads `sandbox` in site.yaml."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Sequence

from anabranch._base.yaml_file import Entries
from anabranch.errors import AnabranchError

SECTION = "sandbox"
PATHS, FLAGS = ("read", "write", "devices"), ("network", "required")
_TRUTH = {"true": True, "yes": True, "false": False, "no": False}


@dataclasses.dataclass(frozen=True)
class Sandbox:
    """read, write, devices: absolute paths that apps get beside their datasets"""

    is_on: bool = True
    is_required: bool = False
    network: bool = False
    read: Sequence[str] = ()
    write: Sequence[str] = ()
    devices: Sequence[str] = ()


def read_sandbox(file: pathlib.Path, entries: Entries) -> Sandbox:
    """entries: the key `sandbox`, and those below it"""
    word = str(entries.get(SECTION) or "true").lower()
    if word not in (*_TRUTH, "required"):
        raise AnabranchError(f"{file}: {SECTION} is {entries[SECTION]!r}, but must be true, false, required, "
                             f"or a section with some of the keys {', '.join(PATHS + FLAGS)}")
    own = {key.removeprefix(f"{SECTION}."): value for key, value in entries.items() if key != SECTION}
    if unknown := own.keys() - {*PATHS, *FLAGS}:
        raise AnabranchError(f"{file}: unknown key '{SECTION}.{min(unknown)}'. The keys of {SECTION} are "
                             f"{', '.join(PATHS + FLAGS)}")

    def flag(key: str) -> bool:
        if (text := str(own.get(key, "false")).lower()) not in _TRUTH:
            raise AnabranchError(f"{file}: {SECTION}.{key} is {own[key]!r}, but must be true or false")
        return _TRUTH[text]

    def paths(key: str) -> list[str]:
        listed = own.get(key, [])
        names = listed if isinstance(listed, list) else [listed]
        if not all(name and name.isprintable() for name in names):
            raise AnabranchError(f"{file}: {SECTION}.{key} has an empty path, or one with a control "
                                 "character")
        return [str(file.parent / os.path.expanduser(name)) for name in names]

    return Sandbox(_TRUTH.get(word, True), flag("required") or word == "required", flag("network"),
                   *map(paths, PATHS))
