# SPDX-License-Identifier: Apache-2.0
"""A site that writes the values of a column differently must not change the cohort unnoticed."""

import dataclasses

import numpy as np
import pytest
from analysis_sites import fitted, pd

from anabranch import AnabranchError
from anabranch._commands.totals_options import read_cohort
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.statistics import Statistics
from anabranch._questions.totals.prepared_query import query_of, read_query
from anabranch._tables.tables import TableError

formulas = pytest.importorskip("statsmodels.formula.api")
HABITS = ["never", "former", "current"]
MODEL = {"kind": "glm", "family": "gaussian", "outcome": "fev", "terms": ["age"]}
FORMS = {
    "in": {"where": {"smoking": {"in": ["former", "current"]}}},
    "not_in": {"where": {"smoking": {"not_in": ["current"]}}},
    "other": {"derive": {"smokes": {"recode": "smoking", "to": {"yes": ["current"]}, "other": "no"}},
              "where": {"smokes": {"in": ["no"]}}}}


def site(seed, habits=HABITS):
    random = np.random.default_rng(seed)
    return pd.DataFrame({"age": random.integers(30, 80, 240), "fev": random.normal(3, 0.5, 240).round(2),
                         "smoking": random.choice(habits, 240), "stage": random.integers(1, 5, 240)})


def in_analysis(table, keys):
    return len(kinds.rows_of(table, Analysis.read(Analysis.of(MODEL | keys).run_input())))


def in_statistics(table, keys):
    query = query_of("train", "fev", keys.get("categories"), keys.get("derive"), keys.get("where"))
    return Statistics(table, read_query(dataclasses.asdict(query)), Limits()).rows


def model_of(keys):
    return FittedModel.read(FittedModel.of(Analysis.of(MODEL | keys), {"params": [1., 0]}).fields())


def in_evaluation(table, keys):
    return len(model_of(keys).rows(table))


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("selected", [in_analysis, in_statistics, in_evaluation])
def test_another_coding_stops_a_question(form, selected):
    keys, usual, other = FORMS[form], site(1), site(1, ["never", "former", "active"])
    declared = keys | {"categories": {"smoking": HABITS}}
    expected = (usual.smoking != ("never" if form == "in" else "current")).sum()
    assert selected(usual, keys) == selected(usual, declared) == expected

    with pytest.raises(TableError, match="'smoking' has no row with 'current'.*under categories"):
        selected(other, keys)
    with pytest.raises(TableError, match="'smoking' has a value that is not among its categories") as found:
        selected(other, declared)
    assert "active" in found.value.private and "active" not in found.value.shared


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("selected", [in_analysis, in_statistics, in_evaluation])
def test_a_site_may_lack_a_declared_value(form, selected):
    table = site(2, ["never", "former"])
    expected = (table.smoking == "former").sum() if form == "in" else len(table)
    assert selected(table, FORMS[form] | {"categories": {"smoking": HABITS}}) == expected


@pytest.mark.parametrize("selected", [in_analysis, in_statistics, in_evaluation])
def test_the_categories_of_a_column_with_a_range_are_checked(selected):
    keys, table = {"where": {"stage": {"min": 3}}, "categories": {"stage": [1, 2, 3, 4]}}, site(3)
    assert selected(table, keys) == (table.stage >= 3).sum()
    with pytest.raises(TableError, match="'stage' has a value that is not among its categories"):
        selected(table.assign(stage=table.stage - 1), keys)


def test_a_site_whose_values_are_all_listed_needs_no_categories():
    assert in_analysis(site(4, ["former"]), FORMS["in"]) == 240
    assert in_analysis(site(4).assign(smoking=None), FORMS["in"]) == 0
    closed = {"smokes": {"recode": "smoking", "to": {"no": HABITS[:2], "yes": HABITS[2:]}}}
    assert in_analysis(site(4, HABITS[:2]), FORMS["other"] | {"derive": closed}) == 240


def test_a_value_counts_wherever_it_is_in_the_file(tmp_path):
    file = tmp_path / "rows.csv"
    file.write_text("age,fev,smoking\n" + "50,3,never\n" * 40_000 + "12,3,current\n")
    assert in_analysis(file, {"where": {"age": {"min": 18}} | FORMS["not_in"]["where"]}) == 40_000


