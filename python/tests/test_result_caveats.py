# SPDX-License-Identifier: Apache-2.0
"""A result says what it has modeled and how exact it is, and a mistake gets its remedy."""

import re
import warnings

import numpy as np
import pytest
from analysis_sites import fitted, tables
from test_statistics import averaged
from test_stored_analyses import state  # noqa: F401

import anabranch
from anabranch._base import documents
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.given import read_analysis
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals import flow
from anabranch._questions.totals.outcomes import LAYOUT, Outcomes
from anabranch._questions.totals.pooled_scores import effect_of_limits, pooled

GLM = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age"]}


@pytest.fixture(scope="module")
def sites():
    return tables(3, {"a": 30, "b": 300, "c": 400, "d": 200})


@pytest.mark.parametrize(("count", "rows", "least", "shift"), [
    (4, 255, 5, -1), (2, 900, 11, 0), (9, 300, 5, -2), (3, 3000, 20, -3), (4, 255, 1, -1)])
def test_calibration_states_the_error_of_grouping(count, rows, least, shift):
    random = np.random.default_rng(rows + count)
    scores = random.normal(shift, 1.5, (count, rows))
    labels = random.logistic(size=scores.shape) < scores
    own = [Outcomes(rows, 0, 0, *each, True, least) for each in zip(scores, labels, strict=True)]
    totals = averaged(LAYOUT, [each.totals for each in own])
    changes = {str(site): each.changes(totals[:1]) for site, each in enumerate(own)}
    found = effect_of_limits(totals[1], changes)
    exact = [each.mean() for each in np.array_split(labels.flat[np.argsort(scores, axis=None)], 10)]
    errors = np.abs(np.array(pooled(totals)["calibration"])[:, 1] - exact)
    worst, usual = found["max_error"].get("calibration"), found.get("usual_calibration_error")
    if least == 1:
        assert (worst, usual, found["notes"]) == (0, 0, [])
    else:
        assert worst and errors.max() <= worst and np.sort(errors)[-2] <= usual <= 4 * errors.max()
        assert f"off by about {usual:.2g}, and by {worst:.2g} in the worst case" in found["notes"][0]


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


@pytest.mark.parametrize("excluded", [
    [[90, 4, 4], [4, 4, 70], [50, 4, 4]], [[0, 1, 0], [9, 0, 30]], [[9, 5, 0], [0, 0, 6]]])
def test_a_flow_marks_and_bounds_the_counts_that_sites_have_moved(excluded):
    preparation = Analysis.of(GLM | {"where": {name: {"min": 1} for name in "xyz"}}).preparation
    totals = np.sum([flow.shared(each, [], 5) for each in excluded], axis=0).tolist()
    rows, notes = flow.report(preparation, totals, 500, 20)
    errors = np.array([row["excluded"] for row in rows[1:4]]) - np.sum(excluded, axis=0)
    if not errors.any():
        assert not notes and list(rows[0]) == ["criterion", "excluded", "remaining"]
        return
    assert [row.get("approximate") for row in rows] == [
        "remaining", "excluded and remaining", "excluded and remaining", "excluded", None]
    low, high = map(int, re.search(r"(\d+) too low or (\d+) too high", notes[0]).groups())
    assert -low <= errors.min() and errors.max() <= high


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
    (2, "a.csv", "run show 2 --format csv"), (2, "a.svg", "dashboard"), (4, "a.svg", "dashboard")])
def test_an_export_says_where_the_other_tables_and_plots_are(state, run, file, hint):  # noqa: F811
    with pytest.raises(anabranch.AnabranchError, match=hint):
        anabranch.Runs(state).export(run, state / file)


@pytest.mark.parametrize("criterion, is_scored", [({"min": 18}, False), ({"min": 18, "missing": True}, True)])
def test_trees_score_an_empty_row_only_if_it_meets_the_criteria(sites, tmp_path, criterion, is_scored):
    trees = fitted(sites, {"kind": "boosting", "objective": "binary:logistic", "outcome": "died",
                           "terms": ["age", "cost"], "num_boost_round": 1, "where": {"age": criterion}},
                   Limits(1))
    (tmp_path / "new.csv").write_text("age,cost\n50,100\n,\n,100\n")
    with warnings.catch_warnings(record=True):
        assert list(np.isfinite(trees.predict(tmp_path / "new.csv"))) == [True, is_scored, is_scored]
