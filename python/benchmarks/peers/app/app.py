# SPDX-License-Identifier: Apache-2.0
"""The workload as an Anabranch app. The benchmark adds folder.txt, which names the shared folder."""

import pathlib
from typing import Any

import workload

import anabranch

FOLDER = pathlib.Path(pathlib.Path(__file__).with_name("folder.txt").read_text("utf-8"))
site: workload.Site


def make_model(extra: dict[str, str]) -> workload.Weights:
    return workload.initial(FOLDER)


def load_data(paths: dict[str, pathlib.Path], extra: dict[str, str]) -> dict[str, Any]:
    global site
    site = workload.Site(FOLDER, paths["images"].stem)
    return {"data": (site.x, site.y)}


def fit(model: workload.Weights, ask: anabranch.Ask, *data: object) -> None:
    model.update(site.fit(model, ask.round))
