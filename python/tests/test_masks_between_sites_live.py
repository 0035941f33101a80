# SPDX-License-Identifier: Apache-2.0
"""What a curious server can compute from the records of a run with masks between sites, through faults.

The test has the job's key, and reads the updates topic as the server could. The app trains on all its rows at
once, so a repeated round has exactly the same values unless something prevents that.
"""

import collections
import itertools
import json
import os
import random
import re
import shutil
from typing import NamedTuple

import numpy as np
import pytest
from consortium import Consortium, write_app

from anabranch._apps.folder import AppFolder
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.privacy.hidden import unpack
from anabranch._protocol.transport.topics import Topics
from anabranch._researcher.manager import Manager
from anabranch._site import watchdog

SITES = "east", "north", "south", "west"
SIZE, BITS, MODULUS = 5000, 54, 2**54
SCALE = 1023 * 2**28  # the units of a mean change of 1
SEED = int(os.environ.get("MASKS_SEED", 1))
APP = f"""
import pathlib
import time

import numpy as np

from anabranch.errors import SitOut


def make_model(extra):
    return {{"w": np.zeros({SIZE}, np.float32)}}


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    return {{"data": (np.load(paths["table"]),)}}


def fit(model, ask, rows):
    while not (gate := HOME / f"gate-{{ask.round}}").exists():
        (HOME / f"holding-{{ask.round}}").touch()
        time.sleep(0.05)
    if gate.read_text():
        raise SitOut("not today")
    change = np.float32(0.2) * (rows.mean(axis=0) - model["w"])
    np.save(HOME / f"trained-{{ask.round}}-{{time.time_ns()}}.npy", len(rows) * change)
    model["w"] += change
"""


class Update(NamedTuple):
    site: str
    plan: int
    keys: bytes
    words: bytes

    @property
    def numbers(self):
        return unpack(self.words, SIZE, BITS)


