# SPDX-License-Identifier: Apache-2.0
"""Decides which of a standing site's metrics leave it openly in a masked round, and which under the masks."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from anabranch._protocol.privacy import _pair_masks, masked_metrics, pooled_count
from anabranch._protocol.privacy._disclosure import HELD_OUT_ROWS, is_held_out
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.masked_metrics import Term
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.reported import MAX_METRICS, limited

COUNTS = "steps", "samples", HELD_OUT_ROWS  # a site that hides its rows does not send these
# These are never masked. They count rows, steps and time, or report a state of the protocol.
OPEN = *COUNTS, "seconds", "noisySteps", "methodStep", "nhsicBatch"
OPEN_PREFIXES = PREFIX, "alarm."
NHSIC = "nhsicX", "nhsicY"
FEWEST_ROWS = 5  # on which a reported metric rests
MIN_ROWS = PREFIX + "min-rows"  # tells the job that this site asks for more


class PooledMetrics(NamedTuple):
    """shown: what the job reads. terms: what the site adds to the masked sums"""

    shown: dict[str, float]
    terms: dict[str, Term]


def is_open(name: str) -> bool:
    return name in OPEN or name.startswith(OPEN_PREFIXES)


def is_score(name: str, plan: Fields) -> bool:
    """Whether a metric describes the model as it was received, and so is the same in any round with it."""
    return not is_open(name) and (is_held_out(name) or not plan["assignment"]["trainBlocks"])


def pooled(metrics: Mapping[str, float], plan: Fields, samples: int, floor: SharedFloor,
           warn: Callable[[str], None]) -> PooledMetrics:
    """Weighs the metrics as the job weighs open ones."""
    shown, terms = {}, {}
    for name, value in metrics.items():
        term = _term(name, metrics, plan, samples)
        if is_open(name):
            if not (floor.hides_rows and _gives_rows(name, value, plan)):
                shown[name] = value
        elif name in NHSIC and not _is_comparable(value, metrics, plan):
            continue
        elif floor.shows_own and term.rows >= max(FEWEST_ROWS, floor.min_pooled or 0):
            shown[name], terms[name] = value, masked_metrics.SENT_OPENLY
        elif abs(value) < masked_metrics.LARGEST:
            terms[name] = term
        else:
            warn(f"metric {name!r} is dropped: its value is too large for a masked sum")
    if terms and floor.min_pooled:
        shown = limited({MIN_ROWS: float(floor.min_pooled), **shown}, 0, warn)
    return PooledMetrics(shown, terms)


def _term(name: str, metrics: Mapping[str, float], plan: Fields, samples: int) -> Term:
    if is_held_out(name) and HELD_OUT_ROWS in metrics and plan["assignment"]["trainBlocks"]:
        held_out = max(1, int(metrics[HELD_OUT_ROWS]))
        return Term(metrics[name], held_out, held_out)
    return Term(metrics[name], pooled_count.weight_of(plan, samples), samples)


def _gives_rows(name: str, value: float, plan: Fields) -> bool:
    return name in COUNTS or name == "nhsicBatch" and value != plan["training"]["batchSize"]


def with_rows(terms: Mapping[str, Term], plan: Fields, samples: int) -> dict[str, Term]:
    """Adds the update's weight if the plan asks for it under the masks."""
    if not pooled_count.is_on(plan):
        return dict(terms)
    return {pooled_count.ROWS: Term(0, samples, 0), **dict(list(terms.items())[:MAX_METRICS - 1])}


def _is_comparable(nhsic: float, metrics: Mapping[str, float], plan: Fields) -> bool:
    """The job leaves out other values, but cannot see them under the masks."""
    return 0 <= nhsic <= 1 and metrics.get("nhsicBatch") == plan["training"]["batchSize"]


def masked(terms: Mapping[str, Term], plan: Fields, site: str, seeds: list[bytes]) -> Fields | None:
    """Returns the `masked` field of a `ClientMetrics`, or None if the update needs no such part."""
    if not _pair_masks.is_between_sites(plan):
        return masked_metrics.with_servers(terms, seeds, plan["planId"]) if terms else None
    # Without its table, the other sites' masks would not cancel.
    return masked_metrics.between_sites(terms, seeds, plan["planId"],
                                        sorted(plan["cohort"]).index(site)) if seeds else None
