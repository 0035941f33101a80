# SPDX-License-Identifier: Apache-2.0
"""The shared Cox baseline merges times. These tests compare it with lifelines on the exact times."""

import itertools
import warnings

import numpy as np
import pytest
from analysis_sites import fitted, pd
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.analyses import cox, kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import WIDE_BITS, FitError, as_floats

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
        if "too coarse for a shared baseline" not in str(problem):
            raise
        return None


def refused_shift(rows, *arguments, **more):
    """Returns the true and the estimated shift of a fit that only version 4 gave, with a warning."""
    with pytest.raises(AnabranchError, match="too coarse for a shared baseline.* use baseline: stratified"):
        shared(rows, *arguments, **more)
    older = shared(rows, *arguments, **more, version=4)
    assert any("standard errors" in note for note in older.notes)
    return distance(older, rows), max(older._fit["shifts"])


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


def test_two_patients_who_are_lost_early_do_not_change_the_hazard_ratio():
    random, arm = np.random.default_rng(1), np.arange(300) % 2
    death, last_seen = np.ceil(random.exponential(120 * 2.0**arm)), np.full(300, 730.0)
    last_seen[:2] = random.integers(1, 120, 2)
    death[:2] = np.maximum(death[:2], last_seen[:2] + 1)
    rows = pd.DataFrame({"arm": arm, "days": np.minimum(death, last_seen), "died": (death <= last_seen) * 1})
    found = shared(rows, terms=["arm"])
    assert np.exp(found.params["arm"]) == pytest.approx(0.43, abs=0.01)
    assert distance(found, rows) < 0.1 and not found.notes
    assert f"106 times up to 730, merged into {len(found.times)} with at least 5 events" in found.summary()


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["early", "at the end"])
@pytest.mark.parametrize("censored", range(7))
def test_any_number_of_censored_rows_can_be_fitted(censored, pattern):
    rows = cohort(np.random.default_rng(censored), 400, censored / 400, pattern=pattern)
    found = shared(rows)
    assert distance(found, rows) < 0.5 and not found.notes
    assert (found.nobs, dict(found._document["facts"])["events"]) == (400, 400 - censored)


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
                      "strength": strength,
                      "is_fine": max(every, resolution) <= 7 and rows["died"].sum() >= 100})
    return pd.DataFrame(cases)


@pytest.mark.slow
def test_the_fit_is_close_to_that_on_the_exact_times_or_absent():
    given = random_cases(20).query("not is_refused")
    assert len(given) >= 10 and given["distance"].max() < 0.5


@pytest.mark.full
def test_at_most_one_case_in_twenty_with_weekly_times_is_refused():
    cases = random_cases(1000)
    given, fine = cases.query("not is_refused"), cases.query("is_fine")
    print(f"{len(given)} results are at most {given['distance'].max():.2f} standard errors off. With fine "
          "times:", fine.groupby(fine["strength"] > 1).agg(
              {"distance": ["size", "median", "max"], "is_refused": "sum"}), sep="\n")
    assert given["distance"].max() < 0.5
    # With the strongest effects, many fits come close enough to the limit to be refused too.
    assert len(fine) >= 300 and fine["is_refused"].mean() <= 1 / 10
    assert fine.query("strength <= 1")["is_refused"].mean() <= 1 / 20


@pytest.mark.slow
def test_sites_that_are_too_small_to_rank_their_events_still_see_the_rounding():
    rows = cohort(np.random.default_rng(7), 200, 0, strength=2.5)
    true, estimated = refused_shift(rows, 42, sites=50)
    assert true > 0.5 and estimated > true / 2


def test_a_time_with_a_large_share_of_the_events_is_an_error_unless_it_was_recorded_so():
    rows = cohort(np.random.default_rng(2), 600, 0, strength=0)
    with pytest.raises(AnabranchError, match=r"the time \d+ has \d+% of the events.* baseline: stratified"):
        shared(rows, 365)
    yearly = rows.assign(days=365 * np.ceil(rows["days"].clip(upper=730) / 365))
    assert distance(found := shared(yearly, 365), yearly) < 1e-3 and not found.notes


def test_the_estimated_shift_is_near_the_true_one():
    rows = cohort(np.random.default_rng(3), 5000, 0.3, strength=3, pattern="by arm")
    true, estimated = refused_shift(rows, 30)
    assert true > 0.5 and estimated == pytest.approx(true, rel=0.3)


@pytest.mark.parametrize("least", [5, 40])
def test_the_likelihood_and_the_errors_are_near_those_on_the_exact_times(least):
    rows = cohort(np.random.default_rng(4), 3000, 0.01)
    found, exact = shared(rows, 1, min_events=least), exact_fit(rows, TERMS)
    assert found.llf == pytest.approx(exact.log_likelihood_, abs=1)
    np.testing.assert_allclose(found.bse, exact.standard_errors_, 0.01)


def test_a_category_that_only_a_few_censored_rows_have_is_refused():
    rows = cohort(np.random.default_rng(5), 200, 0.01)
    with pytest.raises(AnabranchError, match="fewer than 5 rows of all sites are set apart by 'arm'"):
        shared(rows.assign(arm=1 - rows["died"]))


