# SPDX-License-Identifier: Apache-2.0
"""Uploads over a simulated link, whose clock advances only while a producer is polled."""
import contextlib
import time
import types

import numpy as np
import pytest
from confluent_kafka import KafkaError
from streamed_site import announcement_of, manifest_of

from anabranch import Invitation
from anabranch._base.memory.context import has_budget
from anabranch._protocol.codec import _lossless
from anabranch._protocol.codec.values import F32
from anabranch._protocol.transport.transfer import Transfers
from anabranch._training.client import slow_link, uplink

MBIT, RECORD, LOST = 1e6 / 8, 524_400, "lost"
PLAN = announcement_of(manifest_of(1), extra={"anabranch.lossless": "auto"})["plan"]


class Link:
    """A cluster. It carries the requests of all producers in turn.

    answer: given a request's parts, returns an error, LOST or None
    wait: given them, returns the seconds for which the broker is busy
    """

    failed_at = -1e9

    def __init__(self, monkeypatch, mbit):
        self.rate, self.now, self.free_at, self.requests, self.stored = mbit * MBIT, 1000.0, 0.0, [], []
        self.answer, self.wait, self.is_quota = lambda parts: None, lambda parts: 0, False
        self.producers, self.lines = [], []
        monkeypatch.setattr(time, "monotonic", lambda: self.now)
        monkeypatch.setattr(uplink, "Producer", FakeProducer)
        self.uplink = uplink.Uplink(Invitation("f", ["brokers:1"], "anna"), self, None)
        self.transfers = self.uplink.observer = Transfers(print, self.lines.append)

    def producer(self, **settings):
        self.producers.append(FakeProducer(self, settings))
        return self.producers[-1]

    def require_access(self):
        pass

    def upload(self, parts=100, sites=32):
        """Returns the number of records in each request."""
        self.requests, self.stored, missing = [], [], set(range(parts))
        pending = types.SimpleNamespace(file=str(self.now), plan_id=1, lengths=[RECORD] * parts, masks=None)
        state = types.SimpleNamespace(pending=pending, missing=lambda: sorted(missing),
                                      record=lambda part: part, acknowledge=missing.remove)
        self.transfers.follow({**PLAN, "planId": self.now, "durationMillis": 10**9, "cohort": ["s"] * sites})
        self.transfers.uploading()
        while not self.uplink.deliver(state):
            pass
        self.transfers.uploaded()
        assert not missing and set(self.stored) == set(range(parts))
        return self.requests


class FakeProducer:
    def __init__(self, link, settings):
        self.link, self.settings, self.queued, self.answers = link, settings, [], []

    def produce(self, topic, value, key, headers, on_delivery):
        self.queued.append((value, on_delivery))

    def send(self):
        link, size = self.link, self.settings.get("batch.num.messages", 1)
        while self.queued:
            batch, self.queued = self.queued[:size], self.queued[size:]
            parts = [part for part, _ in batch]
            link.requests.append(len(parts))
            link.free_at = max(link.now, link.free_at) + len(parts) * RECORD / link.rate + link.wait(parts)
            if (error := link.answer(parts)) is not LOST:
                self.answers.append((link.free_at, batch, error, link.wait(parts)))

    def poll(self, seconds):
        link = self.link
        for producer in link.producers if seconds else ():
            producer.send()
        due = min((each[0] for producer in link.producers for each in producer.answers), default=1e99)
        link.now = max(link.now, min(link.now + seconds, due))
        while self.answers and self.answers[0][0] <= link.now:
            _, batch, error, waited = self.answers.pop(0)
            if link.is_quota:
                self.settings["throttle_cb"](types.SimpleNamespace(throttle_time=waited))
            for part, on_delivery in batch:
                link.stored += [] if error else [part]
                on_delivery(error, None)

    flush = poll

    def purge(self):
        self.queued, self.answers = [], []


@pytest.fixture
def connect(monkeypatch):
    with contextlib.ExitStack() as stack:
        def link(mbit):
            made = Link(monkeypatch, mbit)
            stack.callback(made.uplink.close)
            return made

        yield link


@pytest.mark.parametrize("mbit", [100, 10_000])
def test_a_fast_link_gets_batches_over_one_further_connection(connect, mbit):
    link = connect(mbit)
    assert len(link.upload(168)) < 42
    assert link.upload(168) == [8] * 21
    assert len(link.stored) == 168 and len(link.producers) == 2


