# SPDX-License-Identifier: Apache-2.0
"""Compares masked `shared-low-rank` with dense FedAvg on paired seeds, through a real broker and job.

    python python/benchmarks/shared_low_rank.py survey --seeds 1 2 3 4 5

Unsupported: its options may change. It needs PyTorch, and skips the runs that --results already has.
See docs/presets.md and dev/experiments/results/survey.md.
"""

from __future__ import annotations

import argparse
import gzip
import json
import pathlib
import statistics
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import nn

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "python/src"))
import anabranch  # noqa: E402

IMAGES = ROOT / "tools/training/src/main/resources/anabranch/training/data/fashion-mnist"
MASKED = {"protection.kind": "masked", "encoding.preset": "shared-low-rank"}
Data = tuple[torch.Tensor, torch.Tensor]


class Patches(nn.Module):
    """A transformer over 16 patches. Each is a token: its 49 pixels, reduced to 12 bits."""

    def __init__(self) -> None:
        super().__init__()
        self.tokens, self.pixels = nn.Embedding(4096, 64), nn.Linear(49, 64)
        self.places = nn.Parameter(torch.zeros(16, 64))
        nn.init.normal_(self.tokens.weight, std=0.02)
        self.layer = nn.TransformerEncoderLayer(64, 4, 256, dropout=0, batch_first=True, norm_first=True)
        self.head = nn.Linear(16 * 64, 10)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        patches = x.view(-1, 4, 7, 4, 7).transpose(2, 3).reshape(-1, 16, 49)
        tokens = ((patches[..., 2::4] > 0.3) * 2**torch.arange(12)).sum(-1)
        logits: torch.Tensor = self.head(
            self.layer(self.tokens(tokens) + self.pixels(patches) + self.places).flatten(1))
        return logits


class Perceptron(nn.Module):
    """The network of `anabranch experiment survey`, with its scaling of the pixels and its initialization."""

    def __init__(self) -> None:
        super().__init__()
        self.hidden, self.head = nn.Linear(784, 64), nn.Linear(64, 10)
        nn.init.kaiming_uniform_(self.hidden.weight, nonlinearity="relu")
        nn.init.kaiming_uniform_(self.head.weight, nonlinearity="linear")
        for layer in self.hidden, self.head:
            nn.init.zeros_(layer.bias)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        logits: torch.Tensor = self.head(self.hidden((x - 0.2860) / 0.3530).relu())
        return logits


class Task(NamedTuple):
    model: Callable[[], nn.Module]
    optimizer: Callable[[Any], torch.optim.Optimizer]
    sites: int
    rounds: int
    batch: int
    rows: int


TASKS = {
    "survey": Task(Perceptron, lambda weights: torch.optim.SGD(weights, 0.05), 8, 40, 20, 12_000),
    "transformer": Task(Patches, lambda weights: torch.optim.Adam(weights, 1e-3), 4, 20, 50, 4000)}


def images(split: str) -> Data:
    def read(name: str, header: int) -> Any:
        content = gzip.decompress((IMAGES / f"{split}-{name}-ubyte.gz").read_bytes())
        return np.frombuffer(content, np.uint8, offset=header)

    return (torch.tensor(read("images-idx3", 16).reshape(-1, 784) / np.float32(255)),
            torch.tensor(read("labels-idx1", 8).astype(np.int64)))


def shares(labels: Any, sites: int, random: np.random.Generator) -> list[Any]:
    """Each label's rows are divided by Dirichlet(0.5)."""
    owners = np.empty(len(labels), int)
    for label in range(10):
        rows = np.flatnonzero(labels == label)
        owners[rows] = random.choice(sites, len(rows), p=random.dirichlet([0.5] * sites))
    return [np.flatnonzero(owners == site) for site in range(sites)]


def run(task: Task, seed: int, settings: dict[str, str]) -> dict[str, float]:
    """Returns the mean test accuracy of the last tenth of the versions, and the upload."""
    (x, y), (test_x, test_y) = images("train"), images("t10k")
    scored: dict[int, float] = {}

    def accuracy(model: nn.Module) -> float:
        with torch.no_grad():
            predicted = torch.cat([model(part).argmax(1) for part in test_x.split(500)])
        return 100 * float((predicted == test_y).float().mean())

    def fit(model: nn.Module, ask: anabranch.Ask, rows: Any) -> None:
        optimizer = task.optimizer(model.parameters())
        order = np.random.default_rng([seed, ask.round, int(rows[0])]).permutation(rows)
        for batch in torch.tensor(order).split(task.batch):
            optimizer.zero_grad()
            nn.functional.cross_entropy(model(x[batch]), y[batch]).backward()
            optimizer.step()

    def score(model: nn.Module) -> float:
        """Sites score each published version, whereas `fit` starts from a shifted one."""
        key = hash(next(reversed(model.state_dict().values())).numpy().tobytes())
        if key not in scored:
            scored[key] = accuracy(model) if len(scored) > 0.9 * task.rounds else 0.0
        return scored[key]

    torch.manual_seed(seed)
    model, sites = task.model(), shares(y[:task.rows].numpy(), task.sites, np.random.default_rng(seed))
    results = anabranch.simulate(model, fit, [(rows,) for rows in sites], test=score, rounds=task.rounds,
                                 settings={"seed": seed, **settings}, quiet=True, alone=False)
    late = list(scored.values())[-task.rounds // 10:]
    if len(scored) != task.rounds + 1 or 0 in late:
        sys.exit(f"{len(scored)} versions were scored instead of {task.rounds + 1}")
    return {"accuracy": statistics.mean(late), "parameters": sum(each.numel() for each in model.parameters()),
            "upload": sum(each["bytes"] for result in results.values() for each in result.rounds)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("task", choices=TASKS)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3])
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="of the masked runs")
    parser.add_argument("--results", type=pathlib.Path, default=ROOT / "target/shared-low-rank.json")
    given = parser.parse_args()
    torch.set_num_threads(1)
    stored = json.loads(given.results.read_text()) if given.results.exists() else {}
    pairs, chosen = [], MASKED | dict(each.split("=", 1) for each in given.set)
    for seed in given.seeds:
        pair = []
        for settings in {"encoding.lossless": "never"}, chosen:
            if (key := f"{given.task} {seed} {settings}") not in stored:
                stored[key] = run(TASKS[given.task], seed, settings)
                given.results.parent.mkdir(parents=True, exist_ok=True)
                given.results.write_text(json.dumps(stored, indent=1))
            print(key, stored[key], flush=True)
            pair.append(stored[key])
        pairs.append(pair)
    dense, masked = ({name: statistics.mean(each[name] for each in runs) for name in runs[0]}
                     for runs in zip(*pairs, strict=True))
    differences = [own["accuracy"] - other["accuracy"] for other, own in pairs]
    print(f"accuracy {masked['accuracy']:.1f} / {dense['accuracy']:.1f}, difference "
          f"{statistics.mean(differences):+.2f} ± {statistics.stdev(differences) if pairs[1:] else 0:.2f}, "
          f"upload {masked['upload'] / 1e6:.1f} MB ({masked['upload'] / dense['upload']:.1%})")


if __name__ == "__main__":
    main()
