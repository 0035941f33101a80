# SPDX-License-Identifier: Apache-2.0
"""The curves of a cohort and those of its groups have no counts that differ by one to four rows."""

import itertools

import numpy as np
import pytest
import treatment_study
from analysis_sites import fitted, pd
from test_close_cuts import GRIDS, SHARED, remembering
from test_competing_risks import CURVES as BY_CAUSE
from test_competing_risks import curves as incidences
from test_competing_risks import stays
from test_curves import assert_counts_are_exact_and_pass
from tiers import size

from anabranch._questions.analyses import competing_risks, weighted_curves

lifelines = pytest.importorskip("lifelines")
studies = pytest.importorskip("survival_studies")
GROUPS = {"all": ["all"], "arm": ["a", "b"], "stage": ["I", "II", "III"], "rare": ["no", "yes"]}
DAILY, WEEKLY = GRIDS[0], GRIDS[2]


def with_groups(sites, seed):
    """Stage III has a twentieth of the rows, and the rare group has three events."""
    random = np.random.default_rng(seed)
    for index, rows in enumerate(sites.values()):
        deaths = (rows["died"] == 1) & (rows["days"] < 500)
        is_rare = np.where(rows["died"], deaths & (deaths.cumsum() == 1) & (index < 3),
                           random.random(len(rows)) < 0.05)
        yield rows.assign(all="all", stage=random.choice(GROUPS["stage"], len(rows), p=[0.6, 0.35, 0.05]),
                          rare=np.where(is_rare, "yes", "no"))


def curve(column, grid):
    by = {"group": column, "categories": {column: GROUPS[column]}} if column != "all" else {}
    return studies.CURVES | {"times": grid, **by}


def counted(result, column, status):
    """For each group, the number of rows up to each time at which it is counted."""
    return [result.table[result.table["group"] == group].set_index("time")[status].dropna().cumsum()
            for group in GROUPS[column]]


def differences(one, other):
    """The numbers of rows that follow from two answers about the same rows. Each is a list of groups."""
    times = np.unique(np.concatenate([each.index for each in (*one, *other)]))
    for inner, outer in (one, other), (other, one):
        before = sum(each.reindex(times).ffill().fillna(0) for each in inner)
        yield from (sum(each.reindex(times).bfill() for each in outer) - before).dropna()
        whole = sum(each.reindex(times) for each in outer)
        for some in itertools.chain(*(itertools.combinations(inner, count) for count in (1, 2))):
            yield from np.diff((whole - sum(each.reindex(times) for each in some)).dropna(), prepend=0)


def assert_no_few_rows(answers):
    for one, other in itertools.combinations(answers, 2):
        assert [each for each in differences(one, other) if 0 < each < 5] == []


@pytest.mark.parametrize("seed", range(size(1, full=3)))
@pytest.mark.parametrize(("name", "asked"), [
    ("2,000 patients", [("all", DAILY), ("arm", DAILY), ("stage", DAILY)]),
    ("2,000 patients", [("stage", WEEKLY), ("all", WEEKLY), ("arm", GRIDS[1])]),
    ("2,000 patients", [("rare", WEEKLY), ("all", WEEKLY)]),
    ("2,000 patients", [("all", DAILY), ("rare", DAILY)]),
    ("200 patients", [("arm", DAILY), ("all", DAILY)]),
    *size([], full=[(name, order) for name in ("min_cell: 5", "A third site of 20", "An end at each site",
                                               "Few dropouts, common end", "No censoring", "Rare events")
                    for order in itertools.permutations([("all", DAILY), ("arm", DAILY)])])])
def test_other_groups_of_the_same_rows_are_right_and_show_no_few_rows(tmp_path, name, asked, seed):
    study = studies.STUDIES[name]
    sites = dict(zip(own := study.sites(seed), with_groups(own, seed), strict=True))
    limits = remembering(sites, tmp_path, study.limits.min_cell)

    found = {column: fitted(sites, curve(column, grid), limits) for column, grid in asked}

    for status in "events", "censored":
        assert_no_few_rows([counted(result, column, status) for column, result in found.items()])
    for column, result in found.items():
        for group, rows in pd.concat(sites.values()).groupby(column):
            if len(rows) >= study.rows / 4:
                shown = studies.compared(result, group, rows)
                assert shown["error"].max() < 0.02 if len(rows) >= 1000 else shown["excess"].max() < 2
                assert shown["survival"].notna().mean() > (0.4 if study.rows >= 2000 else 0.1)
                assert_counts_are_exact_and_pass(result, group, rows, study.limits)
    for column, grid in asked:
        assert found[column].table.equals(fitted(sites, curve(column, grid), limits).table)


def test_large_groups_keep_all_their_counts(tmp_path):
    sites = dict(zip(own := studies.Study(20_000, step=30).sites(1), with_groups(own, 1), strict=True))
    limits = remembering(sites, tmp_path)
    for column in "arm", "all", "arm":
        asked = curve(column, {"every": 30, "until": 600})
        assert fitted(sites, asked, limits).table.equals(fitted(sites, asked).table)


