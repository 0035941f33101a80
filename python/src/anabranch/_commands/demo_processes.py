# SPDX-License-Identifier: Apache-2.0
"""The processes of `anabranch demo`, none of which outlives it."""

from __future__ import annotations

import contextlib
import os
import pathlib
import subprocess
import sys
from collections.abc import Sequence
from typing import Any

from anabranch._base.file_lock import locked
from anabranch._base.printable import printable
from anabranch._researcher.client import VARIABLE
from anabranch._site import watchdog
from anabranch._site.process_tree import ProcessTree
from anabranch.errors import AnabranchError

STOP_SECONDS = 30
SHOWN_LINES = 10


class Processes(contextlib.AbstractContextManager["Processes"]):
    """Starts `anabranch` commands, and stops them in reverse order.

    Each has a watchdog, which kills it once the lock is released. That covers a closed terminal, a second
    Ctrl-C and `kill -9`.
    """

    def __init__(self, lock: pathlib.Path) -> None:
        self._lock = lock.open("a")
        self._lease = str(lock.absolute())
        self._watchdogs: dict[ProcessTree, subprocess.Popen[bytes]] = {}
        self._logs: dict[ProcessTree, pathlib.Path] = {}
        if not locked(self._lock):
            self._lock.close()
            raise AnabranchError(f"a demo is already running in {lock.parent}: end it with Ctrl-C, or name "
                                 "another folder")

    def start(self, folder: pathlib.Path, arguments: Sequence[str], **streams: Any) -> ProcessTree:
        # With a researcher's invitation, the runs would go to a real server.
        environment = {name: value for name, value in os.environ.items() if name != VARIABLE}
        process = ProcessTree([sys.executable, "-P", "-m", "anabranch", *arguments], cwd=folder,
                              env=environment, stdin=subprocess.DEVNULL, **streams)
        self._watchdogs[process] = watchdog.watch(self._lease, process.pid)
        return process

    def start_service(self, log: pathlib.Path, arguments: Sequence[str]) -> int:
        """Starts a command that must keep running, in the folder of its log. Returns its process id."""
        with log.open("wb") as stream:
            process = self.start(log.parent, arguments, stdout=stream, stderr=stream)
        self._logs[process] = log
        return process.pid

    def require_services(self) -> None:
        for process, log in self._logs.items():
            if process.poll() is not None:
                last = "\n".join(log.read_text("utf-8", "replace").splitlines()[-SHOWN_LINES:])
                raise AnabranchError(f"a process of the demo has ended. The last lines of {log} are:\n"
                                     + printable(last, keep="\n"))

    def forget(self, ended: ProcessTree) -> None:
        """Its process id may be given to another program, which its watchdog must not kill."""
        guard = self._watchdogs.pop(ended)
        guard.kill()
        guard.wait()

    def __exit__(self, *problem: object) -> None:
        with self._lock:
            for process in reversed(list(self._watchdogs)):
                process.stop(STOP_SECONDS)
                self.forget(process)
