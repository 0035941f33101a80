# SPDX-License-Identifier: Apache-2.0
"""Survival curves and the log-rank test, against lifelines and statsmodels on the pooled rows."""

import numpy as np
import pytest
from analysis_sites import categories_of, fitted, pd, run, seats, tables
from tiers import size

from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._researcher.analyses import export_beside

lifelines = pytest.importorskip("lifelines")
survdiff = pytest.importorskip("statsmodels.duration.survfunc").survdiff
binomtest = pytest.importorskip("scipy.stats").binomtest
studies = pytest.importorskip("survival_studies")
BY_ARM, CURVES, STUDIES, Study = studies.BY_ARM, studies.CURVES, studies.STUDIES, studies.Study
QUICK = ("2,000 patients", "200 patients", "A third site of 20", "Long follow-up", "An end at each site",
         "No censoring", "Few dropouts, common end", "Weekly grid, common end", "min_cell: 5")


@pytest.mark.parametrize("seed", range(size(1, full=8)))
@pytest.mark.parametrize("group", ["sex", "ward"])
def test_curves_without_limits_are_exact(group, seed):
    sites = tables(seed)
    rows = pd.concat(sites.values()).dropna(subset=group)
    found = fitted(sites, {"kind": "kaplan-meier", "time": "days", "event": "relapse", "group": group,
                           "categories": categories_of(group), "times": {"every": 1, "until": 700}},
                   NO_LIMITS)

    for name, own in rows.groupby(group):
        expected = lifelines.KaplanMeierFitter().fit(own["days"], own["relapse"])
        curve = found.table[found.table["group"] == name]
        assert curve["time"].tolist() == sorted(set(own["days"]))
        both = pd.concat([expected.survival_function_, expected.confidence_interval_], axis=1)
        np.testing.assert_allclose(curve[["survival", "low", "high"]], both.loc[curve["time"]], atol=1e-12)
        assert found.medians[name] == expected.median_survival_time_
        limits = lifelines.utils.median_survival_times(expected.confidence_interval_).iloc[0]
        assert found.median_intervals[name] == tuple(None if np.isinf(each) else each for each in limits)
    test = survdiff(rows["days"], rows["relapse"], rows[group], strata=rows["site"])
    assert (found.logrank["statistic"], found.logrank["pvalue"]) == pytest.approx(test, rel=1e-6)


def test_follow_up_ends_at_the_last_time():
    sites = {"a": pd.DataFrame({"t": [0.3, 0.3, 0.5, 9, 9], "e": ["yes", "no", "yes", "yes", "no"]})}
    found = fitted(sites, {"kind": "kaplan-meier", "time": "t", "event": "e",
                           "categories": {"e": ["no", "yes"]}, "times": {"every": 0.1, "until": 1}},
                   NO_LIMITS)
    assert found.table[["time", "events", "censored"]].to_numpy().tolist() == [
        [0.3, 1, 1], [0.5, 1, 0], [1, 0, 2]]
    assert found.logrank is None and found.medians == {"all": None}


def assert_passes(rows, limits):
    sizes = rows["site"].value_counts()
    assert len(rows) == 0 or len(rows) >= 5 and (len(sizes) >= 3 or not limits.is_masked)
    assert (sizes >= limits.own).all()


def assert_counts_are_exact_and_pass(result, arm, rows, limits):
    table = result.table[result.table["group"] == arm]
    rows = rows.assign(died=rows["died"] * (rows["days"] <= (last := result.analysis["times"][-1])),
                       days=rows["days"].clip(upper=last))
    uncounted = []
    for column, own in ("events", rows[rows["died"] == 1]), ("censored", rows[rows["died"] == 0]):
        for time, count in table[["time", column]].dropna().to_numpy():
            assert count == (own["days"] <= time).sum()
            assert_passes(own[own["days"] <= time], limits)
            own = own[own["days"] > time]
        uncounted.append(own)
    assert_passes(left := pd.concat(uncounted), limits)
    overview, = (each for each in result._document["overview"] if each["group"] == arm)
    assert (overview["rows"], overview["events"]) == (len(rows), None if len(left) else rows["died"].sum())
    before = dict(zip(result.analysis["times"], [-1, *result.analysis["times"]], strict=False))
    for time, count in table[["time", "at_risk"]].dropna().to_numpy():
        assert count == (rows["days"] > before[time]).sum()
    assert table["interpolated"].equals(table["survival"].notna() & table["events"].isna())


