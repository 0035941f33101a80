# SPDX-License-Identifier: Apache-2.0
"""The main loop of `anabranch site`."""

from __future__ import annotations

import contextlib
import os
import pathlib
import time
from collections.abc import Callable, Iterator
from typing import NoReturn

from anabranch._apps import signatures
from anabranch._base import held_files, stop_signals
from anabranch._base.documents import Document
from anabranch._base.file_lock import locked
from anabranch._base.printable import printable
from anabranch._base.schedule import Backoff
from anabranch._base.version import installed_version
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.wire.features import PROTOCOL
from anabranch._protocol.wire.signature import Signer
from anabranch._site import downloads, snapshots, watchdog
from anabranch._site.catalog import CatalogWatch
from anabranch._site.config_watch import ConfigWatch
from anabranch._site.copies import OwnProcess, place_of
from anabranch._site.gate import FINISHED, RUNNING
from anabranch._site.mailbox import HEARTBEAT_SECONDS, Mailbox
from anabranch._site.offers import Offer, Standing, offers_of, standing_in, suspended_in
from anabranch._site.outdated import OutdatedStudies
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.provenance import ProvenanceWatch
from anabranch._site.site_folder import SiteFolder
from anabranch._site.status_file import StatusFile
from anabranch._site.status_log import as_reported
from anabranch._site.supervisor import Supervisor
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError, Away

POLL_SECONDS, ANSWERING_POLL_SECONDS = 0.1, 0.02
CHECK_SECONDS = 1  # between two looks at the site's settings, decisions and installed packages

# What runs beside the loop while the site holds its folder. The last argument prints a line.
Companion = Callable[[SiteFolder, ConfigWatch, Callable[[str], None]],
                     contextlib.AbstractContextManager[None]]


def serve(invite: pathlib.Path, config: SiteConfig, key: pathlib.Path | None,
          companion: Companion) -> NoReturn:
    """Takes part in runs until it is interrupted. Raises AnabranchError if the server refuses the site."""
    invitation = Invitation.read(invite, key=key)
    if not invitation.key:
        raise AnabranchError(f"{invite} has no signing key: pass this site's enrolled key with --key, or ask "
                             "the operator for a site's invitation from a server with 'auth: signed'")
    snapshots.take_missing(config)
    if not config.launch:
        config.require_data()
    folder = SiteFolder(config.state)
    with contextlib.ExitStack() as stack:
        if not locked(stack.enter_context(open(folder.path / "lock", "a", opener=held_files.opener))):
            raise AnabranchError(f"a site is already running with the state in {folder.path}")
        folder.enter(invitation)
        status = stack.enter_context(StatusFile(folder))
        watchdog.kill_leased(os.path.join(folder.path, "runs", ""))  # the survivors of an earlier service
        mailbox = stack.enter_context(contextlib.closing(Mailbox(invitation, SentLog(folder.path))))
        supervisor = stack.enter_context(contextlib.closing(Supervisor(
            invite.absolute(), invitation.federation, folder, mailbox.download, _say, place_of(folder))))
        _say(f"{invitation.client} waits for runs of '{invitation.federation}'; its state is {folder.path}")
        own_key = signatures.signed(Signer(invitation.key), signatures.SITE_KEY, folder.public_key)
        provenance = stack.enter_context(contextlib.closing(ProvenanceWatch(folder, _say)))
        stack.enter_context(stop_signals.restored())
        stack.enter_context(companion(folder, settings := ConfigWatch(config, _say), _say))
        _Loop(settings, folder, mailbox, supervisor, own_key, status, provenance).run()


