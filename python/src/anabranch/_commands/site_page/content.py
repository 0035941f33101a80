# SPDX-License-Identifier: Apache-2.0
"""What a steward sees after logging in. A form names the command that it stands for."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from xml.etree.ElementTree import Element

from anabranch._base.documents import Document
from anabranch._commands.output import SHORT_HASH, byte_count
from anabranch._commands.site_page import record
from anabranch._commands.site_page.markup import Content, section, sentences, table, tag
from anabranch._commands.site_runs import MAX_REASON
from anabranch._commands.site_status import status_of
from anabranch._questions.studies.stored import is_study
from anabranch._site import review, study_approvals
from anabranch._site.confined import sandbox
from anabranch._site.offers import Offer
from anabranch._site.past_runs import all_runs
from anabranch._site.pending import CODE, KEYS, Pending
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.run_summary import summary
from anabranch._site.site_folder import SiteFolder

SUMS = "counts and sums over the site's rows"
LEAVING = {"training": "the changes to the model in each round, and its loss and scores",
           "evaluation": f"the model's scores, and {SUMS}"}


def content(config: SiteConfig, folder: SiteFolder, waiting: Sequence[Pending]) -> Element:
    status = status_of(config, folder)
    link, disk = status["connection"], status["disk"]
    cards = [tag("article", tag("h3", each.title), *_card(each, config, folder), class_=each.kind)
             for each in waiting]
    return tag(
        "main",
        section("pending", "Awaiting your decision", *cards or [tag("p", "Nothing awaits a decision.")]),
        section("runs", "Runs", sentences([
            f"The site is {link['state']}" + (f" since {record.time_text(link['since'])}" if link["since"]
                                              else "")
            + (f": {link['detail']}" if link["detail"] else "."),
            f"Its state takes {byte_count(disk['bytes'])}, and {byte_count(disk['free_bytes'])} are free."]),
            *_open_runs(config, folder), *_studies(folder)),
        section("code", "Apps", table(["App", "SHA-256", "Decision", ""], _apps(status, folder), ""), tag(
            "details", tag("summary", "Decide on code by its SHA-256"),
            *(_form(action, None, action.capitalize(), tag("label", "SHA-256", tag(
                "input", name="value", required="", pattern=r"\s*[0-9a-fA-F]{64}\s*")))
              for action in ("approve", "reject")))),
        section("check", "Data",
                tag("p", "The check reads every row of the site's tables, and sends nothing."),
                _loader("check", "Check site.yaml and the data")),
        *record.sections(config, folder, status))


def code_listing(lines: Iterable[str], is_difference: bool = False) -> Element:
    """Only a heading can start with `=`, because every line of code has a number or a mark before it."""
    classes = {"=": "file", **({"+": "added", "-": "removed"} if is_difference else {})}
    return tag("pre", *(tag("div", line, class_=classes.get(line[0], "")) for line in lines if line))


def _card(decision: Pending, config: SiteConfig, folder: SiteFolder) -> Iterator[Element]:
    if decision.kind == KEYS and (group := decision.group):
        yield sentences([
            f"The sites are {', '.join(group.keys('site'))}.",
            f"The unmasking servers are {', '.join(group.keys('opener'))}." * bool(group.openers),
            "Ask these parties for their fingerprint, not through the operator. This site's is:"])
        yield tag("pre", group.fingerprint)
        yield _form("confirm", decision.id, "Confirm the keys", _promise("All of them have this fingerprint"))
        return
    for offer in decision.offers:
        yield from _summary(offer, config, folder)
    if decision.kind != CODE:
        offer = decision.offers[0]
        if offer.input and is_study(folder.input(offer.input)):
            yield tag("p", "The approval also holds if this study is repeated on changed data.",
                      class_="note")
        yield _form("approve", decision.id, "Approve", _promise("I have read what this run asks"))
    elif archive := folder.archive(decision.id):
        approved = review.baseline(decision.offers[0], config, folder)
        yield tag("h4", f"Changes since the approved version {approved.sha256}" if approved else "The code")
        yield code_listing(review.difference(approved, archive) if approved else review.listing(archive),
                           bool(approved))
        if approved:
            yield _loader(f"code/{decision.id}", "Show all code")
        yield tag("p",
                  f"{sandbox.statement(config.sandbox)} The approval holds for every run with the SHA-256 "
                  f"{decision.id}.",
                  class_="note")
        yield _form("approve", decision.id, "Approve the code", _promise("I have read the code"))
        yield _form("reject", decision.id, "Reject the code")
    else:
        yield tag("p", "The site has no valid copy of this code. Its output says why.", class_="note")
    yield from (_decline(folder.name_of(offer)) for offer in decision.offers)


def _summary(offer: Offer, config: SiteConfig, folder: SiteFolder) -> list[Element]:
    heading, *lines = summary(offer, config, folder)
    return [tag("h4", heading), sentences([*lines, f"what would leave: {LEAVING.get(offer.task, SUMS)}"])]


def _open_runs(config: SiteConfig, folder: SiteFolder) -> Iterator[Element]:
    offers = {folder.run(offer): offer for offer in folder.offers()}
    for run in reversed(all_runs(folder)):
        if run.is_open and not run.is_complete:
            yield tag("details", tag("summary", f"Run {run.name}, by {run.submitter}: {run.state}"),
                      *_summary(offers[run.folder], config, folder) if run.folder in offers else (),
                      _form("undo", run.name, "Take part after all") if run.state == "declined"
                      else _decline(run.name))


def _studies(folder: SiteFolder) -> Iterator[Element]:
    for each in study_approvals.approvals(folder).values():
        yield tag("details", tag("summary", f"The study of run {each['run'].partition('-')[0]}, by "
                                            f"{each['submitter']}: approved, also for repetitions"),
                  _form("decline", each["run"], "Withdraw the approval"))


def _apps(status: Document, folder: SiteFolder) -> Iterator[list[Content]]:
    for each in status["approvals"]:
        if each["kind"] == CODE and each["decision"] != "pending":
            code = each["id"]
            change = (_form("approve", code, "Approve", _promise("I have read the code"))
                      if each["decision"] == "rejected" else _form("reject", code, "Reject"))
            yield [each["app"], code[:SHORT_HASH], each["decision"],
                   tag("div", change, _loader(f"code/{code}", "Show the code") if folder.archive(code)
                       else None)]


def _decline(run: str) -> Element:
    return _form("decline", run, f"Decline run {run}", tag(
        "label", "Reason, which the operator sees", tag("input", name="reason", maxlength=str(MAX_REASON))))


def _promise(text: str) -> Element:
    """It also keeps a double click from approving the card that moves up."""
    return tag("label", tag("input", type="checkbox", required=""), text)


def _form(action: str, value: str | None, button: str, *fields: Element) -> Element:
    return tag("form", *fields, tag("input", type="hidden", name="value", value=value) if value else None,
               tag("button", button), data_action=action)


def _loader(path: str, button: str) -> Element:
    """The script puts the answer below the button."""
    return tag("div", tag("button", button, type="button", data_load=path), tag("div"))
