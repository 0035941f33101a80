# SPDX-License-Identifier: Apache-2.0
"""What a client writes: check-ins and updates, under the key of its id, signed where it has a key."""
from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Producer

from anabranch._base.memory.context import has_budget
from anabranch._protocol.transport.cluster import (
    MAX_UNACKNOWLEDGED, PIPELINED as PIPELINED, Cluster, is_refusal)
from anabranch.errors import AnabranchError, Away
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.transport.local_login import requires_signatures
from anabranch._protocol.transport.renewal import replacement_settings
from anabranch._protocol.wire.records import Fields, Records
from anabranch._protocol.wire.signature import HEADER, Signer
from anabranch._training.client.batches import MAX_SITES, Batches
from anabranch._training.client.state import State
from anabranch._protocol.transport.transfer import Observer
from anabranch._protocol.transport.upload_pace import UploadPace
from anabranch._protocol.transport.watchdog import Watchdog
from anabranch._protocol.privacy import _stored_masks

UNDER_WAY = MAX_UNACKNOWLEDGED  # records of up to 900 kB that the producer has at a time
PATIENCE = 20.0  # seconds without an acknowledgement after which a failed connection is reported
QUICK = 2.0  # seconds per record below which the producer is given several at a time
STALLED = 60.0  # seconds without an acknowledgement after which a connection is first replaced


class Sent:
    """A record on its way."""

    def __init__(self, is_batched: bool = False) -> None:
        self.is_batched, self.handed_at = is_batched, time.monotonic()
        self.answered = False
        self.error: Any = None

    def __call__(self, error: Any, message: Any) -> None:
        """The cluster has answered."""
        self.error, self.answered = error, True  # in this order, because another thread may read them


