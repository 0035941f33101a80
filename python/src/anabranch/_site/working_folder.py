# SPDX-License-Identifier: Apache-2.0
"""An app may unpack data into its working folder, so no search for code may lead there."""

from __future__ import annotations

import os
import pathlib

from anabranch._site import watchdog
from anabranch._site.startup import sitecustomize

SEARCH_PATHS = "PYTHONPATH", "PATH", "LD_LIBRARY_PATH"


def absolute_search_paths() -> dict[str, str]:
    """Empty and relative entries keep the meaning that they have in this process's current folder."""
    return {name: os.pathsep.join(map(_absolute, os.environ[name].split(os.pathsep)))
            for name in SEARCH_PATHS if os.environ.get(name)}


def worker_environment(lease: str) -> dict[str, str]:
    return {**os.environ, **absolute_search_paths(), "PYTHONUNBUFFERED": "1", "PYTHONIOENCODING": "utf-8",
            watchdog.VARIABLE: lease}


def _absolute(entry: str) -> str:
    # The loader expands $ORIGIN, and Windows permits quotes.
    return entry if os.path.isabs(entry) or entry.startswith(("$", '"')) else os.path.abspath(entry)


def enter(folder: pathlib.Path) -> None:
    """Changes to the folder. Neither this process nor the Python processes that it starts import from it."""
    os.environ.update(absolute_search_paths())
    os.environ[sitecustomize.VARIABLE] = str(folder)
    os.environ["PYTHONPATH"] = os.pathsep.join(
        filter(None, [os.path.dirname(sitecustomize.__file__), os.environ.get("PYTHONPATH")]))
    sitecustomize.exclude(str(folder))
    os.chdir(folder)
