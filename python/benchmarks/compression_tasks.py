# SPDX-License-Identifier: Apache-2.0
"""The training tasks of masked_compression.py. Labels are divided among the sites by Dirichlet(0.5)."""

from __future__ import annotations

import collections
import csv
import dataclasses
import functools
import pathlib
import re
import zlib
from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd
import torch
from shared_low_rank import IMAGES, ROOT, Patches, Perceptron, images
from torch import nn

ENCODER, TOKENS = "sentence-transformers/all-MiniLM-L6-v2", 16
WORDS, CONTEXT = 1000, 12
Data = tuple[torch.Tensor, torch.Tensor]
read_images = functools.cache(images)


@dataclasses.dataclass
class Task:
    """rate: the local learning rate by round; steps: per round, or None for one epoch"""

    model: nn.Module
    train: Data
    test: Data
    rate: Callable[[int], float]
    batch: int
    rounds: int = 10
    steps: int | None = None
    optimizer: Any = torch.optim.Adam
    groups: torch.Tensor | None = None  # by which the rows are divided, if not by their labels
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    sizes: tuple[float, ...] = ()  # the sites' expected shares of the rows, if the task has sites of its own

    def divide(self, sites: int, seed: int) -> list[Any]:
        sites, sizes = len(self.sizes) or sites, np.array(self.sizes or 1)
        random, labels = np.random.default_rng(seed), self.train[1] if self.groups is None else self.groups
        owners = np.empty(len(labels), int)
        for label in labels.unique():
            rows = np.flatnonzero(labels == label)
            shares = random.dirichlet([0.5] * sites)
            if self.sizes:
                shares = sizes * (shares + 0.1 / sites) / (sizes @ (shares + 0.1 / sites))
            owners[rows] = random.choice(sites, len(rows), p=shares)
        return [np.flatnonzero(owners == site) for site in range(sites)]

    def fit(self, model: nn.Module, seed: int, number: int, rows: Any) -> None:
        """Dropout is off, so two runs of a seed differ only by compression."""
        model.eval()
        trained = [each for each in model.parameters() if each.requires_grad]
        optimizer = self.optimizer(trained, self.rate(number))
        order = np.random.default_rng([seed, number, int(rows[0])]).permutation(rows)
        for batch in torch.tensor(order).split(self.batch)[:self.steps]:
            optimizer.zero_grad()
            _loss(model(self.train[0][batch]), self.train[1][batch]).backward()
            optimizer.step()

    def score(self, model: nn.Module) -> dict[str, float]:
        with torch.no_grad():
            logits = torch.cat([model.eval()(part) for part in self.test[0].split(500)])
        hits = (logits.argmax(-1) == self.test[1])[self.test[1] >= 0]
        return {"accuracy": 100 * float(hits.float().mean()), "loss": float(_loss(logits, self.test[1]))}


