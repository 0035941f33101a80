# SPDX-License-Identifier: Apache-2.0
"""The version of both wheels. It names the commit, because pip skips a wheel whose version is installed."""
from __future__ import annotations

import pathlib
import subprocess

BASE = "0.1.0.dev0"


def version() -> str:
    """Returns `BASE+gCOMMIT`, or only `BASE` outside a Git clone."""
    try:
        found = subprocess.run(["git", "rev-parse", "--short=8", "HEAD"], cwd=pathlib.Path(__file__).parent,
                               capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return BASE
    return f"{BASE}+g{found.stdout.strip()}"
