# SPDX-License-Identifier: Apache-2.0
"""One client of a federation: follows the plans, answers those that draw it, takes the receipts."""
from __future__ import annotations

import contextlib
import contextvars
from typing import Any, Callable, Collection, Iterable, Mapping, NamedTuple, TypeVar

import numpy as np

from anabranch._protocol.codec import frozen
from anabranch._protocol.wire._session import OwnSession
from anabranch._protocol.transport.block_cache import BlockCache
from anabranch._base.memory.errors import TrainAgain
from anabranch._protocol.codec import UpdateEncoder
from anabranch._protocol.codec._shared_low_rank import LowRankEncoder, Terms
from anabranch._protocol.codec.hooks import SegmentHooks
from anabranch.errors import AnabranchError, Away, SitOut
from anabranch._protocol.wire.features import (
    _EVALUATOR, PROTOCOL, PROVISIONAL, declare_all, max_deadline_millis, transferring)
from anabranch._protocol.invitation import Invitation
from anabranch._training.methods.method_run import MethodRun, needs_run, requested
from anabranch._training.methods.method_store import MethodStore
from anabranch._training.methods.method_api import ClientMethod
from anabranch._training.methods.registry import by_name
from anabranch._protocol.transport.model_wait import ModelWait
from anabranch._protocol.wire.notices import Notice, SiteNotice
from anabranch._training.client.outbox import each_record
from anabranch._protocol.privacy import pooled_count
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.privacy.protector import Protector
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.transport.runs import RunStart, follows_restore
from anabranch._base.schedule import Backoff, CheckIns
from anabranch._training.model.spans import within
from anabranch._training.client import server_facts
from anabranch._training.client.encoding_notices import EncodingNotices
from anabranch._training.client.receipt_readers import ReceiptReaders
from anabranch._training.client.sent_log import SentLog
from anabranch._training.client.state import State
from anabranch._training.client.cohort import earlier_outcome, listed_outcome, ticket as ticket
from anabranch._training.client.trainer import (
    Listener as Listener, MethodTrainer as MethodTrainer, NarrowingTrainer as NarrowingTrainer, Trained as Trained,
    Trainer as Trainer, Vectors as Vectors)
from anabranch._training.client.update_writer import (
    MOST_BYTES as MOST_BYTES, UpdateWriter, can_be_empty as can_be_empty)
from anabranch._protocol.transport.heartbeat import heartbeat
from anabranch._protocol.transport.published_directions import PublishedDirections
from anabranch._protocol.transport.topics import PATIENCE, RING, Topics, Vector
from anabranch._protocol.transport.transfer import MEASURE_SECONDS, Transfers
from anabranch._protocol.transport.transport_memory import release_buffers
from anabranch._training.client.round_handler import MayBeOutdated, RoundHandler
from anabranch._training.client.uplink import Uplink
from anabranch._protocol.storage.vector_file import VectorFile
from anabranch._base.vectors import Sliced

AGENT = "Python"
AFTER_THE_END = 60  # polls for a receipt that may still come when the federation is finished

# Whether the process will be started again after an exception, so that the site keeps its place in the round.
restarted_after: contextvars.ContextVar[Callable[[Exception], bool]] = contextvars.ContextVar(
    "restarted_after", default=lambda problem: False)
# Is told the bytes of each download of model values.
downloaded: contextvars.ContextVar[Callable[[int], None]] = contextvars.ContextVar(
    "downloaded", default=lambda size: None)
# Encloses the site's reaction to a restore of the server. It gets the restored server's announcement.
following_restore: contextvars.ContextVar[Callable[[Fields], contextlib.AbstractContextManager[Any]]] = (
    contextvars.ContextVar("following_restore", default=contextlib.nullcontext))


_Handler = TypeVar("_Handler", bound=RoundHandler)


class _Work(NamedTuple):
    """A finished training, from which an update can be encoded."""

    first_plan: int
    assignment: Fields
    trained: Trained
    received: Mapping[int, Sliced]
    run: MethodRun | None
    hooks: SegmentHooks | None
    tensors: Collection[str] | None  # those that were trained; None for all
    low_rank: LowRankEncoder | None = None


