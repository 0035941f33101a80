# SPDX-License-Identifier: Apache-2.0
"""Runs `anabranch serve` for a benchmark."""

from __future__ import annotations

import pathlib
import re
import socket
import subprocess
import sys
import time
from collections.abc import Mapping

import anabranch


class Serve:
    """A server on the loopback interface, with the members of `Jvm` that a benchmark uses."""

    floor = anabranch.PrivacyFloor()

    def __init__(self, folder: pathlib.Path, settings: Mapping[str, object]) -> None:
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.brokers = f"localhost:{free.getsockname()[1]}"
        self._folder, self._settings = folder, {**settings, "kafka.bootstrap-servers": self.brokers}
        self._log = folder / "output.txt"

    def __enter__(self) -> Serve:
        command = [sys.executable, "-m", "anabranch", "serve", "--port=0",
                   *(f"--set={key}={value}" for key, value in self._settings.items())]
        with self._log.open("w") as log:
            self._process = subprocess.Popen(command, cwd=self._folder, stdout=log, stderr=log)
        try:
            while not re.search("for a model|not started", self._log.read_text()):
                self.require_health()
                time.sleep(0.2)
        except BaseException:
            self.__exit__()
            raise
        return self

    def require_health(self) -> None:
        if self._process.poll() is not None:
            raise RuntimeError(f"serve has ended:\n{self._log.read_text()}")

    def __exit__(self, *problem: object) -> None:
        self._process.kill()
        self._process.wait()
