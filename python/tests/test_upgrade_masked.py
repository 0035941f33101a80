# SPDX-License-Identifier: Apache-2.0
"""A masked run that release 0.5 has begun with its default `protection.bits` goes on after the upgrade."""

from __future__ import annotations

import pathlib

import numpy as np
import pytest
from consortium import table_of, write_app
from older_release import MixedConsortium, built_release, keeps
from safetensors.numpy import load_file

from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
RELEASE_0_5, SITES, ROUNDS, RATE = "f32c34ca", ("north", "south", "west"), 4, 0.1
APP = f"""
import pathlib
import time

import numpy as np


def make_model(extra):
    return {{"w": np.zeros(3, np.float32)}}


def load_data(paths, extra):
    table = np.load(paths["table"])
    global GO
    GO = pathlib.Path(paths["table"]).with_name("go")
    return {{"data": (table[:, :-1], table[:, -1])}}


def fit(model, ask, x, y):
    while ask.round == 3 and not GO.exists():
        GO.with_name("holding").touch()
        time.sleep(0.1)
    model["w"] -= np.float32({RATE}) * x.T @ (x @ model["w"] - y) / len(x)
"""


def test_the_run_repeats_its_open_round_in_wide_words_and_hides_row_counts(tmp_path: pathlib.Path) -> None:
    (tmp_path / "release").mkdir()
    older = built_release(RELEASE_0_5, tmp_path / "release")
    with MixedConsortium(tmp_path, **dict.fromkeys(["operator", *SITES], older)) as study:
        study.by_default = True  # no site consents to anything
        study.serve()
        app = write_app(tmp_path / "app", APP, f"round.limit: {ROUNDS}\n")
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        study.command("operator", "run", "submit", app, "--set=protection.kind=masked")
        study.decide(*SITES)
        for site in SITES[1:]:  # their updates in single words are stored, and must not count
            (study.home(site) / "go").touch()
        study.until((study.home(SITES[0]) / "holding").exists)
        study.until(lambda: (study.runs.show(1).open_round or {}).get("delivered") == 2)
        earlier = study.runs.show(1).reports()

        for name in "operator", *SITES:
            study.processes[name].terminate()
            study.processes.pop(name).wait()
        study.programs.clear()
        (study.home(SITES[0]) / "go").touch()
        study.serve()
        for site in SITES:
            study.start(site, "site", "own.invite")
        run = study.ended(1)
        reports, trained = run.reports(), load_file(run.model_file())["w"]

    assert run.phase == "finished" and run.effective_settings["protection.bits"] == "28"
    assert keeps(reports[:len(earlier)], earlier)
    table = np.concatenate([table_of(site) for site in SITES]).astype(np.float64)
    x, y, expected = table[:, :-1], table[:, -1], np.zeros(3)
    for _ in range(ROUNDS):
        expected -= RATE * x.T @ (x @ expected - y) / len(x)
    np.testing.assert_allclose(trained, expected, atol=1e-6)
    completed = [each for each in reports if each["outcome"] == "COMPLETED"]
    stated = [sum(site["weight"] for site in each["contributions"]) for each in completed]
    assert stated == [len(x), len(x), 0, 0]
    assert completed[-1]["metrics"]["samples"] == len(x)
