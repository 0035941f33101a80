# SPDX-License-Identifier: Apache-2.0
"""Follows a site's downloads and uploads: shows their progress, reports it to the job, and warns of a link
that is too slow for the deadline."""
from __future__ import annotations

import contextlib
import math
import time
import types
from collections.abc import Callable, Iterator, Mapping

from anabranch._base.schedule import Backoff
from anabranch._protocol.codec._bounded_error import error_of
from anabranch._protocol.codec._shared_low_rank import CHECK_WORDS, Terms
from anabranch._protocol.privacy import masked_parameters, ring_words
from anabranch._protocol.transport.console import amount
from anabranch._protocol.transport.upload_pace import SLOW, UploadPace
from anabranch._protocol.wire import block_marks
from anabranch._protocol.wire.features import max_deadline_millis
from anabranch._protocol.wire.records import Fields
from anabranch.errors import Away

LINE_SECONDS = 30  # between two printed lines about one transfer
MEASURE_SECONDS = 10  # after which a rate is trusted
REPORTS_PER_DEADLINE = 4
MARGIN = 1.25  # of a suggested deadline
FAST = 2 * SLOW  # a link that has carried this much is not to blame for slow transfers
VALUE_BITS = {"F32": 32, "F16": 16, "BF16": 16}


class Observer:
    """Is told how a transfer goes. This one does nothing."""

    rates: Mapping[str, float] = types.MappingProxyType({})  # bytes per second by direction, where measured
    throttled_seconds = 0.0  # for which a quota held the latest upload back; 0 if that was negligible
    cohort_size = 0  # of the plan that is being answered; 0 if it does not list its sites

    def receiving(self) -> None:
        """Bytes have arrived, but no complete record yet."""

    def advanced(self, size: int, remaining: int) -> None:
        """A record of `size` bytes was transferred, and about `remaining` bytes will follow."""

    def paced(self, pace: UploadPace) -> None:
        """An upload is complete, and went like this."""

    def interrupted(self, away: Away) -> bool:
        """The brokers do not answer. Returns whether a download should try again."""
        return False


class Transfer:
    """The bytes and the rate of one download or upload."""

    def __init__(self, direction: str) -> None:
        self.direction = direction
        self.done = self.total = 0
        self.began_at = time.monotonic()
        self.measured_seconds = 0.0
        self._measured_bytes = 0
        self._last_at: float | None = None

    def advance(self, size: int, remaining: int) -> None:
        """Counts a record. The first one has waited for the login, so it says nothing about the rate."""
        now = time.monotonic()
        if self._last_at is not None:
            self._measured_bytes += size
            self.measured_seconds += now - self._last_at
        self._last_at = now
        self.done += size
        self.total = self.done + remaining

    def interrupt(self) -> None:
        """Leaves the time until the next record out of the rate."""
        self._last_at = None

    @property
    def elapsed(self) -> float:
        """Seconds since it began."""
        return time.monotonic() - self.began_at

    @property
    def rate(self) -> float:
        """Bytes per second."""
        if self.measured_seconds >= 1:
            return self._measured_bytes / self.measured_seconds
        return self.done / max(self.elapsed, 1e-3)

    def __str__(self) -> str:
        return f"{self.direction} {amount(self.done)} of {amount(self.total)} at {bit_rate(self.rate)}"


