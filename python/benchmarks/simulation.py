# SPDX-License-Identifier: Apache-2.0
"""How fast `simulate` starts and how it grows with the sites. Prints the figures in docs/simulation.md.

Linux only. Each series of calls runs in a new process.
"""

from __future__ import annotations

import argparse
import json
import os
import pathlib
import resource
import subprocess
import sys
import tempfile
import time
from typing import Any

import simulation_task as task

import anabranch

HERE = pathlib.Path(__file__).resolve().parent
DESCRIPTORS = 256
Figures = dict[str, float]


def jvm() -> pathlib.Path | None:
    """The /proc folder of this process's only child."""
    for file in pathlib.Path("/proc").glob("[0-9]*/stat"):
        try:
            if int(file.read_text().rpartition(")")[2].split()[1]) == os.getpid():
                return file.parent
        except OSError:  # it has just exited
            continue
    return None


def cpu_seconds() -> float:
    """Of this process and all its JVMs so far."""
    running = jvm()
    ticks = sum(map(int, (running / "stat").read_text().split()[13:15])) if running else 0
    return sum(os.times()[:4]) + ticks / os.sysconf("SC_CLK_TCK")


def usage(name: str, process: pathlib.Path) -> Figures:
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    return {
        f"{name} MB": int(status["VmHWM"].split()[0]) / 1024,
        f"{name} descriptors": len(os.listdir(process / "fd")),
    }


def call(sites: int) -> Figures:
    """Measures one simulation, and checks its result."""
    figures: Figures = {}
    rounds: dict[int, float] = {}

    def fit(model: dict[str, Any], ask: anabranch.Ask, x: task.Floats) -> None:
        if ask.round not in rounds:
            rounds[ask.round] = time.monotonic()
            if ask.round == 1:
                figures.update({"first fit": rounds[1] - began, "first fit, CPU": cpu_seconds() - cpu})
            elif ask.round == 0 and (running := jvm()):  # the local-only baselines come last
                figures.update({**usage("Python", pathlib.Path("/proc/self")), **usage("JVM", running)})
        model["w"] = task.trained(model["w"], x)

    datasets = [(task.rows(site),) for site in range(sites)]
    cpu, began = cpu_seconds(), time.monotonic()
    results = anabranch.simulate(
        {"w": task.initial()}, fit, datasets, test=lambda _: 0.0, rounds=task.ROUNDS, quiet=True
    )
    figures.update(total=time.monotonic() - began, CPU=cpu_seconds() - cpu, round=rounds[3] - rounds[2])
    task.require_fedavg(results["site-1"].model["w"], sites)
    if any(result.counted != task.ROUNDS for result in results.values()):
        raise SystemExit("not every site was counted in every round")
    return figures


def run(command: list[Any], **environment: str) -> list[Figures]:
    output = subprocess.check_output(list(map(str, command)), env={**os.environ, **environment}, text=True)
    return list(json.loads(output.splitlines()[-1]))


def calls(*sites: int, **environment: str) -> list[Figures]:
    return run([sys.executable, __file__, "--calls", *sites], **environment)


def flower(python: str, sites: int) -> Figures:
    """Runs Flower and Ray on loopback, and without reports to their makers."""
    with tempfile.TemporaryDirectory() as home:
        # Without this file, Ray probes the cloud providers' metadata services even with statistics off.
        pathlib.Path(home, "ray_bootstrap_config.yaml").write_text("{}")
        return run(
            [python, HERE / "simulation_flower.py", sites],
            HOME=home,
            RAY_TMPDIR=home,
            PYTHONPATH=str(HERE),
            FLWR_TELEMETRY_ENABLED="0",
            FLWR_DISABLE_UPDATE_CHECK="1",
            RAY_USAGE_STATS_ENABLED="0",
            RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0",
        )[0]


def compare(title: str, ours: Figures, other: Figures, *names: str) -> None:
    print(title, flush=True)
    for name in names or ours:
        print(
            f"  {name:20} {ours[name]:8.1f} / {other[name]:8.1f} = {ours[name] / other[name]:5.2f}",
            flush=True,
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", metavar="CLONE", help="compare the start with a built earlier release")
    parser.add_argument("--flower", metavar="PYTHON", help="compare with an interpreter's flwr[simulation]")
    parser.add_argument("--growth", action="store_true", help="compare 1,000 sites with 100")
    parser.add_argument(
        "--calls", type=int, nargs="+", metavar="SITES", help="print the figures of these calls"
    )
    options = parser.parse_args()
    if not any(vars(options).values()):
        parser.error("choose at least one comparison")
    if options.calls:
        resource.setrlimit(
            resource.RLIMIT_NOFILE, (DESCRIPTORS, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        )
        print(json.dumps([call(sites) for sites in options.calls]))
    if options.baseline:
        (before,) = calls(3, PYTHONPATH=str(pathlib.Path(options.baseline, "python/src").resolve()))
        for name, figures in zip(("first", "second"), calls(3, 3), strict=True):
            compare(f"3 sites, {name} call / baseline", figures, before, "first fit", "first fit, CPU")
    if options.growth:
        _, few, many = calls(3, 100, 1000)
        compare("1,000 sites / 100 sites, in a running JVM", many, few)
    if options.flower:
        theirs = flower(options.flower, 100)
        for name, figures in zip(("first", "second"), calls(100, 100), strict=True):
            compare(f"100 sites, {name} call / Flower", figures, theirs, "total", "round")


if __name__ == "__main__":
    main()
