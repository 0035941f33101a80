# SPDX-License-Identifier: Apache-2.0
"""What goes wrong."""
from __future__ import annotations

import sys
import warnings
from types import TracebackType


class AnabranchError(ValueError):
    """An error that the user must fix. The message says what failed and what to do.

    If it is not caught, the script exits with the message and no traceback.
    """


class AnabranchWarning(UserWarning):
    """Training continues, but something was dropped, replaced or limited."""


class WarnOnce:
    """Issues each distinct warning of a site once, also if its console is quiet."""

    def __init__(self, site: str = "") -> None:
        self._prefix = f"{site}: " if site else ""
        self._issued: set[str] = set()

    def __call__(self, text: str) -> None:
        if text not in self._issued:
            self._issued.add(text)
            # No line of the user's code is on the stack, and one of this package would only distract.
            warnings.warn_explicit(self._prefix + text, AnabranchWarning, "anabranch", 0)


class SitOut(Exception):
    """Why this client does not answer a plan; it goes on with the next."""


class Away(Exception):
    """The cluster does not answer, or not all of what it announced is there yet: to be tried again."""


def _print_uncaught(kind: type[BaseException], error: BaseException, traceback: TracebackType | None) -> None:
    if isinstance(error, AnabranchError):
        print(error, file=sys.stderr)
    else:
        _previous_hook(kind, error, traceback)


# A SystemExit would hide the traceback too, but asyncio stops its loop on one even if it is caught.
_previous_hook, sys.excepthook = sys.excepthook, _print_uncaught
