# SPDX-License-Identifier: Apache-2.0
"""`anabranch site`."""

from __future__ import annotations

import argparse
import pathlib
import signal
import sys
from collections.abc import Sequence

from anabranch._apps.site_config import FILE, SiteConfig
from anabranch._base import shell_words
from anabranch._commands.site_check import check
from anabranch._daemon import review
from anabranch._daemon.service import serve
from anabranch._daemon.site_folder import SiteFolder
from anabranch.errors import AnabranchError

USAGE = """
  %(prog)s INVITE               take part in the server's runs until Ctrl-C
  %(prog)s check                check site.yaml, and show how its data is read
  %(prog)s review [SHA256]      show what awaits a decision, or all code of one app
  %(prog)s approve SHA256       let this code run, with any settings
  %(prog)s reject SHA256        never run this code, and stop it if it is running
  %(prog)s confirm FINGERPRINT  accept the keys for secure aggregation"""
DECISIONS = "approve", "reject", "confirm"


def site(program: str, arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("anabranch site", USAGE, "See docs/sites.md.")
    parser.add_argument("action", metavar="INVITE", help=argparse.SUPPRESS)
    parser.add_argument("value", nargs="?", type=lambda text: text.strip().lower(), help=argparse.SUPPRESS)
    parser.add_argument("-c", "--config", metavar="FILE", default=FILE,
                        help="the site's settings (default: %(default)s)")
    parser.add_argument("--key", metavar="FILE", type=pathlib.Path,
                        help="the site's key, for an invitation that was created with --without-key")
    given = parser.parse_intermixed_args(arguments)
    if given.action != "review" and (given.action in DECISIONS) != bool(given.value):
        parser.error(f"unknown command {given.action!r}" if given.value else f"{given.action} needs a value")
    config = SiteConfig.read(given.config)
    if given.action == "check":
        check(config)
        return
    if given.action not in ("review", *DECISIONS):
        if given.action.isalpha() and not pathlib.Path(given.action).exists():
            parser.error(f"{given.action!r} is neither a command nor an invitation file")
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
        if sys.platform == "win32":  # Ctrl-Break, which service wrappers send too
            signal.signal(signal.SIGBREAK, lambda *_: sys.exit(0))
        serve(pathlib.Path(given.action), config, given.key)
    folder = SiteFolder(config.state)
    if given.action == "review":
        option = "" if given.config == FILE else f" --config {shell_words.quote(given.config)}"
        print(_review(config, folder, given.value, f"{program} site{option}"))
    elif given.action == "confirm":
        review.confirm(folder, given.value)
        print(f"confirmed the keys {given.value}")
    else:
        folder.decide(given.value, given.action == "approve")
        print(f"{'approved' if given.action == 'approve' else 'rejected'} {given.value}"
              + ("" if folder.archive(given.value) else ", which this site has not received yet"))


def _review(config: SiteConfig, folder: SiteFolder, code: str | None, command: str) -> str:
    if not code:
        return ("\n".join(review.pending(config, folder, command)).rstrip()
                or "Nothing awaits a decision. Apps and keys arrive while the site is running.")
    archive = folder.archive(code)
    if not archive:
        raise AnabranchError(f"this site has not received code with the SHA-256 {code}")
    return "\n".join(review.listing(archive)).strip()
