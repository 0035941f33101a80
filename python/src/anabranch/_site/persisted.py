# SPDX-License-Identifier: Apache-2.0
"""The state that `Ask.persist` carries from one round to the next, also across restarts.

Each object is one file, `persisted-<position>`. A round stages its files under its plan's id, and they take
effect once the site has answered that plan. `persisted-<position>.initial` has the state before any round.
"""
from __future__ import annotations

import io
import pathlib
import pickle
import sys
from collections.abc import Callable
from typing import Any

import numpy as np

from anabranch._base import held_files
from anabranch._base._durable import rename
from anabranch._loop.ask import Ask, held_of, restore
from anabranch._model import tensor_file
from anabranch._model.model import Model, TorchModel, storage_of
from anabranch._model.views import TensorView, TorchView
from anabranch.errors import AnabranchError

PREFIX = "persisted-"
_STAGED = ".staged"


def commit(folder: pathlib.Path, is_answered: Callable[[int], bool]) -> None:
    """Makes the files of an answered plan current. The others stay, because their round may be resumed."""
    for file in list(folder.glob(f"{PREFIX}*{_STAGED}")):
        name, plan_id, _ = file.name.split(".")
        if is_answered(int(plan_id)):
            rename(file, folder / name)


def discard(folder: pathlib.Path) -> None:
    """Deletes what a skipped round has staged."""
    for file in list(folder.glob(f"{PREFIX}*{_STAGED}")):
        held_files.remove(file)


class Persisted:
    """The objects that one call of `fit` persists.

    initial: the folder with their initial state
    target: the path to which a position is appended; None for a call that neither loads nor saves
    plan_id: under which the files are staged; None if they take effect at once
    on_add: sees each object before it is changed
    """

    def __init__(self, model: Model, initial: pathlib.Path, target: pathlib.Path | None,
                 plan_id: int | None = None, on_add: Callable[[Any], None] = lambda value: None) -> None:
        self._model, self._initial, self._target = model, initial, target
        self._plan_id, self._on_add = plan_id, on_add
        self._asked: dict[str, float] = {}
        self.objects: list[Any] = []

    def __deepcopy__(self, memo: object) -> Persisted:
        return self  # `dataclasses.asdict(ask)` must not copy the model

    def add(self, value: Any, ask: Ask) -> None:
        """Gives an object the state with which the previous round ended."""
        if value is self._model.module or any(value is each for each in self.objects):
            return
        if not (isinstance(value, (dict, np.random.Generator)) or hasattr(value, "load_state_dict")
                or hasattr(value, "set_state")):
            raise AnabranchError(f"ask.persist cannot keep a {type(value).__name__}: pass an object with "
                                 "state_dict and load_state_dict, a random generator, or a dict of values")
        self._on_add(value)
        self._asked = {"lr": ask.learning_rate, "momentum": ask.momentum}
        position = len(self.objects)
        self.objects.append(value)
        if self._target is None:
            return
        latest = pathlib.Path(f"{self._target}{position}")
        initial = self._initial / f"{PREFIX}{position}.initial"
        if latest.exists() or initial.exists():
            self._load(latest if latest.exists() else initial, value)
        else:
            self._save(initial, value)

    def save(self) -> None:
        """Stores the objects as they are after `fit`."""
        for position, value in enumerate(self.objects if self._target else ()):
            file = pathlib.Path(f"{self._target}{position}")
            if self._plan_id is not None:
                for outdated in list(file.parent.glob(f"{file.name}.*{_STAGED}")):
                    held_files.remove(outdated)
                file = file.with_name(f"{file.name}.{self._plan_id}{_STAGED}")
            self._save(file, value)

    def state_dict(self) -> list[Any]:
        """For the checkpoints of `Ask.each_epoch`."""
        return [self._state_of(value) for value in self.objects]

    def load_state_dict(self, states: list[Any]) -> None:
        """The inverse of `state_dict`."""
        for value, state in zip(self.objects, states, strict=False):
            _set_state(value, state)

    def _state_of(self, value: Any) -> Any:
        if isinstance(value, dict):
            return dict(value)
        # A wrapper may hold the model, whose weights have to stay those of the round.
        tensors = self._model.tensors().values() if isinstance(self._model, TorchModel) else ()
        return held_of(value, set(map(storage_of, tensors)))

    def _save(self, file: pathlib.Path, value: Any) -> None:
        content = io.BytesIO()
        pickler = _Pickler(content)
        try:
            pickler.dump((type(value).__name__, self._asked, self._state_of(value)))
        except (pickle.PicklingError, TypeError, AttributeError) as problem:
            raise AnabranchError(f"ask.persist cannot store the {type(value).__name__} ({problem}): keep "
                                 "only values in it that can be pickled") from None
        tensor_file.save(file, pickler.views, content.getvalue())

    def _load(self, file: pathlib.Path, value: Any) -> None:
        given = [dict(group) for group in getattr(value, "param_groups", ())]
        if given:
            value.state.clear()  # otherwise two copies of it would be in memory
        kind, asked, state = _Unpickler(file).load()
        try:
            if kind != type(value).__name__:
                raise ValueError(f"it is that of a {kind}")
            _set_state(value, state)
        except (ValueError, KeyError, RuntimeError) as problem:
            raise AnabranchError(
                f"the state in {file} does not fit the {type(value).__name__} given to ask.persist "
                f"({problem}). Pass the same objects in the same order in every round, or delete the files "
                f"{PREFIX}* there to start afresh") from None
        # A setting that only mirrors `ask` keeps following the operator.
        for group, now in zip(getattr(value, "param_groups", ()), given, strict=True):
            for name, setting in self._asked.items():
                if group.get(name) == asked[name] and now.get(name) == setting:
                    group[name] = setting


def _set_state(value: Any, state: Any) -> None:
    if isinstance(value, dict):
        value.clear()
    restore(value, state)


class _Pickler(pickle.Pickler):
    """Leaves the values of tensors out of the pickle, which is built in memory."""

    def __init__(self, content: io.BytesIO) -> None:
        super().__init__(content, 5)
        self.views: dict[str, TensorView] = {}

    def persistent_id(self, value: Any) -> Any:
        torch = sys.modules.get("torch")
        if not torch or type(value) is not torch.Tensor or value.layout is not torch.strided:
            return None
        name = str(len(self.views))
        self.views[name] = TorchView(value)
        return name, tuple(value.shape), value.dtype, str(value.device)


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: pathlib.Path) -> None:
        self._tensors, content = tensor_file.load(file)
        super().__init__(io.BytesIO(content))

    def persistent_load(self, entry: Any) -> Any:
        name, shape, dtype, device = entry
        torch = sys.modules["torch"]
        try:
            tensor = torch.zeros(shape, dtype=dtype, device=device)
        except (AssertionError, RuntimeError):  # the site was restarted without that device
            tensor = torch.zeros(shape, dtype=dtype)
        self._tensors.renamed({name: name}).restore({name: TorchView(tensor)})
        return tensor
