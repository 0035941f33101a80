# SPDX-License-Identifier: Apache-2.0
"""Finds the server's folder, and sends commands to the server that is using it."""

from __future__ import annotations

import contextlib
import os
import pathlib
from typing import Any
lazy import http.client
lazy import urllib.parse

from anabranch._base import documents
from anabranch._base.presence import exists
from anabranch.errors import AnabranchError
lazy from anabranch._base.yaml_file import read_yaml
lazy from anabranch._protocol.invitation import Invitation
lazy from anabranch._protocol.transport.local_login import _is_running

STORE = "run-store"
TIMEOUT_SECONDS = 300


def find_store(state: str | os.PathLike[str] | None) -> pathlib.Path:
    if state is None:
        config = pathlib.Path("federation.yaml")
        name = read_yaml(config).get("federation", "default") if exists(config) else "default"
        state = pathlib.Path("runs", str(name))
    store = pathlib.Path(state).expanduser().absolute() / STORE
    if not os.path.isdir(store):
        raise AnabranchError(f"no server keeps runs in {store.parent}. Work in the folder and as the user "
                             "that started 'anabranch serve', or name its state folder with --state, "
                             "such as SERVER/runs/default. A researcher passes --invitation instead")
    return store


def is_serving(store: pathlib.Path) -> bool:
    try:
        Manager(store)
    except AnabranchError:
        return False
    return True


class Manager:
    """The running `serve` or `run-manager`."""

    def __init__(self, store: pathlib.Path) -> None:
        file = store / "manager.json"
        self._absent = AnabranchError(f"the server of {store.parent} is not running: start it with "
                                      "'anabranch serve' or 'anabranch run-manager', and try again")
        self._endpoint = documents.read(file) if exists(file) else {}
        # A killed server leaves the file behind, and another program may have the port by now.
        if not self._endpoint or not _is_running(self._endpoint["pid"]):
            raise self._absent

    def invitation(self, federation: str) -> Invitation:
        """The operator's access to a run's topics."""
        # The manager keeps a login from its configuration out of the run store.
        kafka = (self._endpoint if "kafka" in self._endpoint else self.send("login"))["kafka"]
        return Invitation(federation, self._endpoint["brokers"], kafka=kafka)

    def send(self, route: str, **fields: Any) -> documents.Document:
        """Raises AnabranchError with the server's reason if it refuses."""
        # Unlike urllib, this never sends the token to a proxy.
        connection = http.client.HTTPConnection(urllib.parse.urlsplit(self._endpoint["url"]).netloc,
                                                timeout=TIMEOUT_SECONDS)
        try:
            with contextlib.closing(connection):
                headers = {"Authorization": f"Bearer {self._endpoint['token']}", "Host": "localhost"}
                connection.request("POST", f"/runs/{route}", documents.encode(fields), headers)
                answer = documents.decode("the server's answer", connection.getresponse().read())
        except (OSError, http.client.HTTPException):
            raise self._absent from None
        if "error" in answer:
            raise AnabranchError(answer["error"])
        return answer
