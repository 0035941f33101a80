# SPDX-License-Identifier: Apache-2.0
"""The version of this package."""

from __future__ import annotations

import importlib.metadata

UNKNOWN = "0+unknown"


def installed_version() -> str:
    """Sources that run without having been installed have no version."""
    try:
        return importlib.metadata.version("anabranch")
    except importlib.metadata.PackageNotFoundError:
        return UNKNOWN
