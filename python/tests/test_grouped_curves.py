# SPDX-License-Identifier: Apache-2.0
"""Survival curves under a site's limits: what leaves it, and how far the result is from the exact curves."""

import contextlib
import re

import numpy as np
import pytest
from analysis_sites import defined, fitted, pd, sums_of
from tiers import size

from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import grouped_times, kinds
from anabranch._questions.analyses.reports import report
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.small_cells import is_small

CURVES = {"kind": "kaplan-meier", "time": "days", "event": "died", "times": {"every": 1, "until": 400}}
BY_ARM = CURVES | {"group": "arm", "categories": {"arm": ["a", "b"]}}
COARSE = BY_ARM | {"times": {"every": 10, "until": 600}}
PLAIN = Limits(is_masked=False)


def trial(random, rows, lifetime=200, follow_up=600, share=0.5, effect=2):
    arm = np.where(random.random(rows) < share, "a", "b")
    ends = random.exponential(lifetime * np.where(arm == "b", effect, 1))
    leaves = random.uniform(0, follow_up, rows)
    return pd.DataFrame({"arm": arm, "days": np.ceil(np.minimum(ends, leaves)), "died": (ends < leaves) * 1})


def trials(seed, sizes=(40, 90, 150, 400), **options):
    random = np.random.default_rng(seed)
    return {f"site-{number}": trial(random, rows, **options) for number, rows in enumerate(sizes)}


def recorded_in_steps(sites, step=10):
    """The same counts as rounding gives, but no grid is too coarse for times that were recorded so."""
    return {name: rows.assign(days=step * np.ceil(rows["days"] / step)) for name, rows in sites.items()}


def curve_of(result, arm):
    return result.table[result.table["group"] == arm].set_index("time")


def exact_curve(rows):
    fitter = pytest.importorskip("lifelines").KaplanMeierFitter()
    return fitter.fit(rows["days"], rows["died"]).survival_function_.iloc[:, 0]


def first_step(table, given, limits):
    analysis = defined(given)
    return kinds.start(analysis, kinds.rows_of(table, analysis), limits)


@pytest.mark.parametrize("least", [2, 5, 10])
def test_a_site_with_min_cell_groups_its_times_instead_of_refusing(least):
    found = fitted(trials(1), BY_ARM, Limits(least))
    cells = found.table[["events", "censored", "at_risk"]].to_numpy()
    assert cells[cells > 0].min() == least and found.nobs == 680


@pytest.mark.parametrize("limits", [Limits(), PLAIN])
def test_curves_by_age_are_refused_before_any_count_by_time(limits, monkeypatch):
    random = np.random.default_rng(2)
    sites = {name: table.assign(age=random.integers(30, 90, len(table))) for name, table in trials(2).items()}
    sent, take = [], kinds.Replay.take
    monkeypatch.setattr(kinds.Replay, "take", lambda self, runs: (
        sent.append(self.request.about), take(self, runs)))

    with pytest.raises(RefusalError, match="a group of 'age' has fewer than 20 .*merge groups"):
        fitted(sites, CURVES | {"group": "age", "categories": {"age": range(30, 90)}}, limits)
    assert sent == ["the rows of each group"] * limits.is_masked


def awkward_study(seed):
    """Unequal sites with their own limits. Events can be rare or nearly certain, and times tied or exact."""
    random = np.random.default_rng(seed)
    lifetime, follow_up = 10 ** random.uniform(1.3, 4), 10 ** random.uniform(2, 4)
    sizes = [60, *(10 ** random.uniform(1.3, 2.8, random.integers(0, 5))).astype(int)]
    share, step = random.choice([0.04, 0.2, 0.5]), random.choice([1, 1, 7, 50, 200])
    sites = {f"site-{number}": trial(random, rows, lifetime * random.uniform(0.5, 2), follow_up, share)
             for number, rows in enumerate(sizes)}
    for table in sites.values():
        table["days"] = [table["days"] * random.uniform(0.99, 1, len(table)), table["days"],
                         np.ceil(table["days"] / step) * step][seed % 3]
    limits = {name: Limits(int(random.choice([1, 2, 3, 5, 5, 5, 10]))) for name in sites}
    return sites, BY_ARM | {"times": {"every": step, "until": 400}}, limits | {"site-0": Limits(5)}


