# SPDX-License-Identifier: Apache-2.0
"""Audits a run of every built-in choice, which RunRecorder records with the Java code."""

from __future__ import annotations

import base64
import collections
import contextlib
import io
import json
import pathlib
import shutil
import subprocess
import unittest
from collections.abc import Iterator
from typing import Any
from unittest import mock

import pytest

from anabranch import audit
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.transport.cluster import Record
from anabranch._protocol.wire.records import Fields, Records
from anabranch.audit import Auditor, plan_id

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDER = ROOT / "dev/job-test/target/recorded-runs"
ADAM, MEDIAN, MEAN = "aggregation.optimizer-adam", "aggregation.rule-median", "aggregation.rule-weighted-mean"
RECORDS = Records()


@pytest.fixture(scope="module", autouse=True)
def recordings() -> None:
    if not (maven := shutil.which("mvn")):
        pytest.skip("needs Maven")
    shutil.rmtree(FOLDER, ignore_errors=True)
    # This phase leaves alone the jars that other tests are running.
    subprocess.run([maven, "-q", "-B", "-pl", "dev/job-test", "-am", "test", "-Dtest=RunRecorder",
                    "-Dsurefire.failIfNoSpecifiedTests=false", "-Dspotless.check.skip", "-Dcheckstyle.skip",
                    # Shading renews the job's jar, for which Maven would compile every later module again.
                    "-Dmaven.compiler.useIncrementalCompilation=false", "-Denforcer.skip"],
                   cwd=ROOT, check=True)


def checkable() -> list[str]:
    return sorted(file.stem for file in FOLDER.glob("*.txt") if not file.stem.startswith("unchecked"))


class RecordedTopics:
    """Serves a recording in place of a broker."""

    federation = "audited"
    records = RECORDS

    def __init__(self, name: str) -> None:
        self.logs: dict[str, list[Record]] = collections.defaultdict(list)
        for line in (FOLDER / f"{name}.txt").read_text().splitlines():
            topic, timestamp, key, value = line.split(" ")
            log = self.logs[topic]
            log.append(
                Record(topic, 0, len(log), base64.b64decode(key), base64.b64decode(value), int(timestamp))
            )

    def read(self, topic: str) -> Iterator[Record]:
        return iter(self.logs[topic])

    def manifest(self, digest: bytes) -> Fields:
        return RECORDS.decode(next(each.value for each in self.logs["model"] if each.key == b"manifest"))


def load(name: str, topics: Any = None, **options: Any) -> Auditor:
    key = ExchangeKey.read(str(FOLDER / "job.key")) if name.startswith("masked") else None
    return Auditor(topics or RecordedTopics(name), **{"key": key, **options})


def verdicts(auditor: Auditor) -> list[bool]:
    with contextlib.redirect_stdout(io.StringIO()):
        return auditor.check_all()


def tamper(auditor: Auditor, round_: int) -> None:
    """Announces other content for a block that the round has trained."""
    report = auditor.reports[round_ - 1]
    block = auditor.closed[plan_id(report)]["blocks"][report["plan"]["trainedBlocks"][0]]
    block["digest"] = bytes([block["digest"][0] ^ 1]) + block["digest"][1:]


def exit_code(topics: RecordedTopics, *arguments: str) -> object:
    with (
        mock.patch.object(audit, "Topics", lambda invitation: topics),
        mock.patch("sys.argv", ["audit", "--federation=audited", *arguments]),
        contextlib.redirect_stdout(io.StringIO()),
        contextlib.redirect_stderr(io.StringIO()),
    ):
        try:
            audit.main()
        except SystemExit as ended:
            return ended.code
    return None


