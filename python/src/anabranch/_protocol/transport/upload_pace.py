# SPDX-License-Identifier: Apache-2.0
"""What the acknowledgements of an upload show about the link, as opposed to the broker behind it."""
from __future__ import annotations

import collections
import time
from typing import NamedTuple

from confluent_kafka import ThrottleEvent

SLOW = 50e6 / 8  # bytes per second, below which a link counts as slow
STRETCH_BYTES = 2_000_000  # less may have passed in the burst that a traffic shaper allows
STRETCH_RECORDS = 32


class _Passage(NamedTuple):
    handed_at: float
    size: int


class UploadPace:
    """The mean rate of an upload includes the waits for a busy broker. Its best stretch does so far less.

    Attributes:
        rate: Bytes per second in the best stretch that ends with the latest record; 0 if there is none.
        peak: The highest such rate. The link can carry at least this much.
        throttled_seconds: For how long the broker has held the upload back because of a quota.
        throttled_until: When the latest such pause ends, by `time.monotonic`.
    """

    def __init__(self) -> None:
        self._latest: collections.deque[_Passage] = collections.deque(maxlen=STRETCH_RECORDS)
        self.rate = self.peak = self.throttled_seconds = self.throttled_until = 0.0

    def begin(self) -> None:
        """Forgets the previous upload."""
        self._latest.clear()
        self.rate = self.peak = self.throttled_seconds = 0.0

    def acknowledged(self, handed_at: float, size: int) -> None:
        """Counts a record, which the producer was given at this time."""
        self._latest.append(_Passage(handed_at, size))
        now, total, self.rate = time.monotonic(), 0, 0.0
        # All these bytes have crossed the link since the earliest of them was handed over.
        for passage in sorted(self._latest, reverse=True):
            total += passage.size
            if total >= STRETCH_BYTES:
                self.rate = max(self.rate, total / max(now - passage.handed_at, 1e-3))
        self.peak = max(self.peak, self.rate)

    def throttled(self, event: ThrottleEvent) -> None:
        """The producers' `throttle_cb`. The pauses that several responses announce may overlap."""
        now = time.monotonic()
        until = max(self.throttled_until, now + event.throttle_time)
        self.throttled_seconds += until - max(self.throttled_until, now)
        self.throttled_until = until
