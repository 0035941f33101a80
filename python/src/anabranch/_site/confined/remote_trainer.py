# SPDX-License-Identifier: Apache-2.0
"""The worker's client, which trains through the app's process. `local_trainer` answers these calls.

Encoding, clipping, noise, masks and the privacy floor all stay here.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import pathlib
import re
import shutil
import tempfile
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import IO, Any, NamedTuple, cast

import numpy as np

from anabranch._base._durable import writing_to
from anabranch._base.vectors import CHUNK, Sliced, Vector
from anabranch._protocol.codec import UpdateEncoder
from anabranch._protocol.codec._noised import has_noise
from anabranch._protocol.codec.innovation import is_asked
from anabranch._protocol.codec.update import has_common_positions
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.storage.vector_file import FLOAT_BYTES, VectorFile
from anabranch._protocol.transport.download import length_of, segments_by_block
from anabranch._protocol.transport.runs import RunStart
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.reported import MAX_SAMPLES, limited, sendable
from anabranch._site.confined.channel import RETURN, Handlers, InvalidAnswer, of_type, vector, whole
from anabranch._site.confined.process import AppProcess
from anabranch._training.budget.span_levels import with_span
from anabranch._training.client.client import Client
from anabranch._training.client.early_manifest import current_manifest
from anabranch._training.client.state import Pending, State
from anabranch._training.client.trainer import Trained
from anabranch._training.client.training import INNOVATION_METRICS, asked_by
from anabranch._training.join.console import SiteConsole
from anabranch._training.methods.method_api import Grid
from anabranch._training.methods.method_checks import checked_grid
from anabranch.errors import WarnOnce

UNTRAINED = PREFIX + "untrained"  # any other metric with this prefix would steer the protocol
_DIGESTS = re.compile(r"[0-9a-f]{0,8}(\.[0-9a-f]{0,8}){0,8}")
_ADAPTERS = 6  # the only position in the word of digests that cannot depend on the rows


class WorkerState(State):
    """The app's process has the training's files in a folder of its own.

    growth: returns the bytes of max_memory that the worker uses
    """

    def __init__(self, app: AppProcess, invitation: Invitation, growth: Callable[[], int]) -> None:
        self._app, self._growth = app, growth
        super().__init__(app.folders.state.parent, invitation.federation, invitation.client)

    @property
    def downloads(self) -> pathlib.Path:
        return self._app.folders.blocks

    def facts(self) -> Fields:
        """What the app's process needs to know of this state."""
        return {"samples": self.samples, "rounds": self.rounds, "pending": bool(self.pending),
                "_answered": self._answered, "growth": self._growth()}

    def prepare(self, *arguments: Any, **options: Any) -> Pending:
        pending = super().prepare(*arguments, **options)
        self._forget_training()
        return pending

    def forget_lost_rounds(self) -> None:
        self._forget_training()
        super().forget_lost_rounds()

    def enter_run(self, start: RunStart, newest: Fields) -> pathlib.Path | None:
        if not self._belongs_to(start, newest):
            self._app.call("archive", self.facts())
        return super().enter_run(start, newest)

    def _forget_training(self) -> None:
        shutil.rmtree(self._app.folders.state / "training", ignore_errors=True)  # it follows no link


class RemoteClient(Client):
    """Its client methods are those of the app's process."""

    def __init__(self, app: AppProcess, invitation: Invitation, topics: Topics, state: WorkerState,
                 console: SiteConsole, floor: PrivacyFloor, remote: RemoteTrainer) -> None:
        super().__init__(invitation, topics, state, cast(Any, remote), console, floor=floor)
        self._app, self._remote = app, remote
        self._method_store = self._writer._method_store = cast(Any, _RemoteMethodStore(remote))
        self.count_samples = remote.count
        self.on_notice = lambda notice: setattr(console, "warned",
                                                of_type(remote.call("notice", notice), str))
        remote.client = self

    def advance(self) -> None:
        self._app.require_alive()
        super().advance()

    def _method_for(self, plan: Fields) -> tuple[Any, Mapping[str, float]]:
        self._remote.call("require_method", plan)
        return None, {}

    def _call_trainer(self, method: Any, parameters: Mapping[str, float], task: Fields, manifest: Fields,
                      received: Any, encoder: UpdateEncoder) -> tuple[Trained, Any]:
        return self._remote.train(task, received, encoder)

    def _prepare(self, *arguments: Any, **options: Any) -> None:
        super()._prepare(*arguments, **options)
        if not self._reusable:
            self._remote.release()


