# SPDX-License-Identifier: Apache-2.0
"""Shows a site's administrator what awaits a decision."""

from __future__ import annotations

import difflib
from collections.abc import Iterator

from anabranch._apps.archive import Archive
from anabranch._base.presence import exists
from anabranch._base.printable import printable
from anabranch._site import study_approvals
from anabranch._site.confined import sandbox
from anabranch._site.consent import Disclosure, disclosure_of
from anabranch._site.gate import (
    UNAPPROVED,
    UNCONFIRMED,
    decision_on,
    lacks_approval,
    needs_approval,
    objection,
    unconfirmed,
)
from anabranch._site.offers import KeyGroup, Offer
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.run_summary import summary
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError


def pending(config: SiteConfig, folder: SiteFolder, command: str) -> Iterator[str]:
    """Yields the lines about all runs, unapproved code and unconfirmed keys."""
    offers, groups = folder.offers(), unconfirmed_groups(folder)
    runs = unapproved_runs(config, folder)
    for offer in offers:
        yield from summary(offer, config, folder)
        if offer in runs:
            what = ("this study, also if it is repeated on changed data"
                    if _disclosure(offer, config, folder).is_study else "this run")
            yield from (f"To take part in exactly {what}, with these sites, or to stay out of it:",
                        f"  {command} approve {approval_of(offer, config, folder)}",
                        f"  {command} decline {folder.name_of(offer)}")
        yield ""
    waiting = unapproved(config, folder)
    for code in dict.fromkeys(offer.code for offer in waiting):
        yield from _code([offer for offer in waiting if offer.code == code], config, folder, command)
    if offers and not waiting and not groups and not runs:
        yield "Nothing awaits a decision."
    for group in groups:
        yield from (f"Keys for secure aggregation, with the fingerprint {group.fingerprint}",
                    f"  unmasking servers: {', '.join(group.keys('opener')) or 'none (masks between sites)'}",
                    f"  sites: {', '.join(group.keys('site'))}",
                    "Ask these parties for their fingerprint, not through the operator. If all are equal:",
                    f"  {command} confirm {group.fingerprint}", "")


def unapproved(config: SiteConfig, folder: SiteFolder) -> list[Offer]:
    return [offer for offer in folder.offers() if objection(offer, config, folder) == UNAPPROVED]


def unapproved_runs(config: SiteConfig, folder: SiteFolder) -> list[Offer]:
    """Those that need an approval of their own, and that the site does not refuse anyway."""
    return [offer for offer in folder.offers()
            if offer.sites is not None and not exists(folder.run(offer) / "finished.json")
            and (offer.state != "finished" or exists(folder.run(offer)))
            and (obstacle := objection(offer, config, folder)) and obstacle.state != "refused"
            and lacks_approval(offer, config, _disclosure(offer, config, folder))]


def approval_of(offer: Offer, config: SiteConfig, folder: SiteFolder) -> str:
    """What `approve_run` takes for one of the `unapproved_runs`."""
    return offer.approval_for(_disclosure(offer, config, folder).asked_for)


