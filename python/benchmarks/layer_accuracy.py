# SPDX-License-Identifier: Apache-2.0
"""Compares layer rounds with LoRA and full fine-tuning at equal operations, and prints a table.

FedAvg runs in this process, with the stages that `publish` declares. Each finished run is appended to a file,
and is not repeated.
"""

from __future__ import annotations

import argparse
import dataclasses
import importlib
import json
import pathlib
import statistics
import time
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.flop_counter import FlopCounterMode
from translated_messages import Messages

from anabranch._model.model import model_of
from anabranch.publish import describe

BATCH, WARM_UP = 8, 4  # rows; steps in each round, because each has a new Adam
RANK = 16  # which gives the adapters of all layers as many values as one layer has
SEEDS, TUNING_SEEDS = (1, 2, 3), (101, 102)
RATES = 1e-4, 3e-4, 1e-3, 3e-3, 1e-2
T_95 = 2.920  # one-sided, for three seeds
# The title, the method, and by how much the number of rounds is divided.
ROWS = (("Layer rounds", "layers", 1), (f"LoRA, rank {RANK}", "lora", 1), ("Full", "full", 1),
        ("Full, equal upload", "full", 6))


@dataclasses.dataclass(frozen=True)
class Run:
    """layer_steps: the steps of each site in all rounds, with layer rounds. They set the operations"""

    data: str
    method: str
    rate: float
    seed: int
    rounds: int
    layer_steps: int


def prepared(task: Messages, method: str) -> tuple[Any, list[list[torch.nn.Parameter]]]:
    """The model, and the parameters of each stage."""
    model = task.model()
    if method == "lora":
        peft = importlib.import_module("peft")
        config = peft.LoraConfig(r=RANK, lora_alpha=RANK, target_modules="all-linear")
        model = peft.get_peft_model(model, config)
    trainable = {name: each for name, each in model.named_parameters() if each.requires_grad}
    if method != "layers":
        return model, [list(trainable.values())]
    manifest = describe(model_of(model), blocks="layers")
    return model, [[trainable[tensor["name"]] for block in stage["trainBlocks"]
                    for tensor in manifest["blocks"][block]["tensors"] if tensor["name"] in trainable]
                   for stage in manifest["stages"]]


def train_only(model: Any, parameters: list[torch.nn.Parameter]) -> None:
    model.requires_grad_(False).zero_grad()
    for parameter in parameters:
        parameter.requires_grad_()


def operations_per_step(task: Messages, method: str) -> float:
    """The mean over the stages, forward and backward."""
    model, stages = prepared(task, method)
    with FlopCounterMode(display=False) as counter:
        for parameters in stages:
            train_only(model, parameters)
            task.loss(model, task.sites[0][:BATCH]).backward()
    return counter.get_total_flops() / len(stages)