def test_the_exact_curves_and_medians_are_within_the_stated_bounds():
    reached = []
    for seed in range(size(30, full=1500)):
        sites, given, limits = awkward_study(seed)
        # Version 4 has the same bounds, and also gives them for grids that are now refused as too coarse.
        found, rows = fitted(sites, given | {"version": 4}, limits), pd.concat(sites.values())
        grid = np.array(found.analysis["times"])
        for arm, bound in found.error_bounds.items():
            own = rows[rows["arm"] == arm]
            exact = exact_curve(own)
            curve, on_grid = (each.reindex(grid, method="ffill") for each in (curve_of(found, arm), exact))
            assert (curve["exact_min"] - 1e-12 <= on_grid).all(), seed
            assert (on_grid <= curve["exact_max"] + 1e-12).all(), seed
            error = (curve["survival"] - on_grid).abs().max()
            assert error <= bound + 1e-9, seed
            reached.append(error / max(bound, 1e-3))
            median = min(exact.index[(exact <= 0.5 + 1e-12) & (exact.index <= grid[-1])], default=np.inf)
            first, last = (np.inf if each is None else each for each in found.median_bounds[arm])
            assert first <= median <= last, seed
    assert len(reached) > size(40, full=2000) and max(reached) > 0.5


def test_the_bound_of_a_large_study_is_narrower_than_its_interval():
    found = fitted(trials(4, (300, 700, 1200, 2000), follow_up=900), BY_ARM, Limits(5))
    late = found.table[found.table["time"] > 60]
    assert (late["exact_max"] - late["exact_min"] < late["high"] - late["low"]).all()
    assert max(found.error_bounds.values()) < 0.03
    assert len(found.notes) == 1 and f"by up to {max(found.error_bounds.values()):.3f}" in found.notes[0]


@pytest.mark.parametrize("lifetime", [150, 800, 3000])
def test_the_curves_of_small_sites_are_nearly_unbiased(lifetime):
    errors = []
    for seed in range(size(25, full=400)):
        sites = recorded_in_steps(trials(seed, (20, 40, 60, 80), lifetime=lifetime))
        found, exact = (curve_of(fitted(sites, COARSE, Limits(least)), "a")["survival"] for least in (5, 1))
        errors.append(found.asof([100, 200, 300]) - exact.asof([100, 200, 300]))
    # A curve of these 100 patients has a standard error of up to 0.06.
    assert np.abs(np.nanmean(errors, axis=0)).max() < 0.03


@pytest.mark.full
@pytest.mark.parametrize("scale, lifetime", [(1, 60), (1, 200), (2, 60), (2, 200), (3, 400), (5, 10_000)])
def test_the_log_rank_test_keeps_its_level_or_warns(scale, lifetime):
    wrong = []
    for seed in range(500):
        sites = trials(seed, [scale * each for each in (20, 40, 60, 80)], lifetime=lifetime, effect=1)
        found = fitted(recorded_in_steps(sites), COARSE, Limits(5))
        is_warned = "overstate the evidence" in "".join(found.notes)
        wrong.append(not is_warned and found.logrank["pvalue"] < 0.05)
    assert np.mean(wrong) < 0.08


def test_counts_that_are_all_large_stay_exact():
    sites, given = trials(5, (3000, 4000), follow_up=2000), BY_ARM | {"times": [100, 200, 300]}
    sites = recorded_in_steps(sites, 100)
    found, exact = (fitted(sites, given, Limits(least)) for least in (5, 1))
    assert found.table.equals(exact.table) and found.notes == exact.notes and not found.error_bounds


def test_sites_with_different_small_counts_send_the_same_numbers():
    """Nothing that leaves, such as the margins of the error, tells these tables apart."""
    def table(days, died, others):
        return pd.DataFrame({"days": [*days, *[500] * 12, *[9] * others], "arm": ["a"] * 17 + ["b"] * others,
                             "died": [*died, *[0] * (12 + others)]})

    tables = [table([10, 19, 20, 21, 90], [1] * 5, 0), table([20] * 5, [1] * 5, 4),
              table([1, 18, 20, 22, 22], [1] * 5, 1), table([19, 20, 21, 30, 40], [1, 1, 1, 0, 0], 2)]
    first, *others = ([[run.tolist() for run in each] for each in sums_of({"a": own}, BY_ARM, Limits(5))[1]]
                      for own in tables)
    assert all(each == first for each in others)


