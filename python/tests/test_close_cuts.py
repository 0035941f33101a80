# SPDX-License-Identifier: Apache-2.0
"""Two curves or histograms of the same values have no counts that differ by one to four rows."""

import itertools
import pathlib
import shutil

import numpy as np
import pytest
import treatment_study
from analysis_sites import fitted, pd, statistics_of
from test_competing_risks import CURVES as BY_CAUSE
from test_competing_risks import curves as incidences
from test_competing_risks import stays
from test_curves import assert_counts_are_exact_and_pass
from tiers import size

import anabranch
from anabranch import AnabranchError
from anabranch._questions.disclosure.answered_cuts import AnsweredCuts
from anabranch._questions.disclosure.limits import Limits

lifelines = pytest.importorskip("lifelines")
studies = pytest.importorskip("survival_studies")
GRIDS = [{"every": 1, "until": 730}, {"every": 1, "until": 500}, {"every": 7, "until": 728},
         {"every": 3, "until": 600}]
SHARED = {"kind": "cox", "time": "days", "event": "died", "terms": ["arm"], "baseline": "shared",
          "categories": {"arm": ["a", "b"]}}


def remembering(sites, folder, min_cell=None):
    return {name: Limits(min_cell, answered_cuts=AnsweredCuts(folder / name)) for name in sites}


def running(result, group, status="events"):
    """The exact numbers of rows up to each time that the table has."""
    return result.table[result.table["group"] == group][status].dropna().cumsum().tolist()


def assert_apart(*lists):
    steps = np.diff(np.unique(np.concatenate(lists)))
    assert steps.min() >= 5


@pytest.mark.parametrize("seed", range(size(1, full=4)))
@pytest.mark.parametrize(("name", "grids"), [
    ("2,000 patients", GRIDS), ("2,000 patients", GRIDS[::-1]), ("200 patients", GRIDS[:3]),
    *size([], full=[(name, GRIDS) for name in ("min_cell: 5", "A third site of 20", "Long follow-up",
                                               "Few dropouts, common end", "An end at each site")])])
def test_curves_on_other_grids_are_right_and_show_no_few_rows(tmp_path, name, grids, seed):
    study = studies.STUDIES[name]
    sites = study.sites(seed)
    limits = remembering(sites, tmp_path, study.limits.min_cell)

    found = [fitted(sites, studies.BY_ARM | {"times": grid}, limits) for grid in grids]

    for arm, rows in pd.concat(sites.values()).groupby("arm"):
        assert_apart(*(running(each, arm) for each in found))
        assert_apart(*(running(each, arm, "censored")[:-1] for each in found), [-20, -15, -10, -5])
        for each in found:
            curve = studies.compared(each, arm, rows)
            assert curve["error"].max() < 0.02 if study.rows >= 2000 else curve["excess"].max() < 2
            assert curve["survival"].notna().mean() > (0.4 if study.rows >= 2000 else 0.1)
            assert_counts_are_exact_and_pass(each, arm, rows, study.limits)
    assert found[0].table.equals(fitted(sites, studies.BY_ARM | {"times": grids[0]}, study.limits).table)
    assert "are counted at fewer times" in found[1].notes[0]


@pytest.mark.parametrize("step", [1, 0])
def test_a_curve_in_months_keeps_its_distance_from_one_in_days(tmp_path, step):
    study = studies.Study(step=step)
    limits = remembering(sites := study.sites(6), tmp_path)
    in_months = {"time": "months", "times": {"every": 0.25, "until": 24},
                 "derive": {"years": {"scale": "days", "divide": 365.25},
                            "months": {"scale": "years", "multiply": 12}}}

    first, second = (fitted(sites, studies.CURVES | each, limits) for each in ({}, in_months))

    assert_apart(running(first, "all"), running(second, "all"))
    rows = pd.concat(sites.values()).eval("days = days / 365.25 * 12")
    assert studies.compared(second, "all", rows)["error"].max() < 0.02


def test_a_repeated_curve_is_the_same_after_other_grids(tmp_path):
    limits = remembering(sites := studies.Study(600).sites(1), tmp_path)
    found = [fitted(sites, studies.BY_ARM | {"times": grid}, limits).table for grid in GRIDS[:2] * 2]
    assert found[0].equals(found[2]) and found[1].equals(found[3])


def test_one_site_that_remembers_is_enough(tmp_path):
    limits = remembering(sites := studies.Study(600).sites(2), tmp_path)
    first = fitted(sites, studies.CURVES, limits)
    for name in list(sites)[:-1]:
        for file in (tmp_path / name).glob("*.json"):
            if file.stem != "key":
                file.unlink()
    assert_apart(running(first, "all"),
                 running(fitted(sites, studies.CURVES | {"times": GRIDS[1]}, limits), "all"))


