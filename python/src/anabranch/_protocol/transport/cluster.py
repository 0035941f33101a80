# SPDX-License-Identifier: Apache-2.0
"""A Kafka cluster as an invitation names it: committed records out of it, acknowledged ones into it."""
from __future__ import annotations

import contextlib
import json
import logging
import math
import threading
import time
from types import TracebackType
from typing import Any, Callable, Iterable, Iterator, Mapping, NamedTuple, TypeVar

from confluent_kafka import (
    OFFSET_BEGINNING, OFFSET_END, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition)

from anabranch._protocol.transport.access import (
    NOT_PERMITTED, AccessDenied, TopicMissing, callback_settings, is_rejected_login, is_token_outage,
    kafka_settings, refusal_message)
from anabranch._protocol.transport.local_login import requires_login
from anabranch._protocol.transport.renewal import Renewal, connection_error, replacement_settings
from anabranch._protocol.transport.token_source import callback_for
from anabranch._protocol.transport.tokens import tokens_of
from anabranch._protocol.transport.watchdog import Watchdog
from anabranch.errors import AnabranchError, Away
from anabranch._protocol.invitation import TOKEN_ENDPOINT, Invitation
from anabranch._protocol.proxy import Route

T = TypeVar("T")
KafkaClient = TypeVar("KafkaClient", Consumer, Producer)

LOG = logging.getLogger("anabranch.kafka")
LOG.addHandler(logging.NullHandler())

SECONDS = 10  # without a sign of the brokers, after which they count as away
MAX_REQUEST_SECONDS = 30  # for a login, or for a request without records
MAX_TRANSFER_SECONDS = 300  # for one fetch or one record; librdkafka allows no more
NO_ANSWER = {KafkaError._TRANSPORT, KafkaError._TIMED_OUT, KafkaError.REQUEST_TIMED_OUT,
             KafkaError._ALL_BROKERS_DOWN, KafkaError._TIMED_OUT_QUEUE}
ABOUT_TWO_SEGMENTS = (1 << 20) + (16 << 10)  # of a model; Kafka's mebibyte would cut the second off
BATCH_BYTES = 1 << 20  # of records that Reader.there takes from the consumer at a time
# A download prefetches little. With the default backoff, a full queue would pause it for a second.
SMALL_QUEUE = {"queued.max.messages.kbytes": 4096, "fetch.queue.backoff.ms": 5}
# Fetches one record batch at a time, however large it is, so that a cut connection costs one at most.
SMALL_FETCH = dict.fromkeys(("fetch.max.bytes", "max.partition.fetch.bytes", "message.max.bytes"), 128 << 10)
# Fetches one record batch, and pauses if it has not been taken by the time the next fetch could start.
ONE_BATCH = {**dict.fromkeys(SMALL_FETCH, 1000), "queued.min.messages": 1, "fetch.queue.backoff.ms": 100}
PARKED_SECONDS = 5  # for which a broker holds a follower's fetch; it answers at once when a record comes
QUIET_SECONDS = 1.5  # plus a request's time, without a byte, after which no response is on its way
# Giving a large fetch up discards what has arrived. This much lets it complete at 1.5 Mbit/s.
LARGE_FETCH_SECONDS = 25
SLOW_SECONDS = 600  # for which downloads keep to small fetches after a large one took too long
# Of one partition. An idempotent producer sends no more, and its thread spins while another one waits.
MAX_UNACKNOWLEDGED = 5
PIPELINED = {"max.in.flight.requests.per.connection": MAX_UNACKNOWLEDGED}
A_DAY = 86_400_000  # in ms, the most that may lie between two polls: training may take long
REFUSED = {KafkaError._AUTHENTICATION, KafkaError.SASL_AUTHENTICATION_FAILED,
           KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.CLUSTER_AUTHORIZATION_FAILED,
           KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}
# librdkafka reports a connection that fails during the login as an authentication error with these words.
LOGIN_INTERRUPTED = ("Local: Broker transport failure", "Local: Timed out", "Local: Broker handle destroyed",
                     "Local: SSL error", "Disconnected")
UNKNOWN = {KafkaError.UNKNOWN_TOPIC_OR_PART, KafkaError._UNKNOWN_TOPIC, KafkaError._UNKNOWN_PARTITION}
# During an election, or when librdkafka has dropped its brokers because their connections were closed.
NO_LEADER = {KafkaError._UNKNOWN_PARTITION, KafkaError.LEADER_NOT_AVAILABLE,
             KafkaError.NOT_LEADER_FOR_PARTITION, -137}  # _DESTROY_BROKER, which older releases lack