class Client:
    """Takes part. What fails for a while is taken up where it stood."""

    def __init__(self, invitation: Invitation, topics: Topics, state: State, trainer: Trainer,
                 listener: Listener, memory: int = 0, floor: PrivacyFloor = PrivacyFloor(),
                 methods: Iterable[ClientMethod] = (), declared_memory: int | None = None) -> None:
        """declared_memory: bytes to declare in the check-in, if that is not `memory`; 0 declares no limit"""
        self._methods, self._method_store = by_name(methods), MethodStore(state.folder)
        self._protector = Protector(floor, state.folder)
        self.memory = memory  # bytes that it gives to training, 0 where it does not say
        self.declared_memory = declared_memory
        self.me, self.topics, self.state = invitation.client, topics, state
        self.trainer, self.listener = trainer, listener
        self.uplink = Uplink(invitation, topics.cluster, topics.records)
        self.uplink._log = SentLog(state.folder)
        self._only_evaluates = self._will_return = False
        self._transfers = Transfers(self._report_transfer, lambda text: self.listener.say(text),
                                    getattr(listener, "now", None))
        topics.observer = self.uplink.observer = self._transfers
        self._download_seconds = 0.0
        self.check_ins = CheckIns()
        self._session = OwnSession(self.me, state.session)
        self.digests = ""  # internal: of the site's schema, for its check-ins
        self.notices: list[Notice] = []  # about this client
        self.on_notice: Callable[[Notice], None] | None = None
        # Counts the rows if `state.samples` is 0 and the first round may not count them. It is told why.
        self.count_samples: Callable[[str], int] | None = None
        self._provisional = False  # whether the last check-in was without a count
        self.newest: Fields | None = None  # announcement
        self.receipts_left: int | None = None  # to take, None: until the federation is finished
        self._open: Fields | None = None  # the announcement whose plan is to be answered
        self._awaited: int | None = None  # plan whose round closed while the answer may still count
        self._sat_out: int | None = None  # plan
        # The plan that was open before the first check-in, 0 for none; None until then.
        self._older: int | None = 0 if state.resumed else None
        self._incarnation: int | None = None
        self._manifest: Fields | None = None
        self._manifest_digest = b""
        self._blocks = BlockCache(state.downloads)
        self._directions = topics._directions = PublishedDirections(state.folder, PATIENCE)
        self._encoding_notices = EncodingNotices(state, self._protector._warn_once)
        self._writer = UpdateWriter(self.me, topics, state, self.uplink.signer, self._protector,
                                    self._method_store)
        self._offered: Fields | None = None  # the mask key in the last check-in
        self._is_checking_in = False
        self._reusable: _Work | None = None  # kept while the job may reopen its round
        self._receipts = ReceiptReaders(topics, self.me)
        self._handler: RoundHandler | None = None

    def hand_rounds_to(self, make_handler: Callable[[Client, UpdateWriter], _Handler]) -> _Handler:
        """Offers every plan to a handler first."""
        self._handler = handler = make_handler(self, self._writer)
        return handler

    def take_part(self, rounds: int | None = None) -> Fields:
        """Answers plans until the federation is finished, or so many receipts came.

        Returns the newest announcement.
        """
        self.receipts_left = rounds
        backoff, left = Backoff(), AFTER_THE_END
        model_wait = ModelWait(self.topics.federation, self.listener.say)
        news: list[Fields] = []  # announcements that have been read but not taken yet
        with contextlib.ExitStack() as reading:
            plans = reading.enter_context(self.topics.announcements(RING if self.state.pending else 1))
            while True:
                try:
                    is_busy = self._open or self.newest and self._mask_key() != self._offered
                    news = news or plans.poll(0 if is_busy else 0.5)
                    if not self._follow_run(news):
                        reading.close()
                        plans, news = reading.enter_context(self.topics.announcements()), []
                        continue
                    while news:
                        self.take(news.pop(0), superseded=bool(news))
                    self._take_notices(plans.notices.take())
                    self._take_receipts()
                    self._session.require_not_replaced()
                    if self.newest and self._is_over():
                        left -= 1
                        if not self.state.pending or left == 0:
                            return self.newest
                    elif self.newest is None:
                        model_wait()
                    elif self.check_ins.is_due() or self._mask_key() != self._offered:
                        self.manifest(self.newest)  # whose model does not fit is not to be waited for
                        self._count_if_needed(self.newest)
                        self.check_in()
                    self.advance()
                    if self.newest:
                        self.topics.cluster.confirm_topics()
                    if backoff.succeeded():
                        self.listener.say("the cluster is reachable again")
                        self.check_ins.missed_by_many()
                except Away as away:
                    self._transfers.interrupted(away)
                    if backoff.failed():
                        self.listener.say(f"{away}; retrying")
                except Exception as problem:
                    self._will_return = restarted_after.get()(problem)
                    raise

    def _follow_run(self, news: list[Fields]) -> bool:
        """Makes sure that the state belongs to the run that these announcements are from.

        Returns False if they are outdated, and reading must start again from the newest.
        """
        if news and self.newest is None:
            start = self.topics.run_start(news[-1])
            if self.state.is_restored(start, news[-1]):
                with following_restore.get()(news[-1]):
                    self._follow_restore(start, news[-1])
                del news[:-1]
            moved = self.state.enter_run(start, news[-1])
            if moved:
                self._older, self._blocks = None, BlockCache(self.state.downloads)
                self.listener.say(
                    f"'{self.topics.federation}' is a new federation, so {self.me} starts with empty state. The state "
                    f"of the earlier one was moved to {moved}; any privacy budget spent there stays spent")
        elif news and self.newest and any(
                follows_restore(each["sequence"], self.newest["sequence"]) for each in news):
            with self.topics.announcements() as plans:  # a reader may also have been reset to old records
                newest = (plans.poll(0) or news)[-1]
            start = self.topics.run_start(newest)
            if not self.state.run.is_continued_by(start, newest):
                self.newest = None  # so that nothing of the earlier run is fetched on the way out
                raise AnabranchError(
                    f"'{self.topics.federation}' was replaced by a new federation with the same name: call "
                    "join again with a newly built model")
            if follows_restore(newest["sequence"], self.newest["sequence"]):
                with following_restore.get()(newest):
                    self._follow_restore(start, newest)
                self.newest = None
                return False
        return True

    def _follow_restore(self, start: RunStart, newest: Fields) -> None:
        """Plan ids and version numbers may repeat with other content, so all that rests on them is dropped."""
        if self._handler:
            self._handler.follow_restore()
        if hasattr(self.trainer, "settle"):
            self.trainer.settle()  # keeps the local tensors while their plan still counts as answered
        self._method_store.forget_lost_rounds()
        self.state.forget_lost_rounds()
        self.state.enter_run(start, newest)
        self._receipts.close()
        self._open = self._awaited = self._sat_out = self._reusable = None
        self._blocks = BlockCache(self.state.downloads)
        self._writer.forget_lost_rounds()
        self._session, self.check_ins = OwnSession(self.me, self.state.session), CheckIns()
        self.uplink.reconnect()
        self.topics._expect_deltas([])
        self.listener.say("the server was restored from a backup: residuals and any pending update are "
                          "dropped; local tensors, personal models and the spent privacy budget are kept")

    def _take_notices(self, notices: list[Notice]) -> None:
        # The site knows of its own skip, and an outlier is for the operator to judge.
        for notice in notices:
            if notice.site == self.me and notice.kind not in ("SKIPPED", "OUTLIER"):
                self._note(notice)
                self.listener.say(f"round {notice.round}: {notice.message}")

    def _note(self, notice: Notice) -> None:
        self.notices.append(notice)
        if self.on_notice:
            self.on_notice(notice)

    def _is_over(self) -> bool:
        assert self.newest
        # Who leaves after so many rounds still measures what has come of the last.
        evaluates = (self._open and not self._open["plan"]["assignment"]["trainBlocks"]
                     or self.state.pending and self.state.pending.evaluates)
        return self.receipts_left == 0 and not evaluates or self.newest["state"] == "FINISHED"

    def check_in(self, status: str = "READY") -> None:
        """Says that this client takes part, or leaves."""
        if status == "LEAVING" and self._will_return:
            # A round that misses its deadline is not repeated with its seed, which changes the result.
            if self._open and max_deadline_millis(plan := self._open["plan"]):
                with contextlib.suppress(AnabranchError):
                    self.uplink.leave(self._check_in("READY", transferring(AGENT, plan["planId"])))
            return
        check_in = self._check_in(status, AGENT)
        if status == "LEAVING":
            self._transfers.follow(None)
            self.uplink.leave(check_in)
            return
        # After an interruption, the uplink waits for the earlier record instead of sending this one.
        is_retry, self._is_checking_in = self._is_checking_in, True
        self.uplink.check_in(check_in)
        self._offered, self._is_checking_in = None if is_retry else check_in["maskKey"], False
        self.check_ins.checked_in()
        self._provisional = not self.state.samples
        if self._older is None:
            plan = self.newest["plan"] if self.newest else None
            self._older = plan["planId"] if plan else 0

    def _check_in(self, status: str, agent: str) -> Fields:
        agent += f" digests={self.digests}" if self.digests else ""
        samples = self.state.samples
        if status == "READY" and not self._only_evaluates:
            self._protector._require_rows(samples)
        elif samples < self._protector._floor.min_rows:  # leaving must not reveal the count either
            samples = min(samples, 1)
        role = f",{_EVALUATOR}" if self._only_evaluates else "" if samples else f",{PROVISIONAL}"
        if self._protector.hides_rows:
            samples, role = 1, f"{role},{pooled_count.FEATURE}"
        return {"clientId": self.me, "session": self.state.session, "status": status, "samples": samples or 1,
                "memoryBytes": self._declared(), "agent": declare_all(agent) + role,
                "maskKey": self._mask_key(), "protocol": PROTOCOL}

    def _mask_key(self) -> Fields | None:
        """With a floor that needs one, even the first check-in has it, before the job has asked."""
        is_asked = self.newest and self.newest.get("maskKeys") is not None
        return self._writer.pairs.offer() if is_asked or self._protector._floor.sites is not None else None

    def _count_if_needed(self, announcement: Fields) -> None:
        if not self.state.samples and (reason := server_facts.count_needed_by(self.topics, announcement)):
            if not self.count_samples:
                raise AnabranchError(f"the site must know its rows before it trains, because of {reason}: "
                                     "pass samples=")
            self.state.samples = self.count_samples(reason)
            self.state.save()

    def _report_work(self, plan_id: int) -> None:
        if not self._transfers.is_downloading:  # a download extends the deadline only while it advances
            self.uplink.keep_alive(self._check_in("READY", transferring(AGENT, plan_id)))

    def _report_transfer(self, plan_id: int) -> None:
        self.uplink.report(self._check_in("READY", transferring(AGENT, plan_id)))

    def _declared(self) -> int:
        return self.memory if self.declared_memory is None else self.declared_memory

    def take(self, announcement: Fields, superseded: bool = False) -> None:
        """Takes the receipt, and the plan if there is something to do for it.

        superseded: a later announcement is already there, so an end in this one is not reported
        """
        if self.newest:
            self._blocks.follow(self.newest, announcement)
        self.newest = announcement = self._session.take(announcement)
        receipts, plan = announcement["receipts"], announcement["plan"]
        if self.uplink.signer and self._incarnation != announcement["incarnation"]:
            self.check_ins.missed()  # the new job may have found an old check-in in place of ours
        self._incarnation = announcement["incarnation"]
        if receipts and listed_outcome(receipts, self.me) == "AWAITED":
            self._awaited = receipts["planId"]
        if self.state.pending:
            self._settle_by(announcement)
        if plan and not self.is_drawn(plan):
            self.topics._expect_deltas([])
        if plan and self.is_drawn(plan):
            self._open = None if self._is_done(plan) or announcement["opening"] else announcement
        elif self._open and not self._is_awaited(self._open["plan"]["planId"], receipts):
            self._open = None
            self.check_ins.missed()
        if receipts and receipts["outcome"] not in ("COMPLETED", "EVALUATED", "ABANDONED"):
            self.check_ins.missed_by_many()
        if not (superseded and announcement["state"] == "FINISHED"):
            self.listener.announced(announcement)

    def is_drawn(self, plan: Fields) -> bool:
        """Whether a plan asks this client to answer."""
        draw, samples = plan["draw"], self.state.samples or 1
        if not draw:
            return self.me in plan["cohort"]
        if self._only_evaluates:
            return False
        share = samples if draw["share"] == "SAMPLES" else 1
        return (self._older is not None and plan["planId"] != self._older
                and not 0 < self._declared() < plan["assignment"]["requiredMemoryBytes"]
                and samples >= draw["minSamples"] and ticket(plan["seed"], self.me, share) <= draw["limit"])

    def _is_awaited(self, plan_id: int, receipts: Fields | None) -> bool:
        return self._awaited == plan_id and earlier_outcome(receipts, self.me, plan_id) is None

    def _settle_by(self, announcement: Fields) -> None:
        update, receipts, plan = self.state.pending, announcement["receipts"], announcement["plan"]
        assert update
        if (plan and plan["round"] == update.round and announcement["sequence"] > update.sequence
                and frozen.supersedes(plan, update.plan_id, update.round)):
            if not self._writer.can_repeat(announcement):
                self._withdraw()
            return
        if pooled_count.ROWS in update.metrics:  # a count has no receipt
            if announcement["sequence"] > update.sequence and (not plan or plan["planId"] != update.plan_id):
                self._withdraw()
            return
        if self._is_awaited(update.plan_id, receipts):
            return
        earlier = earlier_outcome(receipts, self.me, update.plan_id)
        if earlier:
            self._settle(earlier)
        elif receipts and not receipts["apart"] and (
                receipts["planId"] == update.plan_id
                # The site may have missed the last plan of a reopened round.
                or update.masks and receipts["round"] == update.round):
            self._settle(listed_outcome(receipts, self.me) or "NOT LISTED")
        elif (not update.receipts_since and announcement["sequence"] > update.sequence
              and (not plan or plan["planId"] != update.plan_id)):
            self._settle("LOST")

    def _withdraw(self) -> None:
        """Drops the pending update of a round that is not over, so there is no receipt to report."""
        if self.state.pending:
            self._method_store.settle(self.state.pending.trained_for, False)
            self.state.settle(False)

    def _settle(self, outcome: str) -> None:
        update = self.state.pending
        assert update
        folded = None if outcome == "LOST" else outcome == "FOLDED"
        self._method_store.settle(update.trained_for, folded)  # first: a crash then repeats the receipt
        self.state.settle(folded)
        if self.newest:
            self.state.saw(self.newest)
        if outcome in ("LOST", "NOT LISTED", "REJECTED"):  # perhaps the job does not know this client
            self.check_ins.missed()
        else:
            self.check_ins.known()
        if update.evaluates:
            outcome = "EVALUATED" if outcome == "FOLDED" else outcome
        elif self.receipts_left:
            self.receipts_left -= 1
        self.listener.receipt(update.round, update.metrics, outcome)

    def _take_receipts(self) -> None:
        """Takes those that do not come with announcements."""
        since = self.state.pending.receipts_since if self.state.pending else 0
        receipts = self._receipts.own(since)
        if since:
            for receipt in self._session.take_separate(receipts):
                if self.state.pending and receipt["planId"] == self.state.pending.plan_id:
                    self._settle(receipt["outcome"])
        signer = self.uplink.signer
        if signer:
            for refusal in self._receipts.refusals(signer.public):
                if refusal["round"] == 0:
                    self.listener.say(f"{self.me} is not enrolled with this invitation's key, or is revoked: "
                                      "ask the federation's operator; retrying periodically")
                if refusal["round"] == 0 or refusal["round"] > signer.number:
                    # This machine's clock was set back, or somebody has repeated an old record.
                    signer.number = max(signer.number, refusal["round"])
                    self.check_ins.missed()

    def _is_done(self, plan: Fields) -> bool:
        return plan["planId"] == self._sat_out or (
            self.state.has_answered(plan["planId"]) and not self._is_unsent(plan))

    def _is_unsent(self, plan: Fields) -> bool:
        update = self.state.pending
        return bool(update and update.plan_id == plan["planId"] and not update.acknowledged)

    def advance(self) -> None:
        """Does what can be done now."""
        self._transfers.follow(self._open["plan"] if self._open else None)
        if self._open is None:
            return
        plan = self._open["plan"]
        if not self._is_done(plan):
            if not self._is_unsent(plan):
                if self._writer.pairs.is_blocked(self._open):
                    self._open = None  # the next check-in asks the job to reopen the round
                    return
                if self.state.pending and not self._writer.can_repeat(self._open):
                    self._settle("LOST")  # nobody waits for that one any more
                try:
                    with heartbeat(plan, self._report_work):
                        self._count_if_needed(self._open)  # the settings may have changed since the check-in
                        self._train(self._open)
                except MayBeOutdated:
                    return
            if self._provisional and self.state.samples:
                self.check_in()
            if self.state.pending:
                self._transfers.uploading()
                if not self.uplink.deliver(self.state):
                    return
                self._transfers.uploaded()
                self.state.acknowledged()
                release_buffers()
                update = self.state.pending
                if not pooled_count.is_asked(plan):
                    self.listener.sent(plan, update.metrics, sum(update.lengths))
        self._open = None

    def manifest(self, announcement: Fields) -> Fields:
        """The federation's manifest."""
        if self._manifest is None or announcement["manifest"] != self._manifest_digest:
            self._manifest = self.topics.manifest(announcement["manifest"])
            self._manifest_digest = announcement["manifest"]
            self.topics.model_key.require_fits(self._manifest)
            self.trainer.require_fit(self._manifest)
        return self._manifest

    def bring_up_to_date(self, announcement: Fields, blocks: list[int]) -> dict[int, Vector]:
        """The flat vectors of blocks at the versions that an announcement names."""
        return {block: vector[:] for block, vector in self.download(announcement, blocks).items()}

    def download(self, announcement: Fields, blocks: list[int]) -> dict[int, VectorFile]:
        """Like `bring_up_to_date`, but leaves the vectors on disk.

        A vector is readable until another version of its block is downloaded.
        """
        manifest = self.manifest(announcement)
        named = [announcement["blocks"][block] for block in blocks]
        own = getattr(type(self.trainer), "own_vectors", lambda _: {})
        with self._transfers.downloading(manifest) as transfer:
            vectors = self._blocks.fetch(self.topics, manifest, named, lambda: own(self.trainer))
        downloaded.get()(transfer.done)
        self._download_seconds = transfer.elapsed if transfer.done else 0
        return vectors

    def _train(self, announcement: Fields) -> None:
        """Trains, and writes the update; none if the round is sat out."""
        plan, manifest = announcement["plan"], self.manifest(announcement)
        again = False
        try:
            if self._only_evaluates and plan["assignment"]["trainBlocks"]:
                raise SitOut("this site only evaluates, which the server does not know: upgrade the server")
            if self._writer.can_repeat(announcement):
                self._repeat(announcement, manifest)
                return
            method, parameters = self._method_for(plan)
            self._protector.admit(plan, self.state.samples)
            self._writer.admit(announcement, manifest)
            if pooled_count.is_asked(plan):
                self._writer.write_count(announcement)
                return
            if self._reusable and self._reusable.first_plan != frozen.first_plan(plan):
                self._reusable = None
            if self._reusable and hasattr(self.trainer, "settle"):
                self.trainer.settle()  # what it staged belongs to the first plan
            work = self._reusable or self._work(announcement, manifest, method, parameters)
            if work:
                self._reusable = work if frozen.may_reopen(plan) else None
                plan = {**plan, "assignment": work.assignment}
                encoder = UpdateEncoder(self.me, plan, manifest)
                encoder.method, encoder._low_rank = work.hooks, work.low_rank
                self._prepare(announcement, plan, encoder, work.trained, work.received, work.run,
                              work.tensors)
        except TrainAgain as reason:
            self.listener.say(f"round {plan['round']}: {reason}")
            again = True
        except SitOut as reason:
            self._protector._refuse_run(announcement, reason)
            self._withdraw()
            self._sat_out = plan["planId"]
            self.listener.say(f"round {plan['round']} is skipped: {reason}")
            self._note(Notice(plan["round"], self.me, "SKIPPED", str(reason)))
            self.uplink.skip({"clientId": self.me, "session": self.state.session, "planId": plan["planId"],
                              "reason": str(reason)})
        if again:  # outside the handler, whose traceback holds the tensors of the failed attempt
            self._train(announcement)

    def _repeat(self, announcement: Fields, manifest: Fields) -> None:
        """Nothing new is released, so the privacy budget is neither checked nor charged."""
        self._protector._floor.require(announcement["plan"])
        if hasattr(self.trainer, "settle"):
            self.trainer.settle()  # what it staged belongs to the earlier plan
        self._writer.repeat(announcement, manifest)

    def _work(self, announcement: Fields, manifest: Fields, method: ClientMethod,
              parameters: Mapping[str, float]) -> _Work | None:
        """Downloads and trains. For an evaluation round it writes the answer and returns None."""
        if self._handler:
            self._handler.answer(announcement, manifest)
            return None
        plan = within(announcement["plan"], manifest, self.memory)
        if isinstance(self.trainer, NarrowingTrainer):
            plan = self.trainer.narrow(plan, manifest)
        needed = plan["assignment"]["trainBlocks"] + plan["assignment"]["holdBlocks"]
        streams = getattr(self.trainer, "streams", False)
        received: Any = (self.download if streams else self.bring_up_to_date)(announcement, needed)
        if self._download_seconds > MEASURE_SECONDS:
            raise MayBeOutdated  # the next attempt finds the blocks in the cache
        self.topics._expect_deltas(announcement["blocks"])
        if not plan["assignment"]["trainBlocks"]:
            self._writer.write_evaluation(announcement, self.trainer.evaluate(plan, received))
            return None
        if self.state.follow_rollbacks(announcement):
            self.listener.say("the model was rolled back: residuals of earlier rounds are dropped, "
                              "local tensors are kept")
        terms = Terms.of(plan)
        self._encoding_notices.give(plan, manifest, terms)
        low_rank = (LowRankEncoder(terms, manifest, self._directions_of(announcement, manifest))
                    if terms else None)
        encoder = UpdateEncoder(self.me, plan, manifest)
        trained, run = self._call_trainer(method, parameters, {**announcement, "plan": plan}, manifest,
                                          received, encoder)
        self.state.samples = self.state.samples or int(trained.metrics.get("samples", 0))
        if not self.state.samples:
            raise SitOut("the rows that were trained on could not be counted: pass samples=")
        tensors = self.trainer.trained_tensors() if hasattr(self.trainer, "trained_tensors") else None
        return _Work(frozen.first_plan(plan), plan["assignment"], trained, received, run, encoder.method,
                     tensors, low_rank)

    def _method_for(self, plan: Fields) -> tuple[ClientMethod, Mapping[str, float]]:
        return requested(plan, self._methods)

    def _call_trainer(self, method: ClientMethod, parameters: Mapping[str, float], task: Fields,
                      manifest: Fields, received: Vectors, encoder: UpdateEncoder
                      ) -> tuple[Trained, MethodRun | None]:
        return train_with_method(self.trainer, method, parameters, self._method_store, task, manifest, received,
                                 encoder, self.state, self.listener.say)

    def _directions_of(self, announcement: Fields, manifest: Fields) -> Callable[[int], bytes]:
        return self._directions.of_plan(self.topics, announcement, manifest, self._protector._warn_once)

    def _prepare(self, announcement: Fields, plan: Fields, encoder: UpdateEncoder, trained: Trained,
                 received: Mapping[int, Sliced], run: MethodRun | None = None,
                 tensors: Collection[str] | None = None) -> None:
        clipped = self._writer.write(announcement, plan, encoder, trained, received, run, tensors)
        if clipped:  # the job cannot see this in a masked or encrypted update
            self.listener.say(f"round {plan['round']}: {clipped}")
            self._note(SiteNotice(plan["round"], self.me, "CLIPPED", clipped))

    def close(self) -> None:
        """Ends what goes on in the background."""
        if self._handler:
            self._handler.close()
        self._receipts.close()
        self.uplink.close()


