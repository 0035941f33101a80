# SPDX-License-Identifier: Apache-2.0
"""Compares masked, compressed federations with dense FedAvg on paired seeds, through a real broker and job.

    python python/benchmarks/masked_compression.py BANKING77

BANKING77 is a folder with train.csv and test.csv of that dataset (Casanueva et al., arXiv 2003.04807).
Unsupported: its options may change. It needs PyTorch, Transformers, PEFT and timm, and skips the runs that
--results already has. See docs/presets.md.
"""

from __future__ import annotations

import argparse
import copy
import json
import pathlib
import statistics
from typing import Any

import numpy as np
import torch
from compression_tasks import TASKS, Task
from offline_codec import OfflineCodec
from shared_low_rank import ROOT

import anabranch

MASKS = {"protection.kind": "masked", "protection.scheme": "between-sites"}


def fedavg(task: Task, shares: list[Any], seed: int, settings: dict[str, str]) -> dict[str, float]:
    """Without settings it is the reference, in PyTorch alone."""
    trained = [each for each in task.model.parameters() if each.requires_grad]
    model = torch.nn.utils.parameters_to_vector(trained).detach()
    codec = OfflineCodec([each.shape for each in trained], list(map(len, shares)), settings, seed)
    for number in range(1, task.rounds + 1):
        results = []
        for rows in shares:
            torch.nn.utils.vector_to_parameters(model.clone(), trained)
            task.fit(task.model, seed, number, rows)
            results.append(torch.nn.utils.parameters_to_vector(trained).detach())
        if settings:
            model = model + torch.from_numpy(codec.step([(each - model).numpy() for each in results]))
        else:
            mean = np.average([each.double().numpy() for each in results], 0, list(map(len, shares)))
            model = torch.from_numpy(mean).float()
    torch.nn.utils.vector_to_parameters(model, trained)
    return task.score(task.model) | codec.bits()


def federation(task: Task, shares: list[Any], seed: int, settings: dict[str, str]) -> dict[str, float]:
    """Returns the scores, and the bits of the updates' records per value that was trained."""
    values = 0

    def fit(model: Any, ask: anabranch.Ask, rows: Any) -> None:
        nonlocal values
        values += sum(each.numel() for each in model.parameters() if each.requires_grad)
        task.fit(model, seed, ask.round, rows)

    results = anabranch.simulate(
        copy.deepcopy(task.model), fit, [(rows,) for rows in shares], test=lambda _: 0.0, rounds=task.rounds,
        settings={"seed": seed, **task.settings, **settings}, quiet=True, alone=False)
    sent = sum(each["bytes"] for result in results.values() for each in result.rounds)
    return task.score(results["site-1"].model) | {"bits": 8 * sent / values}


def run(name: str, given: argparse.Namespace, seed: int, settings: dict[str, str]) -> dict[str, float]:
    """Without settings it is dense FedAvg. Only the job has a block schedule."""
    key = f"{name}, {given.sites} sites, rate times {given.rate:g}, seed {seed}, {settings}"
    key += ", offline" * bool(given.offline and settings)
    stored = json.loads(given.results.read_text()) if given.results.exists() else {}
    if key not in stored:
        torch.manual_seed(seed)
        task = TASKS[name](given.banking77)
        shares, rate = task.divide(given.sites, seed), task.rate
        task.rate = lambda number: given.rate * rate(number)
        is_real = settings and not given.offline or task.settings
        stored[key] = (federation if is_real else fedavg)(task, shares, seed, settings)
        given.results.parent.mkdir(parents=True, exist_ok=True)
        given.results.write_text(json.dumps(stored, indent=1))
    return dict(stored[key])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("banking77", type=pathlib.Path)
    parser.add_argument("--tasks", nargs="+", choices=TASKS, default=list(TASKS))
    parser.add_argument("--presets", nargs="+", default=["shared-grid", "shared-low-rank"])
    parser.add_argument("--sites", type=int, default=4)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3, 4, 5])
    parser.add_argument("--rate", type=float, default=1, help="a factor for the local learning rates")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="of the masked runs")
    parser.add_argument("--offline", action="store_true", help="run only the codecs; see offline_codec.py")
    parser.add_argument("--results", type=pathlib.Path, default=ROOT / "target/masked-compression.json")
    given = parser.parse_args()
    torch.set_num_threads(1)
    for preset in given.presets:
        settings = MASKS | {"encoding.preset": preset} | dict(each.split("=", 1) for each in given.set)
        for name in given.tasks:
            pairs = [(run(name, given, seed, {}), run(name, given, seed, settings)) for seed in given.seeds]
            points = [own["accuracy"] - dense["accuracy"] for dense, own in pairs]
            losses = [own["loss"] / dense["loss"] - 1 for dense, own in pairs]
            spread = statistics.stdev(points) if pairs[1:] else 0
            received = statistics.mean(own.get("down", 0) for _, own in pairs)  # known only offline
            down = f", {received:.2f} down" if received else ""
            print(f"{preset}, {name}: dense {statistics.mean(dense['accuracy'] for dense, _ in pairs):.1f}%, "
                  f"{statistics.mean(points):+.2f} ± {spread:.2f} points, "
                  f"loss {statistics.mean(losses):+.1%}, "
                  f"{statistics.mean(own['bits'] for _, own in pairs):.2f} bits{down}", flush=True)


if __name__ == "__main__":
    main()
