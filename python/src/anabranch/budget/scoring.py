# SPDX-License-Identifier: Apache-2.0
"""Scores test data in batches that fit."""
from __future__ import annotations

import contextlib
import gc
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from anabranch._base.randomness import preserved
from anabranch._data.batches import interpretations, is_divisible, labelled_batches
from anabranch._data.forward import Forward, predictions_of
from anabranch._data.inputs import take_rows, to_numpy
from anabranch._loop.loop_state import LoopState
from anabranch._memory.errors import OverBudget
from anabranch._memory.process import MIB
from anabranch._model.model import Array, TorchModel
from anabranch._model.wrappers import unwrap
from anabranch.budget.caches import Caches
from anabranch.budget.dry_run import DryRun
from anabranch.budget.guard import Guard, Weights
from anabranch.budget.pytorch import size_of, torch
from anabranch.budget.rehearsal import signature_of
from anabranch.errors import AnabranchError

OUTPUT_COPIES = 6  # of all predictions: the batches, their concatenation, earlier scores and the metric's own


class Scorer:
    """Implements `score.BatchLimit`.

    room: bytes for one forward pass
    outputs: bytes for the predictions of all test rows
    cached: bytes of the tensors that the model or a scoring function keeps
    least: bytes of the smallest forward pass, or of the user's own function
    """

    dataset_rows = 8

    def __init__(self, guard: Guard, model: TorchModel, caches: Caches) -> None:
        self._guard, self._model, self._caches = guard, model, caches
        self._peaks: dict[Any, int] = {}
        self.room = self.outputs = self.cached = self.least = 0

    @property
    def held(self) -> int:
        """Bytes that stay in use while the site trains."""
        return self.outputs + self.cached

    @contextlib.contextmanager
    def _dry_run(self, *roots: Any) -> Iterator[DryRun]:
        module = self._model.module
        dry = DryRun(self._guard, [*self._model.tensors().values(), *module.parameters(), *module.buffers()])
        state = LoopState(self._model, roots, values=False)
        with self._caches.restored(state.reached, lambda: dry):
            try:
                with dry.running():
                    yield dry
                if dry.live > self.cached + MIB:
                    gc.collect()
                    self.cached = max(self.cached, dry.live)
            finally:
                state.restore()

    def measure_function(self, function: Callable[[], Any]) -> None:
        """Measures a user's `test` or `evaluate`, whose batches cannot be split from outside."""
        # It may reject the meaningless outputs of a dry run. The peak up to that point still counts.
        with preserved(), self._model.evaluating(()), self._dry_run(function) as dry:
            try:
                self._guard.call("the scoring function", function)
            except OverBudget:
                raise
            except Exception:
                pass
        self.least = max(self.least, dry.take_peaks()[Weights.TILED])

    def measure_data(self, test: Any) -> None:
        """Measures single rows of the test data. AnabranchError if the model cannot be called on them."""
        likely, *others = interpretations(test)
        with preserved(), self._model.evaluating(()), torch.no_grad():
            try:
                self._guard.call("reading the test data", lambda: self._measure_rows(likely))
            except OverBudget:
                raise
            except (AnabranchError, IndexError):
                for other in others:
                    with contextlib.suppress(AnabranchError, IndexError):
                        return self._measure_rows(other)
                raise

    def _measure_rows(self, test: Any) -> None:
        forward = Forward(unwrap(self._model.module))
        row_bytes: dict[Any, int] = {}
        outputs = 0
        with self._dry_run() as dry:
            for x, y in labelled_batches(test, self.dataset_rows):
                rows = len(y)
                taken = min(2, rows) if is_divisible(x, rows) else rows  # squeeze() often fails on one row
                part = take_rows(x, slice(0, taken), rows) if taken < rows else x
                if (signature := signature_of(part)) not in row_bytes:
                    predicted = predictions_of(forward(part))
                    row_bytes[signature] = (max(4 * predicted.numel(), size_of(predicted))
                                            + to_numpy(y[:taken], "the targets of `test`").nbytes) // taken
                    del predicted
                outputs += rows * row_bytes[signature]
        self.outputs = OUTPUT_COPIES * outputs
        self.least = max(self.least, dry.take_peaks()[Weights.TILED])

    def predict(self, predict: Callable[[Any], Array], x: Any, rows: int) -> Array:
        """The predictions for a batch, computed in as few parts as fit."""
        if not is_divisible(x, rows):
            return predict(x)
        size = rows
        while size > 2 and self._peak(take_rows(x, slice(0, size), rows)) > self.room:
            size = (size + 1) // 2
        while True:
            try:
                return predict(x) if size == rows else np.concatenate([
                    _with_rows(predict(take_rows(x, slice(at, at + size), rows)), min(size, rows - at))
                    for at in range(0, rows, size)])
            except OverBudget:
                if size == 1:
                    raise
            size //= 2

    def _peak(self, x: Any) -> int:
        if (signature := signature_of(x)) not in self._peaks or not signature:
            # The real call reports a failure, and the guard checks it if only the dry run fails.
            with self._dry_run() as dry, contextlib.suppress(Exception):
                Forward(unwrap(self._model.module))(x)
            self._peaks[signature] = dry.take_peaks()[Weights.TILED]
        return self._peaks[signature]


def _with_rows(predictions: Array, rows: int) -> Array:
    """Restores the batch axis, which squeeze() removes from a single row."""
    return predictions[None] if rows == 1 and predictions.shape[:1] != (1,) else predictions