def train_with_method(trainer: Trainer, method: ClientMethod, parameters: Mapping[str, float],
                      store: MethodStore, announcement: Fields, manifest: Fields, received: Vectors,
                      encoder: UpdateEncoder, state: State, say: Callable[[str], None]
                      ) -> tuple[Trained, MethodRun | None]:
    """Trains one round, between the hooks of the method if it has any."""
    if not needs_run(method, isinstance(trainer, MethodTrainer), say):
        return trainer.train(announcement, manifest, received, encoder), None
    if not isinstance(trainer, MethodTrainer):
        raise AnabranchError(f"the client method '{method.name}' needs a trainer with train_with")
    run = MethodRun(method, parameters, announcement, state.samples, store.load(method, announcement))
    return trainer.train_with(run, announcement, manifest, received, encoder), run


def by_block(left_out: Mapping[int, Vector], segments: list[Fields], like: Vectors) -> dict[int, Vector]:
    """What segments leave out, as flat vectors of their blocks."""
    vectors: dict[int, Vector] = {}
    for segment in segments:
        if segment["index"] in left_out:
            block = segment["block"]
            if block not in vectors:
                vectors[block] = np.zeros(len(like[block]), np.float32)
            begin = segment["offset"]
            vectors[block][begin:begin + segment["length"]] = left_out[segment["index"]]
    return vectors


def split(update: Fields, segments: list[Fields], encode: Callable[[Fields], bytes], most: int = MOST_BYTES
          ) -> list[bytes]:
    """The records of an update: as few as hold the segments in this order."""
    return list(each_record(update, segments, encode, most))
