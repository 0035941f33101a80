# SPDX-License-Identifier: Apache-2.0
"""`anabranch site status`. It reads only the site's files, so it also works during an outage."""

from __future__ import annotations

import datetime
import json
import math
import shutil
from collections.abc import Iterator

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._base.printable import printable
from anabranch._commands.output import SHORT_HASH, byte_count, print_json, print_rows, print_table
from anabranch._protocol.privacy._schemes import UNMASKING_SERVERS, in_words
from anabranch._site import review
from anabranch._site.past_runs import SiteRun, all_runs, answers_in, size_of
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.question_text import listed, words_of
from anabranch._site.site_folder import SiteFolder
from anabranch._site.spent_budget import read_releases, spent_epsilon
from anabranch._site.status_file import connection
from anabranch.errors import AnabranchError

PAGE_FILE = "page.json"  # where the site has last served its page


def print_status(config: SiteConfig, folder: SiteFolder, style: str, command: str) -> None:
    status = status_of(config, folder)
    if style == "json":
        print_json(status)
        return
    link, disk = status["connection"], status["disk"]
    pending = [f"{kind} {each['id'][:SHORT_HASH]}" for kind in ("run", "code", "keys")
               for each in status["approvals"] if (each["kind"], each["decision"]) == (kind, "pending")]
    print_table([
        ("site", f"{status['site']} of '{status['federation']}'" if status["site"] else "never started"),
        ("connection", link["state"] + (f" since {link['since']}" if link["since"] else "")
         + (f": {link['detail']}" if link["detail"] else "")),
        ("awaiting you", f"{', '.join(pending)}; see '{command} review'" if pending else "nothing"),
        *([("page", status["page"])] if status["page"] else []),
        ("privacy", budget_text(status["privacy"])),
        ("disk", f"{byte_count(disk['bytes'])} in {folder.path}, of which runs take "
                 f"{byte_count(disk['run_bytes'])}; {byte_count(disk['free_bytes'])} free")])
    # The server states the dataset of statistics as their app, and "train" would read like training.
    shown = {(run["run"].partition("-")[0], run["app"]): "none (statistics)"
             for run in status["runs"] if run["task"] == "statistics"}
    for rows in ([{"approval": each["kind"], "of": each["id"][:SHORT_HASH],
                   "app": shown.get((each["id"].partition("-")[0], each["app"]), each["app"]),
                   "decision": each["decision"], "at": each["at"]} for each in status["approvals"]],
                 [{**{key: run[key] for key in ("run", "task", "app", "submitter")},
                   "app": shown.get((run["run"].partition("-")[0], run["app"]), run["app"]),
                   "code": run["code"][:SHORT_HASH],
                   "state": run["state"], "changed": run["changed_at"], "disk": byte_count(run["bytes"]),
                   "detail": _detail_text(run)} for run in status["runs"]]):
        if rows:
            print()
            print_rows(rows, "table")
    for run in status["runs"]:
        for line in answers_text(run):
            print(printable(line))


def answers_text(run: Document) -> Iterator[str]:
    """A question is repeated only if it has changed. An app's run is worth a line only for its permission."""
    shown = None
    for entry in run["answers"]:
        if not (entry["question"] or entry["permission"]):
            continue
        yield ""
        yield (f"Run {run['run']} ({run['state']}): {entry['task']}, asked by {entry['submitter']}"
               + (f", taken up at {entry['at']}" if entry.get("at") else ""))
        if entry["question"] != shown:
            yield from (f"  {line}" for line in entry["words"])
        if not (shown := entry["question"]):
            yield f"  the app got data.{', data.'.join(entry['datasets'])}"
        scheme = entry.get("scheme", UNMASKING_SERVERS) if entry["protection"] == "masked" else None
        yield f"  protection.kind={entry['protection'] or 'unknown'}{in_words(scheme)}"
        if entry.get("readers") is not None:
            yield f"  researchers and viewers who could read it then: {listed(entry['readers']) or 'none'}"
        yield (f"  under the permission {entry['permission']}: {entry['terms']}" if entry["permission"]
               else "  without a named permission")
        if entry.get("approval"):
            yield f"  approved as {entry['approval']}"


def _in_words(entry: Document) -> Document:
    try:
        return entry | {"words": words_of(entry["task"], entry["question"]) if entry["question"] else []}
    except AnabranchError:  # a later release has answered it
        return entry | {"words": [json.dumps(entry["question"])]}


