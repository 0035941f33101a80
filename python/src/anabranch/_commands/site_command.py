# SPDX-License-Identifier: Apache-2.0
"""`anabranch site`."""

from __future__ import annotations

import argparse
import pathlib
import re
from collections.abc import Sequence

from anabranch._base import shell_words, stop_signals
from anabranch._base.printable import printable
from anabranch._commands import site_runs
from anabranch._commands.site_check import check
from anabranch._commands.site_export import export
from anabranch._commands.site_status import print_status
from anabranch._site import decisions, review, snapshots
from anabranch._site.policy.site_config import FILE, SiteConfig
from anabranch._site.service import serve
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError

USAGE = """
  %(prog)s INVITE               take part in the server's runs until Ctrl-C
  %(prog)s status               show the connection, approvals, runs, questions, epsilon and disk use
  %(prog)s check                check site.yaml, and show how its data is read
  %(prog)s refresh              run the SQL queries again, and replace their snapshots
  %(prog)s review [SHA256]      show what awaits a decision, or all code of one app
  %(prog)s approve SHA256       let this code run, with any settings
  %(prog)s approve RUN-DIGEST   take part in the one run that review has shown
  %(prog)s reject SHA256        never run this code, and stop it if it is running
  %(prog)s confirm FINGERPRINT  accept the keys for secure aggregation
  %(prog)s decline RUN          stay out of one run, and stop it if it is running
  %(prog)s export RUN           write a finished run to the folder --output, for 'anabranch predict'
  %(prog)s prune [RUN]          delete the models and logs of one run, or of all old runs"""
WITH_VALUE = "approve", "reject", "confirm", "decline", "export"
OPTIONAL_VALUE = "review", "prune"
ACTIONS = "status", "check", "refresh", *WITH_VALUE, *OPTIONAL_VALUE
OWN_OPTIONS = {"format": "status", "reason": "decline", "undo": "decline", "older_than": "prune",
               "dry_run": "prune", "output": "export"}


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("anabranch site", USAGE, "See docs/sites.md.")
    parser.add_argument("action", metavar="INVITE", help=argparse.SUPPRESS)
    parser.add_argument("value", nargs="?", type=lambda text: text.strip().lower(), help=argparse.SUPPRESS)
    parser.add_argument("-c", "--config", metavar="FILE", default=FILE,
                        help="the site's settings (default: %(default)s)")
    parser.add_argument("--key", metavar="FILE", type=pathlib.Path,
                        help="the site's key, for an invitation that was created with --without-key")
    parser.add_argument("--format", choices=("table", "json"), help="for status: the output format")
    parser.add_argument("--reason", metavar="TEXT", help="for decline: what the operator is told")
    parser.add_argument("--undo", action="store_true", default=None,
                        help="for decline: take part in the run after all")
    parser.add_argument("--output", metavar="DIR", type=pathlib.Path, help="for export: a new folder")
    parser.add_argument("--older-than", metavar="DAYS", type=_days,
                        help=f"for prune: the age of an old run (default: {site_runs.DEFAULT_DAYS})")
    parser.add_argument("--dry-run", action="store_true", default=None,
                        help="for prune: only print what would be deleted")
    return parser


def _days(text: str) -> float:
    if not re.fullmatch(r"[0-9]{1,6}(\.[0-9]+)?d?", text):
        raise argparse.ArgumentTypeError(f"found {text!r}, expected a number of days, such as 90")
    return float(text.removesuffix("d"))


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = _parser()
    given = parser.parse_intermixed_args(arguments)
    if given.action in WITH_VALUE and not given.value or given.action == "prune" and given.value == "":
        parser.error(f"{given.action} needs a value")
    if given.value and given.action not in (*WITH_VALUE, *OPTIONAL_VALUE):
        parser.error(f"{given.action} takes no value" if given.action in ACTIONS
                     else f"unknown command {given.action!r}")
    if given.action not in ACTIONS and given.action.isalpha() and not pathlib.Path(given.action).exists():
        parser.error(f"{given.action!r} is neither a command nor an invitation file")
    for option, action in OWN_OPTIONS.items():
        if getattr(given, option) is not None and given.action != action:
            parser.error(f"--{option.replace('_', '-')} is an option of {action}")
    if given.action == "export" and not given.output:
        parser.error("export needs --output")
    if given.value and given.older_than is not None:
        parser.error("prune takes a run or --older-than, but not both")
    return given


def site(program: str, arguments: Sequence[str]) -> None:
    given = _parse(arguments)
    config = SiteConfig.read(given.config)
    if given.action == "check":
        check(config)
        return
    if given.action not in ACTIONS:
        stop_signals.install()
        serve(pathlib.Path(given.action), config, given.key)
    folder = SiteFolder(config.state)
    option = "" if given.config == FILE else f" --config {shell_words.quote(given.config)}"
    if given.action == "status":
        print_status(config, folder, given.format or "table", f"{program} site{option}")
    elif given.action == "refresh":
        _refresh(config)
    elif given.action == "review":
        print(_review(config, folder, given.value, f"{program} site{option}"))
    elif given.action == "decline":
        site_runs.decline(folder, given.value, given.reason or "", bool(given.undo))
    elif given.action == "export":
        export(folder, config, given.value, given.output.expanduser())
    elif given.action == "prune":
        site_runs.prune(folder, given.value, given.older_than, bool(given.dry_run))
    elif given.action == "confirm":
        review.confirm(folder, given.value)
        print(f"confirmed the keys {given.value}")
    elif re.fullmatch(r"[0-9]{1,9}(-.*)?", given.value):
        if given.action == "reject":
            raise AnabranchError("reject takes the SHA-256 of code. To stay out of a run, use "
                                 f"'{program} site{option} decline {given.value.partition('-')[0]}'")
        print(f"approved run {folder.name_of(review.approve_run(config, folder, given.value))}")
    else:
        decisions.decide(folder, given.value, given.action == "approve")
        print(f"{'approved' if given.action == 'approve' else 'rejected'} {given.value}"
              + ("" if folder.archive(given.value) else ", which this site has not received yet"))


def _refresh(config: SiteConfig) -> None:
    if not config.queries:
        raise AnabranchError(f"{config.file} has no query under data. A file needs no refresh")
    for name in {config.data[name]: name for name in config.queries}.values():
        print(f"data.{printable(name)} has {snapshots.refresh(config, name):,} rows")


def _review(config: SiteConfig, folder: SiteFolder, code: str | None, command: str) -> str:
    if not code:
        return ("\n".join(review.pending(config, folder, command)).rstrip()
                or "Nothing awaits a decision. Apps and keys arrive while the site is running.")
    archive = folder.archive(code)
    if not archive:
        raise AnabranchError(f"this site has not received code with the SHA-256 {code}")
    return "\n".join(review.listing(archive)).strip()