@pytest.mark.parametrize(("mbit", "parts", "budget"), [
    (0.5, 40, False), (10, 100, False), (49, 100, False), (10_000, 30, False), (10_000, 100, True)])
def test_slow_links_small_updates_and_sites_with_a_budget_send_records_singly(connect, mbit, parts, budget):
    link = connect(mbit)
    with has_budget.set(budget):
        assert link.upload(parts) == [1] * parts
    assert len(link.producers) == 1


@pytest.mark.parametrize("error", [
    KafkaError(KafkaError.MSG_SIZE_TOO_LARGE), KafkaError(KafkaError._TRANSPORT), LOST], ids=str)
def test_after_a_failed_batch_all_records_arrive_singly_until_ten_minutes_have_passed(connect, error):
    link = connect(1000)
    link.answer = lambda parts: error if len(parts) > 1 else None
    assert 0 < sum(count > 1 for count in link.upload()) <= 2
    link.answer = lambda parts: None
    assert max(link.upload()) == 1
    link.now += 600
    assert max(link.upload()) == 8


@pytest.mark.parametrize("sites", [33, 0])  # a plan that draws its sites lists none
def test_a_large_cohort_sends_records_singly(connect, sites):
    link = connect(1000)
    link.upload()
    assert link.upload(sites=sites) == [1] * 100


def test_a_link_that_slows_down_returns_to_single_records(connect):
    link = connect(1000)
    link.upload()
    link.rate = 8 * MBIT
    assert link.upload() == [8, 8] + [1] * 84
    assert len(link.stored) == 100


@pytest.mark.parametrize(("mbit", "is_quota", "compresses"), [
    (1000, False, False), (10, False, True), (1000, True, True)])
def test_a_busy_broker_is_no_slow_link_but_a_quota_is(connect, mbit, is_quota, compresses):
    link = connect(mbit)
    link.wait, link.is_quota = lambda parts: 0.5 * len(parts) * (parts[0] > 6), is_quota
    link.upload(30)
    with link.transfers.downloading({}):
        for _ in range(5):
            link.now += 1
            link.transfers.advanced(RECORD, 0)
    link.upload(30)

    assert slow_link.compresses(PLAN, link.transfers.rates) == compresses
    reported = slow_link.with_rates({}, PLAN, link.transfers.rates, link.transfers.throttled_seconds)
    assert ("anabranch.download-rate" in reported) == compresses
    assert reported.get("anabranch.throttled-seconds", 0) == pytest.approx(is_quota * 11.5, abs=0.5)
    assert [line for line in link.lines if "limit" in line] == is_quota * [
        "the server's upload limit for this site delayed an upload of 15.7 MB by 12s. "
        "Ask the operator for an invitation with a higher --max-upload"]


@pytest.mark.parametrize("mbit", [10, 70, 150, 1000])
def test_a_site_reports_the_rate_of_its_uploads_on_any_link(connect, mbit):
    link = connect(mbit)
    link.upload(30)

    reported = slow_link.with_rates({}, PLAN, link.transfers.rates)
    assert 0.6 * mbit * MBIT < reported["anabranch.upload-rate"] <= 1.01 * mbit * MBIT


@pytest.mark.parametrize(("by", "reports"), [("JOB", True), ("CLIENTS", False), ("TRAINING", False)])
def test_only_a_site_that_adds_noise_itself_withholds_its_rates(by, reports):
    plan = PLAN | {"training": PLAN["training"] | {"noise": {"by": by}}}

    assert bool(slow_link.with_rates({}, plan, {"download": 1e5})) == reports


@pytest.mark.parametrize(("mode", "mbit", "packed"), [
    ("auto", 2, range(24)), ("always", 45, range(24)), ("auto", 45, [0, 1, 7, 15, 23])])
def test_compression_stops_where_it_takes_longer_than_it_saves(monkeypatch, mode, mbit, packed):
    clock = iter(np.arange(100) * 0.03)
    monkeypatch.setattr(time, "thread_time", lambda: next(clock))
    values = np.random.default_rng(1).normal(0, 1e-3, 1 << 14).astype("<f4").tobytes()
    segment = {"valueCode": (F32, {}), "values": values, "count": 1 << 14}
    plan = announcement_of(manifest_of(1), extra={"anabranch.lossless": mode})["plan"]
    compress = slow_link.compressor(plan, {"upload": mbit * MBIT})

    assert [at for at in range(24) if _lossless.is_packed(compress(segment))] == list(packed)
