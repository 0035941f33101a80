# SPDX-License-Identifier: Apache-2.0
"""Runs the site's `notify` command once for each pending decision."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Callable

from anabranch._base import documents
from anabranch._base._durable import make_private_folder
from anabranch._base.presence import exists
from anabranch._site.pending import Pending, pending
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.run_summary import summary
from anabranch._site.site_folder import SiteFolder, now

FOLDER = "notified"
TIMEOUT_SECONDS = 60
RETRY_SECONDS = 300


class Notifier:
    """A decision is marked only after the command has succeeded, so a crash can only repeat a message."""

    def __init__(self, folder: SiteFolder, say: Callable[[str], None]) -> None:
        self._folder, self._say = folder, say
        self._failed_at: dict[tuple[str, ...], float] = {}  # by the decision and the command

    def notify(self, config: SiteConfig, page: str | None) -> None:
        for decision in pending(config, self._folder) if config.notify else ():
            mark = self._folder.path / FOLDER / f"{decision.kind}-{decision.id}.json"
            attempt = decision.id, *config.notify
            failed_at = self._failed_at.get(attempt)
            if exists(mark) or failed_at is not None and time.monotonic() < failed_at + RETRY_SECONDS:
                continue
            message = self._message(decision, config, page)
            try:
                subprocess.run(config.notify, input=message, cwd=config.file.parent, check=True,
                               timeout=TIMEOUT_SECONDS)
            except (OSError, subprocess.SubprocessError) as problem:
                self._failed_at[attempt] = time.monotonic()
                self._say(f"the notify command has failed, and runs again in {RETRY_SECONDS // 60} minutes: "
                          f"{problem}")
                continue
            make_private_folder(mark.parent)
            documents.write(mark, {"at": now()})

    def _message(self, decision: Pending, config: SiteConfig, page: str | None) -> bytes:
        folder = self._folder
        return json.dumps({
            "site": folder.name, "federation": folder.federation, "kind": decision.kind, "id": decision.id,
            "runs": list(map(folder.name_of, decision.offers)), "page": page, "title": decision.title,
            "text": "\n".join(line for offer in decision.offers for line in summary(offer, config, folder))
        }).encode() + b"\n"