class RemoteTrainer:
    """Checks whatever the app's process answers. client: is set once the app is ready"""

    streams = True
    client: Client

    def __init__(self, app: AppProcess, state: WorkerState, floor: PrivacyFloor, site: str) -> None:
        self._app, self._state, self._has_noise = app, state, bool(floor.noise)
        self.warn = WarnOnce(site)
        self._manifest: Fields = {}
        self._lengths: dict[int, int] = {}  # by block
        self._tensors: set[str] = set()
        self._reading: Handlers = {}  # of the residual, until the update is written
        self._copies = contextlib.ExitStack()

    def begin(self, topics: Topics) -> None:
        """Has the app's process build the model, and check its data."""
        serving = {"manifest": lambda _: current_manifest(topics), "samples": self._keep_samples}
        self._keep_samples(self._app.call(RETURN, self._state.facts() | {"asked": self._state.asked},
                                          serving=serving))

    def call(self, name: str, *arguments: Any, serving: Handlers | None = None) -> Any:
        return self._app.call(name, self._state.facts(), *arguments,
                              serving={**self._reading, **(serving or {})})

    def _call_loop(self, name: str, *arguments: Any) -> Any:
        """Only while it prepares or trains a round may the app's process change what the site declares."""
        return self.call(name, *arguments, serving={"samples": self._keep_samples, "declare": self._declare})

    def count(self, reason: str) -> int:
        return whole(self._call_loop("count", reason), 0, MAX_SAMPLES)

    def _keep_samples(self, samples: Any) -> None:
        before, self._state.samples = self._state.samples, whole(samples, 0, MAX_SAMPLES)
        if samples:
            self._state.save()
        if before and samples != before and hasattr(self, "client"):
            self.client.check_ins.missed()

    def _declare(self, memory: Any, digests: Any) -> None:
        if not _DIGESTS.fullmatch(of_type(digests, str)) or self._has_noise and any(
                each for position, each in enumerate(digests.split(".")) if position != _ADAPTERS):
            raise InvalidAnswer("digests that it may not send")
        self.client.declared_memory = None if memory is None else whole(memory, 0, 2**63 - 1)
        self.client.digests = digests
        self.client.check_in()

    def require_fit(self, manifest: Fields) -> None:
        self._manifest = self._app.vocabulary.of_run["manifest"] = manifest
        self._lengths = {block: length_of(each) for block, each in segments_by_block(manifest).items()}
        self.call("require_fit", manifest)

    def settle(self) -> None:
        self.call("settle")

    def own_vectors(self) -> dict[int, Sliced]:
        """The cache compares them with the announced digests."""
        blocks = of_type(self.call("own_blocks"), list)
        return {block: self._vector("own", block) for block in self._lengths if block in blocks}

    def narrow(self, plan: Fields, manifest: Fields) -> Fields:
        self.release()
        self._has_noise |= has_noise(plan)
        self._app.vocabulary.of_run["plan"] = plan
        assignment, blocks = plan["assignment"], self._call_loop("narrow", plan)
        if blocks == assignment["trainBlocks"]:
            return plan
        for span in assignment["spans"]:
            if span["trainBlocks"] == blocks and set(blocks) < set(assignment["trainBlocks"]):
                return with_span(plan, span["trainBlocks"])
        raise InvalidAnswer("blocks that the plan does not offer")

    def train(self, announcement: Fields, received: Mapping[int, VectorFile], encoder: UpdateEncoder
              ) -> tuple[Trained, _RemoteRun | None]:
        plan, segments = announcement["plan"], encoder.segments
        residual = functools.cache(lambda: self._state.residual_on_disk(announcement, segments))
        self._reading = {"residual_segments": lambda _: list(residual()),
                         "residual": lambda index: residual()[index]}
        self._state.asked = asked_by(plan)
        found = of_type(self._call_loop("train", announcement, files_of(received)), dict)
        names = {tensor["name"] for block in self._manifest["blocks"] for tensor in block["tensors"]}
        self._tensors = names.intersection(of_type(found["tensors"], list))
        blocks, unrounded = plan["assignment"]["trainBlocks"], of_type(found["unrounded"], list)
        # Only a bound on the whole update rests on an earlier reading of its values.
        is_bounded = has_noise(plan) or (plan["protection"] or {}).get("clip")
        read = self._copy if is_bounded else self._vector
        old: dict[int, Sliced] = {block: received[block] if block in unrounded else read("old", block)
                                  for block in blocks}
        trained = Trained(old, {block: read("new", block) for block in blocks},
                          self.metrics(found["metrics"], INNOVATION_METRICS if is_asked(plan) else 0))
        if found["hooks"] is not None:
            encoder.method = self._hooks(plan, *found["hooks"])
        return trained, None if found["uploads"] is None else _RemoteRun(self, bool(found["uploads"]))

    def _hooks(self, plan: Fields, silent: Any, replaces: Any, grid: Any) -> _RemoteHooks:
        encoding = plan["encoding"]
        if silent and (encoding["reference"] != "DELTA" or has_common_positions(plan)):
            raise InvalidAnswer("an update without some segments, although the plan needs all")
        if grid is not None:
            grid = checked_grid(Grid(whole(grid[0], 1, 16), of_type(grid[1], float), of_type(grid[2], float)),
                                encoding)
        return _RemoteHooks(self, set(silent), bool(replaces), grid)

    def trained_tensors(self) -> set[str]:
        return self._tensors

    def evaluate(self, plan: Fields, received: Mapping[int, VectorFile]) -> dict[str, float]:
        return self.metrics(self.call("evaluate", plan, files_of(received)), 0)

    def metrics(self, sent: Any, reserved: int) -> dict[str, float]:
        metrics = sendable(of_type(sent, dict), self.warn)
        for name in [name for name in metrics if name.startswith(PREFIX) and name != UNTRAINED]:
            self.warn(f"metric {name!r} is dropped: names that begin with {PREFIX} are reserved")
            del metrics[name]
        return limited(metrics, reserved - ("samples" in metrics), self.warn)

    def release(self) -> None:
        """Frees what the last training has left for its update."""
        if self._reading:
            self._reading = {}
            self._copies.close()
            self.call("release")

    def close(self) -> None:
        self._copies.close()

    def _vector(self, which: str, block: int) -> _RemoteVector:
        return _RemoteVector(self, which, block, self._lengths[block])

    def _copy(self, which: str, block: int) -> _FirstReading:
        return _FirstReading(self._vector(which, block), self._state.folder, self._file)

    @functools.cached_property
    def _file(self) -> _Chunks:
        """One for all blocks, because a model may have more than a process may have open files."""
        with writing_to(self._state.folder):
            stream = self._copies.enter_context(tempfile.TemporaryFile(dir=self._state.folder, buffering=0))
        self._copies.callback(delattr, self, "_file")
        return _Chunks(stream)


