# SPDX-License-Identifier: Apache-2.0
"""The shared Cox baseline merges times. These tests compare it with lifelines on the exact times."""

import re
import warnings

import numpy as np
import pytest
from analysis_sites import fitted, pd, pooled
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.analyses import cox
from anabranch._questions.analyses.shared_times import shared_times
from anabranch._questions.disclosure.limits import Limits

lifelines = pytest.importorskip("lifelines")
TERMS = ["arm", "age", "marker"]


def shared(rows, every=7, sites=3, terms=TERMS, limits=None, **more):
    rows = rows.sample(frac=1, random_state=0)
    cuts = (len(rows) * np.linspace(0, 1, sites + 1) ** 2).astype(int)
    return fitted({f"site-{index}": rows[cuts[index]:cuts[index + 1]] for index in range(sites)}, {
        "kind": "cox", "time": "days", "event": "died", "terms": terms, "baseline": "shared",
        "times": {"every": every, "until": max(every, rows["days"].max())}, **more}, limits)


def shared_or_none(*arguments, **more):
    try:
        return shared(*arguments, **more)
    except AnabranchError as problem:
        if not re.search("too coarse for a shared baseline|are set apart by", str(problem)):
            raise
        return None


def refused_shift(rows, monkeypatch, *arguments, **more):
    """Returns the true and the estimated shift of a fit that is refused."""
    with pytest.raises(AnabranchError, match="too coarse for a shared baseline.* use baseline: stratified"):
        shared(rows, *arguments, **more)
    monkeypatch.setattr(cox, "coarseness", lambda fit, limit: [])
    found = shared(rows, *arguments, **more)
    return distance(found, rows), max(found._fit["shifts"])


def exact_fit(rows, terms):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return lifelines.CoxPHFitter().fit(rows[[*terms, "days", "died"]], "days", "died",
                                           fit_options={"step_size": 0.5, "precision": 1e-9})


def distance(found, rows):
    """From the fit on the exact times, in its standard errors."""
    exact = exact_fit(rows, found.params.index)
    return ((found.params - exact.params_) / exact.standard_errors_).abs().max()


def cohort(random, rows, censored, resolution=1, strength=1, pattern="random"):
    """censored: the share of such rows. resolution: of the recorded times, in days"""
    table = pd.DataFrame({"arm": (random.random(rows) < random.uniform(0.2, 0.5)) * 1,
                          "age": random.normal(60, 12, rows).round(),
                          "marker": random.lognormal(0, 0.6, rows)})
    risk = strength * (0.7 * table["arm"] + 0.03 * (table["age"] - 60) - 0.3 * np.log(table["marker"]))
    shape = random.choice([0.8, 1, 2])
    days = random.uniform(150, 600) * (random.exponential(size=rows) / np.exp(risk)) ** (1 / shape)
    last_seen = {"random": random.exponential(size=rows), "at the end": np.ones(rows),
                 "early": random.exponential(size=rows) * days / random.exponential(size=rows) ** 3,
                 "by arm": random.uniform(0, 1, rows) * (1 + 2 * table["arm"])}[pattern]
    ratio, count = (days / last_seen).to_numpy(), round(censored * rows)
    limit = np.append(np.sort(ratio), np.inf)[rows - count]
    died = ratio < limit
    observed = np.where(died, days, days * (random.random(rows) if pattern == "early" else limit / ratio))
    return table.assign(days=np.ceil(observed / resolution) * resolution, died=died * 1)


def test_a_few_patients_who_are_lost_early_do_not_change_the_hazard_ratio():
    random, arm = np.random.default_rng(1), np.arange(2000) % 2
    death, last_seen = np.ceil(random.exponential(120 * 2.0**arm)), np.full(2000, 730.0)
    last_seen[:2] = random.integers(1, 120, 2)
    death[:2] = np.maximum(death[:2], last_seen[:2] + 1)
    rows = pd.DataFrame({"arm": arm, "days": np.minimum(death, last_seen), "died": (death <= last_seen) * 1})
    found = shared(rows, terms=["arm"])
    assert distance(found, rows) < max(found._fit["shifts"]) < 0.5 and not found.notes
    assert f"106 times up to 730, merged into {len(found.times)} with at least 5 events" in found.summary()


@pytest.mark.parametrize("censored", [1, 4])
def test_a_few_censored_rows_are_refused_because_the_rows_less_the_events_would_count_them(censored):
    with pytest.raises(AnabranchError, match="fewer than 5 rows of all sites are set apart by 'died'"):
        shared(cohort(np.random.default_rng(censored), 400, censored / 400))


def random_cases(count):
    """is_fine: whether the times and the grid are weekly or finer, and there are 100 events"""
    random, cases = np.random.default_rng(93), []
    for _ in range(count):
        rows = cohort(random, round(100 * 50 ** random.random() ** 2),
                      random.choice([0, 0.01, 0.05, 0.3, 0.6]),
                      resolution := random.choice([0.001, 1, 1, 7, 30]),
                      strength := random.choice([0, 1, 1, 2.5]),
                      random.choice(["random", "at the end", "early", "by arm"]))
        every = max(random.choice([1, 7, 7, 7, 30, 91]), np.ceil(rows["days"].max() / 19_000))
        found = shared_or_none(rows, every, random.choice([3, 10]))
        assert found is None or not found.notes
        cases.append({"distance": distance(found, rows) if found else np.nan, "is_refused": not found,
                      "strength": strength, "rows": len(rows),
                      "is_fine": max(every, resolution) <= 7 and rows["died"].sum() >= 100})
    return pd.DataFrame(cases)


