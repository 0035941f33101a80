# SPDX-License-Identifier: Apache-2.0
"""Ten submitted runs end with their undisturbed digests after 100 faults. See docs/fault-tolerance.md.

Needs Linux and the right to mount a tmpfs. ENDURANCE_SEED selects other faults.
"""

import collections
import functools
import os
import random
import re
import time

import pytest
from faults import SHARES
from study import SITES, Study

SEED = int(os.environ.get("ENDURANCE_SEED", 1))
RUNS, AT_A_TIME, FAULTS = 10, 2, 100
WITH_SERVERS, BETWEEN_SITES = (1, 6), (3, 5, 9)
FAULTS_PER_PAIR = FAULTS * AT_A_TIME // RUNS
ROUNDS = FAULTS_PER_PAIR + 1  # the last one keeps the runs going until the last fault has struck


def settings_of(number):
    settings = {"aggregation.optimizer": "momentum", "round.limit": ROUNDS, "training.extra.name": number,
                "training.learning-rate": 0.002 * (number + 1)}
    if number in WITH_SERVERS:
        settings["protection.kind"] = "masked"
    elif number in BETWEEN_SITES:
        settings |= {"protection.kind": "masked", "protection.scheme": "between-sites",
                     "encoding.preset": "shared-low-rank" if number == 5 else "dense-f32"}
    elif number % 2 == 0:  # with error feedback, the result depends on what the sites keep between rounds
        settings["encoding.preset"] = "top-k(0.5, f16)"
    if number % 3 == 0:  # so that many faults outlast the deadline
        settings |= {"round.deadline": "10s", "round.max-deadline": "1h"}
    return settings


def open_gates(study, numbers, rounds):
    for number in numbers:
        for each in rounds:
            (study.home("gates") / f"{number}-{each}").touch()


def both_fingerprints(study, site):
    found = re.findall(r"site confirm (\w{32})", study.command(site, "site", "review"))
    return found if len(found) == 2 else None


def undisturbed_digests(study):
    open_gates(study, range(RUNS), range(1, ROUNDS + 1))
    runs = [study.runs.submit(study.app, settings_of(number)) for number in range(RUNS)]
    for site in SITES:
        for fingerprint in study.until(functools.partial(both_fingerprints, study, site)):
            study.command(site, "site", "confirm", fingerprint)
    digests = [digest_of(study.ended(run)) for run in runs]
    for gate in study.home("gates").iterdir():
        gate.unlink()
    return digests


def digest_of(run):
    assert run.state == "finished", run
    assert [report["outcome"] for report in run.reports()] == ["COMPLETED"] * ROUNDS, run
    return run.digest


def await_round(study, number):
    study.until(lambda: all(len(study.runs.show(run).reports()) >= number for run in study.watched))


def disturb(study, numbers, faults, chance):
    """Lets the runs train one round per fault. Some faults strike before the last one has been overcome."""
    study.watched = [study.runs.submit(study.app, settings_of(number)) for number in numbers]
    for number, fault in enumerate(faults, 1):
        if chance.random() < 0.5:
            open_gates(study, numbers, [number])
            study.wait(chance.uniform(0, 1.5))
        with fault(study, chance) as target:
            print(f"{time.strftime('%X')} round {number}: {fault.__name__}, {target}", flush=True)
            open_gates(study, numbers, [number])
            study.wait(chance.choice([1, 2, 4, 12]))
        if chance.random() < 0.5:
            await_round(study, number)
    open_gates(study, numbers, [ROUNDS])
    study.until(lambda: all(study.runs.show(run).state == "finished" for run in study.watched))
    return [digest_of(study.runs.show(run)) for run in study.watched]


@pytest.mark.parametrize("server", ["serve", "cluster"])
def test_no_run_is_lost(tmp_path, server):
    chance = random.Random(f"{SEED} {server}")
    faults = list(collections.Counter(SHARES[server]).elements())
    chance.shuffle(faults)
    with Study(tmp_path, is_separate=server == "cluster") as study:
        study.set_up()
        expected, began = undisturbed_digests(study), time.monotonic()
        assert len(set(expected)) == RUNS
        for first in range(0, RUNS, AT_A_TIME):
            numbers = range(first, first + AT_A_TIME)
            own = [faults.pop() for _ in range(FAULTS_PER_PAIR)]
            assert disturb(study, numbers, own, chance) == [expected[number] for number in numbers]
    assert not faults
    print(f"{server}, seed {SEED}: {RUNS} of {RUNS} digests in {(time.monotonic() - began) / 60:.0f} min, "
          f"after {study.resumes.total()} resumes: {dict(study.resumes)}")
