# SPDX-License-Identifier: Apache-2.0
"""A standing site's connection: it reads its inbox topic and writes its outbox topic."""

from __future__ import annotations

import contextlib
import hashlib
import math
import time

from confluent_kafka import KafkaError, KafkaException

from anabranch._base import documents
from anabranch._daemon.offers import Offer
from anabranch._site.sent_log import SentLog
from anabranch._transport.cluster import SECONDS, Cluster, Reader
from anabranch.errors import AnabranchError, Away
from anabranch.invitation import Invitation

HEARTBEAT_SECONDS = 20
LOOK_SECONDS = 2


class Mailbox:
    """Its methods raise Away during an outage, and AnabranchError if the server refuses the site."""

    def __init__(self, invitation: Invitation, log: SentLog) -> None:
        self._log = log
        self._invitation, self._cluster = invitation, Cluster(invitation)
        name = hashlib.sha256(invitation.client.encode()).hexdigest()[:24]
        self._inbox = f"{invitation.federation}-runs.inbox-{name}"
        self._outbox = f"{invitation.federation}-runs.outbox-{name}"
        # A repeated report does no harm, and an idempotent producer would not outlive a restored broker.
        self._producer = self._cluster.producer(**{"enable.idempotence": False})
        self._reader: Reader | None = None
        self._has_logged_in = False
        self._sent, self._sent_at = b"", -math.inf

    def poll(self, seconds: float) -> documents.Document | None:
        """Returns the inbox if it has changed."""
        try:
            if not self._reader and not self._open():
                time.sleep(LOOK_SECONDS)
            records = self._reader.poll(seconds) if self._reader else []
        except (Away, AnabranchError) as problem:
            self.close()
            self._has_logged_in = False
            self._cluster.require_access()
            raise Away(str(problem)) from None  # a starting broker may not know its topics yet
        return documents.decode("the server's list of runs", records[-1].value or b"") if records else None

    def _open(self) -> bool:
        """The server creates the topics with the site's first run. Asking for them earlier is refused."""
        known = f"{self._invitation.federation}.plans"
        if not self._has_logged_in:
            # Unlike a listing, this reports a refused or revoked login.
            with self._cluster.reader(known) as plans, contextlib.suppress(AnabranchError):
                plans.partitions()
            self._cluster.require_access()
            self._cluster.confirm_topics()
        with self._cluster.explained():
            visible = self._producer.list_topics(timeout=SECONDS).topics
        self._has_logged_in = known in visible
        if self._inbox in visible and self._outbox in visible:
            self._reader = self._cluster.reader(self._inbox, follows=True, parks=True)
            self._reader.begin_at({0: max(0, self._reader.end(0) - 1)})
        return self._reader is not None

    def report(self, fields: documents.Document) -> None:
        """Sends the report if it has changed, and repeats it as a heartbeat while the site has runs."""
        self._producer.poll(0)
        value = documents.encode(fields)
        is_due = fields["runs"] and time.monotonic() > self._sent_at + HEARTBEAT_SECONDS
        if self._reader and not len(self._producer) and (value != self._sent or is_due):
            self._log("status", **fields if value != self._sent else {"repeated": True})
            with contextlib.suppress(KafkaException):  # `poll` reports what is wrong
                self._producer.produce(self._outbox, value, b"state", on_delivery=self._delivered)
                self._sent, self._sent_at = value, time.monotonic()

    def _delivered(self, error: KafkaError | None, message: object) -> None:
        if error:
            self._sent = b""

    def download(self, offer: Offer, sha256: str) -> bytes:
        """Returns a run's archive or its input, whichever should have this hash. The caller checks that."""
        topic = f"{offer.federation(self._invitation.federation)}.app"
        try:
            # A Cluster remembers a refusal, and this one may only mean that the run has been deleted.
            with Cluster(self._invitation).reader(topic) as reader:
                reader.begin()
                for record in reader.there():
                    if (record.key == b"input") == (sha256 == offer.input):
                        return record.value or b""
        except AnabranchError as problem:
            raise Away(str(problem)) from None
        raise Away(f"{topic} is incomplete")

    def close(self) -> None:
        if self._reader:
            self._reader.close()
        self._reader = None
