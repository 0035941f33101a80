# SPDX-License-Identifier: Apache-2.0
"""Reads what a process and its descendants use, from Linux's /proc."""

import contextlib
import os
import pathlib
from collections.abc import Iterator


def family(pid: int) -> Iterator[pathlib.Path]:
    """The folders of a process and of its descendants."""
    yield (process := pathlib.Path(f"/proc/{pid}"))
    for children in process.glob("task/*/children"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            for child in children.read_text().split():
                yield from family(int(child))


def cpu_seconds(pid: int) -> float:
    """It includes the children that have ended."""
    ticks = 0
    for process in family(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            ticks += sum(map(int, (process / "stat").read_text().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def resident_mib(pid: int) -> int:
    pages = sum(int((process / "statm").read_text().split()[1]) for process in family(pid))
    return pages * os.sysconf("SC_PAGE_SIZE") >> 20


def open_files(pid: int) -> Iterator[str]:
    """A socket appears as `socket:[INODE]`."""
    for process in family(pid):
        for descriptor in process.glob("fd/*"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                yield os.readlink(descriptor)
