# SPDX-License-Identifier: Apache-2.0
"""While its broker is down, a Kafka client that nobody polls queues about 40 events a second."""

import socket
from unittest import mock

import pytest
from confluent_kafka import Consumer, KafkaException
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from site_service import until

from anabranch import Invitation
from anabranch._runs import channel
from anabranch._transport import cluster

LIST = channel.Request("GET", "/runs/index")


@pytest.fixture
def stopped_broker():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


@pytest.mark.parametrize("follows", [False, True])
def test_a_reader_serves_its_events_before_it_closes(monkeypatch, stopped_broker, follows):
    """librdkafka's close takes a time that grows with the square of their number."""
    served = []

    class Recording(Consumer):
        def close(self):
            served.append(brokers.failed_at > 0)
            super().close()

    monkeypatch.setattr(cluster, "Consumer", Recording)
    brokers = cluster.Cluster(Invitation("f", [stopped_broker]))
    reader = brokers.reader("f.plans", follows=follows)
    with pytest.raises(KafkaException):  # the failed connection is now a queued event
        reader._consumer.list_topics("f.plans", 1)
    assert brokers.failed_at < 0
    reader.close()
    assert served == [True]
    reader.close()


@pytest.fixture
def connections(monkeypatch):
    made = []

    def connect(invitation, signer):
        made.append(mock.Mock())
        made[-1].exchange.side_effect = lambda *_: (channel.Part(0, n, 200, {}, b"x") for n in range(2))
        return made[-1]

    monkeypatch.setattr(channel, "_Connection", connect)
    return made


@pytest.fixture
def researcher(stopped_broker):
    key = Ed25519PrivateKey.generate().private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    opened = channel.Channel(Invitation("f", [stopped_broker], "alice", key=key.decode()))
    yield opened
    opened.close()


def test_an_idle_researcher_disconnects_and_connects_again(monkeypatch, connections, researcher):
    researcher.call([LIST])
    monkeypatch.setattr(channel, "IDLE_SECONDS", 0)
    researcher.call([LIST])
    assert len(connections) == 1
    until(lambda: connections[0].close.called)
    assert researcher.call([LIST]) == [b"xx"]
    assert len(connections) == 2


def test_a_request_keeps_its_connection_past_the_idle_limit(connections, researcher):
    researcher.call([LIST])
    expiry = researcher._expiry
    parts = researcher.parts([LIST])
    next(parts)
    expiry.function()  # as if the timer had fired just before the request cancelled it
    assert len(list(parts)) == 1
    assert len(connections) == 1 and not connections[0].close.called
    assert expiry.finished.is_set()
