# SPDX-License-Identifier: Apache-2.0
"""Imports the packages of an optional extra."""

from __future__ import annotations

import importlib
from typing import Any

from anabranch._base.shareable import ShareableError


class MissingPackages(ShareableError):
    """Its message names only packages, so a site can always report it."""


def optional(module: str, extra: str) -> Any:
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError as problem:
        raise MissingPackages(
            f"the module {problem.name} is missing: run 'pip install {module.partition('.')[0]}', or install "
            f"anabranch with its extra [{extra}]") from None
