# SPDX-License-Identifier: Apache-2.0
"""Says in one line what a run is doing, and which site holds it up."""

from __future__ import annotations

import datetime
import re
import time

from anabranch._base import documents
from anabranch._protocol.privacy._schemes import UNMASKING_SERVERS, scheme_of
from anabranch._researcher.provenance import changed_sites
from anabranch._researcher.run import Run, explanation

MAX_NAMES = 5
# As servers of releases 0.3 and 0.4 name the command.
_RESUME = re.compile(r"'(?:\./)?anabranch resume(?: --run \d+)?'")


def state_of(run: Run, with_round: bool = True) -> str:
    return ": ".join(filter(None, (run.phase, note_of(run, with_round) or run.reason)))


def note_of(run: Run, with_round: bool = True) -> str:
    """A run can finish although some of its sites have failed or refused it."""
    named = {word.strip(":;,()") for word in run.reason.split()}
    alike: dict[str, list[str]] = {}
    for name, site in run.sites.items():
        verb = {"failed": "failed with", "refused": "refused:"}.get(site["state"])
        is_explained = name in named and (run.reason_code or site["detail"] in run.reason)
        if verb and run.state != "failed" and not is_explained:
            alike.setdefault(f"{verb} {site['detail']}", []).append(name)
    lost = [f"{', '.join(names)} {what}" for what, names in alike.items()]
    reason = "" if run.state == "finished" else explanation(run)
    reason = _RESUME.sub(f"'anabranch run resume {run.id}'", reason)
    if changed := changed_sites(run):
        lost.append(f"the data changed during the run at {', '.join(changed)}")
    return "; ".join(filter(None, [reason, waiting(run) if with_round else "", *lost]))


def encoding_facts(run: Run) -> dict[str, str | None]:
    """What `encoding.preset: auto` has chosen, and the job's newest advice on slow transfers."""
    advice = (report.get("warnings", {}).get("slow-transfers") for report in reversed(run.reports()))
    return {"encoding": (documents.read(run.folder / "run.json").get("origin") or {}).get("encoding"),
            "advice": next(filter(None, advice), None)}


def waiting(run: Run) -> str:
    """Whom the open round waits for; empty if nobody, or if the server does not say."""
    if not run.open_round:
        return ""
    opening = f"round {run.open_round['number']}, open for {duration(round_age(run))}, waits for"
    if not (count := run.open_round["waiting"]):
        unmasks = run.open_round["delivered"] and scheme_of(run.effective_settings) == UNMASKING_SERVERS
        return f"{opening} the unmasking servers" if unmasks else ""
    alike: dict[str, list[str]] = {}
    named = list(run.open_round["waiting_for"].items())[:MAX_NAMES]
    for name, why in named:
        alike.setdefault(why, []).append(name)
    sites = ", ".join(f"{', '.join(names)} ({why})" for why, names in alike.items())
    if count > len(named):
        sites = f"{sites} and {count - len(named)} more" if named else f"{count} of its sites"
    return f"{opening} {sites}"


def round_age(run: Run) -> float:
    """In seconds; 0 without an open round."""
    return max(0.0, time.time() - epoch_seconds(run.open_round["opened_at"])) if run.open_round else 0.0


def epoch_seconds(moment: str) -> float:
    return datetime.datetime.fromisoformat(moment).timestamp()


def duration(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    if minutes >= 60:
        return f"{minutes // 60} h {minutes % 60} min"
    return f"{minutes} min {rest} s" if minutes else f"{rest} s"
