# SPDX-License-Identifier: Apache-2.0
"""Every number of statistics and of Table 1 is exact or absent, and no small count follows from them."""

import numpy as np
import pytest
from analysis_sites import fitted, pd, statistics_of
from tiers import size

from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals import units

stats = pytest.importorskip("scipy.stats")
PERCENTS = 5, 25, 50, 75, 95


def described(*values, bins=None, limits=None):
    """values: of each site"""
    sites = {f"site {index}": pd.DataFrame({"x": np.asarray(own, float)}) for index, own in enumerate(values)}
    return statistics_of(sites, {"x": bins}, None, limits, differs_by_site=["x"])["columns"][0]


def table_one(sites, columns, coded=(), limits=None):
    return fitted(sites, {"kind": "table1", "group": "arm", "columns": columns,
                          "categories": dict.fromkeys(["arm", *coded], [0, 1])}, limits)


def random_sites(random):
    def table(name, rows):
        return pd.DataFrame({
            "site": name, "arm": (random.random(rows) < 0.3) * 1, "skewed": random.lognormal(0, 2, rows),
            "age": random.normal(60, 15, rows).round(), "scale": 15 - random.binomial(12, 0.01, rows),
            "dose": random.gamma(1, 9, rows) * (random.random(rows) < 0.03), "code": random.zipf(1.8, rows),
            "ill": (random.random(rows) < 0.04) * 1})

    return {name: table(name, int(random.choice([12, 40, 300]))) for name in "abcd"}


def passes(rows, limit):
    own = rows.site.value_counts()
    return rows.empty or len(rows) >= 5 and len(own) >= 3 and own.min() >= (limit or 1)


@pytest.mark.parametrize("seed", range(size(6, full=100)))
def test_each_statistic_is_exact_and_rests_on_enough_rows(seed):
    sites, limit = random_sites(np.random.default_rng(seed)), [None, 5][seed % 2]
    numeric = {"skewed": (0, 30, 1000), "age": None, "scale": None, "dose": (-1, 1, 4), "ill": None}
    *columns, code = statistics_of(sites, numeric, {"code": range(1, 9)}, Limits(limit),
                                   differs_by_site=list(numeric))["columns"]
    rows = pd.concat(sites.values())

    for name, count in code["categories"].items():
        own = rows[rows.code == int(name)]
        assert count is None or count == len(own) and passes(own, limit)
    if merged := code.get("merged"):
        own = rows[rows.code.isin(list(map(int, merged["categories"]))) | (rows.code > 8) & merged["other"]]
        assert merged["count"] == len(own) and passes(own, limit)
    assert columns[0]["mean"] and columns[1]["50%"]
    for column in (each for each in columns if each["mean"] is not None):
        values = rows[column["column"]]
        assert (column["mean"], column["std"]) == pytest.approx((values.mean(), values.std()), 1e-12)
        assert values.nunique() > 3 or all(passes(own, limit) for _, own in rows.groupby(values.to_numpy()))
        shown = [each for each in PERCENTS if column[f"{each}%"] is not None]
        assert shown == [each for each in PERCENTS if len(rows) * min(each, 100 - each) >= 500]
        assert [column[f"{each}%"] for each in shown] == pytest.approx(np.percentile(values, shown), 1e-8)
        if edges := column.get("edges"):
            places = np.digitize(values, edges[:-1]) + (values > edges[-1]).to_numpy()
            cells = [rows[places == each] for each in range(len(edges) + 1)]
            assert [column["below"], *column["counts"], column["above"]] == list(map(len, cells))
            assert all(passes(each, limit) for each in cells)


@pytest.mark.parametrize("values", [
    ([2] * 50, [2] * 70, [2, 2, 3]), ([7] * 50, [7] * 70, [7, 8, 9]), ([0.5] * 50, [0.5] * 9, [2.5]),
    ([1, 2] * 30, [1, 2] * 9, [1, 2] * 4, [1] * 20 + [3]), ([2, 3], [2, 2], [3, 2]),
    ([2, 3] * 20, [2, 3] * 9, [2] * 30), ([0, 1, 2.5, 7, 9, 11, 40, 41] * 9, [0] * 9, [0] * 30),
    ([5] * 90 + [6, 7, 8], [5] * 9, [5] * 30)], ids=range(8))
