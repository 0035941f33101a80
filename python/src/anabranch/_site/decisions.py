# SPDX-License-Identifier: Apache-2.0
"""Stores the decisions that a later one can replace, and keeps their history in the site's log.

What permits something is logged first. A withdrawal takes effect even if it cannot be logged.
"""

from __future__ import annotations

import contextlib
import warnings

from anabranch._base import documents
from anabranch._site import study_approvals
from anabranch._site.site_folder import SiteFolder
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError, AnabranchWarning

RECORD = "decision"


def decide(folder: SiteFolder, code: str, approved: bool) -> None:
    file, replaces = folder.archive_file(code).with_suffix(".json"), None
    with contextlib.suppress(OSError, AnabranchError):  # releases up to 0.4 have not logged it
        earlier = documents.read(file)
        replaces = {key: earlier.get(key) for key in ("approved", "at")}
    if approved:
        _log(folder, decision="approved", code=code, replaces=replaces)
    folder.decide(code, approved)
    if not approved:
        _log_withdrawal(folder, decision="rejected", code=code, replaces=replaces)


def decline(folder: SiteFolder, run: str, reason: str) -> None:
    folder.decline(run, reason)
    _log_withdrawal(folder, decision="declined", run=run, reason=reason)


def withdraw_study(folder: SiteFolder, run: str) -> bool:
    """Returns whether the run's study had an approval."""
    if was_approved := study_approvals.withdraw(folder, run):
        _log_withdrawal(folder, decision="study approval withdrawn", run=run)
    return was_approved


def undo_decline(folder: SiteFolder, run: str) -> None:
    _log(folder, decision="decline undone", run=run)
    folder.undo_decline(run)


def _log(folder: SiteFolder, **fields: object) -> None:
    SentLog(folder.path)(RECORD, **fields, by=folder.person)


def _log_withdrawal(folder: SiteFolder, **fields: object) -> None:
    try:
        _log(folder, **fields)
    except AnabranchError as problem:
        warnings.warn(f"the decision applies, but is not in the log: {problem}", AnabranchWarning,
                      stacklevel=2)
