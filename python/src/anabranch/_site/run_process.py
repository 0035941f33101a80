# SPDX-License-Identifier: Apache-2.0
"""Starts, watches and restarts the process of one run."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import secrets
import subprocess
import sys
from time import monotonic
from typing import IO, TypeGuard

from anabranch._apps.archive import Archive
from anabranch._base import documents, held_files
from anabranch._base._durable import delete, make_private_folder, replacing
from anabranch._base.file_lock import locked
from anabranch._base.os_errors import os_reason
from anabranch._base.presence import exists
from anabranch._base.setbacks import DEVICE, UNCLEAR
from anabranch._site import watchdog
from anabranch._site.confined.folders import AppFolders
from anabranch._site.gate import Status
from anabranch._site.kept_workers import KeptWorker, KeptWorkers
from anabranch._site.process_tree import ProcessTree
from anabranch._site.worker_config import COMPLETE, WorkerConfig
from anabranch._site.working_folder import worker_environment
from anabranch.errors import AnabranchError

MAX_CRASHES = 3  # without a completed round in between
RETRY_SECONDS = 5
LONGEST_RETRY_SECONDS = 30  # well below a round's default deadline
HOLDING_RETRIES = 20  # for which the open round waits, even if the run could do without this site
PATIENCE_MINUTES = 10  # with a setback that may be permanent
FREE_THE_DEVICE = ("Free the GPU, set max_runs: 1 in site.yaml if the site's own runs share it, or use a "
                   "smaller batch or model")
CAUSE_CHARACTERS = 300  # so that the status has room for the remedy
CANNOT_WRITE = 75  # the status of a worker that cannot even report its failure
PROBE_BYTES = 64 << 10
STOP_SECONDS = 3
# Copies of the model and the site's own sums, which nothing needs after the run.
_CACHES = ("block-*", "download-*", "residual-*", "update-*", "initial", "answers.bin",
           "app/initial", "app/baseline", "blocks/*")


def cannot_write(reason: str) -> str:
    return ": ".join(filter(None, ["the site cannot write to its disk", reason]))


class RunProcess:
    """One run at this site.

    failure: why it has failed or refused the run. It is tried again after `forgive` or a restart
    setback: why its last process has ended, until a round has been completed since
    attempt: that of the run's last offer
    kept: the site's idle processes
    """

    def __init__(self, folder: pathlib.Path, kept: KeptWorkers | None = None) -> None:
        self._kept = kept
        self.folder, self.log, self.lock = folder, folder / "log.txt", folder / "state" / "lock"
        self.config: WorkerConfig | None = None
        self.failure: Status | None = None
        self.setback = ""
        self._process: ProcessTree | None = None
        self._lease: IO[str] | None = None
        self._watchdog: subprocess.Popen[bytes] | None = None
        self.attempt = 0
        self._crashes, self._retries, self._rounds, self._retry_at = 0, 0, 0, 0.0
        self._doubts: list[float] = []  # the times of setbacks that may be permanent

    @property
    def is_running(self) -> bool:
        return self._process is not None

    @property
    def result(self) -> str | None:
        """The site's own score, once the run has finished here."""
        file = self.folder / "finished.json"
        return documents.read(file)["result"] if exists(file) else None

    @property
    def is_closed(self) -> bool:
        """Whether the server has acknowledged the end of a run that has finished here."""
        return exists(self.folder / "closed")

    def close(self) -> None:
        with contextlib.suppress(OSError):
            (self.folder / "closed").touch()

    def follow(self, turn: documents.Document) -> None:
        """The server gives a run another turn if it lacks sums, even if this site has had them all."""
        if self.config and self.config.turn != turn:
            self.stop()
        if self.result is not None and not self.is_closed and WorkerConfig.read(self.folder).turn != turn:
            delete(self.folder / "finished.json")

    def announce_completion(self) -> None:
        """Tells a process that has missed the last sum, because its job has ended."""
        if self.is_running:
            (self.folder / COMPLETE).touch()

    @property
    def is_pausing(self) -> bool:
        """Whether it waits for a disk, network or GPU error to pass."""
        return self._retries > 0 and monotonic() < self._retry_at

    def check_disk(self) -> None:
        """Extends a pause that has ended, so that a site with a full disk never reports that it is ready."""
        if self._retries and self.can_start() and self.folder.exists():
            if (reason := self._disk_problem()) is not None:
                self.retry_later(cannot_write(reason))

    def can_start(self) -> bool:
        return not (self._process or self.failure or monotonic() < self._retry_at)

    def has_survivor(self) -> bool:
        """Whether a process that this service has not started holds the run's state."""
        with contextlib.suppress(FileNotFoundError), open(self.lock, "a") as lock:
            return not locked(lock)
        return False

    def forgive(self) -> None:
        """The cause of a failure may be gone, so the run is tried again at once."""
        self.failure, self.setback, self._crashes, self._retries, self._retry_at = None, "", 0, 0, 0.0
        self._doubts = []

    def retry_later(self, setback: str) -> None:
        """After a disk or network error, which never fails the run."""
        self.setback, self._retries = setback, self._retries + 1
        self._retry_at = monotonic() + min(RETRY_SECONDS * 2 ** min(self._retries - 1, 10),
                                           LONGEST_RETRY_SECONDS)

    def note_progress(self) -> None:
        """A completed round or sum shows that the earlier setbacks are over."""
        with contextlib.suppress(OSError, AnabranchError):
            state = self.folder / "state"
            rounds = ((state / "sums.bin").stat().st_size if self.config and self.config.shared_run
                      else documents.read(state / "state.json").get("rounds", 0))
            if rounds > self._rounds:
                self.setback, self._crashes, self._retries, self._doubts = "", 0, 0, []
            self._rounds = rounds

    def start(self, archive: Archive | None, config: WorkerConfig, hidden: documents.Document) -> None:
        """Unpacks the verified archive anew, so that nothing else can be in its folder.

        hidden: as in `AppFolders`
        """
        for name in "work", "launch":
            make_private_folder(self.folder / name)
        self._tidy()
        for file in *self.folder.glob("failure-*.json"), self.folder / COMPLETE:  # of the last process
            held_files.remove(file)
        if archive:
            archive.unpack(self.folder / "code")
            AppFolders(self.folder).prepare(hidden)
        dataclasses.replace(config, holds_round=self._retries < HOLDING_RETRIES).write(self.folder)
        self.config = config
        self._lease = open(self.folder / f"lease-{secrets.token_hex(8)}", "a")
        locked(self._lease)
        if self._kept and config.shared_run and not (archive or config.launch):
            self.log.touch()
            self._process = self._kept.begin(self.folder)
            return
        if self._kept:
            self._kept.end_idle(0)  # this run may need their memory
        lease = self._lease.name
        # The sandbox must enclose all ranks, so with one the worker runs the launch command.
        launch = config.launch if config.sandbox is None else ()
        command = [*(launch or [sys.executable]), "-m", watchdog.WORKER, str(self.folder), lease]
        with self.log.open("ab") as log:
            try:
                # `python -m` imports from its current folder, so an app changes to `work` only later.
                self._process = ProcessTree(command, cwd=self.folder / "launch", stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, env=worker_environment(lease))
            except OSError as problem:
                log.write(f"{command[0]}: {problem.strerror}\n".encode())
                self.failure = Status("failed", f"the site's launch command cannot run: {problem.strerror}")
                self.stop()
        if self._process and sys.platform != "win32":
            self._watchdog = watchdog.watch(lease, self._process.pid)

    def has_just_ended(self) -> bool:
        """Takes note of the process's end. One that has reported its end but hangs is stopped."""
        if not self._process:
            return False
        status, failures = self._process.poll(), sorted(self.folder.glob("failure-*.json"))
        if status is None and not failures and self.result is None:
            return False
        if not self._can_be_kept(self._process):
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(STOP_SECONDS)
        self.stop()
        if self.result is None:
            self.note_progress()
            self._note_end(status, documents.read(failures[0]) if failures else None)
        return True

    def _can_be_kept(self, process: ProcessTree | None) -> TypeGuard[KeptWorker]:
        return isinstance(process, KeptWorker) and os.path.exists(self.folder / "finished.json")

    def _note_end(self, status: int | None, reported: documents.Document | None) -> None:
        if reported and (refusal := reported.get("refusal")):
            self.failure = Status("refused", refusal["cause"], refusal["remedy"],
                                  code=refusal.get("code", ""))
        elif reported and reported.get("setback") in (DEVICE, UNCLEAR):
            self._retry_for_a_while(reported["detail"], reported["setback"])
        elif reported and reported["temporary"]:
            self.retry_later(reported["detail"])
        elif (reason := self._disk_problem()) is not None or status == CANNOT_WRITE:
            self.retry_later(cannot_write(reason or ""))  # a full disk can cause any error or crash
        elif reported:
            self.failure = Status("failed", reported["detail"])
        else:
            how = f"by signal {-status}" if status and status < 0 else f"with status {status}"
            self.setback = f"the run's process has ended {how}"
            self._crashes, self._retries, self._retry_at = self._crashes + 1, 0, monotonic() + RETRY_SECONDS
            if self._crashes >= MAX_CRASHES:
                self.failure = Status("failed", self.setback)

    def _retry_for_a_while(self, detail: str, setback: str) -> None:
        """An attempt may take longer than the patience, so the attempts are counted too."""
        self._doubts.append(monotonic())
        if len(self._doubts) < MAX_CRASHES or self._doubts[-1] - self._doubts[0] < 60 * PATIENCE_MINUTES:
            self.retry_later(detail)
        else:
            remedy = f". {FREE_THE_DEVICE}" if setback == DEVICE else ""
            self.failure = Status("failed", f"{detail[:CAUSE_CHARACTERS]}. The site has tried for at least "
                                            f"{PATIENCE_MINUTES} minutes{remedy}")

    def _disk_problem(self) -> str | None:
        """Returns None if the run's folder can be written."""
        probe = self.folder / "probe"
        try:
            with replacing(probe) as stream:
                stream.write(os.urandom(PROBE_BYTES))  # a file system may compress zeros
        except AnabranchError as problem:
            return os_reason(problem)
        held_files.discard(probe)
        return None

    def stop(self) -> None:
        """The site does not leave the run, so an open round waits for it to come back."""
        process, guard, lease = self._process, self._watchdog, self._lease
        self._process = self._watchdog = self._lease = None
        if self._kept and self._can_be_kept(process):
            self._kept.keep(process)
        elif process:
            process.stop(STOP_SECONDS)
        if guard:
            guard.kill()
            guard.wait()
        if lease:
            lease.close()
            if not isinstance(process, KeptWorker):
                watchdog.kill_leased(lease.name)

    def retire(self) -> None:
        """Keeps the log, the models, the local tensors and the app's own files."""
        self.stop()
        self._tidy()
        if self.result is not None:
            self.close()
        for pattern in _CACHES:
            for file in (self.folder / "state").glob(pattern):
                with contextlib.suppress(OSError):
                    file.unlink()

    def _tidy(self) -> None:
        for name in "code", "scratch":
            held_files.discard_folder(self.folder / name)
        for file in [*self.folder.glob("failure-*"), *self.folder.glob("lease-*")]:
            with contextlib.suppress(OSError):
                file.unlink()
