# SPDX-License-Identifier: Apache-2.0
"""Sends the records of a large update in batches, each of which costs the broker one request and one sync."""
from __future__ import annotations

import contextlib
import logging
import math
import time
from collections.abc import Callable
from typing import Any

from confluent_kafka import KafkaException, Producer

from anabranch._protocol.transport.cluster import SLOW_SECONDS, Cluster
from anabranch._protocol.transport.idle_readers import IDLE_SECONDS
from anabranch._protocol.transport.send_window import OnDelivery
from anabranch._protocol.transport.upload_pace import SLOW, UploadPace

RECORDS = 8  # in a batch
MAX_BYTES = (4 << 20) + (128 << 10)  # of a batch; serve accepts 4.5 MiB
MIN_BYTES = 16 << 20  # of the rest of an update, for which a second connection pays off
MAX_SITES = 32  # in a round, because the broker holds a whole batch of each on its heap
QUICK = 2.0  # seconds per batch, above which records travel alone again
PATIENCE = 10.0  # seconds without an acknowledgement, after which the batches are given up
SETTINGS = {
    "batch.num.messages": RECORDS, "batch.size": MAX_BYTES, "message.max.bytes": MAX_BYTES, "linger.ms": 50,
    # An idempotent producer would not pipeline batches, because it counts their records as requests.
    "enable.idempotence": False, "max.in.flight.requests.per.connection": 2, "retries": 0}


class Batches:
    """Only a shortcut for fast links: after any failure, the caller sends the same records singly.

    The job counts a record once, even if the broker had stored it before the failure. A cluster with
    Kafka's default size limit refuses the first batch, and thus gets single records.
    """

    def __init__(self, cluster: Cluster, pace: UploadPace) -> None:
        self._cluster, self._pace = cluster, pace
        self._producer: Producer | None = None
        self._unanswered = 0
        self._heard = 0.0  # when the last answer came, or the wait for one began
        self._is_fast = self._is_connected = False
        self._failure: object = None
        self._paused_until = -math.inf

    @property
    def are_in_use(self) -> bool:
        """Whether records should wait for room here, instead of travelling alone."""
        return self._is_connected and self._is_fast

    @property
    def are_under_way(self) -> bool:
        """Whether an answer is outstanding."""
        return self._unanswered > 0

    def begin(self) -> None:
        """Prepares for another update. A firewall may have forgotten an idle connection."""
        if self._unanswered or self._failure or time.monotonic() > self._heard + IDLE_SECONDS:
            self.close()

    def has_room(self, remaining: int) -> bool:
        """Whether to take the next record, given the bytes that the broker still lacks."""
        if self.are_in_use:
            return self._unanswered < 2 * RECORDS
        # The first record waits for the login, while the others continue to travel alone.
        return (not self._unanswered and remaining >= MIN_BYTES and self._pace.rate >= SLOW
                and time.monotonic() >= self._paused_until)

    def produce(self, topic: str, value: bytes, key: bytes, headers: Any, on_delivery: OnDelivery) -> None:
        """Hands a record over. `on_delivery` is called only if the broker has it."""
        def delivered(error: Any, message: Any) -> None:
            if error:
                self._failure = error
                return
            now = time.monotonic()
            self._is_fast &= now < max(self._heard, self._pace.throttled_until) + QUICK
            self._unanswered, self._heard, self._is_connected = self._unanswered - 1, now, True
            on_delivery(None, message)

        if self._producer is None:
            self._producer = self._cluster.producer(**SETTINGS, throttle_cb=self._pace.throttled)
        if not self._unanswered:
            self._heard, self._is_fast = time.monotonic(), True
        self._unanswered += 1
        self._call(lambda own: own.produce(topic, value, key, headers=headers, on_delivery=delivered))

    def poll(self, seconds: float = 0, is_last: bool = False) -> None:
        """Takes answers. is_last: Whether no further record will fill the open batch."""
        self._call(lambda producer: producer.flush(seconds) if is_last else producer.poll(seconds))

    def _call(self, action: Callable[[Producer], object]) -> None:
        try:
            if self._producer is not None:
                action(self._producer)
        except KafkaException as problem:  # the usual producer reports a lasting one
            self._failure = problem

    def give_up_if_failed(self) -> bool:
        """Returns whether the unanswered records have to be sent singly."""
        if self._unanswered and time.monotonic() > max(self._heard, self._pace.throttled_until) + PATIENCE:
            self._failure = self._failure or "no answer"
        if not self._failure:
            return False
        logging.getLogger("anabranch.kafka").info("Sending records singly: %s", self._failure)
        self._paused_until = time.monotonic() + SLOW_SECONDS
        self.close()
        return True

    def close(self) -> None:
        """Gives up the connection and what is under way."""
        producer, self._producer = self._producer, None
        if producer is not None:
            with contextlib.suppress(KafkaException):
                producer.purge()
                producer.flush(1)  # frees the records, whose callbacks would keep this object alive
        self._unanswered, self._is_connected, self._failure = 0, False, None
