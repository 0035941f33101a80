# SPDX-License-Identifier: Apache-2.0
"""The main loop of `anabranch site`."""

from __future__ import annotations

import contextlib
import os
import pathlib
import time
from typing import NoReturn

from anabranch._apps import signatures
from anabranch._apps.site_config import SiteConfig
from anabranch._base import held_files
from anabranch._base.documents import Document
from anabranch._base.file_lock import locked
from anabranch._base.printable import printable
from anabranch._base.schedule import Backoff
from anabranch._daemon import watchdog
from anabranch._daemon.config_watch import ConfigWatch
from anabranch._daemon.mailbox import Mailbox
from anabranch._daemon.offers import Offer, offers_of
from anabranch._daemon.site_folder import SiteFolder
from anabranch._daemon.supervisor import Supervisor
from anabranch._site.sent_log import SentLog
from anabranch._totals.query import LAYOUT_FEATURE
from anabranch._wire.signature import Signer
from anabranch.errors import AnabranchError, Away
from anabranch.invitation import Invitation

POLL_SECONDS = 0.1
CHECK_SECONDS = 1  # between two looks at the site's settings, decisions and installed packages


def serve(invite: pathlib.Path, config: SiteConfig, key: pathlib.Path | None) -> NoReturn:
    """Takes part in runs until it is interrupted. Raises AnabranchError if the server refuses the site."""
    invitation = Invitation.read(invite, key=key)
    if not invitation.key:
        raise AnabranchError(f"{invite} has no signing key: pass this site's enrolled key with --key, or ask "
                             "the operator for a site's invitation from a server with 'auth: signed'")
    if not config.launch:
        config.require_data()
    folder = SiteFolder(config.state)
    with contextlib.ExitStack() as stack:
        if not locked(stack.enter_context(open(folder.path / "lock", "a", opener=held_files.opener))):
            raise AnabranchError(f"a site is already running with the state in {folder.path}")
        folder.enter(invitation)
        watchdog.kill_leased(os.path.join(folder.path, "runs", ""))  # the survivors of an earlier service
        mailbox = stack.enter_context(contextlib.closing(Mailbox(invitation, SentLog(folder.path))))
        supervisor = stack.enter_context(contextlib.closing(
            Supervisor(invite.absolute(), invitation.federation, folder, mailbox.download, _say)))
        _say(f"{invitation.client} waits for runs of '{invitation.federation}'; its state is {folder.path}")
        own_key = signatures.signed(Signer(invitation.key), signatures.SITE_KEY, folder.public_key)
        _Loop(ConfigWatch(config, _say), folder, mailbox, supervisor, own_key).run()


class _Loop:
    def __init__(self, settings: ConfigWatch, folder: SiteFolder, mailbox: Mailbox, supervisor: Supervisor,
                 own_key: str) -> None:
        self._settings, self._folder, self._mailbox, self._supervisor = settings, folder, mailbox, supervisor
        self._own_key, self._backoff = own_key, Backoff()
        self._offers: list[Offer] | None = None
        self._unsaved_inbox: Document | None = None

    def run(self) -> NoReturn:
        while True:
            try:
                self._serve()
            except held_files.FileInUse as problem:
                _say(f"{problem}; retrying")

    def _serve(self) -> NoReturn:
        checked_at, runs, settings = 0.0, {}, self._settings
        while True:
            has_news = self._receive() | self._supervisor.has_news()
            if has_news or time.monotonic() > checked_at + CHECK_SECONDS:
                settings.refresh()
                statuses = self._supervisor.update(
                    self._offers or [], settings.config, not settings.is_changing, settings.is_broken)
                checked_at, runs = time.monotonic(), {uid: each._asdict() for uid, each in statuses.items()}
            if self._offers is not None:
                self._mailbox.report({"key": self._own_key, "maxRuns": settings.config.max_runs, "runs": runs,
                                      "features": [LAYOUT_FEATURE]})

    def _receive(self) -> bool:
        try:
            inbox = self._mailbox.poll(POLL_SECONDS)
        except Away as away:
            if self._backoff.failed():
                _say(f"{away}; retrying")
            return False
        if self._backoff.succeeded():
            _say("the server is reachable again")
        if inbox is not None:
            self._offers, self._unsaved_inbox = offers_of(inbox), inbox
        if self._unsaved_inbox is not None:
            self._folder.keep_inbox(self._unsaved_inbox)
            self._unsaved_inbox = None
        return inbox is not None


def _say(text: str) -> None:
    print(printable(text), flush=True)
