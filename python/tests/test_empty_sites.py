# SPDX-License-Identifier: Apache-2.0
"""A site that never measures one of the variables, in analyses with a real broker and job."""

import numpy as np
import pytest
from analysis_sites import fitted, pd, tables
from consortium import write_app

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._protocol.privacy import exact_sums
from anabranch._questions.analyses import kinds, roll_call
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import Limits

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
    limits = Limits(is_masked="baseline" in analysis)
    asked = Analysis.of(analysis)
    analysis_site(asked, kinds.rows_of(file, asked), limits)

    found, expected = (fitted(each, analysis, limits) for each in (SITES | {"clinic": file}, SITES))
    assert found.dropped == expected.dropped + 30
    assert found._fit | {"dropped": None} == expected._fit | {"dropped": None}


def test_min_rows_applies_to_the_rows_that_it_reports_as_dropped():
    asked = Analysis.of(GLM)
    analysis_site(asked, kinds.rows_of(without("age"), asked), Limits(), min_rows=30)
    with pytest.raises(AnabranchError, match="fewer than 31 rows"):
        analysis_site(asked, kinds.rows_of(without("age"), asked), Limits(), min_rows=31)


def test_a_roll_call_without_one_of_the_sites_is_refused():
    runs = exact_sums.residues(roll_call.request(["a", "b"], "a", True).parts)
    with pytest.raises(AnabranchError, match="lacks some of the run's sites"):
        roll_call.empty_sites(runs, ["a", "b"])


@pytest.mark.slow
def test_it_is_named_and_does_not_count_toward_the_three_sites_of_masks():
    with pytest.warns(AnabranchWarning, match="clinic has no complete row"):
        found = anabranch.simulate_analysis(SITES | {"clinic": without("age")}, GLM, masked=True)
    assert found.params.tolist() == fitted(SITES, GLM).params.tolist()
    assert found.sites == sorted(SITES) and "clinic has no complete row" in found.summary()

    with pytest.raises(AnabranchError, match="needs 3 sites with complete rows, and county has none"):
        anabranch.simulate_analysis(SITES | {"county": without("age")}, GLM, masked=True)


@pytest.mark.full
def test_without_masks_one_site_with_rows_is_enough_and_an_app_gets_zeros(tmp_path):
    sites = {"county": SITES["county"], "clinic": without("age"), "practice": without("age")}
    with pytest.warns(AnabranchWarning, match="clinic, practice have no complete row"):
        found = anabranch.simulate_analysis(sites, {"kind": "app", "columns": ["age"]},
                                            app=write_app(tmp_path, MEAN_OF_MEANS, ""))
    assert found.value == pytest.approx(np.nanmean(pd.to_numeric(SITES["county"]["age"])))
    with pytest.raises(AnabranchError, match="no site has a complete row"):
        anabranch.simulate_analysis([without("age")], GLM)


TABLE_ONE = {"kind": "table1", "group": "died", "columns": ["cost"], "categories": {"died": [0, 1]}}


def limited(folder, rows, privacy):
    """The site.yaml of a site with these rows."""
    rows.to_csv(folder / "rows.csv", index=False)
    (folder / "site.yaml").write_text(
        f"data: {{train: rows.csv}}\nanalyses: {{train: {{table1: [died, cost]}}}}\n"
        f"privacy: {{allow_site_totals: true, {privacy}}}\n")
    return folder / "site.yaml"


@pytest.mark.slow
@pytest.mark.parametrize("privacy, asked", [
    ("min_cell: 130", TABLE_ONE), ("min_pooled_cell: 141", {"kind": "table1", "columns": ["cost"]})])
def test_a_site_that_leaves_out_every_group_does_not_count_toward_the_three_sites(privacy, asked, tmp_path):
    sites = SITES | {"county": limited(tmp_path, SITES["county"], privacy)}
    with pytest.raises(AnabranchError, match="needs 3 sites that add rows to Table 1, and county has"):
        anabranch.simulate_analysis(sites, asked, masked=True)


@pytest.mark.slow
@pytest.mark.parametrize("asked", [
    TABLE_ONE,
    {"kind": "table1", "group": "@site", "columns": ["cost"]},
    TABLE_ONE | {"columns": ["cost", "@site"]}])
def test_table_1_does_not_rest_on_a_site_that_leaves_out_every_group(asked, tmp_path):
    sites = SITES | {"clinic": limited(tmp_path, SITES["county"][:12], "min_cell: 13")}
    with pytest.warns(AnabranchWarning) as warned:
        found = anabranch.simulate_analysis(sites, asked, masked=True)
    assert any("clinic has too few rows" in str(each.message) for each in warned)
    assert found.sites == sorted(SITES) and set(found.table["approximate"]) == {"rows left out"}
    assert found.value["cost"]["all"]["mean"] == pytest.approx(pd.concat(SITES.values())["cost"].mean())
    assert "clinic" not in found.table.to_csv()


@pytest.mark.full
@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
def test_a_site_that_keeps_one_group_still_counts(tmp_path):
    kept = SITES["county"]["died"].value_counts().max()
    sites = SITES | {"county": limited(tmp_path, SITES["county"], f"min_cell: {kept}")}
    found = anabranch.simulate_analysis(sites, TABLE_ONE, masked=True)
    assert (found.sites, found.nobs) == (sorted(SITES), kept + 800)

    with pytest.raises(AnabranchError, match="county has too few rows in each group"):
        anabranch.simulate_analysis(
            {"county": limited(tmp_path, SITES["county"], f"min_cell: {kept + 1}")}, TABLE_ONE)
