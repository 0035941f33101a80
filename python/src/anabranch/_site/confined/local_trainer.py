# SPDX-License-Identifier: Apache-2.0
"""Runs a site's model and loop in the app's process, as the calls of `remote_trainer` ask."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, cast

import numpy as np

from anabranch._base.memory.context import worker_growth
from anabranch._base.vectors import Array, Sliced, Vector
from anabranch._protocol.codec import UpdateEncoder
from anabranch._protocol.codec.lookahead import looks_ahead
from anabranch._protocol.storage.archive import archive, complete_archiving
from anabranch._protocol.storage.vector_file import VectorFile
from anabranch._protocol.wire.notices import Notice
from anabranch._protocol.wire.records import Fields
from anabranch._questions.evaluations.app_models import scored
from anabranch._questions.evaluations.baselines import Baseline
from anabranch._site.confined.channel import RETURN, AppEnd
from anabranch._site.confined.folders import AppFolders
from anabranch._training.client.client import train_with_method
from anabranch._training.client.state import State
from anabranch._training.client.trainer import Trained
from anabranch._training.client.training import Training
from anabranch._training.join.console import SiteConsole
from anabranch._training.join.rounds import load_final
from anabranch._training.join.site import Backend
from anabranch._training.methods.method_api import ClientMethod
from anabranch._training.methods.method_run import MethodRun, requested
from anabranch._training.methods.method_store import MethodStore
from anabranch._training.methods.registry import by_name

type Files = Mapping[int, tuple[str, int, bytes]]
CALLS = ("archive", "count", "notice", "require_fit", "require_method", "settle", "own_blocks", "narrow",
         "train", "evaluate", "outcomes", "read", "values", "after_encoding", "release", "stage_method",
         "settle_method", "forget_methods", "load_final")


class AppState(State):
    """The training's files, and a copy of the few facts that it reads. The worker stores those."""

    def __init__(self, folder: pathlib.Path, channel: AppEnd, facts: Fields) -> None:
        self.folder, self._channel = folder, channel
        self.learn(facts)
        complete_archiving(folder)

    def learn(self, facts: Fields) -> None:
        vars(self).update(facts)
        worker_growth.size = facts["growth"]

    def save(self) -> None:
        self._channel.call("samples", self.samples)

    def residual_on_disk(self, announcement: Fields, segments: Iterable[Fields]) -> Mapping[int, Vector]:
        return _Residual(self._channel)


class _Residual(Mapping[int, Vector]):
    def __init__(self, channel: AppEnd) -> None:
        self._channel, self._segments = channel, set(channel.call("residual_segments", None))

    def __getitem__(self, index: int) -> Vector:
        if index not in self._segments:
            raise KeyError(index)
        return cast(Vector, self._channel.call("residual", index))

    def __contains__(self, index: object) -> bool:
        return index in self._segments

    def __iter__(self) -> Iterator[int]:
        return iter(self._segments)

    def __len__(self) -> int:
        return len(self._segments)


@dataclasses.dataclass
class _Round:
    trained: Trained
    encoder: UpdateEncoder
    run: MethodRun | None
    state: Mapping[str, Array] = dataclasses.field(default_factory=dict)  # of the method, after encoding


