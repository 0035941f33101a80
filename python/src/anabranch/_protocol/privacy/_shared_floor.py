# SPDX-License-Identifier: Apache-2.0
"""The privacy floor of a standing site in one run. Its budget is shared by all runs."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence

from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.wire.records import Fields
from anabranch.errors import SitOut


@dataclasses.dataclass(frozen=True)
class SharedFloor(PrivacyFloor):
    """journal: where the spent budget is recorded, instead of in the state folder of one run

    shows_own: whether the site has consented to its own metrics; otherwise masked training masks them
    hides_rows: whether the site's row counts travel only under the masks
    min_pooled: the rows on which a masked metric must rest (privacy.min_pooled_cell); None leaves the five
    cohort: the sites with which the site has accepted the run; None if that decision did not depend on them
    needs_all: whether a plan must have all of these sites
    """

    journal: pathlib.Path = dataclasses.field(kw_only=True)
    shows_own: bool = dataclasses.field(default=False, kw_only=True)
    hides_rows: bool = dataclasses.field(default=False, kw_only=True)
    min_pooled: int | None = dataclasses.field(default=None, kw_only=True)
    cohort: Sequence[str] | None = dataclasses.field(default=None, kw_only=True, hash=False)
    needs_all: bool = dataclasses.field(default=False, kw_only=True)

    def require(self, plan: Fields) -> None:
        """A plan from before a site was left out has other sites too, so this does not refuse the run."""
        super().require(plan)
        if self.cohort is not None:
            planned, accepted = set(plan["cohort"]), set(self.cohort)
            if planned != accepted if self.needs_all else not planned <= accepted:
                raise SitOut("the plan has other sites than those with which this site has accepted the run")
