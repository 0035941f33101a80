# SPDX-License-Identifier: Apache-2.0
"""Compares an app's requirements.txt with the installed packages. Nothing is installed or imported."""

from __future__ import annotations

import importlib.metadata
from collections.abc import Mapping
from typing import TYPE_CHECKING

from anabranch._base.optional import MissingPackages
from anabranch.errors import AnabranchError

if TYPE_CHECKING:
    from packaging.requirements import Requirement

FILE = "requirements.txt"


def requirements(files: Mapping[str, str]) -> list[Requirement]:
    """Those that apply to this platform."""
    from packaging.requirements import Requirement  # only runs need it

    found = []
    for number, line in enumerate(files.get(FILE, "").splitlines(), 1):
        if text := line.partition("#")[0].strip():
            try:
                wanted = Requirement(text)
                if not wanted.marker or wanted.marker.evaluate():
                    found.append(wanted)
            except ValueError:
                raise AnabranchError(
                    f"{FILE}, line {number}: expected a package, such as torch>=2.5, not {text!r}") from None
    return found


def require_installed(files: Mapping[str, str]) -> None:
    missing = []
    for wanted in requirements(files):
        try:
            installed = importlib.metadata.version(wanted.name)
        except importlib.metadata.PackageNotFoundError:
            missing.append(f"{wanted.name}{wanted.specifier}")
            continue
        if wanted.specifier and not wanted.specifier.contains(installed, prereleases=True):
            missing.append(f"{wanted.name}{wanted.specifier} (found {installed})")
    if missing:
        raise MissingPackages(f"the app needs packages that are not installed: {', '.join(missing)}")
