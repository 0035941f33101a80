# SPDX-License-Identifier: Apache-2.0
"""Describes an exception for the operator. Whatever may quote the site's data is left out."""

from __future__ import annotations

import pathlib
import re
import traceback

from anabranch._base.documents import Document
from anabranch._base.held_files import FileInUse
from anabranch._base.os_errors import os_error_in, os_reason
from anabranch._base.shareable import PACKAGE, RefusalError, ShareableError, fixed_text
from anabranch._join.distributed.channel import RankFailed
from anabranch._tables.tables import TableError
from anabranch.errors import AnabranchError, Away

MAX_CHARACTERS = 500
# PyTorch, safetensors and SQLite report a failed write with exceptions of their own.
_FAILED_WRITE = re.compile("No space left on device|Disk quota exceeded|disk is full|disk I/O error|"
                           "PytorchStreamWriter failed writing|unexpected pos [0-9]+ vs")


def report(problem: BaseException, code: pathlib.Path, with_message: bool) -> Document:
    """What a worker leaves for the service. A launch command may give the two different releases."""
    problem = isinstance(problem, RankFailed) and problem.refusal or problem
    fields = {"detail": describe(problem, code, with_message), "temporary": is_temporary(problem)}
    if isinstance(problem, RefusalError):
        fields["refusal"] = {"cause": problem.cause, "remedy": problem.remedy}
    return fields


def describe(problem: BaseException, code: pathlib.Path, with_message: bool) -> str:
    """Returns the type, the innermost line of the app or else of any code, and a harmless explanation.

    code: the folder of the app
    """
    if isinstance(problem, (ShareableError, TableError)):
        parts = [str(problem)] if with_message else [problem.shared, os_reason(problem)]
        return ": ".join(filter(None, parts))[:MAX_CHARACTERS]
    places = [(pathlib.Path(frame.filename), frame.lineno, frame.name)
              for frame in traceback.extract_tb(problem.__traceback__)]
    if isinstance(problem, SyntaxError) and pathlib.Path(problem.filename or "").is_relative_to(code):
        places.append((pathlib.Path(problem.filename or ""), problem.lineno, "<module>"))
    file, line, function = ([place for place in places if place[0].is_relative_to(code)] or places)[-1]
    root = next((each for each in (code, PACKAGE.parent) if file.is_relative_to(each)), file.parent)
    text = f"{type(problem).__name__} at {file.relative_to(root).as_posix()}:{line} in {function}"
    if with_message:
        text += f": {problem}"
    elif isinstance(problem, ModuleNotFoundError) and problem.name:
        text += f": the module {problem.name} is not installed"
    elif explanation := os_reason(problem) or fixed_text(problem):
        text += f": {explanation}"
    return text[:MAX_CHARACTERS]


def is_temporary(problem: BaseException) -> bool:
    """Whether the network or the disk has failed, so that a new process may succeed."""
    if isinstance(problem, RefusalError):
        return False
    if os_error_in(problem) or _FAILED_WRITE.search(str(problem)):
        return True
    origin = pathlib.Path(traceback.extract_tb(problem.__traceback__)[-1].filename)
    return isinstance(problem, (Away, FileInUse)) or isinstance(problem, AnabranchError) and any(
        origin.is_relative_to(PACKAGE / part)
        for part in ("_transport/cluster.py", "proxy", "_base/_durable.py"))
