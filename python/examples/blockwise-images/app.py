# SPDX-License-Identifier: Apache-2.0
"""An image classifier that is trained block by block. `train` and `test` have a subfolder for each class."""

from pathlib import Path
from typing import Any

import torch
from torch import nn
from torch.utils.data import DataLoader
from torchvision import transforms
from torchvision.datasets import ImageFolder

import anabranch

CLASSES = ["t-shirt", "trouser", "pullover", "dress", "coat", "sandal", "shirt", "sneaker", "bag", "boot"]
SIZE = 28
TRANSFORM = transforms.Compose(
    [transforms.Resize((SIZE, SIZE)), transforms.ToTensor(), transforms.Normalize(0.5, 0.5)])


class Images(ImageFolder):
    """Numbers the classes alike at all sites. ImageFolder would number the subfolders that a site has."""

    def __init__(self, root: Path) -> None:
        super().__init__(root, TRANSFORM, allow_empty=True)

    def find_classes(self, directory: str | Path) -> tuple[list[str], dict[str, int]]:
        present, _ = super().find_classes(directory)
        if unknown := set(present) - set(CLASSES):
            raise ValueError(f"{directory} has subfolders that are not in CLASSES: {sorted(unknown)}")
        return CLASSES, {name: index for index, name in enumerate(CLASSES)}


def block(inputs: int, outputs: int) -> nn.Module:
    # Unlike BatchNorm, GroupNorm does not depend on a site's mix of classes.
    return nn.Sequential(
        nn.Conv2d(inputs, outputs, 3, stride=2, padding=1), nn.GroupNorm(4, outputs), nn.ReLU(),
        nn.Conv2d(outputs, outputs, 3, padding=1), nn.GroupNorm(4, outputs), nn.ReLU())


def make_model(extra: dict[str, str]) -> nn.Module:
    return nn.Sequential(block(3, 16), block(16, 32), block(32, 64),
                         nn.AdaptiveAvgPool2d(2), nn.Flatten(), nn.Linear(4 * 64, len(CLASSES)))


def publish_options(extra: dict[str, str]) -> dict[str, Any]:
    """Anabranch traces the model with this batch, and cuts it into stages."""
    return {"example": torch.randn(32, 3, SIZE, SIZE), "stages": int(extra["stages"])}


def load_data(paths: dict[str, Path], extra: dict[str, str]) -> dict[str, Any]:
    training = Images(paths["train"]) if "train" in paths else None  # an evaluator has none
    return {"data": training, "test": Images(paths["test"])}


def fit(model: nn.Module, ask: anabranch.Ask, images: Images) -> None:
    # Each stage has other parameters, so the optimizer must be created here.
    optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate, ask.momentum)
    model.train()
    for _ in ask.each_epoch(model, optimizer):
        for inputs, labels in DataLoader(images, ask.batch_size, shuffle=True):
            optimizer.zero_grad()
            nn.functional.cross_entropy(model(inputs), labels).backward()
            optimizer.step()