def test_two_ends_have_a_test_and_a_total_only_if_no_few_events_lie_between_them(tmp_path):
    limits = remembering(sites := studies.Study(600).sites(3), tmp_path)
    deaths = pd.concat(sites.values()).query("died == 1").sort_values("days")

    def until(day):
        return fitted(sites, studies.BY_ARM | {"times": {"every": 1, "until": day}}, limits)

    assert until(deaths["days"].iloc[150]).logrank
    close = until(deaths["days"].iloc[152])
    assert close.logrank is None and "use the same last time" in close.notes[-1]
    assert sum(running(close, arm)[-1] for arm in "ab") < 150
    assert until(1000).logrank == until(1200).logrank is not None


@pytest.mark.parametrize("seed", range(size(1, full=6)))
@pytest.mark.parametrize(("arms", "late"), [("ab", 1), ("ab", 4), ("ab", 7), ("a", 2), ("b", 3)])
def test_a_curve_keeps_its_distance_from_the_events_of_the_whole_follow_up(tmp_path, arms, late, seed):
    """Table 1 and Cox models show those, before or after the curve."""
    rows = pd.concat((sites := studies.Study().sites(seed)).values())
    deaths = rows.query("died == 1")
    grid = {"every": 1, "until": int(deaths["days"][deaths["arm"].isin([*arms])].nlargest(late).min()) - 1}

    for index, asked in enumerate([studies.CURVES, studies.BY_ARM]):
        result = fitted(sites, asked | {"times": grid}, remembering(sites, tmp_path / str(index)))

        for group, own in rows.groupby("arm") if index else [("all", rows)]:
            for status, total in ("events", own["died"].sum()), ("censored", (own["died"] == 0).sum()):
                assert [each for each in running(result, group, status) if 0 < total - each < 5] == []
            shown = studies.compared(result, group, own)
            assert shown["error"].max() < 0.02 and shown["survival"].notna().mean() > 0.6
    assert result.logrank


def test_many_late_events_at_one_site_or_none_leave_a_curve_its_total(tmp_path):
    sites = studies.Study(leaving="by site").sites(1)
    deaths = pd.concat(sites.values()).query("died == 1")
    assert deaths.query("days > 540")["site"].nunique() == 1

    for until in 540, 730:
        asked = studies.CURVES | {"times": {"every": 1, "until": until}}
        result = fitted(sites, asked, remembering(sites, tmp_path / str(until)))
        assert running(result, "all")[-1] == (deaths["days"] <= until).sum()


def test_a_shared_baseline_that_ends_just_before_the_last_events_says_where_to_end(tmp_path):
    limits = remembering(sites := studies.Study().sites(4), tmp_path)
    days = pd.concat(sites.values()).query("died == 1")["days"]

    with pytest.raises(AnabranchError, match="end the times after the follow-up"):
        fitted(sites, SHARED | {"times": {"every": 1, "until": days.max() - 1}}, limits)
    model = fitted(sites, SHARED | {"times": {"every": 1, "until": 900}}, limits)
    assert sum(model._fit["events_by_time"]) == len(days)


def test_a_cause_keeps_its_distance_from_its_events_of_the_whole_follow_up(tmp_path):
    sites = stays(0)
    for name, rows in sites.items():
        is_late = (rows["status"] == "moved") & (rows["days"] > 30)
        rows.loc[is_late & (is_late.cumsum() > (name == "university")), "status"] = "died"
    assert len(treatment_study.pooled(sites).query("status == 'moved' and days > 30")) == 1

    result = fitted(sites, BY_CAUSE | {"times": {"every": 1, "until": 30}}, remembering(sites, tmp_path))

    assert {cause["events"] for group in result._fit["causes"]["groups"] for cause in group} == {None}
    assert result.table.dropna(subset="incidence of moved")["time"].max() > 20


def test_a_shared_baseline_keeps_its_distance_from_a_curve(tmp_path):
    limits = remembering(sites := studies.Study().sites(4), tmp_path)
    rows = pd.concat(sites.values())
    curve = fitted(sites, studies.CURVES, limits)

    model = fitted(sites, SHARED | {"times": GRIDS[0]}, limits)

    assert_apart(running(curve, "all"), np.cumsum(model._fit["events_by_time"]))
    expected = lifelines.CoxPHFitter().fit(pd.DataFrame({
        "b": rows["arm"] == "b", "days": rows["days"].clip(upper=730),
        "died": rows["died"] * (rows["days"] <= 730)}), "days", "died")
    assert abs(model.params.iloc[0] - expected.params_["b"]) < 0.1 * expected.standard_errors_["b"]
    next_death = rows.query("died == 1 and days > 730")["days"].min()
    with pytest.raises(AnabranchError, match="use that answer's last time"):
        fitted(sites, SHARED | {"times": {"every": 1, "until": next_death}}, limits)


