# SPDX-License-Identifier: Apache-2.0
"""Regression with Lightning. `train` and `test` are CSV files with the columns below."""

import logging
from pathlib import Path
from typing import Any

import lightning as L
import numpy as np
import pandas as pd
import torch
from torch import Tensor, nn
from torch.utils.data import DataLoader, TensorDataset

import anabranch

# A typical value and spread of each column. A scaler fitted at each site would differ between the sites.
FEATURES = {"age": (50, 15), "sex": (1.5, 0.5), "bmi": (26, 4), "bp": (95, 15), "s1": (190, 35),
            "s2": (115, 30), "s3": (50, 15), "s4": (4, 1), "s5": (4.5, 0.5), "s6": (90, 10)}
TARGETS = {"progression": (150, 75)}

logging.getLogger("lightning.pytorch").setLevel(logging.WARNING)  # each Trainer would print a banner


class Regressor(L.LightningModule):
    def __init__(self, hidden: int, learning_rate: float = 0.01) -> None:
        super().__init__()
        self.save_hyperparameters()
        self.layers = nn.Sequential(
            nn.Linear(len(FEATURES), hidden), nn.ReLU(), nn.Linear(hidden, len(TARGETS)))

    def forward(self, x: Tensor) -> Tensor:
        """Anabranch scores the test data with this."""
        return self.layers(x)

    def training_step(self, batch: list[Tensor]) -> Tensor:
        x, y = batch
        loss = nn.functional.mse_loss(self(x), y)
        self.log("loss", loss, on_step=False, on_epoch=True)
        return loss

    def configure_optimizers(self) -> torch.optim.Optimizer:
        return torch.optim.SGD(self.parameters(), self.hparams.learning_rate)


def make_model(extra: dict[str, str]) -> Regressor:
    return Regressor(int(extra["hidden"]))


def load_data(paths: dict[str, Path], extra: dict[str, str]) -> dict[str, Any]:
    training = read_rows(paths["train"]) if "train" in paths else None  # an evaluator has none
    return {"data": training, "test": read_rows(paths["test"])}


def read_rows(path: Path) -> TensorDataset:
    table = anabranch.read_table(path, numeric=[*FEATURES, *TARGETS])
    return TensorDataset(scaled(table, FEATURES).nan_to_num(), scaled(table, TARGETS))


def scaled(table: pd.DataFrame, columns: dict[str, tuple[float, float]]) -> Tensor:
    center, spread = np.transpose(list(columns.values()))
    return torch.tensor(((table[list(columns)] - center) / spread).to_numpy(np.float32))


def fit(model: Regressor, ask: anabranch.Ask, dataset: TensorDataset) -> dict[str, Tensor]:
    model.hparams.learning_rate = ask.learning_rate
    # A Trainer that has reached its limit trains no further, so each round needs a new one.
    trainer = L.Trainer(max_steps=ask.steps, accelerator="cpu", logger=False, enable_checkpointing=False,
                        enable_progress_bar=False, enable_model_summary=False)
    trainer.fit(model, DataLoader(dataset, ask.batch_size, shuffle=True))
    return trainer.callback_metrics
