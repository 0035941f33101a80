# SPDX-License-Identifier: Apache-2.0
"""Analyses as submitted runs under secure aggregation. The tests share a server."""

import json
import shutil
import warnings

import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, pd, tables
from consortium import Consortium, get_json, write_app
from manual import example

import anabranch
from anabranch import AnabranchError
from anabranch._apps.folder import AppFolder
from anabranch._questions.disclosure.limits import Limits

pytestmark = pytest.mark.full
metrics = pytest.importorskip("sklearn.metrics")
OPENER, MASKED = "notary", {"protection.kind": "masked"}
CONSENTING = Limits(shows_own=True)  # as the sites of a `Consortium` are
# A category needs three sites.
SITES = {site: rows.assign(ward=(CATEGORIES["ward"] * len(rows))[:len(rows)])
         for site, rows in tables(31).items()}
OUTSIDE = tables(32)["regional"]
COLUMNS = "[age, sex, ward, tiny, huge, died, days, relapse, twice]"
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "sex", "age:sex", "ward"],
       "categories": CATEGORIES}
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "num_boost_round": 2,
         "terms": ["age", "sex", "ward", "tiny", "huge"], "categories": CATEGORIES}


def start_site(study, site):
    kinds = ", ".join(f"{kind}: {COLUMNS}" for kind in ("glm", "cox", "kaplan-meier", "boosting"))
    study.start_site(site, f"  train: rows.csv\nanalyses: {{train: {{{kinds}}}}}\nmax_memory: 200mb\n"
                           "privacy.catalog: false\n")  # so that the site itself refuses a column


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("analyses")) as study:
        study.serve()
        study.invite(OPENER, "--role=opener")
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site, rows in SITES.items():
            study.invite(site)
            rows.assign(twice=2 * rows["age"]).to_csv(study.home(site) / "rows.csv", index=False)
            start_site(study, site)
        study.invite("outside", "--role=evaluator")
        OUTSIDE.to_csv(study.home("outside") / "rows.csv", index=False)
        study.start_site("outside", f"  test: rows.csv\nanalyses: {{test: {{evaluation: {COLUMNS}}}}}\n"
                                    "privacy: {min_cell: 1, min_pooled_cell: 1}\n")
        run = study.runs.submit_analysis(GLM, settings=MASKED)
        for site in SITES:
            study.said(site, "keys await confirmation")
            study.command(site, "site", "confirm", study.said(OPENER, r"fingerprint.*: (\w{32})")[1])
        study.glm = study.ended(run)
        yield study


def files(study):
    return {site: study.home(site) / "rows.csv" for site in SITES}


def rounds(study, run, count):
    study.until(lambda: len((now := study.runs.show(run)).reports()) >= count or now.ended_at)
    assert not study.runs.show(run).ended_at, study.runs.show(run).reason


