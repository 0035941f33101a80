# SPDX-License-Identifier: Apache-2.0
"""Decides whether a site takes part in a run."""

from __future__ import annotations

from typing import NamedTuple

from anabranch._apps import signatures
from anabranch._apps.site_config import SiteConfig
from anabranch._base.documents import Document
from anabranch._daemon import analysis_runs
from anabranch._daemon.offers import Offer
from anabranch._daemon.site_folder import SiteFolder
from anabranch._totals.query import Query
from anabranch._totals.tables import normalized


class Status(NamedTuple):
    """A site's state in a run, as the operator sees it.

    remedy: what the researcher can do about a refusal, in the imperative
    """

    state: str
    detail: str = ""
    remedy: str = ""

    def __str__(self) -> str:
        return ": ".join(filter(None, self))


READY, RUNNING, FINISHED = Status("ready"), Status("running"), Status("finished")
UNAPPROVED = Status("waiting", "the code awaits approval")
UNCONFIRMED = Status("waiting", "the keys await confirmation")


def objection(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Status | None:
    """Returns why the run's code may not be started, or None if it may."""
    if (reason := folder.declined(folder.run(offer).name)) is not None:
        return Status("refused", ": ".join(filter(None, ["the site has declined this run", reason])))
    if config.researchers is not None and offer.submitter not in config.researchers:
        return Status("refused", f"researchers in site.yaml lacks {offer.submitter}")
    if offer.task not in ("training", "statistics", "evaluation", "analysis"):
        return Status("refused", "the site needs a newer release for this kind of run")
    unapproved = _unapproved(offer, config, folder) if offer.has_app else None
    return _below_floor(offer, config) or unapproved or unconfirmed(offer, folder)


def not_permitted(offer: Offer, given: Document | None, config: SiteConfig) -> Status | None:
    """For a run without an app. given: its input"""
    if offer.task == "statistics":
        return not_opted_in(Query.read(given), config)
    reason = analysis_runs.refusal(offer.task, given, config)
    return Status("refused", reason[:500]) if reason else None


def not_opted_in(query: Query, config: SiteConfig) -> Status | None:
    """A statistics run has no code, so the site's list of columns takes the place of an approval."""
    permitted = set(map(normalized, config.statistics.get(query.dataset, ())))
    others = [column.name for column in query.columns if normalized(column.name) not in permitted]
    if not others:
        return None
    return Status("refused", f"statistics.{query.dataset} in site.yaml lacks {', '.join(others)}"[:500])


def _below_floor(offer: Offer, config: SiteConfig) -> Status | None:
    """The client checks every plan's protection and noise again, whatever the offer says."""
    if offer.task != "training" and config.privacy["noise"]:
        return Status("refused", "the site requires noise, which exact totals do not have")
    if config.protection == "masked" and offer.protection != "masked":
        return Status("refused", "the site requires protection.kind=masked")
    if config.privacy["noise"] not in (None, offer.noise):
        return Status("refused", f"the site requires noise.by={config.privacy['noise']}")
    return None


def is_approved(offer: Offer, config: SiteConfig, folder: SiteFolder) -> bool:
    return _unapproved(offer, config, folder) is None


def _unapproved(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Status | None:
    decision = decision_on(offer.code, offer.signatures, config, folder)
    if decision is False:
        return Status("refused", "the site has rejected the code")
    return None if decision else UNAPPROVED


def decision_on(code: str, signed: list[str], config: SiteConfig, folder: SiteFolder) -> bool | None:
    """Whether the site trusts this code now; None if neither it nor one of its reviewers has decided."""
    if (decision := folder.decision(code)) is not None:
        return decision
    signers = (signatures.signer_of(each, signatures.APP, code) for each in signed)
    return any(signer in config.reviewers for signer in signers) or None


def unconfirmed(offer: Offer, folder: SiteFolder) -> Status | None:
    if offer.protection != "masked":
        return None
    if not offer.group:
        return Status("waiting", "the unmasking servers have not agreed on their keys yet")
    if offer.group.keys("site").get(folder.name) != folder.public_key:
        return Status("refused", "the run's keys include another key for this site")
    return None if folder.is_confirmed(offer.group.fingerprint) else UNCONFIRMED
