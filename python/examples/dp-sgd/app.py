# SPDX-License-Identifier: Apache-2.0
"""A classifier that is trained with DP-SGD. `train` and `test` are CSV files with the columns below."""

from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

import anabranch

LABEL, CLASSES = "admitted", [0, 1]
# A typical value and spread of each column. Use public knowledge: epsilon does not cover a fitted scaler.
FEATURES = {"age": (25, 15), "family_size": (4, 2), "education": (12, 3), "coinsurance": (25, 35),
            "diseases": (10, 7), "physical_limitation": (0, 0.5), "general_health": (75, 15),
            "mental_health": (75, 15)}
# Each listed value gets an input of 0 or 1. All are 0 for a missing or unlisted value.
CATEGORIES = {"female": [0, 1], "child": [0, 1], "girl": [1]}
INPUTS = len(FEATURES) + sum(map(len, CATEGORIES.values()))


def make_model(extra: dict[str, str]) -> nn.Module:
    """Every weight gets noise, so keep the model small. BatchNorm mixes rows; use GroupNorm instead."""
    hidden = int(extra["hidden"])
    return nn.Sequential(nn.Linear(INPUTS, hidden), nn.Tanh(), nn.Linear(hidden, len(CLASSES)))


def load_data(paths: dict[str, Path], extra: dict[str, str]) -> dict[str, Any]:
    training = read_rows(paths["train"]) if "train" in paths else None  # an evaluator has none
    return {"data": training, "test": read_rows(paths["test"])}


def read_rows(path: Path) -> tuple[Tensor, Tensor]:
    table = anabranch.read_table(path, FEATURES, {LABEL: CLASSES}, categorical_features=CATEGORIES)
    center, spread = np.transpose(list(FEATURES.values()))
    scaled = ((table[list(FEATURES)] - center) / spread).fillna(0)
    indicators = [table[name] == value for name, values in CATEGORIES.items() for value in values]
    x = np.column_stack([scaled, *indicators])
    return torch.tensor(x, dtype=torch.float32), torch.tensor(table[LABEL].tolist())


def fit(model: nn.Module, ask: anabranch.Ask, x: Tensor, y: Tensor) -> dict[str, float]:
    optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate, ask.momentum)
    return anabranch.dp_sgd(model, ask, optimizer, (x, y), nn.functional.cross_entropy)
