# SPDX-License-Identifier: Apache-2.0
"""Finds out which tensors a training loop gives to its optimizers."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from anabranch._base.step_hooks import around_steps
from anabranch._model.model import Model, TorchModel


@contextlib.contextmanager
def recording_steps(model: Model) -> Iterator[set[str]]:
    """Yields a set that receives the name of every parameter that is stepped with a gradient."""
    stepped: set[str] = set()
    if not isinstance(model, TorchModel):
        yield stepped
        return
    names = {id(parameter): name for name, parameter in model.parameters().items()}

    def record(optimizer: Any) -> None:
        for group in optimizer.param_groups:
            stepped.update(names[id(p)] for p in group["params"] if id(p) in names and p.grad is not None)

    # Also afterwards, because an optimizer with a closure computes the gradients inside its step.
    with around_steps(record, record):
        yield stepped
