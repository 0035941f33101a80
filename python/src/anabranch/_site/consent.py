# SPDX-License-Identifier: Apache-2.0
"""What a run would show of single sites, and whether this site has consented to that."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence

from anabranch._base.documents import Document
from anabranch._protocol.privacy._pair_masks import FEWEST_SITES
from anabranch._site import provenance, site_sets, study_approvals
from anabranch._site.offers import Offer
from anabranch._site.policy import site_rules
from anabranch._site.policy.permissions import TRAINING
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch._site.site_sets import Difference, Question


@dataclasses.dataclass(frozen=True)
class Disclosure:
    """One run at this site.

    own: whether the run itself shows the site's own sums, and whether site.yaml consents to that
    differences: from earlier questions, as far as this site remembers them
    asked_for: the sites whose totals follow from an earlier run, and for which this site must approve the run
    untold: the run's other sites that must consent, and that the server has not told yet
    exposes: the same, whether they have been told or not
    approved_for: the `asked_for` that the site's approval covers; None without an approval
    rows: the same as `own`, for a masked training run that shows only the site's row count
    is_study: whether the run is a study
    is_partial: whether `own` concerns only a study's analyses by site, so that it leaves the others hidden
    """

    question: Question
    own: site_rules.Consent
    differences: Sequence[Difference]
    asked_for: Sequence[str]
    exposes: Sequence[str]
    untold: Sequence[str]
    approved_for: Sequence[str] | None
    rows: site_rules.Consent
    is_study: bool = False
    is_partial: bool = False

    @property
    def needs_approval(self) -> bool:
        return self.own.is_missing or self.rows.is_missing or bool(self.asked_for)

    @property
    def lacks_consent(self) -> bool:
        return self.needs_approval and (
            self.approved_for is None or not set(self.asked_for) <= set(self.approved_for))

    @property
    def shows_own(self) -> bool:
        """An approval for another reason is no consent to the site's own totals."""
        return self.own.is_given or (
            bool(self.own.why) and self.approved_for is not None and not self.is_partial)

    @property
    def hides_rows(self) -> bool:
        """Whether the site's row count travels only under the masks, if the run trains."""
        return not (self.own.why or self.own.is_given or self.rows.why)

    @property
    def why(self) -> str:
        """For the researcher, who may not learn of other runs."""
        if self.rows.is_missing:
            return self.rows.why
        return self.own.why if self.own.is_missing else (
            "its sites differ from those of an earlier run by one or two, so the two results would show the "
            f"totals of {', '.join(self.asked_for)}")


def disclosure_of(offer: Offer, given: Document | None, config: SiteConfig, folder: SiteFolder) -> Disclosure:
    """Raises AnabranchError if the run's input cannot be read."""
    use = site_rules.Use.of(offer.task, given, offer.has_app)
    run, sites = folder.run(offer), offer.sites or []
    question = site_sets.question_of(run, use.dataset, sites)
    differences = [] if offer.task == TRAINING else site_sets.differences(folder.path, question, use.datasets)
    differing = {*offer.exposed}.union(*(each.sites for each in differences))
    # Each site of the run decides for itself. Those that remain decide for one that has left.
    asked_for = set() if config.allows_site_totals else differing & {folder.name}
    asked_for |= set() if config.consents_to_all else differing.difference(sites)
    exposes = {site for each in differences for site in each.unaware}
    approved_for = folder.approved_for(offer)
    if approved_for is None and use.entries and (earlier := study_approvals.approval_of(folder, offer)):
        approved_for = earlier["exposed"]
    return Disclosure(question, site_rules.consent_of(config, use, offer.protection, len(sites)), differences,
                      sorted(asked_for), sorted(exposes), sorted(exposes.difference(offer.exposed)),
                      approved_for, _rows_consent(offer, config, run, len(sites)), bool(use.entries),
                      bool(use.entries) and offer.protection == "masked")


def _rows_consent(offer: Offer, config: SiteConfig, run: pathlib.Path, sites: int) -> site_rules.Consent:
    if not offer.counts_needed_by or offer.protection != "masked" or sites < FEWEST_SITES:
        return site_rules.Consent("", False)
    # A count that the site has sent in this run, for example before an upgrade, is no secret any more.
    is_known = next(provenance.updates_of(run), {}).get("samples", 1) > 1
    return site_rules.Consent(f"its {offer.counts_needed_by} needs each site's row count",
                              config.allows_site_totals or is_known)


def clear(disclosure: Disclosure, offer: Offer, folder: SiteFolder) -> None:
    """Lets a process continue that waits with its contributing sites, if nothing is missing for those."""
    if disclosure.question.contributing is not None and not (disclosure.lacks_consent or disclosure.untold):
        site_sets.clear(folder.path, folder.run(offer), disclosure.question)
