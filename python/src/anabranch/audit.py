# SPDX-License-Identifier: Apache-2.0
"""Computes the versions of closed rounds anew from the clients' updates, and compares digests.

    python -m anabranch.audit --brokers localhost:9092 --federation demo

Whoever may read a federation's topics can check so that every version is the mean of the updates
that its round report names, to the last bit. It takes what the topics still hold: the newest rounds.
Where the job encodes changes of the model (downlink.preset), a change holds what was left out of all
before it, so the updates of its round do not give it. Checked is then that the published changes lead
to the announced versions.
Sealed and masked updates take the job's key, which shows no masked one; encrypted ones take none.
Noise that the job has added is secret, so such rounds cannot be checked.
Exit code 1 when a version differs, 2 when there was no round to check.
"""
from __future__ import annotations

import argparse
import hashlib
import sys
from collections import defaultdict

import numpy as np

from anabranch.audit_lists import TrainedTensors, are_exact, payload
from anabranch.bands import BandedSum
from anabranch.codec import PLAIN, Transform, changed, decode_segment
from anabranch.codec.indices import decode_index
from anabranch.codec.ranges import saturated, tensors_of
from anabranch.errors import AnabranchError
from anabranch.formats import json_record
from anabranch.frozen import MODE
from anabranch.invitation import Invitation
from anabranch.privacy import masks
from anabranch.privacy.encrypted_buffers import CIPHERS, EncryptedBuffers, bare_key
from anabranch.privacy.envelope import ExchangeKey
from anabranch.privacy.floor import kind_of
from anabranch.privacy.hidden import Numbers, unpack
from anabranch.privacy.masked_buffers import MaskedBuffers, is_wide
from anabranch.records import Fields
from anabranch.tensor_list import TensorIndex
from anabranch.topics import Topics, Vector, digest_of_parts

OPENER = b"/opener"  # the record key of answers


