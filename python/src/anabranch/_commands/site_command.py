# SPDX-License-Identifier: Apache-2.0
"""`anabranch site`."""

from __future__ import annotations

import argparse
import getpass
import pathlib
import re
from collections.abc import Sequence

from anabranch._base import shell_words, stop_signals
from anabranch._base.printable import printable
from anabranch._commands import site_runs
from anabranch._commands.site_check import check
from anabranch._commands.site_decisions import DECISIONS, decide
from anabranch._commands.site_export import export
from anabranch._commands.site_page.record import report
from anabranch._commands.site_status import print_status
from anabranch._site import review, snapshots, stewards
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
  %(prog)s steward NAME         create this person's password for the site's page
  %(prog)s report               write the site's record to the HTML file --output, for an auditor
  %(prog)s export RUN           write a finished run to the folder --output, for 'anabranch predict'
  %(prog)s prune [RUN]          delete the models and logs of one run, or of all old runs"""
WITH_VALUE = *DECISIONS, "steward", "export"
OPTIONAL_VALUE = "review", "prune"
ACTIONS = "status", "check", "refresh", "report", *WITH_VALUE, *OPTIONAL_VALUE
OWN_OPTIONS = {"format": ["status"], "by": list(DECISIONS), "reason": ["decline"],
               "undo": ["decline", "steward"], "older_than": ["prune"], "dry_run": ["prune"],
               "output": ["export", "report"]}


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("anabranch site", USAGE, "See docs/sites.md.")
    parser.add_argument("action", metavar="INVITE", help=argparse.SUPPRESS)
    parser.add_argument("value", nargs="?", type=str.strip, help=argparse.SUPPRESS)
    parser.add_argument("-c", "--config", metavar="FILE", default=FILE,
                        help="the site's settings (default: %(default)s)")
    parser.add_argument("--key", metavar="FILE", type=pathlib.Path,
                        help="the site's key, for an invitation that was created with --without-key")
    parser.add_argument("--format", choices=("table", "json"), help="for status: the output format")
    parser.add_argument("--by", metavar="NAME", help="for a decision: who makes it (default: your account)")
    parser.add_argument("--reason", metavar="TEXT", help="for decline: what the operator is told")
    parser.add_argument("--undo", action="store_true", default=None,
                        help="for decline: take part in the run after all. For steward: remove the login")
    parser.add_argument("--output", metavar="PATH", type=pathlib.Path,
                        help="for export: a new folder. For report: a new file")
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
    for option, actions in OWN_OPTIONS.items():
        if getattr(given, option) is not None and given.action not in actions:
            parser.error(f"--{option.replace('_', '-')} is an option of {', '.join(actions)}")
    if given.action in OWN_OPTIONS["output"] and not given.output:
        parser.error(f"{given.action} needs --output")
    if given.value and given.older_than is not None:
        parser.error("prune takes a run or --older-than, but not both")
    if given.value and given.action != "steward":
        given.value = given.value.lower()
    return given


def site(program: str, arguments: Sequence[str]) -> None:
    given = _parse(arguments)
    config = SiteConfig.read(given.config)
    if given.action == "check":
        check(config)
        return
    if given.action not in ACTIONS:
        from anabranch._commands.site_page.attendant import attending  # the other commands need no server

        stop_signals.install()
        serve(pathlib.Path(given.action), config, given.key, attending)
    folder = SiteFolder(config.state)
    option = "" if given.config == FILE else f" --config {shell_words.quote(given.config)}"
    if given.action == "status":
        print_status(config, folder, given.format or "table", f"{program} site{option}")
    elif given.action == "refresh":
        _refresh(config)
    elif given.action == "review":
        print(_review(config, folder, given.value, f"{program} site{option}"))
    elif given.action in DECISIONS:
        decide(config, _account() if given.by is None else stewards.person(given.by), given.action,
               given.value,
               given.reason or "", bool(given.undo), f"{program} site{option}")
    elif given.action == "steward":
        _steward(folder, stewards.person(given.value), bool(given.undo))
    elif given.action == "report":
        _report(config, folder, given.output.expanduser())
    elif given.action == "export":
        export(folder, config, given.value, given.output.expanduser())
    elif given.action == "prune":
        site_runs.prune(folder, given.value, given.older_than, bool(given.dry_run))


def _account() -> str:
    try:
        return f"the account {getpass.getuser()}"
    except OSError:  # as in a container
        return "an account without a name"


def _steward(folder: SiteFolder, name: str, undo: bool) -> None:
    if undo:
        stewards.remove(folder, name)
        print(f"{name} can no longer log in")
    else:
        print(f"The password of {name} is shown only now, and replaces any earlier one:\n"
              f"  {stewards.add(folder, name)}")


def _report(config: SiteConfig, folder: SiteFolder, file: pathlib.Path) -> None:
    content = report(config, folder).encode()
    try:
        with file.open("xb") as stream:
            stream.write(content)
    except FileExistsError:
        raise AnabranchError(f"{file} already exists: name a new file") from None
    print(f"wrote {printable(file)}")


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
