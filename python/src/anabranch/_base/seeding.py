# SPDX-License-Identifier: Apache-2.0
"""Makes the functions that seed the global generators do nothing in a thread that draws DP noise."""
from __future__ import annotations

import contextlib
import functools
import os
import sys
import threading
import types
from collections.abc import Callable, Iterator
from typing import Any

FUNCTIONS = (("random", "seed"), ("numpy.random", "seed"), ("torch", "manual_seed"), ("torch", "seed"),
             ("torch.random", "manual_seed"), ("torch.cuda", "manual_seed"),
             ("torch.cuda", "manual_seed_all"), ("torch.mps", "manual_seed"))

_lock = threading.Lock()
_replaced: list[tuple[dict[str, Any], str, Any, Any]] = []
# By process and thread, because forked DataLoader workers must still get seeds of their own.
_ignoring: dict[tuple[int, int], Callable[[str], None] | None] = {}


def _caller() -> tuple[int, int]:
    return os.getpid(), threading.get_ident()


@contextlib.contextmanager
def ignored(warn: Callable[[str], None]) -> Iterator[None]:
    """Ignores seeding by this thread. If nested, the outermost `warn` is used."""
    if _caller() in _ignoring:
        yield
        return
    try:
        with _lock:
            _ignoring[_caller()] = warn
            if not _replaced:
                _replace()
        yield
    finally:
        with _lock:
            _ignoring.pop(_caller(), None)
            while _replaced and not _ignoring:
                namespace, name, guard, original = _replaced.pop()
                if namespace.get(name) is guard:
                    namespace[name] = original


@contextlib.contextmanager
def allowed() -> Iterator[None]:
    """Lets the client itself seed the generators."""
    warn = _ignoring.get(_caller())
    if warn:
        _ignoring[_caller()] = None
    try:
        yield
    finally:
        if warn:
            _ignoring[_caller()] = warn


def _replace() -> None:
    """Searches all modules, because `from numpy.random import seed` copies the reference."""
    guards: dict[int, Callable[..., Any]] = {}
    for path, name in FUNCTIONS:
        if function := getattr(sys.modules.get(path), name, None):
            guards.setdefault(id(function), _guard(function, f"{path}.{name}"))
    for module in list(sys.modules.values()):
        if issubclass(type(module), types.ModuleType):
            namespace = object.__getattribute__(module, "__dict__")  # does not load a lazy module
            for name, value in namespace.copy().items():
                if id(value) in guards:
                    namespace[name] = guards[id(value)]
                    _replaced.append((namespace, name, namespace[name], value))


def _guard(function: Callable[..., Any], name: str) -> Callable[..., Any]:
    @functools.wraps(function)
    def guard(*args: Any, **kwargs: Any) -> Any:
        warn = _ignoring.get(_caller())
        if warn is None:
            return function(*args, **kwargs)
        warn(f"fit calls {name} in a round with DP-SGD. The call is ignored, because a known seed would "
             "reveal the noise")
        if name == "torch.seed":
            return sys.modules["torch"].initial_seed()
        return sys.modules["torch"].default_generator if name == "torch.manual_seed" else None

    return guard
