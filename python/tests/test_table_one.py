# SPDX-License-Identifier: Apache-2.0
"""Table 1, compared with pandas, SciPy and statsmodels on the pooled rows."""

import itertools
import json
import pathlib
import tarfile
import tracemalloc

import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, pd, tables

from anabranch._questions.analyses import table_one_report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.disclosure.limits import NO_LIMITS

stats, oneway = pytest.importorskip("scipy.stats"), pytest.importorskip("statsmodels.stats.oneway")
LEVELS = CATEGORIES | {"grade": ["low", "middle", "high"], "died": ["0", "1"]}
NUMERIC = ["age", "tiny", "huge", "visits", "exposure"]


def table_one(sites, group, columns, limits=None, **more):
    return fitted(sites, {"kind": "table1", "group": group, "columns": columns, **more, "categories": {
        name: each for name, each in LEVELS.items() if name in (group, *columns)}}, limits)


@pytest.mark.parametrize(("seed", "group", "limits"), [
    (1, "died", NO_LIMITS), (2, "grade", NO_LIMITS)])
def test_every_number_equals_that_of_the_pooled_rows(seed, group, limits):
    sites = tables(seed)
    result, rows = table_one(sites, group, [*NUMERIC, "sex", "ward"], limits), pd.concat(sites.values())
    parts = [rows[rows[group].astype(str) == each] for each in LEVELS[group]]

    for name in NUMERIC:
        own, samples = result.value[name], [each[name].dropna() for each in parts]
        for found, part in zip([*own["groups"].values(), own["all"]], [*parts, rows], strict=True):
            expected = {"missing": part[name].isna().sum(), **part[name].describe().drop(["min", "max"])}
            assert found == pytest.approx(expected, 1e-7, 0)
        test = (stats.ttest_ind(*samples, equal_var=False) if len(parts) == 2
                else oneway.anova_oneway(samples, use_var="unequal"))
        distances = [abs(a.mean() - b.mean()) / np.sqrt((a.var() + b.var()) / 2)
                     for a, b in itertools.combinations(samples, 2)]
        assert (own["pvalue"], own["smd"]) == pytest.approx((test.pvalue, np.mean(distances)), 1e-7, 1e-300)
    for name in "sex", "ward":
        counts = [[(each[name] == level).sum() for level in LEVELS[name]] for each in parts]
        assert [each["counts"] for each in result.value[name]["groups"].values()] == counts
        assert result.value[name]["pvalue"] == pytest.approx(stats.chi2_contingency(counts, False).pvalue,
                                                             1e-7)
    shares = [(each.sex.dropna() == "M").mean() for each in parts]
    assert result.value["sex"]["smd"] == pytest.approx(np.mean([
        abs(a - b) / np.sqrt((a * (1 - a) + b * (1 - b)) / 2) for a, b in itertools.combinations(shares, 2)]))


def test_it_prints_and_exports_as_a_papers_table(tmp_path):
    rows = pd.DataFrame({"died": [0, 1] * 10, "age": np.arange(50.0, 70), "sex": list("FFMM" * 5)})
    rows.loc[:4, "age"] = None
    result = table_one({"a": rows[:7], "b": rows[7:]}, "died", ["age", "sex"], NO_LIMITS)
    result.to_csv(tmp_path / "table.csv")
    assert (tmp_path / "table.csv").read_text().splitlines() == [
        "variable,died = 0,died = 1,all,SMD,p", "rows,10,10,20,,",
        '"age, mean (SD)",62.0 (4.3),62.0 (4.9),62.0 (4.5),0.000,1.000',
        '"age, median [Q1, Q3]","62.0 [59.0, 65.0]","62.0 [58.5, 65.5]","62.0 [58.5, 65.5]",,',
        '"age, missing",3 (30.0),2 (20.0),5 (25.0),,', '"sex, n (%)",,,,0.000,1.000',
        "sex: F,5 (50.0),5 (50.0),10 (50.0),,", "sex: M,5 (50.0),5 (50.0),10 (50.0),,"]


def coded(counts):
    """Table 1 of a column with these counts by group and category."""
    group, code = np.repeat(np.indices(np.shape(counts)).reshape(2, -1), np.ravel(counts), axis=1)
    return fitted({"a": pd.DataFrame({"arm": group, "code": code})}, {
        "kind": "table1", "group": "arm", "columns": ["code"],
        "categories": {"arm": range(len(counts)), "code": range(len(counts[0]))}}, NO_LIMITS)


@pytest.mark.parametrize("codes", [2, 3, 12, 60])
def test_the_smd_of_categories_is_yang_and_daltons(codes):
    counts = np.random.default_rng(codes).integers(1, 60, (3, codes))
    counts[0, 2:4], counts[1, 3:5] = 0, 0
    distances = []
    for one, other in itertools.combinations(counts / counts.sum(axis=1, keepdims=True), 2):
        one, other = (each[one + other > 0][1:] for each in (one, other))
        covariance = sum(np.diag(each) - np.outer(each, each) for each in (one, other)) / 2
        distances.append(np.sqrt((one - other) @ np.linalg.solve(covariance, one - other)))
    assert coded(counts).value["code"]["smd"] == pytest.approx(np.mean(distances), 1e-10)


