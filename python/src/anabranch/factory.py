# SPDX-License-Identifier: Apache-2.0
"""Accepts a class or function that builds a model in place of the model."""

from __future__ import annotations

from typing import Any


def built(model: Any) -> Any:
    """The model itself, or what a factory returns. A module is callable too, but has a state dict."""
    is_factory = isinstance(model, type) or callable(model) and not hasattr(model, "state_dict")
    return model() if is_factory else model