class Auditor:
    """Checks what a federation's topics hold."""

    def __init__(self, topics: Topics, rule: str = "weighted-mean", rate: float = 1.0,
                 key: ExchangeKey | None = None) -> None:
        """Reads all of it; key: the job's."""
        self.key = key
        self.rule, self.rate, self.decode = rule, rate, topics.records.decode
        announcements = [self.decode(r.value or b"") for r in topics.read("plans")]
        self.opened = {a["plan"]["planId"]: a for a in announcements if a["plan"]}
        self.closed = {a["receipts"]["planId"]: a for a in reversed(announcements) if a["receipts"]}
        self.manifest = topics.manifest(announcements[-1]["manifest"])
        self._index = TensorIndex(self.manifest)
        self.reports = [json_record("rounds", r.value) for r in topics.read("rounds")]
        segments = (self.decode(r.value or b"") for r in topics.read("model") if r.key != b"manifest")
        stored = "u1" if self.manifest["encryption"] else "<f4"
        self.model: dict[tuple[int, int], Vector] = {
            (s["segment"], s["version"]): np.frombuffer(s["values"], stored) for s in segments}
        self.changes: dict[tuple[int, int, int], Fields] = {}
        if any(block["snapshot"] for a in announcements for block in a["blocks"]):
            self.replay(topics)
        self.samples: dict[tuple[int, str], int] = {}  # that each update names
        self.mask_keys: dict[tuple[int, str], bytes] = {}
        self.updates = self.complete_updates(topics)
        # What clients said together that send innovations alone, by segment; None once a round is missing.
        self.recalled: dict[int, Vector] | None = {}

    def replay(self, topics: Topics) -> None:
        """Adds the versions of the model that changes lead to from what is there."""
        deltas = (self.decode(r.value or b"", branches=True) for r in topics.read("deltas"))
        for delta in sorted(deltas, key=lambda delta: delta["version"]):
            segment, version = delta["change"]["segment"], delta["version"]
            old = self.model.get((segment, delta["fromVersion"]))
            if old is not None:
                self.changes[segment, delta["fromVersion"], version] = delta["change"]
                self.model.setdefault((segment, version), changed(old, delta["change"]))

    def complete_updates(self, topics: Topics) -> dict[tuple[int, str], dict[int, Fields]]:
        """By plan and client: the segments of the first update of which every part came."""
        records = list(topics.read("updates"))
        notes = (json_record("rejected", r.value) for r in topics.read("rejected"))
        refused = {(n["recordTopic"], n["recordPartition"], n["recordOffset"]) for n in notes}
        began: defaultdict[tuple[tuple[int, str], int], dict[int, list[Fields]]] = defaultdict(dict)
        complete: dict[tuple[int, str], dict[int, Fields]] = {}
        for record in records:
            if (record.topic, record.partition, record.offset) not in refused:
                part = self.unsealed(self.decode(record.value or b"", branches=True), topics.federation)
                # An opener's answer counts for the sum that it was given for.
                name = f"{part['clientId']}/{part['session']}" if record.key == OPENER else part["clientId"]
                update = part["planId"], name
                parts = began[update, part["session"]]
                parts.setdefault(part["part"], part["segments"])  # what comes again is a duplicate
                if len(parts) == part["parts"]:
                    segments = [s for sent in parts.values() for s in sent]
                    complete.setdefault(update, {s["segment"]: s for s in segments})
                    self.samples.setdefault(update, part["samples"])
                    self.mask_keys.setdefault(update, part.get("maskKey", b""))
        return complete

    def unsealed(self, record: Fields, federation: str) -> Fields:
        if "sealed" not in record:
            return record
        content = self.key.open(federation, record["sealed"]) if self.key else None
        if content is None:
            raise AnabranchError("updates are sealed: pass the job's private key with --key")
        return {**self.decode(content, branches=True), "maskKey": record["maskKey"]}

    def check_all(self) -> list[bool]:
        """Prints what became of every completed round; returns whether each that was checked agrees."""
        agree = []
        for report in self.reports:
            if report["outcome"] == "COMPLETED":
                missing = self.missing(report)
                if missing:
                    self.recalled = None
                    print(f"round {report['round']}: not checked, {missing} is no longer available")
                else:
                    agree += [self.check(report)]
        return agree

    def missing(self, report: Fields) -> str | None:
        plan = plan_id(report)
        if plan not in self.opened or plan not in self.closed:
            return "an announcement"
        noise = self.opened[plan]["plan"]["training"]["noise"]
        if noise and noise["by"] == "JOB":
            return "the job's noise"
        for segment in self.trained(report):
            index, (old, new) = segment["index"], self.versions(report, segment)
            if (index, old) not in self.model:
                return f"version {old} of block {segment['block']}"
            if self.is_encoded(report, segment) and (index, old, new) not in self.changes:
                return f"the delta from version {old} of block {segment['block']} to version {new}"
        if report["mixing"]["recalled"] and (self.recalled is None
                                             or report["round"] > 1 and not self.recalled):
            return "the state from earlier rounds"
        if not all(self.is_encoded(report, segment) for segment in self.trained(report)):
            for contribution in report["contributions"]:
                if answer(report, contribution) not in self.updates:
                    return f"the update of {contribution['clientId']}"
        return None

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
        if not deltas or old == new or closed["blocks"][block]["snapshot"] is None:
            return False
        return MODE not in opened["plan"]["training"]["extra"] or not are_exact(
            self.changes.get((each["index"], old, new)) for each in self.manifest["segments"]
            if each["block"] == block)

    def check(self, report: Fields) -> bool:
        """Whether the computed content of every trained block has the announced digest."""
        digests: defaultdict[int, bytes] = defaultdict(bytes)
        other, encoded = [], set()
        tensors = TrainedTensors(self.manifest, self._index, self.opened[plan_id(report)]["plan"],
                                 (self.updates.get(answer(report, each)) for each in report["contributions"]))
        for segment in self.trained(report):
            old = self.model[segment["index"], self.versions(report, segment)[0]]
            if self.is_encoded(report, segment):
                content = self.with_change(report, segment)
                encoded.add(segment["block"])
            elif tensors.untouched(segment) and not report["mixing"]["recalled"]:
                content = old
            elif self.manifest["encryption"]:
                content = self.with_ciphertexts(report, segment)
            elif is_wide(self.opened[plan_id(report)]["plan"], segment):
                content = self.with_wide_buffers(report, segment)
            else:
                content = self.with_mean(report, segment)
            if not self.manifest["encryption"]:
                content = tensors.keep(segment, old, content)
            digests[segment["block"]] += hashlib.sha256(content.tobytes()).digest()
        for block, each in digests.items():
            announced = self.closed[plan_id(report)]["blocks"][block]
            if hashlib.sha256(each).digest() != announced["digest"]:
                other += [f"block {block} version {announced['version']}"]
        other += [f"the weight of {c['clientId']}" for c in report["contributions"]
                  if not self.weighs_as_sent(report, c)]
        updates = len(report["contributions"])
        print(f"round {report['round']}: {len(digests)} blocks of {updates} updates, "
              + (f"NOT AS ANNOUNCED: {', '.join(other)}" if other else "as announced")
              + (f"; {len(encoded)} from their published deltas, which also "
                 "contain the residuals of earlier rounds" if encoded else ""))
        return not other

    def weighs_as_sent(self, report: Fields, contribution: Fields) -> bool:
        """Hidden values have their weight in them, so the job has no say in it."""
        plan = self.opened[plan_id(report)]["plan"]
        samples = self.samples.get(answer(report, contribution))
        return kind_of(plan) != "masked" or not samples or bool(
            contribution["weight"] == min(samples, plan["maxSamples"]))

    def with_ciphertexts(self, report: Fields, segment: Fields) -> Vector:
        """The bytes of an encrypted segment's new version."""
        encryption, index = self.manifest["encryption"], segment["index"]
        total = self.model[index, self.versions(report, segment)[0]].tobytes()
        updates = [update[index]["values"] for each in report["contributions"]
                   if index in (update := self.updates[answer(report, each)])]
        if wide := EncryptedBuffers.of(self.manifest, segment):
            return np.frombuffer(wide.next_version(total, updates), "u1")
        for sent in updates:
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
        servers = self.opened[plan]["plan"]["protection"]["openers"]["signers"]
        keys = (self.mask_keys[answer(report, each)] for each in report["contributions"])
        session = int.from_bytes(digest_of_parts(keys)[:8], "big", signed=True) | 1
        return {number: found[segment]["values"] for number in range(1, len(servers) + 1)
                if (found := self.updates.get((plan, f"opener-{number}/{session}")))}

    def unmasked(self, report: Fields, sent: list[Fields]) -> Numbers:
        """The sum of masked segments; nonsense unless openers have answered for just these."""
        asked, one = self.opened[plan_id(report)]["plan"]["protection"], sent[0]
        answers = {number: unpack(values, one["count"], asked["bits"])
                   for number, values in self.answers(report, one["segment"]).items()}
        total = np.sum([unpack(each["values"], one["count"], asked["bits"]) for each in sent], axis=0)
        return masks.opened(total, answers, asked["bits"])

    def with_change(self, report: Fields, segment: Fields) -> Vector:
        """A segment's new version, by the change that was published."""
        old, new = self.versions(report, segment)
        return changed(self.model[segment["index"], old], self.changes[segment["index"], old, new])

    def with_mean(self, report: Fields, segment: Fields) -> Vector:
        """A segment's new version, by the updates' mean."""
        opened, index = self.opened[plan_id(report)], segment["index"]
        q = next(g["unitExponent"] for g in opened["plan"]["grids"] if g["block"] == segment["block"])
        old = self.model[index, self.versions(report, segment)[0]]
        scale = "bufferScale" if segment["role"] == "BUFFER" else "scale"
        sent = [(c["weight"], c[scale], said) for c in report["contributions"]
                if (said := payload(self.updates[answer(report, c)], segment, old, c["clientId"],
                                    self.opened.get(answer(report, c)[0], opened)["plan"], self.manifest))]
        if not sent:  # it is in nobody's span
            return old
        one = sent[0][2]  # all have its reference and its transform
        transform = Transform(one["transform"], self.manifest, segment)
        n = transform.coefficients
        acc, omega = np.zeros(n, np.int64), np.zeros(n, np.int64)
        hidden, votes = kind_of(opened["plan"]) == "masked", self.rule == "majority-vote"
        buffer, mixing, finite = segment["role"] == "BUFFER", report["mixing"], saturated(old)
        banded = BandedSum(opened["plan"], n, None if buffer else [n] if transform.code[0] != PLAIN
                           else [end for _, end in tensors_of(self.manifest, segment)])
        if hidden:
            elements = decode_index(one["indexCode"], b"", one["count"], n)
            acc[elements] = self.unmasked(report, [update for _, _, update in sent])
            omega += sum(weight for weight, _, _ in sent)
        for weight, scale, update in [] if hidden else sent:
            elements, x = decode_segment(update, n)
            if one["reference"] != "DELTA" and scale < 1 and (buffer or not mixing["kept"]):
                start = finite[elements].astype(np.float64)  # clipping scales the change
                x, scale = (start + scale * (x - start)).astype("<f4"), 1.0
            if votes:
                acc[elements] += np.sign(x).astype(np.int64)
            else:
                banded.add(elements, np.ldexp(float(weight), -q) * scale * x.astype(np.float64))
            omega[elements if self.rule == "coordinate-count-mean" else slice(None)] += weight
        mean = transform.inverse(np.sign(acc).astype(np.float64) if votes
                                 else np.ldexp(acc.astype(np.float64), q) / np.maximum(omega, 1) if hidden
                                 else banded.mean(q, np.maximum(omega, 1)))
        share = sum(weight for weight, _, _ in sent) / sum(c["weight"] for c in report["contributions"])
        if mixing["damped"] and share < 1:
            root = np.sqrt(share)
            mixing = {**mixing, "reach": root * mixing["reach"], "kept": 1 - root * (1 - mixing["kept"])}
        mean = mean * (1.0 - mixing["kept"] if buffer else mixing["reach"])
        if one["reference"] != "DELTA":
            mean = mean + mixing["kept"] * finite.astype(np.float64)
        if mixing["recalled"] and not buffer:
            assert self.recalled is not None
            mean = mean + mixing["recalled"] * self.recalled.get(index, np.zeros(1)).astype(np.float64)
            self.recalled[index] = mean.astype("<f4")
        rate = 1.0 if buffer else self.rate
        kept = 1.0 if one["reference"] == "DELTA" else 1.0 - rate
        greatest = float(np.finfo("<f4").max)
        new = np.clip(kept * finite.astype(np.float64) + rate * mean, -greatest, greatest).astype("<f4")
        new = np.where(np.isinf(old) & (new == finite), old, new)
        return np.where(omega > 0, new, old) if transform.code[0] == PLAIN else new


