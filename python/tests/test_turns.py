# SPDX-License-Identifier: Apache-2.0
"""What a site sends to a shared job, whatever that job does."""

import contextlib
import dataclasses
import pathlib
import shutil

import numpy as np
import pytest

from anabranch import AnabranchError, Invitation, Runs
from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy import exact_sums, masks
from anabranch._protocol.privacy._pair_masks import MaskKey
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.transport.console import Console
from anabranch._protocol.transport.shared_job import Message
from anabranch._protocol.wire.signature import Signer
from anabranch._protocol.wire.signing_key import generate_signing_key, read_signing_key
from anabranch._questions.totals import turn
from anabranch._questions.totals.exchange import IS_LAST
from anabranch._questions.totals.sum_log import START, digest_of
from anabranch._researcher.analyses import stored_sums

SITES, JOB_KEY = ["a", "b", "c"], "ab" * 32
TURN = turn.Turn("1" * 16, "job", JOB_KEY, 0)
FIXTURE = pathlib.Path(__file__).parent / "fixtures/answers-1"


def runs(value):
    return exact_sums.residues([exact_sums.Part(np.array([value]), 20)])


def total(previous, value):
    return previous + exact_sums.payload(runs(value), (), 0, 0)


@dataclasses.dataclass
class Question:
    value: int
    cohort = SITES

    def open(self, folder, name):
        pass

    def answer(self, plan, sums, received):
        return [exact_sums.Part(np.array([self.value + len(sums)]), 20)], {IS_LAST: 0.0}

    def outcome(self, sums):
        return {}


class Job:
    """Plays the job and the sites b and c for one process of a."""

    is_sending = False

    def __init__(self, folder, monkeypatch):
        self.folder, self.keys = folder, {}
        for site in SITES:
            generate_signing_key(folder / site)
            self.keys[site] = read_signing_key(folder / site)
        self.floor = SharedFloor("masked", JOB_KEY, journal=folder, cohort=SITES,
                                 sites={site: Signer(key).public.hex() for site, key in self.keys.items()})
        monkeypatch.setattr(turn, "connection_to", lambda *_: contextlib.nullcontext(self))

    def play(self, value, *sums, run="run", signed_for=None, number=0, sites=SITES, **floor):
        """Returns what a has answered, first as it was sent, and then without its masks."""
        self.others = {site: MaskKey(site, signed_for or run, Signer(self.keys[site]), None) for site in "bc"}
        self.sent, self.sums, self.number, self.sites, self.is_over = [], sums, number, sites, False
        turn.take_turn(Question(value), TURN, Invitation("f", [], "a", key=self.keys["a"]), self.folder / run,
                       dataclasses.replace(self.floor, **floor), run, lambda: self.is_over, Console(True))
        bodies = [body for head, body in self.sent if head["type"] == "ANSWER"]
        return bodies, [self.opened(body, run) for body in bodies]

    def opened(self, body, run):
        words = exact_sums.runs_of(body[32:])[0].astype(np.int64)
        listed = [{"clientId": site, "maskKey": bytes.fromhex(text[:64]), "signature": b""}
                  for site, text in self.listed.items()]
        context = digest_of(f"{run}/{TURN.id}/".encode() + body[:32])
        for key in self.others.values():
            seeds = key.derive(listed, key.agree(listed, SITES), context).each
            words += exact_sums.runs_of(exact_sums.payload(runs(0), seeds, 0, 0))[0]
        return int(words[0] % masks.prime(31, 1))

    def send(self, message, job_key):
        assert job_key == JOB_KEY
        self.sent.append(message)

    def receive(self, seconds):
        if self.is_over:
            return []
        self.is_over = True
        self.listed = self.sent[0].head["maskKeys"] | {
            site: f"{key.public.hex()}:{key.signature.hex()}" for site, key in self.others.items()}
        head = {"turn": TURN.id, "epoch": 1, "isLast": False}
        keys = {site: self.listed[site] for site in self.sites}
        return [Message(head | {"type": "START", "number": self.number, "maskKeys": keys}),
                Message(head | {"type": "SUM", "number": 0, "turn": "2" * 16}, total(START, 99)),
                *(Message(head | {"type": "SUM", "number": number}, body)
                  for number, body in enumerate(self.sums, self.number))]


@pytest.fixture
def job(tmp_path, monkeypatch):
    return Job(tmp_path, monkeypatch)


def test_masks_cancel_only_for_their_own_question_and_sum(job):
    (first, second), opened = job.play(7, total(START, 20))

    assert opened == [7, 8]
    assert job.opened(first, "another run") != 7 and job.opened(first[:32] + second[32:], "run") != 8
    assert exact_sums.runs_of(first[32:])[0][0] != 7


def test_a_mask_key_of_another_question_is_refused(job):
    with pytest.raises(RefusalError, match="not signed with a key that this site has confirmed"):
        job.play(7, signed_for="another run")
    assert [each.head["type"] for each in job.sent] == ["JOIN"]


def test_a_restarted_site_sends_the_same_integers_under_other_masks(job):
    before, _ = job.play(7, total(START, 20))
    after, opened = job.play(500, total(START, 20))

    assert opened == [7, 8] and not set(before) & set(after)
    assert job.sent[0].head["number"] == 1


def test_stored_answers_are_repeated(job):
    shutil.copytree(FIXTURE, job.folder / "run")
    assert job.play(500, total(START, 20))[1] == [7, 8]


def test_a_site_answers_no_second_value_of_a_sum(job):
    job.play(7, total(START, 20))
    with pytest.raises(AnabranchError, match="replaced a sum"):
        job.play(7, total(START, 21))


@pytest.mark.parametrize("how, error", [
    ({"sites": ["a", "b"]}, "other sites or sums"), ({"number": 1}, "other sites or sums"),
    ({"job_key": "cd" * 32}, "key differs"), ({"noise": "job"}, "no noise")])
def test_a_site_sends_no_values_on_other_terms_than_it_has_accepted(job, how, error):
    with pytest.raises(AnabranchError, match=error):
        job.play(7, **how)
    assert "ANSWER" not in [each.head["type"] for each in job.sent]


def test_a_site_that_has_answered_does_not_answer_with_fewer_sites(job):
    job.play(7)
    with pytest.raises(RefusalError, match="already answered with other sites"):
        job.play(7, cohort=["a", "b"])


def test_a_stored_run_of_a_shared_job_opens_without_rounds_or_a_model(tmp_path):
    runs = Runs(shutil.copytree(FIXTURE.with_name("shared-job-1"), tmp_path / "server"))
    run = runs.show(1)

    assert runs.analysis(run).nobs == 1450 and run._summed_sites() == ["east", "north", "west"]
    assert len(list(stored_sums(run))) == run.version and not run.reports()
    runs.export(run, tmp_path / "export")
    assert all((tmp_path / "export" / name).exists() for name in ("sums.bin", "result.csv", "report.html"))