def _disclosure(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Disclosure:
    return disclosure_of(offer, folder.input(offer.input) if offer.input else None, config, folder)


def approve_run(config: SiteConfig, folder: SiteFolder, approval: str) -> Offer:
    """Raises AnabranchError unless the run that is offered now is exactly the one that was reviewed."""
    number = approval.partition("-")[0]
    offer = next((each for each in folder.offers() if str(each.id) == number), None)
    if not offer:
        raise AnabranchError(f"the server does not offer a run {number} now: see 'anabranch site review'")
    obstacle = objection(offer, config, folder)
    if obstacle and obstacle.state == "refused":
        raise AnabranchError(f"an approval cannot let run {number} start: {printable(obstacle.detail)}. See "
                             "'anabranch site review'")
    disclosure = _disclosure(offer, config, folder)
    if offer.sites is None or not needs_approval(offer, config, disclosure):
        raise AnabranchError(f"run {number} needs no approval of its own now: see 'anabranch site review'")
    if approval != offer.approval_for(disclosure.asked_for):
        raise AnabranchError(f"{approval} does not name the question that run {number} asks now: read it "
                             "with 'anabranch site review', and copy the command below it")
    if lacks_approval(offer, config, disclosure):
        folder.approve_run(offer, disclosure.asked_for)
        if disclosure.is_study and (study := folder.input(str(offer.input))):
            study_approvals.approve(folder, offer, study, disclosure.asked_for)
    return offer


def signed_code(config: SiteConfig, folder: SiteFolder) -> list[str]:
    """The newest code of each app, if the site trusts it only because of a reviewer."""
    return [code for code in folder.app_names()
            if folder.decision(code) is None and decision_on(code, folder.signatures(code), config, folder)]


def _code(offers: list[Offer], config: SiteConfig, folder: SiteFolder, command: str) -> Iterator[str]:
    app, code = offers[0].app, offers[0].code
    yield f"App {app}, with the SHA-256 {code}"
    yield from (f"  for run {folder.name_of(offer)} ({offer.task})" for offer in offers)
    archive, approved = folder.archive(code), baseline(offers[0], config, folder)
    if not archive:
        yield from ("The site has no valid copy of this code. Its output says why.", "")
        return
    if approved:
        yield f"Changes since the approved version {approved.sha256}:"
        yield f"(To see the whole of that version: {command} review {approved.sha256})"
    yield from difference(approved, archive) if approved else listing(archive)
    yield from ("", sandbox.statement(config.sandbox), f"  {command} approve {code}",
                f"  {command} reject {code}", "")


def baseline(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Archive | None:
    """Nobody here may have read code that ran on a signature, so it counts only while that does."""
    last = folder.last_approved(offer.app)
    if last and last.sha256 != offer.code and decision_on(
            last.sha256, folder.signatures(last.sha256), config, folder):
        return last
    return None


def listing(archive: Archive) -> Iterator[str]:
    """Line numbers keep a file's text from passing for a heading."""
    for name, text in archive.files.items():
        yield from ("", f"==== {name}")
        yield from (f"{number:4}  {line}" for number, line in enumerate(_lines(text), 1))


def difference(old: Archive, new: Archive) -> Iterator[str]:
    for name in sorted({*old.files, *new.files}):
        before, after = old.files.get(name), new.files.get(name)
        if before == after:
            yield from ("", f"==== {name} (unchanged)")
        else:
            change = "added" if before is None else "deleted" if after is None else "changed"
            yield from ("", f"==== {name} ({change})")
            # Compared before escaping, which could make two different lines look equal.
            old_lines, new_lines = (text.split("\n") if text else [] for text in (before, after))
            lines = difflib.unified_diff(old_lines, new_lines, lineterm="")
            yield from (printable(line, keep="\t") for line in list(lines)[2:])


def _lines(text: str) -> list[str]:
    return printable(text, keep="\n\t").removesuffix("\n").split("\n")


def unconfirmed_groups(folder: SiteFolder) -> list[KeyGroup]:
    return list(dict.fromkeys(offer.group for offer in folder.offers()
                              if offer.group and unconfirmed(offer, folder) == UNCONFIRMED
                              and folder.declined(folder.run(offer).name) is None))


def confirm(folder: SiteFolder, fingerprint: str) -> None:
    """Raises AnabranchError unless the site has been offered keys with this fingerprint."""
    offered = [group.fingerprint for group in unconfirmed_groups(folder)]
    if fingerprint in offered:
        folder.confirm(fingerprint)
    elif not (fingerprint.isalnum() and folder.is_confirmed(fingerprint)):
        raise AnabranchError(
            f"this site has received keys with the fingerprint {' and '.join(offered)}, not {fingerprint}. "
            "Unless that is a typing error, a key has been replaced: do not confirm" if offered else
            "no keys await confirmation. They arrive with the first masked run, while the site is running")
