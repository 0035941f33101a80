# SPDX-License-Identifier: Apache-2.0
"""The runs of a server on another machine, copied to a temporary folder as they are read."""

from __future__ import annotations

import atexit
import contextlib
import os
import pathlib
import shutil
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

from anabranch._base import documents
from anabranch._base._durable import replacing
from anabranch._base.documents import Document
from anabranch._researcher import audit_record
from anabranch._researcher.run import ENDED, FETCHERS, REPORTS, Run, read_run
from anabranch.errors import AnabranchError
lazy from anabranch._protocol.invitation import Invitation
lazy from anabranch._researcher.channel import Channel, Request

FRESH_SECONDS = 2  # for which the listing of an unfinished run's files is used
SMALLEST_RANGE, LARGEST_RANGE = 64 << 10, 8 << 20
RANGE_SECONDS = 2  # a range that takes longer is halved, so that a slow link is not taken for an outage
DOWNLOAD_PATIENCE = 300  # seconds, which outlast a restart of the server
REPORT_PATIENCE = 5  # seconds for which the use of a copy waits to be recorded
OVERLAP = 4096  # bytes by which a report file is recognized as the continuation of the copy
FILES = ("app.tar", "input.json", REPORTS, "result.json", "sums.bin", "final.safetensors",
         "best.safetensors", "average.safetensors")

_remotes: dict[tuple[object, ...], Remote] = {}


def remote_of(invitation: Invitation) -> Remote:
    """One for each invitation and process, because a `Run` may outlive its `Runs`."""
    key = os.getpid(), invitation.key, tuple(invitation.brokers), *sorted(invitation.kafka.items())
    if key not in _remotes:
        _remotes[key] = Remote(invitation)
    return _remotes[key]


class Remote:
    """store: has the layout of the server's run store"""

    def __init__(self, invitation: Invitation) -> None:
        self.invitation, self.channel = invitation, Channel(invitation)
        self.store = pathlib.Path(tempfile.mkdtemp(prefix="anabranch-runs-"))
        self._indexes: dict[str, Document] = {}
        self._copied: dict[pathlib.Path, Document] = {}
        self._read_at: dict[pathlib.Path, float] = {}
        self._lock = threading.RLock()
        FETCHERS[self.store] = self._fetch
        atexit.register(self._close, os.getpid())

    def _close(self, pid: int) -> None:
        if pid == os.getpid():
            self.channel.close()
            shutil.rmtree(self.store, ignore_errors=True)

    def send(self, route: str, **fields: Any) -> Document:
        """As `Manager.send`."""
        return self.channel.json(Request("POST", f"/runs/{route}", documents.encode(fields)))

    def get(self, route: str) -> Document:
        return self.channel.json(Request("GET", f"/runs/{route}"))

    def run(self, number: int) -> Run:
        return self._take(self.get(f"{number}/index"))

    def runs(self) -> list[Run]:
        return [self._take(index) for index in self.get("index")["runs"]]

    def has(self, number: int) -> bool:
        return any(index["run"]["id"] == number for index in self.get("index")["runs"])

    def _take(self, index: Document) -> Run:
        folder = self.store / str(int(index["run"]["id"]))
        with self._lock:
            known = self._indexes.get(folder.name, {})
            if known and known["run"] != index["run"]:  # a restored server has used the id again
                shutil.rmtree(folder)
            folder.mkdir(exist_ok=True)
            for name in "run", "status":
                with replacing(folder / f"{name}.json", durable=False) as stream:
                    stream.write(documents.encode(index[name]) + b"\n")
            self._indexes[folder.name] = index | {"at": time.monotonic()}
            return read_run(folder)

    def _fetch(self, file: pathlib.Path) -> None:
        """Makes the copy of a file current. One that the server lacks is left as it is."""
        with self._lock:
            index = self._indexes[file.parent.name]
            has_ended = index["status"]["state"].lower() in ENDED
            if not has_ended and time.monotonic() > index["at"] + FRESH_SECONDS:
                self.run(int(file.parent.name))
            listed = self._indexes[file.parent.name]["files"].get(file.name)
            if listed is None:
                return
            if self._copied.get(file) == listed and file.exists():
                self._report_use(file)
                return
            if not (file.name == REPORTS and file.exists() and self._extend(file)):
                with replacing(file, durable=False) as stream:
                    stream.writelines(self._ranges(file, 0))
                    if file.name != REPORTS:
                        self._require_unchanged(file, listed, stream.tell())
            self._copied[file], self._read_at[file] = listed, time.time()

    def _report_use(self, file: pathlib.Path) -> None:
        """An empty range gets an entry in the audit record. The copy has one, so it outlasts an outage."""
        if time.time() - self._read_at[file] >= audit_record.SAME_READ_SECONDS:
            with contextlib.suppress(AnabranchError):
                self.channel.call([Request("GET", f"/runs/{file.parent.name}/file/{file.name}/0/0")],
                                  REPORT_PATIENCE)
            self._read_at[file] = time.time()

    def _require_unchanged(self, file: pathlib.Path, listed: Document, size: int) -> None:
        """A resumed run replaces its models, which may happen between two ranges."""
        is_same = size <= SMALLEST_RANGE or self.get(f"{file.parent.name}/index")["files"].get(
            file.name) == listed
        if size != listed["size"] or not is_same:
            raise AnabranchError(f"{file.name} of run {file.parent.name} has changed during its download: "
                                 "try again")

    def _extend(self, file: pathlib.Path) -> bool:
        """Returns False if the server has rewritten the file."""
        with file.open("r+b") as stream:
            start = stream.seek(max(0, file.stat().st_size - OVERLAP))
            tail, received = stream.read(), b"".join(self._ranges(file, start))
            if received.startswith(tail):
                stream.write(received[len(tail):])
            return received.startswith(tail)

    def _ranges(self, file: pathlib.Path, offset: int) -> Iterator[bytes]:
        length = SMALLEST_RANGE
        while True:
            began = time.monotonic()
            request = Request("GET", f"/runs/{file.parent.name}/file/{file.name}/{offset}/{length}")
            content, = self.channel.call([request], DOWNLOAD_PATIENCE)
            yield content
            if len(content) < length:
                return
            offset += length
            is_slow = time.monotonic() > began + RANGE_SECONDS
            length = max(SMALLEST_RANGE, length // 2) if is_slow else min(LARGEST_RANGE, 2 * length)
