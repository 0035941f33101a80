# SPDX-License-Identifier: Apache-2.0
"""Compares variants of block-wise training on CIFAR-10 at equal client compute, in plain PyTorch.

It is independent of Anabranch's stages, and scores on training images that no client has.
"""

from __future__ import annotations

import argparse
import pathlib

import numpy as np
import torch
from cifar_sites import augment, load
from stage_accuracy import BATCH, CLASSES
from torch import Tensor, nn
from torch.autograd.graph import saved_tensors_hooks
from torch.utils.flop_counter import FlopCounterMode

CLIENTS, COHORT, STEPS, STAGES, VALIDATION = 100, 3, 8, 4, 5000
METHODS = "whole", "round-robin", "every-stage", "real-output"
NETWORKS = "group-norm", "batch-norm", "wide"


def convolution(before: int, after: int, size: int, stride: int) -> nn.Module:
    return nn.Conv2d(before, after, size, stride, size // 2, bias=False)


def normalized(kind: str, before: int, after: int, size: int, stride: int) -> nn.Module:
    norm = nn.GroupNorm(4, after) if kind == "group-norm" else nn.BatchNorm2d(after)
    return nn.Sequential(convolution(before, after, size, stride), norm)


class Block(nn.Module):
    """A residual unit that halves the resolution. The first one does so in the network's stem."""

    def __init__(self, kind: str, width: int, first: bool) -> None:
        super().__init__()
        stride = 1 if first else 2
        self.stem = nn.Sequential(normalized(kind, 3, width, 3, 2), nn.ReLU()) if first else nn.Identity()
        self.shortcut = nn.Identity() if first else normalized(kind, width // 2, width, 1, 2)
        self.body = nn.Sequential(normalized(kind, width // stride, width, 3, stride), nn.ReLU())
        self.tail = normalized(kind, width, width, 3, 1)

    def forward(self, x: Tensor) -> Tensor:
        x = self.stem(x)
        return torch.relu(self.shortcut(x) + self.tail(self.body(x)))


class Network(nn.Module):
    """The blocks, and for each stage an output module with a linear stand-in for every later block."""

    def __init__(self, kind: str) -> None:
        super().__init__()
        widths = [(32 if kind == "wide" else 16) << stage for stage in range(STAGES)]
        self.blocks = nn.ModuleList(Block(kind, width, width == widths[0]) for width in widths)
        self.outputs = nn.ModuleList(
            nn.Sequential(*(convolution(width // 2, width, 3, 2) for width in widths[stage + 1:]),
                          nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(widths[-1], CLASSES))
            for stage in range(STAGES))

    def up_to(self, stage: int) -> nn.Sequential:
        return nn.Sequential(*self.blocks[:stage + 1], self.outputs[stage])

    def prepare(self, method: str, stage: int) -> nn.Module:
        """Returns the module that a client runs, and freezes what it does not train."""
        model = self.up_to(STAGES - 1 if method in ("whole", "real-output") else stage)
        trained = [self.blocks[stage], model[-1], *([self.blocks[stage - 1].tail] if stage else [])]
        self.eval().requires_grad_(False)
        nn.ModuleList([model] if method == "whole" else trained).train().requires_grad_(True)
        return model


def step_cost(model: nn.Module, batch: Tensor) -> tuple[int, int]:
    """A step's operations, and the bytes of weights, gradients, momentum and saved activations."""
    held = {each.data_ptr(): each.nbytes * (3 if each.requires_grad else 1) for each in model.parameters()}

    def save(tensor: Tensor) -> Tensor:
        held.setdefault(tensor.data_ptr(), tensor.nbytes)
        return tensor

    with FlopCounterMode(display=False) as counter, saved_tensors_hooks(save, Tensor.detach):
        model(batch).sum().backward()
    return counter.get_total_flops(), sum(held.values())


def fit(model: nn.Module, x: Tensor, y: Tensor, rows: Tensor, rate: float, decay: float) -> None:
    trained = [each for each in model.parameters() if each.requires_grad]
    optimizer = torch.optim.SGD(trained, rate, momentum=0.9, weight_decay=decay, foreach=True)
    present = torch.bincount(y[rows], minlength=CLASSES) > 0
    for batch in rows[torch.randint(len(rows), (STEPS, BATCH))]:
        optimizer.zero_grad()
        images = augment(x[batch]).contiguous(memory_format=torch.channels_last)
        nn.functional.cross_entropy(model(images) * present, y[batch]).backward()
        optimizer.step()


def split(y: Tensor, random: np.random.Generator) -> tuple[list[Tensor], Tensor]:
    """The rows of each client, with labels from Dirichlet(0.5), and the validation rows."""
    validation, rows = torch.from_numpy(random.permutation(len(y))).tensor_split([VALIDATION])
    shares = random.dirichlet([0.5] * CLIENTS, CLASSES)
    owner = torch.tensor([random.choice(CLIENTS, p=shares[label]) for label in y[rows].tolist()])
    return [rows[owner == client] for client in range(CLIENTS)], validation


def federate(kind: str, method: str, x: Tensor, y: Tensor, options: argparse.Namespace) -> str:
    """Runs FedAvg until the compute budget is spent, and returns a row of the table."""
    random = np.random.default_rng(options.seed)
    torch.manual_seed(options.seed)
    clients, validation = split(y, random)
    network = Network(kind).to(memory_format=torch.channels_last)
    tensors = [each for each in network.state_dict().values() if each.is_floating_point()]

    def read() -> Tensor:
        return torch.cat([each.flatten() for each in tensors])

    def write(vector: Tensor) -> None:
        for each, values in zip(tensors, vector.split([each.numel() for each in tensors]), strict=True):
            each.copy_(values.view(each.shape))

    version = average = read()
    costs = [step_cost(network.prepare(method, stage), x[:BATCH]) for stage in range(STAGES)]
    rounds, spent = 0, 0.0
    while spent < 1:
        stages = range(STAGES) if method == "every-stage" else [rounds % STAGES]
        results = []
        for client in random.choice(CLIENTS, COHORT, replace=False):
            write(version)
            for stage in stages:
                fit(network.prepare(method, stage), x, y, clients[client], options.learning_rate,
                    0 if kind == "group-norm" else 5e-4)
            results.append(read())
        version = torch.stack(results).mean(0)
        share = COHORT * STEPS * sum(costs[stage][0] for stage in stages) / (options.tflop * 1e12)
        # The average spans a twentieth of the budget, whatever a method's round costs.
        average = average.lerp(version, min(1, 20 * share))
        rounds, spent = rounds + 1, spent + share
    write(average)
    with torch.no_grad():
        model = network.up_to(STAGES - 1).eval()
        correct = sum(int((model(x[rows]).argmax(1) == y[rows]).sum()) for rows in validation.split(100))
    memory = max(size for _, size in costs) / 2**20
    return f"| `{kind}` | `{method}` | {rounds} | {memory:.1f} | {100 * correct / VALIDATION:.1f} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=pathlib.Path, help="a folder with train/CLASS/")
    parser.add_argument("--networks", nargs="+", choices=NETWORKS, default=NETWORKS)
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=METHODS)
    parser.add_argument("--tflop", type=float, default=4, help="the compute budget of all clients together")
    parser.add_argument("--learning-rate", type=float, default=0.02)
    parser.add_argument("--seed", type=int, default=101)
    options = parser.parse_args()
    torch.set_num_threads(1)
    x, y = load(options.data / "train")
    print("| Network | Method | Rounds | Memory (MiB) | Accuracy |\n|---|---|---|---|---|")
    for kind in options.networks:
        for method in options.methods:
            print(federate(kind, method, x, y, options), flush=True)


if __name__ == "__main__":
    main()
