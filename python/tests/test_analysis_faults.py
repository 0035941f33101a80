# SPDX-License-Identifier: Apache-2.0
"""Masked analyses through seeded crashes and power losses. ANABRANCH_FAULT_SEED chooses another seed."""

import collections
import contextlib
import os
import random
import shutil
import subprocess
import time

import pytest
from analysis_sites import CATEGORIES, tables
from consortium import Consortium, write_app
from power_loss import Machine
from table_study import MASKED, confirm_keys, enroll
from test_run_manager import AS_ADMIN, SITES, jaas, serve_kafka, start_flink, start_kafka, start_manager

from anabranch._apps.folder import AppFolder
from anabranch._questions.totals.sum_log import SumLog

pytestmark = pytest.mark.full
SEED = int(os.environ.get("ANABRANCH_FAULT_SEED", 1))
TABLES = dict(zip(SITES, tables(5, {"a": 150, "b": 400, "c": 900}).values(), strict=True))
TREES = {"kind": "boosting", "objective": "reg:squarederror", "outcome": "pressure", "num_boost_round": 10,
         "max_depth": 4, "terms": ["age", "sex", "ward", "tiny"], "categories": CATEGORIES}
# Every step would have another sum if a site computed it again.
NOISE, STEPS = """
import secrets
import time


def analyze(columns, extra):
    total = 0
    for _ in range(300):
        time.sleep(0.01 * bool(len(columns["age"])))
        total += yield secrets.randbits(30)
    return total
""", 300


class Faults:
    """Alternates between trees, which have a known result, and sums of secret random numbers."""

    def __init__(self, study):
        self.study, self.app = study, write_app(study.folder / "app", NOISE, "protection.kind: masked\n")
        run = self.submit(0)
        confirm_keys(study, SITES)
        for site in SITES:
            study.command(site, "site", "approve", AppFolder(self.app).archive.sha256)
        self.undisturbed = study.ended(run)
        assert self.undisturbed.state == "finished"

    def submit(self, number):
        if number % 2:
            return self.study.runs.submit_analysis({"kind": "app", "columns": ["age"]}, app=self.app)
        return self.study.runs.submit_analysis(TREES, settings=MASKED)

    def stored_bytes(self, run):
        """The least that a site has stored of the run's sums."""
        with contextlib.suppress(OSError):
            return min(sum(file.stat().st_size for file in self.study.home(site).glob(
                f"site-state/runs/{run.id}-*/**/sums.bin")) for site in SITES)
        return 0

    def inflict(self, count, fault):
        chance, done, number = random.Random(SEED), 0, 0
        while done < count:
            run = self.submit(number := number + 1)
            while done < count and self.advances(run, chance):
                done += 1
                print(f"fault {done}, run {run.id}: {fault(chance)}", flush=True)
            self.check(self.study.ended(run), is_random=number % 2)

    def advances(self, run, chance):
        before = self.stored_bytes(run)
        self.study.until(lambda: self.stored_bytes(run) > before or self.study.runs.show(run).ended_at)
        time.sleep(chance.uniform(0, 0.8))
        return not self.study.runs.show(run).ended_at

    def check(self, run, is_random):
        assert run.state == "finished", run.reason
        entries = SumLog(run.folder / "sums.bin").entries
        assert len({each.previous for each in entries.values()}) == len(entries)
        if is_random:  # its steps have one size, except for the four whose sums also have the flow of rows
            sizes = collections.Counter(each.size for each in entries.values())
            assert sizes.most_common(1)[0][1] == STEPS - 4
        else:
            assert self.study.runs.analysis(run)._fit == self.study.runs.analysis(self.undisturbed)._fit
        for site in SITES:  # no site has seen another sum than the server
            state, = self.study.home(site).glob(f"site-state/runs/{run.id}-*/state")
            assert SumLog(state / "sums.bin").entries.keys() <= entries.keys()


def restart_sites(study, sites):
    for site in sites:
        study.start(site, "site", "own.invite")


def test_fifty_crashes_on_a_cluster_change_no_sum(tmp_path):
    with Consortium(tmp_path) as study:
        start_kafka(study)
        start_flink(study, **{"heartbeat.interval": "1s", "heartbeat.timeout": "15s"})
        study.command("operator", "topics", "create", "--acls", AS_ADMIN)
        study.command("operator", "keys", "new", "--out=job.key")
        for site, rows in TABLES.items():
            enroll(study, {site: rows}, AS_ADMIN, f"--property=sasl.jaas.config={jaas(site)}")
        start_manager(study, openers=())
        task_manager = study.processes["taskmanager"].args
        restarts = {"kafka": serve_kafka, "operator": lambda study: start_manager(study, openers=()),
                    "taskmanager": lambda study: study.start("taskmanager", program=task_manager)}
        turns = [*restarts] * 3 + [SITES] * 8 + [(site,) for site in SITES] * 11
        random.Random(SEED).shuffle(turns)

        def fault(chance):
            victim = turns.pop()
            for name in [victim] if victim in restarts else victim:
                study.kill(name)
            restarts[victim](study) if victim in restarts else restart_sites(study, victim)
            return victim

        Faults(study).inflict(len(turns), fault)


@pytest.mark.skipif(os.name != "posix" or os.geteuid() != 0 or not shutil.which("mkfs.ext4"),
                    reason="needs the right to mount an ext4 image")
def test_power_losses_of_serve_and_of_the_sites_change_no_sum(tmp_path):
    with contextlib.ExitStack() as stack:
        disks = {}
        for name in "operator", *SITES:
            disks[name] = Machine(tmp_path, name, None)
            stack.callback(subprocess.run, ["umount", "--lazy", disks[name].disk])
        study = stack.enter_context(Consortium(tmp_path))
        study.has_markers = False  # each sandbox would keep the disks of the others mounted
        study.serve()
        enroll(study, TABLES)
        for disk in disks.values():
            disk.sync()
        turns = [("operator",), ("operator", *SITES)] * 2 + [SITES] * 4 + [(site,) for site in SITES] * 2
        random.Random(SEED).shuffle(turns)

        def fault(chance):
            victims = turns.pop()
            for name in victims:
                study.kill(name)
            for name in victims:
                disks[name].drop_unsynced_writes()
            if "operator" in victims:
                study.serve()
            restart_sites(study, set(victims) - {"operator"})
            return victims

        Faults(study).inflict(len(turns), fault)
