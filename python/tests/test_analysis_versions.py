# SPDX-License-Identifier: Apache-2.0
"""All parties of an analysis use one version of its algorithms, and stored sums replay with theirs."""

import json
import pathlib
import subprocess
import sys
import tarfile

import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, tables
from consortium import Consortium
from manual import ROOT

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._analysis import versions
from anabranch._analysis.definition import Analysis
from anabranch._totals.prepared_query import read_query

SITES = {site: rows for site, rows in tables(61).items() if site != "clinic"}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "sex", "age:sex"],
       "categories": {"sex": CATEGORIES["sex"]}}
POWERS = GLM | {"terms": ["age:age", "age:sex"]}
SHARED = {"kind": "cox", "time": "days", "event": "relapse", "terms": ["age"], "baseline": "shared",
          "times": {"every": 7, "until": 700}}
TREES = {"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age", "tiny"],
         "num_boost_round": 2}


@pytest.mark.parametrize("analysis, fault", [
    (GLM, "fails if a site has no complete row"), (SHARED | {"min_events": 1}, "fails if a site has no"),
    (TREES, "can put rare values of a column into one bin")])
def test_an_older_site_is_named_and_gets_the_input_that_it_knows(analysis, fault):
    asked = Analysis.of(analysis)
    assert versions.agreed(asked, []).run_input() == asked.fields() | {"version": 4}
    with pytest.warns(AnabranchWarning, match=f"release 0.4 runs at north, so .* which {fault}"):
        assert versions.agreed(asked, ["north"]).run_input() == asked.fields()


@pytest.mark.parametrize("analysis, fault", [
    (SHARED, "can merge many events"), (POWERS, "codes these products differently"),
    (GLM | {"terms": ["sex:ward"], "categories": CATEGORIES}, "codes these products differently")])
def test_an_older_site_is_refused_where_its_result_would_be_wrong(analysis, fault):
    with pytest.raises(AnabranchError, match=f"release 0.4 runs at north, the server, and {fault}"):
        versions.agreed(Analysis.of(analysis), ["north", "the server"])


def test_a_site_without_version_3_is_named_and_gets_version_2():
    with pytest.warns(AnabranchWarning, match="an older release runs at north, so .* version 2"):
        assert versions.agreed(Analysis.of(SHARED), [], ["north"]).run_input()["version"] == 2
    assert [versions.oldest_for_predictions(Analysis.of(each)).version for each in (GLM, POWERS)] == [1, 2]


def test_a_newer_version_is_refused():
    with pytest.raises(AnabranchError, match="has version 5, and this release knows versions up to 4"):
        Analysis.read(GLM | {"version": 5})


def test_a_model_predicts_with_the_coding_that_it_was_fitted_with():
    first, second = (fitted(SITES, POWERS | {"version": version}) for version in (1, 2))
    assert (len(first.params), len(second.params)) == (3, 4)
    assert "codes these products differently" in first.notes[0] and not second.notes
    rows = SITES["county"].dropna()
    margin = np.column_stack([np.ones(len(rows)), rows["age"] ** 2, rows["age"] * (rows["sex"] == "M")])
    np.testing.assert_allclose(first.predict(rows), 1 / (1 + np.exp(-margin @ first.params)))


@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
@pytest.mark.parametrize("name", ["glm", "cox-shared", "kaplan-meier", "boosting"])
def test_stored_sums_of_version_2_give_the_bits_that_they_gave(name, tmp_path):
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-2.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored, found = json.loads((tmp_path / name / "result.json").read_text()), anabranch.replay_analysis(
        tmp_path / name)
    assert (stored["version"], stored["empty_sites"]) == (2, ["clinic"])
    assert (found._fit, found.sites) == (stored["fit"], stored["sites"])


@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
@pytest.mark.parametrize("name, grouped", [("glm", False), ("cox", False), ("cox-shared", True),
                                           ("kaplan-meier", True), ("boosting", False)])
def test_stored_sums_of_version_3_give_the_bits_that_they_gave(name, grouped, tmp_path):
    """The site county has min_cell. Two terms of the GLM are rare at every site."""
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-3.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored = json.loads((tmp_path / name / "result.json").read_text())
    found = anabranch.replay_analysis(tmp_path / name)
    assert (stored["version"], stored["empty_sites"]) == (3, ["clinic"])
    assert (found._fit, found.sites) == (stored["fit"], stored["sites"])
    assert any("county" in note for note in found.notes) == grouped


@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
@pytest.mark.parametrize("name", ["glm", "cox", "table1"])
def test_stored_sums_of_version_4_give_the_bits_that_they_gave(name, tmp_path):
    """All have derive and where. The GLM has weights and "@site", and the Cox model strata and clusters."""
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-4.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored = json.loads((tmp_path / name / "result.json").read_text())
    assert stored["version"] == 4 and anabranch.replay_analysis(tmp_path / name)._fit == stored["fit"]
    statistics = json.loads((tmp_path / "statistics/input.json").read_text())
    assert read_query(statistics).where == {"age": {"min": 50}}


@pytest.mark.full
def test_a_site_of_release_0_4_takes_part_with_its_algorithms(tmp_path):
    """This needs the Git history."""
    archive = subprocess.check_output(["git", "archive", "fd2abbff", "python", "protocol"], cwd=ROOT)
    subprocess.run(["tar", "x"], input=archive, cwd=tmp_path, check=True)
    older = "env", f"PYTHONPATH={tmp_path / 'python/src'}", sys.executable, "-m", "anabranch"
    kinds = ", ".join(f"{kind}: [age, sex, tiny, died]" for kind in ("glm", "boosting", "evaluation"))
    new, old, late = SITES
    with Consortium(tmp_path) as study:
        study.serve()
        for site, rows in SITES.items():
            study.invite(site)
            rows.to_csv(study.home(site) / "rows.csv", index=False)
            (study.home(site) / "site.yaml").write_text(
                f"data: {{train: rows.csv}}\nanalyses: {{train: {{{kinds}}}}}\n")
        study.start(new, "site", "own.invite")
        study.start(old, "site", "own.invite", program=older)
        study.until(lambda: sum(bool(each["release"]) for each in study.runs.sites()) == 2)

        with pytest.warns(AnabranchWarning, match=f"release 0.4 runs at {old}, so"):
            run = study.runs.submit_analysis(TREES, sites=[new, old])
        with pytest.warns(AnabranchWarning, match="from the algorithm of release 0.4"):
            found = study.runs.analysis(study.ended(run))
        files = {site: study.home(site) / "rows.csv" for site in (new, old)}
        assert found._fit == fitted(files, TREES | {"version": 1})._fit
        with pytest.raises(AnabranchError, match=f"release 0.4 runs at {old}, and can merge many events"):
            study.runs.submit_analysis(SHARED, sites=[new, old])

        plain, powers = (study.ended(study.runs.submit_analysis(each, sites=[new])) for each in (GLM, POWERS))
        scored = study.runs.submit_evaluation(plain, sites=[old], dataset="train")
        assert study.ended(scored).state == "finished"
        with pytest.raises(AnabranchError, match=f"release 0.4 runs at {old}, and codes the products"):
            study.runs.submit_evaluation(powers, sites=[old], dataset="train")

        run = study.runs.submit_analysis(GLM, sites=[new, late])
        study.start(late, "site", "own.invite", program=older)
        assert f"refused by {late} (the site may need a newer release" in study.ended(run).reason
