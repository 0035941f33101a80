# SPDX-License-Identifier: Apache-2.0
"""Tells a site's administrator what a run does, with which data, and for whom."""

from __future__ import annotations

from collections.abc import Iterator

from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._protocol.privacy._schemes import in_words
from anabranch._site import study_approvals, study_text
from anabranch._site.consent import Disclosure, disclosure_of
from anabranch._site.gate import objection, permission_for
from anabranch._site.offers import Offer
from anabranch._site.policy.permissions import TRAINING
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import TASKS, Use, refused_entries
from anabranch._site.question_text import is_question, listed, words_by_name, words_of
from anabranch._site.site_folder import SiteFolder
from anabranch.errors import AnabranchError

UNREADABLE = "its input has not arrived, or cannot be read"
PROTECTIONS = {"plain": "the server can read what this site sends",
               "sealed": "the server's job can read what this site sends, but its broker cannot",
               "masked": "the server learns only the sum over the sites",
               "encrypted": "the weights are encrypted with the sites' model key"}
UNMASKED = ("masks hide this site's row count, loss and scores, unless the site consents to showing them. "
            "They do not hide its timings, which the run's researchers and viewers can read in the round "
            "reports")


def summary(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Iterator[str]:
    given, obstacle = folder.input(offer.input) if offer.input else None, objection(offer, config, folder)
    is_refused = obstacle is not None and obstacle.state == "refused"
    permission = None if is_refused else permission_for(offer, given, config, folder)
    kind, is_by_site = offer.task, False
    if is_question(offer.task, offer.has_app):
        try:
            use = Use.of(offer.task, given, offer.has_app)
            words = _study(offer, given, config, folder) if given and use.entries else words_of(kind, given)
            lines = [*(f"reads {_dataset(name, config)}" for name in use.datasets), *words]
            kind, is_by_site = use.kind, use.shows_site_totals
        except AnabranchError:
            lines, obstacle = [UNREADABLE], obstacle if given else None
    elif offer.task not in TASKS or config.permissions and not permission:
        lines = ["gets no dataset"]
    else:
        names = permission.datasets if permission else config.data
        lines = [f"can read {_dataset(name, config)}" for name in names] or ["gets no dataset"]
    if offer.has_app:
        lines += [_statistics(given)] if offer.input and offer.task != "analysis" else []
        lines += [f"extra = {offer.extra}"]
        yield f"Run {folder.name_of(offer)}: {offer.task} with the app {offer.app} ({offer.code[:12]})"
    else:
        yield f"Run {folder.name_of(offer)}: {kind}, without an app"
    meaning = PROTECTIONS.get(offer.protection, "unknown to this release") + in_words(offer.scheme)
    if is_by_site and offer.protection == "masked":
        meaning = f"the sums are masked{in_words(offer.scheme)}, but that does not hide the totals by @site"
    is_masked_training = offer.protection == "masked" and offer.task == TRAINING
    if is_masked_training:
        meaning = f"the server learns the updates only as the sum over the sites{in_words(offer.scheme)}"
    lines += [f"its sites are {', '.join(offer.sites)}"] if offer.sites else []
    lines += [f"submitted by {offer.submitter}", readers_text(offer.readers),
              f"protection.kind={offer.protection}, noise.by={offer.noise}: {meaning}"]
    lines += [UNMASKED] if is_masked_training else []
    if offer.sites and not is_refused and UNREADABLE not in lines:
        lines += _shown(offer, disclosure_of(offer, given, config, folder), folder.name)
    lines += [_encoding(offer)] if offer.task == TRAINING else []
    lines += [f"fits the permission {permission.name}: {permission}"] if permission else []
    if obstacle or UNREADABLE not in lines:
        lines += [f"{obstacle.state}: {obstacle.detail}" if obstacle else "permitted"]
    yield from (f"  {printable(line)}" for line in lines)


def _study(offer: Offer, given: Document, config: SiteConfig, folder: SiteFolder) -> Iterator[str]:
    own, earlier = study_approvals.approval_of(folder, offer), study_approvals.amended(folder, offer, given)
    if earlier and not own:
        yield f"amends the study that this site has approved as run {earlier['run'].partition('-')[0]}"
        yield from study_text.difference(words_by_name(earlier["study"]), words_by_name(given))
    else:
        yield from words_of(offer.task, given)
    if own and own["run"] != folder.run(offer).name:
        yield f"repeats the study that this site has approved as run {own['run'].partition('-')[0]}"
    for name, (cause, _) in refused_entries(config, given, offer.submitter).items():
        yield f"the site does not answer {name}: {cause}"


def _shown(offer: Offer, disclosure: Disclosure, site: str) -> Iterator[str]:
    """What the site consents to if it approves the run."""
    if disclosure.own.why:
        what = ("model updates, row count and scores, from which rows can sometimes be reconstructed"
                if offer.task == TRAINING else "counts, sums and scores, apart from those of the other sites")
        yield f"because {disclosure.own.why}, the run shows this site's own {what}"
    if disclosure.rows.why:
        yield f"because {disclosure.rows.why}, the run shows this site's own row counts, but no other sums"
    for each in disclosure.differences:
        yield (f"together with run {each.run}, whose sites differ by {listed(sorted(each.sites))}, the "
               "result shows the totals of the differing sites, even if those rest on one row")
    if site in offer.exposed:
        yield ("the other sites have answered an earlier run without this site, so the two results show this "
               "site's totals, even if those rest on one row")
    if left := [name for name in disclosure.asked_for if name != site]:
        yield f"this site decides for {listed(left)}, which the run does not ask"


def readers_text(readers: list[str] | None) -> str:
    if readers is None:
        return ("the result can be read by the operator and the run's sites; the server does not state which "
                "researchers and viewers can read it")
    others = f"at present by {listed(readers)}" if readers else "at present by no researcher or viewer"
    return f"the result can be read by the operator and the run's sites, and {others}"


def _encoding(offer: Offer) -> str:
    if offer.encoding is None:
        return "the server does not state how the updates are encoded"
    settings = ", ".join(f"{key}={value}" for key, value in sorted(offer.encoding.items()))
    return f"the updates are encoded with {settings or 'the default settings'}"


def _dataset(name: str, config: SiteConfig) -> str:
    return f"data.{name} ({config.data.get(name, 'not in site.yaml')})"


def _statistics(result: Document | None) -> str:
    try:
        columns = ", ".join(each["column"] for each in (result or {})["columns"])
        return f"gets the statistics of {columns}, pooled over {', '.join((result or {})['sites'])}"
    except (KeyError, TypeError):
        return UNREADABLE
