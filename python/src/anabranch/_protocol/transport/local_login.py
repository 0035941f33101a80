# SPDX-License-Identifier: Apache-2.0
"""The operator's login to a `serve` on this machine, which keeps it in a private file."""
from __future__ import annotations

import json
import os
import pathlib
import re
from typing import Any
lazy import socket

from anabranch.errors import AnabranchError
lazy from anabranch._protocol.invitation import Invitation

FORMAT = 1
# ApiVersions version 0: length, key, version, correlation id and an empty client id.
_API_VERSIONS = bytes([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0])
_TLS_ALERT = b"\x15"


def local_login(invitation: Invitation) -> dict[str, str] | None:
    """The Kafka settings to use if the invitation has none and names a `serve` that this user is running."""
    content = _read(invitation)
    return content and content["kafka"]


def requires_signatures(invitation: Invitation) -> bool:
    """Whether the invitation uses the login of a `serve` that has had an `--address`."""
    content = _read(invitation)
    return content is not None and not content.get("localOnly")


def requires_login(invitation: Invitation) -> bool:
    """Whether the invitation has no security settings, but names a local broker that answers with TLS."""
    port = _plaintext_port(invitation)
    if port is None:
        return False
    try:
        with socket.create_connection(("localhost", port), timeout=1) as broker:
            broker.sendall(_API_VERSIONS)
            return broker.recv(1) == _TLS_ALERT
    except OSError:  # the client reports this itself
        return False


def _plaintext_port(invitation: Invitation) -> int | None:
    local = re.fullmatch(r"(?:localhost|127\.0\.0\.1):(\d{1,5})", ",".join(invitation.brokers))
    is_plaintext = invitation.kafka.get("security.protocol", "PLAINTEXT") == "PLAINTEXT"
    return int(local[1]) if local and is_plaintext else None


def _read(invitation: Invitation) -> dict[str, Any] | None:
    port = _plaintext_port(invitation)
    if port is None:
        return None
    states = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    file = pathlib.Path(states, "anabranch", f"serve.{port}.json")
    if not os.path.isfile(file):
        return None
    try:
        content = json.loads(file.read_text(encoding="utf-8"))
        # A killed serve leaves the file behind, and another broker may have the port by now.
        if not _is_running(content["pid"]):
            return None
        if content["format"] == FORMAT:
            return {**content, "kafka": dict(content["kafka"])}
    except OSError as problem:
        raise AnabranchError(f"cannot read {file}: {problem.strerror}") from None
    except (KeyError, TypeError, ValueError):
        raise AnabranchError(f"{file} is damaged: restart serve, or delete the file") from None
    raise AnabranchError(f"cannot read {file}: use the same release as the running serve")


def _is_running(pid: int) -> bool:
    if os.name != "posix":  # on Windows, signal 0 is Ctrl-C
        return True
    try:
        os.kill(pid, 0)
    except OSError:  # gone, or another user's process by now
        return False
    return True