BROKER_START = 60  # seconds for which a restarted broker may not know its topics yet


class Record(NamedTuple):
    """A record as it lies on a topic."""

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    timestamp: int = 0
    headers: Mapping[str, Any] = {}


class SlowFetch(Away):
    """A large fetch is taking long. The next reader will make small ones."""


def is_refusal(error: KafkaError) -> bool:
    """Whether the brokers or their certificate were rejected for good, so that retrying is pointless."""
    if "certificate verify failed" in error.str():
        return True
    if is_token_outage(error):
        return False
    return error.code() in REFUSED and not any(words in error.str() for words in LOGIN_INTERRUPTED)


class Cluster:
    """How to reach the brokers, and what was heard of them."""

    def __init__(self, invitation: Invitation) -> None:
        self.brokers = ", ".join(invitation.brokers)
        callback = callback_for(invitation)
        self._tokens = None if callback is None else tokens_of(callback)
        login = callback_settings(invitation, self._tokens) if self._tokens else kafka_settings(invitation)
        self._route, self._invitation = Route(invitation), invitation
        self._is_plaintext = login.get("security.protocol", "PLAINTEXT") == "PLAINTEXT"
        self._settings: dict[str, Any] = {
            **login, "bootstrap.servers": ",".join(invitation.brokers),
            "client.id": invitation.client or "anabranch",
            # This includes TLS and the login, about seven round trips.
            "socket.connection.setup.timeout.ms": 1000 * MAX_REQUEST_SECONDS,
            "api.version.request.timeout.ms": 1000 * MAX_REQUEST_SECONDS, "reconnect.backoff.max.ms": 5000,
            "socket.keepalive.enable": True,
            "error_cb": self._heard, **self._route.settings}
        self._trouble = ""
        self._refusal: KafkaError | None = None
        self._has_topics = False
        self._unknown_since: float | None = None
        self.failed_at = -math.inf  # when a connection last failed, by time.monotonic
        self.request_seconds = 1.0  # a timeout that follows how long requests have taken
        self.slow_until = -math.inf

    def confirm_topics(self) -> None:
        """The federation's topics were just read, so a broker that lacks them is probably still starting."""
        self._has_topics, self._unknown_since = True, None

    @property
    def has_timed_out(self) -> bool:
        """Whether the latest failure was a timeout, as opposed to a refused or closed connection."""
        return "timed out" in self._trouble.lower()

    def _may_be_starting(self) -> bool:
        self._unknown_since = self._unknown_since or time.monotonic()
        return self._has_topics and time.monotonic() - self._unknown_since < BROKER_START

    def _is_refusal(self, error: KafkaError) -> bool:
        if self._tokens and is_rejected_login(error) and is_refusal(error):
            self._tokens.rejected()
            return not (self._has_topics or self._tokens.has_just_failed)
        # While the token endpoint is down, librdkafka keeps presenting the token that was once accepted.
        may_be_expired = self._has_topics and TOKEN_ENDPOINT in self._settings and is_rejected_login(error)
        return is_refusal(error) and not may_be_expired

    def _heard(self, error: KafkaError) -> None:
        self.failed_at = time.monotonic()
        if self._is_refusal(error):
            self._refusal = error
        elif error.code() != KafkaError._ALL_BROKERS_DOWN:
            self._trouble = error.str()

    def require_access(self) -> None:
        """AnabranchError if the brokers have refused to let this client in."""
        self._route.require_access()
        if self._refusal:
            kind = AccessDenied if self._refusal.code() in NOT_PERMITTED else AnabranchError
            raise kind(refusal_message(self._refusal, self.brokers, self._settings))

    def away(self, what: str = "") -> Exception:
        """What to raise where no answer has come."""
        self.require_access()
        if self._is_plaintext and requires_login(self._invitation):
            return AnabranchError(
                f"the server at {self.brokers} requires TLS and a login, but the invitation has none. If "
                "you have just started 'anabranch serve' yourself, start this program again. Otherwise ask "
                "the operator for a new invitation: 'anabranch invite NAME --force'")
        self._trouble = self._route.trouble or self._trouble
        if self._tokens and self._tokens.has_just_failed:
            self._trouble = "the token callback gives no valid token"
        return Away(what or f"no answer from {self.brokers}"
                    + (f" ({self._trouble})" if self._trouble else ""))

    @contextlib.contextmanager
    def explained(self, topic: str = "") -> Iterator[None]:
        """Turns what Kafka raises into Away or AnabranchError."""
        try:
            yield
        except KafkaException as problem:
            raise self.problem(problem.args[0], topic) from None

    def problem(self, error: KafkaError, topic: str = "") -> Exception:
        """An error of Kafka as Away or AnabranchError."""
        if self._is_refusal(error):
            self._refusal = error
            self.require_access()
        if error.code() in UNKNOWN and not self._may_be_starting():
            return TopicMissing(
                f"the cluster at {self.brokers} has no topic {topic or error.str()}: the federation is "
                "not set up there yet (anabranch topics create), or has another name")
        if error.code() not in NO_ANSWER or not self._trouble:
            self._trouble = error.str()
        return self.away()

    def reader(self, topic: str, follows: bool = False, download: Resumable | None = None,
               sparing: bool = False, parks: bool = False) -> Reader:
        """Returns a reader without a position; call `begin` or `begin_at`.

        Args:
            topic: The topic's full name.
            follows: Whether it waits for new records, instead of reading only the existing ones.
            download: Given for a read of many records, which may continue that of an earlier reader.
            sparing: Whether to avoid prefetching, at the cost of a pause after each record batch.
            parks: Whether a follower saves traffic by long fetches, which delay its other requests.
        """
        # A broker reports the end of a partition after so many ms without a new record.
        wait = 1000 * PARKED_SECONDS if parks else 500 if follows else 20
        settings = {**self._settings, "fetch.wait.max.ms": wait}
        if follows and not download:
            return Follower(self, topic, settings, reports_stalls=parks)
        small = download is None or time.monotonic() < self.slow_until
        fetch = ONE_BATCH if sparing else SMALL_FETCH if small else {}
        return Reader(self, topic, {**settings, "socket.timeout.ms": 1000 * MAX_TRANSFER_SECONDS},
                      # A follower has no statistics, since they would pile up while the site trains.
                      {**SMALL_QUEUE, **fetch, "statistics.interval.ms": 1000},
                      download)

    def producer(self, **more: Any) -> Producer:
        """One that loses and repeats nothing while it lives, and tries until it is flushed."""
        return _connected(Producer, {
            **self._settings, "acks": "all", "enable.idempotence": True, "message.timeout.ms": 0,
            "partitioner": "murmur2_random", "linger.ms": 0,
            # A batch is repeated as a whole after a cut, so large records travel alone.
            "batch.size": 1 << 19,
            # One record of 900 kB has to get through within the timeout, or begins anew for ever.
            "max.in.flight.requests.per.connection": 1, "socket.timeout.ms": 1000 * MAX_TRANSFER_SECONDS,
            **more})