def batches(rows: torch.Tensor, seed: int) -> Iterator[torch.Tensor]:
    generator = torch.Generator().manual_seed(seed)
    while True:
        yield from rows[torch.randperm(len(rows), generator=generator)].split(BATCH)[:len(rows) // BATCH]


def train(task: Messages, run: Run) -> dict[str, float]:
    cost = operations_per_step(task, run.method)
    steps = round(run.layer_steps * operations_per_step(task, "layers") / cost)
    torch.manual_seed(run.seed)
    model, stages = prepared(task, run.method)
    streams = [batches(rows, 10 * run.seed + site) for site, rows in enumerate(task.sites)]
    uploaded, began = 0, time.process_time()
    for number in range(run.rounds):
        train_only(model, parameters := stages[number % len(stages)])
        start = torch.nn.utils.parameters_to_vector(parameters).detach()
        mean = torch.zeros_like(start)
        for rows, stream in zip(task.sites, streams, strict=True):
            torch.nn.utils.vector_to_parameters(start.clone(), parameters)
            optimizer = torch.optim.Adam(parameters, fused=True)
            for step in range(steps * (number + 1) // run.rounds - steps * number // run.rounds):
                optimizer.param_groups[0]["lr"] = run.rate * min(1, (step + 1) / WARM_UP)
                optimizer.zero_grad()
                task.loss(model, next(stream)).backward()
                torch.nn.utils.clip_grad_norm_(parameters, 1, foreach=True)
                optimizer.step()
            mean += torch.nn.utils.parameters_to_vector(parameters).detach() * len(rows)
        torch.nn.utils.vector_to_parameters(mean / sum(map(len, task.sites)), parameters)
        uploaded += start.nbytes
    return {"cpu": round(time.process_time() - began), "tflop": round(len(streams) * steps * cost / 1e12, 3),
            "uploaded": uploaded,
            "loss": round(task.score(model, task.validation if run.seed in TUNING_SEEDS else task.test), 4)}


class Results:
    """Trains the runs that its file lacks, until `seconds` have passed."""

    def __init__(self, task: Messages, file: pathlib.Path, seconds: float) -> None:
        self._task, self._file, self._end = task, file, time.monotonic() + seconds
        stored = map(json.loads, file.read_text().splitlines() if file.exists() else ())
        self._known: dict[Run, dict[str, float]] = {Run(**each["run"]): each["result"] for each in stored}

    def of(self, run: Run) -> dict[str, float]:
        if run not in self._known:
            if time.monotonic() > self._end:
                raise SystemExit("the time is up; run the command again to continue")
            self._known[run] = train(self._task, run)
            line = json.dumps({"run": dataclasses.asdict(run), "result": self._known[run]})
            with self._file.open("a") as out:
                print(line, file=out)
            print(line, flush=True)
        return self._known[run]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=pathlib.Path, default="/usr/share/locale/fi/LC_MESSAGES",
                        help="a folder of gettext catalogs (default: %(default)s)")
    parser.add_argument("--cycles", type=int, default=4, help="turns of each layer (default: %(default)s)")
    parser.add_argument("--steps", type=int, default=60, help="in a layer's turn (default: %(default)s)")
    parser.add_argument("--results", type=pathlib.Path, default=pathlib.Path(__file__).with_suffix(".jsonl"))
    parser.add_argument("--seconds", type=float, default=float("inf"), help="after which no run starts")
    arguments = parser.parse_args()
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    task = Messages(arguments.messages)
    results, rounds = Results(task, arguments.results, arguments.seconds), 6 * arguments.cycles

    def tuned(method: str) -> float:
        return min(RATES, key=lambda rate: sum(results.of(Run(task.digest, method, rate, seed, 6, 90))["loss"]
                                               for seed in TUNING_SEEDS))

    rates = {method: tuned(method) for method in ("layers", "lora", "full")}
    by_seed = [[results.of(Run(task.digest, method, rates[method], seed, rounds // fewer,
                               rounds * arguments.steps)) for _, method, fewer in ROWS] for seed in SEEDS]
    print("| Method | Rate | Rounds | TFLOP | Upload per site, MB | Test loss | Difference (95% bounds) |")
    print("|---" * 7 + "|")
    for row, (title, method, fewer) in enumerate(ROWS):
        first, gaps = by_seed[0][row], [runs[row]["loss"] - runs[0]["loss"] for runs in by_seed]
        gap, spread = statistics.mean(gaps), statistics.stdev(gaps)
        margin = T_95 * spread / len(gaps) ** 0.5
        loss = statistics.mean(runs[row]["loss"] for runs in by_seed)
        compared = f"{gap:+.3f} ± {spread:.3f} ({gap - margin:+.3f}, {gap + margin:+.3f})" if row else ""
        print(f"| {title} | {rates[method]:g} | {rounds // fewer} | {first['tflop']:.1f} | "
              f"{first['uploaded'] / 1e6:.1f} | {loss:.3f} | {compared} |")
    print(f"| Pretrained model | | | | | {task.score(task.model(), task.test):.3f} | |")
    print(f"| Counts of token pairs, pooled | | | | | {task.bigram_score(task.test):.3f} | |")
    print(f"\n{sum(each[:, 1:].numel() for each in task.sites):,} training tokens")


if __name__ == "__main__":
    main()
