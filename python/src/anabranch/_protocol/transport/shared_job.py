# SPDX-License-Identifier: Apache-2.0
"""A site's connections to the jobs that questions share. See "Shared jobs" in docs/protocol.md."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import NamedTuple

from confluent_kafka import KafkaError, KafkaException

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.envelope import seal
from anabranch._protocol.transport.access import AccessDenied, TopicMissing
from anabranch._protocol.transport.cluster import Cluster
from anabranch._protocol.wire.signature import HEADER, Signer
from anabranch.errors import AnabranchError, Away

_kept: dict[str, Connection] = {}  # by the job's name


class Message(NamedTuple):
    head: Document
    body: bytes = b""


class Connection:
    """Receives what the job publishes from now on. Its methods raise Away if anything may have been lost."""

    def __init__(self, invitation: Invitation, job: str) -> None:
        assert invitation.key
        self._job, self._name, self._signer = job, str(invitation.client).encode(), Signer(invitation.key)
        self._cluster = Cluster(invitation)
        self._error: KafkaError | None = None
        # The job ignores a repeated record.
        self._producer = self._cluster.producer(**{"enable.idempotence": False})
        self._reader = self._cluster.reader(f"{job}.totals", follows=True, parks=True)
        try:
            with _as_outage():
                self._reader.begin_at({0: self._reader.end(0)})
        except BaseException:
            self.close()
            raise
        self._failed_at = self._cluster.failed_at

    def send(self, message: Message, job_key: str | None) -> None:
        """job_key: to which the record is sealed, if any"""
        topic, value = f"{self._job}.answers", documents.encode(message.head) + b"\n" + message.body
        if job_key:
            value = seal(bytes.fromhex(job_key), self._job, value)
        with _as_outage(), self._cluster.explained(topic):
            self._producer.produce(topic, value, self._name, partition=0, on_delivery=self._delivered,
                                   headers=[(HEADER, self._signer.sign(topic, self._name, value))])

    def _delivered(self, error: KafkaError | None, message: object) -> None:
        self._error = self._error or error

    def receive(self, seconds: float) -> list[Message]:
        """Waits this long for the first record. Those of other runs are among them."""
        with _as_outage():
            records = self._reader.poll(seconds, 1 << 20)
            self._producer.poll(0)
            if self._error:
                raise self._cluster.problem(self._error)
            if not records and self._cluster.failed_at > self._failed_at and not self.is_sending:
                raise self._cluster.away()  # a broker may have lost what it has acknowledged
        parts = [(record.value or b"").partition(b"\n") for record in records]
        return [Message(documents.decode("a record of the job", head), body) for head, _, body in parts]

    @property
    def is_sending(self) -> bool:
        return bool(len(self._producer))

    def close(self) -> None:
        with contextlib.suppress(KafkaException):
            self._producer.purge()
            self._producer.poll(0)
        self._reader.close()


@contextlib.contextmanager
def _as_outage() -> Iterator[None]:
    """A job that has ended has lost its topics and rights. The site's service notices a revoked login."""
    try:
        yield
    except AccessDenied, TopicMissing:
        raise Away("the question's job has ended, or is not ready yet") from None
    except AnabranchError as problem:
        raise Away(str(problem)) from None


@contextlib.contextmanager
def connection_to(invitation: Invitation, job: str) -> Iterator[Connection]:
    """The process keeps it for its next question, unless an error ends the block."""
    connection = _kept.pop(job, None) or Connection(invitation, job)
    try:
        yield connection
    except BaseException:
        connection.close()
        raise
    _kept[job] = connection


def serve_idle() -> None:
    """Call this regularly between questions. It drops other runs' sums, and failed connections."""
    for job, connection in list(_kept.items()):
        try:
            while connection.receive(0):
                pass
        except Away, AnabranchError:
            _kept.pop(job).close()


def close_idle() -> None:
    while _kept:
        _kept.popitem()[1].close()