@pytest.mark.slow
class RecordedAuditsTest(unittest.TestCase):
    def assert_unchecked(self, auditor: Auditor, rounds: list[int], reason: str) -> None:
        self.assertEqual(verdicts(auditor), [True] * (len(auditor.reports) - len(rounds)))
        self.assertEqual(list(auditor.unchecked), rounds)
        self.assertIn(reason, auditor.unchecked[rounds[-1]])

    def test_every_round_is_recomputed_and_a_tampered_one_is_caught(self) -> None:
        self.assertGreater(len(checkable()), 40)
        for name in checkable():
            with self.subTest(name):
                auditor = load(name)
                self.assertEqual(verdicts(auditor), [True] * 5, auditor.unchecked)
                tamper(auditor, 4)
                self.assertEqual(verdicts(auditor)[:4], [True, True, True, False])

    def test_the_recordings_exercise_what_they_are_named_for(self) -> None:
        def contributions(name: str) -> list[Fields]:
            return [each for report in load(name).reports for each in report["contributions"]]

        for name in ("aggregation.clipping-relative", "aggregation.clipping-norm", "weights-adam-clipped"):
            self.assertTrue(any(each["scale"] < 1 for each in contributions(name)), name)
        for name in ("round.staleness.discount-hinge", "median-stale-clipped"):
            self.assertTrue(
                any(each["staleness"] and each["scale"] < 1 for each in contributions(name)), name
            )
        self.assertTrue(
            any(
                each["scale"] < each.get("discount", 0) < 1
                for each in contributions("weights-fedasync-clipped")
            )
        )
        auditor = load("krum-clipped-momentum")
        auditor.reports[0]["aggregation"]["unselected"].clear()
        self.assertFalse(verdicts(auditor)[0], "the buffers of unselected updates count")

    def test_a_job_that_states_other_methods_than_it_used_is_caught(self) -> None:
        for name, field, claim in ((MEDIAN, "rule", "weighted-mean"), (ADAM, "optimizer", "adam(0.1001)")):
            auditor = load(name)
            auditor.reports[0]["aggregation"][field] = claim
            self.assertFalse(verdicts(auditor)[0], name)

    def test_expected_methods_override_the_report(self) -> None:
        self.assertEqual(exit_code(RecordedTopics(MEDIAN)), 0)
        self.assertEqual(exit_code(RecordedTopics(MEDIAN), "--rule=weighted-mean"), 1)
        self.assertEqual(exit_code(RecordedTopics(ADAM), "--server-learning-rate=1"), 1)
        self.assertEqual(exit_code(RecordedTopics("trimmed-rotated-yogi"), "--rule=trimmed-mean(0.34)"), 0)
        self.assertEqual(exit_code(RecordedTopics(ADAM), "--optimizer=adam(rate=1)"), 2)

    def test_noise_by_the_job_cannot_be_checked(self) -> None:
        self.assert_unchecked(load("unchecked-noise"), [1, 2, 3, 4, 5], "noise is secret")

    def test_plug_ins_and_unknown_parameters_cannot_be_checked(self) -> None:
        for field, text in (("rule", "com.example.Bulyan(f=1)"), ("optimizer", "sgd(decay=0.1)")):
            auditor = load(MEDIAN)
            auditor.reports[1]["aggregation"][field] = text
            self.assert_unchecked(auditor, [2], "plug-in or a method of a newer release")

    def test_a_setting_of_a_newer_release_may_explain_a_difference(self) -> None:
        auditor = load(MEDIAN)
        auditor.reports[4]["aggregation"]["shrinkage"] = 0.5
        tamper(auditor, 5)
        self.assert_unchecked(auditor, [5], "'shrinkage' of a newer release")

    def test_masks_need_the_key_and_enough_answers(self) -> None:
        self.assert_unchecked(load("masked-momentum", key=None), [1, 2, 3, 4, 5], "updates are masked: pass")
        topics = RecordedTopics("masked-momentum")
        del topics.logs["updates"][-2:]
        self.assert_unchecked(load("masked-momentum", topics), [5], "unmasking server")

    def test_deleted_updates_affect_later_rounds_only_through_optimizer_state(self) -> None:
        for name, rounds, reason in (
            (MEDIAN, [1, 2], "kafka.keep-updates"),
            (ADAM, [1, 2, 3, 4, 5], "optimizer's state is unknown"),
        ):
            topics = RecordedTopics(name)
            del topics.logs["updates"][:8]
            self.assert_unchecked(load(name, topics), rounds, reason)

    def test_tampering_is_caught_after_older_rounds_were_deleted(self) -> None:
        topics = RecordedTopics(MEDIAN)
        del topics.logs["updates"][:8], topics.logs["rounds"][:1]
        auditor = load(MEDIAN, topics)
        tamper(auditor, 3)
        self.assertEqual(verdicts(auditor), [True, False, True])

    def test_optimizer_state_is_unknown_without_the_first_reports(self) -> None:
        topics = RecordedTopics(ADAM)
        del topics.logs["rounds"][:2]
        self.assert_unchecked(load(ADAM, topics), [3, 4, 5], "earlier round reports")
        self.assertEqual(exit_code(topics), 2)

    def test_reports_of_an_earlier_release_refute_nothing_until_the_methods_are_given(self) -> None:
        def earlier(name: str, **options: Any) -> Auditor:
            auditor = load(name, **options)
            for report in auditor.reports:
                del report["aggregation"]
            return auditor

        self.assertEqual(verdicts(earlier(MEAN)), [True] * 5)
        self.assert_unchecked(earlier(ADAM), [1, 2, 3, 4, 5], "pass --rule and --optimizer")
        auditor = earlier(ADAM, expected_rule="weighted-mean", expected_optimizer="adam")
        tamper(auditor, 5)
        self.assertEqual(verdicts(auditor), [True] * 4 + [False])
        for name in checkable():
            self.assertNotIn(False, verdicts(earlier(name)), name)

    def test_a_record_that_the_job_has_not_rejected_yet_is_ignored(self) -> None:
        topics = RecordedTopics(MEAN)
        topics.logs["updates"].append(Record("updates", 0, 999, b"x", b"\x01\x02\x03"))
        self.assertEqual(verdicts(load(MEAN, topics)), [True] * 5)

    def test_an_update_that_a_later_job_read_again_and_rejected_still_counts(self) -> None:
        topics = RecordedTopics(ADAM)
        update = RECORDS.decode(topics.logs["updates"][0].value or b"")
        note = {"recordTopic": "updates", "recordPartition": 0, "recordOffset": 0}
        value = json.dumps({**note, "planId": str(update["planId"])}).encode()
        topics.logs["rejected"].append(Record("rejected", 0, 0, None, value))
        self.assertEqual(verdicts(load(ADAM, topics)), [True] * 5)
