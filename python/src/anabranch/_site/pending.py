# SPDX-License-Identifier: Apache-2.0
"""The decisions that await a site, as records for its page and its notifications."""

from __future__ import annotations

import dataclasses

from anabranch._site import review
from anabranch._site.offers import KeyGroup, Offer
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder

KEYS, CODE, RUN = "keys", "code", "run"


@dataclasses.dataclass(frozen=True)
class Pending:
    """id: what `site confirm` or `site approve` takes. offers: the runs that wait for it"""

    kind: str
    id: str
    offers: list[Offer]
    group: KeyGroup | None = None

    @property
    def title(self) -> str:
        offer = self.offers[0]
        if self.kind == KEYS:
            return "Confirm the keys for secure aggregation"
        if self.kind == CODE:
            return f"{offer.submitter} asks to run the app {offer.app}"
        return f"{offer.submitter} asks this site to take part in run {offer.id}"


def pending(config: SiteConfig, folder: SiteFolder) -> list[Pending]:
    offers, waiting = folder.offers(), review.unapproved(config, folder)
    found = [*(Pending(KEYS, group.fingerprint, [each for each in offers if each.group == group], group)
               for group in review.unconfirmed_groups(folder)),
             *(Pending(CODE, code, [each for each in waiting if each.code == code])
               for code in dict.fromkeys(each.code for each in waiting)),
             *(Pending(RUN, review.approval_of(each, config, folder), [each])
               for each in review.unapproved_runs(config, folder))]
    return [each for each in found if each.offers]  # the list of runs may just have changed
