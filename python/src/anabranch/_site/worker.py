# SPDX-License-Identifier: Apache-2.0
"""The process that takes part in one run: `python -m anabranch._site.worker FOLDER LEASE`.

Without a folder, it takes part in one question after the other; see `kept_workers`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import queue
import subprocess
import sys
import threading
import time
import traceback
import warnings
import zipfile
from collections.abc import Iterator
from typing import Any

import numpy as np

from anabranch._apps import requirements
from anabranch._apps.analyses import analyze_of
from anabranch._apps.archive import is_app
from anabranch._apps.code import AppCode, import_app
from anabranch._base import documents, held_files
from anabranch._base._durable import replacing
from anabranch._base.file_lock import locked
from anabranch._base.presence import exists
from anabranch._base.vectors import chunks
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.transport import shared_job, token_source
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.signing_key import read_signing_key
from anabranch._questions.evaluations.app_models import evaluate
from anabranch._questions.studies.stored import is_study
from anabranch._site import (
    analysis_runs,
    copies,
    downloads,
    failure,
    provenance,
    restores,
    site_sets,
    study_runs,
    watchdog,
    working_folder,
)
from anabranch._site.run_process import CANNOT_WRITE
from anabranch._site.worker_config import WorkerConfig
from anabranch._tables.table_format import declare
from anabranch._training.client.client import downloaded, following_restore, restarted_after
from anabranch._training.model.adapter import BASE_DIGESTS
from anabranch._training.model.model import model_of
from anabranch._training.model.wrappers import unwrap
from anabranch.errors import AnabranchError
from anabranch.join import Result, join

_watchdogs: list[subprocess.Popen[bytes]] = []  # Python warns of a running child that nothing refers to


def main(folder: pathlib.Path, lease: pathlib.Path) -> int:
    os.environ[watchdog.VARIABLE] = str(lease)
    if os.getpid() == 1:  # no process in a container can kill its first one
        return subprocess.call([sys.executable, "-m", watchdog.WORKER, folder, lease])
    if sys.platform == "win32":
        threading.Thread(target=_exit_without_service, args=(lease,), daemon=True).start()
    else:
        _watchdogs.append(watchdog.watch(str(lease), os.getpid()))
    working_folder.enter(folder / "work")
    try:
        return _serve(folder)
    finally:
        shared_job.close_idle()


def serve_questions() -> int:
    lines = queue.SimpleQueue[str]()
    threading.Thread(target=_read_input, args=(lines,), daemon=True).start()
    while True:
        try:
            folder = pathlib.Path(json.loads(lines.get(timeout=1)))
        except queue.Empty:
            shared_job.serve_idle()
            continue
        with open(folder / "log.txt", "ab") as log:
            for stream in sys.stdout, sys.stderr:
                os.dup2(log.fileno(), stream.fileno())
        with warnings.catch_warnings():  # so that each run's log gets its own
            if status := _serve(folder):
                os._exit(status)  # an ordinary exit would wait for the thread that reads the input


def _read_input(lines: queue.SimpleQueue[str]) -> None:
    for line in sys.stdin:
        lines.put(line)
    os._exit(0)  # the service has ended


def _serve(folder: pathlib.Path) -> int:
    config = WorkerConfig.read(folder)
    downloaded.set(lambda size: downloads.add(folder, size))
    following_restore.set(lambda newest: _reporting_restore(folder, newest))
    if config.holds_round:
        restarted_after.set(failure.is_temporary)
    try:
        is_first = os.environ.get("RANK", "0") == "0"
        if config.task != "training":  # these need one process, whatever the launch command starts
            if not is_first:
                return 0
            for name in "RANK", "LOCAL_RANK", "WORLD_SIZE":
                os.environ.pop(name, None)
            copies.require_same_data(folder, config)
        result = _take_part(folder, config, is_first)
        if is_first:
            documents.write(folder / "finished.json", {"result": result})
        return 0
    except (Exception, SystemExit) as problem:
        with contextlib.suppress(OSError):
            traceback.print_exc()
        try:
            # The time orders the failures of several ranks; the first one has caused the others.
            documents.write(folder / f"failure-{time.time_ns()}-{os.getpid()}.json",
                            failure.report(problem, folder / "code", config.share_errors))
        except AnabranchError:
            os._exit(CANNOT_WRITE)  # an ordinary exit has another status if the log cannot be flushed
        return 1


@contextlib.contextmanager
def _reporting_restore(folder: pathlib.Path, newest: Fields) -> Iterator[None]:
    """The service ends this process, and starts another once the server has acted on the report."""
    restores.note(folder, newest)
    yield
    while True:
        time.sleep(1)


def _exit_without_service(lease: pathlib.Path) -> None:
    """For a launch command that leads out of the service's job object."""
    with open(lease, "a", opener=held_files.opener) as stream:
        while not locked(stream):
            time.sleep(0.2)
    os._exit(1)


