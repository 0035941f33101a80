# SPDX-License-Identifier: Apache-2.0
"""Runs docs/paper.md, and then its last section with standing sites."""

import json
import pathlib
import re
import shutil

import numpy as np
import pytest
from consortium import Consortium

import anabranch

pytestmark = pytest.mark.full
pd, formulas = pytest.importorskip("pandas"), pytest.importorskip("statsmodels.formula.api")
PAGE = pathlib.Path(__file__).parents[2] / "docs/paper.md"
SITES = "north", "south", "west"


def test_the_page_gives_the_pooled_results_and_real_sites_the_same(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    page = {}
    for code in re.findall(r"```python\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL):
        exec(code, page)
    every = pd.concat((pd.read_csv(f"{site}.csv").assign(site=site) for site in SITES), ignore_index=True)
    rows = every[(every.age >= 18) & (every.ward != "medical")]
    formula = "died ~ treated + np.log(creatinine) + C(np.digitize(age, [50, 65, 80]))"
    expected = formulas.logit(f"{formula} + site", rows).fit()

    assert page["adjusted"].params["treated"] == pytest.approx(expected.params["treated"], 1e-7)
    assert formulas.logit(formula, rows).fit().pvalues["treated"] > 0.05 > expected.pvalues["treated"]
    assert pd.read_csv("flow.csv")["remaining"].tolist() == [
        len(every), (every.age >= 18).sum(), len(rows), expected.nobs]
    assert pd.read_csv("table1.csv")["all"][1] == f"{rows.age.mean():.1f} ({rows.age.std():.1f})"

    with Consortium(tmp_path / "study", by_default=True) as study:
        study.serve()
        for site in SITES:
            study.invite(site)
            shutil.copy(f"{site}.csv", study.home(site))
            text = pathlib.Path(f"{site}.yaml").read_text().replace(
                "where:", "    evaluation: [age, ward, creatinine, treated, died]\nstatistics: {train: [age, "
                "ward]}\nwhere:")
            (study.home(site) / "site.yaml").write_text(text)
            study.start(site, "site", "own.invite")
        check_real_sites(study, page, rows)


def check_real_sites(study, page, rows):
    (study.folder / "by-site.yaml").write_text(json.dumps(page["by_site"].analysis))
    run = study.runs.submit_analysis(study.folder / "by-site.yaml")
    for site in SITES:
        study.until(lambda site=site: " confirm " in study.command(site, "site", "review"))
    study.decide(*SITES)
    assert study.runs.analysis(run).summary() == page["by_site"].summary()
    for name in "forest.svg", "by-site":
        study.command("operator", "run", "export", run.id, "--output", study.folder / name)
    assert (study.folder / "forest.svg").read_text() == pathlib.Path("forest.svg").read_text()
    assert len(pd.read_csv(study.folder / "by-site/site_effects.csv")) == 5
    assert anabranch.replay_analysis(study.folder / "by-site").summary() == page["by_site"].summary()
    complete = rows.dropna().rename(columns={"site": "@site"})
    assert np.sum(anabranch.load_export(study.folder / "by-site").predict(complete)) == pytest.approx(
        complete.died.sum())

    scores = study.runs.evaluation(study.runs.submit_evaluation(run, dataset="train"))
    assert scores["rows"].tolist() == [len(complete)]
    assert [each["remaining"] for each in scores.attrs["flow"][0]] == page["by_site"].flow.remaining.tolist()
    shown = study.command("operator", "run", "statistics", "train", "--numeric=age", "--cohort",
                          cohort_file(study, {"where": page["cohort"]["where"]}), "--format=json")
    assert json.loads(shown)["flow"][-1]["remaining"] == len(rows)


def cohort_file(study, keys):
    (study.folder / "cohort.yaml").write_text(json.dumps(keys))
    return study.folder / "cohort.yaml"
