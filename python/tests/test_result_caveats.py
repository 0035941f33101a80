# SPDX-License-Identifier: Apache-2.0
"""A result says what it has modeled and how exact it is, and a mistake gets its remedy."""

import re
import warnings

import numpy as np
import pytest
from analysis_sites import fitted, tables
from test_stored_analyses import state  # noqa: F401

import anabranch
from anabranch._base import documents
from anabranch._questions.analyses.given import read_analysis
from anabranch._questions.disclosure.limits import Limits

GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age"]}


@pytest.fixture(scope="module")
def sites():
    return tables(3, {"a": 30, "b": 300, "c": 400, "d": 200})


@pytest.mark.parametrize("levels", [["Died", "Survived"], ["Survived", "Died"]])
@pytest.mark.parametrize("given", [
    GLM, {"kind": "boosting", "outcome": "died", "terms": ["age"], "num_boost_round": 1},
    {"kind": "cox", "time": "days", "event": "died", "terms": ["age"]},
    {"kind": "kaplan-meier", "time": "days", "event": "died", "times": {"every": 1, "until": 700}}])
def test_the_title_names_the_modeled_category(sites, given, levels):
    named = {name: each.assign(died=np.where(each["died"], "Died", "Survived"))
             for name, each in sites.items()}
    result = fitted(named, given | {"categories": {"died": levels}})
    assert f"died = {levels[1]}" in result.summary().splitlines()[0]


@pytest.mark.parametrize(("family", "outcome", "shown"), [
    ("poisson", "visits", "exposure, on the log scale"), ("gaussian", "cost", "exposure"),
    ("binomial", "died", "exposure, on the log-odds scale")])
def test_the_summary_shows_the_offset(sites, family, outcome, shown):
    result = fitted(sites, GLM | {"family": family, "outcome": outcome, "offset": "exposure"})
    assert re.search(f"(?m)^offset +{shown}$", result.summary())


@pytest.mark.parametrize("run", [1, 2])
def test_exporting_a_folder_repeats_the_warnings(state, tmp_path, run):  # noqa: F811
    runs = anabranch.Runs(state)
    found = runs._decoded(runs.show(run), runs.show(run).task)
    documents.write(state / f"run-store/{run}/result.json", found | {"notes": ["a count was moved"]})
    with pytest.warns(anabranch.AnabranchWarning, match="a count was moved"):
        runs.export(run, tmp_path / "folder")


@pytest.mark.parametrize(("term", "remedy"), [
    ("age*dose", "a:b"), ("factor(era)", "categories"), ("sex:C(era)", "categories"), ("log(dose)", "derive"),
    ("I(age^2)", "age:age"), ("-1", "intercept"), ("(1|site)", '"@site"'), ("age + sex", "list"),
    ("ns(age, 3)", "derive"), ("strata(sex)", "key of its own")])
def test_a_piece_of_a_formula_is_accepted_with_its_remedy(term, remedy):
    with pytest.warns(anabranch.AnabranchWarning, match=f"as the name of a column.*{re.escape(remedy)}"):
        assert read_analysis(GLM | {"terms": [term]}, False)["terms"] == [term]


def test_ordinary_and_derived_names_get_no_warning():
    with warnings.catch_warnings(record=True) as shown:
        warnings.simplefilter("always")
        read_analysis(GLM | {"terms": ["CD4+", "weight (kg)", "il-6", "age:@site", "log(dose)"],
                             "derive": {"log(dose)": {"log": "dose"}}}, False)
    assert not shown


@pytest.mark.parametrize(("given", "hint"), [
    ({"kind": "glm", "family": "binomial", "formula": "died ~ age"}, "Terms are a list"),
    ({"kind": "cox", "time": "t", "event": "e", "terms": ["age"], "ties": "breslow"}, "Efron")])
def test_a_key_from_r_gets_its_remedy(given, hint):
    with pytest.raises(anabranch.AnabranchError, match=hint):
        read_analysis(given, False)


def test_a_forest_plot_warns_of_another_suffix_and_has_ticks_near_its_ends(sites, tmp_path):
    result = fitted(sites, GLM)
    result._document["table"][1] |= {"coef": 1.2, "[0.025": 0.9, "0.975]": np.log(4.5)}
    with pytest.warns(anabranch.AnabranchWarning, match="is an SVG file"):
        result.save_forest_plot(tmp_path / "plot.png")
    ticks = re.findall(r'middle">([\d.]+)<', (tmp_path / "plot.png").read_text())
    assert ticks == ["1", "1.5", "2", "3", "4"]


@pytest.mark.parametrize(("run", "file", "hint"), [
    (2, "a.csv", "run show 2 --format csv"), (2, "a.svg", "dashboard")])
def test_an_export_says_where_the_other_tables_and_plots_are(state, run, file, hint):  # noqa: F811
    with pytest.raises(anabranch.AnabranchError, match=hint):
        anabranch.Runs(state).export(run, state / file)


@pytest.mark.filterwarnings("ignore:the grid of times is coarse")
def test_stored_curves_are_exported_as_a_plot(state):  # noqa: F811
    anabranch.Runs(state).export(4, state / "a.svg")
    assert "probability of survival" in (state / "a.svg").read_text("utf-8")


@pytest.mark.parametrize("criterion, is_scored", [({"min": 18}, False), ({"min": 18, "missing": True}, True)])
def test_trees_score_an_empty_row_only_if_it_meets_the_criteria(sites, tmp_path, criterion, is_scored):
    trees = fitted(sites, {"kind": "boosting", "objective": "binary:logistic", "outcome": "died",
                           "terms": ["age", "cost"], "num_boost_round": 1, "where": {"age": criterion}},
                   Limits(1))
    (tmp_path / "new.csv").write_text("age,cost\n50,100\n,\n,100\n")
    with warnings.catch_warnings(record=True):
        assert list(np.isfinite(trees.predict(tmp_path / "new.csv"))) == [True, is_scored, is_scored]
