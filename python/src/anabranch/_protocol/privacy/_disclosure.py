# SPDX-License-Identifier: Apache-2.0
"""Applies a floor's limits on row counts and metrics."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy.floor import PrivacyFloor

HELD_OUT_ROWS = "heldOutSamples"
_OF_HELD_OUT_ROWS = "heldOut", "alone", "personal"
# These are fields of the protocol, which only travel as metrics.
_REQUIRED = "samples", "noisySteps"


class TooFewRows(RefusalError):
    """Its message does not say how few, so a site can always report it."""


def is_held_out(metric: str) -> bool:
    return metric.startswith(_OF_HELD_OUT_ROWS)


def require_rows(rows: int, least: int, what: str) -> None:
    if rows < least:
        raise TooFewRows(f"{what} has fewer than {least} rows, the minimum for this site to send anything "
                         "about them (min_rows)", "leave this site out, or have it lower min_rows")


def permitted(metrics: Mapping[str, float], floor: PrivacyFloor, evaluates: bool, warn: Callable[[str], None]
              ) -> dict[str, float]:
    """Returns the metrics that may leave. evaluates: whether all of them rest on the held-out rows"""
    held_out = {name for name in metrics if evaluates or is_held_out(name)}
    kept = set(metrics)
    if floor.metrics is not None:
        kept &= {*floor.metrics, *(() if evaluates else _REQUIRED)}
        kept |= {HELD_OUT_ROWS} if kept & held_out else set()  # the weight of a permitted score
        if withheld := sorted(metrics.keys() - kept):
            warn(f"This site does not send {', '.join(withheld)}: they are not among its permitted metrics")
    if kept & held_out and max(1, metrics.get(HELD_OUT_ROWS, 0)) < floor.min_rows:
        warn(f"This site sends no held-out scores, because it has fewer than {floor.min_rows} held-out rows "
             f"(min_rows), or a function scores them without reporting {HELD_OUT_ROWS}")
        kept -= held_out
    return {name: value for name, value in metrics.items() if name in kept}
