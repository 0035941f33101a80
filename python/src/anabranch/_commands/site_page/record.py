# SPDX-License-Identifier: Apache-2.0
"""A site's record as HTML: its rules, who has decided what, and what has left."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import itertools
import json
import pathlib
from collections.abc import Iterator
from xml.etree.ElementTree import Element

from anabranch._base.documents import Document
from anabranch._commands.output import byte_count
from anabranch._commands.site_page.markup import html_of, resource, section, sentences, table, tag
from anabranch._commands.site_rules_text import rules_of
from anabranch._commands.site_status import answers_text, budget_text, status_of
from anabranch._questions.totals.exchange import IS_LAST
from anabranch._site import decisions, stewards
from anabranch._site.past_runs import SiteRun, all_runs
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.question_text import is_question, words_of
from anabranch._site.site_folder import SiteFolder, now
from anabranch._training.client import sent_log
from anabranch.errors import AnabranchError

MAX_DETAILS = 40  # of one kind of record in a run
RECORDS = {"sums": "Sums and counts, without single rows", "update": "Updates",
           "update part": "Parts of updates", "check-in": "Check-ins", "join": "Notices of joining",
           "skip": "Notices of a skipped round"}


def report(config: SiteConfig, folder: SiteFolder) -> str:
    """A whole document, which loads nothing and runs no script."""
    status = status_of(config, folder)
    title = f"Record of the site {status['site']} in '{status['federation']}'" if status["site"] else (
        "Record of a site that has never started")
    style = tag("style")
    style.text = resource("page.css")
    head = tag("head", tag("meta", charset="utf-8"), tag("title", title), style,
               tag("meta", http_equiv="Content-Security-Policy",
                   content="default-src 'none'; style-src 'unsafe-inline'"),
               tag("meta", name="viewport", content="width=device-width, initial-scale=1"))
    body = tag("body", tag("h1", title), tag("p", f"Written at {time_text(now())}."),
               tag("main", *sections(config, folder, status)))
    return f"<!DOCTYPE html>\n{html_of(tag('html', head, body, lang='en'))}\n"


def sections(config: SiteConfig, folder: SiteFolder, status: Document) -> Iterator[Element]:
    yield section("rules", "Permissions and rules", table(
        ["Permission", "Terms"], ([each.name, f"{each}{' (ended)' * each.has_ended}"]
                                  for each in config.permissions), ""),
        sentences([*rules_of(config), f"Privacy budget: {budget_text(status['privacy'])}.",
                   f"Stewards with a login: {', '.join(stewards.names(folder)) or 'nobody'}."]))
    yield section("decisions", "Decisions", table(
        ["Time", "Person", "Decision", "About", "Reason"],
        reversed(sorted(_decisions(folder, status), key=lambda row: row[0])),
        "Nothing has been decided."))
    known = {run.name: run for run in all_runs(folder)}
    runs = [_run(run, known[run["run"]], folder) for run in reversed(status["runs"]) if run["run"] in known]
    yield section("history", "What was asked, and what has left", *runs, tag(
        "p", "The site also reports its release and its state in each run to the server." if runs
        else "The site has not been offered a run."))


def time_text(at: object) -> str:
    return str(at or "").replace("T", " ").replace("+00:00", " UTC")


def _decisions(folder: SiteFolder, status: Document) -> list[list[str]]:
    """The log has the replaced decisions too. The files have the current ones, even if the log was moved."""
    apps = {each["id"]: each["app"] for each in status["approvals"]}
    logged = [each for each in _entries(folder.path) if each["record"] == decisions.RECORD]
    last = {each.get("code") or each.get("run"): each.get("decision") for each in logged}
    current = [
        *(each | {"decision": "approved" if each.get("approved") is True else "rejected", "code": code}
          for code, each in folder.decisions().items()),
        *(each | {"decision": "declined", "run": run} for run, each in folder.declined_runs().items())]
    entries = [*logged, *(each for each in current
                          if last.get(each.get("code") or each.get("run")) != each["decision"]),
               *(each | {"decision": "confirmed", "keys": keys} for keys, each in folder.confirmed().items()),
               *(each | {"decision": "approved"} for each in folder.approved_runs().values())]

    def subject(entry: Document) -> str:
        if code := entry.get("code"):
            return f"the code {code}" + (f" of the app {apps[code]}" if apps.get(code) else "")
        if "keys" in entry:
            return f"the keys {entry['keys']}"
        return f"run {str(entry.get('run')).partition('-')[0]}" + (
            f", with the sites {', '.join(entry['sites'])}" if entry.get("sites") else "")

    return [[time_text(each.get("at")), each.get("by") or "not recorded", each["decision"], subject(each),
             each.get("reason", "")] for each in entries]


@dataclasses.dataclass
class _Sent:
    """The records of one kind in a run."""

    count: int = 0
    first: str = ""
    last: str = ""
    size: int = 0
    details: dict[str, None] = dataclasses.field(default_factory=dict)

    def add(self, entry: Document) -> None:
        self.count, self.last = self.count + 1, time_text(entry.get("at"))
        self.first, self.size = self.first or self.last, self.size + entry.get("bytes", 0)
        protection = [f"protection.kind={entry['protection']}"] if "protection" in entry else []
        steps = entry.get("about", "").split("; ")
        for detail in filter(None, [*steps, *protection, *(entry.get("metrics") or ())]):
            self.details["whether the round is the last" if detail == IS_LAST else str(detail)] = None

    def __str__(self) -> str:
        details = list(self.details)
        more = [f"and {len(details) - MAX_DETAILS:,} more"] if details[MAX_DETAILS:] else []
        return "; ".join([*details[:MAX_DETAILS], *more, *[byte_count(self.size)] * bool(self.size)])


def _unanswered(run: Document, own: SiteRun, folder: SiteFolder) -> list[str]:
    """What a run has asked that the site has not taken up."""
    if not run["answers"] and own.input and is_question(own.task, bool(own.code)):
        with contextlib.suppress(AnabranchError):  # a question that cannot be read is refused
            return words_of(own.task, given) if (given := folder.input(own.input)) else []
    return []


def _sandboxes(run: Document) -> Iterator[str]:
    """The rules above are today's, which may differ."""
    for said, entries in itertools.groupby(run["answers"], lambda entry: entry.get("sandbox")):
        if said:
            yield f"From {time_text(next(entries)['at'])}: {said}"


def _run(run: Document, own: SiteRun, folder: SiteFolder) -> Element:
    sent: dict[str, _Sent] = collections.defaultdict(_Sent)
    for entry in _entries(own.folder / "state"):
        sent[entry["record"]].add(entry)
    names = RECORDS | ({"update": "The same sums, packed as updates"} if "sums" in sent else {})
    app = f" with the app {run['app']}" if run["code"] else ""
    return tag("article", tag("h3", f"Run {run['run']}: {run['task']}{app}, submitted by {run['submitter']}"),
               sentences([run["state"] + (run["detail"] and f": {run['detail']}"),
                          run["code"] and f"code {run['code']}", *answers_text(run),
                          *_unanswered(run, own, folder), *_sandboxes(run)]),
               table(["Sent", "Records", "First", "Last", "Content"],
                     ([names.get(kind, kind), f"{each.count:,}", each.first, each.last, str(each)]
                      for kind, each in sent.items()), "The run's log lists nothing that was sent."))


def _entries(folder: pathlib.Path) -> Iterator[Document]:
    with contextlib.suppress(FileNotFoundError), (folder / sent_log.FILE).open("rb") as lines:
        for line in lines:
            with contextlib.suppress(ValueError):  # a crash has cut it
                yield json.loads(line)
