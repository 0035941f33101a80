# SPDX-License-Identifier: Apache-2.0
"""A site's part in one turn of a run in a shared job. See "Shared jobs" in docs/protocol.md."""

from __future__ import annotations

import dataclasses
import hashlib
import pathlib
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Protocol

from anabranch._base import held_files
from anabranch._base._durable import make_private_folder
from anabranch._base.documents import Document
from anabranch._base.file_lock import locked
from anabranch._base.schedule import Backoff
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._base.vectors import Sliced
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy import exact_sums
from anabranch._protocol.privacy._pair_masks import MaskKey
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.transport.console import PROTECTIONS, Console
from anabranch._protocol.transport.shared_job import Connection, Message, connection_to
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.signature import Signer
from anabranch._questions.totals.exchange import IS_LAST, NO_RESULT, of_totals
from anabranch._questions.totals.sum_log import FILE, SumLog, digest_of
from anabranch._questions.totals.sum_reader import Sums
from anabranch._training.client.client import downloaded
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import Away, SitOut

ANSWERS = "answers.bin"  # has the format of the sums, with each answer behind the digest of its previous sum
POLL_SECONDS = 0.2
JOIN_SECONDS = 30  # of silence, after which the site joins again in case the job has forgotten the turn


@dataclasses.dataclass(frozen=True)
class Turn:
    """As the server has offered it.

    job: the name with which the job's topics begin
    job_key: to which the site seals its records, if any
    stored: how many sums the server had when the turn began
    """

    id: str
    job: str
    job_key: str | None
    stored: int


class Question(Protocol):
    """The part of `QuestionSite` that needs no connection."""

    @property
    def cohort(self) -> list[str]: ...

    def open(self, folder: pathlib.Path, name: str) -> None: ...

    def answer(self, plan: Fields, sums: Sums, received: Mapping[int, Sliced]
               ) -> tuple[list[exact_sums.Part], dict[str, float]]: ...

    def outcome(self, sums: Sums) -> Document: ...


def take_turn(question: Question, turn: Turn | None, invitation: Invitation, folder: pathlib.Path,
              floor: SharedFloor, run: str, is_complete: Callable[[], bool], console: Console) -> Document:
    """Returns the "result" or the "error" at the end of the run.

    turn: None if the server has all sums. Every site has found the outcome before it answers the last one
    run: tells the run and its question from all others. The masks are bound to it
    is_complete: whether the server has got all sums meanwhile
    """
    of_totals(floor)
    make_private_folder(folder)
    with open(folder / "lock", "a", opener=held_files.opener) as lock:
        if not locked(lock):
            raise Away("another process is using the run's state")
        question.open(folder, str(invitation.client))
        log = SumLog(folder / FILE)
        if turn:
            _Participant(question, turn, invitation, log, floor, run, console).answer_all(is_complete)
        return question.outcome(Sums(log, list(log.entries)))


