# SPDX-License-Identifier: Apache-2.0
"""A site finds the copy of a kept version while the broker still has the files of deleted records."""

from types import SimpleNamespace
from unittest import mock

import pytest
from confluent_kafka import OFFSET_BEGINNING, OFFSET_END, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from test_simulate import built

from anabranch import Invitation
from anabranch._protocol.transport.cluster import Cluster
from anabranch._protocol.transport.topics import Topics
from anabranch._simulation.server.jvm import Jvm


@pytest.mark.parametrize("requests", range(5))
def test_a_copy_is_found_whenever_the_broker_removes_the_file_before_it(monkeypatch, requests):
    """The copy has the offset 1. Until the file is removed, no search by time finds anything."""
    def offsets_for_times(places, timeout):
        found = 1 if consumer.offsets_for_times.call_count > requests else -1
        return [SimpleNamespace(partition=0, offset=2 if place.offset == OFFSET_END else found, error=None)
                for place in places]

    consumer = mock.Mock(offsets_for_times=mock.Mock(side_effect=offsets_for_times), poll=lambda _: None)
    consumer.list_topics().topics = {"kept.model": SimpleNamespace(error=None, partitions=[0])}
    monkeypatch.setattr("anabranch._protocol.transport.cluster.Consumer", lambda *_, **__: consumer)

    Cluster(Invitation("kept", ["localhost:9092"])).reader("kept.model").begin_with_copies(2000)

    (place,), = consumer.assign.call_args.args
    assert place.offset in (1, OFFSET_BEGINNING)


@pytest.mark.full
def test_a_copy_is_found_behind_deleted_records_of_a_later_time():
    if missing := built():
        pytest.skip(missing)
    with Jvm({"federation": "f", "auth": "open"}, reuse=True) as jvm:
        admin, producer = (kind({"bootstrap.servers": jvm.brokers}) for kind in (AdminClient, Producer))
        one_record_per_file = {"segment.bytes": str(2**20), "retention.ms": "-1"}
        admin.create_topics([NewTopic("kept.model", 2, config=one_record_per_file)])["kept.model"].result()
        for partition, key, time in (0, b"deleted", 3000), (0, b"copy", 2000), (1, b"older", 1000):
            producer.produce("kept.model", bytes(700_000), key, partition, timestamp=time)
            producer.flush()
        for deletion in admin.delete_records([TopicPartition("kept.model", 0, 1)]).values():
            deletion.result()

        records = Topics(Invitation("kept", [jvm.brokers])).read("model", since=2000)

        assert [record.key for record in records] == [b"copy"]
