# SPDX-License-Identifier: Apache-2.0
"""Permissions, the approval of single runs and the pooled limit, with a real server and standing sites."""

import json
import re

import numpy as np
import pytest
from analysis_sites import pd
from consortium import Consortium, write_app

pytestmark = pytest.mark.full
SITES, OPENER, MASKED = ("north", "south", "west"), "notary", {"protection.kind": "masked"}
GLM = {"kind": "glm", "family": "gaussian", "outcome": "stay", "terms": ["age", "icu"]}
OTHERS = "  train: rows.csv\nanalyses.train.glm: [age, icu, rare, stay, cost]\n"
NORTH = """  train: rows.csv
analyses_need_approval: true
privacy.min_pooled_cell: 10
privacy.catalog: false
permissions:
  sepsis: {researchers: [operator], datasets: [train], columns: [age, icu, rare, stay],
           kinds: [glm, statistics], until: 2999-12-31}
  costs: {researchers: [bob], datasets: [train], columns: [cost, stay], kinds: [glm], until: 2999-12-31}
  pilot: {researchers: [operator], datasets: [table], columns: all, kinds: [training], until: 2999-12-31}
"""


def rows_of(site):
    """Each site has 4 rows with icu and 2 with rare, so only the first reaches 10 when they are pooled."""
    random, index = np.random.default_rng(list(site.encode())), np.arange(80)
    return pd.DataFrame({"age": random.normal(60, 10, 80), "icu": (index < 4) * 1, "rare": (index > 77) * 1,
                         "stay": random.normal(9, 2, 80), "cost": random.normal(50, 9, 80)})


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("permissions")) as study:
        study.serve()
        study.invite(OPENER, "--role=opener")
        study.start(OPENER, "opener", "--invitation=own.invite")
        for site in SITES:
            study.invite(site)
            rows_of(site).to_csv(study.home(site) / "rows.csv", index=False)
            study.start_site(site, NORTH if site == "north" else OTHERS)
        yield study


def approve(study, run):
    study.said("north", f"run {run.id} .*the run awaits the site's approval")
    review = study.command("north", "site", "review")
    study.command("north", "site", "approve", re.search(rf"approve ({run.id}-\w+)", review)[1])
    return review


def refusal(study, run):
    study.until(lambda: study.runs.show(run).sites.get("north", {}).get("state") == "refused")
    return study.runs.show(run).sites["north"]["detail"]


def test_a_masked_analysis_is_approved_answered_and_remembered(study):
    run = study.runs.submit_analysis(GLM, settings=MASKED)
    review = approve(study, run)
    assert "explained by: age, icu" in review and "fits the permission sepsis" in review
    assert "by no researcher or viewer" in review
    for site in SITES:
        study.said(site, "keys await confirmation")
        study.command(site, "site", "confirm", study.said(OPENER, r"fingerprint.*: (\w{32})")[1])
    assert study.ended(run).state == "finished"
    rows = pd.concat(map(rows_of, SITES))
    expected = np.linalg.lstsq(np.column_stack([np.ones(240), rows[["age", "icu"]]]), rows["stay"])[0]
    assert list(study.runs.analysis(run).params) == pytest.approx(expected)

    study.said("north", f"run {run.id} .*finished")
    study.runs.delete(run)
    study.until(lambda: not json.loads((study.home("north") / "site-state/inbox.json").read_text())["runs"])
    study.command("north", "site", "prune", run.id)
    answer, = json.loads(study.command("north", "site", "status", "--format=json"))["runs"][0]["answers"]
    assert (answer["permission"], answer["question"]["terms"]) == ("sepsis", ["age", "icu"])


def test_the_pooled_limit_and_other_columns_are_refused(study):
    run = study.runs.submit_analysis(GLM | {"terms": ["age", "rare"]}, settings=MASKED)
    approve(study, run)
    assert "fewer than 10 rows" in refusal(study, run)
    detail = refusal(study, study.runs.submit_analysis(GLM | {"terms": ["cost"]}, settings=MASKED))
    assert "ask the site to permit cost, or leave it out" in detail and "bob" not in detail


def test_training_stops_when_its_permission_ends(study):
    run = study.runs.submit(write_app(study.folder / "app"), {"training.extra.hold": 2}, sites=["north"])
    study.said("north", "the code awaits approval")
    review = study.command("north", "site", "review").split(f"Run {run.id}:")[1]
    assert "can read data.table" in review and "data.train" not in review and "encoded with" in review
    study.command("north", "site", "approve", re.search(r"approve (\w{64})", review)[1])
    study.until((study.home("north") / "holding").exists)
    config = study.home("north") / "site.yaml"
    config.write_text(config.read_text().replace("[training], until: 2999", "[training], until: 2001"))
    assert "has ended" in refusal(study, run)
    study.said("north", "warning: the permission pilot has ended")
