# SPDX-License-Identifier: Apache-2.0
"""Logistic regression with scikit-learn. `train` and `test` are CSV files with the columns below."""

from pathlib import Path
from typing import Any

import numpy as np
from sklearn.linear_model import SGDClassifier

import anabranch

LABEL, CLASSES = "admitted", [0, 1]
# A typical value and spread of each column. A scaler fitted at each site would differ between the sites.
FEATURES = {"age": (25, 15), "family_size": (4, 2), "education": (12, 3), "coinsurance": (25, 35),
            "diseases": (10, 7), "physical_limitation": (0, 0.5), "general_health": (75, 15),
            "mental_health": (75, 15)}
# Each listed value gets an input of 0 or 1. All are 0 for a missing or unlisted value.
CATEGORIES = {"female": [0, 1], "child": [0, 1], "girl": [1]}
INPUTS = len(FEATURES) + sum(map(len, CATEGORIES.values()))


class Weights(dict[str, np.ndarray]):
    """The estimator's fitted attributes, which the federation averages."""

    def estimator(self, **parameters: Any) -> SGDClassifier:
        estimator = SGDClassifier(loss="log_loss", **parameters)
        estimator.coef_, estimator.intercept_ = self["coef"].copy(), self["intercept"].copy()
        estimator.classes_ = np.arange(len(CLASSES))
        return estimator

    def predict(self, x: np.ndarray) -> np.ndarray:
        """Anabranch scores the test data with this."""
        return self.estimator().predict_proba(x)


def make_model(extra: dict[str, str]) -> Weights:
    outputs = len(CLASSES) if len(CLASSES) > 2 else 1
    return Weights(coef=np.zeros((outputs, INPUTS)), intercept=np.zeros(outputs))


def load_data(paths: dict[str, Path], extra: dict[str, str]) -> dict[str, Any]:
    training = read_rows(paths["train"]) if "train" in paths else None  # an evaluator has none
    return {"data": training, "test": read_rows(paths["test"])}


def read_rows(path: Path) -> tuple[np.ndarray, np.ndarray]:
    table = anabranch.read_table(path, FEATURES, {LABEL: CLASSES}, categorical_features=CATEGORIES)
    return encode(table), table[LABEL].to_numpy()


def encode(table: Any) -> np.ndarray:
    center, spread = np.transpose(list(FEATURES.values()))
    scaled = ((table[list(FEATURES)] - center) / spread).fillna(0)
    indicators = [table[name] == value for name, values in CATEGORIES.items() for value in values]
    return np.column_stack([scaled, *indicators])


def predict(model: Weights, path: Path, extra: dict[str, str]) -> dict[str, np.ndarray]:
    """Scores new rows for `anabranch predict`. They need no label."""
    table = anabranch.read_table(path, FEATURES, categorical_features=CATEGORIES)
    probabilities = model.predict(encode(table))
    return {f"{LABEL}={value}": column for value, column in zip(CLASSES, probabilities.T, strict=True)}


def fit(model: Weights, ask: anabranch.Ask, x: np.ndarray, y: np.ndarray) -> None:
    estimator = model.estimator(
        learning_rate="constant", eta0=ask.learning_rate, alpha=float(ask.extra["alpha"]))
    for _ in range(ask.epochs):
        estimator.partial_fit(x, y)  # fit() would start again from zero
    model.update(coef=estimator.coef_, intercept=estimator.intercept_)
