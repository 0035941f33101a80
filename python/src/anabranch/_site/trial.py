# SPDX-License-Identifier: Apache-2.0
"""Counts a site's rows by running its training loop for a trial epoch."""
from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

from anabranch._data.readings import Readings, is_token_sequence, leaves
from anabranch._loop.ask import Ask
from anabranch._model.model import Arrays, batch_rows
from anabranch._model.wrappers import unwrap
from anabranch._site.state import State
from anabranch._site.training import Training
from anabranch._wire.records import Fields
from anabranch.errors import AnabranchError

TRIAL = {"epochs": 1, "batchSize": 32, "learningRate": 0.01, "momentum": 0.0, "proximal": 0.0, "extra": {},
         "lambda": 0.0, "gamma": 0.0, "stage": 1}
ADVICE = "Pass the number of rows as samples= to join or simulate"


@dataclasses.dataclass
class Trial:
    """What one call of fit did.

    reported: whether `rows` is the `samples` metric of fit
    shapes: of the model's inputs
    unbatched: whether a convolutional or recurrent layer got an input without a batch axis
    """

    rows: int = 0
    reported: bool = False
    calls: int = 0
    shapes: set[tuple[int, ...]] = dataclasses.field(default_factory=set)
    unbatched: bool = False
    read_steps: bool = False


def count_samples(training: Training, initial: Arrays, kept: State,
                  readings: Readings | None = None) -> int:
    """Tries the user's loop for an epoch and counts what it trains on."""
    earlier, kept.samples = kept.samples, 0  # the trial's ask must not depend on earlier data
    return count_by_trial(training, initial, TRIAL, readings, earlier)


def count_by_trial(training: Training, initial: Arrays, settings: Fields,
                   readings: Readings | None, earlier: int) -> int:
    """The site's rows, with a warning if they stay uncertain. earlier: the count of the last join, or 0."""
    torch = sys.modules.get("torch")
    if readings and torch and isinstance(unwrap(training.model.module), torch.jit.ScriptModule):
        return resolve(readings, Trial(), training.warn)  # TorchScript allows no hooks
    trial = _run(training, initial, settings, 1)
    if trial.read_steps and (not trial.reported or trial.rows == settings["batchSize"]):
        longer = _run(training, initial, settings, 2)
        by_rows = trial.reported or not trial.calls  # calls are steadier if batches have random sizes
        if longer.rows > trial.rows if by_rows else longer.calls > trial.calls:
            count = max(1, readings.likely if readings else earlier or trial.rows)
            options = f" The data may have {_either(readings.candidates)} rows." if readings else ""
            training.warn(f"fit trains for ask.steps, so a trial epoch cannot count its rows.{options} "
                          f"This site counts as {count}, which may be wrong. {ADVICE}")
            return count
    if readings and not (trial.reported and trial.rows):
        return resolve(readings, trial, training.warn)
    if trial.rows < 1:
        raise AnabranchError("fit trained on no rows that could be counted. If the site has data, pass the "
                             "number of rows with join(..., samples=)")
    return trial.rows


def resolve(readings: Readings, trial: Trial, warn: Callable[[str], None]) -> int:
    """Chooses among the possible counts, and warns unless the trial confirms the choice."""
    count, certain = _choose(readings, trial)
    if not certain:
        options = sorted({*readings.candidates, count, trial.rows} - {0})
        warn(f"it is unclear whether the entries of `data` are rows or batches. It may have "
             f"{_either(options)} rows, and this site counts as {count}. {ADVICE}")
    return count


def _choose(readings: Readings, trial: Trial) -> tuple[int, bool]:
    entries = readings.as_rows
    if not trial.rows:
        return readings.likely, False
    if trial.rows == entries:
        return entries, True
    if readings.entry is None:
        passes, rest = divmod(trial.calls, entries)
        if passes and not rest and not trial.unbatched:  # one call per entry
            return trial.rows // passes, passes == 1
        return entries, False
    shape = tuple(getattr(readings.entry, "shape", ()))
    if shape and shape not in trial.shapes and any(each[1:] == shape for each in trial.shapes):
        return entries, True  # the loop stacks the entries
    if readings.likely == entries and shape in trial.shapes and (
            trial.unbatched or is_token_sequence(readings.entry)):
        return entries, False
    if trial.rows in readings.candidates:
        return trial.rows, True
    if readings.likely == entries and readings.as_batches and shape in trial.shapes:
        return readings.as_batches, False  # several passes, or a part of one
    return readings.likely, False


def _either(counts: list[int]) -> str:
    return " or ".join(map(str, counts))


def _run(training: Training, initial: Arrays, settings: Fields, steps: int) -> Trial:
    trial = Trial()

    class Watched(Ask):
        def __getattribute__(self, name: str) -> Any:
            trial.read_steps |= name == "steps"
            return super().__getattribute__(name)

        def __reduce__(self) -> Any:  # pickle cannot find a local class
            return _plain, (dict(vars(self)),)

    # Not in the state's training folder, which may hold the checkpoint of an interrupted round.
    try:
        with tempfile.TemporaryDirectory(prefix="anabranch-") as folder, training.calls.extra("count"), \
                training.model.counting() as counted, _observing(training.model.module, trial):
            metrics = training.fit(0, 0, frozenset(initial), None, pathlib.Path(folder), settings,
                                   amend=lambda ask: Watched(**{**vars(ask), "steps": steps}))
    finally:
        training.model.write(initial)
    trial.rows, trial.reported = int(metrics.get("samples", counted[0])), "samples" in metrics
    return trial


def _plain(fields: dict[str, Any]) -> Ask:
    return Ask(**fields)


@contextlib.contextmanager
def _observing(module: Any, trial: Trial) -> Iterator[None]:
    torch: Any = sys.modules.get("torch")

    def before_model(model: Any, args: Any, kwargs: Any) -> None:
        if model.training and torch.is_grad_enabled() and batch_rows([*args, kwargs]):
            trial.calls += 1
            trial.shapes |= {tuple(each.shape) for each in leaves([*args, kwargs]) if hasattr(each, "shape")}

    def before_layer(layer: Any, args: Any) -> None:
        axes = len(getattr(layer, "kernel_size", (1,))) + 1
        trial.unbatched |= bool(args) and getattr(args[0], "ndim", None) == axes

    with contextlib.ExitStack() as hooks:
        if torch and isinstance(module, torch.nn.Module):
            hooks.enter_context(unwrap(module).register_forward_pre_hook(before_model, with_kwargs=True))
            for layer in module.modules():
                if isinstance(layer, (torch.nn.RNNBase, torch.nn.Conv2d, torch.nn.Conv3d, torch.nn.Conv1d)):
                    hooks.enter_context(layer.register_forward_pre_hook(before_layer))
        yield