def test_moments_that_would_give_a_small_count_are_suppressed(values):
    found = described(*values)
    assert (found["count"], found["mean"], found["50%"]) == (sum(map(len, values)), None, None)
    assert "edges" not in found


@pytest.mark.parametrize("values", [
    ([2, 2, 3], [2, 3, 3], [2, 2, 3, 3]), ([7] * 2, [7] * 9, [7]), ([1, 2, 3] * 2, [1, 2, 3], [1, 2, 3] * 9),
    ([0] * 90 + [1.5, 4, 9], [0, 0, 7], [0, 3]), ([31, 52, 64, 70], [45], [58])], ids=range(5))
def test_other_moments_are_shown_although_no_site_has_enough_rows(values):
    assert described(*values)["mean"] == pytest.approx(np.concatenate(values).mean())


def test_a_site_with_a_limit_vetoes_the_moments_of_its_few_other_values():
    values = np.arange(200), np.arange(50), [7] * 30 + [9]
    assert described(*values)["mean"] and described(*values, limits=Limits(5))["mean"] is None


@pytest.mark.parametrize("last", [[*range(4), 4, 4], [0, 1, 2, 4, 4]], ids=["beside 3", "alone"])
def test_the_mean_and_the_histogram_do_not_count_a_rare_value(last):
    common = [np.repeat(range(4), counts) for counts in ([30, 16, 9, 7], [16, 12, 11, 5], [9, 8, 5, 3])]
    found = described(*common, last, bins=(0, 5, 5))
    # The five counts must have more freedom than the two moments remove.
    assert found["mean"] and len(found.get("counts", ())) <= 2
    assert described(*common, bins=(0, 4, 4))["counts"] == [55, 36, 25, 15]


def test_a_histogram_ends_with_its_values_unless_that_would_show_an_outlier():
    def first(*outliers, rows):
        values = np.repeat(np.arange(0.0, 12), [rows, *[40] * 11])
        found = described(np.append(values[::3], outliers), values[1::3], values[2::3], bins=(-20, 20, 40))
        return found["edges"][0], found["below"]

    assert (first(rows=30), first(-9, rows=30)) == ((0, 0), (1, 31))
    assert first(-9, rows=5) == first(-90, rows=5) == first(rows=6) == (1, 6)


@pytest.mark.parametrize("seed", range(3))
def test_no_few_values_lie_between_an_edge_and_a_quantile(seed):
    values = np.random.default_rng(seed).normal(50, 10, 400)
    found = described(*np.split(values, [90, 200]))
    assert len(found["counts"]) > 10
    for quantile in (found[f"{each}%"] for each in PERCENTS):
        assert min(abs((values < quantile).sum() - (values < each).sum()) for each in found["edges"]) >= 5


@pytest.mark.parametrize("others", [np.nan, 0])
@pytest.mark.parametrize("ask", [
    lambda sites, derive: statistics_of(sites, ["age", "local"], derive=derive),
    lambda sites, derive: table_one(sites, ["age", "local"]),
    lambda sites, derive: fitted(sites, {"kind": "table1", "columns": ["age", "high"], "derive": derive})],
    ids=["statistics", "table", "derived"])
def test_the_check_of_units_does_not_describe_a_column_of_one_site(ask, others, monkeypatch):
    sites = {name: own.assign(local=own.age if name == "b" else others)
             for name, own in random_sites(np.random.default_rng(1)).items()}
    sent, profiles = [], units.Comparison.profiles
    monkeypatch.setattr(units.Comparison, "profiles", lambda own: sent.append(profiles(own)) or sent[-1])
    ask(sites, {"high": {"cut": "local", "at": [60]}})
    age, local = np.split(np.array(sent), [units.PROFILE_LENGTH], axis=1)
    assert age.any() and not local.any()


def arms(random, sizes=(300,) * 4, share=0.05):
    """Nothing differs between the arms."""
    return {f"site {index}": pd.DataFrame({
        "arm": (random.random(rows) < 0.2) * 1, "age": random.normal(60, 12, rows).round(),
        **{f"ill {each}": (random.random(rows) < share) * 1 for each in range(50)}})
        for index, rows in enumerate(sizes)}


