# SPDX-License-Identifier: Apache-2.0
"""The runs that a site knows of, whether they are offered, suspended or over."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import re
import warnings
from collections.abc import Iterator

from anabranch._apps.archive import is_app
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.file_lock import locked
from anabranch._base.presence import exists
from anabranch._site import answered
from anabranch._site.question_text import is_question
from anabranch._site.site_folder import SiteFolder
from anabranch._site.status_file import HISTORY
from anabranch.errors import AnabranchError, AnabranchWarning

NO_RESULT = "no-result"  # an empty file in the folder of an analysis whose sums give an error
_FOLDER = re.compile(r"([0-9]+)-([0-9a-f]{8})")


@dataclasses.dataclass(frozen=True)
class SiteRun:
    """One run at this site.

    name: its id, or its folder's name if a restored server has used the id twice
    folder: exists only once the run has started here
    is_open: whether the server still offers it, or may resume it
    changed_at: when the site last worked on it or changed its state, in seconds since 1970
    input: the SHA-256 of what it asks, if the site has noted that
    """

    name: str
    folder: pathlib.Path
    app: str
    task: str
    code: str
    state: str
    detail: str
    is_open: bool
    changed_at: float
    submitter: str
    input: str | None

    @property
    def is_complete(self) -> bool:
        """Whether the site has taken part to the end, even if that has given no result."""
        return exists(self.folder / "finished.json")

    @property
    def is_in_use(self) -> bool:
        """Whether a process holds its state. One that still loads its data has only a lease."""
        for file in self.folder / "state" / "lock", *self.folder.glob("lease-*"):
            with contextlib.suppress(FileNotFoundError), open(file, "r+") as lock:
                if not locked(lock):
                    return True
        return False


def all_runs(folder: SiteFolder) -> list[SiteRun]:
    """Oldest first. Release 0.3 kept no history, so its runs are known only by their folders."""
    offers, suspended = {folder.run(offer).name: offer for offer in folder.offers()}, folder.suspended()
    names = {*offers, *(each.name for each in (folder.path / "runs").iterdir() if each.is_dir()),
             *(each.stem for each in (folder.path / HISTORY).glob("*.json")),
             *(each.stem for each in (folder.path / answered.FOLDER).glob("*.json"))}
    found = sorted(filter(None, map(_FOLDER.fullmatch, names)), key=lambda each: (int(each[1]), each[2]))
    ids, apps, runs = [each[1] for each in found], folder.app_names(), []
    for name, number, prefix in (each.group(0, 1, 2) for each in found):
        own, entry = folder.path / "runs" / name, folder.path / HISTORY / f"{name}.json"
        known = _read(entry) or _read(own / "task.json")
        if offer := offers.get(name):
            known |= {"app": offer.app, "task": offer.task, "code": offer.code, "submitter": offer.submitter}
        is_suspended = any(uid.startswith(str(known.get("uid", prefix))) for uid in suspended)
        state, detail = _state(known, _read(own / "finished.json"), offer is not None, is_suspended)
        if state != "finished" and (declined := folder.declined(name)) is not None:
            state, detail = "declined", declined
        elif state == "finished" and exists(own / NO_RESULT):
            state = "failed"
        task = known.get("task", "")
        # Earlier releases could store a status's reason code in place of the SHA-256.
        code = known["code"] if re.fullmatch("[0-9a-f]{64}", known.get("code") or "") else ""
        code = code if task != "statistics" and is_app(code) else ""
        runs.append(SiteRun(number if ids.count(number) == 1 else name, own,
                            known.get("app") or apps.get(code, ""), task, code, state, detail,
                            offer is not None or is_suspended, _changed_at(own, entry),
                            known.get("submitter", "operator"), _read(entry).get("input")))
    return runs


def answers_in(folder: SiteFolder, run: SiteRun) -> list[Document]:
    """The run's entries in `answered`. Up to release 0.4, a site kept a question only in the run's task."""
    if entries := _read(answered.file_of(folder, run.folder.name)).get("entries"):
        return list(entries)
    if not is_question(run.task, bool(run.code)) or not (task := _read(run.folder / "task.json")):
        return []
    return [{"task": run.task, "submitter": run.submitter, "question": task.get("input"), "permission": None,
             "protection": _read(folder.path / HISTORY / f"{run.folder.name}.json").get("protection")}]


def _state(last: Document, finished: Document, is_offered: bool, is_suspended: bool) -> tuple[str, str]:
    state, detail = last.get("state", "offered"), last.get("detail", "")
    has_dropped_out = state in ("failed", "refused", "absent")
    if finished:
        return "finished", str(finished.get("result", ""))
    if is_suspended and state != "refused":
        return "suspended", f"{state}: {detail}" if has_dropped_out else ""
    return (state, detail) if is_offered or has_dropped_out else ("ended", "")


def _read(file: pathlib.Path) -> Document:
    """One damaged file must not hide the other runs."""
    try:
        return documents.read(file) if exists(file) else {}
    except AnabranchError as problem:
        warnings.warn(str(problem), AnabranchWarning, stacklevel=2)
        return {}


def _changed_at(own: pathlib.Path, entry: pathlib.Path) -> float:
    """A folder's own time is left out, because deleting a file in it would make it new."""
    files = [entry, *(each for each in own.glob("*") if each.is_file())]
    return max((each.st_mtime for each in _stats(files)), default=0.0)


def run_named(folder: SiteFolder, name: str) -> SiteRun:
    """Takes an id, or a folder's name. An id that was used twice means the run that is still open."""
    found = [run for run in all_runs(folder) if name in (run.folder.name, run.folder.name.partition("-")[0])]
    found = [run for run in found if run.is_open] or found
    if len(found) > 1:
        raise AnabranchError(f"the server has used the id {name} more than once: name one of "
                             f"{', '.join(run.name for run in found)}")
    if not found:
        raise AnabranchError(f"this site has not been offered a run {name}: see 'anabranch site status'")
    return found[0]


def size_of(path: pathlib.Path) -> int:
    """The bytes of a file, or of the files below a folder. Links are not followed."""
    if path.is_symlink() or not path.is_dir():
        return sum(each.st_size for each in _stats([path]))
    return sum(each.st_size for parent, _, names in os.walk(path)
               for each in _stats([pathlib.Path(parent, name) for name in names]))


def _stats(files: list[pathlib.Path]) -> Iterator[os.stat_result]:
    for file in files:
        with contextlib.suppress(FileNotFoundError):  # a running site replaces its files
            yield file.lstat()