class Uplink:
    """Writes for one client. What is acknowledged is not sent again, and the broker drops repetitions."""

    def __init__(self, invitation: Invitation, cluster: Cluster, records: Records) -> None:
        if not invitation.key and requires_signatures(invitation):
            raise AnabranchError(f"the invitation of {invitation.client} has no signing key, which serve "
                                 "requires since it was started with --address: ask the operator for a "
                                 "new invitation, or pass your own key with Invitation.read(FILE, key=KEY)")
        self._cluster, self._records, self._pace = cluster, records, UploadPace()
        self._producer = cluster.producer(**PIPELINED, throttle_cb=self._pace.throttled)
        self._batches = Batches(cluster, self._pace)
        self._federation, self._key = invitation.federation, invitation.client.encode()
        self.signer = Signer(invitation.key) if invitation.key else None
        self._checking_in: Sent | None = None
        self._sending: str | None = None  # file of the update whose records these are
        self._under_way: dict[int, Sent] = {}  # by part
        self._reporting: Sent | None = None
        self._streaming: tuple[bytes, Sent] | None = None
        self._unanswered: list[Sent] = []
        self._heard = 0.0  # when the last answer came, or the wait for one began
        self._part_at = 0.0  # when the last part was acknowledged
        self._window = 1  # parts; on a slow link more would only delay check-ins and the next round
        self._stalled = STALLED
        self._replaced = 0  # producers in a row whose connections have kept failing
        self._lock = threading.RLock()  # for what may run beside `keep_alive`
        self.observer = Observer()  # of uploads
        self._log: Callable[..., None] = lambda record, **fields: None
        self._watchdog = Watchdog(self._serve_events)
        self._is_simulated = not isinstance(self._producer, Producer)
        if not self._is_simulated:  # simulated sites share a producer, which has its own thread
            self._watchdog.start()

    def _serve_events(self) -> None:
        """If this swallows a fatal error, the next record meets it again."""
        self._batches.poll()
        self._producer.poll(0)

    def _logged(self, schema: str, fields: Fields) -> bytes:
        self._log("skip" if schema == "ClientSkip" else "check-in", **fields)
        return self._records.encode(schema, fields)

    def _hand_over(self, topic: str, value: bytes, in_batch: bool = False) -> Sent:
        topic, sent = f"{self._federation}.{topic}", Sent(in_batch)
        headers: Any = [(HEADER, self.signer.sign(topic, self._key, value))] if self.signer else None
        if in_batch:
            self._batches.produce(topic, value, self._key, headers, sent)
            return sent
        self._poll(0)
        if not self._unanswered:
            self._heard = time.monotonic()
        with self._explaining_refusals():
            self._producer.produce(topic, value, self._key, headers=headers, on_delivery=sent)
        self._unanswered.append(sent)
        return sent

    @contextlib.contextmanager
    def _explaining_refusals(self) -> Iterator[None]:
        """A login that may write to no topic is a fatal error, which any call of the producer can raise."""
        try:
            yield
        except KafkaException as problem:
            if is_refusal(problem.args[0]):
                raise self._cluster.problem(problem.args[0]) from None
            if problem.args[0].fatal() or problem.args[0].code() == KafkaError._FATAL:
                # A broker that was restored from a backup rejects this producer's sequence numbers.
                self.reconnect()
                raise self._cluster.away(f"the brokers have lost records ({problem.args[0].str()})") from None
            raise

    def _poll(self, seconds: float) -> None:
        self._watchdog.reset()
        with self._explaining_refusals():
            self._producer.poll(seconds)
        if any(sent.answered for sent in self._unanswered):
            self._unanswered = [sent for sent in self._unanswered if not sent.answered]
            self._heard, self._replaced = time.monotonic(), 0

    def _require_progress(self) -> None:
        """Raises Away if the connection has failed or is dead.

        The system buffers what is sent, so a dead connection looks like a slow one until a record is
        acknowledged. The time allowed for that therefore doubles whenever it runs out.
        """
        silent = time.monotonic() - self._heard
        # While connections keep failing, the producer knows of it and usually reconnects by itself.
        if silent > self._stalled and time.monotonic() > self._cluster.failed_at + STALLED:
            self._stalled *= 2
            self.reconnect()
            raise self._cluster.away()
        if silent > self._stalled * (1 + self._replaced):
            self._replaced += 1
            self.reconnect()
            raise self._cluster.away()
        if silent > PATIENCE and self._cluster.failed_at > self._heard:
            raise self._cluster.away()

    def reconnect(self) -> None:
        """Gives up what is under way, and continues with a new producer."""
        with contextlib.suppress(KafkaException):  # it repeats a fatal error
            self._producer.purge()
        self._batches.close()
        self._producer = self._cluster.producer(
            **PIPELINED, **replacement_settings(self._replaced), throttle_cb=self._pace.throttled)
        self._under_way, self._unanswered, self._checking_in, self._reporting = {}, [], None, None
        self._window, self._streaming = 1, None

    def check_in(self, check_in: Fields) -> None:
        """Returns when the cluster has the check-in. After Away, calling again waits on."""
        with self._lock:
            if self._checking_in is None:
                self._checking_in = self._hand_over("clients", self._logged("ClientCheckIn", check_in))
            while not self._checking_in.answered:
                self._poll(0.1)
                self._cluster.require_access()
                self._require_progress()
            error, self._checking_in = self._checking_in.error, None
            if error:
                raise self._cluster.problem(error, f"{self._federation}.clients")

    def report(self, check_in: Fields) -> None:
        """Sends a check-in without waiting for it, unless the previous one is still under way."""
        with self._lock:
            self._poll(0)
            if self._reporting is None or self._reporting.answered:
                self._reporting = self._hand_over("clients", self._logged("ClientCheckIn", check_in))

    def keep_alive(self, check_in: Fields) -> None:
        """Like `report`, but replaces a dead connection. Another thread may call it during training."""
        with self._lock:
            with contextlib.suppress(Away):
                self._poll(0)
                if self._unanswered:
                    self._require_progress()
            self.report(check_in)

    def skip(self, skip: Fields) -> None:
        """Tells the job that a plan is skipped. On a slow link the producer keeps trying in the background."""
        with self._lock:
            try:
                self._await(self._hand_over("updates", self._logged("ClientSkip", skip)), 1)
            except Away:
                pass

    def leave(self, check_in: Fields) -> None:
        """Says good-bye, if that can be done in a moment."""
        try:
            self._await(self._hand_over("clients", self._logged("ClientCheckIn", check_in)), 2)
        except Away:
            pass

    def _await(self, sent: Sent, patience: float) -> None:
        end = time.monotonic() + patience
        while not sent.answered:
            self._poll(0.1)
            self._cluster.require_access()
            if time.monotonic() > end:
                raise self._cluster.away()

    def stream(self, record: bytes) -> None:
        """Sends an update of one record without waiting. Call it again until it has had its effect."""
        with self._lock:
            if not self._streaming or self._streaming[0] is not record:
                self._streaming = record, self._hand_over("updates", record)
            sent = self._streaming[1]
            self._poll(0)
            self._cluster.require_access()
            if sent.error:
                self._streaming = None
                raise self._cluster.problem(sent.error, f"{self._federation}.updates")
            if not sent.answered:
                self._require_progress()

    def deliver(self, state: State) -> bool:
        """Sends what the cluster has not of the pending update; returns within a second.

        Returns whether it has all now.
        """
        assert state.pending
        if self._sending != state.pending.file:
            self._sending, self._under_way = state.pending.file, {}
            self._part_at = self._heard = time.monotonic()
            self._pace.begin()
            self._batches.begin()
        end = time.monotonic() + 1
        missing = {part: state.pending.lengths[part] for part in state.missing()}
        while missing:
            self._send_more(state, state.pending.plan_id, missing)
            self._await_answers(is_last=len(self._under_way) == len(missing))
            self._take_answers(state, missing)
            if missing and time.monotonic() > end:
                self._require_progress()
                return False
        self.observer.paced(self._pace)
        return True

    def _send_more(self, state: State, plan_id: int, missing: dict[int, int]) -> None:
        has_memory = not has_budget.get()  # a budget has no room for two batches
        may_batch = has_memory and not self._is_simulated and 0 < self.observer.cohort_size <= MAX_SITES
        remaining = sum(missing.values())
        for part in missing:
            if part not in self._under_way:
                in_batch = may_batch and self._batches.has_room(remaining)
                if not in_batch and (may_batch and self._batches.are_in_use or not self._has_room()):
                    return
                self._log("update part", planId=plan_id, part=part, bytes=missing[part])
                self._under_way[part] = self._hand_over("updates", self._sealed(state, part), in_batch)

    def _await_answers(self, is_last: bool) -> None:
        for_batches = self._batches.are_under_way and not self._singles()
        self._poll(0 if for_batches else 0.1)
        self._batches.poll(0.1 if for_batches else 0, is_last)
        if self._batches.give_up_if_failed():
            self._under_way = {part: sent for part, sent in self._under_way.items()
                               if sent.answered or not sent.is_batched}

    def _singles(self) -> int:
        return sum(not sent.is_batched for sent in self._under_way.values())

    def _sealed(self, state: State, part: int) -> bytes:
        record, masks = state.record(part), state.pending.masks if state.pending else None
        return _stored_masks.sealed(record, masks, self._federation, self._records) if masks else record

    def _has_room(self) -> bool:
        """The producer may still hold the records of an earlier update."""
        return self._singles() < self._window and len(self._unanswered) < UNDER_WAY

    def _take_answers(self, state: State, missing: dict[int, int]) -> None:
        self._cluster.require_access()
        for part, sent in list(self._under_way.items()):
            if sent.answered:
                del self._under_way[part]
                if sent.error:
                    raise self._cluster.problem(sent.error, f"{self._federation}.updates")
                state.acknowledge(part)
                self._heard = time.monotonic()
                self._pace.acknowledged(sent.handed_at, missing.get(part, 0))
                self._adapt()
                self.observer.advanced(missing.pop(part, 0), sum(missing.values()))

    def _adapt(self) -> None:
        """Fits the window and the stall timeout to the time that the last part took."""
        now = time.monotonic()
        took, self._part_at = now - self._part_at, now
        self._window = min(2 * self._window, UNDER_WAY) if took < QUICK else 1
        # Parts differ in size, so one quick part lowers the timeout only a little.
        self._stalled = max(STALLED, min(4 * took, 2 * self._stalled), 0.9 * self._stalled)

    def close(self) -> None:
        """Gives up what is under way."""
        self._watchdog.stop()
        self._batches.close()
        with contextlib.suppress(KafkaException):  # it would hide the error that ended the site
            self._producer.purge()
            self._producer.flush(1)
