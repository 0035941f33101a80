# SPDX-License-Identifier: Apache-2.0
"""A site's limits in submitted statistics and evaluation runs, plain and masked. The tests share a server."""

import json
import re
import warnings

import numpy as np
import pytest
import sent_cells
from consortium import Consortium, write_app
from safetensors.numpy import save_file

from anabranch._apps.folder import AppFolder
from anabranch._questions.totals.query import Query
from anabranch._questions.totals.statistics import layout_of
from anabranch._researcher.stored_totals import totals_of

pytestmark = pytest.mark.full
pd = pytest.importorskip("pandas")
metrics = pytest.importorskip("sklearn.metrics")
ROWS = {"east": 900, "north": 600, "south": 300, "west": 200}
COLUMNS = "statistics: {rows: [crp, age, troponin, dialysis, ward, died]}\n"
APP = """
import numpy as np
import anabranch

class Linear(dict):
    def predict(self, x):
        return x @ self["w"]

def make_model(extra):
    return Linear(w=np.zeros(2, np.float32))

def load_data(paths, extra):
    table = anabranch.read_table(paths["rows"], ["risk", "one", "died"]).to_numpy(np.float32)
    return {"test": (table[:, :2], table[:, 2].astype(int))}

def fit(model, ask):
    pass
"""


def frame_of(site):
    random, rows = np.random.default_rng(list(site.encode())), ROWS[site]
    risk = random.normal(-2 + len(site) / 4 - rows / 1000, 1.5, rows).astype(np.float32)
    frame = pd.DataFrame({
        "risk": risk, "one": 1, "died": (random.logistic(size=rows) < risk).astype(int),
        "crp": random.lognormal(1.5, 1.3, rows), "age": random.normal(62, 14, rows).round(),
        "troponin": random.lognormal(2, 1, rows), "dialysis": random.integers(0, 2, rows),
        "ward": random.choice(["A", "B"], rows)})
    if site == "west":
        frame.loc[2:, "troponin"] = np.nan
        frame.loc[:1, "crp"] = np.nan
        frame.loc[0, "ward"] = "C"
        frame["dialysis"] = (frame.index == 7).astype(int)
    return frame


def configure(study, privacy, statistics=""):
    """Restarts the sites. privacy: by site"""
    for site in ROWS:
        if site in study.processes:
            study.kill(site)
        study.start_site(site, f"  rows: rows.csv\n{statistics}privacy: {{{privacy[site]}}}\n")
    # A run uses exact sums only if all its parties are known to support them.
    study.until(lambda: set(ROWS) <= {row["site"] for row in study.runs.sites() if row["release"]})


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("limits")) as study:
        study.serve()
        study.invite("notary", "--role=opener")
        study.start("notary", "opener", "--invitation=own.invite")
        study.app, study.model = write_app(study.folder / "app", APP, ""), study.folder / "risk.safetensors"
        save_file({"w": np.float32([1, 0])}, study.model)
        for site in ROWS:
            study.invite(site)
            frame_of(site).to_csv(study.home(site) / "rows.csv", index=False)
            (study.home(site) / "site.yaml").write_text("data: {rows: rows.csv}")
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        yield study


def finished(study, run):
    """Returns a run's result and each site's log."""
    if run.effective_settings["protection.kind"] == "masked" and not hasattr(study, "fingerprint"):
        study.fingerprint = study.said("notary", r"\b[0-9a-f]{32}\b")[0]
        for site in ROWS:
            study.said(site, "the keys await confirmation")
            study.command(site, "site", "confirm", study.fingerprint)
    assert study.ended(run).state == "finished", study.runs.show(run).reason
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        result = study.runs._result(run, run.task)
    return result, {site: sent_cells.logged(*study.home(site).glob(f"site-state/runs/{run.id}-*"))
                    for site in ROWS}


def totals_as_logged(run, layout, logs):
    """Returns the job's sums, which show that the logs have what the sites have sent."""
    assert (run.folder / "sums.bin").exists()
    totals = totals_of(run, layout)
    for step, sums in enumerate(totals):
        for name in logs["east"][0][step]:
            own = [rounds[step][name] for rounds, _ in logs.values()]
            assert sums[name] == [sum(each) for each in zip(*own, strict=True)]
    return totals


@pytest.mark.parametrize("protection", ["plain", "masked"])
def test_statistics_withhold_and_group_instead_of_failing(study, protection):
    limits = {"east": 1, "north": 5, "south": 11, "west": 5}
    configure(study, {site: f"min_cell: {limit}" for site, limit in limits.items()}, COLUMNS)
    run = study.runs.submit_statistics(
        "rows", {"crp": None, "age": (0, 120, 1000), "troponin": None, "dialysis": None},
        {"ward": ["A", "B", "C"], "died": [0, 1]}, settings={"protection.kind": protection})
    result, logs = finished(study, run)
    assert study.runs.show(run).reason == "the totals are complete"
    query = Query.read(json.loads((run.folder / "input.json").read_text()))
    assert len(totals_as_logged(run, layout_of(query), logs)) == 3
    for site, (rounds, _) in logs.items():
        for column, cells in sent_cells.of_statistics(rounds).items():
            assert not sent_cells.below(limits[site], cells), (site, column)

    found, pooled = {each["column"]: each for each in result["columns"]}, pd.concat(map(frame_of, ROWS))
    others = pd.concat(frame_of(site) for site in ROWS if site != "west")
    assert {name: each["withheld"] + each["partly_withheld"] for name, each in found.items()} == {
        "crp": ["west"], "age": [], "troponin": ["west"], "dialysis": ["west"], "ward": ["west"], "died": []}
    assert (found["age"]["count"], found["age"]["mean"]) == (2000, pytest.approx(pooled["age"].mean()))
    assert found["troponin"]["mean"] == pytest.approx(others["troponin"].mean())
    assert found["died"]["categories"]["1"] == pooled["died"].sum()
    assert (found["crp"]["grouped"], found["age"]["50%"]) == (["north", "south", "west"], 62)
    assert re.search("west withheld 'troponin', 'dialysis'", "\n".join(result["notes"]))
