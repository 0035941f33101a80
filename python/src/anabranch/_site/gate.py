# SPDX-License-Identifier: Apache-2.0
"""Decides whether a site takes part in a run."""

from __future__ import annotations

import dataclasses
from typing import NamedTuple

from anabranch._apps import signatures
from anabranch._base.documents import Document
from anabranch._protocol.privacy._schemes import BETWEEN_SITES
from anabranch._questions.evaluations import baselines
from anabranch._site import answered
from anabranch._site.confined import sandbox
from anabranch._site.consent import Disclosure, disclosure_of
from anabranch._site.offers import Offer
from anabranch._site.policy import site_rules
from anabranch._site.policy.permissions import TRAINING, Permission
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.question_text import is_question
from anabranch._site.site_folder import SiteFolder

MAX_CHARACTERS = 500  # that the server keeps
CONSENT = "consent"  # the code of a run that awaits it


class Status(NamedTuple):
    """A site's state in a run, as the operator sees it.

    remedy: what the researcher can do about a refusal, in the imperative
    code: what programs branch on; see docs/protocol.md
    exposes: the other sites that must consent to the run, which the server tells them
    """

    state: str
    detail: str = ""
    remedy: str = ""
    code: str = ""
    exposes: tuple[str, ...] = ()

    def __str__(self) -> str:
        return ": ".join(filter(None, (self.state, self.detail, self.remedy)))


READY, RUNNING, FINISHED = Status("ready"), Status("running"), Status("finished")
UNAPPROVED = Status("waiting", "the code awaits approval", code="code-approval")
UNAPPROVED_RUN = Status("waiting", "the run awaits the site's approval", code="analysis-approval")
UNLISTED = Status("waiting", "the server has not stated the run's sites yet")
UNTOLD = Status("waiting", "the server has yet to ask another site for its consent")
UNCONFIRMED = Status("waiting", "the keys await confirmation", code="key-confirmation")
OTHER_KEY = Status("waiting", "the run's keys include another key for this site. If new keys do not arrive "
                              "within a minute, tell the operator")


def objection(offer: Offer, config: SiteConfig, folder: SiteFolder, given: Document | None = None
              ) -> Status | None:
    """Returns why the run may not be started, or None if it may. Nobody is asked to approve a refused run.

    given: the run's input, instead of the copy in the folder
    """
    given = given or (folder.input(offer.input) if offer.input else None)
    if (reason := folder.declined(folder.run(offer).name)) is not None:
        return Status("refused", ": ".join(filter(None, ["the site has declined this run", reason])),
                      "ask the site to take part after all, or leave this site out", code="declined")
    if refusal := site_rules.objection(config, offer.task, given, offer.submitter, offer.protection,
                                       noise=offer.noise, has_app=offer.has_app, scheme=offer.scheme,
                                       sites=len(offer.sites or ())):
        return Status("refused", refusal.cause[:MAX_CHARACTERS], refusal.remedy[:MAX_CHARACTERS],
                      code=refusal.code)
    if offer.has_app and config.sandbox.is_required and sandbox.obstacle():
        return Status("refused", "the site runs apps only in a sandbox, which its machine does not provide",
                      "ask the site to make bubblewrap available, or leave this site out", code="permission")
    if baselines.ROUNDS in offer.extra and config.permissions and not permission_for(
            offer, given, config, folder):
        return Status("refused", "a baseline needs one permission for both training and evaluation",
                      "ask the site to permit both, or leave this site out", code="permission")
    # Removing the last permission must not free the runs that have begun under it.
    needs_permission = config.permissions or any(
        entry["permission"] for entry in answered.entries(folder, offer))
    if needs_permission and not permission_for(offer, given, config, folder):
        return Status("refused", "the permission under which the site has begun this run no longer covers it",
                      "ask the site to restore that permission, or submit a new run", code="permission")
    obstacles = [_unapproved(offer, config, folder) if offer.has_app else None,
                 _unapproved_run(offer, given, config, folder),
                 unconfirmed(offer, folder)]
    return min(filter(None, obstacles), key=lambda each: each.state != "refused", default=None)


