# SPDX-License-Identifier: Apache-2.0
"""Accepts a class or function that builds a model in place of the model."""

from __future__ import annotations

from typing import Any


def is_factory(model: Any) -> bool:
    """Whether this builds the model. A module is callable too, but has a state dict."""
    return isinstance(model, type) or callable(model) and not hasattr(model, "state_dict")


def built(model: Any) -> Any:
    """The model itself, or what a factory returns."""
    return model() if is_factory(model) else model
