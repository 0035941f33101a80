# SPDX-License-Identifier: Apache-2.0
"""Runs one loop for federation.py, plainly or at a site, and writes its CPU times."""

from __future__ import annotations

import gc
import json
import pathlib
import re
import signal
import sys
import time
from typing import Any

import torch
from workloads import Workload, workload

import anabranch


class Loop:
    """The same `fit` for the plain loop, whose `ask` is None, and for a site."""

    def __init__(self, work: Workload, steps: int, micro_batches: bool, warm_up: bool) -> None:
        self._warm_up = warm_up
        self.calls: list[tuple[int, float, float]] = []  # the round, and the CPU time before and after
        self._work, self._steps, self._micro_batches = work, steps, micro_batches
        # The mean CPU time of a step, by round. The real call replaces the dry runs of a site with a budget.
        self.seconds: dict[int, float] = {}

    def __call__(self, model: torch.nn.Module, ask: Any, x: torch.Tensor, y: torch.Tensor) -> None:
        start = time.process_time()
        try:
            self._train(model, ask, x, y)
        finally:
            self.calls.append((ask.round if ask else 1, start, time.process_time()))

    def _train(self, model: torch.nn.Module, ask: Any, x: torch.Tensor, y: torch.Tensor) -> None:
        if not self._steps:  # changes every weight, so that the whole model is uploaded
            for parameter in model.parameters():
                parameter.data.add_(0.001)
            return
        optimizer = self._work.optimizer(model)
        model.train()
        if self._warm_up:
            self._step(model, ask, optimizer, x[:2], y[:2])  # allocates the optimizer's state
        start = time.process_time()
        for _ in range(self._steps):
            self._step(model, ask, optimizer, x, y)
        self.seconds[ask.round if ask else 1] = (time.process_time() - start) / self._steps

    def _step(self, model: torch.nn.Module, ask: Any, optimizer: torch.optim.Optimizer, x: torch.Tensor,
              y: torch.Tensor) -> None:
        optimizer.zero_grad()
        for part, share in ask.micro_batches(x, y) if ask and self._micro_batches else [((x, y), 1.0)]:
            (self._work.loss(model, *part) * share).backward()
        optimizer.step()


def idle(model: torch.nn.Module, ask: Any, x: torch.Tensor, y: torch.Tensor) -> None:
    for parameter in model.parameters():
        if parameter.requires_grad:
            parameter.data.add_(1e-5)


def measure(task: dict[str, Any]) -> dict[str, Any]:
    work = workload(task["workload"], task["tiny"], task["checkpoint"])
    factory, data = work.factory(), work.batch()
    loop, plan = Loop(work, task["steps"], task["micro_batches"], task["warm_up"]), ""
    gc.collect()
    signal.raise_signal(signal.SIGSTOP)  # see federation._read_memory
    if "brokers" not in task:
        model = factory()
        for _ in range(task["rounds"]):
            loop(model, None, *data)
    else:
        invite = anabranch.Invitation(task["federation"], [task["brokers"]], task["site"])
        budget = {"max_memory": task["max_memory"]} if task["max_memory"] else {}
        floor: dict[str, Any] = {"floor": anabranch.PrivacyFloor(**task["floor"])} if task["floor"] else {}
        result = anabranch.join(invite, factory if budget else factory(), idle if task["idle"] else loop,
                                data=data, state=task["state"], quiet=True, **budget, **floor)
        if result.counted != task["rounds"]:
            raise RuntimeError(f"the site counted in {result.counted} rounds: {result.notices}")
        model, plan = result.model, result.plan if budget else ""
    seconds = [loop.seconds[number] for number in sorted(loop.seconds) if number]
    signal.raise_signal(signal.SIGSTOP)
    return {"calls": loop.calls, "cpu": time.process_time(), "seconds": seconds, "plan": plan,
            "model_bytes": sum(p.nbytes for p in model.parameters()),
            "trainable_bytes": sum(p.nbytes for p in model.parameters() if p.requires_grad)}


def main(task: str, output: str) -> None:
    try:
        measured = measure(json.loads(task))
    except anabranch.AnabranchError as problem:
        if not (smallest := re.search(r'smallest budget is max_memory="(\d+)mb"', str(problem))):
            raise
        measured = {"smallest_budget": int(smallest[1]) << 20}
    pathlib.Path(output).write_text(json.dumps(measured))


if __name__ == "__main__":
    main(*sys.argv[1:])
