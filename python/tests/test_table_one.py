# SPDX-License-Identifier: Apache-2.0
"""Table 1, compared with pandas, SciPy and statsmodels on the pooled rows."""

import itertools
import json
import tracemalloc

import numpy as np
import pytest
from analysis_sites import CATEGORIES, defined, fitted, pd, sums_of, tables

from anabranch import AnabranchError
from anabranch._questions.analyses import table_one_report
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

stats, oneway = pytest.importorskip("scipy.stats"), pytest.importorskip("statsmodels.stats.oneway")
LEVELS = CATEGORIES | {"grade": ["low", "middle", "high"], "died": ["0", "1"]}
NUMERIC = ["age", "tiny", "huge", "visits", "exposure"]


def table_one(sites, group, columns, limits=None, **more):
    return fitted(sites, {"kind": "table1", "group": group, "columns": columns, **more, "categories": {
        name: each for name, each in LEVELS.items() if name in (group, *columns)}}, limits)


@pytest.mark.parametrize(("seed", "group", "limits"), [
    (1, "died", Limits()), (2, "grade", Limits(1, is_masked=False))])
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
    table_one({"a": rows[:7], "b": rows[7:]}, "died", ["age", "sex"]).to_csv(tmp_path / "table.csv")
    assert (tmp_path / "table.csv").read_text().splitlines() == [
        "variable,died = 0,died = 1,all,SMD,p", "rows,10,10,20,,",
        '"age, mean (SD)",62.0 (4.3),62.0 (4.9),62.0 (4.5),0.000,1.000',
        '"age, median [Q1, Q3]","62.0 [59.0, 65.0]","62.0 [58.5, 65.5]","62.0 [58.5, 65.5]",,',
        '"age, missing",3 (30.0),2 (20.0),5 (25.0),,', '"sex, n (%)",,,,0.000,1.000',
        "sex: F,5 (50.0),5 (50.0),10 (50.0),,", "sex: M,5 (50.0),5 (50.0),10 (50.0),,"]