@pytest.mark.parametrize("seed", range(size(1, full=3)))
@pytest.mark.parametrize("name", size(QUICK, full=[name for name in STUDIES if "Quarterly" not in name]))
def test_a_curve_is_close_to_the_exact_one_or_absent_and_its_counts_are_exact(name, seed):
    study = STUDIES[name]
    found = study.fitted(sites := study.sites(seed))
    for arm, rows in pd.concat(sites.values()).groupby("arm"):
        curve = studies.compared(found, arm, rows)
        assert curve["error"].max() < 0.02 if study.rows >= 2000 else curve["excess"].max() < 2
        assert curve["survival"].notna().mean() > (0.4 if study.rows >= 2000 else 0.1)
        assert curve["survival"].notna().all() or f"times with a value ({arm})" in found.summary()
        if median := found.medians[arm]:
            assert curve["exact"][median] < 0.52 + 0.1 * (study.rows < 2000)
        assert_counts_are_exact_and_pass(found, arm, rows, study.limits)


def test_a_curve_is_absent_where_fixed_visits_hide_heaps_of_events():
    study = STUDIES["Quarterly visits, 200 patients"]
    excess = [studies.compared(found, arm, rows)["excess"].max() for sites in map(study.sites, range(10))
              for found in [study.fitted(sites)] for arm, rows in pd.concat(sites.values()).groupby("arm")]
    assert np.nanmax(excess) < 2


def test_comparisons_and_wider_intervals_make_up_for_a_small_third_site():
    study = Study(40_000, (1, 800, 1200), step=7, times={"every": 7, "until": 728})
    found = study.fitted(sites := study.sites(0))
    curve = studies.compared(found, "a", pd.concat(sites.values()).query("arm == 'a'"))
    assert found.table["events"].count() < 16 and curve["error"].max() < 0.005
    assert curve["error"].notna().all()
    first = curve.query("0.98 < exact < 1")
    exact = study._replace(limits=NO_LIMITS).fitted(sites).table.query("group == 'a'").set_index("time")
    assert ((first["high"] - first["low"]) > 1.05 * (exact["high"] - exact["low"])[first.index]).all()


def test_a_large_group_has_no_interpolated_value_where_three_events_move_it_by_the_tolerance():
    study = STUDIES["Long follow-up"]
    table = study.fitted(sites := study.sites(0)).table.query("group == 'b' and interpolated")
    days = pd.concat(sites.values()).query("arm == 'b'")["days"]
    assert table["survival"].iloc[-1] / (days >= table["time"].iloc[-1]).sum() < 0.007


def test_the_number_at_risk_is_often_known():
    table = (study := Study()).fitted(study.sites(0)).table
    assert table.groupby("group")["at_risk"].count().min() >= 20


def dealt(days, died, **more):
    rows = pd.DataFrame({"days": days, "died": died, "site": np.arange(len(days)) % 3, **more})
    return {f"site-{index}": own for index, own in rows.groupby("site")}


def test_the_result_does_not_tell_where_a_row_is_among_a_few():
    def fit_with(*days):
        return fitted(dealt([*days, *[400] * 300, *[800] * 300], [1] * 303 + [0] * 300), CURVES)._fit

    assert fit_with(3, 17, 200) == fit_with(90, 91, 91) == fit_with(1, 300, 380)


def test_the_sites_of_a_few_rows_are_not_tested_beside_a_crowded_range():
    """Only the event on day 1 is at the third site. A count of six up to then would give it away."""
    rows = dealt([0, 0, 1] + [0, 0, 600] + [0, 600, 600] + [600] * 30 + [800] * 30, [1] * 39 + [0] * 30)
    assert fitted(rows, CURVES).table["events"].dropna().tolist() == [39]


@pytest.mark.parametrize("last_events, censored, counted", [(5, 1, [20]), (5, 4, [20, 9]), (30, 1, [20, 9])])
def test_a_few_censored_rows_stay_among_enough_events(last_events, censored, counted):
    days = [10] * 20 + [200] * 9 + [500] * last_events + [600] * censored
    found = fitted(dealt(days, [1] * (29 + last_events) + [0] * censored), CURVES)
    assert found.table["events"].dropna().tolist() == counted and found.table["censored"].isna().all()
    assert found._document["overview"][0]["events"] is None
    assert found.table.dropna(subset="survival")["time"].max() < 500 and found._fit["events"][0][500] < 1


def test_a_median_is_absent_if_the_curve_passes_one_half_without_a_value():
    found = fitted(dealt([*[1] * 9, 100, 101, 102, 103, 130, 131, 132, 133, *[500] * 11], [1] * 28), CURVES)
    assert found.table["survival"].min() < 0.5 and found.medians == {"all": None}