class LocalTrainer:
    """Takes the place of the `Client` in a `Site`, which sets the attributes that a client has.

    counts: the names of the metrics that are numbers of rows
    baseline: what an evaluation trains before it scores
    """

    on_notice: Callable[[Notice], None]
    count_samples: Callable[[str], int]
    declared_memory: int | None = None
    digests = ""
    newest = None  # a standing site keeps the final version, not the best one

    def __init__(self, channel: AppEnd, folders: AppFolders, site: str, methods: Iterable[ClientMethod],
                 counts: set[str], baseline: Baseline | None = None) -> None:
        self._baseline = baseline
        self._channel, self._folders, self._site, self._counts = channel, folders, site, counts
        self._given, self._store = methods, MethodStore(folders.state)
        self._round: _Round | None = None
        self._own: Mapping[int, Sliced] = {}
        self.notices: list[Notice] = []
        self.check_ins = self

    def backend(self) -> Backend:
        """Reports that the app has loaded its data, and waits until the worker has opened its state."""
        self._state = AppState(self._folders.state, self._channel, self._channel.call(RETURN, None))
        return Backend(self._state, cast(Any, lambda: None), cast(Any, lambda *_: self),
                       cast(Any, self._serve), lambda _: self._channel.call("manifest", None))

    def check_in(self) -> None:
        self._channel.call("declare", self.declared_memory, self.digests)

    def missed(self) -> None:
        """The worker checks in again whenever the number of rows changes."""

    def close(self) -> None:
        self._round = None

    def _serve(self, _client: object, training: Training, console: SiteConsole, _rounds: object) -> bool:
        self._training, self._console, self._methods = training, console, by_name(self._given)
        self._rows = self._state.samples  # in an evaluation, the worker's facts replace them by 1
        serving = {name: self._after_facts(getattr(self, f"_{name}")) for name in CALLS}
        return bool(self._channel.call(RETURN, self._state.samples, serving=serving))

    def _after_facts(self, handler: Callable[..., Any]) -> Callable[..., Any]:
        def handle(facts: Fields, *arguments: Any) -> Any:
            self._state.learn(facts)
            return handler(*arguments)

        return handle

    def _vectors(self, files: Files) -> Any:
        return {block: VectorFile(self._folders.blocks / name, length, identity)
                for block, (name, length, identity) in files.items()}

    def _archive(self) -> None:
        archive(self._folders.state)
        self._state.asked = None

    def _count(self, reason: str) -> int:
        return self.count_samples(reason)

    def _notice(self, notice: Notice) -> str:
        self.on_notice(notice)
        return self._console.warned

    def _require_fit(self, manifest: Fields) -> None:
        self._manifest = manifest
        self._training.require_fit(manifest)

    def _require_method(self, plan: Fields) -> None:
        requested(plan, self._methods)

    def _settle(self) -> None:
        self._training.settle()

    def _own_blocks(self) -> list[int]:
        self._own = self._training.own_vectors()
        return list(self._own)

    def _narrow(self, plan: Fields) -> list[int]:
        return list(self._training.narrow(plan, self._manifest)["assignment"]["trainBlocks"])

    def _train(self, announcement: Fields, files: Files) -> Fields:
        plan, training, self._own = announcement["plan"], self._training, {}
        encoder, unrounded = UpdateEncoder(self._site, plan, self._manifest), self._unrounded(plan)
        trained, run = train_with_method(training, *requested(plan, self._methods), self._store, announcement,
                                         self._manifest, self._vectors(files), encoder, self._state,
                                         training.say)
        self._round, hooks = _Round(trained, encoder, run), None
        if run and encoder.method:
            hooks = ([each["index"] for each in encoder.segments if run.segments.is_silent(each)],
                     run.segments.replaces, run.segments.grid)
        return {"metrics": trained.metrics, "tensors": training.trained_tensors(), "hooks": hooks,
                "uploads": run.uploads if run else None, "unrounded": unrounded}

    def _unrounded(self, plan: Fields) -> list[int]:
        """The blocks whose training begins from exactly the received values, which the worker has."""
        layout, types = self._training._layout, self._training.model.types()
        assert layout
        return [block for block in plan["assignment"]["trainBlocks"] if not looks_ahead(plan)
                and all(types[name] in ("float32", "float64") for name in layout.places[block])]

    def _evaluate(self, plan: Fields, files: Files) -> dict[str, float]:
        return self._training.evaluate(plan, self._vectors(files))

    def _outcomes(self, plan: Fields, files: Files) -> Fields:
        received = self._vectors(files)
        if self._baseline:
            rows = self._rows if self._rows > 1 else self.count_samples("the baseline")
            self._baseline.train(self._training, plan, received, rows)
            received = {}
        return vars(scored(self._training, plan, received, self._counts))

    def _read(self, which: str, block: int, begin: int, end: int) -> Vector:
        vectors = self._own if which == "own" else getattr(self._current.trained, which)
        return np.asarray(vectors[block][begin:end], np.float32)

    @property
    def _current(self) -> _Round:
        assert self._round
        return self._round

    @property
    def _run(self) -> MethodRun:
        assert self._current.run
        return self._current.run

    def _values(self, segment: Fields, values: Vector) -> Vector:
        return self._run.segments.values(segment, values)

    def _after_encoding(self) -> None:
        coded = iter(lambda: self._channel.call("coded", None), None)
        self._current.state = self._run.after_encoding(coded, self._current.encoder)

    def _release(self) -> None:
        self._round = None

    def _stage_method(self, announcement: Fields) -> None:
        self._store.stage(self._run.method, announcement, self._current.state)
        self._current.state = {}

    def _settle_method(self, plan_id: int, aggregated: bool | None) -> None:
        self._store.settle(plan_id, aggregated)

    def _forget_methods(self) -> None:
        self._store.forget_lost_rounds()

    def _load_final(self, newest: Fields, files: Files) -> None:
        load_final(self._training, self._manifest, newest, self._vectors(files))
