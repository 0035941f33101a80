# SPDX-License-Identifier: Apache-2.0
"""Keeps the page and the notifications of a running site in line with site.yaml. Neither can stop a run."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator

from anabranch._base import documents
from anabranch._base.presence import exists
from anabranch._commands.site_page.server import PageServer
from anabranch._commands.site_status import PAGE_FILE
from anabranch._site.config_watch import ConfigWatch
from anabranch._site.notifications import Notifier
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError

CHECK_SECONDS = 2


@contextlib.contextmanager
def attending(folder: SiteFolder, settings: ConfigWatch, say: Callable[[str], None]) -> Iterator[None]:
    page, notifier, stopped = _Page(folder, settings, say), Notifier(folder, say), threading.Event()

    def notify() -> None:
        if not settings.is_broken:
            notifier.notify(settings.config, page.server.address if page.server else None)

    def attend() -> None:
        problems: dict[str, str] = {}
        while not stopped.is_set():
            for subject, step in ("the site's page", page.follow), ("the notifications", notify):
                try:
                    step()
                    problems.pop(subject, None)
                except (OSError, AnabranchError) as problem:
                    if problems.get(subject) != str(problem):
                        say(f"{subject}: {problem}; retrying")
                    problems[subject] = str(problem)
            stopped.wait(CHECK_SECONDS)
        page.close()

    threading.Thread(target=attend, name="attendant", daemon=True).start()
    try:
        yield
    finally:
        stopped.set()


class _Page:
    def __init__(self, folder: SiteFolder, settings: ConfigWatch, say: Callable[[str], None]) -> None:
        self._folder, self._settings, self._say = folder, settings, say
        self.server: PageServer | None = None

    def follow(self) -> None:
        port, file = self._settings.config.page, self._folder.path / PAGE_FILE
        if self.server and port not in (0, self.server.port):
            self.close()
        if self.server or port is None:
            return
        if not port and exists(file):  # a bookmark keeps working, unless another program has taken the port
            with contextlib.suppress(OSError, AnabranchError):
                self._open(documents.read(file)["port"])
        server = self.server or self._open(port)
        self._say(f"its page is {server.address}; 'anabranch site steward NAME' creates a login")
        documents.write(file, {"port": server.port, "address": server.address})

    def _open(self, port: int) -> PageServer:
        self.server = PageServer(port, self._settings.config.file, self._folder)
        threading.Thread(target=self.server.serve_forever, name="page", daemon=True).start()
        return self.server

    def close(self) -> None:
        if self.server:
            self.server.shutdown()
            self.server.server_close()
        self.server = None