def _detail_text(run: Document) -> str:
    has_trouble = run["state"] in ("failed", "suspended") and run["log"]
    return f"{run['detail']}; see {run['log']}" if has_trouble else str(run["detail"])


def status_of(config: SiteConfig, folder: SiteFolder) -> Document:
    link, runs = connection(folder), all_runs(folder)
    rows = [_run(run, link["state"] == "stopped") | {"answers": list(map(_in_words, answers_in(folder, run)))}
            for run in runs]
    has_page = config.page is not None and link["state"] != "stopped" and exists(folder.path / PAGE_FILE)
    return {"site": folder.name if folder.is_entered else None,
            "federation": folder.federation if folder.is_entered else None, "connection": link,
            "page": documents.read(folder.path / PAGE_FILE)["address"] if has_page else None,
            "approvals": _approvals(config, folder, runs), "runs": rows, "privacy": _budget(config, folder),
            "disk": {"bytes": size_of(folder.path.resolve()), "run_bytes": sum(row["bytes"] for row in rows),
                     "free_bytes": shutil.disk_usage(folder.path).free}}


def _run(run: SiteRun, is_stopped: bool) -> Document:
    changed = datetime.datetime.fromtimestamp(run.changed_at, datetime.UTC)
    state = "interrupted" if is_stopped and run.state in ("ready", "running") else run.state
    return {"run": run.name, "task": run.task, "app": run.app, "code": run.code, "state": state,
            "detail": run.detail, "bytes": size_of(run.folder.resolve()),
            "log": str(log) if (log := run.folder / "log.txt").exists() else None,
            "changed_at": changed.isoformat(timespec="seconds") if run.changed_at else None,
            "submitter": run.submitter}


def _approvals(config: SiteConfig, folder: SiteFolder, runs: list[SiteRun]) -> list[Document]:
    apps = folder.app_names() | {run.code: run.app for run in runs if run.app}
    code = {sha256: ("approved" if each.get("approved") is True else "rejected", each.get("at"))
            for sha256, each in folder.decisions().items()}
    code |= {sha256: ("signed by a reviewer", None) for sha256 in review.signed_code(config, folder)}
    code |= {offer.code: ("pending", None) for offer in review.unapproved(config, folder)}
    keys = {fingerprint: ("confirmed", each.get("at")) for fingerprint, each in folder.confirmed().items()}
    keys |= {group.fingerprint: ("pending", None) for group in review.unconfirmed_groups(folder)}
    approved, waiting = folder.approved_runs(), {
        review.approval_of(offer, config, folder): offer for offer in review.unapproved_runs(config, folder)}
    own = {name: ("approved", each.get("at")) for name, each in approved.items()}
    own |= dict.fromkeys(waiting, ("pending", None))
    apps |= {name: each.get("app", "") for name, each in approved.items()}
    apps |= {name: offer.app for name, offer in waiting.items()}
    return [{"kind": kind, "id": name, "app": apps.get(name, ""), "decision": decision, "at": at}
            for kind, entries in (("code", code), ("keys", keys), ("run", own))
            for name, (decision, at) in entries.items()]


def _budget(config: SiteConfig, folder: SiteFolder) -> Document:
    """An unknown ε is None, because 0 would claim that nothing has been spent."""
    budget = {"spent_epsilon": None, "epsilon": config.privacy["epsilon"] or None,
              "delta": config.privacy["delta"], "updates": None, "problem": None}
    if not folder.is_entered:
        return budget | {"problem": "the site has never started"}
    if not folder.journal.exists():
        return budget | {"problem": f"{folder.journal} is missing: restore it"}
    try:
        releases = read_releases(folder.journal)
    except (OSError, AnabranchError) as problem:
        return budget | {"problem": str(problem)}
    spent = spent_epsilon(releases, config.privacy["delta"])
    if math.isinf(spent):
        return budget | {"updates": len(releases), "problem": "the noise was too weak for any bound"}
    return budget | {"updates": len(releases), "spent_epsilon": spent}


def budget_text(budget: Document) -> str:
    if budget["problem"]:
        return f"the spent epsilon is unknown, because {budget['problem']}"
    limit = f" of {budget['epsilon']:g}" if budget["epsilon"] else ""
    rounded_up = math.ceil(budget["spent_epsilon"] * 1000) / 1000
    return (f"epsilon {rounded_up:.3f}{limit} spent at delta {budget['delta']:g} by updates with noise "
            f"({budget['updates']}); results without noise have no bound")
