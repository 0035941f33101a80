# SPDX-License-Identifier: Apache-2.0
"""When a client checks in again, and how long it waits for a cluster that is away."""
from __future__ import annotations

import random
import time

LONGEST = 20 * 60.0  # seconds between two check-ins; the shortest time without a sign is half of it
SPREAD = 30.0  # seconds over which all clients come that have met the same sign


class CheckIns:
    """The job forgets who is silent for long, and others may write in a client's name.

    So a client repeats its check-in now and then, and soon after a sign that it is not known.
    """

    def __init__(self) -> None:
        self._last, self._due, self._pause, self._doubted = 0.0, 0.0, 1.0, False

    def is_due(self) -> bool:
        """Whether to check in now."""
        return time.monotonic() >= self._due

    def checked_in(self) -> None:
        """The cluster has a check-in."""
        if self._doubted:
            self._pause = min(2 * self._pause, LONGEST / 2)
        self._doubted, self._last = False, time.monotonic()
        self._due = self._last + random.uniform(LONGEST / 2, LONGEST)

    def known(self) -> None:
        """The job has taken something from this client."""
        self._pause = 1.0

    def missed(self, after: float = 0) -> None:
        """The job seems not to know this client, or to have closed a round without it."""
        self._doubted = True
        self._due = min(self._due, max(time.monotonic() + after, self._last + self._pause))

    def missed_by_many(self) -> None:
        """The same, and many clients have met it at the same time."""
        if not self._doubted:
            self.missed(random.uniform(0, SPREAD))


class Backoff:
    """Longer waits between attempts that fail; clients that lost one broker do not all come back at once."""

    def __init__(self) -> None:
        self._wait = 0.0

    def failed(self) -> bool:
        """Waits; returns whether this was the first attempt that failed."""
        first, self._wait = self._wait == 0, min(10.0, 2 * self._wait or 0.2)
        time.sleep(random.uniform(self._wait / 2, self._wait))
        return first

    def succeeded(self) -> bool:
        """Returns whether the attempts before had failed."""
        recovered, self._wait = self._wait > 0, 0.0
        return recovered
