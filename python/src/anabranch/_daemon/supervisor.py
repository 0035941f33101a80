# SPDX-License-Identifier: Apache-2.0
"""Keeps one process running for each run that the server has started and the site accepts."""

from __future__ import annotations

import hashlib
import pathlib
from collections.abc import Callable, Sequence

from anabranch._apps.archive import Archive
from anabranch._apps.requirements import require_installed
from anabranch._apps.site_config import SiteConfig
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.optional import MissingPackages
from anabranch._daemon.gate import (
    FINISHED,
    READY,
    RUNNING,
    UNAPPROVED,
    UNCONFIRMED,
    Status,
    is_approved,
    not_opted_in,
    objection,
)
from anabranch._daemon.offers import Offer
from anabranch._daemon.run_process import RunProcess
from anabranch._daemon.site_folder import SiteFolder
from anabranch._daemon.task_changes import may_continue
from anabranch._totals.query import Query
from anabranch.errors import AnabranchError, Away

PAUSED = Status("waiting", "the site's settings in site.yaml await a correction or a restart")
BLOCKED = Status("waiting", "an earlier process of this run is still alive at the site")


class Supervisor:
    """download: returns the unchecked archive or input of a run, or raises Away"""

    def __init__(self, invitation: pathlib.Path, server: str, folder: SiteFolder,
                 download: Callable[[Offer, str], bytes], say: Callable[[str], None]) -> None:
        self._invitation, self._server, self._folder = invitation, server, folder
        self._download, self._say = download, say
        self._processes: dict[str, RunProcess] = {}
        self._archives: dict[str, Archive] = {}
        self._inputs: dict[str | None, Document] = {}
        self._printed: dict[str, str] = {}
        self._config: SiteConfig | None = None

    def has_news(self) -> bool:
        """Whether a process has ended since the last call."""
        return any([process.has_just_ended() for process in self._processes.values()])

    def update(self, offers: Sequence[Offer], config: SiteConfig, may_start: bool = True,
               is_paused: bool = False) -> dict[str, Status]:
        """Starts and stops processes. Returns the site's status in each run, by uid."""
        if config != self._config:
            self._config = config
            for process in self._processes.values():
                process.forgive()
        for uid in self._processes.keys() - {offer.uid for offer in offers}:
            process, title = self._processes.pop(uid), self._printed.pop(uid, "").partition(" (")[0]
            process.retire()
            if process.result is None:
                self._say(f"{title} has ended")
        for code in self._archives.keys() - {offer.code for offer in offers}:
            del self._archives[code]
        for sha256 in self._inputs.keys() - {offer.input for offer in offers}:
            del self._inputs[sha256]
        statuses = {}
        for offer in offers:
            process = self._processes.setdefault(offer.uid, RunProcess(self._folder.run(offer)))
            try:
                status = self._advance(offer, config, process, may_start, is_paused)
                hint = _hint(status, process)
            except (OSError, AnabranchError, Away) as problem:
                process.stop()
                status, hint = Status("waiting", "the site cannot prepare the run yet"), f" ({problem})"
            statuses[offer.uid] = status
            line = f"run {offer.id} ({offer.app}): {status}{hint}"
            if line != self._printed.get(offer.uid):
                self._say(line)
            self._printed[offer.uid] = line
        self._folder.note_approved(offer for offer in offers if offer.task != "statistics"
                                   and is_approved(offer, config, self._folder))
        return statuses

    def _advance(self, offer: Offer, config: SiteConfig, process: RunProcess, may_start: bool,
                 is_paused: bool) -> Status:
        if process.result is not None:
            return FINISHED
        if offer.state == "finished" and not process.folder.exists():
            return Status("absent", "the run has ended without this site")
        if is_paused:
            process.stop()
            return PAUSED
        if not process.failure:
            self._receive(offer, process)
        obstacle = process.failure or objection(offer, config, self._folder)
        if offer.task == "statistics":
            obstacle = obstacle or not_opted_in(Query.read(self._inputs.get(offer.input)), config)
        elif not obstacle and not process.is_running:
            obstacle = self._missing(offer, config)
        if obstacle or offer.state not in ("running", "finished"):
            process.stop()
            return obstacle or READY
        task = self._task(offer, config)
        if process.is_running and not may_continue(process.task, task):
            process.stop()
            self._say(f"run {offer.id} ({offer.app}) restarts, because its settings have changed")
        if not process.is_running and process.has_survivor():
            return BLOCKED
        busy = sum(each.is_running for each in self._processes.values())
        if may_start and busy < config.max_runs and process.can_start():
            process.start(None if offer.task == "statistics" else self._archives[offer.code], task)
        if process.setback and not process.failure:
            return RUNNING._replace(detail=f"restarting after: {process.setback}")
        return process.failure or (RUNNING if process.is_running else READY)

    def _receive(self, offer: Offer, process: RunProcess) -> None:
        """What runs is this verified copy in memory, whatever happens to the file afterwards."""
        if offer.input and offer.input not in self._inputs:
            content = self._download(offer, offer.input)
            if hashlib.sha256(content).hexdigest() != offer.input:
                process.failure = Status("failed", "the run's input does not have its SHA-256")
                return
            self._folder.keep_input(offer.input, content)  # for `site review`
            self._inputs[offer.input] = documents.decode("the run's input", content)
        if offer.task == "statistics":
            return
        archive = self._archives.get(offer.code) or self._folder.archive(offer.code)
        if not archive:
            try:
                archive = Archive.read(self._download(offer, offer.code), offer.code)
            except AnabranchError as problem:
                process.failure = Status("failed", str(problem))
                return
            self._folder.keep(archive)
        self._archives[offer.code] = archive

    def _missing(self, offer: Offer, config: SiteConfig) -> Status | None:
        """A launch command may lead to other packages and paths, which only its process can check."""
        if not config.launch:
            if absent := [name for name, path in config.data.items() if not path.exists()]:
                return Status("waiting", f"the path of data.{absent[0]} in site.yaml does not exist")
            try:
                require_installed(self._archives[offer.code].files)
            except MissingPackages as problem:
                return Status("waiting", str(problem))
        return None

    def _task(self, offer: Offer, config: SiteConfig) -> Document:
        keys = offer.group.floor() if offer.group and offer.protection == "masked" else {}
        return {
            "task": offer.task, "input": self._inputs.get(offer.input),
            "invitation": str(self._invitation), "key": str(self._folder.key_file),
            "federation": offer.federation(self._server), "code": offer.code, "extra": offer.extra,
            "seed": offer.seed, "data": {name: str(path) for name, path in config.data.items()},
            "floor": {**config.privacy, **keys}, "journal": str(self._folder.journal),
            "min_cell": config.min_cell, "tables": config.tables,
            "max_memory": config.max_memory, "launch": config.launch, "share_errors": config.share_errors}

    def close(self) -> None:
        for process in self._processes.values():
            process.stop()


def _hint(status: Status, process: RunProcess) -> str:
    """What only the site's administrator sees."""
    if status in (UNAPPROVED, UNCONFIRMED):
        return "; see 'anabranch site review'"
    if status == BLOCKED:
        return f"; end the process that has {process.lock} open"
    if status == FINISHED:
        return f", {process.result}; see {process.folder}"
    return f"; see {process.log}" if status.state in ("running", "failed") and process.log.exists() else ""
