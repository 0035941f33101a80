# SPDX-License-Identifier: Apache-2.0
"""Holds all files below the working directory again and again, like an eager virus scanner. Windows only."""

from __future__ import annotations

import _winapi
import contextlib
import os
import time
from collections.abc import Iterator

SHARE_NOTHING, SHARE_READ = 0, 1


@contextlib.contextmanager
def held(file: str | os.PathLike[str], sharing: int = SHARE_READ) -> Iterator[None]:
    handle = _winapi.CreateFile(os.fspath(file), _winapi.GENERIC_READ, sharing, 0, _winapi.OPEN_EXISTING,
                                0, 0)
    try:
        yield
    finally:
        _winapi.CloseHandle(handle)


def scan() -> None:
    with contextlib.ExitStack() as stack:
        for folder, _, names in os.walk("."):
            for name in names:
                with contextlib.suppress(OSError):
                    stack.enter_context(held(os.path.join(folder, name)))
                    print(name, flush=True)
        time.sleep(0.4)


if __name__ == "__main__":
    while True:
        scan()
        time.sleep(0.15)
