# SPDX-License-Identifier: Apache-2.0
"""Turns the calls of PyTorch's optimizer hooks into the steps of one model."""
from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from anabranch._base.step_hooks import around_steps


class Step(NamedTuple):
    """groups: the optimizer's parameter group, by the name of each observed parameter with a gradient"""

    optimizer: Any
    groups: dict[str, dict[str, Any]]


class StepObserver:
    """Reports each step of the given parameters once, and ignores the optimizers of other models.

    A step that GradScaler skips is not reported.

    before: called whenever there are new gradients, which L-BFGS computes several times in one step
    after: called when the weights have been updated
    """

    def __init__(self, parameters: Mapping[str, Any], before: Callable[[Step], None] = lambda step: None,
                 after: Callable[[Step], None] = lambda step: None) -> None:
        self._names = {id(parameter): name for name, parameter in parameters.items()}
        self._on_gradients, self._on_step = before, after
        # An optimizer that extends another runs the hooks twice for the same gradients.
        self._pending: set[str] = set()

    @property
    def is_stepping(self) -> bool:
        """Whether an optimizer is about to update the weights."""
        return bool(self._pending)

    def observing(self) -> contextlib.AbstractContextManager[None]:
        """Surrounds the call of the training loop."""
        if not self._names:
            return contextlib.nullcontext()
        return around_steps(self._before, self._after, self._before_closure)

    def _own(self, optimizer: Any) -> Iterator[tuple[str, Any, dict[str, Any]]]:
        # A wrapper may accumulate, unscale or skip, so the step is that of the optimizer inside it.
        delegated = {id(parameter) for inner in vars(optimizer).values()
                     if isinstance(inner, sys.modules["torch"].optim.Optimizer)
                     and not any(each is optimizer for each in vars(inner).values())
                     for group in inner.param_groups for parameter in group["params"]}
        for group in optimizer.param_groups:
            for parameter in group["params"]:
                if id(parameter) in self._names and id(parameter) not in delegated:
                    yield self._names[id(parameter)], parameter, group

    def _before_closure(self, optimizer: Any) -> None:
        self._pending.difference_update([name for name, _, _ in self._own(optimizer)])

    def _before(self, optimizer: Any) -> None:
        groups = {name: group for name, parameter, group in self._own(optimizer)
                  if parameter.grad is not None and name not in self._pending}
        # GradScaler calls a fused optimizer even after an overflow, and its kernel then does nothing.
        if groups and not getattr(optimizer, "found_inf", None):
            self._pending.update(groups)
            self._on_gradients(Step(optimizer, groups))

    def _after(self, optimizer: Any) -> None:
        if groups := {name: group for name, _, group in self._own(optimizer) if name in self._pending}:
            self._pending.difference_update(groups)
            self._on_step(Step(optimizer, groups))
