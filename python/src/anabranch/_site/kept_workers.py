# SPDX-License-Identifier: Apache-2.0
"""Keeps the process of a question for the next one, with its imports and its connections.

Only questions without an app use such a process, so no code from a run stays in it.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import secrets
import subprocess
import sys
from time import monotonic

from anabranch._base import held_files
from anabranch._base._durable import make_private_folder
from anabranch._base.file_lock import locked
from anabranch._site import watchdog
from anabranch._site.process_tree import ProcessTree
from anabranch._site.working_folder import worker_environment

FOLDER = "workers"  # in the site's state
IDLE_SECONDS = 600  # after which the site gets the memory back


class KeptWorker(ProcessTree):
    """Takes the folder of each run as a line of its input. It ends if it cannot finish one."""

    def __init__(self, folder: pathlib.Path) -> None:
        make_private_folder(folder)
        self._lease = open(folder / f"lease-{secrets.token_hex(8)}", "a")
        locked(self._lease)
        lease = self._lease.name
        with (folder / "log.txt").open("wb") as log:
            super().__init__([sys.executable, "-m", watchdog.WORKER, lease], cwd=folder,
                             stdin=subprocess.PIPE, stdout=log, stderr=log, env=worker_environment(lease))
        self._watchdog = None if sys.platform == "win32" else watchdog.watch(lease, self.pid)
        self.idle_since = 0.0

    def begin(self, run: pathlib.Path) -> None:
        assert self.stdin
        with contextlib.suppress(OSError):  # it has just ended, which the run takes for a crash
            os.write(self.stdin.fileno(), json.dumps(str(run)).encode() + b"\n")

    def stop(self, seconds: float) -> None:
        super().stop(seconds)
        if self._watchdog:
            self._watchdog.kill()
            self._watchdog.wait()
        assert self.stdin
        self.stdin.close()
        self._lease.close()
        held_files.discard(pathlib.Path(self._lease.name))


class KeptWorkers:
    """The idle ones. state: the site's folder"""

    def __init__(self, state: pathlib.Path) -> None:
        self._folder, self._idle = state / FOLDER, list[KeptWorker]()
        for lease in self._folder.glob("lease-*"):  # the watchdogs of a killed service have ended theirs
            held_files.discard(lease)

    def begin(self, run: pathlib.Path) -> KeptWorker:
        self.end_idle()
        worker = self._idle.pop() if self._idle else KeptWorker(self._folder)
        worker.begin(run)
        return worker

    def keep(self, worker: KeptWorker) -> None:
        worker.idle_since = monotonic()
        self._idle.append(worker)

    def end_idle(self, seconds: float = IDLE_SECONDS) -> None:
        """Ends those that have been idle for this long."""
        for worker in list(self._idle):
            if worker.poll() is not None or monotonic() - worker.idle_since >= seconds:
                self._idle.remove(worker)
                worker.stop(0)
