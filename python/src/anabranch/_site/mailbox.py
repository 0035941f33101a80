# SPDX-License-Identifier: Apache-2.0
"""A standing site's connection: it reads its inbox topic and writes its outbox topic."""

from __future__ import annotations

import contextlib
import hashlib
import math
import time

from confluent_kafka import KafkaError, KafkaException, Producer

from anabranch._base import documents
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.transport.cluster import SECONDS, Cluster, Follower
from anabranch._protocol.transport.renewal import replacement_settings
from anabranch._site.offers import Offer, offers_of, standing_in, suspended_in
from anabranch._site.status_log import StatusLog
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError, Away

HEARTBEAT_SECONDS = 20
CONTESTED_SECONDS = 4  # the heartbeat while the server waits to see which of the site's processes are alive
LOOK_SECONDS = 2
DELIVERY_SECONDS = 30  # for a report, after which the producer is replaced


class Mailbox:
    """Its methods raise Away during an outage, and AnabranchError if the server refuses the site."""

    def __init__(self, invitation: Invitation, log: SentLog) -> None:
        self._log, self._invitation = StatusLog(log), invitation
        name = hashlib.sha256(invitation.client.encode()).hexdigest()[:24]
        self._inbox = f"{invitation.federation}-runs.inbox-{name}"
        self._outbox = f"{invitation.federation}-runs.outbox-{name}"
        self._cluster = Cluster(invitation)
        self._reader: Follower | None = None
        self._outages = 0  # of the reader, when it has last looked for the newest record
        self._offset = 0  # of the newest inbox
        self._uids: list[str] = []  # of the runs in the last inbox
        self._has_logged_in = self._is_contested = False
        self._fields: documents.Document | None = None  # of the last report
        self._sent_at, self._catalog_sent_at, self._producers = -math.inf, -math.inf, 0
        self._producer = self._new_producer()

    def _new_producer(self) -> Producer:
        self._fields, self._producers = None, self._producers + 1
        # A repeated report does no harm, and an idempotent producer would not outlive a restored broker.
        return self._cluster.producer(
            **{"enable.idempotence": False}, **replacement_settings(self._producers - 1))

    def _replace_producer(self) -> None:
        with contextlib.suppress(KafkaException):
            self._producer.purge()
            self._producer.poll(0)
        self._producer = self._new_producer()

    def poll(self, seconds: float) -> documents.Document | None:
        """Returns the inbox if it has changed, and after each outage."""
        try:
            if not self._reader and not self._open():
                time.sleep(LOOK_SECONDS)
                return self._without_inbox()
            content = self._read(seconds)
        except (Away, AnabranchError) as problem:
            self._recover(isinstance(problem, AnabranchError))
            raise Away(str(problem)) from None  # a starting broker may not know its topics yet
        if content is None:
            return None
        inbox = documents.decode("the server's list of runs", content)
        self._uids = [offer.uid for offer in offers_of(inbox)] + suspended_in(inbox)
        census = standing_in(inbox).census
        self._is_contested = census is not None and len(census["heard"]) > 1
        return inbox

    def _read(self, seconds: float) -> bytes | None:
        assert self._reader
        records = self._reader.poll(seconds)
        if len(self._producer) and time.monotonic() > self._sent_at + DELIVERY_SECONDS:
            raise self._cluster.away()
        has_reconnected = self._outages < self._reader.renewal.outages and (records or self._reader.is_at_end)
        # A restored topic may be read from its beginning, and an old list would end the newer runs.
        if has_reconnected or records and records[0].offset < self._offset:
            self._replace_producer()
            self._begin(self._reader)
        elif records:
            self._offset = records[-1].offset
            return records[-1].value or b""
        return None

    def _recover(self, is_refusal: bool) -> None:
        """Prepares new clients. A restored server may deny a topic that it has not created yet."""
        was_open = self._reader is not None
        self.close()
        self._has_logged_in = False
        if was_open and is_refusal:  # the next login tells that from a revocation
            self._cluster = Cluster(self._invitation)
        self._cluster.require_access()
        self._replace_producer()

    def _without_inbox(self) -> documents.Document | None:
        """The backup is older than the site's first run, or the broker is starting. So all state is kept."""
        if not (self._has_logged_in and self._uids):
            return None
        uids, self._uids = self._uids, []
        return {"runs": [], "groups": {}, "suspended": uids}

    def _open(self) -> bool:
        """The server may create the topics only with the site's first run. Asking earlier is refused."""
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
            reader = self._cluster.reader(self._inbox, follows=True, parks=True)
            assert isinstance(reader, Follower)
            self._reader = reader
            self._begin(reader)
        return self._reader is not None

    def _begin(self, reader: Follower) -> None:
        self._outages, self._offset = reader.renewal.outages, max(0, reader.end(0) - 1)
        reader.begin_at({0: self._offset})

    def report(self, fields: documents.Document) -> None:
        """Sends the report if it has changed, and repeats it as a heartbeat."""
        self._producer.poll(0)
        interval = CONTESTED_SECONDS if self._is_contested else HEARTBEAT_SECONDS
        is_due = time.monotonic() > self._sent_at + interval
        if self._reader and not len(self._producer) and (fields != self._fields or is_due):
            value = documents.encode(self._abridged(self._log.permitted(fields)))
            with contextlib.suppress(KafkaException):  # `poll` reports what is wrong
                self._producer.produce(self._outbox, value, b"state", on_delivery=self._delivered)
                self._fields, self._sent_at = fields, time.monotonic()

    def _abridged(self, fields: documents.Document) -> documents.Document:
        """Between heartbeats, a report has only the id of an unchanged catalog."""
        catalog = fields.get("catalog")
        if (catalog and catalog == (self._fields or {}).get("catalog")
                and time.monotonic() < self._catalog_sent_at + HEARTBEAT_SECONDS):
            return {**fields, "catalog": {"id": catalog["id"]}}
        self._catalog_sent_at = time.monotonic() if catalog else -math.inf
        return fields

    def _delivered(self, error: KafkaError | None, message: object) -> None:
        if error:
            self._fields = None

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
