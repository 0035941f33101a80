# SPDX-License-Identifier: Apache-2.0
"""What a client writes: check-ins and updates, under the key of its id, signed where it has a key."""
from __future__ import annotations

import time
from typing import Any

from anabranch.cluster import Cluster
from anabranch.errors import Away
from anabranch.invitation import Invitation
from anabranch.records import Fields, Records
from anabranch.signature import HEADER, Signer
from anabranch.state import State

UNDER_WAY = 8  # records of up to 900 kB that the producer has at a time
PATIENCE = 20.0  # seconds without an acknowledgement after which a person is told


class Sent:
    """A record on its way."""

    def __init__(self) -> None:
        self.answered = False
        self.error: Any = None

    def __call__(self, error: Any, message: Any) -> None:
        """The cluster has answered."""
        self.answered, self.error = True, error


class Uplink:
    """Writes for one client. What is acknowledged is not sent again, and the broker drops repetitions."""

    def __init__(self, invitation: Invitation, cluster: Cluster, records: Records) -> None:
        self._cluster, self._records, self._producer = cluster, records, cluster.producer()
        self._federation, self._key = invitation.federation, invitation.client.encode()
        self.signer = Signer(invitation.key) if invitation.key else None
        self._checking_in: Sent | None = None
        self._sending: str | None = None  # file of the update whose records these are
        self._under_way: dict[int, Sent] = {}  # by part
        self._heard = 0.0

    def _hand_over(self, topic: str, value: bytes) -> Sent:
        topic, sent = f"{self._federation}.{topic}", Sent()
        headers: Any = [(HEADER, self.signer.sign(topic, self._key, value))] if self.signer else None
        self._producer.produce(topic, value, self._key, headers=headers, on_delivery=sent)
        return sent

    def check_in(self, check_in: Fields) -> None:
        """Returns when the cluster has the check-in. After Away, calling again waits on."""
        if self._checking_in is None:
            self._checking_in = self._hand_over("clients", self._records.encode("ClientCheckIn", check_in))
        self._await(self._checking_in, PATIENCE)
        error, self._checking_in = self._checking_in.error, None
        if error:
            raise self._cluster.problem(error, f"{self._federation}.clients")

    def skip(self, skip: Fields) -> None:
        """Tells the job that a plan is skipped. On a slow link the producer keeps trying in the background."""
        try:
            self._await(self._hand_over("updates", self._records.encode("ClientSkip", skip)), 1)
        except Away:
            pass

    def leave(self, check_in: Fields) -> None:
        """Says good-bye, if that can be done in a moment."""
        try:
            self._await(self._hand_over("clients", self._records.encode("ClientCheckIn", check_in)), 2)
        except Away:
            pass

    def _await(self, sent: Sent, patience: float) -> None:
        end = time.monotonic() + patience
        while not sent.answered:
            self._producer.poll(0.1)
            self._cluster.require_access()
            if time.monotonic() > end:
                raise self._cluster.away()

    def deliver(self, state: State) -> bool:
        """Sends what the cluster has not of the pending update; returns within a second.

        Returns whether it has all now.
        """
        assert state.pending
        if self._sending != state.pending.file:
            self._sending, self._under_way, self._heard = state.pending.file, {}, time.monotonic()
        end = time.monotonic() + 1
        while missing := state.missing():
            for part in missing:
                if part not in self._under_way and len(self._under_way) < UNDER_WAY:
                    self._under_way[part] = self._hand_over("updates", state.record(part))
            self._producer.poll(0.1)
            self._take_answers(state)
            if time.monotonic() > end:
                if time.monotonic() > self._heard + PATIENCE:
                    raise self._cluster.away()
                return False
        return True

    def _take_answers(self, state: State) -> None:
        self._cluster.require_access()
        for part, sent in list(self._under_way.items()):
            if sent.answered:
                del self._under_way[part]
                if sent.error:
                    raise self._cluster.problem(sent.error, f"{self._federation}.updates")
                state.acknowledge(part)
                self._heard = time.monotonic()

    def close(self) -> None:
        """Gives up what is under way."""
        self._producer.purge()
        self._producer.flush(1)
