# SPDX-License-Identifier: Apache-2.0
"""Adds the Avro schemas where Git has checked out their link as a text file, as it does on Windows."""
import pathlib
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

LINK = "src/anabranch/schemas"


class Schemas(BuildHookInterface):  # type: ignore[type-arg]
    """A working link, and the folder in an sdist, need no help."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Is called before a wheel or an sdist is made."""
        if pathlib.Path(self.root, LINK).is_dir():
            return
        schemas = pathlib.Path(self.root).resolve().parent / "protocol/src/main/avro"
        if not schemas.is_dir():
            raise SystemExit(f"the schemas are not in {schemas}: install python/ from a complete clone")
        if version != "editable":  # which reads them from the clone
            build_data["force_include"][str(schemas)] = LINK
