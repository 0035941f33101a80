# SPDX-License-Identifier: Apache-2.0
"""Keeps the tensors that never leave a site, and undoes their training if the round is skipped."""
from __future__ import annotations

import pathlib
from collections.abc import Callable, Mapping

from anabranch.ask import read, write
from anabranch.model import Array
from anabranch.state import State


class LocalTensors:
    """A round can still be skipped after training, for example when its update cannot be encoded.

    Trained values are therefore staged, and replace the stored ones only once the state has recorded an
    answer to their plan. This also holds if the process is killed in between.
    """

    def __init__(self, state: State) -> None:
        self._state = state
        self._undo: Callable[[], None] | None = None

    @property
    def _file(self) -> pathlib.Path:
        return self._state.folder / "local.staged"

    def stage(self, plan_id: int, trained: Mapping[str, Array], undo: Callable[[], None]) -> None:
        """undo: restores the model if the plan turns out not to be answered."""
        self._undo = undo
        write(self._file, (plan_id, dict(trained)))

    def settle(self) -> None:
        """Stores or discards what is staged. Call it before the model is used again."""
        staged, undo, self._undo = read(self._file), self._undo, None
        if staged and self._state.has_answered(staged[0]):
            self._state.keep_local(staged[1])
        elif staged and undo:
            undo()
        self._file.unlink(missing_ok=True)
