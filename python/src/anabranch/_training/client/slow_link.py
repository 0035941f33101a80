# SPDX-License-Identifier: Apache-2.0
"""What a site does about a slow network link: it compresses its update, and tells the job."""
from __future__ import annotations

import time
from collections.abc import Callable, Mapping

from anabranch._protocol.codec import _lossless
from anabranch._protocol.transport.upload_pace import SLOW
from anabranch._protocol.wire.features import PREFIX
from anabranch._protocol.wire.records import Fields

MODE = PREFIX + "lossless"  # absent if the job cannot read packed values
THROTTLED = PREFIX + "throttled-seconds"
MAX_LOSS_SECONDS = 0.05  # that compressing may cost beyond what it saves, before it stops
TRIAL_INTERVAL = 8  # segments, because later tensors may compress better
MAX_METRICS = 64


def compresses(plan: Fields, rates: Mapping[str, float]) -> bool:
    """Whether to compress an update without loss. The size of a protected one must not depend on its values.

    rates: Bytes per second by direction, where measured.
    """
    mode, protection = plan["training"]["extra"].get(MODE), plan.get("protection")
    if plan["training"].get("noise") or protection and protection["kind"] != "PLAIN":
        return False
    return bool(mode == "always" or mode == "auto" and _upload_rate(rates) < SLOW)


def _upload_rate(rates: Mapping[str, float]) -> float:
    return rates.get("upload", rates.get("download", SLOW))


def compressor(plan: Fields, rates: Mapping[str, float]) -> Callable[[Fields], Fields] | None:
    """Returns what compresses the segments of one update without loss, or None to leave them as they are."""
    if not compresses(plan, rates):
        return None
    is_required = plan["training"]["extra"][MODE] == "always"
    return _lossless.compressed if is_required else _WhileItPays(_upload_rate(rates))


class _WhileItPays:
    """Compresses segments as long as that takes less time than sending the saved bytes would."""

    def __init__(self, rate: float) -> None:
        self._rate, self._gain, self._count = rate, 0.0, 0

    def __call__(self, segment: Fields) -> Fields:
        self._count += 1
        if self._gain <= -MAX_LOSS_SECONDS and self._count % TRIAL_INTERVAL:
            return segment
        began = time.thread_time()
        packed = _lossless.compressed(segment)
        saved = (len(segment["values"]) - len(packed["values"])) / self._rate
        self._gain = max(-MAX_LOSS_SECONDS, self._gain + saved - (time.thread_time() - began))
        return packed


def with_rates(metrics: dict[str, float], plan: Fields, rates: Mapping[str, float],
               throttled_seconds: float = 0) -> dict[str, float]:
    """Adds the link's rates and a quota's delay to an update's metrics, if the job asks and they fit."""
    # The job compresses the model for a site that reports a download rate, so only a slow one is reported.
    link = {f"{PREFIX}{direction}-rate": rate for direction, rate in rates.items()
            if direction == "upload" or rate < SLOW}
    if throttled_seconds:
        link[THROTTLED] = throttled_seconds
    # A site that adds the noise itself promises to send no measurement without it.
    noise = plan["training"].get("noise")
    is_asked = MODE in plan["training"]["extra"] and (not noise or noise["by"] == "JOB")
    return {**metrics, **link} if is_asked and len(metrics) + len(link) <= MAX_METRICS else metrics
