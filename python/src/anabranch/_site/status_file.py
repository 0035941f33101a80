# SPDX-License-Identifier: Apache-2.0
"""What a running site leaves in its folder for `site status`: its connection, and its state in each run."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from types import TracebackType

from anabranch._base import documents
from anabranch._base._durable import make_private_folder
from anabranch._base.documents import Document
from anabranch._base.file_lock import locked
from anabranch._base.presence import exists
from anabranch._site.offers import Offer
from anabranch._site.site_folder import SiteFolder, now
from anabranch.errors import AnabranchError

FILE = "connection.json"
HISTORY = "history"
UNKNOWN = {"state": "unknown", "since": None,
           "detail": "the site is starting, or has not been restarted since an upgrade"}


class StatusFile:
    """Writes only what has changed. A failed write is repeated with the next update, and stops nothing."""

    def __init__(self, folder: SiteFolder) -> None:
        self._folder = folder
        self._written: dict[str, Document] = {}

    def __enter__(self) -> StatusFile:
        self._connection("connecting")
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None,
                 trace: TracebackType | None) -> None:
        self._connection("stopped", str(problem) if isinstance(problem, Exception) else "")

    def update(self, outage: str | None, offers: Iterable[Offer], statuses: Mapping[str, Document]) -> None:
        """Takes why the server cannot be reached, if so, and the state and detail of each run by its uid."""
        self._connection("connected" if outage is None else "disconnected", outage or "")
        for offer in offers:
            if offer.uid in statuses:
                self._write(f"{HISTORY}/{self._folder.run(offer).name}.json", {
                    **statuses[offer.uid],  # first, because its "code" is a reason and not the app's SHA-256
                    "uid": offer.uid, "app": offer.app, "task": offer.task, "code": offer.code,
                    "submitter": offer.submitter, "protection": offer.protection, "noise": offer.noise,
                    "input": offer.input,
                    **({"scheme": offer.scheme} if offer.scheme else {})})

    def _connection(self, state: str, detail: str = "") -> None:
        # The reason of an outage may change with each attempt, but it has begun with the first.
        if self._written.get(FILE, {}).get("state") != state:
            self._write(FILE, {"state": state, "detail": detail})

    def _write(self, name: str, fields: Document) -> None:
        if self._written.get(name) != fields:
            with contextlib.suppress(OSError, AnabranchError):
                make_private_folder((self._folder.path / name).parent)
                documents.write(self._folder.path / name, {**fields, "since": now()})
                self._written[name] = fields


def connection(folder: SiteFolder) -> Document:
    """Returns the "state", its "detail" and "since" when it holds. A killed site leaves an outdated file."""
    file = folder.path / FILE
    last = documents.read(file) if exists(file) else {"state": "stopped", "since": None, "detail": ""}
    if _is_running(folder):
        return UNKNOWN if last["state"] == "stopped" else last
    return last if last["state"] == "stopped" else {"state": "stopped", "since": None, "detail": ""}


def _is_running(folder: SiteFolder) -> bool:
    with contextlib.suppress(FileNotFoundError), open(folder.path / "lock", "r+") as lock:
        return not locked(lock)
    return False
