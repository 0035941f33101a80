# SPDX-License-Identifier: Apache-2.0
"""Times the rounds of one run."""

from __future__ import annotations

import dataclasses
import itertools
import math
import time
from collections.abc import Callable, Sequence

import inputs
from cases import CASES, MODELS, ROUND_TRIP
from process_tree import cpu_seconds
from results import Key, Result
from safetensors.numpy import load_file
from submitted_runs import await_idle_machine
from systems import System

PATIENCE, POLL_SECONDS, CHECK_SECONDS = 600, 0.05, 5


def _until(system: System, condition: Callable[[], object]) -> None:
    began = checked = time.monotonic()
    while not condition():
        time.sleep(POLL_SECONDS)
        if (now := time.monotonic()) - checked > CHECK_SECONDS:
            checked = now
            system.check()
        if now - began > PATIENCE:
            raise RuntimeError(f"no progress for {PATIENCE} s: see the logs in {system.folder}")


def _marks(system: System, version: int) -> list[list[float]]:
    """Of the sites that have this version."""
    lines = (file.read_text().split("\n")[:-1] for file in system.shared.glob("*.marks"))
    return [list(map(float, own[version].split())) for own in lines if len(own) > version]


def _arrival(system: System, version: int) -> float:
    """Waits until all sites have this version, and returns when the last one received it."""
    _until(system, lambda: len(_marks(system, version)) == len(system.sites))
    return max(at for at, _ in _marks(system, version))


def _used(system: System, version: int) -> list[float]:
    """The CPU seconds of the server, of all sites and of their training, and a site's MB down and up."""
    server, *sites = (cpu_seconds(process.pid) for process in system.processes)
    carried = [system.links.carried[is_upload] if system.links else 0 for is_upload in (False, True)]
    return [server, sum(sites), sum(seconds for _, seconds in _marks(system, version)),
            *(each / len(sites) / 1e6 for each in carried)]


def _limit(system: System, mbits: int) -> None:
    if system.links:
        system.links.bits_per_second, system.links.round_trip = 1e6 * mbits, ROUND_TRIP if mbits else 0


def start(system: System, first: Key) -> None:
    """Starts the server and the sites, given the first run that they will make."""
    case = CASES[first.case]
    inputs.write(system.shared, MODELS[case.model], first.rounds, first.seed)
    system.start()
    if system.measures_links and not case.mbits:
        # `auto` takes a link for slow until an earlier run has shown that it is fast. A site reports
        # the rate of an upload with its next one.
        _time(system, first._replace(row="anabranch-float32", rounds=2), (), waits=False)


def measure(system: System, key: Key, settings: Sequence[str], waits: bool) -> Result:
    """waits: whether to wait for an idle machine before the first round"""
    result, model = _time(system, key, settings, waits), MODELS[CASES[key.case].model]
    final = load_file(system.shared / "final.safetensors")
    return dataclasses.replace(result, score=inputs.accuracy(model, final) if model.tests
                               else inputs.relative_error(system.shared, model, final))


def _time(system: System, key: Key, settings: Sequence[str], waits: bool) -> Result:
    case, shared = CASES[key.case], system.shared
    inputs.write(shared, MODELS[case.model], key.rounds, key.seed)
    # A round on loopback is all computation, which takes a JVM some rounds to compile.
    warm_ups = 0 if case.mbits else key.rounds // 2
    _limit(system, case.mbits if system.measures_links else 0)
    with system.running(key.row, settings) as description:
        _arrival(system, 0)
        was_idle = waits and await_idle_machine(0.5)
        _limit(system, case.mbits)
        before, times = _used(system, 0), [time.time()]
        (shared / "go").touch()
        for version in range(1, key.rounds + 1):
            times.append(_arrival(system, version))
            if version == warm_ups:
                before = _used(system, version)
        used = [round((now - then) / (key.rounds - warm_ups), 4)
                for now, then in zip(_used(system, key.rounds), before, strict=True)]
        (shared / "over").touch()
        _until(system, (shared / "final.safetensors").exists)
    (shared / "released").touch()
    if system.links and not min(used[-2:]):
        raise RuntimeError("the sites' traffic has not passed their links")
    rounds = [round(end - begin, 3) for begin, end in itertools.pairwise(times)]
    return Result(key, math.nan, rounds, warm_ups, *used, description, was_idle)
