# SPDX-License-Identifier: Apache-2.0
"""Turns the calls of PyTorch's optimizer hooks into the steps of one model."""
from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from anabranch._base.step_hooks import around_steps


class Step(NamedTuple):
    """groups: the optimizer's parameter group, by the name of each observed parameter with a gradient"""

    optimizer: Any
    groups: dict[str, dict[str, Any]]


class StepObserver:
    """Reports each step of the given parameters once, and ignores the optimizers of other models.

    is_repeat: whether an optimizer that wraps the running one has already seen these gradients
    """

    def __init__(self, parameters: Mapping[str, Any], before: Callable[[Step], None] = lambda step: None,
                 after: Callable[[Step], None] = lambda step: None) -> None:
        self._names = {id(parameter): name for name, parameter in parameters.items()}
        self._on_gradients, self._on_step = before, after
        self.is_stepping = self.is_repeat = False

    def observing(self) -> contextlib.AbstractContextManager[None]:
        """Surrounds the call of the training loop."""
        return around_steps(self._before, self._after) if self._names else contextlib.nullcontext()

    def _groups(self, optimizer: Any) -> dict[str, dict[str, Any]]:
        return {self._names[id(parameter)]: group for group in optimizer.param_groups
                for parameter in group["params"]
                if id(parameter) in self._names and parameter.grad is not None}

    def _before(self, optimizer: Any) -> None:
        if groups := self._groups(optimizer):
            # L-BFGS computes new gradients several times in one step.
            self.is_repeat = self.is_stepping and not isinstance(optimizer, sys.modules["torch"].optim.LBFGS)
            self.is_stepping = True
            self._on_gradients(Step(optimizer, groups))

    def _after(self, optimizer: Any) -> None:
        # Of nested optimizers, the innermost finishes first and is the one that updates the weights.
        if self.is_stepping and (groups := self._groups(optimizer)):
            self.is_stepping = self.is_repeat = False
            self._on_step(Step(optimizer, groups))
