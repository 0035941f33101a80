# SPDX-License-Identifier: Apache-2.0
"""Measures what a question costs on a warm server, and whether many questions leave anything behind.

    python python/benchmarks/questions.py cost --flare VENV
    python python/benchmarks/questions.py many

VENV is a virtual environment with NVIDIA FLARE. See docs/benchmarks/questions.md.
"""

from __future__ import annotations

import argparse
import itertools
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
import warnings
from collections.abc import Iterator
from typing import Any

import pandas as pd

PYTHON = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import Consortium, free_ports  # noqa: E402
from delayed_link import DelayedBytes  # noqa: E402
from process_tree import cpu_seconds, resident_mib  # noqa: E402
from submitted_runs import FLARE_SITE, SITES, Peer, start_flare  # noqa: E402
from table_study import confirm_keys, enroll  # noqa: E402

TABLE = PYTHON.parent / "tools/training/src/main/resources/anabranch/training/data/hospital/hospital.csv.gz"
TERMS = "xage female black income educdec num mhi disea physlm hlthg hlthf hlthp coins idp".split()
REGRESSION = {"kind": "glm", "family": "binomial", "outcome": "admitted", "terms": TERMS}
SMALL = {**REGRESSION, "family": "gaussian", "outcome": "mhi", "terms": ["xage"]}
STUDY = {"analyses": {"all": REGRESSION} | {
    f"without-{'-'.join(left)}": {**REGRESSION, "terms": [each for each in TERMS if each not in left]}
    for left in itertools.islice(itertools.combinations(TERMS, 2), 19)}}
ROUND_TRIPS = 0, 0.05
WARM_UPS, REPEATS, LONG_REPEATS = 5, 5, 2
QUESTIONS, WINDOW = 300, 50
FLARE_JOB = """
import os, sys, time
from nvflare.app_common.np.recipes.fedavg import NumpyFedAvgRecipe
from nvflare.fuel.flare_api.flare_api import new_secure_session

NumpyFedAvgRecipe(name="smallest", model=[0.0, 0.0, 0.0], min_clients=3, num_rounds=1,
                  train_script=os.path.abspath("train.py")).export("jobs")
session = new_secure_session("admin@example.org", sys.argv[1])
with open("seconds", "w") as seconds:
    for _ in range(int(sys.argv[2])):
        began = time.monotonic()
        job = session.submit_job(os.path.abspath("jobs/smallest"))
        _, meta = session.monitor_job_and_return_job_meta(job, poll_interval=0.1)
        assert meta["status"] == "FINISHED:COMPLETED", meta
        session.download_job_result(job)
        print(time.monotonic() - began, file=seconds)
session.close()
"""


class Server(Consortium):
    """`serve` with three masked sites, which reach it through `link`."""

    by_default = True

    def begin(self) -> None:
        self.link = DelayedBytes(self.public)
        self.serve(advertised=self.link.port)
        table = pd.read_csv(TABLE)
        table = table.assign(admitted=(table["totadm"] > 0).astype(int))
        enroll(self, {name: rows[["admitted", *TERMS]]
                      for name, (_, rows) in zip(SITES, table.groupby("site"), strict=False)})
        first = self.runs.submit_analysis(REGRESSION)
        confirm_keys(self, SITES)
        self.runs.analysis(first)

    def ask(self, question: dict[str, Any]) -> float:
        """Returns the seconds from the submission to the decoded result."""
        runs, began = self.runs, time.monotonic()
        runs.analysis(runs.submit_analysis(question))
        return time.monotonic() - began

    def await_clean_up(self) -> None:
        self.until(lambda: all('"released":true' in file.read_text()
                               for file in self.home("operator").glob("runs/*/run-store/*/status.json")))

    def cpu_seconds(self) -> list[float]:
        """Of the server, of all sites with their workers, and of the researcher."""
        return [cpu_seconds(self.processes["operator"].pid),
                sum(cpu_seconds(self.processes[site].pid) for site in SITES), time.thread_time()]