@pytest.mark.slow
def test_the_fit_is_close_to_that_on_the_exact_times_or_absent():
    given = random_cases(20).query("not is_refused")
    assert len(given) >= 3 and given["distance"].max() < 0.5


@pytest.mark.full
def test_no_result_of_a_thousand_cohorts_is_half_a_standard_error_off():
    cases = random_cases(1000)
    given, fine = cases.query("not is_refused"), cases.query("is_fine")
    print(f"{len(given)} results are at most {given['distance'].max():.2f} standard errors off. With fine "
          "times:", fine.groupby([fine["strength"] > 1, fine["rows"] > 1000]).agg(
              {"distance": ["size", "median", "max"], "is_refused": "sum"}), sep="\n")
    assert given["distance"].max() < 0.5
    assert fine.query("strength <= 1 and rows > 1000")["is_refused"].mean() < 1 / 2


@pytest.mark.slow
def test_sites_that_are_too_small_to_rank_their_events_still_see_the_rounding(monkeypatch):
    rows = cohort(np.random.default_rng(7), 200, 0, strength=2.5)
    true, estimated = refused_shift(rows, monkeypatch, 42, sites=50)
    assert estimated > true > 0.5


def test_the_unknown_order_of_different_sites_events_is_a_reason_to_refuse(monkeypatch):
    """No site has enough events in a merged time to see this shift itself."""
    rows = cohort(np.random.default_rng(4), 110, 0)
    true, _ = refused_shift(rows, monkeypatch, 1, sites=10)
    monkeypatch.setattr(cox, "DEVIATIONS", 0)
    monkeypatch.setattr(cox, "MARGIN", 1)
    assert true > 0.5 > max(shared(rows, 1, sites=10)._fit["shifts"])


def test_a_time_with_a_large_share_of_the_events_is_an_error_unless_it_was_recorded_so():
    rows = cohort(np.random.default_rng(2), 600, 0, strength=0)
    with pytest.raises(AnabranchError, match=r"the time \d+ has \d+% of the events.* baseline: stratified"):
        shared(rows, 365)
    yearly = rows.assign(days=365 * np.ceil(rows["days"].clip(upper=730) / 365))
    assert distance(found := shared(yearly, 365), yearly) < 1e-3 and not found.notes


@pytest.mark.parametrize("limits", [Limits(), Limits(5)])
def test_the_estimated_shift_is_near_the_true_one(limits, monkeypatch):
    rows = cohort(np.random.default_rng(3), 5000, 0.3, strength=3, pattern="by arm")
    true, estimated = refused_shift(rows, monkeypatch, 30, limits=limits)
    assert true > 0.5 and estimated / cox.MARGIN == pytest.approx(true, rel=0.3)


@pytest.mark.parametrize("least", [5, 20])
def test_the_errors_are_near_those_on_the_exact_times(least):
    rows = cohort(np.random.default_rng(4), 3000, 0.3, pattern="at the end")
    found, exact = shared(rows, 1, min_events=least), exact_fit(rows, TERMS)
    assert min(found._fit["events_by_time"]) >= least and sum(found._fit["events_by_time"]) == 2100
    assert found.llf == pytest.approx(exact.log_likelihood_, abs=2)
    np.testing.assert_allclose(found.bse, exact.standard_errors_, 0.01)


@pytest.mark.parametrize("seed", range(size(12, full=300)))
def test_every_sum_by_time_is_of_five_rows_from_three_sites(seed):
    random, veto = np.random.default_rng(seed), [None, None, 5][seed % 3]
    times = random.integers(2, 60)
    sites = [np.stack([np.minimum(random.geometric(4 / (4 + times), rows), times) - 1,
                       np.arange(rows) % random.integers(2, 4) > 0]) for rows in (20, 30, 80, 200)]
    slots = {}

    def merge(limits, own):
        own = own[:, :0] if limits.seat.name is None else own
        found = yield from shared_times(own[0], own[1] * 1.0, times, 5, limits)
        slots[limits.seat.name] = found.slots
        return found.events, found.at_risk

    events, at_risk = pooled(merge, sites, Limits(veto))
    cells = np.array([np.bincount(2 * slots[f"site {index:03}"] + own[1], minlength=2 * len(events))
                      for index, own in enumerate(sites)])
    assert cells.sum(axis=0)[1::2].tolist() == events.tolist() and at_risk[0] == 330
    used = cells[:, cells.any(axis=0)]
    assert used.sum(axis=0).min() >= 5 and (used > 0).sum(axis=0).min() >= 3
    assert used[used > 0].min() >= (veto or 1)


def test_the_estimate_of_the_shift_is_not_summed_if_it_would_show_a_row():
    rows = cohort(np.random.default_rng(6), 900, 0, resolution=100).query("days <= 400").copy()
    rows.iloc[0, rows.columns.get_loc("days")] = 350
    assert shared(rows, 100)._fit["shifts"] == [0, 0, 0]
    rows["days"] -= 1  # now all rows are rounded, and only one differs from the others of its time
    with pytest.raises(AnabranchError, match="an estimate of their effect would rest on fewer than 5 rows"):
        shared(rows, 100)


def test_a_site_with_min_cell_changes_no_count():
    rows = cohort(np.random.default_rng(8), 4000, 0.3, pattern="at the end")
    found = shared(rows, 1, limits=Limits(10))
    assert distance(found, rows) < 0.5 and not found.notes
    expected = np.bincount(np.searchsorted(found.times[:-1], rows.query("died == 1")["days"]))
    assert found._fit["events_by_time"] == expected.tolist()
