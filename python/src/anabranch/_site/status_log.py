# SPDX-License-Identifier: Apache-2.0
"""Logs a site's status reports before they are sent, and limits what leaves while that is impossible."""

from __future__ import annotations

import datetime

from anabranch._base.documents import Document
from anabranch._base.os_errors import os_reason
from anabranch._site.failure import MAX_CHARACTERS
from anabranch._site.gate import Status
from anabranch._site.run_process import cannot_write
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError

MAX_UNLOGGED = 1000


def as_reported(status: Status) -> Document:
    """The detail ends with the remedy, because servers up to release 0.4 read nothing else."""
    remedy = status.remedy[:MAX_CHARACTERS // 2]
    detail = f"{status.detail[:MAX_CHARACTERS - len(remedy) - 2]}: {remedy}" if remedy else status.detail
    optional = {name: value for name, value in {**status._asdict(), "remedy": remedy}.items() if value}
    return {**optional, "detail": detail}


class StatusLog:
    def __init__(self, log: SentLog) -> None:
        self._log = log
        self._logged: Document | None = None
        self._catalog_id = ""  # of the one that was logged last
        self._unlogged: list[tuple[str, Document]] = []

    def permitted(self, report: Document) -> Document:
        """Returns what may be sent. On a full disk, that is a fixed text, which is logged later."""
        report = dict(report)
        catalog = report.pop("catalog", None)
        try:
            while self._unlogged:
                sent_at, self._logged = self._unlogged[0]
                self._log("status", sentAt=sent_at, **self._logged)
                del self._unlogged[0]
            if report != self._logged:
                self._log("status", **report)
            elif report["runs"]:  # an idle site's heartbeats would grow the log for years
                self._log("status", repeated=True)
            if catalog and catalog["id"] != self._catalog_id:
                self._log("catalog", **catalog)
                self._catalog_id = catalog["id"]
        except AnabranchError as problem:
            detail = cannot_write(os_reason(problem))
            fixed = {**report, "runs": {uid: _fixed(each, detail) for uid, each in report["runs"].items()}}
            if not self._unlogged or fixed != self._unlogged[-1][1]:
                now = datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds")
                self._unlogged = [*self._unlogged[1 - MAX_UNLOGGED:], (now, fixed)]
            return fixed
        self._logged = report
        return {**report, "catalog": catalog} if catalog else report


def _fixed(status: Document, detail: str) -> Document:
    """A failure or refusal waits until its reason can be given."""
    if status["state"] == "finished":
        return status
    return {"state": "running" if status["state"] == "running" else "waiting", "detail": detail}
