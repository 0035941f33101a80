# SPDX-License-Identifier: Apache-2.0
"""The process of a local broker and Flink cluster, and its line protocol. See LocalFederationMain.java."""
from __future__ import annotations

import collections
import contextlib
import glob
import os
import pathlib
import shutil
import subprocess
import tempfile
import urllib.parse
from collections.abc import Sequence
from typing import NamedTuple

from anabranch._simulation.server._java_locale import with_unicode_paths
from anabranch.errors import AnabranchError

END_SECONDS = 20.0
# PyTorch's first optimizer and max_memory set these during a simulation. The JVM does not read them.
TRAINING_VARIABLES = {"TORCHINDUCTOR_CACHE_DIR", "ONEDNN_PRIMITIVE_CACHE_CAPACITY", "LRU_CACHE_CAPACITY"}
_IGNORED_VARIABLES = {*TRAINING_VARIABLES, "PYTEST_CURRENT_TEST"}  # pytest changes it for every test


class InvalidSettingsError(AnabranchError):
    """The JVM has refused the settings, so no site has started."""


class Launch(NamedTuple):
    """Everything that a JVM gets at its start. It serves another federation only if none of it has changed.

    flags: the JVM options that the user's may override
    options: the user's JVM options, and last the class path
    environment: settings may refer to it, and it selects the JDK
    jars: their modification times
    """

    flags: Sequence[str]
    options: Sequence[str]
    environment: dict[str, str]
    directory: str
    temporary: str
    jars: dict[str, int]

    @classmethod
    def here(cls, flags: Sequence[str], options: Sequence[str]) -> Launch:
        """The launch from the current state of this process."""
        entries = options[-1].split(os.pathsep)
        files = (file for entry in entries
                 for file in glob.glob(glob.escape(entry.removesuffix("*")) + "*" * entry.endswith("*")))
        environment = {name: value for name, value in os.environ.items() if name not in _IGNORED_VARIABLES}
        return cls(flags, options, environment, os.getcwd(), tempfile.gettempdir(),
                   {file: os.stat(file).st_mtime_ns for file in files if os.path.isfile(file)})


class JvmProcess:
    """A JVM that runs one federation at a time. It exits and deletes its folder when this process ends.

    told: what it has said about the current federation, by the first word of the line
    federations: how many it has begun
    """

    def __init__(self, java: str, launch: Launch, main: str, arguments: Sequence[str]) -> None:
        self.launch, self.federations = launch, 1
        self.told: dict[str, list[str]] = collections.defaultdict(list)
        with contextlib.ExitStack() as undo:
            # Not in the folder, which the JVM deletes before its last words are read.
            self._log = undo.enter_context(tempfile.TemporaryFile())
            self.folder = pathlib.Path(tempfile.mkdtemp(prefix="anabranch-"))
            undo.callback(shutil.rmtree, self.folder, ignore_errors=True)
            self._process = subprocess.Popen(
                [java, *launch.flags, f"-Djava.io.tmpdir={self.folder}", *launch.options, main,
                 f"--folder={self.folder}", *arguments],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log, encoding="utf-8",
                env=with_unicode_paths(os.environ),
                start_new_session=True)  # Ctrl-C is for the sites, which stop first
            undo.pop_all()

    @property
    def is_running(self) -> bool:
        """Whether it has not exited."""
        return self._process.poll() is None

    def tell(self, line: str) -> None:
        """Sends a line. If the JVM has exited, the next `answer` says why."""
        assert self._process.stdin
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.write(line + "\n")
            self._process.stdin.flush()

    def answer(self, expected: str) -> str:
        """Waits for a line that starts with this word, and returns the rest of it."""
        assert self._process.stdout
        said = ""
        for said in self._process.stdout:
            word, _, rest = said.strip().partition(" ")
            if word == expected:
                return rest
            if word == "failed":
                raise InvalidSettingsError(rest) if "invalid" in self.told else AnabranchError(rest)
            self.told[word].append(rest)
        code = self._process.wait()
        self._log.seek(0)
        log = self._log.read().decode(errors="replace")
        raise AnabranchError(f"the JVM with the broker and the job exited with code {code}:\n"
                             + "\n".join((log.strip() or said).splitlines()[-15:]))

    def end(self) -> bool:
        """Deletes the current federation. Returns whether the JVM is ready for another."""
        if "reusable" not in self.told:  # the jars are from an earlier release
            return False
        self.tell("end")
        try:
            self.answer("ended")
        except AnabranchError:
            return False
        return True

    def begin(self, arguments: Sequence[str]) -> None:
        """Begins another federation after `end`."""
        self.federations += 1
        self.told = collections.defaultdict(list)
        self.tell(" ".join(urllib.parse.quote(each, safe="") for each in arguments))

    def close(self, seconds: float = END_SECONDS) -> None:
        """Ends the JVM and deletes its folder. The broker needs no orderly shutdown for that."""
        try:
            self._process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(seconds)
        finally:  # also after a second Ctrl-C
            self._process.kill()
            self._process.wait()
            assert self._process.stdin and self._process.stdout
            with contextlib.suppress(BrokenPipeError), self._log, self._process.stdout:
                self._process.stdin.close()
            shutil.rmtree(self.folder, ignore_errors=True)