class _Loop:
    def __init__(self, settings: ConfigWatch, folder: SiteFolder, mailbox: Mailbox, supervisor: Supervisor,
                 own_key: str, status: StatusFile, provenance: ProvenanceWatch) -> None:
        self._settings, self._folder, self._mailbox, self._supervisor = settings, folder, mailbox, supervisor
        self._backoff, self._provenance = Backoff(), provenance
        self._identity = {"key": own_key, "protocol": PROTOCOL, "release": installed_version(),
                          "heartbeatSeconds": HEARTBEAT_SECONDS}
        self._offers: list[Offer] | None = None
        self._suspended: list[str] = []
        self._standing, self._process = Standing(), OwnProcess(supervisor.place, _say)
        self._unsaved_inbox: Document | None = None
        self._is_connected = False
        self._runs: Document = {}
        self._status, self._outage = status, ""
        self._downloaded: dict[str, int] = {}
        self._checked_at = 0.0
        self._problems: dict[str, str] = {}
        self._outdated = OutdatedStudies(folder, lambda: settings.config)
        self._catalog = CatalogWatch(settings)

    def run(self) -> NoReturn:
        self._outdated.start()
        self._catalog.start()
        while True:
            has_news = self._receive()
            with self._outliving("inbox"):
                if self._unsaved_inbox is not None:
                    self._folder.keep_inbox(self._unsaved_inbox)
                    self._unsaved_inbox = None
            with self._outliving("runs"):
                self._supervise(has_news)
            self._status.update(self._outage or None, self._offers or [], self._runs)
            if self._offers is not None:
                self._mailbox.report(self._report())

    def _report(self) -> Document:
        # The server stops listening to a site that has finished.
        runs = {uid: as_reported(RUNNING)
                if own["state"] == FINISHED.state and self._provenance.is_behind(uid) else own
                for uid, own in self._runs.items()}
        config = self._settings.config
        used = self._provenance.report(config.shares_provenance and not self._settings.is_broken)
        for uid, restores in self._supervisor.restores.items():
            used[uid] = {**used.get(uid, {}), "restores": restores}
        return {**self._identity, "maxRuns": config.max_runs, "runs": runs,
                "downloadedBytes": self._downloaded, "provenance": used, "process": self._process.report(),
                **({"catalog": catalog} if (catalog := self._catalog.current) else {}),
                **({"outdated": self._outdated.runs} if self._outdated.runs else {})}

    @contextlib.contextmanager
    def _outliving(self, step: str) -> Iterator[None]:
        """A disk error delays only one step, so the site still stops runs and reports its state."""
        try:
            yield
        except (OSError, AnabranchError) as problem:
            if self._problems.get(step) != str(problem):
                _say(f"{problem}; retrying")
            self._problems[step] = str(problem)
        else:
            self._problems.pop(step, None)

    def _supervise(self, has_news: bool) -> None:
        if self._supervisor.has_news() or has_news or time.monotonic() > self._checked_at + CHECK_SECONDS:
            settings, self._checked_at = self._settings, time.monotonic()
            settings.refresh()
            # During an outage, the server may have been restored and given a run's id to another one.
            may_start = self._is_connected and not settings.is_changing
            statuses = self._supervisor.update(
                self._offers or [], settings.config, may_start, settings.is_broken, self._suspended,
                self._standing, self._process.obstacle)
            self._runs = {uid: as_reported(each) for uid, each in statuses.items()}
            self._downloaded = downloads.totals(self._folder, self._offers or [])
            self._provenance.follow({offer.uid: (str(offer.id), run) for offer in self._offers or []
                                     if (run := self._folder.run(offer)).exists()})

    def _receive(self) -> bool:
        try:
            inbox = self._mailbox.poll(ANSWERING_POLL_SECONDS if self._supervisor.is_answering
                                       else POLL_SECONDS)
        except Away as away:
            self._is_connected, self._outage = False, str(away)
            if self._backoff.failed():
                _say(f"{away}; retrying")
            return False
        self._outage = ""
        if self._backoff.succeeded():
            _say("the server is reachable again")
        if inbox is not None:
            self._offers, self._suspended, self._unsaved_inbox = offers_of(inbox), suspended_in(inbox), inbox
            self._standing, self._is_connected = standing_in(inbox), True
            self._process.take(self._standing.census)
        return inbox is not None


def _say(text: str) -> None:
    with contextlib.suppress(OSError):  # the output may be a file on a full disk
        print(f"{printable(text)}\n", end="", flush=True)  # in one piece, since several threads print