def files_of(vectors: Mapping[int, VectorFile]) -> dict[int, tuple[str, int, bytes]]:
    return {block: (each.path.name, len(each), each.identity) for block, each in vectors.items()}


@dataclasses.dataclass(frozen=True)
class _RemoteVector:
    trainer: RemoteTrainer
    which: str
    block: int
    length: int

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, part: slice, /) -> Vector:
        begin, end, _ = part.indices(self.length)
        return vector(self.trainer.call("read", self.which, self.block, begin, end), np.float32,
                      max(0, end - begin))


class _Chunks:
    """A temporary file to which vectors are appended."""

    def __init__(self, stream: IO[bytes]) -> None:
        self._stream, self._length = stream, 0

    def append(self, values: Vector) -> int:
        """Returns the position of the first value."""
        self._stream.seek(FLOAT_BYTES * self._length)
        rest = values.data.cast("B")
        while rest:
            rest = rest[self._stream.write(rest):]
        self._length += len(values)
        return self._length - len(values)

    def read_into(self, values: Vector, position: int) -> None:
        self._stream.seek(FLOAT_BYTES * position)
        cast(Any, self._stream).readinto(values.data)


class _FirstReading:
    """Asks for each chunk once. Otherwise the app could show one vector to clipping, and send another.

    Chunks that the update leaves out, such as those of a frozen base, are never asked for.
    """

    def __init__(self, source: Sliced, folder: pathlib.Path, file: _Chunks) -> None:
        self._source, self._folder, self._file = source, folder, file
        self._positions: dict[int, int] = {}

    def __len__(self) -> int:
        return len(self._source)

    def __getitem__(self, part: slice, /) -> Vector:
        begin, end, _ = part.indices(len(self))
        values = np.empty(max(0, end - begin), np.float32)
        for start in range(begin - begin % CHUNK, end, CHUNK):
            if start not in self._positions:
                chunk = self._source[start:start + CHUNK]
                with writing_to(self._folder):
                    self._positions[start] = self._file.append(chunk)
            first, last = max(begin, start), min(end, start + CHUNK)
            self._file.read_into(values[first - begin:last - begin], self._positions[start] + first - start)
        return values


class _RemoteHooks(NamedTuple):
    """The `SegmentHooks` of the round's client method."""

    trainer: RemoteTrainer
    silent: Collection[int]
    replaces: bool
    grid: Grid | None

    def is_silent(self, segment: Fields) -> bool:
        return segment["index"] in self.silent

    def values(self, segment: Fields, values: Vector, /) -> Vector:
        if not self.replaces:
            return values
        return vector(self.trainer.call("values", segment, values), np.float32, len(values))


class _RemoteRun(NamedTuple):
    """Stands for the round's `MethodRun`, whose state never leaves the app's process."""

    trainer: RemoteTrainer
    uploads: bool
    method: None = None

    def after_encoding(self, coded: Iterable[Fields], *_: object) -> None:
        parts = iter(coded)
        self.trainer.call("after_encoding", serving={"coded": lambda _: next(parts, None)})


class _RemoteMethodStore(NamedTuple):
    trainer: RemoteTrainer

    def stage(self, method: None, announcement: Fields, state: None) -> None:
        self.trainer.call("stage_method", announcement)

    def settle(self, plan_id: int, aggregated: bool | None) -> None:
        self.trainer.call("settle_method", plan_id, aggregated)

    def forget_lost_rounds(self) -> None:
        self.trainer.call("forget_methods")
