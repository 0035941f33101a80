# SPDX-License-Identifier: Apache-2.0
"""`anabranch site approve`, `reject`, `confirm` and `decline`, which the site's page also calls."""

from __future__ import annotations

import re

from anabranch._commands import site_runs
from anabranch._site import decisions, review
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError

DECISIONS = "approve", "reject", "confirm", "decline"


def decide(config: SiteConfig, person: str, action: str, value: str, reason: str = "", undo: bool = False,
           command: str = "anabranch site") -> None:
    """Prints what it has done."""
    folder, value = SiteFolder(config.state, person), value.strip().lower()
    if action == "decline":
        site_runs.decline(folder, value, reason, undo)
    elif action == "confirm":
        review.confirm(folder, value)
        print(f"confirmed the keys {value}")
    elif re.fullmatch(r"[0-9]{1,9}(-.*)?", value):
        if action == "reject":
            raise AnabranchError("reject takes the SHA-256 of code. To stay out of a run, use "
                                 f"'{command} decline {value.partition('-')[0]}'")
        print(f"approved run {folder.name_of(review.approve_run(config, folder, value))}")
    else:
        decisions.decide(folder, value, action == "approve")
        print(f"{'approved' if action == 'approve' else 'rejected'} {value}"
              + ("" if folder.archive(value) else ", which this site has not received yet"))
