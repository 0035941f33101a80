# SPDX-License-Identifier: Apache-2.0
"""A survival curve on a grid is close to that of the exact times, or there is no result."""

import numpy as np
import pytest
from analysis_sites import fitted, pd
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

lifelines = pytest.importorskip("lifelines")
CURVE = {"kind": "kaplan-meier", "time": "days", "event": "died"}
BY_ARM = {"group": "arm", "categories": {"arm": [0, 1]}}


def followed(life, seen, **more):
    return pd.DataFrame({"days": np.minimum(life, seen), "died": (life <= seen) * 1, **more})


def sites_of(rows):
    return {name: rows[index::3] for index, name in enumerate("abc")}


def curve_of(rows, every, until, limits=NO_LIMITS, **more):
    return fitted(sites_of(rows), CURVE | {"times": {"every": every, "until": until}, **more}, limits)


def errors(found, rows):
    """Returns how far the curve is above the exact one, and the exact one's standard errors."""
    curve, exact = found.table.set_index("time"), lifelines.KaplanMeierFitter().fit(rows.days, rows.died)
    at_risk, events = exact.event_table["at_risk"], exact.event_table["observed"]
    greenwood = (events / (at_risk * (at_risk - events)).clip(lower=1)).cumsum().asof(curve.index)
    return curve["survival"] - exact.predict(curve.index), curve["survival"] * np.sqrt(greenwood)


def one_year(count=6000):
    return followed(np.ceil(np.random.default_rng(1).exponential(700, count)), 365)


@pytest.mark.parametrize(("every", "until"), [(7, 371), (14, 500), (45, 405), (100, 1000)])
def test_a_grid_that_ends_after_the_follow_up_gives_the_exact_curve_without_a_warning(every, until):
    found = curve_of(rows := one_year(), every, until)
    assert not found.notes and found.table["time"].max() > 365
    assert errors(found, rows)[0].abs().max() < 1e-12


@pytest.mark.parametrize("limits", [Limits(), Limits(5)])
@pytest.mark.parametrize(("every", "until"), [(14, 500), (100, 1000)])
def test_that_also_holds_for_counts_in_intervals(every, until, limits):
    found = curve_of(rows := one_year(), every, until, limits)
    assert not found.notes and errors(found, rows)[0].abs().max() < 0.002


@pytest.mark.parametrize("seen", [np.arange(6000) % 1000 + 400, np.where(np.arange(6000) % 3, 420, 1300)],
                         ids=["staggered", "by site"])
@pytest.mark.parametrize("limits", [NO_LIMITS, Limits()])
def test_a_wide_last_step_is_no_result_if_rows_leave_before_its_events(seen, limits):
    rows = followed(np.ceil(np.random.default_rng(2).exponential(3000, 6000)), seen)
    with pytest.raises(AnabranchError, match="too coarse.* choose finer times"):
        fitted(sites_of(rows), CURVE | {"times": [200, 400, 2000]}, limits)


@pytest.mark.parametrize("seed", range(size(5, full=60)))
@pytest.mark.parametrize("every", [1, 7, 28, 91, 182, 364])
def test_a_curve_is_within_a_standard_error_of_the_exact_one_or_absent(every, seed):
    random = np.random.default_rng(seed)
    count = int(10 ** random.uniform(2, 4))
    rows = followed(random.uniform(300, 2000) * random.weibull(1.3, count), random.uniform(0, 900, count))
    try:
        found = curve_of(rows, every, 728)
    except AnabranchError as problem:
        assert "choose finer times" in str(problem) and every > 7
        return
    error, spread = errors(found, rows)
    assert every < 364 and not found.notes and f"up to {every} later" in found.summary()
    assert error.min() > -1e-12 and (error <= np.maximum(0.01, spread)).all()


@pytest.mark.parametrize("limits", [NO_LIMITS, Limits()])
def test_a_median_that_the_grid_delays_is_no_result(limits):
    rows = followed(np.ceil(np.random.default_rng(27).exponential(180, 900)), np.inf)
    assert 0 <= curve_of(rows, 7, 728, limits).medians["all"] - rows.days.median() < 7
    with pytest.raises(AnabranchError, match="delayed a median by up to 30"):
        curve_of(rows, 30, 728, limits)


def test_times_that_were_recorded_on_the_grid_are_never_too_coarse():
    random = np.random.default_rng(3)
    rows = followed(*182 * np.ceil(random.exponential(2, (2, 2000))), arm=random.integers(0, 2, 2000))
    found = curve_of(rows, 182, 728, **BY_ARM)
    assert found.logrank and not found.notes and "later" not in found.summary()


def test_the_log_rank_test_between_sites_is_absent_if_one_step_has_many_of_the_events():
    random, arm = np.random.default_rng(4), np.arange(3000) % 2
    rows = followed(np.ceil(random.exponential(3000 * (1 + arm))), 800, arm=arm)
    found = curve_of(rows, 365, 730, group="@site")
    assert found.logrank is None and "no log-rank test" in found.notes[0] and "chi2" not in found.summary()
    assert len(found.table) == 6


def test_rounding_does_not_favor_the_group_that_loses_more_rows():
    """The arms have the same hazard."""
    random, arm = np.random.default_rng(5), np.arange(200_000) % 2
    seen = np.where(arm, random.exponential(200, len(arm)), 800)
    rows = followed(random.exponential(8000, len(arm)), seen, arm=arm)
    assert curve_of(rows, 30, 360, **BY_ARM).logrank == curve_of(rows, 1, 360, **BY_ARM).logrank