def _connected(kind: type[KafkaClient], settings: dict[str, Any]) -> KafkaClient:
    client = kind(settings, logger=LOG)
    if "oauth_cb" in settings:
        client.poll(0)  # older releases of confluent-kafka ask for the first token only then
    return client


class Resumable(NamedTuple):
    """A read that outlives its readers.

    offsets: By partition, the offset after the last record that was handed out. Readers update it.
    receiving: Is called while the bytes of an incomplete fetch arrive.
    """

    offsets: dict[int, int]
    receiving: Callable[[], None]


class Activity:
    """Finds in a consumer's statistics when a leader last sent a byte, even of an incomplete response."""

    def __init__(self) -> None:
        self.received_at = -math.inf

    def __call__(self, statistics: str) -> None:
        for broker in json.loads(statistics)["brokers"].values():
            if broker["toppars"] and broker["rxidle"] >= 0:
                self.received_at = max(self.received_at, time.monotonic() - broker["rxidle"] / 1e6)


class Reader:
    """Committed records of a topic, in each partition in order. Not for several threads."""

    def __init__(self, cluster: Cluster, topic: str, settings: dict[str, Any],
                 queue: Mapping[str, int] | None = None, download: Resumable | None = None) -> None:
        self._cluster, self.topic = cluster, topic
        self._download = download
        self.can_fetch_less = "fetch.max.bytes" not in (queue or {})
        self._is_sparing = "queued.min.messages" in (queue or {})
        self._is_resumed = False
        self._partitions: int | None = None
        # The callback must not refer to this reader, or the consumer's buffers would wait for the collector.
        self._activity = Activity()
        self._settings = {
            **settings, "group.id": "none", "isolation.level": "read_committed",
            "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "allow.auto.create.topics": False, "enable.partition.eof": True,
            # The broker cuts a batch off at each partition's limit, and that batch is then fetched again.
            "max.partition.fetch.bytes": (4 if download else 1) * ABOUT_TWO_SEGMENTS,
            "fetch.max.bytes": 4 * ABOUT_TWO_SEGMENTS, "max.poll.interval.ms": A_DAY,
            "queued.max.messages.kbytes": 16_384, "stats_cb": self._activity, **(queue or {})}
        self._consumer = _connected(Consumer, self._settings)
        self._read: set[int] = set()  # partitions that are read to their end
        self._assigned: set[int] = set()

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, kind: type[BaseException] | None, value: BaseException | None,
                 trace: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        # An outage queues events. Closing is quadratic in their number, and polling is linear.
        with contextlib.suppress(KafkaException, RuntimeError):  # it may be closed already
            self._consumer.poll(0)
        self._consumer.close()

    def stop(self) -> None:
        """Gives up the position and what was prefetched, but stays connected."""
        self._read, self._assigned = set(), set()
        with contextlib.suppress(KafkaException):  # the next request reports it
            self._consumer.unassign()
            self._drain()

    def reuse(self, download: Resumable) -> None:
        """Prepares a stopped reader for another download, and tells the cluster of failures since then."""
        self._download = download
        self._drain()

    def _drain(self) -> None:
        while self._consumer.poll(0) is not None:
            pass

    def _ask(self, question: Callable[[float], T]) -> T:
        """Makes a request with the shortest timeout that works, because Ctrl-C cannot interrupt it."""
        cluster, began = self._cluster, time.monotonic()
        timeout, lacks_leader = cluster.request_seconds, False
        while True:
            asked = time.monotonic()
            try:
                if lacks_leader:  # librdkafka would answer from its cache again
                    self._consumer.list_topics(self.topic, timeout)
                answer = question(timeout)
            except KafkaException as problem:
                self._consumer.poll(0)  # serves the error callback; nothing is assigned yet
                cluster.require_access()
                if problem.args[0].code() in NO_LEADER:  # only `partitions` shows a missing topic
                    if time.monotonic() >= began + SECONDS:
                        raise cluster.away() from None
                    lacks_leader = True
                    time.sleep(0.1)
                    continue
                # The timeout of a request also ends the login for which it waits.
                failed = cluster.failed_at >= asked and not cluster.has_timed_out
                if problem.args[0].code() not in NO_ANSWER or (
                        (failed or timeout >= MAX_REQUEST_SECONDS) and time.monotonic() >= began + SECONDS):
                    raise cluster.problem(problem.args[0], self.topic) from None
                if not failed:  # the link may only be slow
                    timeout = cluster.request_seconds = min(2 * timeout, MAX_REQUEST_SECONDS)
            else:
                # A request that times out closes its connection, so the timeout falls only gradually.
                needed = min(2 * (time.monotonic() - began), MAX_REQUEST_SECONDS)
                cluster.request_seconds = max(1.0, needed, 0.9 * cluster.request_seconds)
                return answer

    def partitions(self) -> int:
        """Returns the number of the topic's partitions."""
        if self._partitions is None:
            found = self._ask(lambda timeout: self._consumer.list_topics(self.topic, timeout)).topics[self.topic]
            if found.error:
                raise self._cluster.problem(found.error, self.topic)
            self._partitions = len(found.partitions)
        return self._partitions

    def end(self, partition: int) -> int:
        """The offset behind the last committed record of a partition."""
        self.partitions()
        place = TopicPartition(self.topic, partition)
        return int(self._ask(lambda timeout: self._consumer.get_watermark_offsets(place, timeout))[1])

    def begin(self, since: int | None = None, partitions: Iterable[int] | None = None) -> None:
        """Begins with the first record of a time in ms since 1970, or with the oldest of all."""
        numbers = range(self.partitions()) if partitions is None else partitions
        if since is None:
            self.begin_at({number: OFFSET_BEGINNING for number in numbers})
            return
        # The end first, so that what comes in between is not passed over.
        ends = self._offsets_at(OFFSET_END, numbers)
        found = self._offsets_at(since, ends)
        self.begin_at({number: offset if offset >= 0 else ends[number] for number, offset in found.items()})

    def begin_with_copies(self, since: int) -> None:
        """Like `begin`, for a topic on which the copy of a record has the time of the original.

        Kafka searches only the first file that reaches the time. While the files of deleted records remain,
        it therefore finds no such copy, and nothing for the time 0 either.
        """
        ends = self._offsets_at(OFFSET_END, range(self.partitions()))
        found = self._offsets_at(since, ends)
        if unfound := [number for number, offset in found.items() if offset < 0]:
            oldest = self._offsets_at(0, unfound)
            # The broker may have removed those files between the two searches.
            if shortened := [number for number in unfound if oldest[number] > 0]:
                found |= self._offsets_at(since, shortened)
            found |= {number: ends[number] if oldest[number] >= 0 else OFFSET_BEGINNING
                      for number in unfound if found[number] < 0}
        self.begin_at(found)

    def begin_with_existing(self, since: int) -> None:
        """Like `begin` in one round trip, but leaves out the partitions that have no such record yet."""
        found = self._offsets_at(since, range(self.partitions()))
        self.begin_at({number: offset for number, offset in found.items() if offset >= 0})

    def _offsets_at(self, timestamp: int, partitions: Iterable[int]) -> dict[int, int]:
        """Asks for all partitions in one round trip."""
        places = [TopicPartition(self.topic, number, timestamp) for number in partitions]

        def offsets(timeout: float) -> dict[int, int]:
            found = self._consumer.offsets_for_times(places, timeout)
            for place in found:
                if place.error:
                    raise KafkaException(place.error)
            return {place.partition: place.offset for place in found}

        return self._ask(offsets)

    def begin_at(self, offsets: dict[int, int]) -> None:
        """Begins with an offset in each of these partitions."""
        self.partitions()  # who does not know the leaders yet waits for half a second
        self._is_resumed = bool(self._download and self._download.offsets)
        offsets = {**offsets, **(self._download.offsets if self._download else {})}
        self._read, self._assigned = set(), set(offsets)
        self._consumer.assign([TopicPartition(self.topic, *place) for place in offsets.items()])

    @property
    def is_at_end(self) -> bool:
        """Whether all that was there has been read."""
        return self._read == self._assigned

    def poll(self, seconds: float, max_bytes: float = math.inf) -> list[Record]:
        """What has come since the last call; waits so long for the first record, or for the end."""
        records: list[Record] = []
        message, size = self._consumer.poll(seconds), 0
        while message is not None:
            self._take(message, records)
            size += len(message)
            message = self._consumer.poll(0) if len(records) < 500 and size < max_bytes else None
        self._cluster.require_access()
        return records

    def _take(self, message: Message, records: list[Record]) -> None:
        error, partition = message.error(), message.partition()
        if error is None:
            assert partition is not None
            self._read.discard(partition)
            records.append(Record(self.topic, partition, int(message.offset() or 0),
                                  message.key(), message.value(), message.timestamp()[1],
                                  dict(message.headers() or ())))
        elif error.code() == KafkaError._PARTITION_EOF:
            self._read.add(int(partition or 0))
        elif error.code() != KafkaError.GROUP_AUTHORIZATION_FAILED:  # of a group that nobody joins
            raise self._cluster.problem(error, self.topic)

    def there(self, patience: float = 0) -> Iterator[Record]:
        """The records that are there.

        patience: a transaction becomes visible partition by partition, so what an announcement
            names may come a moment after it: how many seconds to go on after the last record
        """
        heard = time.monotonic()
        while not self.is_at_end or time.monotonic() < heard + patience:
            if self._is_sparing:  # a waiting poll would empty the queue at once, which starts the next fetch
                time.sleep(0.01)
            records = self.poll(0 if self._is_sparing else 0.2, BATCH_BYTES)
            if records:
                for record in records:
                    if self._download:
                        self._download.offsets[record.partition] = record.offset + 1
                    yield record
                heard = time.monotonic()  # the caller's time with the records is not the broker's silence
            elif not self.is_at_end:
                self._require_progress(heard)

    def arriving(self, download: Resumable) -> Iterator[Record]:
        """Yields a follower's records while bytes keep arriving. A later call continues with the next one."""
        self._download, heard = download, time.monotonic()
        # An empty response must not count as progress for ever.
        quiet = min(QUIET_SECONDS + self._cluster.request_seconds, PARKED_SECONDS - 1)
        while True:
            if records := self.poll(0.2, 1):
                yield from records
                heard = time.monotonic()
            elif time.monotonic() > max(heard, self._activity.received_at) + quiet:
                return
            else:
                self._require_progress(heard)

    def _require_progress(self, record_at: float) -> None:
        """Raises Away if not even a part of a response has arrived for a while."""
        now, received_at = time.monotonic(), self._activity.received_at
        if (now > max(record_at, received_at) + SECONDS + self._cluster.request_seconds
                or now > record_at + MAX_TRANSFER_SECONDS):
            # The statistics miss connections that are cut within a second, so bytes may have arrived.
            if self._download and self.can_fetch_less and self._cluster.failed_at > record_at:
                self._cluster.slow_until = now + SLOW_SECONDS
            raise self._cluster.away()
        if self._download and now < received_at + 3:  # statistics come once a second
            self._download.receiving()
            is_doubtful = self._is_resumed or self._cluster.slow_until > -math.inf
            if self.can_fetch_less and now > record_at + (SECONDS if is_doubtful else LARGE_FETCH_SECONDS):
                self._cluster.slow_until = now + SLOW_SECONDS
                raise SlowFetch("the link is slow")