def weights_of_sums(rows, grid, monkeypatch):
    """What each row contributes to each revealed sum of a regressor, with all coefficients at 0."""
    analysis = Analysis.of({"kind": "cox", "time": "days", "event": "died", "terms": ["x"],
                            "baseline": "shared", "times": grid})
    unit, sums = np.eye(len(rows)), [rows["died"].to_numpy()]

    def standardize(design, responses):
        sums.append(np.isin(rows["x"], design._described["x"]))
        monkeypatch.setattr(design, "matrix", lambda part: np.column_stack([np.ones(len(rows)), unit]))
        design.names = rows.index.tolist()
        yield from ()

    monkeypatch.setattr(Design, "standardize", standardize)
    steps = cox.program(analysis, kinds.rows_of(rows, analysis), Limits())
    request = next(steps)
    while request.about != "risk sums by time":
        request = steps.send([part.values for part in request.parts])
    by_time = [as_floats(part.values, WIDE_BITS).reshape(-1, len(rows) + 1)[:, 1:] for part in request.parts]
    return np.vstack([*sums, *by_time])


@pytest.mark.parametrize("seed", range(size(60, full=3000)))
def test_no_combination_of_the_sums_is_of_fewer_than_five_rows(seed, monkeypatch):
    """Heavy ties leave the fewest unknowns, so most times here have no event or many."""
    random = np.random.default_rng(seed)
    times = random.integers(2, 7)
    cells = random.choice([0, 0, 5, 6, 9], (2, times)) * [[random.integers(2)], [1]]
    cells[1, random.integers(times)] = 7
    for _ in range(random.integers(1, 5)):
        cells[random.integers(2), random.integers(times)] += random.integers(1, 3)
    died, days = np.repeat(np.indices(cells.shape).reshape(2, -1), cells.ravel(), axis=1)
    rows = pd.DataFrame({"days": days, "died": died, "x": random.normal(size=len(days))})
    try:
        weights = weights_of_sums(rows, list(range(times)), monkeypatch)
    except FitError as problem:
        assert "nearly all events have one time" in str(problem) and cells[0].sum() < 5
        return

    # Rows with equal weights cannot be told apart. A set of them can if the other rows leave a sum unknown.
    classes, sizes = np.unique(weights.round(9), axis=1, return_counts=True)
    small, rank = np.flatnonzero(sizes < 5), np.linalg.matrix_rank(classes, 1e-7)
    for chosen in itertools.chain(*(itertools.combinations(small, count) for count in range(1, 5))):
        others = np.delete(classes, chosen, axis=1)
        assert sizes[list(chosen)].sum() >= 5 or np.linalg.matrix_rank(others, 1e-7) == rank, cells


def test_the_estimate_of_the_shift_leaves_out_a_row_that_would_stand_alone():
    rows = cohort(np.random.default_rng(6), 400, 0, resolution=100).query("days <= 400").copy()
    rows.iloc[0, rows.columns.get_loc("days")] = 350
    assert shared(rows, 100, sites=1, version=4)._fit["shifts"] == [0, 0, 0]


def test_a_site_with_min_cell_groups_its_times_and_sends_no_small_count():
    rows = cohort(np.random.default_rng(8), 900, 0.3)
    found = shared(rows, 1, limits=Limits(10))
    assert found._fit["grouped"] == 3 and distance(found, rows) < 0.5
    analysis = Analysis.of(found._document["analysis"])
    cells = next(cox.program(analysis, kinds.rows_of(rows[:100], analysis), Limits(10))).parts[0].values
    sites = [analysis_site(analysis, kinds.rows_of(rows, analysis), each) for each in (Limits(10), Limits())]
    assert [each.is_grouped for each in sites] == [True, False]
    assert cells[cells > 0].min() >= 10
    assert cells.reshape(2, -1).sum(axis=1).tolist() == np.bincount(rows[:100]["died"]).tolist()


def test_the_result_says_that_grouping_can_shift_it_further_than_estimated():
    rows = cohort(np.random.default_rng(8), 900, 0.3)
    note, = (each for each in shared(rows, 1, limits=Limits(10)).notes if "grouped adjacent" in each)
    assert "more than twice the estimate" in note and "baseline: stratified" in note


@pytest.mark.parametrize("seed", range(3))
def test_a_site_that_groups_its_times_still_sees_the_rounding(seed):
    rows = cohort(np.random.default_rng(seed), 2000, 0.3, strength=2.5, pattern="by arm")
    true, estimated = refused_shift(rows, 30, limits=Limits(5))
    assert true > 0.5 and estimated == pytest.approx(true, rel=0.3)


def test_grouped_times_leave_the_fit_close_to_that_on_the_exact_times_or_absent():
    random, silent = np.random.default_rng(95), []
    for _ in range(count := size(8, full=150)):
        rows = cohort(random, random.integers(900, 3000), random.choice([0.3, 0.6]), 1,
                      random.choice([0, 1, 2.5]), random.choice(["random", "at the end", "early", "by arm"]))
        every = max(random.choice([1, 7, 30]), np.ceil(rows["days"].max() / 19_000))
        try:
            found = shared_or_none(rows, every, limits=Limits(random.choice([5, 10, 20])))
        except AnabranchError as problem:  # the smallest site has too few events
            assert "sets fewer than" in str(problem)
            continue
        if found:
            silent.append(distance(found, rows))
    print(f"{len(silent)} of {count} cases have a result, and are at most {max(silent):.2f} errors off")
    assert max(silent) < 0.5
