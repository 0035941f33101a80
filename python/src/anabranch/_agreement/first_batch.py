# SPDX-License-Identifier: Apache-2.0
"""Finds the order in which `fit` passes a DataFrame's columns to the model, since it may select by name."""
from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._data.inputs import to_numpy
from anabranch._model.model import Array, Model, TorchModel
from anabranch._model.wrappers import unwrap
from anabranch.errors import AnabranchError

ROWS = 8


class FirstBatch:
    """A forward hook that keeps a few input rows. Unlike a closure, it lets `fit` pickle the model."""

    def __init__(self) -> None:
        self._rows: Array | None = None
        self._handle: Any = None

    @contextlib.contextmanager
    def watching(self, model: Model) -> Iterator[None]:
        """Records the first call of the model. Compiled modules are left alone."""
        if (isinstance(model, TorchModel) and not hasattr(model.module, "_orig_mod")
                and not isinstance(unwrap(model.module), sys.modules["torch"].jit.ScriptModule)):
            self._handle = unwrap(model.module).register_forward_pre_hook(self)
        with self._handle or contextlib.nullcontext():
            yield

    def __call__(self, module: Any, args: tuple[Any, ...]) -> None:
        self._handle.remove()
        if len(args) == 1 and isinstance(args[0], sys.modules["torch"].Tensor) and args[0].ndim == 2:
            with contextlib.suppress(RuntimeError, TypeError):  # sparse, or inside vmap
                self._rows = to_numpy(args[0].detach()[:ROWS], "the inputs").astype(np.float32)

    def order(self, frame: Any, others: Iterable[Sequence[str]]) -> list[str] | None:
        """The frame's own order or one of the others, if exactly one yields the recorded rows."""
        if self._rows is None or not hasattr(frame, "iloc"):
            return None
        positions = {str(name): position for position, name in enumerate(frame.columns)}
        orders = {tuple(positions)}
        for other in others:
            common = positions.keys() & set(other)
            orders |= {tuple(name for name in each if name in common) for each in (positions, other)}
        matching = [order for order in orders if len(order) == self._rows.shape[1]
                    and _has_rows(frame, [positions[name] for name in order], self._rows)]
        return list(matching[0]) if len(matching) == 1 else None


def _has_rows(frame: Any, positions: list[int], rows: Array) -> bool:
    matches = np.ones((len(rows), len(frame)), bool)
    for position, values in zip(positions, rows.T[:, :, None], strict=True):
        try:
            column = to_numpy(frame.iloc[:, position], "a column").astype(np.float32)
        except AnabranchError:
            return False
        matches &= (column == values) | np.isnan(column) & np.isnan(values)
        if not matches.any(axis=1).all():
            return False
    return True