@pytest.mark.parametrize("events, sent", [(1, 0), (2, 0), (3, 5), (4, 5), (26, 25), (28, 30)])
def test_few_events_or_few_other_rows_are_rounded_and_noted(events, sent):
    table = pd.DataFrame({"days": np.arange(30) + 1, "died": (np.arange(30) < events) * 1})
    found = fitted({"a": table}, CURVES, Limits(5))
    assert found.table["events"].sum() == sent and found.nobs == 30
    fewest, most = map(int, re.search(r"exact events \(all\) +from (\d+) to (\d+)", found.summary()).groups())
    assert fewest <= events <= most <= fewest + 2
    assert found.median_intervals["all"][0] not in (0, 1)


def test_a_site_leaves_out_its_small_groups_and_refuses_if_none_remains():
    sites = trials(6)
    few = sites["site-0"].groupby("arm").head(4)
    sites["site-0"] = pd.concat([few[few["arm"] == "a"], sites["site-0"].query("arm == 'b'")])
    found = fitted(sites, BY_ARM, Limits(5))
    assert found.nobs == sum(map(len, sites.values())) - 4 and "up to 4 rows may be missing" in found.notes[1]
    with pytest.raises(RefusalError, match="every group of 'arm' has fewer than 5 .*leave this site out"):
        first_step(few, BY_ARM, Limits(5))


@pytest.mark.parametrize("own, limits, refusal", [
    ((7, 7, 6), Limits(), None), ((7, 7, 5), Limits(), "fewer than 20 complete rows at all sites"),
    ((20, 20, 0), PLAIN, None), ((20, 20, 19), PLAIN, "fewer than 20 complete rows at this site.*masked"),
    ((10, 10, 9), Limits(min_pooled=30), "fewer than 30"), ((10, 10, 10), Limits(min_pooled=30), None),
    ((7, 7, 5), Limits(min_pooled=2), "fewer than 20"), ((1, 0, 0), Limits(1, False), None),
    ((5, 0, 0), Limits(5, False), None)])
def test_whose_rows_a_group_needs(own, limits, refusal):
    sites = {name: table.assign(arm=np.where(table.index < rows, "a", "b"))
             for (name, table), rows in zip(trials(7, (50, 60, 70)).items(), own, strict=True)}
    with pytest.raises(RefusalError, match=refusal) if refusal else contextlib.nullcontext():
        assert curve_of(fitted(sites, BY_ARM, limits), "a")["at_risk"].iloc[0] == sum(own)


def test_no_small_count_leaves_and_the_margins_hold_for_any_counts():
    random = np.random.default_rng(3)
    for _ in range(size(1500, full=50_000)):
        least = int(random.integers(2, 12))
        cells = random.poisson(10 ** random.uniform(-1.5, 1.2, (2, 2, 1)), (2, 2, random.integers(1, 12)))
        sent = grouped_times.grouped(cells, least)
        below, above, absent = grouped_times.margins(sent, least)

        assert not is_small(sent, least).any() and sent.min() >= 0
        missing = (cells - sent).sum(axis=(0, 2))
        assert (missing <= absent).all() and (missing >= 0).all()
        moved = np.cumsum(cells - sent, axis=2)[:, missing == 0]
        assert (-below[:, missing == 0] <= moved).all() and (moved <= above[:, missing == 0]).all()


def test_the_note_on_a_shared_baseline_names_the_sites_that_grouped():
    given = BY_ARM | {"kind": "cox", "baseline": "shared", "terms": ["arm"]}
    del given["group"]
    outcome, _ = sums_of(sites := trials(9, (200, 300)), given, {"site-0": Limits(5), "site-1": Limits()})
    notes = report(defined(given), outcome | {"grouped": ["site-0"]}, list(sites))["notes"]
    assert notes[0].startswith("site-0 grouped adjacent times")


def test_a_curve_repeats_no_row_and_warns_if_its_events_may_be_rounded_to_none():
    found = fitted(trials(3, (20, 40, 60, 80), lifetime=3000), BY_ARM, Limits(5))
    flat = curve_of(found, "a")
    assert not flat["events"].any() and any("'a' has no events in the result, but can have up to 8" in note
                                            for note in found.notes)
    between = flat[:-1].query("censored == 0").drop(columns="group")
    assert len(between) > 1 and not between.duplicated().any() and flat.index[-1] == 400
    assert not any("'b' has no events" in note for note in found.notes)
