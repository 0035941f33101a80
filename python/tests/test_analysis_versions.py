# SPDX-License-Identifier: Apache-2.0
"""Stored sums replay with their version of the algorithms."""

import json
import pathlib
import tarfile

import numpy as np
import pytest
from analysis_sites import CATEGORIES, tables

import anabranch
from anabranch import AnabranchError
from anabranch._questions.analyses import versions
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import regressors
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.reports import analysis_of
from anabranch._questions.stored.analyses import replay
from anabranch._questions.totals.prepared_query import read_query
from anabranch._questions.totals.sum_log import SumLog
from anabranch._researcher.results import result_of
from anabranch._researcher.run import read_run

SITES = {site: rows for site, rows in tables(61).items() if site != "clinic"}
GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age", "sex", "age:sex"],
       "categories": {"sex": CATEGORIES["sex"]}}
POWERS = GLM | {"terms": ["age:age", "age:sex"]}


def test_a_newer_version_is_refused():
    with pytest.raises(AnabranchError, match="has version 7, and this release knows versions up to 6"):
        Analysis.read(GLM | {"version": 7})


def test_a_model_predicts_with_the_coding_that_it_was_fitted_with():
    first, second = (Analysis.read(POWERS | {"version": version}) for version in (1, 2))
    assert (len(regressors(first)), len(regressors(second))) == (2, 3)
    assert "codes these products differently" in versions.notes(first)[0] and not versions.notes(second)
    params = [0.5, 1e-4, -0.01]
    rows = SITES["county"].dropna()
    margin = np.column_stack([np.ones(len(rows)), rows["age"] ** 2, rows["age"] * (rows["sex"] == "M")])
    np.testing.assert_allclose(FittedModel.of(first, {"params": params}).predict(rows).values,
                               1 / (1 + np.exp(-margin @ params)))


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


@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
@pytest.mark.parametrize("name", ["glm", "cox", "kaplan-meier", "table1"])
def test_stored_sums_of_version_5_give_the_bits_that_they_gave(name, tmp_path):
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-5.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored = json.loads((tmp_path / name / "result.json").read_text())
    assert stored["version"] == 5 and anabranch.replay_analysis(tmp_path / name)._fit == stored["fit"]


@pytest.mark.parametrize("name", ["glm", "cox", "kaplan-meier", "boosting", "table1"])
def test_stored_sums_of_version_6_give_the_bits_that_they_gave(name, tmp_path):
    """The criterion excludes one row. There are three masked sites, of which one has a veto."""
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-6.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored = json.loads((tmp_path / name / "result.json").read_text())
    log = SumLog(tmp_path / name / "sums.bin")
    outcome = replay(analysis_of(stored), map(log.__getitem__, log.entries), stored["sites"])
    assert stored["version"] == 6 and json.loads(json.dumps(outcome["result"])) == stored["fit"]


def test_a_stored_analysis_without_a_result_stays_failed(tmp_path):
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-5.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    run = read_run(tmp_path / "no-result")
    assert (run.state, run.reason_code) == ("failed", "no-result")
    with pytest.raises(AnabranchError, match="the estimate for gone keeps growing"):
        result_of(run, "analysis")