def centered(numbers):
    return (numbers + MODULUS // 2) % MODULUS - MODULUS // 2


def is_unmasked(numbers):
    """Unmasked sums stay within an eighth of the modulus. Masked numbers are uniform."""
    return np.mean(np.abs(centered(numbers)) <= MODULUS // 8) > 0.5


class Study(Consortium):
    by_default = True

    def __init__(self, folder):
        super().__init__(folder)
        self.updates, self.units, self.round = set(), {}, 1
        self.state, self.tables = self.home("operator") / "runs/default", itertools.count()

    def set_up(self, settings):
        self.serve()
        self.app = write_app(self.folder / "app", APP, "round.limit: 100\n")
        for site in SITES:
            self.invite(site)
            self.change_table(site)
            (self.home(site) / "site.yaml").write_text("data: {table: table.npy}\n")
            self.start(site, "site", "own.invite")
            self.command(site, "site", "approve", AppFolder(self.app).archive.sha256)
        self.submit(settings)
        fingerprints = set()
        for site in SITES:
            self.said(site, "keys await confirmation")
            fingerprints.add(re.search(r"fingerprint (\w{32})", self.command(site, "site", "review"))[1])
            self.command(site, "site", "confirm", *fingerprints)

    def submit(self, settings):
        for file in (*self.folder.glob("*/gate-*"), *self.folder.glob("*/holding-*")):
            file.unlink()
        self.round = 1
        self.run = self.runs.submit(self.app, {"kafka.keep-updates": True, **settings})

    def change_table(self, site):
        chance = np.random.default_rng([SEED, next(self.tables)])
        rows = chance.normal(chance.normal(0, 0.4, SIZE), 0.3, (20 + 30 * SITES.index(site), SIZE))
        np.save(self.home(site) / "table.npy", rows.astype(np.float32))

    def record(self):
        """Adds what the broker has now."""
        federation = f"default-run-{self.run.id}"
        topics = Topics(Manager(self.state / "run-store").invitation(federation))
        key = ExchangeKey.read(str(self.state / "run-store/job.key"))
        for each in topics.read("plans"):
            if plan := topics.records.decode(each.value)["plan"]:
                self.units[plan["planId"]] = plan["protection"]["totalWeight"] / SCALE
        for each in topics.read("updates"):
            if "sealed" in (envelope := topics.records.decode(each.value)):
                self.add(topics.records.decode(key.open(federation, envelope["sealed"])), envelope["maskKey"])
        self.records = topics.records

    def add(self, part, keys):
        for segment in part.get("segments", ()):  # counts and metrics have parts of their own
            self.updates.add(Update(part["clientId"], part["planId"], keys, segment["values"]))

    def let(self, sites, text=""):
        for site in sites:
            self.until((self.home(site) / f"holding-{self.round}").exists)
            (self.home(site) / "gate").write_text(text)
            (self.home(site) / "gate").rename(self.home(site) / f"gate-{self.round}")

    def deliver(self, sites):
        self.let(sites)
        self.until(
            lambda: (
                (found := self.runs.show(self.run).open_round)
                and (found["number"], found["delivered"]) == (self.round, len(sites))
            )
        )

    def closed(self):
        """Waits for the report of the open round, and returns it."""
        report = self.until(
            lambda: next(
                (each for each in self.runs.show(self.run).reports() if each["round"] == self.round), None
            )
        )
        self.round += 1
        if report["round"] < int(self.run.settings["round.limit"]):  # the topics go with the run
            self.record()
        return report

    def trainings(self, site, number):
        return len(list(self.home(site).glob(f"trained-{number}-*")))

    def kill(self, name):
        super().kill(name)
        # The run's process outlives its site for a moment, and could still answer with its old mask key.
        watchdog.kill_leased(os.path.join(self.home(name), ""))

    def crash(self, site):
        self.kill(site)
        for file in self.home(site).glob("holding-*"):
            file.unlink()


def crashes(study, last, first, *others):
    """The round continues with the same values, although a site that has answered has restarted too."""
    before = [study.trainings(site, study.round) for site in SITES]
    study.deliver([first, *others])
    for site in first, last:
        study.crash(site)
    for site in first, last:
        study.start(site, "site", "own.invite")
    study.let([last])
    report = study.closed()
    assert (report["outcome"], "reopened" in report["note"]) == ("COMPLETED", True), report
    assert [study.trainings(site, report["round"]) for site in SITES] == [count + 1 for count in before]


def restored_folder_with_another_table(study, last, first, *others):
    folder, copy = study.home(first) / "site-state", study.home(first) / "backup"
    study.until((study.home(first) / f"holding-{study.round}").exists)
    shutil.copytree(folder, copy, symlinks=True)
    study.deliver([first, *others])
    for site in first, last:
        study.crash(site)
    shutil.rmtree(folder)
    copy.rename(folder)
    study.change_table(first)
    for site in first, last:
        study.start(site, "site", "own.invite")
    study.let([last])
    assert study.closed()["outcome"] == "COMPLETED"
    assert study.trainings(first, study.round - 1) == 2


def restored_server(study, *sites):
    """The sites keep running, and are asked for a plan that they have already answered."""
    study.until(lambda: all((study.home(site) / f"holding-{study.round}").exists() for site in sites))
    study.kill("operator")
    shutil.copytree(study.state, study.folder / "backup")
    study.serve()
    study.let(sites)
    assert study.closed()["outcome"] == "COMPLETED"
    study.deliver(sites[1:])
    study.record()
    study.kill("operator")
    shutil.rmtree(study.state)
    (study.folder / "backup").rename(study.state)
    study.serve()
    (study.home(sites[0]) / f"gate-{study.round}").touch()
    study.round -= 1
    assert [study.closed()["outcome"] for _ in range(2)] == ["COMPLETED"] * 2


def rollback(study, *sites):
    study.command("operator", "pause", "--run", study.run.id)
    study.let(sites)
    version = study.closed()["modelVersion"]
    study.command("operator", "rollback", version - 1, "--run", study.run.id)
    study.command("operator", "resume", "--run", study.run.id)
    study.let(sites)
    assert study.closed()["outcome"] == "COMPLETED"


def repeated_round(study, last, *others):
    study.deliver(others)
    study.let([last], "skip")
    assert study.closed()["outcome"] == "QUORUM_MISSED"
    study.let(SITES)
    assert study.closed()["outcome"] == "COMPLETED"


def late_update_of_a_site_that_is_left_out(study, absent, *others):
    study.deliver(others)
    study.until((study.home(absent) / f"holding-{study.round}").exists)
    study.record()
    study.kill("operator")
    study.let([absent])
    (state,) = (study.home(absent) / "site-state").rglob("state.json")
    pending = study.until(lambda: json.loads(state.read_text())["pending"])
    study.kill(absent)
    late = (state.parent / pending["file"]).read_bytes()[: pending["lengths"][0]]
    study.add(study.records.decode(late), bytes.fromhex(pending["masks"]["keys"]))
    study.serve()
    study.until(lambda: study.runs.show(study.run).open_round)
    study.runs.resume(study.run, without=[absent])
    study.late_round = study.round
    assert study.closed()["outcome"] == "ABANDONED"
    # The job may select the absent site once more, before it has read that the site is left out.
    study.until(
        lambda: (found := study.runs.show(study.run).open_round) and set(found["waiting_for"]) == set(others)
    )
    study.round = study.runs.show(study.run).open_round["number"]
    for is_shortened in True, False:
        study.let(others)
        report = study.closed()
        assert report["outcome"] == "COMPLETED"
        assert report["note"].count("update shortened") == is_shortened * len(others), report


def opened_sums(study):
    """Checks that only whole cohorts add up to something readable, and returns those sums."""
    for a, b in itertools.combinations(study.updates, 2):
        assert not is_unmasked(a.numbers - b.numbers) and not is_unmasked(a.numbers + b.numbers), (
            a[:2],
            b[:2],
        )
    attempts, sums = collections.defaultdict(list), []
    for update in study.updates:
        attempts[update.plan].append(update)
    for plan, updates in attempts.items():
        for count in range(1, len(SITES) + 1):
            for chosen in itertools.combinations(updates, count):
                if is_unmasked(total := sum(each.numbers for each in chosen)):
                    same_keys = [each for each in updates if each.keys == chosen[0].keys]
                    assert set(chosen) == set(same_keys) and count >= 3
                    sums.append((plan, centered(total) * study.units[plan]))
    return sums


def distance(found, values):
    return min(np.linalg.norm(found - sign * values) for sign in (1, -1)) / np.linalg.norm(values)


@pytest.mark.full
@pytest.mark.timeout(2400)
def test_no_mask_is_used_twice_and_no_difference_reveals_a_site(tmp_path):
    chance = random.Random(SEED)
    faults = [crashes, restored_folder_with_another_table, restored_server, rollback, repeated_round]
    with Study(tmp_path) as study:
        study.set_up({})
        study.let(SITES)
        first = study.closed()
        assert (first["settings"]["scheme"], first["note"]) == ("between-sites", "")
        for fault in [*chance.sample(faults, len(faults)), late_update_of_a_site_that_is_left_out]:
            print(fault.__name__, "in round", study.round, flush=True)
            fault(study, *chance.sample(SITES, len(SITES)))
        assert study.runs.show(study.run).effective_settings["protection.scheme"] == "between-sites"

    values = {file: np.load(file) for file in tmp_path.glob("*/trained-*.npy")}
    sums = opened_sums(study)
    # The reader is right: it has opened the sum of the first round, and the one with the late update.
    for number in 1, study.late_round:
        total = sum(each for file, each in values.items() if file.name.startswith(f"trained-{number}-"))
        assert min(distance(found, total) for _, found in sums) < 1e-4
    candidates = [found for _, found in sums] + [
        a + sign * b for (_, a), (_, b) in itertools.combinations(sums, 2) for sign in (1, -1)
    ]
    nearest = min(distance(found, each) for found in candidates for each in values.values())
    print(f"{len(study.updates)} updates, {len(sums)} sums; the nearest is off by {nearest:.2f} of an update")
    # An exact difference is within 1e-4. Sums of neighboring rounds come closer as the model converges.
    assert nearest > 0.01


def undisturbed(study, *sites):
    study.let(sites)
    assert study.closed()["outcome"] == "COMPLETED"


def killed_server(study, last, *others):
    """The job has added some of the round's updates, and has chosen the steps of scaled words."""
    study.deliver(others)
    study.kill("operator")
    study.serve()
    undisturbed(study, last)


@pytest.mark.full
@pytest.mark.timeout(2400)
def test_kills_keep_the_undisturbed_digest(tmp_path):
    """The first round has the default's wide words, and the later ones have scaled words."""
    settings, digests = {"round.limit": 3, "protection.words": "scaled"}, []
    with Study(tmp_path) as study:
        study.set_up(settings)
        for faults in [undisturbed] * 3, [crashes, killed_server, crashes]:
            if digests:
                study.submit(settings)
            for fault in faults:
                fault(study, *SITES)
            digests.append(study.ended(study.run).digest)
    print("digests:", *digests)
    assert digests[0] and digests[0] == digests[1]
    assert {len(update.words) for update in study.updates} == {33_757, 10_034}