@pytest.mark.parametrize("seed", range(size(1, full=4)))
def test_weighted_curves_on_other_grids_are_right(tmp_path, seed):
    limits = remembering(sites := treatment_study.tables(seed), tmp_path)
    reference, found = treatment_study.Reference(sites), []
    for grid in GRIDS:
        found.append(fitted(sites, {"kind": "kaplan-meier", "time": "days", "event": "relapse", "times": grid,
                                    "group": "treated", **treatment_study.propensity()}, limits))
    for arm, result in itertools.product((0, 1), found):
        rows = reference.rows[is_own := reference.rows["treated"] == arm]
        exact = lifelines.KaplanMeierFitter().fit(rows["days"], rows["relapse"],
                                                  weights=reference.weights[is_own])
        shown = result.table[result.table["group"] == str(arm)].dropna(subset="survival")
        error = np.abs(shown["survival"] - exact.predict(shown["time"]).to_numpy())
        assert len(shown) and (error < np.maximum(0.02, 1.2 * (shown["high"] - shown["low"]) / 3.92)).all()
        assert_apart(*(running(each, str(arm)) for each in found))


@pytest.mark.parametrize("seed", range(size(1, full=4)))
def test_causes_on_other_grids_are_right_and_show_no_few_rows(tmp_path, monkeypatch, seed):
    limits, counted = remembering(sites := stays(seed), tmp_path), {}
    rows = treatment_study.pooled(sites)
    weighted_curves = anabranch._questions.analyses.weighted_curves
    unions = weighted_curves.unions

    def watched(*arguments):
        found = yield from unions(*arguments)
        counted.setdefault(found.rows.sum(), []).append(np.cumsum(found.rows))
        return found

    monkeypatch.setattr(weighted_curves, "unions", watched)
    for grid in [*range(1, 30), *range(31, 46, 2)], range(1, 46):
        result = fitted(sites, BY_CAUSE | {"times": list(grid)}, limits)
        for arm in 0, 1:
            shown = result.table[result.table["group"] == str(arm)].dropna(subset="incidence of died")
            exact = incidences(rows, arm, np.ones(len(rows)))[2, shown["time"].astype(int)]
            assert len(shown) and np.abs(shown["incidence of died"] - exact).max() < 0.02
    assert len(counted) == 4
    assert all((np.diff(np.unique(np.concatenate(each))) >= 5).all() for each in counted.values())


def test_histograms_with_other_edges_show_no_few_rows(tmp_path):
    random = np.random.default_rng(0)
    sites = {name: pd.DataFrame({"age": random.normal(60, 12, 300).round(1)}) for name in "abc"}
    limits, ages, below = remembering(sites, tmp_path), pd.concat(sites.values())["age"], []
    for shift in 0, 0.1, 0.3, 2.5, 0:
        found, = statistics_of(sites, {"age": (10 + shift, 110 + shift, 20)}, limits=limits)["columns"]
        assert "edges" not in found or found["counts"] == np.histogram(ages, found["edges"])[0].tolist()
        below.append(np.cumsum([found.get("below", 0), *found.get("counts", ())]))
    assert_apart(*below)
    assert len(below[3]) > 5 and below[0].tolist() == below[-1].tolist()


@pytest.mark.slow
def test_a_rehearsed_study_keeps_its_own_curves_apart_and_stores_nothing(tmp_path):
    for name, rows in (sites := studies.Study(600).sites(5)).items():
        (tmp_path / name).mkdir()
        rows.to_csv(tmp_path / name / "rows.csv", index=False)
        (tmp_path / name / "site.yaml").write_text(
            "data: {train: rows.csv}\nanalyses: {train: {kaplan-meier: [days, died]}}")
    with pytest.warns(anabranch.AnabranchWarning):
        result = anabranch.simulate_analysis(
            {name: tmp_path / name / "site.yaml" for name in sites},
            {"analyses": {f"curve{index}": studies.CURVES | {"times": grid}
                          for index, grid in enumerate(GRIDS)}})
    assert_apart(*(running(result[f"curve{index}"], "all") for index in range(len(GRIDS))))
    assert not list(tmp_path.rglob("*.json"))


def test_a_site_that_cannot_store_its_cuts_does_not_count(tmp_path):
    limits = remembering(sites := studies.Study(600).sites(2), tmp_path)
    (tmp_path / next(iter(sites))).write_text("a file in place of the folder")
    with pytest.raises(AnabranchError, match="cannot record its answer"):
        fitted(sites, studies.CURVES, limits)


def test_stored_cuts_open(tmp_path):
    memory = AnsweredCuts(shutil.copytree(pathlib.Path(__file__).with_name("fixtures") / "cuts-1",
                                          tmp_path / "cuts"))
    assert memory.hash(b"values") == 165528759808557
    assert memory.add(0xabc, 3, [9.0]) == [10.0, 20.0, 30.5]
    assert memory.add(0xabc, 2, [9.0]) == [10.0, 20.0]
