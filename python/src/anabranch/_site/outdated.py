# SPDX-License-Identifier: Apache-2.0
"""Finds the studies whose tables have changed since this site has answered them."""

from __future__ import annotations

import contextlib
import json
import pathlib
import threading
import time
from collections.abc import Callable, Mapping
from typing import NamedTuple

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._questions.studies.stored import is_study
from anabranch._site import provenance
from anabranch._site.data_digest import DataDigests
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch._site.worker_config import FILE as TASK
from anabranch._site.worker_config import WorkerConfig
from anabranch.errors import AnabranchError

MAX_RUNS = 100  # the newest that a site reports


class _Answered(NamedTuple):
    """formats: what site.yaml has stated about each dataset that the run has read"""

    formats: Mapping[str, Document | None]
    stamp: str
    digest: str


class OutdatedStudies:
    """It looks at the files in a thread, because hashing a large table would delay the site's runs.

    runs: the names of their folders
    """

    def __init__(self, folder: SiteFolder, config: Callable[[], SiteConfig]) -> None:
        self._folder, self._config = folder, config
        self._digests = DataDigests(folder.key_file.read_bytes(), folder.path)
        self._known: dict[pathlib.Path, _Answered | None] = {}
        self.runs: list[str] = []

    def start(self) -> None:
        self.update()  # or the first report would call all results current
        threading.Thread(target=self._loop, name="outdated studies", daemon=True).start()

    def _loop(self) -> None:
        seconds: float = provenance.SCAN_SECONDS
        while True:
            time.sleep(seconds)
            began = time.monotonic()
            self.update()
            seconds = max(provenance.SCAN_SECONDS, 20 * (time.monotonic() - began))

    def update(self) -> None:
        for run in set(self._folder.path.glob("runs/*-*")) - self._known.keys():
            with contextlib.suppress(OSError, AnabranchError):
                self._note(run)
        config = self._config()
        found = [run.name for run, answered in self._known.items()
                 if answered and config.shares_provenance and self._has_changed(run, answered, config)]
        self.runs = sorted(found, key=lambda name: (len(name), name))[-MAX_RUNS:]

    def _note(self, run: pathlib.Path) -> None:
        if not is_study(documents.read(run / TASK).get("input")):  # an older release's has other keys
            self._known[run] = None
        elif (used := provenance.stored(run)).get("isFinal"):
            task = WorkerConfig.read(run)
            formats = {name: task.tables.get(task.data[name]) for name in provenance.datasets_of(run)}
            self._known[run] = _Answered(formats, used["stamp"], used["data"]) if used.get("data") else None

    def _has_changed(self, run: pathlib.Path, answered: _Answered, config: SiteConfig) -> bool:
        """New missing codes or units in site.yaml change a table as much as a new file does."""
        try:
            paths = {name: str(config.data[name]) for name in answered.formats}
            formats = {name: config.tables.get(path) for name, path in paths.items()}
            stamp = self._digests.stamp(paths)
            return json.loads(json.dumps(formats)) != answered.formats or (
                stamp.text != answered.stamp and self._digests.digest(paths, stamp) != answered.digest)
        except (KeyError, OSError):  # without the table, the last finding stands
            return run.name in self.runs
