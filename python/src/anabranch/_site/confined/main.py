# SPDX-License-Identifier: Apache-2.0
"""The process that runs an app: `python -m anabranch._site.confined.main FOLDER SITE`."""

from __future__ import annotations

import contextlib
import os
import pathlib
import sys
import time
import traceback
from collections.abc import Generator
from typing import Any

from anabranch._apps import requirements
from anabranch._apps.analyses import analyze_of
from anabranch._apps.code import AppCode, import_app
from anabranch._base import documents, held_files
from anabranch._base.presence import exists
from anabranch._base.vectors import Array
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._questions.analyses import own_analysis
from anabranch._questions.evaluations.app_models import floor_of_sums, noting_counts
from anabranch._questions.evaluations.baselines import Baseline, rounds_in
from anabranch._site import analysis_runs, failure, provenance, working_folder
from anabranch._site.confined import denials, final_models
from anabranch._site.confined.channel import RETURN, AppEnd
from anabranch._site.confined.folders import AppFolders
from anabranch._site.confined.local_trainer import LocalTrainer
from anabranch._site.run_process import CANNOT_WRITE
from anabranch._site.worker_config import WorkerConfig, is_first_rank, leave_ranks
from anabranch._tables.table_format import declare
from anabranch._training.join.options import SiteOptions
from anabranch._training.join.ranks import run_site
from anabranch._training.join.site import Backend
from anabranch.errors import AnabranchError


def main(folders: AppFolders, site: str) -> None:
    channel, config = _take_standard_input(), WorkerConfig.read(folders.run)
    is_first = is_first_rank()
    if config.task != "training" and not leave_ranks():
        return
    try:
        if is_first:
            channel.send(RETURN, [None])
        working_folder.enter(folders.work)
        sys.argv[1:] = []  # some libraries parse it
        if exists(listed := folders.code / requirements.FILE):
            requirements.require_installed({listed.name: held_files.read_bytes(listed).decode()})
        declare(config.tables, config.max_memory)
        if config.task == "analysis":
            _Analysis(folders, config).serve(channel)
        else:
            _train(channel, folders, config, site, is_first)
    except (Exception, SystemExit) as problem:
        _fail(problem, folders, config)


def _take_standard_input() -> AppEnd:
    """The app finds it empty. On Windows, the answers take the standard output too."""
    reading, writing = os.dup(0), os.dup(1 if sys.platform == "win32" else 0)
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    if sys.platform == "win32":
        os.dup2(2, 1)
    return AppEnd(open(reading, "rb", closefd=False), open(writing, "wb", closefd=False))


def _fail(problem: BaseException, folders: AppFolders, config: WorkerConfig) -> None:
    """Ends at once, because the worker reads the report only then, and the app's threads may never end."""
    with contextlib.suppress(OSError):
        traceback.print_exc()
        sys.stdout.flush()
    try:
        documents.write(folders.state / f"failure-{time.time_ns()}-{os.getpid()}.json",
                        failure.report(problem, folders.code, config.share_errors)
                        | {"signs": denials.signs_of(problem)})
    except AnabranchError:
        os._exit(CANNOT_WRITE)
    os._exit(1)


def _train(channel: AppEnd, folders: AppFolders, config: WorkerConfig, site: str, is_first: bool) -> None:
    """Also for an evaluation."""
    trains, counts = config.task == "training", set[str]()
    code = AppCode(import_app(folders.code), config.extra, config.seed, config.input)
    rounds = None if trains else rounds_in(config.extra)
    options = code.load_data(config.paths, trains or bool(rounds))
    if is_first:
        channel.call("inputs", code.datasets, provenance.package_versions())
    floor: Any = SharedFloor(**config.floor, journal=pathlib.Path(), shows_own=config.shows_own)
    baseline = Baseline(rounds, floor.min_rows) if rounds else None
    if not trains:
        floor = floor_of_sums(floor)
        options["evaluate"] = options.get("evaluate") and noting_counts(options["evaluate"], counts)
    data, options["methods"] = options.pop("data", None), options.get("methods", ())
    trainer = LocalTrainer(channel, folders, site, options["methods"], counts, baseline)

    @contextlib.contextmanager
    def opening() -> Generator[Backend]:
        yield trainer.backend()

    result = run_site(Invitation(config.federation, client=site), code.make_model,
                      code.fit if trains or baseline else None, data,
                      SiteOptions(floor=floor, alone=False, max_memory=config.max_memory, **options),
                      opening())
    if is_first and trains:
        final_models.send(channel, result, folders.state / "final")


class _Analysis:
    """The generator of an app's own analysis, which the worker advances."""

    def __init__(self, folders: AppFolders, config: WorkerConfig) -> None:
        self._analyze = analyze_of(import_app(folders.code), config.extra)
        self._meter = analysis_runs.meter_of(config.max_memory) if config.max_memory else None
        self._table: dict[str, Array] = {}
        self._steps: Any = None

    def serve(self, channel: AppEnd) -> None:
        channel.call(RETURN, None, serving={"column": self._column, "begin": self._begin, "step": self._step})

    def _column(self, name: str, values: Array) -> None:
        self._table[name], self._steps = values, None

    def _begin(self) -> bool:
        self._steps, self._table = self._analyze(self._table), {}
        return isinstance(self._steps, Generator)

    def _step(self, totals: Any) -> documents.Document:
        try:
            sent = self._steps.send(totals)
        except StopIteration as end:
            step = {"result": own_analysis._plain(end.value)}
        else:
            step = {"arrays": own_analysis._arrays(sent if isinstance(sent, tuple) else (sent,)),
                    "isTuple": isinstance(sent, tuple)}
        return step | {"memory": self._meter.highest() if self._meter else 0}


if __name__ == "__main__":
    main(AppFolders(pathlib.Path(sys.argv[1])), sys.argv[2])