def _loss(logits: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    return nn.functional.cross_entropy(logits.flatten(0, -2), labels.flatten(), ignore_index=-1)


def _first(rows: int, data: Data) -> Data:
    return data[0][:rows], data[1][:rows]


def _falling(rate: float) -> Callable[[int], float]:
    return lambda number: rate * (11 - number) / 10


def mlp(_: pathlib.Path) -> Task:
    return Task(Perceptron(), _first(12_000, read_images("train")), read_images("t10k"), lambda _: 0.05, 20,
                rounds=20, steps=50, optimizer=torch.optim.SGD)


def transformer(_: pathlib.Path) -> Task:
    return Task(Patches(), _first(1200, read_images("train")), read_images("t10k"), _falling(2e-3), 50)


class Enlarged(nn.Module):
    def __init__(self, network: nn.Module) -> None:
        super().__init__()
        self.network = network

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        large = nn.functional.interpolate(x.view(-1, 1, 28, 28), 48, mode="bilinear")
        logits: torch.Tensor = self.network(large.expand(-1, 3, -1, -1))
        return logits


def mobilenet(_: pathlib.Path) -> Task:
    import timm

    network = timm.create_model("mobilenetv3_small_050.lamb_in1k", pretrained=True, num_classes=10)
    for each in network.classifier.parameters():  # a random classifier would wreck the features
        nn.init.zeros_(each)
    for layer in network.modules():
        if isinstance(layer, nn.BatchNorm2d):  # the statistics of ImageNet do not fit these images
            layer.track_running_stats, layer.running_mean, layer.running_var = False, None, None
            layer.num_batches_tracked = None
    return Task(Enlarged(network), _first(12_000, read_images("train")), _first(5000, read_images("t10k")),
                _falling(2e-3), 32, steps=2)


@functools.cache
def _banking(folder: pathlib.Path, split: str) -> tuple[list[str], torch.Tensor, list[str]]:
    """The questions, their labels, and the names of those."""
    with open(folder / f"{split}.csv", encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    names = sorted({row["category"] for row in rows})
    return [row["text"] for row in rows], torch.tensor([names.index(row["category"]) for row in rows]), names


@functools.cache
def _encoded(folder: pathlib.Path) -> dict[str, Any]:
    """By split: the inputs of the encoder's last layer with the mask appended, its embeddings, and labels."""
    import transformers

    file = ROOT / "target/banking77-states.pt"
    if not file.exists():
        tokenizer = transformers.AutoTokenizer.from_pretrained(ENCODER)
        model, states = transformers.AutoModel.from_pretrained(ENCODER).eval(), {}
        (train, labels, names), (test, test_labels, _) = _banking(folder, "train"), _banking(folder, "test")
        for split, texts, y in (("train", train[::8], labels[::8]), ("test", test, test_labels),
                                ("names", [name.replace("_", " ") for name in names], None)):
            tokens = tokenizer(texts, padding="max_length", truncation=True, max_length=TOKENS,
                               return_tensors="pt")
            with torch.no_grad():
                *_, below, last = model(**tokens, output_hidden_states=True).hidden_states
            mask = tokens.attention_mask[..., None]
            states[split] = torch.cat([below, mask], -1), nn.functional.normalize((last * mask).sum(1)), y
        file.parent.mkdir(exist_ok=True)
        torch.save(states, file)
    return dict(torch.load(file))


def head(folder: pathlib.Path) -> Task:
    train, test = ((20 * x, y) for _, x, y in map(_encoded(folder).__getitem__, ("train", "test")))
    return Task(nn.Linear(384, 77), train, test, lambda _: 1e-3, 16)


class Matcher(nn.Module):
    """The encoder's last layer. A question gets the label whose name has the nearest embedding."""

    def __init__(self, layer: nn.Module, names: torch.Tensor) -> None:
        super().__init__()
        self.layer, self.names = layer, nn.Parameter(names, requires_grad=False)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        states, mask = x[..., :-1], x[..., -1:]
        output = self.layer(states, attention_mask=1e4 * (mask.transpose(1, 2)[:, None] - 1))
        states = output[0] if isinstance(output, tuple) else output
        return 20 * nn.functional.normalize((states * mask).sum(1)) @ self.names.T


def lora(folder: pathlib.Path) -> Task:
    import peft
    import transformers

    states, layer = _encoded(folder), transformers.AutoModel.from_pretrained(ENCODER).encoder.layer[-1]
    adapters = peft.LoraConfig(r=16, lora_alpha=32, target_modules=["query", "value"])
    peft.inject_adapter_in_model(adapters, layer)
    return Task(Matcher(layer, states["names"][1]), states["train"][::2], states["test"][::2], lambda _: 5e-3,
                16, steps=3)


def _sentences(folder: pathlib.Path, split: str) -> Data:
    """Each question's first words, and the next word at each place. 0 is the start or a rare word."""
    def words(part: str) -> list[list[str]]:
        return [re.findall(r"[a-z']+|[?.]", text.lower()) for text in _banking(folder, part)[0]]

    counts = collections.Counter(word for each in words("train") for word in each)
    numbers = {word: number for number, (word, _) in enumerate(counts.most_common(WORDS - 1), 1)}
    y = torch.tensor([([numbers.get(word, 0) for word in each] + [-1] * CONTEXT)[:CONTEXT]
                      for each in words(split)])
    return nn.functional.pad(y[:, :-1].clamp(min=0), (1, 0)), y


class NextWord(nn.Module):
    """A causal transformer with an output for each word."""

    def __init__(self, width: int, layers: int) -> None:
        super().__init__()
        self.words, self.places = nn.Embedding(WORDS, width), nn.Embedding(CONTEXT, width)
        self.layers = nn.ModuleList(
            nn.TransformerEncoderLayer(width, 4, 2 * width, 0, batch_first=True, norm_first=True)
            for _ in range(layers))
        self.head = nn.Linear(width, WORDS)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        states = self.words(x) + self.places.weight
        for layer in self.layers:
            states = layer(states, nn.Transformer.generate_square_subsequent_mask(CONTEXT), is_causal=True)
        logits: torch.Tensor = self.head(states)
        return logits


def outputs(folder: pathlib.Path) -> Task:
    return Task(NextWord(128, 1), _sentences(folder, "train"), _sentences(folder, "test"), _falling(3e-3), 32,
                steps=5, groups=_banking(folder, "train")[1])


def layers(folder: pathlib.Path) -> Task:
    return Task(NextWord(64, 3), _sentences(folder, "train"), _sentences(folder, "test"), lambda _: 3e-3, 32,
                rounds=12, steps=5, groups=_banking(folder, "train")[1],
                settings={"schedule.blocks": "round-robin"})


def raw(_: pathlib.Path) -> Task:
    """Whether a person has any medical expense, from columns between 0 to 1 and 0 to 30,000."""
    columns = ["coins", "income", "xage", "female", "educdec", "num", "mhi", "disea", "physlm", "mdeoff",
               "pioff", "child", "hlthg", "hlthf", "hlthp", "xghindx"]
    table = pd.read_csv(IMAGES.parent / "hospital/hospital.csv.gz").dropna(subset=columns)
    x, y = torch.tensor(table[columns].to_numpy("float32")), torch.tensor(table["binexp"].to_numpy())
    model = nn.Sequential(nn.Linear(len(columns), 2048), nn.ReLU(), nn.Linear(2048, 2))
    first = model.get_parameter("0.weight")
    # Each weight and each of its steps is as small as its column is large.
    first.data /= (size := x.square().mean(0).sqrt())

    def scaled(trained: list[Any], rate: float) -> torch.optim.SGD:
        def scale(*_: object) -> None:
            trained[0].grad /= size**2

        optimizer = torch.optim.SGD(trained, rate)
        optimizer.register_step_pre_hook(scale)
        return optimizer

    return Task(model, (x[::2], y[::2]), (x[1::2], y[1::2]), lambda _: 0.01, 50, steps=20,
                optimizer=scaled, groups=torch.tensor(table["site"].to_numpy())[::2])


def _words(folder: pathlib.Path, split: str, buckets: int) -> Data:
    """The hashes of each question's first words, after a padding of zeros, and its label."""
    texts, labels, _ = _banking(folder, split)
    return torch.tensor([([0] * TOKENS + [1 + zlib.crc32(word.encode()) % (buckets - 1) for word in
                                          re.findall(r"[a-z']+", text.lower())[:TOKENS]])[-TOKENS:]
                         for text in texts]), labels


read_words = functools.cache(_words)


def embedding(folder: pathlib.Path) -> Task:
    """Most rows get no gradient at a site."""
    model = nn.Sequential(nn.EmbeddingBag(4096, 32, mode="sum", padding_idx=0), nn.Linear(32, 77))
    nn.init.normal_(model.get_parameter("0.weight"), std=0.05)
    return Task(model, read_words(folder, "train", 4096), read_words(folder, "test", 4096), _falling(1e-2),
                128, steps=12)


class Recurrent(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.words, self.head = nn.Embedding(1000, 32), nn.Linear(48, 77)
        self.lstm = nn.LSTM(32, 48, batch_first=True)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        logits: torch.Tensor = self.head(self.lstm(self.words(x))[0].amax(1))
        return logits


def recurrent(folder: pathlib.Path) -> Task:
    return Task(Recurrent(), read_words(folder, "train", 1000), read_words(folder, "test", 1000),
                _falling(3e-2), 64, steps=5)


def _perceptron(**more: Any) -> Task:
    return Task(Perceptron(), _first(12_000, read_images("train")), read_images("t10k"), _falling(0.1), 50,
                optimizer=torch.optim.SGD, **more)


def unequal(_: pathlib.Path) -> Task:
    return _perceptron(sizes=(0.6, 0.3, 0.06, 0.03, 0.007, 0.003))


def dominant(_: pathlib.Path) -> Task:
    return _perceptron(sizes=(0.96, 0.03, 0.01))


def short(_: pathlib.Path) -> Task:
    """The fewest rounds for which `auto` sends few bits."""
    return _perceptron(rounds=5)


def wide(_: pathlib.Path) -> Task:
    """The MLP of `bench peers`, whose matrices `shared-low-rank` projects."""
    model = nn.Sequential(nn.Linear(784, 1024), nn.ReLU(), nn.Linear(1024, 256), nn.ReLU(),
                          nn.Linear(256, 10))
    return Task(model, _first(12_000, read_images("train")), read_images("t10k"), _falling(1e-3), 50,
                steps=10)


def convolutions(_: pathlib.Path) -> Task:
    """A new network with group normalization, trained with momentum."""
    def stage(inputs: int, width: int) -> list[nn.Module]:
        return [nn.Conv2d(inputs, width, 3, 2, 1), nn.GroupNorm(4, width), nn.ReLU()]

    model = nn.Sequential(nn.Unflatten(1, (1, 28, 28)), *stage(1, 16), *stage(16, 48), *stage(48, 96),
                          nn.Flatten(), nn.Linear(96 * 16, 10))
    return Task(model, _first(12_000, read_images("train")), read_images("t10k"), _falling(0.01), 32,
                steps=12, optimizer=functools.partial(torch.optim.SGD, momentum=0.9))


def counts(folder: pathlib.Path) -> Task:
    """A linear model on word counts, of which a few columns are frequent and most are rare."""
    def counted(split: str) -> Data:
        words, labels = read_words(folder, split, 2048)
        return torch.zeros(len(words), 2048).scatter_add_(1, words, (words > 0).float()), labels

    return Task(nn.Linear(2048, 77), counted("train"), counted("test"), lambda _: 0.02, 64, steps=15)


class Gated(nn.Module):
    """Residual blocks with gates and layer normalization."""

    def __init__(self) -> None:
        super().__init__()
        self.first, self.head = nn.Linear(784, 96), nn.Linear(96, 10)
        self.blocks = nn.ModuleList(
            nn.Sequential(nn.LayerNorm(96), nn.Linear(96, 256), nn.GLU(), nn.Linear(128, 96))
            for _ in range(3))

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        states = self.first(x)
        for block in self.blocks:
            states = states + block(states)
        logits: torch.Tensor = self.head(states)
        return logits


def twelve(_: pathlib.Path) -> Task:
    """Twelve sites with weight decay."""
    return Task(Gated(), _first(12_000, read_images("train")), read_images("t10k"), _falling(2e-3), 32,
                steps=6, optimizer=torch.optim.AdamW, sizes=(1,) * 12)


TASKS = {each.__name__: each for each in (head, transformer, mobilenet, lora, mlp, outputs, layers, raw,
                                          embedding, recurrent, unequal, dominant, short, wide,
                                          convolutions, counts, twelve)}
