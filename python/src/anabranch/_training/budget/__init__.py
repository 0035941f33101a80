# SPDX-License-Identifier: Apache-2.0
"""`max_memory`: an upper bound on how far a site's resident memory grows. See docs/memory.md.

This module does not import PyTorch. The others in the package do, and are loaded only for a budget.
"""
from __future__ import annotations

import contextlib
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from anabranch._base.factory import is_factory
from anabranch._base.memory.context import has_budget
from anabranch._base.memory.context import in_dry_run as in_dry_run
from anabranch._base.memory.context import reading_from as reading_from
from anabranch._base.memory.context import shared_process as shared_process
from anabranch._training.model.spans import bytes_of
from anabranch.errors import AnabranchError

if TYPE_CHECKING:
    from anabranch._training.budget.site import Budget


def limit_of(max_memory: int | str | None) -> int:
    """The budget in bytes; 0 for None."""
    try:
        return bytes_of(max_memory)
    except AnabranchError:
        raise AnabranchError(f"max_memory is {max_memory!r}: pass a size above 0, such as '256mb' or '2gb'"
                             ) from None


@contextlib.contextmanager
def site_budget(max_memory: int | str | None, folder: pathlib.Path, say: Callable[[str], None]
                ) -> Iterator[Budget | None]:
    """Applies a budget to the calling thread, counted from now. Yields None without one.

    folder: for the files that back the weights
    """
    limit = limit_of(max_memory)
    if not limit:
        yield None
        return
    if sys.platform != "linux":
        raise AnabranchError("max_memory requires Linux, where a process can release mapped pages. Use "
                             "memory= on this system")
    if "torch" not in sys.modules:
        raise AnabranchError("max_memory requires a PyTorch model: import torch before calling join")
    from anabranch._base.memory.process import Meter, eager_free
    from anabranch._training.budget.floor import load_libraries, require_floor

    shared = shared_process.get()
    if not shared:
        require_floor(limit)
    with contextlib.nullcontext() if shared else eager_free():
        meter = Meter(limit, shared)
        load_libraries(meter)
        from anabranch._training.budget.site import Budget

        budget = Budget(meter, folder, say)
        with budget.guard, has_budget.set(True):
            yield budget


def build(model: Any, budget: Budget | None) -> Any:
    """The model itself, or the one that a factory builds. Under a budget its weights are mapped."""
    factory = model if is_factory(model) else lambda: model
    return budget.build(factory) if budget else factory()
