# SPDX-License-Identifier: Apache-2.0
"""What a site has used in each run: its release, its training framework, its rows and its files."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
import sys
import threading
import time
from collections.abc import Callable, Collection, Iterator, Mapping

from anabranch._base import documents
from anabranch._base._durable import replacing
from anabranch._base.documents import Document
from anabranch._base.version import installed_version
from anabranch._site.data_digest import DataDigests
from anabranch._site.site_folder import SiteFolder
from anabranch._training.client import sent_log
from anabranch.errors import AnabranchError

INPUTS, FILE = "inputs.json", "provenance.json"  # of the run's process, and of the service
PACKAGES = "torch", "transformers", "peft", "lightning", "opacus", "sklearn", "numpy"
POLL_SECONDS = 0.1
SCAN_SECONDS = 5  # between two looks at a run's files, or twenty times as long as one takes


def note_inputs(run: pathlib.Path, datasets: Collection[str], read_at: float,
                rows: int | None = None, packages: Mapping[str, str] | None = None) -> None:
    """For the run's process. It only informs, so a full disk must not fail the run over it.

    read_at: when it began to read the datasets, in seconds since 1970
    rows: only if the server learns them from this site anyway
    packages: those of the app's process, if the run has one
    """
    fields = {"datasets": sorted(datasets), "readAt": read_at, "rows": rows, "release": installed_version(),
              "packages": packages or package_versions()}
    with contextlib.suppress(OSError, AnabranchError), replacing(run / INPUTS, durable=False) as stream:
        stream.write(documents.encode(fields))


def package_versions() -> dict[str, str]:
    """Of the packages that this process has imported."""
    versions = {name: getattr(sys.modules.get(name), "__version__", None) for name in PACKAGES}
    return {name: str(version) for name, version in versions.items() if version}


def stored(run: pathlib.Path) -> Document:
    return _read(run / FILE)


def datasets_of(run: pathlib.Path) -> list[str]:
    """The names of those that the run's process has read."""
    return list(_read(run / INPUTS).get("datasets", ()))


def shared(own: Document, with_data: bool) -> Document:
    """What the server is told."""
    keys = "release", "packages", *(("rows", "data", "dataChanged") if with_data else ())
    return {key: own[key] for key in keys if own.get(key) and not (key == "rows" and own.get("hidesRows"))}


def updates_of(run: pathlib.Path) -> Iterator[Document]:
    """The entries for updates in the log of what has left the site."""
    with contextlib.suppress(FileNotFoundError), (run / "state" / sent_log.FILE).open("rb") as lines:
        for line in lines:
            with contextlib.suppress(ValueError):  # a crash has cut it
                if (entry := json.loads(line))["record"] == "update":
                    yield entry


def _read(file: pathlib.Path) -> Document:
    try:
        return documents.read(file)
    except (OSError, AnabranchError):
        return {}


@dataclasses.dataclass
class _Watched:
    name: str
    folder: pathlib.Path
    own: Document
    scan_at: float = 0.0


class ProvenanceWatch:
    """Hashes the files of runs in a thread of the service, so that large ones delay no round.

    That also keeps the work out of a run's memory budget.
    """

    def __init__(self, folder: SiteFolder, say: Callable[[str], None]) -> None:
        self._digests, self._say = DataDigests(folder.key_file.read_bytes(), folder.path), say
        self._runs: dict[str, _Watched] = {}
        self._has_work, self._is_closed = threading.Event(), False
        threading.Thread(target=self._loop, name="provenance", daemon=True).start()

    def follow(self, runs: Mapping[str, tuple[str, pathlib.Path]]) -> None:
        """Takes the name and folder of each offered run that has started here, by uid."""
        self._runs = {uid: self._runs.get(uid) or _Watched(*run, stored(run[1])) for uid, run in runs.items()}
        self._has_work.set()

    def is_behind(self, uid: str) -> bool:
        """Whether a run that has finished still lacks its last check."""
        run = self._runs.get(uid)
        return run is not None and not run.own.get("isFinal")

    def report(self, with_data: bool) -> dict[str, Document]:
        return {uid: fields for uid, run in self._runs.items() if (fields := shared(run.own, with_data))}

    def _loop(self) -> None:
        while self._has_work.wait() and not self._is_closed:
            self._has_work.clear()
            while not self._is_closed and (
                    unfinished := [run for run in self._runs.values() if not run.own.get("isFinal")]):
                for run in unfinished:
                    self.update(run)
                time.sleep(POLL_SECONDS if any(not run.own.get("rows") for run in unfinished) else 0.3)

    def update(self, run: _Watched) -> None:
        is_final, before = (run.folder / "finished.json").exists(), run.own
        if not is_final and before.get("rows") and time.monotonic() < run.scan_at:
            return
        inputs, task = _read(run.folder / INPUTS), _read(run.folder / "task.json")
        if inputs and task:
            run.own = before | {"release": inputs["release"], "packages": inputs["packages"],
                                "rows": _rows(run.folder, task, inputs) or before.get("rows")}
            if task["floor"].get("hides_rows"):
                run.own["hidesRows"] = True
            if is_final or time.monotonic() >= run.scan_at:
                began = time.monotonic()
                datasets = {name: path for name, path in task["data"].items() if name in inputs["datasets"]}
                run.own = run.own | self._data(run.own, datasets, inputs["readAt"])
                run.scan_at = time.monotonic() + max(SCAN_SECONDS, 20 * (time.monotonic() - began))
                if run.own.get("dataChanged") and not before.get("dataChanged"):
                    self._say(f"warning: a file of data.{' or data.'.join(datasets)} has changed during run "
                              f"{run.name}, so the result may rest on either version")
        own = run.own | {"isFinal": True} if is_final else run.own
        if own != before:
            with contextlib.suppress(OSError, AnabranchError):  # the server keeps it too
                documents.write(run.folder / FILE, own)
        run.own = own

    def _data(self, known: Document, datasets: Mapping[str, str], read_at: float) -> Document:
        """The first digest is kept. A launch command may have paths that the service cannot see."""
        try:
            if not datasets or (stamp := self._digests.stamp(datasets)).text == known.get("stamp"):
                return {}
            digest = self._digests.digest(datasets, stamp)
        except OSError as problem:
            return {"dataChanged": True} if known.get("data") and isinstance(problem,
                                                                             FileNotFoundError) else {}
        has_changed = digest != known["data"] if known.get("data") else stamp.newest > read_at
        return {"stamp": stamp.text, "data": known.get("data") or digest,
                "dataChanged": has_changed or known.get("dataChanged", False)}

    def close(self) -> None:
        self._is_closed = True
        self._has_work.set()


def _rows(run: pathlib.Path, task: Document, inputs: Document) -> int | None:
    """Only a count that the site's limits have let it send already."""
    if task["task"] == "training":
        rows = _read(run / "state" / "state.json").get("samples")
    elif task["task"] == "evaluation":
        rows = next((each["metrics"].get("heldOutSamples") for each in updates_of(run)), None)
    else:
        rows = inputs["rows"]
    return int(rows) if rows and rows >= task["floor"]["min_rows"] else None
