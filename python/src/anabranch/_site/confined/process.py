# SPDX-License-Identifier: Apache-2.0
"""Starts an app's process for a worker, calls it, and makes its end the worker's own."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import stat
import subprocess
import sys
import threading
from collections.abc import Iterator
from typing import Any, NoReturn

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._base.setbacks import DEVICE, OUTAGE, UNCLEAR
from anabranch._base.shareable import ShareableError
from anabranch._protocol.transport import token_source
from anabranch._site.confined import denials, sandbox
from anabranch._site.confined.channel import RETURN, Handlers, InvalidAnswer, WorkerEnd, of_type
from anabranch._site.confined.folders import FAILURES, AppFolders
from anabranch._site.confined.vocabulary import MAX_CHARACTERS, Vocabulary
from anabranch._site.failure import Reported
from anabranch._site.worker_config import WorkerConfig
from anabranch.errors import SitOut

MAIN = "anabranch._site.confined.main"
EXIT_SECONDS = 3
MAX_REPORT_BYTES = 1 << 20
BUFFER_BYTES = 4 << 20  # so that a chunk of a vector needs one write; the system may grant less
SIGNALLED = 128  # bubblewrap adds this to the number of a signal
NOT_STARTED = ("the app's process has not started in the site's sandbox; the run's log says why. The site "
               "can add the paths of its launch command to sandbox.read in site.yaml, or set sandbox: false "
               "for a command that starts a container or leaves the machine")


class AppProcess(contextlib.AbstractContextManager["AppProcess"]):
    """In the sandbox, the site's launch command starts it. Otherwise that command has started the worker."""

    def __init__(self, folder: pathlib.Path, config: WorkerConfig, site: str) -> None:
        self.folders, self._config = AppFolders(folder), config
        self.vocabulary = Vocabulary(self.folders.code)
        self.vocabulary.of_run["task"] = config.extra, config.input, config.tables.values(), site
        self._has_started = False
        command = [sys.executable, "-m", MAIN, str(folder), site]
        if config.sandbox is not None:
            command[:1] = config.launch or command[:1]
            if not shutil.which(command[0]):
                raise ShareableError("the site's launch command cannot run: No such file or directory",
                                     command[0])
            command = sandbox.command(config, self.folders, command)
        withheld = token_source.VARIABLE, *config.secret_variables
        options: Any = {"cwd": self.folders.launch,
                        "env": {name: value for name, value in os.environ.items() if name not in withheld}}
        self._socket: socket.socket | None = None
        self._process: subprocess.Popen[bytes]
        self._streams: tuple[Any, Any]
        if sys.platform == "win32":
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                             **options)
            self._streams = self._process.stdout, self._process.stdin
        else:  # torchrun passes on only the standard streams, and the ranks print to the other two
            self._socket, other = socket.socketpair()
            with other:
                other.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
                self._process = subprocess.Popen(command, stdin=other.fileno(), **options)
            self._streams = self._socket.makefile("rb"), self._socket.makefile("wb")
            threading.Thread(target=self._hang_up_after_exit, daemon=True).start()
        self._channel = WorkerEnd(*self._streams)

    def _hang_up_after_exit(self) -> None:
        """A process that the app has forked may keep the socket open."""
        self._process.wait()
        self._hang_up()

    def _hang_up(self) -> None:
        with contextlib.suppress(OSError):
            if self._socket:
                self._socket.shutdown(socket.SHUT_RDWR)
            else:
                self._streams[1].close()

    def __exit__(self, *problem: object) -> None:
        self._stop()
        for stream in filter(None, (*self._streams, self._socket)):
            with contextlib.suppress(OSError):
                stream.close()

    def _stop(self) -> int:
        self._hang_up()
        with contextlib.suppress(subprocess.TimeoutExpired):
            return self._process.wait(EXIT_SECONDS)
        self._process.kill()
        return self._process.wait()

    def wait(self, serving: Handlers) -> Any:
        """Returns what the process has to say once it has loaded the app."""
        with self._noticing_its_end():
            self._channel.wait({})
            self._has_started = True
            return self._channel.wait(serving)

    def call(self, name: str, *arguments: Any, serving: Handlers | None = None) -> Any:
        with self._noticing_its_end():
            return self._channel.call(name, *arguments, serving=serving)

    def dismiss(self) -> None:
        """Lets the process end."""
        with contextlib.suppress(EOFError):
            self._channel.send(RETURN, [None])

    def require_alive(self) -> None:
        if self._process.poll() is not None:
            self._end()

    def join(self) -> None:
        """For a rank other than the first, whose process needs no worker."""
        if self._process.wait():
            self._end()

    @contextlib.contextmanager
    def _noticing_its_end(self) -> Iterator[None]:
        try:
            yield
        except EOFError:
            self._end()
        except SitOut as reason:  # the server is told why
            if type(reason) is SitOut and (shared := self._shared(reason.args[0])) != reason.args[0]:
                print(printable(reason), flush=True)
                raise SitOut(shared) from None
            raise

    def _shared(self, text: Any) -> str:
        if self._config.share_errors:
            return of_type(text, str)[:MAX_CHARACTERS]
        return self.vocabulary.limit(of_type(text, str))

    def _end(self) -> NoReturn:
        status = self._stop()
        # The names begin with the time. The first of several ranks' failures has caused the others.
        for file in sorted(self.folders.state.glob(FAILURES))[:1]:
            raise Reported(self._checked(_read_report(file))) from None
        if self._config.sandbox is not None and SIGNALLED < status < SIGNALLED + signal.NSIG:
            status = SIGNALLED - status
        if self._config.sandbox is not None and status >= 0 and not self._has_started:
            raise ShareableError(NOT_STARTED) from None
        # The service sees a crash, and the site keeps its place in the open round.
        if status < 0:
            with contextlib.suppress(OSError):  # SIGKILL has no handler
                signal.signal(-status, signal.SIG_DFL)
            signal.raise_signal(-status)
        os._exit(status)

    def _checked(self, report: Document) -> Document:
        """Returns the fields of `failure.report`."""
        detail, setback = self._shared(report.get("detail")), report.get("setback")
        if remedy := denials.remedy(of_type(report.get("signs", {}), dict), self._config):
            return {"detail": f"{detail[:MAX_CHARACTERS - len(remedy) - 2]}. {remedy}", "temporary": False}
        checked: Document = {"detail": detail, "temporary": setback in (OUTAGE, DEVICE, UNCLEAR)}
        if checked["temporary"]:
            checked["setback"] = setback
        if refusal := of_type(report.get("refusal", {}), dict):
            checked["refusal"] = {key: self._shared(refusal.get(key)) for key in ("cause", "remedy", "code")}
        return checked


def _read_report(file: pathlib.Path) -> Document:
    """The app could have put a link to one of the site's files there, or a pipe."""
    if not stat.S_ISREG((before := file.lstat()).st_mode):
        raise InvalidAnswer("a report that is not a file")
    with open(file, "rb") as stream:
        if not os.path.samestat(before, os.fstat(stream.fileno())):
            raise InvalidAnswer("a report that is not a file")
        return documents.decode("the report of the app's process", stream.read(MAX_REPORT_BYTES))
