# SPDX-License-Identifier: Apache-2.0
"""Compares the CPU time of `anabranch --help` and `run list` with that of importing the package.

    python python/benchmarks/command_start.py

The run store repeats a stored run of the tests. See docs/benchmarks/runs.md.
"""

from __future__ import annotations

import json
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile

STORED = pathlib.Path(__file__).resolve().parents[1] / "tests/fixtures/runs-1/run-store/8"
STORES = (20, 100), (200, 20), (1000, 20)  # runs, and rounds of each
REPEATS = 11


def write_store(state: pathlib.Path, runs: int, rounds: int) -> None:
    definition = json.loads((STORED / "run.json").read_bytes())
    report = (STORED / "reports.jsonl").read_bytes().splitlines(keepends=True)[-1]
    for run in range(1, runs + 1):
        (folder := state / "run-store" / str(run)).mkdir(parents=True)
        (folder / "run.json").write_text(json.dumps(definition | {"id": run}))
        (folder / "status.json").write_bytes((STORED / "status.json").read_bytes())
        (folder / "reports.jsonl").write_bytes(report * rounds)


def cpu_seconds(arguments: list[str]) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([sys.executable, *arguments], stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    commands = {'`python -c "import anabranch"`': ["-c", "import anabranch"],
                "`anabranch --help`": ["-m", "anabranch", "--help"]}
    with tempfile.TemporaryDirectory() as folder:
        for runs, rounds in STORES:
            write_store(state := pathlib.Path(folder, str(runs)), runs, rounds)
            commands[f"`run list`, {runs:,} runs of {rounds} rounds"] = [
                "-m", "anabranch", "run", "list", "--state", str(state)]
        # Taking turns spreads other load evenly. The first turn fills the caches.
        turns = [[cpu_seconds(each) for each in commands.values()] for _ in range(1 + REPEATS)][1:]
    medians = [statistics.median(column) for column in zip(*turns, strict=True)]
    print("| Command | CPU seconds | Ratio |\n|---|---|---|")
    for name, seconds in zip(commands, medians, strict=True):
        print(f"| {name} | {seconds:.2f} | {seconds / medians[0]:.2f} |")


if __name__ == "__main__":
    main()