class Transfers(Observer):
    """Observes the transfers of one client."""

    def __init__(self, report: Callable[[int], None], say: Callable[[str], None],
                 show: Callable[[str], None] | None = None) -> None:
        """
        Args:
            report: Tells the job that a transfer for the plan with this id is advancing.
            say: Prints a line.
            show: Replaces the status line.
        """
        self._report, self._say, self._show = report, say, show
        self._plan: Fields | None = None
        self._current: Transfer | None = None
        self._backoff = Backoff()
        self._opened_at = self._reported_at = self._said_at = 0.0
        self._downloaded_at = self._training_seconds = 0.0
        self._download_seconds = 0.0  # of the latest download, which the next version will need again
        self._manifest: Fields = {}
        self._upload_bytes = 0  # estimated once per download, because that takes a while for a large model
        self._warned: set[str] = set()
        self._proven_rate = 0.0  # that the latest upload has shown, if it is at least FAST
        self._has_named_limit = False

    def follow(self, plan: Fields | None) -> None:
        """Names the plan that the client is answering from now on, if any."""
        if plan and self._plan and plan["planId"] == self._plan["planId"]:
            return
        if self._plan and self._current:  # the round has closed during the upload
            self._warn_if_slow(self._current)
        self._plan, self._current, self._warned = plan, None, set()
        self.cohort_size = len(plan["cohort"]) if plan else 0
        self._opened_at = self._reported_at = self._downloaded_at = time.monotonic()

    @contextlib.contextmanager
    def downloading(self, manifest: Fields) -> Iterator[Transfer]:
        """Observes a download."""
        transfer = self._begin("download")
        self._manifest, self._upload_bytes = manifest, 0
        try:
            yield transfer
        finally:
            self._current = None
        self._downloaded_at = time.monotonic()
        if transfer.done:
            self._download_seconds = transfer.done / transfer.rate
            if transfer.elapsed >= self._report_seconds():
                self._report_progress(at_once=True)  # so that training has the whole deadline

    @property
    def is_downloading(self) -> bool:
        """Whether a download is under way."""
        transfer = self._current
        return transfer is not None and transfer.direction == "download"

    def uploading(self) -> None:
        """An upload begins or continues."""
        if self._current is None:
            self._training_seconds = self._begin("upload").began_at - self._downloaded_at
            self._report_progress()

    def paced(self, pace: UploadPace) -> None:
        transfer = self._current
        if transfer is None or not transfer.done:
            return
        is_limited = pace.throttled_seconds >= max(1.0, transfer.elapsed / 10)
        self.throttled_seconds = pace.throttled_seconds if is_limited else 0.0
        if is_limited and not self._has_named_limit:
            self._has_named_limit = True
            self._say(f"the server's upload limit for this site delayed an upload of {amount(transfer.done)} "
                      f"by {duration(self.throttled_seconds)}. Ask the operator for an invitation with a "
                      "higher --max-upload")
        # The waits were then for a busy broker, which compression would only give more work. Links are
        # rarely slower downstream. A quota counts bytes, so under one the mean rate is what matters.
        self._proven_rate = pace.peak if pace.peak >= FAST and not is_limited else 0.0
        if self._proven_rate:
            known = {"upload": 0.0, **self.rates}
            self.rates = {direction: max(rate, self._proven_rate) for direction, rate in known.items()}

    def uploaded(self) -> None:
        """The brokers have the whole update."""
        self._current = None

    def _begin(self, direction: str) -> Transfer:
        self._current, self._said_at = Transfer(direction), time.monotonic()
        return self._current

    def receiving(self) -> None:
        if self._current:
            self._report_progress()

    def advanced(self, size: int, remaining: int) -> None:
        transfer = self._current
        if transfer is None:
            return
        transfer.advance(size, remaining)
        self._note_rate(transfer)
        if self._backoff.succeeded():
            self._say("the cluster is reachable again")
        if transfer.direction == "download":  # the job sees the parts of an upload
            self._report_progress()
        text = f"round {self._plan['round']}: {transfer}" if self._plan else str(transfer)
        if remaining and time.monotonic() >= self._said_at + LINE_SECONDS:
            self._said_at = time.monotonic()
            self._say(text)
        if self._show and transfer.elapsed >= 1:
            self._show(text)
        if self._plan and transfer.measured_seconds >= self._measure_seconds():
            self._warn_if_slow(transfer)

    def interrupted(self, away: Away) -> bool:
        transfer = self._current
        if transfer is None:
            return False
        transfer.interrupt()
        if transfer.direction != "download" or not transfer.done:
            return False
        if self._backoff.failed():
            self._say(f"{away}; retrying, with {amount(transfer.done)} of the download kept")
        return True

    def _note_rate(self, transfer: Transfer) -> None:
        """A short transfer is mostly latency, so it can only show that the link has become faster."""
        is_long = transfer.measured_seconds >= 1 or transfer.elapsed >= 3 and transfer.done >= 128 << 10
        known = self.rates.get(transfer.direction, math.inf)
        if is_long or transfer.done > known * max(transfer.elapsed, 0.1):
            least = self._proven_rate if transfer.direction == "download" else 0.0
            self.rates = {**self.rates, transfer.direction: max(transfer.rate, least)}

    def _report_seconds(self) -> float:
        return float(self._plan["durationMillis"]) / 1000 / REPORTS_PER_DEADLINE if self._plan else math.inf

    def _measure_seconds(self) -> float:
        """A short deadline leaves less time to measure, but a transfer of a moment is never to blame."""
        return max(2.0, min(MEASURE_SECONDS, self._report_seconds()))

    def _report_progress(self, at_once: bool = False) -> None:
        if self._plan and max_deadline_millis(self._plan) and (
                at_once or time.monotonic() >= self._reported_at + self._report_seconds()):
            self._reported_at = time.monotonic()
            self._report(self._plan["planId"])

    def _warn_if_slow(self, transfer: Transfer) -> None:
        assert self._plan
        if transfer.direction in self._warned or not transfer.done:
            return
        seconds = transfer.total / transfer.rate
        if transfer.direction == "download":
            self._upload_bytes = self._upload_bytes or upload_bytes(self._plan, self._manifest)
            needed = seconds + self._upload_bytes / transfer.rate
            what = "with the upload, not counting training"
        else:
            needed = self._download_seconds + self._training_seconds + seconds
            what = "with download and training"
        key, limit = limit_of(self._plan)
        if needed > limit and seconds >= self._measure_seconds():
            self._warned.add(transfer.direction)
            smaller = "downlink.preset" if transfer.direction == "download" else "encoding.preset"
            self._say(
                f"round {self._plan['round']}: the link is too slow: at {bit_rate(transfer.rate)}, the "
                f"{transfer.direction} of {amount(transfer.total)} takes {duration(seconds)}. A round needs "
                f"{duration(needed)} {what}, but {key} is {duration(limit)}. Ask the operator to set {key} "
                f"to at least {duration(MARGIN * needed)}, or to compress with {smaller}")


