# SPDX-License-Identifier: Apache-2.0
"""Ends a service in order on a signal, even if a library loses the handler's exception."""

from __future__ import annotations

import contextlib
import signal
import sys
from collections.abc import Iterator

_received: list[BaseException] = []


def install() -> None:
    def stop(number: int, _: object) -> None:
        _received.append(KeyboardInterrupt() if number == signal.SIGINT else SystemExit(0))
        raise _received[-1]

    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, stop)
    signal.signal(signal.SIGTERM, stop)
    if sys.platform == "win32":  # Ctrl-Break, which service wrappers send too
        signal.signal(signal.SIGBREAK, stop)


@contextlib.contextmanager
def restored() -> Iterator[None]:
    """If a handler runs inside a callback of confluent-kafka, that turns its exception into a SystemError."""
    try:
        yield
    except SystemError:
        if _received:
            raise _received[-1] from None
        raise
