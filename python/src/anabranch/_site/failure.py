# SPDX-License-Identifier: Apache-2.0
"""Describes an exception for the operator. Whatever may quote the site's data is left out."""

from __future__ import annotations

import pathlib
import traceback

from anabranch._base.documents import Document
from anabranch._base.held_files import FileInUse
from anabranch._base.os_errors import is_bad_content, os_reason
from anabranch._base.setbacks import DEVICE, OUTAGE, setback_of
from anabranch._base.shareable import PACKAGE, RefusalError, ShareableError, fixed_text
from anabranch._tables.tables import TableError
from anabranch._training.join.distributed.channel import RankFailed
from anabranch.errors import AnabranchError, Away

MAX_CHARACTERS = 500
BUSY_DEVICE = "the GPU is busy or has too little free memory"
DAMAGED_FILE = ("an input file is probably damaged or incomplete. The site's administrator can find the "
                "details in the run's log, and replace or remove the file")


class Reported(Exception):
    """An app's process has failed. fields: its report, which the worker has checked"""

    def __init__(self, fields: Document) -> None:
        super().__init__(fields["detail"])
        self.fields = fields


def report(problem: BaseException, code: pathlib.Path, with_message: bool) -> Document:
    """What a worker leaves for the service. A launch command may give the two different releases."""
    if isinstance(problem, Reported):
        return problem.fields
    problem = isinstance(problem, RankFailed) and problem.refusal or problem
    setback = _setback(problem)
    fields = {"detail": describe(problem, code, with_message), "temporary": bool(setback)}
    if setback:
        fields["setback"] = setback
    if isinstance(problem, RefusalError):
        fields["refusal"] = {"cause": problem.cause, "remedy": problem.remedy, "code": problem.code}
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
    setback = _setback(problem)
    if setback == DEVICE:
        text += f": {BUSY_DEVICE}"
    elif setback != OUTAGE and is_bad_content(problem) and not isinstance(problem, AnabranchError):
        text += f": {DAMAGED_FILE}"
    if with_message:
        text += f": {problem}"
    elif isinstance(problem, ModuleNotFoundError) and problem.name:
        text += f": the module {problem.name} is not installed"
    elif explanation := os_reason(problem) or fixed_text(problem):
        text += f": {explanation}"
    return text[:MAX_CHARACTERS]


def is_temporary(problem: BaseException) -> bool:
    """Whether the network, the disk or the GPU has failed, so that a new process may succeed."""
    return bool(problem.fields["temporary"] if isinstance(problem, Reported) else _setback(problem))


def _setback(problem: BaseException) -> str | None:
    if isinstance(problem, RefusalError):
        return None
    origin = pathlib.Path(traceback.extract_tb(problem.__traceback__)[-1].filename)
    if isinstance(problem, (Away, FileInUse)) or isinstance(problem, (AnabranchError, OSError)) and any(
            origin.is_relative_to(PACKAGE / part)
            for part in ("_protocol/transport/cluster.py", "_protocol/proxy", "_base/_durable.py")):
        return OUTAGE
    return isinstance(problem, RankFailed) and problem.setback or setback_of(problem)
