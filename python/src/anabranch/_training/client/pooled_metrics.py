# SPDX-License-Identifier: Apache-2.0
"""Decides which of a standing site's metrics leave it openly in a masked round, and which under the masks."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from anabranch._protocol.privacy import _pair_masks, masked_metrics
from anabranch._protocol.privacy._disclosure import HELD_OUT_ROWS, is_held_out
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields

# The job needs these by site. They count rows, steps and time, or report a state of the protocol.
OPEN = "seconds", "steps", "samples", HELD_OUT_ROWS, "noisySteps", "methodStep", "nhsicBatch"
OPEN_PREFIXES = PREFIX, "alarm."
NHSIC = "nhsicX", "nhsicY"


class PooledMetrics(NamedTuple):
    """shown: what the job reads. weights: of the metrics under the masks; 0 for those that are also shown"""

    shown: dict[str, float]
    weights: dict[str, int]


def is_open(name: str) -> bool:
    return name in OPEN or name.startswith(OPEN_PREFIXES)


def is_score(name: str, plan: Fields) -> bool:
    """Whether a metric describes the model as it was received, and so is the same in any round with it."""
    return not is_open(name) and (is_held_out(name) or not plan["assignment"]["trainBlocks"])


def pooled(metrics: Mapping[str, float], plan: Fields, samples: int, shows_own: bool,
           warn: Callable[[str], None]) -> PooledMetrics:
    """Weighs the metrics as the job weighs open ones."""
    shown = {name: value for name, value in metrics.items() if shows_own or is_open(name)}
    weight, weights = min(samples, plan["maxSamples"]), {}
    trains = bool(plan["assignment"]["trainBlocks"])
    held_out = max(1, int(metrics.get(HELD_OUT_ROWS, weight))) if trains else weight
    for name, value in metrics.items():
        if is_open(name) or name in NHSIC and not _is_comparable(value, metrics, plan):
            continue
        if shows_own:
            weights[name] = 0
        elif abs(value) < masked_metrics.LARGEST:
            weights[name] = held_out if is_held_out(name) else weight
        else:
            warn(f"metric {name!r} is dropped: its value is too large for a masked sum")
    return PooledMetrics(shown, weights)


def _is_comparable(nhsic: float, metrics: Mapping[str, float], plan: Fields) -> bool:
    """The job leaves out other values, but cannot see them under the masks."""
    return 0 <= nhsic <= 1 and metrics.get("nhsicBatch") == plan["training"]["batchSize"]


def masked(metrics: Mapping[str, float], weights: Mapping[str, int], plan: Fields, site: str,
           seeds: list[bytes]) -> Fields | None:
    """Returns the `masked` field of a `ClientMetrics`, or None if the update needs no such part."""
    if not _pair_masks.is_between_sites(plan):
        return masked_metrics.with_servers(metrics, weights, seeds, plan["planId"]) if weights else None
    # Without its table, the other sites' masks would not cancel.
    return masked_metrics.between_sites(metrics, weights, seeds, plan["planId"],
                                        sorted(plan["cohort"]).index(site)) if seeds else None
