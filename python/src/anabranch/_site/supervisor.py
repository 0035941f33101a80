# SPDX-License-Identifier: Apache-2.0
"""Keeps one process running for each run that the server has started and the site accepts."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
from collections.abc import Callable, Collection, Sequence

from anabranch._apps.archive import Archive
from anabranch._apps.requirements import require_installed
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.optional import MissingPackages
from anabranch._base.os_errors import os_error_in, os_reason
from anabranch._base.presence import exists
from anabranch._protocol.transport.token_source import named_callback
from anabranch._questions.disclosure import answered_rows
from anabranch._site import answered, consent, copies, restores, site_sets
from anabranch._site.confined import sandbox
from anabranch._site.gate import (
    CONSENT,
    FINISHED,
    READY,
    RUNNING,
    UNAPPROVED,
    UNAPPROVED_RUN,
    UNCONFIRMED,
    Status,
    is_approved,
    needs_approval,
    objection,
    permission_for,
)
from anabranch._site.kept_workers import KeptWorkers
from anabranch._site.offers import Offer, Standing
from anabranch._site.past_runs import NO_RESULT
from anabranch._site.policy.permissions import TRAINING, Permission
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import Use, conflicts, refused_entries
from anabranch._site.question_text import is_question, words_of
from anabranch._site.run_process import RunProcess
from anabranch._site.site_folder import SiteFolder
from anabranch._site.worker_config import WorkerConfig
from anabranch.errors import AnabranchError, Away

PAUSED = Status("waiting", "the site's settings in site.yaml await a correction or a restart")
BLOCKED = Status("waiting", "an earlier process of this run is still alive at the site")
REPEATED = Status("refused", "the run has already finished at this site, so the server was restored from a "
                             "backup", "submit it again", code="repeated")
RESTORED = Status("waiting", "the server was restored from a backup, and has yet to take note of that")
NO_INPUT = Status("waiting", "the server has not sent the question yet", code="input")
UNKNOWN = Standing()


class Supervisor:
    """download: returns the unchecked archive or input of a run, or raises Away

    place: where the site's folder is, from `copies.place_of`
    restores: of the server, by the uid of each offered run that has had one
    """

    def __init__(self, invitation: pathlib.Path, server: str, folder: SiteFolder,
                 download: Callable[[Offer, str], bytes], say: Callable[[str], None],
                 place: str = "") -> None:
        self._invitation, self._server, self._folder = invitation, server, folder
        self._download, self._say, self.place = download, say, place
        self.restores: dict[str, list[Document]] = {}
        self._processes: dict[str, RunProcess] = {}
        self._kept = KeptWorkers(folder.path)
        self._archives: dict[str, Archive] = {}
        self._inputs: dict[str | None, Document] = {}
        self._printed: dict[str, str] = {}
        self._states: dict[str, str] = {}
        self._noted: dict[str, Document] = {}
        self._warned: list[str] = []
        self._config: SiteConfig | None = None

    def has_news(self) -> bool:
        """Whether a process has ended since the last call, or awaits clearance for its sites."""
        return any([process.has_just_ended() or process.is_running and site_sets.is_requested(process.folder)
                    for process in self._processes.values()])

    @property
    def is_answering(self) -> bool:
        """Whether a question has a process, which may be waiting for the service."""
        return any(each.is_running and each.config and each.config.shared_run
                   for each in self._processes.values())

    def update(self, offers: Sequence[Offer], config: SiteConfig, may_start: bool = True,
               is_paused: bool = False, suspended: Collection[str] = (), standing: Standing = UNKNOWN,
               obstacle: Status | None = None) -> dict[str, Status]:
        """Starts and stops processes. Returns the site's status in each run, by uid.

        suspended: the uids of runs whose state must be kept
        obstacle: why this process of the site may take part in no run
        """
        if config != self._config:
            self._config = config
            for process in self._processes.values():
                process.forgive()
        self._kept.end_idle()
        warned, self._warned = self._warned, list(conflicts(config))
        for conflict in self._warned:
            if conflict not in warned:
                self._say(f"warning: {conflict}")
        for uid in {*self._processes, *suspended} - {offer.uid for offer in offers}:
            self._withdraw(uid, uid in suspended)
        for code in self._archives.keys() - {offer.code for offer in offers}:
            del self._archives[code]
        for sha256 in self._inputs.keys() - {offer.input for offer in offers}:
            del self._inputs[sha256]
        for uid in self.restores.keys() - {offer.uid for offer in offers}:
            del self.restores[uid]
        statuses = {}
        for offer in offers:
            process = self._processes.setdefault(offer.uid, RunProcess(self._folder.run(offer), self._kept))
            if offer.attempt != process.attempt:
                process.attempt = offer.attempt
                process.forgive()
            try:
                hold = self._hold(offer, process, standing)
                status = self._advance(offer, config, process, may_start,
                                       obstacle or (PAUSED if is_paused else hold))
                hint = _hint(status, process)
            except (OSError, AnabranchError, Away) as problem:
                process.stop()
                detail = ": ".join(filter(None, ["the site cannot prepare the run yet", os_reason(problem)]))
                status, hint = Status("waiting", detail), f" ({problem})"
                if os_error_in(problem):
                    process.retry_later(detail)
            statuses[offer.uid], self._states[offer.uid] = status, status.state
            name = self._folder.name_of(offer)
            if name != str(offer.id) and offer.uid not in self._printed:
                self._say(f"the server uses the id {offer.id} again, as it does when it was restored from a "
                          f"backup; this site calls the new run {name}")
            by = "" if offer.submitter == "operator" else f", from {offer.submitter}"
            line = f"run {name} ({offer.app}{by}): {status}{hint}"
            if status == FINISHED and exists(process.folder / NO_RESULT):
                line = f"run {name} ({offer.app}{by}): failed: {process.result}"
            if line != self._printed.get(offer.uid):
                self._say(line)
            self._printed[offer.uid] = line
        with contextlib.suppress(OSError, AnabranchError):  # the next update tries again
            self._folder.note_approved(offer for offer in offers if offer.has_app
                                       and is_approved(offer, config, self._folder))
        return statuses

    def _withdraw(self, uid: str, is_suspended: bool) -> None:
        if uid not in self._processes:  # it was suspended before this service has started
            if folder := self._folder.run_with(uid):
                self._processes[uid] = RunProcess(folder, self._kept)
            return
        process, title = self._processes[uid], self._printed.pop(uid, "").partition(" (")[0]
        self._noted.pop(uid, None)
        was_refused = self._states.pop(uid, None) == "refused"
        if is_suspended:
            process.stop()
            process.forgive()
        else:
            self._processes.pop(uid).retire()
        if title and process.result is None and not was_refused:
            self._say(f"{title} is suspended" if is_suspended else f"{title} has ended")

    def _hold(self, offer: Offer, process: RunProcess, standing: Standing) -> Status | None:
        """Why the run must not continue here, given what the server knows of its past."""
        if (noted := restores.of_run(process.folder)) != self.restores.get(offer.uid, []):
            process.stop()  # it has noticed a restore, and waits for this
            self.restores[offer.uid] = noted
        if any(each["at"] not in standing.restores for each in noted):
            return RESTORED
        if offer.uid in standing.begun and not copies.has_read_data(process.folder):
            return copies.BEGUN_ELSEWHERE
        return None

    def _advance(self, offer: Offer, config: SiteConfig, process: RunProcess, may_start: bool,
                 hold: Status | None) -> Status:
        if offer.shared and offer.shared.turn:
            process.follow(offer.shared.turn)
        if process.result is not None:
            if offer.state != "finished" and process.is_closed:
                return REPEATED
            if offer.state == "finished" and not process.is_closed:
                process.close()
            return FINISHED
        if offer.state == "finished" and not exists(process.folder):
            return Status("absent", "the run has ended without this site")
        if hold:
            process.stop()
            return hold
        process.check_disk()
        if process.is_pausing:
            return Status("waiting", f"retrying after: {process.setback}", code="setback")
        if not process.failure:
            self._receive(offer, process)
        given = self._inputs.get(offer.input)
        if offer.shared and given is None and not process.failure:
            return NO_INPUT
        obstacle = process.failure or objection(offer, config, self._folder, given)
        if obstacle and obstacle.state != "waiting":
            process.stop()
            return obstacle
        disclosure = consent.disclosure_of(offer, given, config, self._folder)
        if obstacle:
            process.stop()
        status = obstacle or self._take_part(offer, config, process, may_start, disclosure)
        return status._replace(exposes=tuple(disclosure.exposes))

    def _take_part(self, offer: Offer, config: SiteConfig, process: RunProcess, may_start: bool,
                   disclosure: consent.Disclosure) -> Status:
        given, obstacle = self._inputs.get(offer.input), None
        permission = permission_for(offer, given, config, self._folder)
        data = _data(offer, given, config, permission)
        if offer.has_app and not process.is_running:
            obstacle = self._missing(offer, config, data)
        if obstacle or offer.state not in ("running", "finished"):
            process.stop()
            return obstacle or _after_setback(READY, process)
        wanted = self._worker_config(offer, config, data, disclosure)
        if process.is_running and process.config and not process.config.may_continue_as(wanted):
            process.stop()
            self._say(f"run {offer.id} ({offer.app}) restarts, because its settings have changed")
        if not process.is_running and process.has_survivor():
            return BLOCKED
        busy = sum(each.is_running for each in self._processes.values())
        has_job = not offer.shared or bool(offer.shared.turn) or offer.state == "finished"
        starts = may_start and has_job and busy < config.max_runs and process.can_start()
        if starts or process.is_running:
            self._note(offer, config, needs_approval(offer, config, disclosure), permission, list(data))
            consent.clear(disclosure, offer, self._folder)
        if starts and offer.has_app and config.sandbox.is_on and wanted.sandbox is None:
            self._say(f"run {offer.id} ({offer.app}) has no sandbox, because {sandbox.obstacle()}")
        if starts:
            process.start(self._archives[offer.code] if offer.has_app else None, wanted, self._hidden(config))
        if offer.shared and offer.state == "finished":
            process.announce_completion()
        if process.setback:
            process.note_progress()
        return process.failure or _after_setback(
            RUNNING if process.is_running or process.setback else READY, process)

    def _note(self, offer: Offer, config: SiteConfig, approval: bool, permission: Permission | None,
              datasets: list[str]) -> None:
        """Precedes the start, so that a site that cannot record a question does not answer it."""
        given = self._inputs.get(offer.input)
        entry = answered.entry_for(offer, given, permission, datasets, offer.approval if approval else None)
        entry |= {"sandbox": sandbox.statement(config.sandbox)} if offer.has_app else {}
        if entry != self._noted.get(offer.uid) and answered.note(self._folder, offer, entry):
            words = words_of(offer.task, given) if is_question(offer.task, offer.has_app) else []
            if words or permission:
                under = f" under the permission {permission.name}" if permission else ""
                text = "; ".join(map(str.strip, words)) or f"the app gets data.{', data.'.join(datasets)}"
                self._say(f"the site answers {offer.submitter} in run {self._folder.name_of(offer)}{under}: "
                          f"{text}")
        self._noted[offer.uid] = entry

    def _receive(self, offer: Offer, process: RunProcess) -> None:
        """What runs is this verified copy in memory, whatever happens to the file afterwards."""
        if offer.input and offer.input not in self._inputs and (kept := self._folder.input(offer.input)):
            self._inputs[offer.input] = kept
        if offer.input and offer.input not in self._inputs:
            is_inline = offer.shared and offer.shared.is_inline
            content = offer.shared.input if offer.shared and is_inline else self._download(offer, offer.input)
            if content is None:
                return
            if hashlib.sha256(content).hexdigest() != offer.input:
                process.failure = Status("failed", "the run's input does not have its SHA-256")
                return
            self._folder.keep_input(offer.input, content)  # for `site review`
            self._inputs[offer.input] = documents.decode("the run's input", content)
        if not offer.has_app:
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

    def _missing(self, offer: Offer, config: SiteConfig, data: dict[str, pathlib.Path]) -> Status | None:
        """A launch command may lead to other packages and paths, which only its process can check."""
        if not config.launch:
            if absent := [name for name, path in data.items() if not path.exists()]:
                return Status("waiting", f"the path of data.{absent[0]} in site.yaml does not exist")
            try:
                require_installed(self._archives[offer.code].files)
            except MissingPackages as problem:
                return Status("waiting", str(problem))
        return None

    def _worker_config(self, offer: Offer, config: SiteConfig, data: dict[str, pathlib.Path],
                       disclosure: consent.Disclosure) -> WorkerConfig:
        keys = offer.group.floor() if offer.group and offer.protection == "masked" else {}
        if offer.task != TRAINING or disclosure.needs_approval:
            keys |= {"cohort": offer.sites, "needs_all": offer.task != TRAINING}
        if offer.task == TRAINING:
            keys |= {"hides_rows": disclosure.hides_rows, "min_pooled": config.min_pooled_cell}
        paths = {name: str(path) for name, path in data.items()}
        return WorkerConfig(
            task=offer.task, input=self._inputs.get(offer.input),
            invitation=str(self._invitation), key=str(self._folder.key_file),
            federation=offer.federation(self._server), code=offer.code, extra=offer.extra,
            seed=offer.seed, data=paths,
            floor={**config.privacy, **keys}, journal=str(self._folder.journal),
            min_cell=config.min_cell, min_pooled_cell=config.min_pooled_cell,
            shows_own=disclosure.shows_own, tables=_formats(config, data.values()),
            shows_tree_cells=bool(config.trees["allow_small_tree_cells"]),
            refused=refused_entries(config, self._inputs.get(offer.input), offer.submitter),
            subsets=str(self._folder.path / answered_rows.FILE),
            token_callback=named_callback(), place=self.place,
            max_memory=config.max_memory, launch=config.launch, share_errors=config.share_errors,
            shared_run=f"{offer.uid}/{offer.task}/{offer.input}/{offer.code}" if offer.shared else None,
            turn=offer.shared.turn if offer.shared else None,
            sandbox=vars(config.sandbox) if offer.has_app and sandbox.confines(config.sandbox) else None,
            secret_variables=[each.password_variable for each in config.queries.values()
                              if each.password_variable])

    def _hidden(self, config: SiteConfig) -> Document:
        """What a sandbox hides, even in a folder that it shows."""
        secrets = (self._folder.path, self._invitation, self._folder.journal.parent, config.file,
                   (named_callback() or "").rpartition(":")[0],
                   *(query.password_file for query in config.queries.values()))
        return {"secrets": [str(path) for path in secrets if path],
                "data": list(map(str, config.data.values())),
                "programs": [str(config.file.parent / word) for word in config.notify]}

    def close(self) -> None:
        for process in self._processes.values():
            process.stop()
        self._kept.end_idle(0)


def _data(offer: Offer, given: Document | None, config: SiteConfig, permission: Permission | None
          ) -> dict[str, pathlib.Path]:
    """The datasets that the run's process gets."""
    if not config.permissions:
        return config.data
    if not permission:
        raise AnabranchError("its permission has just ended")
    datasets = Use.of(offer.task, given, offer.has_app).datasets
    return {name: config.data[name] for name in permission.datasets if not datasets or name in datasets}


def _formats(config: SiteConfig, paths: Collection[pathlib.Path]) -> dict[str, Document]:
    """The table formats that `format_of` can find for these datasets. A folder may link to any other."""
    if any(map(os.path.isdir, paths)):
        return config.tables
    return {described: each for described, each in config.tables.items()
            if any(pathlib.Path(canonical(path)).is_relative_to(canonical(described))
                   for path in paths for canonical in (os.path.abspath, os.path.realpath))}


def _after_setback(status: Status, process: RunProcess) -> Status:
    if not process.setback:
        return status
    return status._replace(detail=f"restarting after: {process.setback}", code="setback")


def _hint(status: Status, process: RunProcess) -> str:
    """What only the site's administrator sees."""
    if status.code in (UNAPPROVED.code, UNAPPROVED_RUN.code, UNCONFIRMED.code, CONSENT):
        return "; see 'anabranch site review'"
    if status == BLOCKED:
        return f"; end the process that has {process.lock} open"
    if status == FINISHED:
        return f", {process.result}; see {process.folder}"
    has_run = status.state in ("running", "failed") or status == process.failure or process.is_pausing
    return f"; see {process.log}" if has_run and process.log.exists() else ""