def test_a_group_with_a_few_events_has_no_curve_and_prevents_the_test(tmp_path):
    sites = Study(600).sites(0)
    for rows in sites.values():
        rows["died"] *= (rows["arm"] == "a") | (rows["died"] * (rows["arm"] == "b")).cumsum().eq(1)
    found = fitted(sites, BY_ARM)
    assert found.table.query("group == 'b'").dropna(axis=1).to_dict("records") == [
        {"group": "b", "time": 0, "at_risk": 300, "interpolated": False}]
    assert found.medians["b"] is None and "logrank" not in found._fit
    assert "no curve of 'b', and no log-rank test" in found.notes[0] and "None" not in found.summary()
    found.to_csv(tmp_path / "curves.csv")
    pd.testing.assert_frame_equal(pd.read_csv(tmp_path / "curves.csv"), found.table)


def test_a_group_without_events_has_a_flat_curve():
    found = fitted({name: rows.assign(died=0) for name, rows in Study().sites(0).items()}, CURVES)
    assert (found.table["survival"].dropna() == 1).all() and found._document["overview"][0]["events"] == 0


@pytest.mark.parametrize("limits", [Limits(), Limits(5)])
def test_the_log_rank_test_is_stratified_by_site_and_uses_exact_times(limits):
    sites = Study(900, step=0).sites(1)
    for index, own in enumerate(sites.values()):
        own["days"] *= 1 + index / 4
        own["arm"] = own["arm"].where((own.index % 3 > 0) | (index == 0), "c")
    rows = pd.concat(sites.values())
    found = fitted(sites, BY_ARM | {"categories": {"arm": list("abc")}, "times": {"every": 7, "until": 700}},
                   limits).logrank
    test = survdiff(rows["days"], rows["died"] * (rows["days"] <= 700), rows["arm"], strata=rows["site"])
    assert (found["statistic"], found["pvalue"], found["df"]) == pytest.approx((*test, 2), rel=1e-9)


@pytest.mark.full
@pytest.mark.parametrize("limits", [Limits(), Limits(5)])
def test_the_log_rank_test_keeps_its_level(limits):
    study = Study(200, (1, 1, 1, 1), effect=1, step=90, times={"every": 90, "until": 720}, limits=limits)
    tests = [study.fitted(study.sites(seed)).logrank for seed in range(size(25, full=300))]
    pvalues = [each["pvalue"] for each in tests if each]
    rejected = binomtest(sum(p < 0.05 for p in pvalues), len(pvalues), 0.05)
    assert len(pvalues) > 0.8 * len(tests) and rejected.pvalue > 0.01


def test_groups_that_meet_at_only_one_site_are_not_compared():
    sites = Study(1400, (1,) * 7).sites(0)
    for index, rows in enumerate(list(sites.values())[1:]):
        rows["arm"] = "ab"[index % 2]
    found = fitted(sites, BY_ARM)
    assert found._fit["logrank"] is None and "compares the groups within each site" in found.notes[-1]


def test_sites_are_compared_only_with_exact_counts():
    rows = pd.concat((sites := Study(600).sites(0)).values())
    given = CURVES | {"group": "@site", "times": {"every": 1, "until": 900}}
    assert fitted(sites, given, NO_LIMITS).logrank["statistic"] == pytest.approx(
        survdiff(rows["days"], rows["died"], rows["site"])[0])
    found = fitted(sites, given, Limits(shows_own=True))
    assert found.logrank is None and "no log-rank test between sites" in found.notes[-1]


def test_the_end_of_the_follow_up_is_not_added_up_for_a_single_site():
    random = np.random.default_rng(0)
    life = random.exponential(700, 3000)
    seen = np.where(np.arange(3000) % 3, random.uniform(301, 399, 3000), 400)
    sites = dealt(np.minimum(life, seen), (life < seen) * 1)
    analysis, asked = Analysis.of(CURVES | {"times": [*range(10, 301, 10), 1000]}), []
    run([kinds.start(analysis, kinds.rows_of(sites[name], analysis), Limits(), None, seat)
         for name, seat in seats(sites).items()], requests=asked)
    assert not any("the end of the follow-up" in each.about for each in asked)


def test_an_export_has_the_medians_and_the_test_and_its_plot_explains_a_gap(tmp_path):
    found = Study(200).fitted(Study(200).sites(0))
    export_beside(found._document, tmp_path)
    medians = pd.read_csv(tmp_path / "medians.csv", index_col="group")["median"]
    assert medians.dropna().to_dict() == {arm: each for arm, each in found.medians.items() if each}
    assert pd.read_csv(tmp_path / "logrank.csv").iloc[0].to_dict() == pytest.approx(found.logrank)
    assert "A curve has a gap" in (tmp_path / "curves.svg").read_text() and "approximate" in found.summary()
