# SPDX-License-Identifier: Apache-2.0
"""Writes a working app, with synthetic data for three simulated sites."""

from __future__ import annotations

import pathlib
import shutil

import numpy as np

from anabranch._apps import requirements
from anabranch._apps.archive import MAIN
from anabranch._apps.folder import SETTINGS, SITES
from anabranch.errors import AnabranchError

TEMPLATE = pathlib.Path(__file__).with_name("template")
TRAINING_ROWS = 60, 160, 400
TEST_ROWS = 500


def write_app(folder: pathlib.Path) -> None:
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise AnabranchError(f"{folder} already exists and is not empty: choose another name")
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(TEMPLATE / f"{MAIN}.txt", folder / MAIN)
    shutil.copyfile(TEMPLATE / SETTINGS, folder / SETTINGS)
    (folder / requirements.FILE).write_text("pandas\ntorch\n", "ascii")
    random = np.random.default_rng(1)
    for number, rows in enumerate(TRAINING_ROWS, 1):
        site = folder / SITES / f"site-{number}"
        site.mkdir(parents=True)
        shutil.copyfile(TEMPLATE / "site.yaml", site / "site.yaml")
        for name, count in ("train.csv", rows), ("test.csv", TEST_ROWS):
            x = random.normal(0.2 * (number - 2), 1, (count, 4))
            label = x[:, 0] + 2 * x[:, 1] * x[:, 2] - np.abs(x[:, 3]) + random.logistic(size=count) > -0.8
            np.savetxt(site / name, np.column_stack([x, label]), "%.4g", ",", header="x1,x2,x3,x4,label",
                       comments="")
