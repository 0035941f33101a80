# SPDX-License-Identifier: Apache-2.0
"""How a worker takes part in a run with an app: a training, an evaluation or the app's own analysis."""

from __future__ import annotations

import contextlib
import pathlib
import re
import sys
import time
from collections.abc import Callable, Generator, Mapping
from typing import Any

import numpy as np

from anabranch._base.memory.context import has_budget
from anabranch._base.printable import printable
from anabranch._base.vectors import Array
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.idle_readers import IdleReaders
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.reported import MAX_SAMPLES
from anabranch._questions.evaluations.app_models import Evaluator, floor_of_sums
from anabranch._questions.evaluations.outcomes import Outcomes
from anabranch._questions.totals.sums_handler import SumsHandler
from anabranch._site import analysis_runs, provenance, site_sets
from anabranch._site.confined import final_models
from anabranch._site.confined.channel import InvalidAnswer, of_type, vector, whole
from anabranch._site.confined.process import AppProcess
from anabranch._site.confined.remote_trainer import RemoteClient, RemoteTrainer, WorkerState, files_of
from anabranch._site.worker_config import WorkerConfig
from anabranch._training.join.console import SiteConsole
from anabranch._training.join.rounds import take_part_until_loaded
lazy from anabranch._base.memory.allocator import ADAPTED, unmapping_from
lazy from anabranch._base.memory.process import Meter, eager_free

MAX_SCORE_CHARACTERS = 300
_VERSION = re.compile(r"\d[\w.+!-]{0,39}", re.ASCII)


def take_part(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig, floor: SharedFloor) -> str:
    """Returns what the site's administrator is told at the end."""
    with AppProcess(folder, config, invitation.client) as app:
        if config.task == "analysis":
            app.wait({})
            analysis = _RemoteAnalysis(app)
            return analysis_runs.analyze(invitation, folder, config, config.paths, floor, analysis,
                                         lambda: analysis.memory)
        read_at = time.time()

        def note_inputs(datasets: Any, versions: Any) -> None:
            packages = {name: version for name, version in of_type(versions, dict).items()
                        if name in provenance.PACKAGES and _VERSION.fullmatch(of_type(version, str))}
            provenance.note_inputs(folder, config.data.keys() & datasets, read_at, packages=packages)

        app.wait({"inputs": note_inputs})
        return (_train if config.task == "training" else _evaluate)(app, invitation, config, floor)


@contextlib.contextmanager
def _sharing_budget(limit: int | None) -> Generator[Callable[[], int]]:
    """Yields what measures the worker's growth. The app's process plans for both."""
    if not limit or sys.platform != "linux":
        # By default, glibc would return each segment's temporary arrays to Linux, and fault them in again.
        with unmapping_from(ADAPTED) if sys.platform == "linux" else contextlib.nullcontext():
            yield lambda: 0
        return
    with eager_free(), has_budget.set(True):
        meter = Meter(limit, shared=False)
        yield lambda: max(0, meter.used())


@contextlib.contextmanager
def _connected(app: AppProcess, invitation: Invitation, config: WorkerConfig, floor: PrivacyFloor
               ) -> Generator[tuple[RemoteClient, RemoteTrainer]]:
    with contextlib.ExitStack() as stack:
        growth = stack.enter_context(_sharing_budget(config.max_memory))
        state = stack.enter_context(contextlib.closing(WorkerState(app, invitation, growth)))
        topics = Topics(invitation)
        if not config.max_memory:  # a budget's plans leave no room for a consumer during training
            topics.idle_readers = stack.enter_context(contextlib.closing(IdleReaders(topics.cluster)))
        trainer = RemoteTrainer(app, state, floor, invitation.client)
        stack.callback(trainer.close)
        trainer.begin(topics)
        client = RemoteClient(app, invitation, topics, state, SiteConsole(), floor, trainer)
        with contextlib.closing(client):
            yield client, trainer


def _train(app: AppProcess, invitation: Invitation, config: WorkerConfig, floor: SharedFloor) -> str:
    with _connected(app, invitation, config, floor) as (client, trainer):
        if not take_part_until_loaded(client, client.listener, None, lambda newest, manifest, vectors:
                                      trainer.call("load_final", newest, files_of(vectors))):
            raise KeyboardInterrupt
        score = final_models.receive(app)
        app.dismiss()
        return printable(score)[:MAX_SCORE_CHARACTERS] or f"{client.state.rounds} rounds counted"


def _evaluate(app: AppProcess, invitation: Invitation, config: WorkerConfig, floor: SharedFloor) -> str:
    with _connected(app, invitation, config, floor_of_sums(floor)) as (client, trainer):
        def score(plan: Fields, received: Any) -> Outcomes:
            found = of_type(trainer.call("outcomes", plan, files_of(received)), dict)
            return _outcomes(found, trainer.metrics(found["metrics"], 0)).within(floor, trainer.warn)

        # To the job, sending sums is training with one row.
        client.state.samples = 1
        evaluator: Any = Evaluator(invitation.client, client.state.folder, trainer.require_fit, score,
                                   analysis_runs.limits_of(config, floor),
                                   site_sets.clearance_in(app.folders.run))
        client.trainer = evaluator
        client.hand_rounds_to(SumsHandler)
        client.take_part()
    return "the evaluation is complete"


def _outcomes(found: Fields, metrics: Mapping[str, float]) -> Outcomes:
    """The disclosure rule counts on one score for each row."""
    rows, scores = whole(found["rows"], 0, MAX_SAMPLES), vector(found["scores"], np.float64)
    if len(scores) not in (0, rows):
        raise InvalidAnswer("another number of scores than of rows")
    labelled = whole(found["labelled"], 0, 2**53)
    return Outcomes(rows, whole(found["correct"], 0, labelled), labelled, scores,
                    vector(found["positive"], np.bool_, len(scores)), bool(found["are_logits"]), metrics,
                    metrics.keys() & found["counts"])


class _RemoteAnalysis:
    """Stands for the app's `analyze`. `own_analysis` checks what it yields and returns.

    memory: the highest growth of the app's process, in bytes
    """

    def __init__(self, app: AppProcess) -> None:
        self._app, self.memory = app, 0

    def __call__(self, table: Mapping[str, Array]) -> Generator[Any, Any, Any] | None:
        for name, values in table.items():
            self._app.call("column", name, values)
        return self._steps() if self._app.call("begin") else None

    def _steps(self) -> Generator[Any, Any, Any]:
        totals = None
        while True:
            step = of_type(self._app.call("step", totals), dict)
            self.memory = max(0, of_type(step["memory"], int))
            if "result" in step:
                return step["result"]
            totals = yield tuple(step["arrays"]) if step["isTuple"] else step["arrays"][0]