def _take_part(folder: pathlib.Path, config: WorkerConfig, saves: bool) -> str:
    """Returns what the site's administrator is told at the end."""
    floor = SharedFloor(**config.floor, journal=pathlib.Path(config.journal), shows_own=config.shows_own)
    if floor.epsilon and not exists(floor.journal):
        raise AnabranchError(f"{floor.journal} is missing, so the spent privacy budget is unknown. Restore "
                             "that file, and make sure that a launch command can see it")
    floor.journal.parent.mkdir(0o700, parents=True, exist_ok=True)
    if exists(listed := folder / "code" / requirements.FILE):
        requirements.require_installed({listed.name: held_files.read_bytes(listed).decode()})
    if config.token_callback:  # a launch command may not pass the environment on
        os.environ[token_source.VARIABLE] = config.token_callback
    invitation = dataclasses.replace(Invitation.read(config.invitation), federation=config.federation,
                                     key=read_signing_key(config.key))
    token_source.callback_for(invitation)  # before the app's modules could be taken for those that it imports
    paths, state = config.paths, folder / "state"
    declare(config.tables, config.max_memory)
    read_at = time.time()
    if config.task == "statistics":
        return analysis_runs.summarize(invitation, folder, config, paths, floor)
    sys.argv[1:] = []  # some libraries parse it
    if config.task == "analysis" and is_study(config.input):
        return study_runs.answer(invitation, folder, config, floor)
    if config.task == "analysis":
        generator = analyze_of(import_app(folder / "code"), config.extra) if is_app(config.code) else None
        return analysis_runs.analyze(invitation, folder, config, paths, floor, generator)
    if config.task == "evaluation" and not is_app(config.code):
        analysis_runs.evaluate(invitation, folder, config, paths, floor)
        return "the evaluation is complete"
    code = AppCode(import_app(folder / "code"), config.extra, config.seed, config.input)
    options = {**code.load_data(paths, config.task == "training"), "max_memory": config.max_memory}
    if saves:
        provenance.note_inputs(folder, code.datasets, read_at)
    if config.task == "evaluation":
        evaluate(invitation, code.make_model, state, floor, analysis_runs.limits_of(config, floor),
                 site_sets.clearance_in(folder), **options)
        return "the evaluation is complete"
    result = join(invitation, code.make_model, code.fit, state=state, floor=floor, alone=False, **options)
    if not result.finished:
        raise KeyboardInterrupt
    if saves:
        _save(result, folder)
    return str(result.together or f"{result.counted} rounds counted")


def _save(result: Result, folder: pathlib.Path) -> None:
    if getattr(unwrap(result.model), "peft_config", None):
        result.save_adapter(folder / "adapter")
        documents.write(folder / "adapter" / BASE_DIGESTS, {"digests": result._base_digests or {}})
    else:
        _save_tensors(result.model, folder / "model.npz")
    if result.personal is not None:
        _save_tensors(result.personal, folder / "personal.npz")


def _save_tensors(module: Any, file: pathlib.Path) -> None:
    """Writes in chunks, because a whole tensor might exceed the site's memory budget."""
    model = model_of(module)
    views, names = model.views(), model.unwrapped_names()
    views |= {alias: views[name] for alias, name in model.aliases().items()}
    with replacing(file) as stream, zipfile.ZipFile(stream, "w") as archive:
        for name, view in views.items():
            with archive.open(f"{names.get(name, name)}.npy", "w", force_zip64=True) as entry:
                header = {"descr": view.dtype.str, "fortran_order": False, "shape": view.shape}
                np.lib.format.write_array_header_1_0(entry, header)
                entry.writelines(view[part].tobytes() for part in chunks(len(view)))


if __name__ == "__main__":
    sys.exit(main(*map(pathlib.Path, sys.argv[1:])) if sys.argv[2:] else serve_questions())
