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
from collections.abc import Iterator

from anabranch._apps.archive import is_app
from anabranch._base import documents, held_files
from anabranch._base.file_lock import locked
from anabranch._base.presence import exists
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.transport import shared_job, token_source
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.signing_key import read_signing_key
from anabranch._questions.studies.stored import is_study
from anabranch._site import (
    analysis_runs,
    copies,
    downloads,
    failure,
    restores,
    study_runs,
    watchdog,
)
from anabranch._site.run_process import CANNOT_WRITE
from anabranch._site.worker_config import WorkerConfig, is_first_rank, leave_ranks
from anabranch._tables.table_format import declare
from anabranch._training.client.client import downloaded, following_restore, restarted_after
from anabranch.errors import AnabranchError
lazy from anabranch._site.confined import runs as app_runs
lazy from anabranch._site.confined.process import AppProcess

_watchdogs: list[subprocess.Popen[bytes]] = []  # Python warns of a running child that nothing refers to


def main(folder: pathlib.Path, lease: pathlib.Path) -> int:
    os.environ[watchdog.VARIABLE] = str(lease)
    if os.getpid() == 1:  # no process in a container can kill its first one
        return subprocess.call([sys.executable, "-m", watchdog.WORKER, folder, lease])
    if sys.platform == "win32":
        threading.Thread(target=_exit_without_service, args=(lease,), daemon=True).start()
    else:
        _watchdogs.append(watchdog.watch(str(lease), os.getpid()))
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
        if config.task != "training":
            if not leave_ranks():
                return 0
            copies.require_same_data(folder, config)
        if is_first_rank():
            documents.write(folder / "finished.json", {"result": _take_part(folder, config)})
        else:
            with AppProcess(folder, config, Invitation.read(config.invitation).client) as app:
                app.join()
        return 0
    except (Exception, SystemExit) as problem:
        with contextlib.suppress(OSError):
            if not isinstance(problem, failure.Reported):  # the app's process has printed its own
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


def _take_part(folder: pathlib.Path, config: WorkerConfig) -> str:
    """Returns what the site's administrator is told at the end."""
    floor = SharedFloor(**config.floor, journal=pathlib.Path(config.journal), shows_own=config.shows_own)
    if floor.epsilon and not exists(floor.journal):
        raise AnabranchError(f"{floor.journal} is missing, so the spent privacy budget is unknown. Restore "
                             "that file, and make sure that a launch command can see it")
    floor.journal.parent.mkdir(0o700, parents=True, exist_ok=True)
    if config.token_callback:  # a launch command may not pass the environment on
        os.environ[token_source.VARIABLE] = config.token_callback
    invitation = dataclasses.replace(Invitation.read(config.invitation), federation=config.federation,
                                     key=read_signing_key(config.key))
    declare(config.tables, config.max_memory)
    if is_app(config.code):
        return app_runs.take_part(invitation, folder, config, floor)
    if config.task == "statistics":
        return analysis_runs.summarize(invitation, folder, config, config.paths, floor)
    if config.task == "analysis" and is_study(config.input):
        return study_runs.answer(invitation, folder, config, floor)
    if config.task == "analysis":
        return analysis_runs.analyze(invitation, folder, config, config.paths, floor, None)
    analysis_runs.evaluate(invitation, folder, config, config.paths, floor)
    return "the evaluation is complete"


if __name__ == "__main__":
    sys.exit(main(*map(pathlib.Path, sys.argv[1:])) if sys.argv[2:] else serve_questions())