def numpy_seconds() -> float:
    def once() -> float:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run([sys.executable, "-c", "import numpy"], check=True)
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before

    return statistics.median(once() for _ in range(REPEATS))


def flare_seconds(folder: pathlib.Path, venv: pathlib.Path) -> Iterator[float]:
    """Yields the time of a job of one round for each round trip."""
    folder.mkdir()
    (folder / "train.py").write_text(FLARE_SITE.replace("note()", ""))
    (folder / "job.py").write_text(FLARE_JOB)
    port, = free_ports(1)
    with Peer(folder, venv) as peer, DelayedBytes(port) as link:
        admin = start_flare(peer, folder, port, link.port)
        peer.run("python", "job.py", admin, 1)
        for link.round_trip in ROUND_TRIPS:
            peer.run("python", "job.py", admin, LONG_REPEATS)
            yield statistics.median(map(float, (folder / "seconds").read_text().split()))


def cost(folder: pathlib.Path, venv: pathlib.Path | None) -> None:
    numpy, rows = numpy_seconds(), []
    with Server(folder) as server:
        server.begin()
        for question in STUDY, *[REGRESSION] * WARM_UPS:
            server.ask(question)
        for server.link.round_trip in ROUND_TRIPS:
            server.await_clean_up()
            before = server.cpu_seconds()
            one = statistics.median(server.ask(REGRESSION) for _ in range(REPEATS))
            server.await_clean_up()
            cpu = [(now - then) / REPEATS for now, then in zip(server.cpu_seconds(), before, strict=True)]
            rows.append((one, statistics.median(server.ask(STUDY) for _ in range(LONG_REPEATS)), cpu))
    peers = list(flare_seconds(folder / "flare", venv)) if venv else [None] * len(rows)
    for round_trip, (one, study, cpu), peer in zip(ROUND_TRIPS, rows, peers, strict=True):
        print(f"round trip of {1000 * round_trip:.0f} ms")
        if peer:
            print(f"  regression / FLARE's smallest job  {one / peer:6.2f}  ({one:.2f} s / {peer:.2f} s)")
        print(f"  study of 20 / one analysis         {study / one:6.2f}  ({study:.2f} s / {one:.2f} s)")
        print(f"  CPU of a question / import numpy   {sum(cpu) / numpy:6.2f}  ({sum(cpu):.2f} s / "
              f"{numpy:.2f} s; server {cpu[0]:.2f}, sites {cpu[1]:.2f}, researcher {cpu[2]:.2f})")


def many(folder: pathlib.Path) -> None:
    with Server(folder) as server:
        server.begin()
        pid = server.processes["operator"].pid
        print("questions  median s  CPU s  threads  descriptors  topics  live heap MiB  sites MiB")
        for count in range(WINDOW, QUESTIONS + 1, WINDOW):
            before = sum(server.cpu_seconds())
            seconds = statistics.median(server.ask(SMALL) for _ in range(WINDOW))
            cpu = (sum(server.cpu_seconds()) - before) / WINDOW
            server.await_clean_up()
            live = subprocess.check_output(["jcmd", str(pid), "GC.class_histogram"], text=True)
            print(f"{count:9} {seconds:9.2f} {cpu:6.2f} {len(os.listdir(f'/proc/{pid}/task')):8} "
                  f"{len(os.listdir(f'/proc/{pid}/fd')):12} {len(server.topics()):7} "
                  f"{int(live.split()[-1]) >> 20:14} "
                  f"{sum(resident_mib(server.processes[site].pid) for site in SITES):10}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("measure", choices=["cost", "many"])
    parser.add_argument("--flare", metavar="VENV", type=pathlib.Path)
    given = parser.parse_args()
    warnings.simplefilter("ignore")  # the notes of the results
    # An installed package has its bytecode, as FLARE does.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        if given.measure == "cost":
            cost(pathlib.Path(folder), given.flare)
        else:
            many(pathlib.Path(folder))


if __name__ == "__main__":
    main()
