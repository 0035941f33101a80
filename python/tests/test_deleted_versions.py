# SPDX-License-Identifier: Apache-2.0
"""A masked submitted run of a model so large that the server deletes its replaced versions."""

import numpy as np
import pytest
from consortium import Consortium, write_app
from safetensors.numpy import load_file
from table_study import MASKED, confirm_keys

from anabranch._apps.folder import AppFolder

SITES, SIZE, ROUNDS, BEST = ("north", "south", "west"), 34 * 2**17, 14, 2
PARTITIONS = "--set=kafka.partitions.model=2"  # the first one is always compacted
# Every site adds the same multiple of 1/64 to a weight, so that version v is v times these steps.
APP = f"""
import pathlib
import time

import numpy as np

STEPS = (np.arange({SIZE}) % 7 + 1).astype(np.float32) / 64


def make_model(extra):
    return {{"w": np.zeros({SIZE}, np.float32)}}


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    return {{"data": (np.load(paths["table"]),), "test": score}}


def score(model):
    return -abs(64 * float(model["w"][0]) - {BEST})


def fit(model, ask, table):
    while ask.round == {ROUNDS} and not (HOME / "go").exists():
        (HOME / "holding").touch()
        time.sleep(0.1)
    model["w"] += STEPS
"""


@pytest.mark.full
def test_the_best_and_the_final_version_outlast_deletion_and_a_kill(tmp_path):
    app = write_app(tmp_path / "app", APP, f"round.limit: {ROUNDS}\n")
    with Consortium(tmp_path) as study:
        study.serve(PARTITIONS)
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        run = study.runs.submit(app, MASKED)
        confirm_keys(study, SITES)
        study.until(lambda: all((study.home(site) / "holding").exists() for site in SITES))

        # Compaction would keep the name of the first log segment.
        partition, = study.home("operator").glob(f"runs/default/broker/{run.federation}.model-1")
        study.until(lambda: not (partition / f"{0:020}.log").exists())
        study.kill("operator")
        study.serve(PARTITIONS)
        for site in SITES:
            (study.home(site) / "go").touch()

        assert study.ended(run).state == "finished"
        for name, version in ("best", BEST), ("final", ROUNDS):
            file = tmp_path / f"{name}.safetensors"
            study.command("operator", "run", "export", run.id, f"--version={name}", f"--output={file}")
            expected = version * (np.arange(SIZE) % 7 + 1) / 64
            np.testing.assert_allclose(load_file(file)["w"], expected, rtol=1e-6)