def test_the_smd_needs_no_matrix_of_the_categories():
    one, other = np.random.default_rng(0).dirichlet(np.ones(700), 2)
    tracemalloc.start()
    try:
        assert table_one_report._distance(one, other) > 0
        assert tracemalloc.get_traced_memory()[1] < 20 * one.nbytes
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("counts", [[[4, 26], [2, 300]], [[3, 3], [3, 3]], [[0, 9], [7, 1]],
                                    [[9000, 6], [1000, 3]], [[1, 5], [5, 1]]])
def test_a_sparse_table_of_four_cells_gets_fishers_exact_test(counts):
    result = coded(counts)
    assert result.value["code"]["pvalue"] == pytest.approx(stats.fisher_exact(counts).pvalue, 1e-9)
    assert not result.notes and "Fisher's exact test" in result.summary()


def test_a_larger_table_has_a_p_value_only_if_the_chi_squared_test_holds():
    sparse, dense = [[20, 3, 4], [300, 4, 2]], [[60, 50, 4], [200, 210, 8]]
    result = coded(sparse)
    assert result.value["code"]["pvalue"] is None and set(result.table["p"]) == {""}
    assert "no p-value for 'code'" in result.notes[0] and result.value["code"]["smd"] > 0
    assert coded(dense).value["code"]["pvalue"] == pytest.approx(stats.chi2_contingency(dense).pvalue)
    assert not coded(dense).notes


def test_negative_numbers_are_exported_without_an_apostrophe(tmp_path):
    rows = pd.DataFrame({"change": np.arange(-15.0, 6), "balance": np.arange(-10.0, 11) - 0.01})
    table_one({"a": rows}, None, ["change", "balance"]).to_csv(tmp_path / "table.csv")
    assert pd.read_csv(tmp_path / "table.csv")["all"][1:4].tolist() == [
        each.replace("-", "\N{MINUS SIGN}") for each in ("-5.0 (6.2)", "-5.0 [-10.0, 0.0]", "0.0 (6.2)")]


def test_it_needs_no_group_and_can_be_by_site():
    sites = tables(3, {"a": 80, "b": 300})
    assert list(table_one(sites, None, ["sex"]).table) == ["variable", "all"]
    assert table_one(sites, "@site", ["cost"]).value["cost"]["groups"]["a"]["50%"] == pytest.approx(
        sites["a"].cost.median(), 1e-7)


def test_a_cut_point_cannot_tell_the_group_of_one_row():
    sites = tables(4)
    highest = max(each.cost.max() for each in sites.values())
    result = table_one(sites, "died", ["top"], derive={"top": {"cut": "cost", "at": highest}})
    assert [each["counts"] for each in result.value["top"]["groups"].values()] == [[None, None]] * 2
    assert " or " in result.table.variable.iloc[-1] and result.value["top"]["pvalue"] is None


def test_the_counts_are_those_of_the_categories_that_a_criterion_leaves():
    sites = tables(4)
    found = table_one(sites, None, ["grade"], NO_LIMITS, where={"grade": {"not_in": ["low"]}}).value["grade"]
    assert dict(zip(found["categories"], found["all"]["counts"], strict=True)) == pd.concat(
        sites.values()).grade.value_counts().drop("low").to_dict()


def test_a_suppressed_cell_differs_from_an_empty_one():
    rows = pd.DataFrame({"died": (np.arange(90) % 6 == 0) * 1, "age": np.arange(90.0)})
    rows = rows.assign(cost=rows.age[:30], dose=rows.age.where(rows.died == 0))
    result = table_one({"a": rows[:30], "b": rows[30:60], "c": rows[60:]}, "died", ["age", "cost", "dose"],
                       differs_by_site=["age", "dose"])
    assert result.table.set_index("variable")["died = 1"].to_dict() == {
        "rows": "15", "age, mean (SD)": "42.0 (26.8)", "age, median [Q1, Q3]": "42.0 [suppressed]",
        "cost, mean (SD)": "suppressed", "cost, median [Q1, Q3]": "suppressed", "cost, missing": "suppressed",
        "dose, mean (SD)": "", "dose, median [Q1, Q3]": "", "dose, missing": "15 (100.0)"}
    assert [note.split(" are suppressed")[0] for note in result.notes] == [
        "some numbers of 'cost'", "some quartiles of 'age'"]


@pytest.mark.parametrize(("group", "last"), [("sex", "sex is known"), (None, "age >= 40"),
                                             ("@site", "age >= 40")])
def test_the_flow_does_not_call_its_rows_complete(group, last):
    result = table_one(tables(5), group, ["cost"], NO_LIMITS, where={"age": {"min": 40}})
    assert list(result.flow.iloc[-1][["criterion", "remaining"]]) == [last, result.nobs]


def as_stored(tmp_path, **changes):
    """A table of version 4, with changes to what the sites have reported."""
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-4.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored = json.loads((tmp_path / "table1/result.json").read_text("utf-8"))
    for column in stored["fit"]["columns"].values():
        column.update(changes)
    return stored


def test_a_result_that_was_stored_without_marks_gets_them(tmp_path):
    stored = as_stored(tmp_path, reduced=1, grouped=1)
    result = result_from(stored)
    assert "approximate" not in stored["table"][0] and "can be biased" in result.summary()
    assert set(result.table.approximate[1:]) == {"values withheld", "values withheld, values grouped"}
    assert "suppressed" not in result.summary()
