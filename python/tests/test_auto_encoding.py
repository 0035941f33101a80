# SPDX-License-Identifier: Apache-2.0
"""`encoding.preset: auto` in simulations and in submitted runs."""

import contextlib
import pathlib
import re
import shutil

import numpy as np
import pytest
from consortium import write_app
from offline_site import optional
from test_frozen import observe
from test_low_rank_in_runs import SITES
from test_simulate_low_rank import wander
from test_site_faults import Study

from anabranch._apps.folder import AppFolder
from anabranch._commands.run_notes import encoding_facts
from anabranch._researcher.run import read_run
from anabranch._training.model.model import model_of
from anabranch._training.model.outline import outline_of

torch = optional("torch")
MASKED = {"protection.kind": "masked", "protection.scheme": "between-sites"}
APP = """
import numpy as np


def make_model(extra):
    return {"layer": np.zeros((int(extra["outputs"]), int(extra["inputs"])), np.float32)}


def load_data(paths, extra):
    return {"data": (np.load(paths["table"]),)}


def fit(model, ask, table):
    layer = model["layer"]
    layer -= 0.3 * (layer - np.random.default_rng(len(table)).normal(size=layer.shape))
"""
SETTINGS = """round.limit: 5
encoding.preset: auto
protection.kind: masked
training.extra: {outputs: 100, inputs: 700}
"""


@pytest.mark.skipif(not torch, reason="needs torch")
def test_the_outline_marks_what_is_not_sent_and_has_no_buffers():
    module = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.BatchNorm1d(8), torch.nn.Linear(8, 2))
    module[0].requires_grad_(False)

    assert outline_of(model_of(module), ["2.bias"]) == "-8x4,-8,8,8,2x8,-2"


def test_a_stored_choice_stays_readable(tmp_path):
    shutil.copytree(pathlib.Path(__file__).parent / "fixtures/auto-encoding-1/run-store", tmp_path / "store")
    run = read_run(tmp_path / "store/1")

    assert run.settings["encoding.preset"] == "bounded-error(0.25)"
    assert encoding_facts(run)["encoding"].endswith("because the sites' rates are not known")


@pytest.mark.full
@pytest.mark.parametrize("rounds, settings, bits, error", [
    (5, MASKED, 3, 0.35),
    (5, MASKED | {"protection.scheme": "unmasking-servers"}, 3, 0.35),
    (5, {"protection.kind": "sealed"}, 3, 0.2),
    (3, {}, 16.1, 1e-4),
    (3, MASKED, 56, 1e-4),
    (2, {"protection.kind": "encrypted"}, 50, 1e-4),
], ids=["masks", "unmasking servers", "sealed", "short", "short with masks", "encrypted"])
def test_a_simulation_follows_fedavg_with_few_bits(rounds, settings, bits, error):
    def run(more):
        def fit(model, ask, numbers):
            wander(change := {"layer": np.zeros((60, 700), np.float32)}, ask, numbers)
            model["layer"] += change["layer"] / 1000

        return observe({"layer": np.zeros((60, 700), np.float32)}, fit, rounds, more)

    dense, auto = run({}), run(settings | {"encoding.preset": "auto"})
    wanted, found = (each.results["west"].model["layer"] for each in (dense, auto))

    assert np.linalg.norm(found - wanted) < error * np.linalg.norm(wanted)
    assert 8 * auto.reports[-1]["contributions"][0]["payloadBytes"] < bits * wanted.size


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Study(tmp_path_factory.mktemp("auto")) as study, contextlib.closing(study.relay):
        study.serve()
        study.app = write_app(study.folder / "app", APP, SETTINGS)
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        run = study.runs.submit(study.app)
        for site in SITES:
            study.said(site, "keys await confirmation")
            review = study.command(site, "site", "review")
            study.command(site, "site", "confirm", re.search(r"fingerprint (\w{32})", review)[1])
        study.first = study.ended(run)
        yield study


@pytest.mark.full
def test_a_run_stores_and_shows_the_choice(study):
    shown = study.command("operator", "run", "show", study.first.id)

    assert (study.first.state, study.first.settings["encoding.preset"]) == ("finished", "shared-grid")
    assert "encoding.preset=shared-grid, because the sites' rates are not known" in shown


@pytest.mark.full
def test_a_layer_on_a_table_stays_exact(study):
    run = study.ended(study.runs.submit(study.app, {
        "training.extra.outputs": 4000, "training.extra.inputs": 20, "round.limit": 1}))

    assert (run.state, run.settings["encoding.preset"]) == ("finished", "dense-f32")
    assert run.effective_settings["downlink.preset"] == "none"


@pytest.mark.full
def test_a_slow_link_gets_advice_and_then_informs_the_choice(study):
    study.relay.bytes_per_second = 400_000
    try:
        dense = study.ended(study.runs.submit(study.app, {
            "encoding.preset": "dense-f32", "training.extra.outputs": 600, "round.limit": 2}))
    finally:
        study.relay.bytes_per_second = None
    auto = study.runs.submit(study.app)

    # The run is too short for auto to choose the grid.
    assert re.search(r"advice +transfers took .*: encoding.preset: shared-grid would save about \d+",
                     study.command("operator", "run", "show", dense.id))
    assert "because the slowest site has" in study.command("operator", "run", "show", auto.id)
    assert study.ended(auto).digest == study.first.digest
