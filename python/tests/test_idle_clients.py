# SPDX-License-Identifier: Apache-2.0
"""While its broker is down, a Kafka client that nobody polls queues about 40 events a second."""

import socket

import pytest
from confluent_kafka import Consumer, KafkaException

from anabranch import Invitation
from anabranch._transport import cluster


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
