# SPDX-License-Identifier: Apache-2.0
"""Finds the operating system's error behind an exception."""

from __future__ import annotations

import errno
import os

from anabranch.errors import AnabranchError

# Code often expects these, so an exception in their handler is usually about something else.
_EXPECTED = FileNotFoundError, FileExistsError, IsADirectoryError, NotADirectoryError, PermissionError


def os_error_in(problem: BaseException) -> OSError | None:
    """Returns the exception itself if it is an OSError, or else the one that has caused it."""
    if isinstance(problem, OSError):
        return problem
    seen = set()
    while (inner := problem.__cause__ or problem.__context__) and id(inner) not in seen:
        seen.add(id(inner))
        # Without a number, it may be a library's complaint about a file's content.
        if isinstance(inner, OSError) and (inner.errno or isinstance(inner, (ConnectionError, TimeoutError))):
            is_cause = problem.__suppress_context__ or isinstance(problem, AnabranchError)
            if is_cause or not isinstance(inner, _EXPECTED):
                return inner
        problem = inner
    return None


def os_reason(problem: BaseException) -> str:
    """Returns the system's fixed text for that error, which names no path, or ""."""
    found = os_error_in(problem)
    return os.strerror(found.errno) if found and found.errno and found.errno in errno.errorcode else ""
