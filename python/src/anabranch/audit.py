# SPDX-License-Identifier: Apache-2.0
"""Recomputes the versions of closed rounds from the clients' updates, and compares their digests.

    python -m anabranch.audit --brokers localhost:9092 --federation demo

Each round is "as announced", "NOT AS ANNOUNCED", or "cannot check" with the reason. The rule, the
optimizer, and each update's weight and scale are taken from the round's report.
Exit code 1 if a version differs. Exit code 2 if no round could be checked, or if a version differs
for a reason that the auditor cannot rule out.
"""
from __future__ import annotations

import hashlib
import itertools
import sys
from collections import defaultdict
from datetime import datetime
from functools import partial

import numpy as np

from anabranch._researcher.audit.audit_history import History
from anabranch._researcher.audit.audit_lists import TrainedTensors, are_exact, payload
from anabranch._researcher.audit.audit_low_rank import AllDirections, LowRankSum
from anabranch._researcher.audit.audit_methods import OPTIMIZERS, RULES, Choice, Methods, parse
from anabranch._researcher.audit.audit_options import read_options
from anabranch._researcher.audit.audit_rules import Fold, combine, unit_exponent
from anabranch._researcher.audit.audit_step import ARRAYS, Mixing, State, Step
from anabranch._researcher.audit.bands import Doubles
from anabranch._base.printable import encodable
from anabranch._researcher.audited import invitation_to
from anabranch._protocol.transport.access import AccessDenied
from anabranch._protocol.transport.cluster import Record
from anabranch._protocol.codec import Transform, UpdateEncoder, changed
from anabranch._protocol.codec._directions import inflated
from anabranch._protocol.codec._shared_low_rank import Terms
from anabranch._protocol.codec.indices import decode_index
from anabranch._protocol.codec.ranges import saturated
from anabranch._protocol.codec.slices import Slices
from anabranch.errors import AnabranchError
from anabranch._base.formats import json_record
from anabranch._protocol.codec.frozen import MODE
from anabranch._protocol.privacy import pooled_count
from anabranch._protocol.privacy import masks
from anabranch._protocol.privacy.encrypted_buffers import CIPHERS, EncryptedBuffers, bare_key
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.privacy.floor import kind_of
from anabranch._protocol.privacy.hidden import Numbers, unpack
from anabranch._protocol.privacy.masked_parameters import is_asked as has_wide_parameters
from anabranch._protocol.privacy.ring_words import encoding_of
from anabranch._protocol.privacy.masked_buffers import MaskedBuffers, is_wide
from anabranch._protocol.privacy.sparse_update import mean_of
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.codec.tensor_list import SEGMENT, TensorIndex
from anabranch._protocol.transport.topics import Topics, Vector, digest_of_parts

OPENER = b"/opener"  # the record key of answers
STATED = ("rule", "bufferRule", "optimizer", "downlink", "unselected")  # in a report's aggregation
MEDIAN, AVERAGING = Choice("median"), Choice("sgd", (1.0,))


