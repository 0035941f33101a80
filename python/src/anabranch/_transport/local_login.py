# SPDX-License-Identifier: Apache-2.0
"""The operator's login to a secured `serve` on this machine, which keeps it in a private file."""
from __future__ import annotations

import json
import os
import pathlib
import re

from anabranch.errors import AnabranchError
from anabranch.invitation import Invitation

FORMAT = 1


def local_login(invitation: Invitation) -> dict[str, str] | None:
    """The Kafka settings to use if the invitation has none and names a `serve` that this user is running."""
    local = re.fullmatch(r"(?:localhost|127\.0\.0\.1):(\d{1,5})", ",".join(invitation.brokers))
    if not local or invitation.kafka.get("security.protocol", "PLAINTEXT") != "PLAINTEXT":
        return None
    states = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    file = pathlib.Path(states, "anabranch", f"serve.{int(local[1])}.json")
    if not os.path.isfile(file):
        return None
    try:
        content = json.loads(file.read_text(encoding="utf-8"))
        # A killed serve leaves the file behind, and another broker may have the port by now.
        if not _is_running(content["pid"]):
            return None
        if content["format"] == FORMAT:
            return dict(content["kafka"])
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