class _Participant:
    def __init__(self, question: Question, turn: Turn, invitation: Invitation, log: SumLog,
                 floor: SharedFloor, run: str, console: Console) -> None:
        self._question, self._turn, self._invitation, self._run = question, turn, invitation, run
        self._console, self._me, self._sites = console, str(invitation.client), sorted(floor.cohort or ())
        self._protection = "masked" if floor.protection == "masked" else "sealed" if turn.job_key else "plain"
        _require_floor(floor, turn)
        self._log, self._digests = log, list(log.entries)
        self._answers = SumLog(log.file.with_name(ANSWERS))
        self._answered = {entry.previous: digest for digest, entry in self._answers.entries.items()}
        if self._answered:
            if question.cohort != self._sites:
                raise RefusalError("the site has already answered with other sites, and the difference of "
                                   "two sums would reveal their values",
                                   "submit the run again with the sites that remain")
            self._answers.sync()  # a crash may have come between writing and syncing
        assert invitation.key
        self._key = MaskKey(self._me, run, Signer(invitation.key), floor.sites)
        self._listed: Sequence[Fields] = ()
        self._secrets: Mapping[str, bytes] = {}
        self._epoch = self._number = self._received = 0  # the epoch is 0 while the job lacks this site's key

    def answer_all(self, is_complete: Callable[[], bool]) -> None:
        """Waits through any outage. If the job is gone, the site's service ends this process."""
        backoff = Backoff()
        try:
            while not is_complete():
                try:
                    with connection_to(self._invitation, self._turn.job) as connection:
                        return self._follow(connection, is_complete)
                except Away as away:
                    self._key.renew()  # which makes the job start again from the sums that this site has
                    if backoff.failed():
                        self._console.say(f"{away}; retrying")
        finally:
            downloaded.get()(self._received)

    def _follow(self, connection: Connection, is_complete: Callable[[], bool]) -> None:
        self._epoch, join_at = 0, 0.0
        while True:
            if time.monotonic() >= join_at and not connection.is_sending:
                self._join(connection)
                join_at = time.monotonic() + JOIN_SECONDS
            news = [each for each in connection.receive(POLL_SECONDS) if each.head["turn"] == self._turn.id]
            for head, body in news:
                if head["type"] == "START":
                    self._start(head)
                elif head["type"] == "SUM" and (head["epoch"], head["number"]) == (self._epoch, self._number):
                    self._store(body)
                    if head["isLast"]:
                        self._console.say(f"all {self._number} sums were added")
                        return
                else:
                    continue
                if self._epoch:
                    self._answer(connection)
                    join_at = time.monotonic() + JOIN_SECONDS
            if not news and is_complete():
                return

    @property
    def _signed_key(self) -> str:
        return f"{self._key.public.hex()}:{self._key.signature.hex()}"

    def _join(self, connection: Connection) -> None:
        head = {"type": "JOIN", "turn": self._turn.id, "number": len(self._digests),
                "stored": self._turn.stored, "maskKeys": {self._me: self._signed_key}}
        SentLog(self._log.file.parent)("join", **head)
        connection.send(Message(head), self._turn.job_key)

    def _start(self, head: Document) -> None:
        self._epoch = 0
        if head["maskKeys"].get(self._me) != self._signed_key:  # it is for an earlier process or connection
            return
        if sorted(head["maskKeys"]) != self._sites or not 0 <= head["number"] <= len(self._digests):
            raise ShareableError("the job has other sites or sums than the run: tell the operator")
        keys = [map(bytes.fromhex, head["maskKeys"][site].split(":")) for site in self._sites]
        self._listed = [{"clientId": site, "maskKey": key, "signature": signature}
                        for site, (key, signature) in zip(self._sites, keys, strict=True)]
        if self._protection == "masked":
            try:
                self._secrets = self._key.agree(self._listed, self._sites)
            except SitOut as reason:
                raise RefusalError(str(reason), "tell the sites and the operator", "floor") from None
        self._epoch, self._number = head["epoch"], head["number"]
        self._console.say(f"sending this site's sums, which are {PROTECTIONS[self._protection.upper()]}")

    def _store(self, record: bytes) -> None:
        known = self._digests[self._number:self._number + 1]
        if not record.startswith(self._sums().digest) or known not in ([], [digest_of(record)]):
            raise ShareableError("the server has replaced a sum that this site has already used: submit the "
                                 "run again")
        if not known:
            self._log.add(record, durable=False)
            self._digests.append(digest_of(record))
        self._number, self._received = self._number + 1, self._received + len(record)

    def _sums(self) -> Sums:
        return Sums(self._log, self._digests[:self._number])

    def _answer(self, connection: Connection) -> None:
        sums = self._sums()
        plan = {"round": 1, "cohort": self._sites, "training": {"extra": {exact_sums.WHOLE_COHORT: ""}}}
        parts, metrics = self._question.answer(plan, sums, {})
        runs = self._fixed(sums.digest, exact_sums.residues(parts))
        if metrics[IS_LAST] and len(sums):
            self._log.sync()  # the site may have to find the outcome without the job
        # One key may answer a sum twice, but then sends the same bytes.
        context = hashlib.sha256(f"{self._run}/{self._turn.id}/".encode() + sums.digest).digest()
        seeds = self._key.derive(self._listed, self._secrets, context).each
        SentLog(self._log.file.parent)("update", round=1, sum=self._number, metrics=metrics,
                                       protection=self._protection, values=len(runs[0]) - 1)
        head = {"type": "ANSWER", "turn": self._turn.id, "epoch": self._epoch, "number": self._number,
                "isLast": bool(metrics[IS_LAST]), "hasError": NO_RESULT in metrics}
        body = sums.digest + exact_sums.payload(runs, seeds, 0, 0)
        connection.send(Message(head, body), self._turn.job_key)

    def _fixed(self, previous: bytes, runs: exact_sums.Runs) -> exact_sums.Runs:
        """Returns the first answer to the sum after `previous`, once it is on the disk.

        Computing a step again can give other integers, and its sum must not get a second value.
        """
        if previous in self._answered:
            return [run.astype("<i8") for run in self._answers[self._answered[previous]]]
        self._answers.add(record := previous + exact_sums.payload(runs, (), 0, 0))
        self._answered[previous] = digest_of(record)
        return runs


def _require_floor(floor: SharedFloor, turn: Turn) -> None:
    if floor.protection == "encrypted" or floor.protection == "masked" and floor.sites is None:
        raise RefusalError("a shared job has only masks between sites, which this site does not expect",
                           "submit the run again", "floor")
    if floor.job_key and floor.job_key.lower() != turn.job_key:
        raise RefusalError(f"the job's key differs from {floor.job_key}", "tell the operator", "floor")