@pytest.mark.parametrize("seed", range(size(1, full=4)))
def test_a_shared_baseline_follows_the_curves_of_the_arms(tmp_path, seed):
    limits = remembering(sites := studies.Study().sites(seed), tmp_path)
    rows, by_arm = pd.concat(sites.values()), fitted(sites, studies.BY_ARM, limits)

    model = fitted(sites, SHARED | {"times": DAILY}, limits)

    assert_no_few_rows([counted(by_arm, "arm", "events"),
                        [pd.Series(np.cumsum(model._fit["events_by_time"]), model.times)]])
    expected = lifelines.CoxPHFitter().fit(pd.DataFrame({
        "b": rows["arm"] == "b", "days": rows["days"].clip(upper=730),
        "died": rows["died"] * (rows["days"] <= 730)}), "days", "died")
    assert abs(model.params.iloc[0] - expected.params_["b"]) < 0.1 * expected.standard_errors_["b"]


@pytest.mark.parametrize("seed", range(size(1, full=4)))
def test_weighted_curves_after_that_of_all_rows_are_right(tmp_path, seed):
    limits = remembering(sites := treatment_study.tables(seed), tmp_path)
    reference = treatment_study.Reference(sites)
    asked = {"kind": "kaplan-meier", "time": "days", "event": "relapse", "times": DAILY}
    fitted(sites, asked, limits)

    asked |= {"group": "treated", **treatment_study.propensity()}
    result, alone = fitted(sites, asked, limits), fitted(sites, asked)

    for arm in 0, 1:
        rows = reference.rows[is_own := reference.rows["treated"] == arm]
        exact = lifelines.KaplanMeierFitter().fit(rows["days"], rows["relapse"],
                                                  weights=reference.weights[is_own])
        shown, most = (each.table[each.table["group"] == str(arm)].dropna(subset="survival")
                       for each in (result, alone))
        error = np.abs(shown["survival"] - exact.predict(shown["time"]).to_numpy())
        assert (error < np.maximum(0.02, 1.2 * (shown["high"] - shown["low"]) / 3.92)).all()
        assert shown["time"].max() > most["time"].max() / 2


@pytest.mark.parametrize("seed", range(size(1, full=4)))
@pytest.mark.parametrize("order", [1, -1])
def test_causes_in_the_cohort_and_in_its_arms_show_no_few_rows(tmp_path, monkeypatch, order, seed):
    limits, sums = remembering(sites := stays(seed), tmp_path), {}
    for own in sites.values():  # a few later events would keep the totals from being counted
        own.loc[own["days"] > 45, ["code", "status"]] = 0, BY_CAUSE["categories"]["status"][0]
    rows, unions = treatment_study.pooled(sites), weighted_curves.unions

    def watched(ends, *arguments):
        found = yield from unions(ends, *arguments)
        sums[found.rows.sum()] = pd.Series(np.cumsum(found.rows), ends)
        return found

    monkeypatch.setattr(competing_risks.weighted_curves, "unions", watched)
    by_arm = BY_CAUSE | {"times": {"every": 1, "until": 45}}
    whole = by_arm | {"group": None, "categories": {"status": by_arm["categories"]["status"]}}
    for asked in [by_arm, whole][::order]:
        table = fitted(sites, asked, limits).table.dropna(subset="incidence of died")
        for group in ("0", "1") if asked["group"] else ("all",):
            shown = table[table["group"] == group]
            own = rows[rows["treated"] == int(group)] if asked["group"] else rows
            exact = incidences(own.assign(treated=0), 0, np.ones(len(own)))[2, shown["time"].astype(int)]
            assert shown["time"].max() > 20 and np.abs(shown["incidence of died"] - exact).max() < 0.02
    totals = rows[(rows["status"] == "moved") & (rows["days"] <= 45)].groupby("treated").size()
    assert_no_few_rows([[sums[each] for each in totals], [sums[totals.sum()]]])