def limit_of(plan: Fields) -> tuple[str, float]:
    """Returns the setting that limits how long a plan stays open, and its value in seconds."""
    if cap := max_deadline_millis(plan):
        return "round.max-deadline", cap / 1000
    key = "round.deadline" if plan["assignment"]["trainBlocks"] else "evaluation.deadline"
    return key, plan["durationMillis"] / 1000


def upload_bytes(plan: Fields, manifest: Fields) -> int:
    """Estimates an update's size from its values alone. Tensors that only this site freezes count too."""
    encoding = plan["encoding"]
    trained = set(plan["assignment"]["trainBlocks"]) - block_marks.marked(manifest)
    segments = [segment for segment in manifest["segments"] if segment["block"] in trained]
    elements = sum(segment["length"] for segment in segments)
    if terms := Terms.of(plan):
        words = sum(CHECK_WORDS + sum(terms.words_by_grid(terms.pieces(manifest, each))) for each in segments)
        return words * terms.bits // 8
    if error := error_of(encoding):
        return int(elements * math.log2(1 / error) / 8)
    bits = VALUE_BITS.get(encoding["value"], encoding["bits"])
    widths = (ring_words.value_bits(plan, each) if masked_parameters.is_asked(plan, each) else bits
              for each in segments)
    return int(encoding["fraction"] * math.sumprod((each["length"] for each in segments), widths) / 8)


def bit_rate(bytes_per_second: float) -> str:
    """Formats a rate."""
    bits = 8 * bytes_per_second
    return f"{bits / 1e6:.1f} Mbit/s" if bits >= 1e6 else f"{bits / 1e3:.0f} kbit/s"


def duration(seconds: float) -> str:
    """Rounds a duration up, and formats it as a configuration value."""
    return f"{math.ceil(seconds)}s" if seconds < 600 else f"{math.ceil(seconds / 60)}min"
