# SPDX-License-Identifier: Apache-2.0
"""The app of the endurance test: least squares with shuffled batches, paced and broken through files."""

from __future__ import annotations

import errno
import pathlib
import time
from typing import Any

import numpy as np

FEATURES = 3


def make_model(extra: dict[str, str]) -> dict[str, Any]:
    return {"w": np.random.normal(0, 0.1, FEATURES).astype(np.float32)}


def load_data(paths: dict[str, pathlib.Path], extra: dict[str, str]) -> dict[str, Any]:
    global home
    home = pathlib.Path(paths["table"]).parent
    table = np.load(paths["table"])
    return {"data": (table[:, :-1], table[:, -1])}


def fit(model: dict[str, Any], ask: Any, x: Any, y: Any) -> None:
    for rows in np.array_split(np.random.permutation(len(x)), 4):
        model["w"] -= ask.learning_rate * x[rows].T @ (x[rows] @ model["w"] - y[rows]) / len(rows)
    # Faults strike after the weights have changed, so that a retry must start from the published ones.
    while True:
        for marker, problem in ("bug", ZeroDivisionError()), ("share", OSError(errno.ESTALE, "Stale handle")):
            if (home / marker).exists():
                (home / "raised").touch()
                raise problem
        if (home.parent / "gates" / f"{ask.extra['name']}-{ask.round}").exists():
            return
        time.sleep(0.2)


home = pathlib.Path()