@pytest.mark.parametrize("seed", range(size(1, full=4)))
@pytest.mark.parametrize(("rows", "smallest"), [(6000, 18), (12_000, 15)])
def test_weighted_curves_with_few_intervals_follow_weights_that_change_with_time(rows, smallest, seed):
    """The sickest patients die first, and have the largest weights in one arm. One of three sites is tiny."""
    random = np.random.default_rng(seed)
    illness, seen = random.normal(size=rows), random.uniform(1, 900, rows)
    treated = 1 * (random.random(rows) < 1 / (1 + np.exp(-0.8 * illness)))
    life = random.exponential(400 / np.exp(1.4 * illness - 0.4 * treated))
    table = pd.DataFrame({"treated": treated, "days": np.ceil(np.minimum(life, seen)),
                          "died": 1 * (life < seen), "illness": illness})
    sites = {"a": table[:smallest], "b": table[smallest:rows // 2], "c": table[rows // 2:]}

    result = fitted(sites, studies.CURVES | {
        "group": "treated", "categories": {"treated": [0, 1]},
        "weights": treatment_study.propensity(["illness"])["weights"]})

    scores = treatment_study.sm.Logit(treated, treatment_study.sm.add_constant(illness)).fit(disp=0).predict()
    for arm, own in table.assign(weight=1 / np.where(treated, scores, 1 - scores)).groupby("treated"):
        exact = lifelines.KaplanMeierFitter().fit(own["days"], own["died"], weights=own["weight"])
        shown = result.table[result.table["group"] == str(arm)].dropna(subset="survival")
        assert len(shown) > 100
        assert np.abs(shown["survival"] - exact.predict(shown["time"]).to_numpy()).max() < 0.02


@pytest.mark.parametrize("seed", range(size(1, full=3)))
@pytest.mark.parametrize("is_weighted", [False, True])
@pytest.mark.parametrize("rare", ["events", "censored"])
def test_a_group_with_three_rows_of_one_status_leaves_the_others_their_curves(rare, is_weighted, seed):
    sites = stays(seed)
    for index, rows in enumerate(sites.values()):
        is_rare = ((rows["code"] > 0) & (rows["days"] <= 45)) == (rare == "events")
        is_member = np.where(is_rare, (is_rare.cumsum() == 1) & (index > 0), np.arange(len(rows)) % 8 == 0)
        rows["treated"], rows["weight"] = 1 * is_member, np.exp(0.4 * rows["lab"])
    rows = treatment_study.pooled(sites)

    result = fitted(sites, BY_CAUSE | {"times": {"every": 1, "until": 45}}
                    | ({"weights": "weight"} if is_weighted else {}))

    exact = incidences(rows, 0, rows["weight"].to_numpy() if is_weighted else np.ones(len(rows)))
    columns = {"survival": exact[0], "incidence of died": exact[2]}
    # A cause's weights need one count from three sites, which must not leave a few of its events after it.
    moved = rows.query("treated == 1 and status == 'moved'")
    third = moved.groupby("site")["days"].min().sort_values().iloc[2:3]
    if is_weighted and (rare == "events" or any(0 < (moved["days"] > day).sum() < 5 for day in third)):
        assert any("there is no incidence in '0'" in note for note in result.notes)
        del columns["incidence of died"]
    for column, values in columns.items():
        shown = result.table[result.table["group"] == "0"].dropna(subset=column)
        assert shown["time"].max() >= 40
        assert np.abs(shown[column] - values[shown["time"].astype(int)]).max() < 0.02


def beside_a_small_group(sizes, seed):
    """Early events have the cause "died", and late ones "moved"."""
    random, rows = np.random.default_rng(seed), sum(sizes)
    life, seen = 250 * random.weibull(1.2, rows), random.uniform(1, 1200, rows)
    code = (life < seen) * np.where(random.random(rows) < np.exp(-life / 200), 2, 3)
    table = pd.DataFrame({"treated": np.repeat(range(len(sizes)), sizes), "died": 1 * (code > 0),
                          "code": code, "days": np.ceil(np.minimum(life, seen)),
                          "status": np.take(BY_CAUSE["categories"]["status"], code)})
    sites = dict(list(table.groupby(random.choice(list("abcd"), rows, p=[0.45, 0.3, 0.15, 0.1]))))
    return table, sites, studies.CURVES | {"group": "treated", "categories": {"treated": [0, 1, 2]}}


@pytest.mark.parametrize("seed", range(size(1, full=4)))
def test_the_incidence_of_an_early_cause_needs_no_counts_of_its_own(seed):
    rows, sites, asked = beside_a_small_group([2500, 1000, 60], seed)

    result = fitted(sites, asked | {"event": "status", "categories": {
        "treated": [0, 1, 2], "status": ["censored", "died", "moved"]}})

    shown = result.table[result.table["group"] == "0"].dropna(subset="incidence of died")
    cells = np.zeros((4, 1201))
    np.add.at(cells, tuple(rows.query("treated == 0")[["code", "days"]].astype(int).to_numpy().T), 1)
    hazards = cells[2:, :731] / np.cumsum(cells.sum(axis=0)[::-1])[::-1][:731]
    exact = np.cumsum(np.append(1, np.cumprod(1 - hazards.sum(axis=0))[:-1]) * hazards[0])
    assert shown["time"].max() > 500
    assert np.abs(shown["incidence of died"] - exact[shown["time"].astype(int)]).max() < 0.02


@pytest.mark.full
def test_groups_with_few_counts_rarely_exceed_their_standard_error():
    excess = []
    for seed in range(30):
        rows, sites, asked = beside_a_small_group([300, 150, 25], seed)
        result = fitted(sites, asked)
        excess += [studies.compared(result, str(group), rows[rows["treated"] == group])["excess"].max()
                   for group in (0, 1)]
    assert np.mean(np.array(excess) > 1) < 0.1 and max(excess) < 2
