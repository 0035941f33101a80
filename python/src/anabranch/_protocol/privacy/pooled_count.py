# SPDX-License-Identifier: Apache-2.0
"""The terms of a masked round in which sites hide their row counts.

See "Pooled counts" in docs/protocol.md.
"""

from __future__ import annotations

from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch.errors import SitOut

FEATURE = "hidden-count"
EXTRA = PREFIX + "pooled-count"
ROWS = PREFIX + "rows"  # the masked metric whose weight is that of the site's update
REPORTED = "samples"  # the metric of a round report that has the total weight of the round's updates


def is_on(plan: Fields) -> bool:
    """Whether the weights of a plan's updates travel under the masks."""
    return EXTRA in plan["training"]["extra"]


def is_asked(plan: Fields) -> bool:
    """Whether a plan asks only for the count."""
    return bool(plan["training"]["extra"].get(EXTRA) == "0")


def weight_of(plan: Fields, samples: int) -> int:
    """The weight by which a site multiplies its values before it hides them."""
    return samples if is_on(plan) else min(samples, int(plan["maxSamples"]))


def admit(plan: Fields, samples: int, is_hidden: bool) -> None:
    """Raises SitOut if a training plan has no room for the site's weight."""
    if not is_on(plan):
        if is_hidden and plan["maxSamples"] > 1:
            raise SitOut("the plan needs this site's row count, which it has not consented to show")
    elif not is_asked(plan) and samples > int(plan["training"]["extra"][EXTRA]):
        raise SitOut("the site has more rows than before, so the sites have to be counted again")