def coded(counts, **more):
    """Table 1 of a column with these counts by group and category."""
    group, code = np.repeat(np.indices(np.shape(counts)).reshape(2, -1), np.ravel(counts), axis=1)
    return fitted({"a": pd.DataFrame({"arm": group, "code": code})}, {
        "kind": "table1", "group": "arm", "columns": ["code"], **more,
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
    assert not coded(dense).notes and "inexact" in coded(sparse, version=4).notes[0]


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
    with pytest.raises(AnabranchError, match="fewer than 5 rows of all sites are set apart by 'top'"):
        table_one(sites, "died", ["top"], derive={"top": {"cut": "cost", "at": highest}})


@pytest.mark.parametrize("seed", range(5))
def test_a_site_with_a_limit_sends_no_small_count_and_the_result_says_so(seed):
    rows = tables(seed, {"a": 9, "b": 9, "c": 70})["c"]
    result = table_one({"c": rows}, "grade", ["age", "sex", "ward"], Limits(6))
    counts = np.array([each for column in ("age", "sex", "ward")
                       for group in result.value[column]["groups"].values()
                       for each in [group["missing"], *group.get("counts", ())]])

    assert not ((counts > 0) & (counts < 6)).any() and "to keep their limits" in result.summary()
    for grade, own in result.value["age"]["groups"].items():
        ages = np.sort(rows.age[rows.grade == grade].dropna())
        assert not own["count"] or abs(np.searchsorted(ages, own["50%"]) - len(ages) / 2) <= 12


def graded(counts):
    """counts: of each grade, among the rows that have survived and among those that have died"""
    rows = pd.DataFrame([(died, grade) for died, own in enumerate(counts)
                         for grade, count in zip(LEVELS["grade"], own, strict=True) for _ in range(count)],
                        columns=["died", "grade"])
    return rows.assign(sex=np.resize(["F", "M"], len(rows)), age=np.arange(len(rows)) % 2 * 10.0 + 50)


def marks(result):
    return result.table.set_index("variable")["approximate"].to_dict()


def test_withheld_values_are_marked_and_their_tests_are_called_biased(tmp_path):
    sites = dict.fromkeys("abc", graded([[27, 120, 120], [9, 40, 40]]))
    limits = {"a": Limits(), "b": Limits(10), "c": Limits(10)}
    exact, result = (table_one(sites, "died", ["grade", "sex"], each) for each in (None, limits))
    assert exact.value["grade"]["pvalue"] == pytest.approx(1) and result.value["grade"]["pvalue"] < 0.05

    assert "approximate" not in exact.table and not exact.notes
    assert "the p-value and SMD of 'grade' can be biased" in result.summary()
    assert marks(result) == {name: "values withheld" * name.startswith("grade") for name in marks(result)}
    assert [own.get("approximate") for own in result.value.values()] == ["values withheld", None]
    result.to_csv(tmp_path / "table.csv")
    assert pd.read_csv(tmp_path / "table.csv").approximate.notna().sum() == 5

    ungrouped = table_one(sites, None, ["grade"], limits | {"b": Limits(50)})
    assert marks(ungrouped)["grade: low"] == "values withheld" and "biased" not in ungrouped.summary()


@pytest.mark.parametrize(("small", "names"), [
    ([[40, 40, 9], [20, 20, 9]], "'grade'"), ([[40, 40, 40], [0, 0, 8]], "'grade', 'sex'")])
def test_it_warns_if_too_few_sites_may_remain_for_masks_to_hide_them(small, names):
    large, warning = graded([[40, 40, 40], [20, 20, 20]]), f"of {names} may come from fewer than 3 sites"
    sites = {"a": large, "b": large, "c": graded(small)}
    assert warning in table_one(sites, "died", ["grade", "sex"], Limits(10)).summary()
    assert "may come from" not in table_one(sites | {"d": large}, "died", ["grade", "sex"],
                                            Limits(10)).summary()


def test_values_that_every_site_withholds_do_not_pass_for_missing_ones():
    ages = {"a": np.arange(40.0, 70), "b": [51, 51, 40, 44, 49, 49, 70, 34]}
    result = table_one({name: pd.DataFrame({"age": own}) for name, own in ages.items()}, "@site", ["age"],
                       {"a": Limits(), "b": Limits(8)})
    assert result.value["age"]["groups"]["b"]["missing"] == 8
    assert marks(result)["age, missing"] == "values withheld" and "withheld some values" in result.summary()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(60))
def test_every_row_that_differs_from_that_of_the_pooled_rows_is_marked(seed):
    rng, group = np.random.default_rng(seed), [None, "died", "@site"][seed % 3]
    sites = {name: pd.DataFrame({
        "died": rng.random(size) < 0.3, "visits": rng.poisson(rng.choice([0.2, 3]), size),
        "age": np.where(rng.random(size) < rng.choice([0, 0.2, 0.8]), np.nan, rng.integers(30, 80, size)),
        "grade": rng.choice(LEVELS["grade"], size, p=[0.6, 0.3, 0.1])}).astype({"died": int})
        for name, size in zip("abc", rng.integers([25, 8, 3], [60, 25, 12]), strict=True)}
    limits = {name: Limits(int(rng.choice([1, 5, 8]))) for name in sites}
    result = table_one(sites, group, ["age", "visits", "grade"], limits)
    rows = pd.concat(own.assign(**{"@site": name}) for name, own in sites.items())
    marked = marks(result) if "approximate" in result.table else {}

    for name, own in result.value.items():
        parts = [rows[rows[group].astype(str) == each] for each in own["groups"]]
        for found, part in zip([*own["groups"].values(), own["all"]], [*parts, rows], strict=True):
            values = part[name].dropna()
            exact = {"missing": len(part) - len(values)} | (
                {"counts": [(values == each).sum() for each in LEVELS[name]]} if name in LEVELS
                else values.describe().to_dict())
            for key, number in found.items():
                if (np.nan if number is None else number) != pytest.approx(exact[key], 1e-7, 1e-7, True):
                    label = "n (%)" if name in LEVELS else "median [Q1, Q3]" if "%" in key else "mean (SD)"
                    assert own.get("approximate") and marked[f"{name}, {label}"] and result.notes, (name, key)


def test_a_group_that_a_site_leaves_out_marks_every_number():
    sites = {"a": graded([[30, 30, 30], [10, 10, 10]]), "b": graded([[40, 40, 40], [0, 0, 8]])}
    result = table_one(sites, "died", ["grade", "sex"], {"a": Limits(), "b": Limits(10)})
    assert set(marks(result).values()) == {"rows left out"}
    assert "the p-value and SMD of 'grade', 'sex' can be biased" in result.summary()


def test_a_raised_count_of_dropped_rows_is_called_what_the_table_calls_it():
    rows = graded([[40, 40, 40], [20, 20, 22]])
    result = table_one({"a": rows.assign(died=rows.died[:-2])}, "died", ["sex"], Limits(10))
    assert result.dropped == 10 and "a few rows without a group" in result.summary()


def test_grouped_values_mark_only_the_quartiles():
    rows = graded([[40, 40, 40], [20, 20, 20]]).assign(age=lambda rows: np.sqrt(rows.index))
    result = table_one({"a": rows}, "died", ["age"], Limits(10))
    assert marks(result) == {"rows": "", "age, mean (SD)": "", "age, median [Q1, Q3]": "values grouped"}
    assert result.value["age"]["approximate"] == "values grouped"
    assert "biased" not in result.summary()


@pytest.mark.parametrize(("group", "last"), [("sex", "sex is known"), (None, "age >= 40"),
                                             ("@site", "age >= 40")])
def test_the_flow_does_not_call_its_rows_complete(group, last):
    result = table_one(tables(5), group, ["cost"], where={"age": {"min": 40}})
    assert list(result.flow.iloc[-1][["criterion", "remaining"]]) == [last, result.nobs]


def test_the_flow_marks_the_rows_that_a_left_out_group_lacks():
    sites = {"a": graded([[30, 30, 30], [20, 20, 20]]), "b": graded([[40, 40, 40], [0, 0, 16]])}
    result = table_one(sites, "died", ["grade"], {"a": Limits(), "b": Limits(10)}, where={"age": {"min": 55}})
    assert result.flow.remaining[0] == sum(map(len, sites.values())) - 8
    assert set(result.flow.approximate) == {"remaining"}


@pytest.mark.parametrize("group", ["died", "@site"])
def test_a_result_that_was_stored_without_marks_gets_them(group):
    sites = dict.fromkeys("ab", graded([[27, 120, 120], [9, 40, 40]]))
    asked = {"kind": "table1", "group": group, "columns": ["grade"], "where": {"age": {"min": 40}},
             "version": 4, "categories": {name: LEVELS[name] for name in {group, "grade"} & LEVELS.keys()}}
    outcome, _ = sums_of(sites, asked, Limits(40))
    current = report(defined(asked), outcome | {"empty": ["c"]}, ["a", "b", "c"])
    stored = json.loads(json.dumps(current))
    stored["notes"] = [note for note in stored["notes"] if "biased" not in note]
    for row in *stored["table"], *stored["values"].values():
        del row["approximate"]
    assert result_from(stored)._document == current