def test_the_operator_the_sites_and_an_auditor_get_the_same_bits(study, tmp_path):
    expected = fitted(files(study), GLM, CONSENTING)
    assert study.runs.analysis(study.glm)._fit == expected._fit
    assert [each["outcome"] for each in study.glm.reports()] == ["COMPLETED"] * len(expected.sums)
    assert not any(each["note"] for each in study.glm.reports())
    own = study.until(lambda: [*study.home("clinic").glob(f"site-state/runs/{study.glm.id}-*/result.json")])
    assert json.loads(own[0].read_text())["fit"] == expected._fit

    study.runs.export(study.glm, copy := tmp_path / "copy")
    (copy / "result.json").unlink()
    assert anabranch.replay_analysis(copy)._fit == expected._fit
    assert pd.read_csv(copy / "result.csv")["term"].tolist() == expected.params.index.tolist()
    content = bytearray((copy / "sums.bin").read_bytes())
    content[len(content) // 2] ^= 1
    (copy / "sums.bin").write_bytes(content)
    with pytest.raises(AnabranchError, match="lacks a sum of the run, or is damaged"):
        anabranch.replay_analysis(copy)


def test_killing_the_server_a_site_and_an_unmasking_server_changes_no_bit(study):
    run = study.runs.submit_analysis(TREES, settings=MASKED)
    rounds(study, run, 5)
    study.kill("operator")
    study.serve()
    rounds(study, run, 20)
    study.kill("regional")
    with pytest.raises(AnabranchError, match="a sum without some would reveal their values"):
        study.runs.resume(run, without="regional")
    start_site(study, "regional")
    rounds(study, run, 40)
    study.kill(OPENER)
    study.start(OPENER, "opener", "--invitation=own.invite")

    assert study.runs.analysis(study.ended(run))._fit == fitted(files(study), TREES, CONSENTING)._fit
    study.trees = run


@pytest.mark.parametrize("model", ["glm", "trees"])
def test_another_site_scores_the_model(study, model):
    run = getattr(study, model)
    scored = study.runs.submit_evaluation(run, sites=["outside"], settings={"protection.kind": "plain"})
    row = study.runs.evaluation(study.ended(scored)).loc[str(run.id)]

    predicted = study.runs.analysis(run).predict(OUTSIDE)
    known = ~np.isnan(predicted)
    assert row["rows"] == known.sum() and known.all() == (model == "trees")
    expected = metrics.roc_auc_score(OUTSIDE["died"][known], predicted[known])
    assert (row["outside AUC"], row["pooled AUC"]) == pytest.approx((expected, expected), abs=0.001)


def test_a_changed_table_suspends_the_run_until_it_is_restored(study, tmp_path):
    analysis, table = TREES | {"num_boost_round": 1}, study.home("county") / "rows.csv"
    run = study.runs.submit_analysis(analysis, settings=MASKED)
    rounds(study, run, 3)
    study.kill("county")
    shutil.copy(table, tmp_path / "original.csv")
    pd.read_csv(table)[:-1].to_csv(table, index=False)
    start_site(study, "county")
    assert "county (failed, the table has changed" in study.ended(run).reason

    shutil.copy(tmp_path / "original.csv", table)
    study.runs.resume(run)
    study.until(lambda: study.runs.show(run).state == "finished")
    assert study.runs.analysis(run)._fit == fitted(files(study), analysis, CONSENTING)._fit


def test_the_command_prints_a_table_or_the_cause_and_the_server_decodes_it(study, tmp_path):
    (file := tmp_path / "analysis.yaml").write_text(
        "kind: kaplan-meier\ntime: days\nevent: relapse\ngroup: sex\ncategories: {sex: [F, M]}\n"
        "times: {every: 2, until: 720}\n")
    printed = study.command("operator", "run", "analyze", file, "--set", "protection.kind=masked")
    assert printed.startswith("Kaplan-Meier estimate of relapse by days") and "log-rank test" in printed
    assert "permits cox on age, sex" in study.command("clinic", "site", "check")

    run = study.runs.list()[-1]
    (run.folder / "result.json").unlink()
    page, token = study.said("operator", r"page +(\S+)#(\S+)\n").groups()
    decoded = study.until(lambda: get_json(f"{page}runs/{run.id}/result", token).get("table"))
    assert {row["group"] for row in decoded} == {"F", "M"}

    file.write_text("kind: cox\ntime: days\nevent: relapse\nterms: [age, twice]\n")
    assert "twice is collinear with age" in study.command(
        "operator", "run", "analyze", file, "--set", "protection.kind=masked", status=1)


def test_sites_refuse_what_they_have_not_permitted_and_the_rest_can_go_on(study):
    with pytest.raises(AnabranchError, match="round.quorum cannot be set for .* an analysis"):
        study.runs.submit_analysis(GLM, settings={"round.quorum": 3})
    run = study.ended(study.runs.submit_analysis(GLM | {"terms": ["cost"], "categories": {}}))
    assert "analyses.train.glm in site.yaml lacks cost" in run.reason

    analysis = GLM | {"terms": ["age", "tiny", "huge"], "categories": {}}
    run = study.ended(study.runs.submit_analysis(analysis))
    assert run.phase == "refused" and "clinic (this site has fewer than 12 complete rows" in run.reason
    study.runs.resume(run, without="clinic")
    study.until(lambda: study.runs.show(run).state == "finished")
    rest = {site: file for site, file in files(study).items() if site != "clinic"}
    found = study.runs.analysis(run)
    # Without masks, a site with a few incomplete rows leaves out further ones, which its secret key chooses.
    whole = fitted(rest, analysis, Limits())
    assert found.sites == sorted(rest) and 0 < whole.nobs - found.nobs <= 10 * len(rest)
    assert ((found.params - whole.params).abs() < whole.bse / 2).all()


def test_an_approved_app_runs_its_own_analysis(study):
    app = write_app(study.folder / "clusters", example("docs/analyses.md", "def analyze("),
                    "training.extra: {centers: '40.01, 60.02, 80.03'}\nprotection.kind: masked\n")
    run = study.runs.submit_analysis({"kind": "app", "columns": ["age"]}, app=app)
    for site in SITES:
        study.said(site, "the code awaits approval")
        study.command(site, "site", "approve", AppFolder(app).archive.sha256)

    ages = pd.concat(SITES.values())[["age"]].dropna()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        expected = pytest.importorskip("sklearn.cluster").KMeans(3, init=[[40.01], [60.02], [80.03]], tol=0)
        expected.fit(ages)
    assert study.ended(run).effective_settings["protection.kind"] == "masked"
    assert study.runs.analysis(run).value["centers"] == pytest.approx(expected.cluster_centers_.ravel())
