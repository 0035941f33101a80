# SPDX-License-Identifier: Apache-2.0
"""Locks between processes, which the operating system releases when a process ends."""

from __future__ import annotations

import contextlib
import pathlib
import time
from collections.abc import Iterator
from typing import Any

from anabranch._base import held_files


def locked(file: Any) -> bool:
    """Locks a file for this process, until it is closed."""
    try:
        import fcntl
    except ImportError:  # Windows
        import msvcrt
        try:
            msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)  # type: ignore[attr-defined]
            return True
        except OSError:
            return False
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    except OSError:
        return False


@contextlib.contextmanager
def holding(file: pathlib.Path) -> Iterator[None]:
    """Waits for a lock that others hold only briefly."""
    with open(file, "a", opener=held_files.opener) as stream:
        while not locked(stream):
            time.sleep(0.01)
        yield