def test_a_value_that_no_site_has_gives_no_result():
    with pytest.raises(TableError, match="no row with 'curent'.*check the spelling"):
        fitted({"a": site(5), "b": site(6)}, MODEL | {"where": {"smoking": {"in": ["former", "curent"]}}})
    for selected in in_analysis, in_statistics:
        with pytest.raises(AnabranchError, match="has 'curent', but the column's categories are never"):
            selected(site(5), {"where": {"smoking": {"in": "curent"}}, "categories": {"smoking": HABITS}})


def test_a_question_can_state_that_sites_have_different_values():
    sites = {"a": site(7), "b": site(8, HABITS[:2])}
    result = fitted(sites, MODEL | FORMS["not_in"] | {"differs_by_site": ["smoking"]})
    assert result.nobs == sum((each.smoking != "current").sum() for each in sites.values())


def test_a_model_has_only_the_categories_that_its_criteria_keep():
    sites = {"a": site(9), "b": site(10, HABITS[:2]), "c": site(11), "d": site(12)}
    result = fitted(sites, MODEL | FORMS["in"] | {"terms": ["smoking"], "categories": {"smoking": HABITS}})
    rows = pd.concat(sites.values()).query("smoking != 'never'")
    expected = formulas.ols("fev ~ C(smoking, levels=['former', 'current'])", rows).fit()

    assert list(result.params.index) == ["Intercept", "smoking[T.current]"]
    np.testing.assert_allclose(result.params, expected.params, rtol=1e-9)
    np.testing.assert_allclose(result.predict(rows), expected.fittedvalues, rtol=1e-9)
    assert result.analysis["categories"] == {"smoking": HABITS} and not result.notes


def test_the_classes_of_trees_follow_the_criteria_and_the_indices_of_an_app_do_not():
    keys = FORMS["in"] | {"categories": {"smoking": HABITS}}
    trees = Analysis.of({"kind": "boosting", "outcome": "smoking", "terms": ["age"], **keys})
    assert (trees["objective"], trees.modeled) == ("binary:logistic", "smoking = current")
    app = Analysis.of({"kind": "app", "columns": ["smoking"], **keys})
    assert set(kinds.rows_of(site(12), app)["smoking"]) == {1, 2}


@pytest.mark.parametrize("form", ["not_in", "other"])
def test_a_row_in_another_coding_gets_no_prediction(form):
    new = pd.DataFrame({"age": 50, "smoking": ["never", "active", "former"]})
    found = model_of(FORMS[form] | {"categories": {"smoking": HABITS}}).predict(new)
    np.testing.assert_array_equal(found.values, [1, np.nan, 1])
    assert "'active', which is not among its categories" in found.reasons[1]
    assert model_of(FORMS[form]).predict(new[:1]).values.tolist() == [1]


def test_a_category_is_not_taken_for_a_missing_value():
    table, habits = site(13, ["none", "light", "heavy"]), {"smoking": ["none", "light", "heavy"]}
    for criterion in {"not_in": ["heavy"]}, {"missing": False}, {"in": "light", "missing": True}:
        with pytest.raises(AnabranchError, match="take the category 'none' of 'smoking' for a missing"):
            in_analysis(table, {"where": {"smoking": criterion}, "categories": habits})
    for values in ["none", "light"], ["light"]:
        assert in_analysis(table, {"where": {"smoking": {"in": values}}, "categories": habits}
                           ) == table.smoking.isin(values).sum()


def test_a_model_of_version_4_keeps_the_meaning_of_its_categories():
    def stored(categories, params):
        given = MODEL | FORMS["in"] | {"terms": ["smoking"], "categories": {"smoking": categories}}
        return FittedModel.read({"analysis": given | {"version": 4}, "fit": {"params": params}})

    table = site(14)
    assert len(stored(HABITS[1:], [1., 1]).rows(table)) == (table.smoking != "never").sum()
    np.testing.assert_array_equal(stored(HABITS, [1., 1, 2]).predict(table).values,
                                  table.smoking.map({"former": 2, "current": 3}))


def test_statistics_take_the_categories_of_a_cohort_file(tmp_path):
    (file := tmp_path / "cohort.yaml").write_text("""
where:
  smoking: {not_in: [current]}
  code: {in: [J44, J45]}
categories:
  smoking: [never, former, current]
  sex: [F, M]
differs_by_site: [code, height]
""")
    found = read_cohort(str(file), {"ward": ["a"]}, ["fev"])
    assert found["categories"] == {"smoking": HABITS, "ward": ["a"]}
    assert found["differs_by_site"] == ["fev", "code"]