def permission_for(offer: Offer, given: Document | None, config: SiteConfig, folder: SiteFolder
                   ) -> Permission | None:
    """The one permission that a run uses, if site.yaml has no objection to it."""
    if not config.permissions:
        return None
    use = site_rules.Use.of(offer.task, given, offer.has_app)
    if use.entries:
        refused = site_rules.refused_entries(config, given, offer.submitter)
        return _joined([each for name, own in use.entries.items() if name not in refused
                        for each in site_rules.fitting(config, own, offer.submitter)[:1]])
    fitting = [each for each in site_rules.fitting(config, use, offer.submitter)
               if baselines.ROUNDS not in offer.extra or TRAINING in each.kinds]
    if use.dataset is None and (earlier := answered.entries(folder, offer)) and earlier[-1]["permission"]:
        # Otherwise one model could learn from the datasets of two permissions.
        fitting = ([each for each in fitting if each.name == earlier[-1]["permission"]]
                   or [each for each in fitting if set(earlier[-1]["datasets"]) <= set(each.datasets)])
    elif use.dataset is None and fitting[1:]:
        named = _named_datasets(offer, config, folder)
        fitting.sort(key=lambda each: -len(named & set(each.datasets)))
    return fitting[0] if fitting else None


@dataclasses.dataclass(frozen=True)
class _Several(Permission):
    """The permissions of a study whose analyses fit different ones."""

    terms: str = ""

    def __str__(self) -> str:
        return self.terms


def _joined(permissions: list[Permission]) -> Permission | None:
    used = list({each.name: each for each in permissions}.values())
    if len(used) < 2:
        return used[0] if used else None
    return _Several(" and ".join(each.name for each in used), used[0].researchers,
                    list(dict.fromkeys(name for each in used for name in each.datasets)), [], [],
                    used[0].until, "; ".join(map(str, used)))


def _named_datasets(offer: Offer, config: SiteConfig, folder: SiteFolder) -> set[str]:
    """An app does not declare what it reads. This only chooses among permissions that all cover the run."""
    archive = folder.archive(offer.code)
    code = "\n".join(archive.files.values()).replace("'", '"') if archive else ""
    return ({name for name in config.data if name in offer.extra.values()}
            or {name for name in config.data if f'"{name}"' in code})


def needs_approval(offer: Offer, config: SiteConfig, disclosure: Disclosure) -> bool:
    return disclosure.needs_approval or (
        config.analyses_need_approval and is_question(offer.task, offer.has_app))


def lacks_approval(offer: Offer, config: SiteConfig, disclosure: Disclosure) -> bool:
    return disclosure.lacks_consent or (
        needs_approval(offer, config, disclosure) and disclosure.approved_for is None)


def _unapproved_run(offer: Offer, given: Document | None, config: SiteConfig, folder: SiteFolder
                    ) -> Status | None:
    if offer.sites is None:
        return UNLISTED
    disclosure = disclosure_of(offer, given, config, folder)
    if disclosure.lacks_consent:
        return Status("waiting", f"the run awaits the site's consent, because {disclosure.why}", code=CONSENT)
    if lacks_approval(offer, config, disclosure):
        return UNAPPROVED_RUN
    return UNTOLD if disclosure.untold else None


def is_approved(offer: Offer, config: SiteConfig, folder: SiteFolder) -> bool:
    return _unapproved(offer, config, folder) is None


def _unapproved(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Status | None:
    decision = decision_on(offer.code, offer.signatures, config, folder)
    if decision is False:
        return Status("refused", "the site has rejected the code",
                      "ask the site what to change in the app, or leave this site out", code="code-rejected")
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
    if not offer.group and offer.scheme == BETWEEN_SITES:
        return Status("waiting", "the keys of the other sites have not arrived yet")
    if not offer.group:
        return Status("waiting", "the unmasking servers have not agreed on their keys yet")
    if offer.group.keys("site").get(folder.name) != folder.public_key:
        return OTHER_KEY
    return None if folder.is_confirmed(offer.group.fingerprint) else UNCONFIRMED
