# SPDX-License-Identifier: Apache-2.0
"""The study of docs/studies.md, in a rehearsal and at standing sites. The live tests build on each other."""

import json
import re
import shutil
import sys
import textwrap
from xml.etree import ElementTree

import pytest
from analysis_sites import pd
from consortium import Consortium
from manual import ROOT, example, run
from study_sites import alone, patients, saved
from test_disclosure_live import HOLDS

import anabranch
from anabranch._questions.disclosure.answered_rows import FILE
from anabranch._questions.disclosure.limits import NO_LIMITS

pytestmark = [pytest.mark.slow, pytest.mark.manual,
              pytest.mark.skipif(not (ROOT / "docs").is_dir(), reason="the documentation is missing"),
              pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")]
SIZES = {"north": 420, "south": 260, "west": 120}
TABLES, TESTS = patients(0, SIZES), patients(1, dict.fromkeys(SIZES, 40))
TABLES["north"].loc[:1, "age"] = 17  # so the cohort needs further rows
CONFIG = """\
  train: rows.csv
  test: test.csv
analyses_need_approval: true
privacy.catalog: false  # so that the site itself refuses a column
permissions:
  study: {researchers: [operator], datasets: [train, test], until: 2999-01-01,
          columns: [age, creatinine, treated, died], kinds: [statistics, table1, glm, evaluation]}
derive: {train: [creatinine], test: [creatinine]}
where: {train: [age], test: [age]}
"""


def blocks(language):
    page = (ROOT / "docs/studies.md").read_text("utf-8")
    return re.findall(rf"^```{language}\n(.*?)^```", page, re.M | re.S)


def test_a_rehearsal_gives_the_results_of_the_analyses_alone(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files = saved(TABLES, tmp_path)
    (tmp_path / "study.yaml").write_text(blocks("yaml")[0])
    run(example("docs/studies.md", "simulate_analysis("), names := {"anabranch": anabranch})

    expected = alone(files, "study.yaml", tmp_path, NO_LIMITS)
    assert {name: each._fit for name, each in names["results"].items()} == {
        name: each["fit"] for name, each in expected.items()}
    (tmp_path / "study.yaml").write_text("".join(blocks("yaml")))
    with pytest.raises(anabranch.AnabranchError, match="north: the study reads train and test"):
        anabranch.simulate_analysis(files, "study.yaml")
    (tmp_path / "study.yaml").write_text(blocks("yaml")[0].replace("binomial", "binomal"))
    with pytest.raises(anabranch.AnabranchError, match=re.escape(blocks("text")[0].removesuffix(" ...\n"))):
        anabranch.simulate_analysis(files, "study.yaml")


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("study"), by_default=True) as study:
        study.serve()
        for site, rows in TABLES.items():
            study.invite(site)
            rows.to_csv(study.home(site) / "rows.csv", index=False)
            TESTS[site].to_csv(study.home(site) / "test.csv", index=False)
        (study.home("operator") / "study.yaml").write_text(blocks("yaml")[0])
        yield study


def approvals(study):
    return [len(list(study.home(site).glob("site-state/approved-runs/*"))) for site in SIZES]


def test_a_study_is_approved_once_and_survives_kills_of_a_site_and_of_the_server(study, tmp_path):
    steps = {"north": ("hidden differences", 4), "south": ("score and information", 2), "west": ("never", 1)}
    for site, step in steps.items():
        (script := study.home(site) / "holds.py").write_text(HOLDS)
        launch = json.dumps([sys.executable, str(script), *map(str, step)])
        study.start_site(site, f"{CONFIG}launch: {launch}\n")
    submitted = study.runs.submit_analysis(file := study.home("operator") / "study.yaml")
    for site in SIZES:
        study.until(lambda site=site: "site confirm" in study.command(site, "site", "review"))
    study.decide(*SIZES)
    for site in "north", "south":
        study.until((study.home(site) / "holding").exists)
        study.kill(site)
        if site == "south":
            study.kill("operator")
            study.serve()
        study.start_site(site, CONFIG)
    results = study.runs.analysis(study.ended(submitted))

    for site in SIZES:
        shutil.copy(study.home(site) / "site-state" / FILE, tmp_path / f"{site}.json")
    expected = alone({site: study.home(site) / "rows.csv" for site in SIZES}, file, tmp_path)
    assert {name: each._document for name, each in results.items()} == json.loads(json.dumps(expected))
    assert "further rows" in results["main"].notes[0] and approvals(study) == [1, 1, 1]


def test_the_commands_run_it_again_without_an_approval_and_export_it(study, monkeypatch):
    analyze, export = (line.split()[1:] for line in blocks("sh")[0].splitlines())
    assert study.command("operator", *analyze).strip() == str(study.runs.analysis(1))
    monkeypatch.chdir(study.home("operator"))
    run(example("docs/studies.md", "anabranch.Runs("), names := {"anabranch": anabranch})
    assert str(names["results"]) == str(study.runs.analysis(1)) and approvals(study) == [1, 1, 1]

    study.command("operator", *export)
    study.command("west", "site", "export", "1", "--output", "results")
    for folder in study.home("operator") / "results", study.home("west") / "results":
        assert pd.read_csv(folder / "analyses/older/result.csv")["coef"].to_numpy() == pytest.approx(
            names["results"]["older"].params.to_numpy())
        chart = (folder / "flow.svg").read_text("utf-8")
        assert f"Used in older: {names['results']['older'].nobs} rows" in chart
    assert str(anabranch.replay_analysis("results")) == str(anabranch.load_export("results").model)


def test_a_result_says_that_a_table_has_changed_until_the_study_is_repeated(study):
    assert study.runs.analysis(1).outdated == []
    TABLES["west"][:-20].to_csv(study.home("west") / "rows.csv", index=False)
    study.until(lambda: study.runs.analysis(1).outdated == ["west"])
    assert "Warning: the table of west has changed" in study.command("operator", "run", "show", 1)

    assert "has changed" not in study.command("operator", *blocks("sh")[1].split()[1:])
    first, again = study.runs.analysis(1), study.runs.analysis(study.runs.list()[-1])
    assert again["main"].nobs < first["main"].nobs and approvals(study) == [1, 1, 1]
    assert study.runs.list()[-1]._shares_job()


@pytest.mark.full
def test_an_amended_study_with_statistics_an_evaluation_and_a_refused_analysis(study):
    text = blocks("yaml")[0].replace("min: 65", "min: 70") + blocks("yaml")[1]
    (file := study.home("operator") / "amended.yaml").write_text(
        text + "  secret: {kind: table1, columns: [sex]}\n")
    submitted = study.runs.submit_analysis(file)
    review = study.until(
        lambda: re.search("  amends.*site approve", study.command("west", "site", "review"), re.S))
    assert textwrap.indent(blocks("text")[1], "  ") in review[0]
    study.decide(*SIZES)
    results = study.runs.analysis(study.ended(submitted))

    assert results.errors["secret"].startswith("north, south, west: the site has no permission for operator")
    assert results["summary"]["count"]["age"] == results["main"].nobs
    assert results["validation"]["rows"]["main"] == 120
    study.runs.export(submitted, folder := study.folder / "amended")
    plots = {file.relative_to(folder).as_posix() for file in folder.rglob("*.svg")}
    assert all(ElementTree.parse(folder / name).getroot().tag.endswith("svg") for name in plots)
    assert {"flow.svg", "analyses/main/forest.svg", "analyses/summary/column-treated.svg",
            "analyses/validation/roc.svg"} <= plots
    report = (folder / "report.html").read_text("utf-8")
    assert report.count("<svg") == len(plots) and report.count("<h3>") == 6 and "No result: north" in report
