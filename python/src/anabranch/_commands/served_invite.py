# SPDX-License-Identifier: Apache-2.0
"""Has the running `serve` of this folder execute `anabranch invite`, which saves starting a JVM."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence

from anabranch._base.presence import exists
from anabranch._researcher.manager import Manager, find_store
from anabranch.errors import AnabranchError


def invite_through_server(program: str, arguments: Sequence[str]) -> int | None:
    """Returns the exit status, or None if the command needs a JVM of its own."""
    try:
        store = find_store(None)
        if not exists(store.parent / "serve.json"):  # run-manager uses the logins of a cluster
            return None
        answer = Manager(store).send("invite", folder=os.getcwd(), typed=program, arguments=list(arguments))
    except (AnabranchError, OSError):  # the Java command explains what is wrong
        return None
    print(answer.get("out", ""), end="")
    print(answer.get("err", ""), end="", file=sys.stderr)
    status: int | None = answer.get("status")
    return status
