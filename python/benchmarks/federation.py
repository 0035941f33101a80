# SPDX-License-Identifier: Apache-2.0
"""Runs a workload in processes of its own: as a plain loop, or as sites of a local Kafka broker and job."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from workloads import Workload, workload

import anabranch
from anabranch.jvm import Jvm
from anabranch.topics import Topics

NAME = "benchmark"
Measured = dict[str, Any]  # see measured_process.measure


@dataclasses.dataclass(frozen=True)
class Task:
    """What a process does. With 0 steps, the loop changes the weights without training."""

    workload: str
    tiny: bool
    steps: int
    rounds: int = 1
    micro_batches: bool = False

    @property
    def work(self) -> Workload:
        return workload(self.workload, self.tiny)


def run_plain(task: Task) -> Measured:
    return _run([dataclasses.asdict(task)], None)[0]


class Federation:
    """A running federation."""

    def __init__(self, task: Task, jvm: Jvm) -> None:
        self._task, self._jvm = task, jvm

    def run_sites(self, budgets: Sequence[int | None]) -> list[Measured]:
        """Runs one site for each `max_memory`, to the federation's end."""
        return _run([{**dataclasses.asdict(self._task), "federation": NAME, "brokers": self._jvm.brokers,
                      "site": f"site-{number}", "max_memory": budget}
                     for number, budget in enumerate(budgets, 1)], self._jvm)

    def uploaded_bytes(self) -> int:
        """The keys and values of all records on the updates topic."""
        topics = Topics(anabranch.Invitation(NAME, [self._jvm.brokers]))
        return sum(len(record.key or b"") + len(record.value or b"") for record in topics.read("updates"))


@contextlib.contextmanager
def federation(task: Task, settings: Mapping[str, object] | None = None, **options: Any
               ) -> Iterator[Federation]:
    """Starts the broker, publishes the model with these options of `publish`, and starts the job."""
    with Jvm({"federation": NAME, "auth": "open", "cohort.size": 1, "round.limit": task.rounds,
              "round.deadline": "1d", "training.batch-size": task.work.shape[0], **(settings or {})}) as jvm:
        anabranch.publish(task.work.factory(), anabranch.Invitation(NAME, [jvm.brokers]), **options)
        jvm.submit()
        yield Federation(task, jvm)


def _run(tasks: list[dict[str, Any]], jvm: Jvm | None) -> list[Measured]:
    script = pathlib.Path(__file__).with_name("measured_process.py")
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="anabranch-")))
        processes = {}
        for number, task in enumerate(tasks):
            output = folder / f"{number}.json"
            processes[output] = stack.enter_context(subprocess.Popen(
                [sys.executable, script, json.dumps({**task, "state": str(folder / str(number))}), output],
                env={**os.environ, "OMP_NUM_THREADS": "1"}))
            stack.callback(processes[output].kill)
        while True:
            codes = [process.poll() for process in processes.values()]
            if any(codes):
                raise RuntimeError(f"a process of {tasks[0]['workload']} failed; its error is above")
            ended = [json.loads(output.read_text()) for output, code in zip(processes, codes, strict=True)
                     if code == 0]
            if len(ended) == len(tasks):
                return ended
            if any("smallest_budget" in each for each in ended):  # the others would wait for it forever
                raise RuntimeError(f"a site of {tasks[0]['workload']} refused its budget: {ended}")
            if jvm:
                jvm.require_health()
            time.sleep(0.2)