def plan_id(report: Fields) -> int:
    """As a number, which other records have; JSON has it as text."""
    return int(report["plan"]["planId"])


def answer(report: Fields, contribution: Fields) -> tuple[int, str]:
    """Plan and client of an update that counted; it may be for an earlier plan than the report's."""
    return int(contribution["planId"] or plan_id(report)), contribution["clientId"]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m anabranch.audit",
        description="Recompute the versions of closed rounds and compare their digests.")
    where = parser.add_mutually_exclusive_group(required=True)
    where.add_argument("--federation", help="name of the federation")
    where.add_argument("--invitation", metavar="FILE", help="invitation of a user who may read its topics")
    parser.add_argument("--brokers", default="localhost:9092", help="comma-separated host:port")
    parser.add_argument("--rule", default="weighted-mean",
                        choices=["weighted-mean", "coordinate-count-mean", "majority-vote"],
                        help="aggregation.rule of the federation's configuration")
    parser.add_argument("--server-learning-rate", type=float, default=1.0, metavar="RATE",
                        help="the rate of sgd(RATE), if aggregation.optimizer has one")
    parser.add_argument("--key", metavar="FILE", help="the job's private key, for sealed or masked updates")
    args = parser.parse_args()
    invited = (Invitation.read(args.invitation) if args.invitation
               else Invitation(args.federation, args.brokers.split(",")))
    key = args.key and ExchangeKey.read(args.key)
    auditor = Auditor(Topics(invited), args.rule, args.server_learning_rate, key)
    agree = auditor.check_all()
    print(f"{sum(agree)} of {len(agree)} checked rounds are as announced")
    sys.exit(2 if not agree else 0 if all(agree) else 1)


if __name__ == "__main__":
    main()
