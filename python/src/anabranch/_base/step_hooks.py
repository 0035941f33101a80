# SPDX-License-Identifier: Apache-2.0
"""Calls functions around every step of a PyTorch optimizer, safely for sites in several threads."""
from __future__ import annotations

import contextlib
import functools
import importlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

Hook = Callable[[Any], None]  # takes the optimizer


class _SharedHooks:
    """One pair of global hooks for all sites.

    PyTorch iterates over its global hooks without a lock, so a site that added or removed its own could
    break the step of a site in another thread.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pairs: tuple[tuple[Hook, Hook | None, Hook | None], ...] = ()
        self._handles: list[Any] = []

    @contextlib.contextmanager
    def around_steps(self, before: Hook, after: Hook | None = None, before_closure: Hook | None = None
                     ) -> Iterator[None]:
        """The hooks see the optimizers of all threads, and must ignore those of other models."""
        pair = before, after, before_closure
        with self._lock:
            if not self._handles:
                optimizers = importlib.import_module("torch.optim.optimizer")
                self._handles = [optimizers.register_optimizer_step_pre_hook(self._before),
                                 optimizers.register_optimizer_step_post_hook(self._after)]
            self._pairs += (pair,)
        try:
            yield
        finally:
            with self._lock:
                self._pairs = tuple(each for each in self._pairs if each is not pair)
                while self._handles and not self._pairs:
                    self._handles.pop().remove()

    def _before(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]
                ) -> tuple[tuple[Any, ...], dict[str, Any]] | None:
        closure = kwargs.get("closure", args[1] if len(args) > 1 else None)
        if not callable(closure):
            self._run_before(optimizer)
        else:
            # The gradients of this step do not exist until the closure has run.
            wrapped = functools.partial(self._run_closure, optimizer, closure)
            if "closure" in kwargs:
                return args, {**kwargs, "closure": wrapped}
            return (args[0], wrapped, *args[2:]), kwargs
        return None

    def _run_closure(self, optimizer: Any, closure: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        for _before, _after, before_closure in self._pairs:
            if before_closure:
                before_closure(optimizer)
        loss = closure(*args, **kwargs)
        self._run_before(optimizer)
        return loss

    def _run_before(self, optimizer: Any) -> None:
        for before, _after, _closure in self._pairs:
            before(optimizer)

    def _after(self, optimizer: Any, *_: Any) -> None:
        for _before, after, _closure in self._pairs:
            if after:
                after(optimizer)


around_steps = _SharedHooks().around_steps
