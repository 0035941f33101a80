# SPDX-License-Identifier: Apache-2.0
"""Evaluations at standing sites that have not consented to their own totals. The tests share a server."""

import numpy as np
import pytest
from consortium import Consortium, write_app
from evaluation_sites import binary, drawn, reference
from safetensors.numpy import save_file

from anabranch._apps.folder import AppFolder

pytestmark = [pytest.mark.full, pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")]
pd = pytest.importorskip("pandas")
SITES = dict(zip(("east", "north", "south"),
                 drawn(5, [(400, -1), (250, -0.5), (90, 0)], lambda z: z.astype(np.float32)), strict=True))
CONFIG = ("  rows: rows.csv\n  train: rows.csv\nwhere: {train: [age]}\n"
          "analyses: {train: {glm: [risk, age, died], evaluation: [risk, age, died]}}\n"
          "privacy: {protection: masked}\n")
APP = """
import numpy as np
import anabranch

class Linear(dict):
    def predict(self, x):
        return x @ self["w"]

def make_model(extra):
    return Linear(w=np.zeros(1, np.float32))

def load_data(paths, extra):
    table = anabranch.read_table(paths["rows"], ["risk", "died"]).to_numpy(np.float32)
    return {"test": (table[:, :1], table[:, 1].astype(int)),
            "evaluate": lambda model, ask: {"mean risk": float(table[:, 0].mean()), "rare": 1}}

def fit(model, ask):
    pass
"""


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("evaluations"), by_default=True) as study:
        study.serve()
        study.app, study.model = write_app(study.folder / "app", APP, ""), study.folder / "risk.safetensors"
        save_file({"w": np.float32([1])}, study.model)
        for site, own in SITES.items():
            study.invite(site)
            pd.DataFrame({"risk": own.scores, "age": 10 + np.arange(own.rows) % 80, "died": 1 * own.positive}
                         ).to_csv(study.home(site) / "rows.csv", index=False)
            study.start_site(site, CONFIG)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        study.first = study.runs.submit_evaluation(study.model, app=study.app)
        study.decide(*SITES)
        yield study


def row_of(study, run):
    assert (ended := study.ended(run)).state == "finished", ended.reason
    return study.runs.evaluation(run).iloc[0]


def test_the_scores_of_an_app_are_pooled_and_no_site_sends_its_own(study):
    row, exact = row_of(study, study.first), reference(SITES.values())
    assert [row["pooled AUC"], row["pooled average precision"], row["pooled Brier score"], row["events"]
            ] == pytest.approx([exact[name] for name in ("auc", "average_precision", "brier", "events")],
                               abs=2e-3)
    assert row["mean of site mean risk"] == pytest.approx(
        np.concatenate([each.scores for each in SITES.values()]).mean())
    assert row["mean of site rare"] is None and not [name for name in row.index if name.startswith("east")]
    assert not [name for report in study.runs.show(study.first).reports() for each in report["contributions"]
                for name in each["metrics"] if not name.startswith("anabranch.")]


def test_a_site_that_requires_masks_can_consent_to_validating_a_fitted_model(study):
    fit = study.ended(study.runs.submit_analysis({"kind": "glm", "family": "binomial", "outcome": "died",
                                                  "terms": ["risk"], "where": {"age": {"min": 30}}}))
    pooled = row_of(study, study.runs.submit_evaluation(fit, dataset="train"))
    assert [pooled["calibration intercept"], pooled["calibration slope"]] == pytest.approx([0, 1], abs=1e-6)

    run = study.runs.submit_evaluation(fit, dataset="train", sites=["east"])
    study.decide("east")
    row, table = row_of(study, run), pd.read_csv(study.home("east") / "rows.csv").query("age >= 30")
    exact = reference([binary(table.risk, table.died)])
    assert [row["east AUC"], row["pooled AUC 95% low"], row["pooled AUC 95% high"], row["rows"]
            ] == pytest.approx([exact["auc"], *exact["auc_interval"], len(table)], abs=1e-6)
    assert row["calibration slope 95% low"] < 1 < row["calibration slope 95% high"]
