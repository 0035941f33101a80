# SPDX-License-Identifier: Apache-2.0
"""Different exports of the same rows agree in a statistics run, a training run and a simulation."""

import numpy as np
import pytest
from consortium import Consortium
from safetensors.numpy import load_file

from anabranch._simulation.app import simulate_app

pd = pytest.importorskip("pandas")
pytest.importorskip("pyarrow")
ROWS = pd.DataFrame({"grams": [3250, 950, None, 2400, 1800] * 6, "sex": [1, 2, 2, None, 9] * 6})
MEANS = [2100, 0.2, 0.4, 0.2, 0.2]
APP = """
import anabranch
import numpy as np
import pandas as pd

def make_model(extra):
    return {"means": np.zeros(5, np.float32)}

def load_data(paths, extra):
    table = anabranch.read_table(str(paths["train"]), "grams", categorical_features={"sex": [1, 2]})
    return {"data": (pd.get_dummies(table, dummy_na=True).to_numpy(float),)}

def fit(model, ask, x):
    model["means"][:] = np.nanmean(x, 0)
"""


def write_sites(north, south):
    common = "statistics: {train: [grams, sex]}\nshare_errors: true\n"
    common += "privacy: {protection: plain, allow_site_totals: true}\n"
    (north / "rows.csv").write_text(
        "masa ciała;płeć\n" + "3.250;1,0\n950;2,0\n-99;2,0\n2.400;.\n1.800;9,0\n" * 6, "cp1250")
    (north / "site.yaml").write_text(
        common + "data: {train: rows.csv}\ntables:\n  train: {encoding: cp1250, decimal: comma, "
        "missing: -99, rename: {masa ciała: grams, płeć: sex}}\n", "utf-8")
    ROWS.fillna({"grams": 9999}).astype("Int64").to_parquet(south / "rows", partition_cols=["sex"])
    (south / "site.yaml").write_text(
        common + "data: {train: rows}\ntables: {train: {columns: {grams: {missing: 9999}}}}\n")


@pytest.fixture
def app(tmp_path):
    (tmp_path / "app").mkdir()
    (tmp_path / "app/app.py").write_text(APP)
    (tmp_path / "app/settings.yaml").write_text("round.limit: 1\n")
    return tmp_path / "app"


@pytest.mark.full
def test_a_simulation_reads_by_each_sites_format(app, tmp_path):
    sites = [tmp_path / "north", tmp_path / "south"]
    for site in sites:
        site.mkdir()
    write_sites(*sites)
    np.testing.assert_allclose(simulate_app(app, sites)["north"].model["means"], MEANS, rtol=1e-6)


@pytest.mark.full
def test_runs_read_by_each_sites_format(app, tmp_path):
    with Consortium(tmp_path) as study:
        study.serve()
        write_sites(study.home("north"), study.home("south"))
        for site in "north", "south":
            study.invite(site)
            study.command(site, "site", "check")
            study.start(site, "site", "own.invite")
        summary = study.ended(study.runs.submit_statistics("train", ["grams"], {"sex": [1, 2]}))
        assert summary.state == "finished", summary.sites
        found = study.runs.statistics(summary)
        assert (found["mean"]["grams"], found["missing"].tolist()) == (2100, [12, 12])
        assert found["categories"]["sex"] == {"1": 12, "2": 24}
        run = study.runs.submit(app)
        for site in "north", "south":
            study.command(site, "site", "approve", run.code)
        np.testing.assert_allclose(load_file(study.ended(run).model_file())["means"], MEANS, rtol=1e-6)
