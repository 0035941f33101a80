# SPDX-License-Identifier: Apache-2.0
"""A site that never measures one of the variables, in analyses with a real broker and job."""

import numpy as np
import pytest
from analysis_sites import fitted, pd, run, seats, tables
from consortium import write_app

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

SITES = tables(51, {"none": 0, "county": 140, "regional": 300, "university": 500})
del SITES["none"]
GLM = {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["age", "sex"], "cluster": "family",
       "categories": {"sex": ["F", "M"]}}
COX = {"kind": "cox", "time": "days", "event": "relapse", "terms": ["age"]}
ANALYSES = {
    "age": [GLM, COX, COX | {"baseline": "shared", "times": {"every": 7, "until": 700}}],
    "sex": [GLM], "family": [GLM],
    "days": [{"kind": "kaplan-meier", "time": "days", "event": "relapse", "times": range(700)}],
    "died": [{"kind": "boosting", "objective": "binary:logistic", "outcome": "died", "terms": ["age"],
              "early_stopping_rounds": 1, "num_boost_round": 2}]}
MEAN_OF_MEANS = """
def analyze(table, extra):
    total, sites = yield table["age"].sum() / max(len(table["age"]), 1), 1
    return total / sites
"""


def without(column):
    return SITES["county"][:30].assign(**{column: None})


@pytest.mark.parametrize("column, analysis", [(name, each) for name in ANALYSES for each in ANALYSES[name]])
def test_its_sums_change_nothing_but_the_dropped_rows(column, analysis, tmp_path):
    without(column).to_csv(file := tmp_path / "rows.csv", index=False)
    limits = NO_LIMITS if analysis is GLM and column == "sex" else Limits()
    asked = Analysis.of(analysis)
    analysis_site(asked, kinds.rows_of(file, asked), limits)

    found, expected = (fitted(each, analysis, limits) for each in (SITES | {"clinic": file}, SITES))
    assert found.nobs == expected.nobs and found.table.equals(expected.table)
    # The rows of one site are not counted by themselves.
    assert found.dropped == (expected.dropped + 30 if expected.dropped or limits.is_off else None)


def test_min_rows_applies_to_the_rows_that_it_reports_as_dropped():
    asked = Analysis.of(GLM)
    analysis_site(asked, kinds.rows_of(without("age"), asked), Limits(), min_rows=30)
    with pytest.raises(AnabranchError, match="fewer than 31 rows"):
        analysis_site(asked, kinds.rows_of(without("age"), asked), Limits(), min_rows=31)


def test_it_does_not_count_toward_the_three_sites_of_masks():
    with pytest.raises(AnabranchError, match="needs 3 sites with complete rows, and county has none"):
        fitted(SITES | {"county": without("age")}, GLM)


def test_the_sites_of_a_rare_subset_are_not_named():
    requests, analysis = [], Analysis.of({"kind": "table1", "columns": ["huge"],
                                          "where": {"cost": {"min": SITES["county"]["cost"].max()}}})
    steps = [kinds.start(analysis, kinds.rows_of(rows, analysis) if name == "county"
                         else Rows.empty(analysis),
                         Limits(), None, seats(SITES)[name]) for name, rows in SITES.items()]
    with pytest.raises(AnabranchError, match="would show fewer than 5 rows") as refusal:
        run(steps, requests=requests)
    assert "county" not in str(refusal.value) and not any("adds any rows" in each.about for each in requests)


@pytest.mark.slow
def test_it_is_named():
    with pytest.warns(AnabranchWarning, match="clinic has no complete row"):
        found = anabranch.simulate_analysis(SITES | {"clinic": without("age")}, GLM, masked=True)
    assert found.params.tolist() == fitted(SITES, GLM, NO_LIMITS).params.tolist()
    assert found.sites == sorted(SITES) and "clinic has no complete row" in found.summary()



@pytest.mark.full
def test_without_masks_one_site_with_rows_is_enough_and_an_app_gets_zeros(tmp_path):
    sites = {"county": SITES["county"], "clinic": without("age"), "practice": without("age")}
    with pytest.warns(AnabranchWarning, match="clinic, practice have no complete row"):
        found = anabranch.simulate_analysis(sites, {"kind": "app", "columns": ["age"]},
                                            app=write_app(tmp_path, MEAN_OF_MEANS, ""))
    assert found.value == pytest.approx(np.nanmean(pd.to_numeric(SITES["county"]["age"])))
    with pytest.raises(AnabranchError, match="no site has a complete row"):
        anabranch.simulate_analysis([without("age")], GLM)