class Auditor:
    """Checks what a federation's topics hold."""

    def __init__(self, topics: Topics, rule: str = "weighted-mean", rate: float = 1.0,
                 key: ExchangeKey | None = None, *, expected_rule: str | None = None,
                 expected_optimizer: str | None = None) -> None:
        """Reads all of it.

        key: the job's, for sealed or masked updates
        expected_rule, expected_optimizer: as in the configuration; they override what reports state
        rule, rate: the same for a rule and for sgd(rate), unless they have their default values
        """
        self.key = key
        self.rule, self.rate, self.decode = rule, rate, topics.records.decode
        self._rule = expected_rule or (None if rule == "weighted-mean" else rule)
        self._optimizer = expected_optimizer or (None if rate == 1 else f"sgd({rate})")
        announcements = [self.decode(r.value or b"") for r in topics.read("plans")]
        self.opened = {a["plan"]["planId"]: a for a in announcements if a["plan"]}
        self.closed = {a["receipts"]["planId"]: a for a in reversed(announcements) if a["receipts"]}
        self.manifest = topics.manifest(announcements[-1]["manifest"])
        self._index = TensorIndex(self.manifest)
        self.reports = [json_record("rounds", r.value) for r in topics.read("rounds")]
        segments = (self.decode(r.value or b"") for r in topics.read("model") if r.key != b"manifest")
        stored = "u1" if self.manifest["encryption"] else "<f4"
        self.model: dict[tuple[int, int], Vector] = {
            (s["segment"], s["version"]): np.frombuffer(s["values"], stored)
            for s in segments if s["version"] >= 0}  # not the packed copy of version 0
        self.changes: dict[tuple[int, int, int], Fields] = {}
        self._directions = AllDirections()
        has_directions = any(a["plan"] and Terms.of(a["plan"]) for a in announcements)
        # Every version of an encrypted model is published in full, and its deltas only repeat ciphertexts.
        if has_directions or not self.manifest["encryption"] and any(
                b["snapshot"] for a in announcements for b in a["blocks"]):
            self.replay(topics)
        self.samples: dict[tuple[int, str], int] = {}  # that each update names
        self.mask_keys: dict[tuple[int, str], bytes] = {}
        self._sealed = False  # whether an update could not be unsealed
        self._unreadable: str | None = None  # why a record could not be decoded
        self._trimmed: dict[tuple[int, str], int] = {}  # when an update was sent, if its partition has a gap
        self._rejected: set[tuple[int, str]] = set()  # updates whose first copy is on the rejected topic
        self._incarnation = announcements[-1]["incarnation"]
        self.updates = self.complete_updates(topics)
        self._history = History()
        self.unconfirmed: list[int] = []  # rounds that differ, but may be correct
        self.unchecked: dict[int, str] = {}  # the reason for every round without a verdict

    def replay(self, topics: Topics) -> None:
        """Adds the versions of the model that changes lead to from what is there."""
        deltas = (self.decode(r.value or b"", branches=True) for r in topics.read("deltas"))
        for delta in sorted(deltas, key=lambda delta: delta["version"]):
            segment, version = delta["change"]["segment"], delta["version"]
            old = self.model.get((segment, delta["fromVersion"]))
            if version < 0:
                self._directions[segment, -version] = inflated(delta["change"]["values"],
                                                               self.manifest["segments"][segment])
            elif old is not None:
                self.changes[segment, delta["fromVersion"], version] = delta["change"]
                self.model.setdefault((segment, version), changed(old, delta["change"]))

    def complete_updates(self, topics: Topics) -> dict[tuple[int, str], dict[int, Fields]]:
        """By plan and client: the segments of the first update of which every part came."""
        records = list(topics.read("updates"))
        notes = (json_record("rejected", r.value) for r in topics.read("rejected"))
        refused = {(n["recordTopic"], n["recordPartition"], n["recordOffset"]): n for n in notes}
        first_offsets = {record.partition: record.offset for record in reversed(records)}
        trimmed = {partition for partition, offset in first_offsets.items() if offset > 0}
        readable, accepted = [], []
        for record in records:
            note = refused.get((record.topic, record.partition, record.offset))
            if (not note or note["planId"]) and (part := self._part(record, topics.federation)):
                readable.append((record, part))
                accepted += [] if note else [(record, part)]
        # A job that starts without state reads some updates again, and rejects what its predecessor counted.
        complete, first = self._assemble(accepted, trimmed), self._assemble(readable, trimmed)
        self._rejected = {update for update, segments in first.items() if segments != complete.get(update)}
        return {**first, **complete}

    def _assemble(self, records: list[tuple[Record, Fields]], trimmed: set[int]
                  ) -> dict[tuple[int, str], dict[int, Fields]]:
        began: defaultdict[tuple[tuple[int, str], int], dict[int, list[Fields]]] = defaultdict(dict)
        complete: dict[tuple[int, str], dict[int, Fields]] = {}
        for record, part in records:
            # An opener's answer counts for the sum that it was given for.
            name = f"{part['clientId']}/{part['session']}" if record.key == OPENER else part["clientId"]
            update = part["planId"], name
            parts = began[update, part["session"]]
            parts.setdefault(part["part"], part.get("segments", []))  # what comes again is a duplicate
            if len(parts) == part["parts"]:
                if record.partition in trimmed:
                    self._trimmed.setdefault(update, record.timestamp)
                segments = [s for sent in parts.values() for s in sent]
                complete.setdefault(update, {s["segment"]: s for s in segments})
                self.samples.setdefault(update, part["samples"])
                self.mask_keys.setdefault(update, part.get("maskKey", b""))
        return complete

    def _part(self, record: Record, federation: str) -> Fields | None:
        """None for anything but an update. The job may not have rejected such a record yet."""
        try:
            decoded = self.decode(record.value or b"", branches=True)
        except AnabranchError as problem:
            self._unreadable = str(problem)
            return None
        try:
            part = self.unsealed(decoded, federation)
        except AnabranchError:
            self._sealed = True
            return None
        return part if "parts" in part else None

    def unsealed(self, record: Fields, federation: str) -> Fields:
        if "sealed" not in record:
            return record
        content = self.key.open(federation, record["sealed"]) if self.key else None
        if content is None:
            raise AnabranchError("updates are encrypted to the job's key: pass its file with --key")
        return {**self.decode(content, branches=True), "maskKey": record["maskKey"]}

    def check_all(self) -> list[bool]:
        """Prints a verdict for every completed round; returns whether each that was checked agrees."""
        self._history, self.unconfirmed, self.unchecked = History(), [], {}
        verdicts = []
        for report in self.reports:
            self._history.enter(report)
            if report["outcome"] == "COMPLETED":
                verdicts.append(self._judge(report))
        return [verdict for verdict in verdicts if verdict is not None]

    def check(self, report: Fields) -> bool:
        """Whether the computed content of every trained block has the announced digest."""
        self._history.enter(report)
        return bool(self._judge(report))

    def _judge(self, report: Fields) -> bool | None:
        if reason := self._obstacle(report):
            return self._cannot_check(report, reason)
        if pooled_count.is_on(self.opened[plan_id(report)]["plan"]):
            report = _with_pooled_weight(report)
        blocks = {block: list(segments) for block, segments in
                  itertools.groupby(self.trained(report), lambda segment: segment["block"])}
        encoded = sum(any(self.is_encoded(report, each) for each in block) for block in blocks.values())
        doubts = {block: self._doubt(report, segments) for block, segments in blocks.items()}
        tensors = self._tensors(report)
        wrong = [block for block, segments in blocks.items()
                 if not any(self._confirm(report, segments, methods, tensors)
                            for methods in self._candidates(report, thorough=not doubts[block]))]
        if wrong or encoded:
            self._history.lose(report)
        self._history.residual |= encoded > 0
        other = [f"the weight of {c['clientId']}" for c in report["contributions"]
                 if not self.weighs_as_sent(report, c)]
        other += [f"the directions of block {block}" for block, segments in blocks.items()
                  if not all(self._has_next_directions(report, each, tensors[False]) for each in segments)]
        certain = [block for block in wrong if not doubts[block]]
        if wrong and not certain and not other:
            self.unconfirmed.append(report["round"])
            return self._cannot_check(report, str(doubts[wrong[0]]))
        announced = self.closed[plan_id(report)]["blocks"]
        other = [f"block {block} version {announced[block]['version']}" for block in certain] + other
        print(f"round {report['round']}: {len(blocks)} blocks of {len(report['contributions'])} updates, "
              + (f"NOT AS ANNOUNCED: {', '.join(other)}" if other else "as announced")
              + (f"; {encoded} from their published deltas only: cannot check the aggregation, because "
                 "deltas also contain the residuals of earlier rounds" if encoded else ""))
        return not other

    def _cannot_check(self, report: Fields, reason: str) -> bool | None:
        self._history.lose(report)
        self.unchecked[report["round"]] = reason
        print(encodable(f"round {report['round']}: cannot check: {reason}"))
        return None

    def _obstacle(self, report: Fields) -> str | None:
        """Why a round cannot be recomputed at all."""
        plan = self.opened.get(plan_id(report), {}).get("plan")
        noise = plan and plan["training"]["noise"]
        if noise and noise["by"] == "JOB":
            return "the job's noise is secret"
        if ("lost-segments" in report["warnings"] if "warnings" in report  # not stored before 0.6
                else "segments stay as they were" in (report["note"] or "")):
            return "the job reports that it left segments unchanged, after a wrong mask or a lost record"
        if not report["contributions"]:
            return "its report omits the list of updates to limit its size"
        if found := self._missing(report):
            kind, missing = found
            if self._sealed and kind == "update" and kind_of(plan) != "plain":
                return f"updates are {kind_of(plan)}: pass the job's private key with --key"
            if kind != "update":
                return f"{missing} {'are' if kind == 'directions' else 'is'} no longer available"
            return (f"{missing} is not on the topic, or {self._unreadable}" if self._unreadable
                    else f"{missing} was deleted: set kafka.keep-updates to true to keep updates")
        if self._uses_updates(report):
            try:
                self._candidates(report)
            except ValueError as unknown:
                return f"it used a plug-in or a method of a newer release ({unknown})"
        return None

    def _doubt(self, report: Fields, segments: list[Fields]) -> str | None:
        """Why a correct version of a block may differ from the recomputed one."""
        roles = {each["role"] for each in segments if not self.is_encoded(report, each)}
        if not roles:
            return None
        stated, plan, contributions = report.get("aggregation"), plan_id(report), report["contributions"]
        if unknown := {*(stated or ()), *report["mixing"]} - {*STATED, *Mixing._fields}:
            return f"its report has the setting '{min(unknown)}' of a newer release"
        if not stated and not (self._rule and self._optimizer):
            return "its report does not state the rule and the optimizer: pass --rule and --optimizer"
        if not stated and (report["ledger"]["surplus"] or any(
                each["bufferScale"] < 1 or each["scale"] < 1 and self._has_weights(report)
                for each in contributions)):
            return "the report of an earlier release does not state how updates were selected or clipped"
        if "BUFFER" in roles and stated and stated["unselected"] is None:
            return "its report is too large to list the unselected updates, whose buffers count"
        stateful = ARRAYS[self._candidates(report)[0].optimizer.name] or report["mixing"]["recalled"]
        if roles != {"BUFFER"} and stateful and self._history.doubt:
            return f"the server optimizer's state is unknown, because {self._history.doubt}"
        before, after = (each[plan]["blocks"][segments[0]["block"]] for each in (self.opened, self.closed))
        residual = self._history.residual or self._history.doubt and before["snapshot"] and not after["snapshot"]
        if roles != {"BUFFER"} and residual:
            return "the version may include the residual of an earlier downlink.preset"
        for each in contributions:
            update = answer(report, each)
            if update[0] not in self.opened and SEGMENT in self.updates[update]:
                return f"the plan that {each['clientId']} answered is no longer available"
            if update in self._rejected and report["incarnation"] < self._incarnation:
                return f"a later job may have rejected the copy of {each['clientId']}'s update that counted"
            if update in self._trimmed and (report["ledger"]["duplicate"] or self._trimmed[update] > (
                    datetime.fromisoformat(report["timing"]["closedAt"].replace("Z", "+00:00"))
                    .timestamp() * 1000)):
                return f"the update of {each['clientId']} may be a second one, after the first was deleted"
        return None

    def _has_weights(self, report: Fields) -> bool:
        return bool(self.opened[plan_id(report)]["plan"]["encoding"]["reference"] != "DELTA")

    def _uses_updates(self, report: Fields) -> bool:
        return not all(self.is_encoded(report, segment) for segment in self.trained(report))

    def _candidates(self, report: Fields, thorough: bool = False) -> list[Methods]:
        """The methods that may have made a round's version, the most likely first."""
        if not self._uses_updates(report):
            return [Methods(MEDIAN, MEDIAN, AVERAGING)]  # not used
        stated = report.get("aggregation") or {}
        rule = parse(self._rule or stated.get("rule", "weighted-mean"), RULES)
        optimizer = parse(self._optimizer or stated.get("optimizer", "sgd"), OPTIMIZERS)
        if rule.name == "majority-vote" or stated and stated["bufferRule"] != stated["rule"]:
            buffer_rules = [parse(stated["bufferRule"], RULES) if stated and not self._rule else MEDIAN]
        else:
            buffer_rules = [rule] if stated else [rule, MEDIAN]
        ulps = (0, -1, 1) if thorough and optimizer.name == "adam" else (0,)
        return [Methods(rule, buffer_rule, optimizer, (first, second))
                for buffer_rule, first, second in itertools.product(buffer_rules, ulps, ulps)]

    def missing(self, report: Fields) -> str | None:
        """What a round needs and the topics do not hold."""
        found = self._missing(report)
        return found[1] if found else None

    def _missing(self, report: Fields) -> tuple[str, str] | None:
        """Returns the kind of record, and its description."""
        plan = plan_id(report)
        if plan not in self.opened or plan not in self.closed:
            return "announcement", "an announcement"
        noise = self.opened[plan]["plan"]["training"]["noise"]
        if noise and noise["by"] == "JOB":
            return "noise", "the job's noise"
        for segment in self.trained(report):
            index, (old, new) = segment["index"], self.versions(report, segment)
            if (index, old) not in self.model:
                return "model", f"version {old} of block {segment['block']}"
            if self.is_encoded(report, segment) and (index, old, new) not in self.changes:
                return "delta", f"the delta from version {old} of block {segment['block']} to version {new}"
        if (block := self._directions.first_missing(self.opened[plan], self.manifest)) is not None:
            return "directions", f"the directions of block {block}"
        if self._uses_updates(report) or Terms.of(self.opened[plan]["plan"]):
            for contribution in report["contributions"] + _unselected(report):
                if answer(report, contribution) not in self.updates:
                    return "update", f"the update of {contribution['clientId']}"
            if kind_of(self.opened[plan]["plan"]) == "masked" and self._lacks_answers(report):
                return "answer", "the answer of an unmasking server"
        return None

    def _lacks_answers(self, report: Fields) -> bool:
        """Answers for another set of updates than the report's are evidence, not an obstacle."""
        plan, own = plan_id(report), str(self._session(report))
        sessions = [name.partition("/")[2] for of, name in self.updates if of == plan and "/" in name]
        servers = self.opened[plan]["plan"]["protection"]["openers"]
        threshold = servers["threshold"] if servers else 0
        return sessions.count(own) < threshold and (own in sessions or not sessions)

    def trained(self, report: Fields) -> list[Fields]:
        return [s for s in self.manifest["segments"] if s["block"] in report["plan"]["trainedBlocks"]]

    def versions(self, report: Fields, segment: Fields) -> list[int]:
        """Of the segment's block, before and after the round."""
        return [announcements[plan_id(report)]["blocks"][segment["block"]]["version"]
                for announcements in (self.opened, self.closed)]

    def is_encoded(self, report: Fields, segment: Fields) -> bool:
        """Whether a change was encoded; it then holds more than the updates of its round."""
        opened, closed = self.opened[plan_id(report)], self.closed[plan_id(report)]
        deltas = segment["role"] != "BUFFER" and opened["plan"]["encoding"]["reference"] == "DELTA"
        block, (old, new) = segment["block"], self.versions(report, segment)
        if (not deltas or old == new or closed["blocks"][block]["snapshot"] is None
                or self.manifest["encryption"]):
            return False
        return not {MODE, "anabranch.lossless"} & opened["plan"]["training"]["extra"].keys() or not are_exact(
            self.changes.get((each["index"], old, new)) for each in self.manifest["segments"]
            if each["block"] == block)

    def _tensors(self, report: Fields) -> dict[bool, TrainedTensors]:
        """What the round has trained, by whether a segment is one of buffers."""
        plan = self.opened[plan_id(report)]["plan"]
        return {buffer: TrainedTensors(self.manifest, self._index, plan, (
            self.updates.get(answer(report, each))
            for each in report["contributions"] + (_unselected(report) if buffer else [])))
            for buffer in (False, True)}

    def _confirm(self, report: Fields, segments: list[Fields], methods: Methods,
                 tensors: dict[bool, TrainedTensors]) -> bool:
        """Recomputes a block. If it has the announced digest, later rounds continue from it."""
        results = [self._next(report, each, methods, tensors[each["role"] == "BUFFER"]) for each in segments]
        digests = b"".join(hashlib.sha256(content.tobytes()).digest() for content, _ in results)
        announced = self.closed[plan_id(report)]["blocks"][segments[0]["block"]]
        if hashlib.sha256(digests).digest() != announced["digest"]:
            return False
        for segment, (content, state) in zip(segments, results):
            self._history.states[segment["index"]] = state
            self.model.setdefault((segment["index"], announced["version"]), content)
        return True

    def _next(self, report: Fields, segment: Fields, methods: Methods, tensors: TrainedTensors
              ) -> tuple[Vector, State]:
        old = self.model[segment["index"], self.versions(report, segment)[0]]
        state = self._history.states.get(segment["index"], State())
        if self.is_encoded(report, segment):
            return tensors.keep(segment, old, self.with_change(report, segment)), state
        if tensors.untouched(segment) and (segment["role"] == "BUFFER" or not report["mixing"]["recalled"]):
            return old, state
        if self.manifest["encryption"]:
            return self.with_ciphertexts(report, segment), state
        if is_wide(self.opened[plan_id(report)]["plan"], segment):
            return tensors.keep(segment, old, self.with_wide_buffers(report, segment)), state
        return self._stepped(report, segment, methods, tensors)

    def weighs_as_sent(self, report: Fields, contribution: Fields) -> bool:
        """Hidden values have their weight in them, so the job has no say in it."""
        plan = self.opened[plan_id(report)]["plan"]
        samples = self.samples.get(answer(report, contribution))
        return kind_of(plan) != "masked" and not Terms.of(plan) or not samples or bool(
            pooled_count.is_on(plan) or contribution["weight"] == min(samples, plan["maxSamples"]))

    def with_ciphertexts(self, report: Fields, segment: Fields) -> Vector:
        """The bytes of an encrypted segment's new version."""
        encryption, index = self.manifest["encryption"], segment["index"]
        total = self.model[index, self.versions(report, segment)[0]].tobytes()
        updates = [update[index]["values"] for each in report["contributions"]
                   if index in (update := self.updates[answer(report, each)])]
        if wide := EncryptedBuffers.of(self.manifest, segment):
            return np.frombuffer(wide.next_version(total, updates), "u1")
        slices = Slices.of(self.opened[plan_id(report)]["plan"])
        for sent in filter(None, updates if not slices or slices.includes(segment) else ()):
            total = CIPHERS[encryption["cipher"]].add(bare_key(encryption), total, sent, segment["length"])
        return np.frombuffer(total, "u1")

    def with_wide_buffers(self, report: Fields, segment: Fields) -> Vector:
        """A masked buffer segment's new version, in the wide encoding."""
        index, contributions = segment["index"], report["contributions"]
        updates = [self.updates[answer(report, each)][index]["values"] for each in contributions]
        # A server that does not know the encoding answers with fewer words, and the job ignores it.
        answers = {number: values for number, values in self.answers(report, index).items()
                   if len(values) == len(updates[0])}
        return MaskedBuffers(self.opened[plan_id(report)]["plan"], self.manifest, segment).mean(
            updates, answers, self.model[index, self.versions(report, segment)[0]],
            sum(each["weight"] for each in contributions))

    def answers(self, report: Fields, segment: int) -> dict[int, bytes]:
        """What the unmasking servers sent for a segment of this round's sum, by their numbers."""
        plan = plan_id(report)
        servers = self.opened[plan]["plan"]["protection"]["openers"]
        if not servers:  # masks between sites cancel in the sum
            return {}
        session = self._session(report)
        return {number: found[segment]["values"] for number in range(1, len(servers["signers"]) + 1)
                if (found := self.updates.get((plan, f"opener-{number}/{session}")))}

    def _session(self, report: Fields) -> int:
        keys = (self.mask_keys[answer(report, each)] for each in report["contributions"])
        return int.from_bytes(digest_of_parts(keys)[:8], "big", signed=True) | 1

    def unmasked(self, report: Fields, sent: list[Fields], words: int | None = None) -> Numbers:
        """The sum of masked segments; nonsense unless openers have answered for just these."""
        asked, one = self.opened[plan_id(report)]["plan"]["protection"], sent[0]
        words = one["count"] if words is None else words
        answers = {number: unpack(values, words, asked["bits"])
                   for number, values in self.answers(report, one["segment"]).items()}
        total = np.sum([unpack(each["values"], words, asked["bits"]) for each in sent], axis=0)
        return masks.opened(total, answers, asked["bits"])

    def with_change(self, report: Fields, segment: Fields) -> Vector:
        """A segment's new version, by the change that was published."""
        old, new = self.versions(report, segment)
        return changed(self.model[segment["index"], old], self.changes[segment["index"], old, new])

    def with_mean(self, report: Fields, segment: Fields) -> Vector:
        """A segment's new version, by the round's rule and optimizer."""
        tensors = self._tensors(report)[segment["role"] == "BUFFER"]
        return self._stepped(report, segment, self._candidates(report)[0], tensors)[0]

    def _stepped(self, report: Fields, segment: Fields, methods: Methods, tensors: TrainedTensors
                 ) -> tuple[Vector, State]:
        opened, buffer = self.opened[plan_id(report)], segment["role"] == "BUFFER"
        old = self.model[segment["index"], self.versions(report, segment)[0]]
        state = self._history.states.get(segment["index"], State())
        sent = [(c, said) for c in report["contributions"] + (_unselected(report) if buffer else [])
                if (said := payload(self.updates[answer(report, c)], segment, old, c["clientId"],
                                    self.opened.get(answer(report, c)[0], opened)["plan"], self.manifest))]
        if not sent:  # it is in nobody's span
            return old, state
        folds = [_fold(report, c, said, buffer) for c, said in sent]
        if Terms.of(opened["plan"]) and not buffer:
            mean = self._low_rank_sum(report, segment).mean(sum(fold.weight for fold in folds))
        elif kind_of(opened["plan"]) == "masked":
            mean = self._masked_mean(report, segment, folds)
        else:
            mean = combine(methods.buffer_rule if buffer else methods.rule, folds, opened["plan"],
                           self.manifest, segment, saturated(old))
        share = sum(c["weight"] for c, _ in sent) / sum(c["weight"] for c in report["contributions"])
        mixing = Mixing(*(report["mixing"][name] for name in Mixing._fields)).of_block(share)
        step = Step(AVERAGING if buffer else methods.optimizer, methods.ulps,
                    mixing.of_buffers() if buffer else mixing, folds[0].update["reference"] != "DELTA",
                    tensors.untouched(segment), partial(tensors.keep, segment))
        return step.apply(old, mean, state)

    def _low_rank_sum(self, report: Fields, segment: Fields) -> LowRankSum:
        plan, index = self.opened[plan_id(report)]["plan"], segment["index"]
        parts = [self.updates[answer(report, each)].get(index) for each in report["contributions"]]
        return LowRankSum(plan, self.manifest, segment, filter(None, parts),
                          self.answers(report, index) if kind_of(plan) == "masked" else {},
                          self._directions.of(plan, segment, self.versions(report, segment)[0]))

    def _has_next_directions(self, report: Fields, segment: Fields, tensors: TrainedTensors) -> bool:
        """Whether the job has published the directions and ranges that follow from the round's sum."""
        is_sent = any(segment["index"] in self.updates.get(answer(report, each), ())
                      for each in report["contributions"])
        if not (Terms.of(self.opened[plan_id(report)]["plan"]) and is_sent) or (
                segment["role"] == "BUFFER" or tensors.untouched(segment)):
            return True
        published = self._directions.get((segment["index"], self.versions(report, segment)[1]))
        weight = sum(each["weight"] for each in report["contributions"])
        return published == self._low_rank_sum(report, segment).next_content(weight)

    def _masked_mean(self, report: Fields, segment: Fields, folds: list[Fold]) -> Doubles:
        one = folds[0].update  # all have its positions and its transform
        plan = self.opened[plan_id(report)]["plan"]
        sparse = UpdateEncoder("", plan, self.manifest).sparse
        if sparse and segment["role"] != "BUFFER":
            words = self.unmasked(report, [fold.update for fold in folds], sparse.words(segment, one["count"]))
            return mean_of(sparse, segment,
                           decode_index(one["indexCode"], one["index"], one["count"], segment["length"]), words,
                           2.0**unit_exponent(plan, segment), [fold.weight for fold in folds],
                           self.model[segment["index"], self.versions(report, segment)[0]])
        transform = Transform(one["transform"], self.manifest, segment)
        total = np.zeros(transform.coefficients)
        positions = decode_index(one["indexCode"], b"", one["count"], transform.coefficients)
        if has_wide_parameters(plan, segment):
            total[positions] = encoding_of(plan, segment).mean(
                [fold.update["values"] for fold in folds], self.answers(report, segment["index"]),
                one["count"], sum(fold.weight for fold in folds))
            return transform.inverse(total)
        total[positions] = self.unmasked(report, [fold.update for fold in folds])
        exponent = unit_exponent(plan, segment)
        return transform.inverse(np.ldexp(total, exponent) / sum(fold.weight for fold in folds))