class Follower(Reader):
    """Waits for new records. After a connection failure, it continues with a new consumer.

    reports_stalls: whether `poll` raises Away while the new consumers fail too
    """

    def __init__(self, cluster: Cluster, topic: str, settings: dict[str, Any], reports_stalls: bool) -> None:
        self.renewal, self._reports_stalls = Renewal(settings["error_cb"]), reports_stalls
        super().__init__(cluster, topic, {**settings, "error_cb": self.renewal})
        self._next: dict[int, int] = {}
        self._has_answer = False
        self._lock, self._watchdog = threading.Lock(), Watchdog(self._serve_events)
        self._watchdog.start()

    def close(self) -> None:
        self._watchdog.stop()
        super().close()

    def begin_at(self, offsets: dict[int, int]) -> None:
        with self._lock:
            super().begin_at(offsets)
            self._next = dict(offsets)

    def poll(self, seconds: float, max_bytes: float = math.inf) -> list[Record]:
        with self._lock:
            self._watchdog.reset()
            return self._poll(seconds, max_bytes)

    def _serve_events(self) -> None:
        """Errors queue up behind the prefetched records, so those are dropped and fetched again."""
        with self._lock:
            if self._next and connection_error(self._consumer, self.topic):
                try:
                    self._consumer.unassign()
                    self._drain()
                finally:
                    self._assign_next()

    def _assign_next(self) -> None:
        self._read = set()
        self._consumer.assign([TopicPartition(self.topic, *place) for place in self._next.items()])

    def _poll(self, seconds: float, max_bytes: float) -> list[Record]:
        self._has_answer = False
        records = super().poll(seconds, max_bytes)
        self._next.update((record.partition, record.offset + 1) for record in records)
        if self.renewal.is_due(self._has_answer):
            self._consumer.close()
            self._consumer = _connected(
                Consumer, {**self._settings, **replacement_settings(self.renewal.count)})
            self._assign_next()
        self.renewal.probe(self._consumer, self.topic)
        if self._reports_stalls and self.renewal.is_stalled:
            raise self._cluster.away()
        return records

    def _take(self, message: Message, records: list[Record]) -> None:
        super()._take(message, records)
        error = message.error()
        self._has_answer |= error is None or error.code() == KafkaError._PARTITION_EOF


def partition_of(key: bytes, partitions: int) -> int:
    """Where Kafka's own producer puts a key: its murmur2, without the sign."""
    factor, length = 0x5bd1e995, len(key)
    mixed = 0x9747b28c ^ length
    for at in range(0, length - 3, 4):
        word = int.from_bytes(key[at:at + 4], "little") * factor & 0xffffffff
        mixed = mixed * factor & 0xffffffff ^ (word ^ word >> 24) * factor & 0xffffffff
    if length % 4:
        mixed = (mixed ^ int.from_bytes(key[length & ~3:], "little")) * factor & 0xffffffff
    mixed = (mixed ^ mixed >> 13) * factor & 0xffffffff
    return (mixed ^ mixed >> 15) % 2**31 % partitions
