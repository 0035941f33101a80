# SPDX-License-Identifier: Apache-2.0
"""Measures what the sandbox adds to a round of 87 MB: python python/benchmarks/sandbox.py [--before FOLDER]

FOLDER is `python/src` in a checkout of release 0.5, which ran an app in the worker itself. The app trains
next to nothing, and each run has one site and no masks, so that the overhead has its largest share.
"""

from __future__ import annotations

import argparse
import itertools
import os
import pathlib
import re
import statistics
import sys
import tempfile

PYTHON = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(PYTHON / "src"), str(PYTHON / "tests")]
from consortium import Consortium, consenting, write_app  # noqa: E402

from anabranch._apps.folder import AppFolder  # noqa: E402
from anabranch._site.confined import sandbox  # noqa: E402

ROUNDS, WARM_UP = 8, 2
APP = """
import time
import numpy as np

make_model = lambda extra: {"w": np.zeros(21_750_000, np.float32)}
load_data = lambda paths, extra: {"data": (np.ones((9, 3)),)}
STEP = np.random.default_rng(0).random(21_750_000, np.float32)

def fit(model, ask, x):
    print("fit", ask.round, "at", time.monotonic())
    model["w"] += STEP
"""


def cpu_seconds(pid: int) -> float:
    """Of a process and all below it."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    own = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return own + sum(cpu_seconds(int(child)) for child in children)


def rounds_of(study: Consortium, site: str, app: pathlib.Path) -> list[tuple[float, float]]:
    """The seconds and the site's CPU seconds from each call of fit to the next."""
    run, marks = study.runs.submit(app, sites=[site]), []
    log = study.until(lambda: next(study.home(site).glob(f"site-state/runs/{run.id}-*/log.txt"), None))
    for number in range(WARM_UP, ROUNDS + 1):
        found = study.until(lambda number=number: re.search(rf"fit {number} at (.+)\n", log.read_text()))
        marks.append((float(found[1]), cpu_seconds(study.processes[site].pid)))
    assert study.ended(run).state == "finished"
    return [(later[0] - earlier[0], later[1] - earlier[1]) for earlier, later in itertools.pairwise(marks)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--before", type=pathlib.Path)
    parser.add_argument("--repeats", type=int, default=3)
    arguments = parser.parse_args()
    if obstacle := sandbox.obstacle():
        sys.exit(obstacle)
    configs = {"confined": "sandbox: required", "unconfined": "sandbox: false"}
    with tempfile.TemporaryDirectory() as folder, Consortium(pathlib.Path(folder)) as study:
        study.serve()
        app = write_app(study.folder / "app", APP, f"round.limit: {ROUNDS}\n")
        sites = ["before"] * bool(arguments.before) + [*configs]
        rounds: dict[str, list[tuple[float, float]]] = {site: [] for site in sites}
        for site in sites:
            study.invite(site)
            program = ["env", *([f"PYTHONPATH={arguments.before.resolve()}"] if site == "before" else []),
                       sys.executable, "-m", "anabranch"]
            (study.home(site) / "site.yaml").write_text(consenting(configs.get(site, "")))
            study.start(site, "site", "own.invite", program=program)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256, program=program)
        for site in sites * arguments.repeats:
            rounds[site] += rounds_of(study, site, app)
            print(site, *(f"{seconds:.2f} ({cpu:.2f})" for seconds, cpu in rounds[site]), flush=True)
    medians = {site: [statistics.median(each) for each in zip(*own, strict=True)]
               for site, own in rounds.items()}
    for site, (seconds, cpu) in medians.items():
        print(f"{site}: {seconds:.2f} s and {cpu:.2f} CPU s per round; confined / {site} is "
              f"{medians['confined'][0] / seconds:.2f} and {medians['confined'][1] / cpu:.2f}")


if __name__ == "__main__":
    main()