@pytest.mark.parametrize(("limit", "treated", "others"), [(None, [2, 2, 2, 1], 2), (5, [6, 6, 6, 6], 11)])
def test_a_count_that_has_passed_only_by_chance_gets_no_test(limit, treated, others):
    """All such tables that are shown would reject, because the others are merged."""
    sites = arms(np.random.default_rng(0))
    for own, count in zip(sites.values(), treated, strict=True):
        own["rare"] = (own.groupby("arm").cumcount() < np.where(own.arm, count, others)) * 1
    result = table_one(sites, ["rare"], ["rare"], Limits(limit))
    found = result.value["rare"]
    assert (found["groups"]["1"]["counts"][1], found["pvalue"]) == (sum(treated), None)
    assert found["smd"] and [note[:30] for note in result.notes] == ["there is no p-value for 'rare'"]


@pytest.mark.full
@pytest.mark.parametrize(("limit", "rows"), [(None, 300), (5, 800)])
def test_table_one_rejects_a_twentieth_of_true_null_hypotheses(limit, rows):
    """The rule withholds tables with few cases, which reject more often. So the others reject less often."""
    shown, withheld = [], []
    for seed in range(size(3, full=40)):
        sites = arms(np.random.default_rng(seed), [rows] * 4)
        pooled, names = pd.concat(sites.values()), list(sites["site 0"])[2:]
        for name, own in table_one(sites, names, names, Limits(limit)).value.items():
            cells = np.bincount(2 * pooled.arm + pooled[name], minlength=4).reshape(2, 2)
            expected = stats.chi2_contingency(cells, False).pvalue
            assert own["pvalue"] in (None, pytest.approx(expected))
            (withheld if own["pvalue"] is None else shown).append(bool(expected < 0.05))
    assert len(shown) > 30 and stats.binomtest(sum(shown), len(shown), 0.05, "greater").pvalue > 0.01
    assert stats.binomtest(sum(shown + withheld), len(shown + withheld), 0.05).pvalue > 0.01


def test_four_treated_patients_at_each_site_are_counted_unless_a_site_vetoes_them():
    sites = arms(np.random.default_rng(0))
    for own in sites.values():
        own["dialysis"] = (own.groupby("arm").cumcount() < np.where(own.arm, 4, 9)) * 1
    found, vetoed = (table_one(sites, ["dialysis"], ["dialysis"], each).value["dialysis"]
                     for each in (None, Limits(5)))

    assert [(each["counts"][1], each["missing"]) for each in found["groups"].values()] == [(36, 0), (16, 0)]
    assert (vetoed["all"]["counts"], vetoed["all"]["missing"], vetoed["pvalue"]) == ([None, None], 0, None)


def test_a_group_of_five_has_only_its_mean_and_deviation():
    sites = {name: own.assign(arm=(own.index < count) * 1)
             for (name, own), count in zip(arms(np.random.default_rng(1)).items(), [2, 2, 1, 0], strict=True)}
    ages = pd.concat(sites.values()).query("arm == 1").age
    assert table_one(sites, ["age"]).value["age"]["groups"]["1"] == pytest.approx({
        "count": 5, "missing": 0, "mean": ages.mean(), "std": ages.std(),
        "25%": None, "50%": None, "75%": None})


@pytest.mark.parametrize("column", ["ill 0", "thin", "code"])
def test_a_suppressed_group_does_not_follow_from_the_total(column):
    sites = {name: own.assign(arm=own.index % 3) for name, own in arms(np.random.default_rng(2)).items()}
    for name, own in sites.items():
        is_one = (own.index == 2) & (name == "site 1")
        own["ill 0"] = np.where(own.arm == 2, is_one, own.index % 2)
        own["thin"], own["code"] = own.age.where((own.arm < 2) | is_one), own["ill 0"] + 7
    found = fitted(sites, {
        "kind": "table1", "group": "arm", "columns": [column],
        "categories": {"arm": range(3)} | ({column: [0, 1]} if column == "ill 0" else {})}).value[column]
    shown = [own.get("counts", [own.get("mean")])[0] is not None for own in found["groups"].values()]
    assert not shown[2] and sum(shown) < 2 and found["pvalue"] is None