def _with_pooled_weight(report: Fields) -> Fields:
    """Only the total of masked weights is known, and any split of it gives the same result."""
    first, *others = report["contributions"]
    rest = int(report["metrics"][pooled_count.REPORTED]) - len(others)
    return {**report, "contributions": [{**first, "weight": rest}, *({**each, "weight": 1} for each in others)]}


def _unselected(report: Fields) -> list[Fields]:
    """The updates that a selection left out, as contributions without weight."""
    return [{**each, "weight": 0} for each in (report.get("aggregation") or {}).get("unselected") or []]


def _fold(report: Fields, contribution: Fields, update: Fields, buffer: bool) -> Fold:
    if buffer:
        return Fold(update, max(1, contribution["weight"]), clip=contribution["bufferScale"])
    weight, scale = contribution["weight"], contribution["scale"]
    if update["reference"] == "DELTA" or scale == 1:
        return Fold(update, weight, scale)
    # Earlier releases do not report the discount.
    discount = contribution.get("discount", scale if report["mixing"]["kept"] else 1.0)
    return Fold(update, weight, discount, scale / discount if scale < discount else 1.0)


def plan_id(report: Fields) -> int:
    """As a number, which other records have; JSON has it as text."""
    return int(report["plan"]["planId"])


def answer(report: Fields, contribution: Fields) -> tuple[int, str]:
    """Plan and client of an update that counted; it may be for an earlier plan than the report's."""
    return int(contribution["planId"] or plan_id(report)), contribution["clientId"]


def main() -> None:
    options = read_options(invitation_to)
    key = options.key_file and ExchangeKey.read(options.key_file)
    try:
        auditor = Auditor(Topics(options.invitation), key=key, expected_rule=options.rule,
                          expected_optimizer=options.optimizer)
    except AccessDenied:
        print("the brokers deny access. The auditor reads updates and reports, which a site's invitation does "
              "not permit: pass the operator's, such as operator.invite in the folder of 'serve'",
              file=sys.stderr)
        sys.exit(2)
    agree = auditor.check_all()
    print(f"{sum(agree)} of {len(agree)} checked rounds are as announced"
          + (f"; {len(auditor.unchecked)} could not be checked" if auditor.unchecked else ""))
    sys.exit(1 if not all(agree) else 2 if not agree or auditor.unconfirmed else 0)


if __name__ == "__main__":
    main()
