# SPDX-License-Identifier: Apache-2.0
"""The shared Cox baseline merges times. These tests compare it with lifelines on the exact times."""

import itertools
import re
import warnings

import numpy as np
import pytest
from analysis_sites import fitted, pd, pooled
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.analyses import cox
from anabranch._questions.analyses.merged_likelihood import MergedLikelihood
from anabranch._questions.analyses.shared_times import merged_times
from anabranch._questions.disclosure.close_cuts import up_to
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.disclosure.time_intervals import Timed
from anabranch._questions.totals import program
from anabranch._questions.totals.small_cells import is_small

lifelines = pytest.importorskip("lifelines")
TERMS = ["arm", "age", "marker"]


def divided(rows, sites):
    rows = rows.sample(frac=1, random_state=0)
    cuts = (len(rows) * np.linspace(0, 1, sites + 1) ** 2).astype(int)
    return {f"site-{index}": rows[cuts[index]:cuts[index + 1]] for index in range(sites)}


def censored_rows_pass(rows, sites=3):
    own = [(each["died"] == 0).sum() for each in divided(rows, sites).values()]
    return not sum(own) or sum(own) >= 5 and np.count_nonzero(own) >= 3


def shared(rows, every=7, sites=3, terms=TERMS, limits=None, **more):
    return fitted(divided(rows, sites), {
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


def test_two_patients_who_are_lost_early_do_not_change_the_hazard_ratio():
    random, arm = np.random.default_rng(1), np.arange(300) % 2
    death, last_seen = np.ceil(random.exponential(120 * 2.0**arm)), np.full(300, 730.0)
    last_seen[:2] = random.integers(1, 120, 2)
    death[:2] = np.maximum(death[:2], last_seen[:2] + 1)
    rows = pd.DataFrame({"arm": arm, "days": np.minimum(death, last_seen), "died": (death <= last_seen) * 1})
    found = shared(rows, sites=6, terms=["arm"])  # so that three of them have censored rows
    assert np.exp(found.params["arm"]) == pytest.approx(0.43, abs=0.01)
    assert distance(found, rows) < 0.1 and not found.notes
    assert f"106 times up to 730, merged into {len(found.times)} with at least 5 events" in found.summary()


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["early", "at the end"])
@pytest.mark.parametrize("censored", [0, 1, 4, 5, 6, 12, 20])
def test_censored_rows_must_pass_because_the_rows_less_the_events_count_them(censored, pattern):
    rows = cohort(np.random.default_rng(censored), 400, censored / 400, pattern=pattern)
    if censored_rows_pass(rows):
        found = shared(rows)
        assert distance(found, rows) < 0.5 and not found.notes
        assert found.nobs == 400 and dict(found._document["facts"])["events"] == 400 - censored
    else:
        with pytest.raises(AnabranchError, match="fewer than 5 rows of all sites are set apart by 'died'"):
            shared(rows)


def test_a_category_that_only_a_few_censored_rows_have_is_refused():
    rows = cohort(np.random.default_rng(5), 200, 0.01)
    with pytest.raises(AnabranchError, match="fewer than 5 rows of all sites are set apart by 'arm'"):
        shared(rows.assign(arm=1 - rows["died"]))


def random_cases(count, limits=None):
    """is_fine: weekly or finer times and grid, 100 events, and censored rows that pass the rule"""
    random, cases = np.random.default_rng(93), []
    for _ in range(count):
        rows = cohort(random, round(100 * 50 ** random.random() ** 2),
                      random.choice([0, 0.01, 0.05, 0.3, 0.6]),
                      resolution := random.choice([0.001, 1, 1, 7, 30]),
                      strength := random.choice([0, 1, 1, 2.5]),
                      random.choice(["random", "at the end", "early", "by arm"]))
        every = max(random.choice([1, 7, 7, 7, 30, 91]), np.ceil(rows["days"].max() / 19_000))
        found = shared_or_none(rows, every, sites := random.choice([3, 10]), limits=limits)
        passes = limits is NO_LIMITS or censored_rows_pass(rows, sites)
        assert passes or found is None
        assert found is None or not found.notes
        cases.append({"distance": distance(found, rows) if found else np.nan, "is_refused": not found,
                      "strength": strength, "passes": passes,
                      "is_fine": passes and max(every, resolution) <= 7 and rows["died"].sum() >= 100})
    return pd.DataFrame(cases)


@pytest.mark.slow
def test_the_fit_is_close_to_that_on_the_exact_times_or_absent():
    given = random_cases(30).query("passes").head(20).query("not is_refused")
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


@pytest.mark.full
def test_a_coarse_grid_does_not_move_the_fit_of_many_tiny_sites(monkeypatch):
    """Rounding these times up to the grid would move it by over half a standard error."""
    monkeypatch.setattr(cox, "LARGE_SHARE", 1)
    rows = cohort(np.random.default_rng(7), 200, 0, strength=2.5)
    assert distance(shared(rows, 42, sites=50), rows) < 0.5


def test_a_time_with_a_large_share_of_the_events_is_an_error_unless_it_was_recorded_so():
    rows = cohort(np.random.default_rng(2), 600, 0, strength=0)
    with pytest.raises(AnabranchError, match=r"the time \d+ has \d+% of the events.* baseline: stratified"):
        shared(rows, 365)
    yearly = rows.assign(days=365 * np.ceil(rows["days"].clip(upper=730) / 365))
    assert distance(found := shared(yearly, 365), yearly) < 1e-3 and not found.notes


@pytest.mark.parametrize("limits", [Limits(), Limits(5)])
def test_the_estimated_shift_is_near_the_true_one_before_the_correction(limits, monkeypatch):
    rows = cohort(np.random.default_rng(3), 5000, 0.3, strength=3, pattern="by arm")
    true, estimated = refused_shift(rows, monkeypatch, 30, limits=limits)
    drift = MergedLikelihood.drift
    monkeypatch.setattr(MergedLikelihood, "drift", lambda likelihood: 0 * (yield from drift(likelihood)))
    uncorrected = distance(shared(rows, 30, limits=limits), rows)
    assert estimated > true > 0.5 and estimated == pytest.approx(uncorrected, rel=0.3)


@pytest.mark.parametrize("least", [5, 40])
def test_the_likelihood_and_the_errors_are_near_those_on_the_exact_times(least):
    rows = cohort(np.random.default_rng(4), 3000, 0.01)
    found, exact = shared(rows, 1, min_events=least), exact_fit(rows, TERMS)
    assert found.llf == pytest.approx(exact.log_likelihood_, abs=1)
    np.testing.assert_allclose(found.bse, exact.standard_errors_, 0.01)


@pytest.mark.parametrize("seed", range(size(12, full=300)))
def test_no_combination_of_the_sums_is_of_fewer_than_five_rows(seed):
    """Heavy ties leave the fewest unknowns, so most times here have many events, and a few further rows."""
    random, veto, weights = np.random.default_rng(seed), [None, None, 3][seed % 3], []
    times = random.integers(2, 7)
    cells = random.choice([0, 0, 9, 12, 20], (2, times)) * [[seed % 2], [1]]
    cells[0, -1] += 20 * bool(veto)  # a site refuses a few censored rows of its own
    cells[1, random.integers(times)] = 30
    for _ in range(random.integers(1, 5)):
        cells[random.integers(2), random.integers(times)] += random.integers(1, 3)
    died, days = np.repeat(np.indices(cells.shape).reshape(2, -1), cells.ravel(), axis=1)
    rows = np.column_stack([days + 1.0, died])[random.permutation(len(days))]
    if (died == 0).sum() < 5 or any(own[:, 1].all() for own in np.array_split(rows, 3)):
        rows[:, 1] = 1  # such censored rows are refused before any sum

    def fit(limits, own):
        times, events = (own[:0] if limits.seat.name is None else own).T
        merged = yield from merged_times(grid := np.arange(1.0, 8), times, events, 5, limits,
                                         Timed.of(up_to(grid), times, events > 0))
        likelihood = MergedLikelihood(np.ones((len(times), 1)), grid, times, events, merged, None)
        # Besides the risk sums, everybody knows all rows, and the events of each merged time.
        ended = events[:, None] * np.eye(len(merged.ends))[np.searchsorted(grid[merged.ends], times)]
        weights.extend([*likelihood._exposure(unit), 1, *own_events]
                       for unit, own_events in zip(np.eye(len(times)), ended, strict=True))
        sites.extend([limits.seat.name] * len(times))
        assert not is_small(ended.sum(axis=0), veto or 1).any()
        return merged.events

    sites = []
    assert pooled(fit, np.array_split(rows, 3), Limits(veto)).min() >= 5
    # A set of rows can be told apart if the other rows leave a combination of the sums unknown.
    weights, sites = np.array(weights), np.array(sites)
    rank = np.linalg.matrix_rank(weights, 1e-9)
    assert all(weights[sites == each].any(axis=0).all() for each in set(sites))
    classes, sizes = np.unique(weights.round(9), axis=0, return_counts=True)
    leverage = np.square(np.linalg.svd(classes, full_matrices=False)[0][:, :rank]).sum(axis=1)
    small = [each for each in np.argsort(-leverage) if sizes[each] < 5][:14]
    for chosen in itertools.chain(*(itertools.combinations(small, count) for count in range(1, 5))):
        others = np.delete(classes, chosen, axis=0)
        assert sizes[list(chosen)].sum() >= 5 or np.linalg.matrix_rank(others, 1e-9) == rank, cells


@pytest.mark.parametrize("every", [7, 20], ids=["merged", "recorded"])
def test_no_sum_has_a_term_by_time(every, monkeypatch):
    """That of a rare indicator is often one row's risk, whose logarithms give the row's other terms."""
    random, opened = np.random.default_rng(0), []
    rows = pd.DataFrame({"arm": 1 * (random.random(1500) < 0.02), "age": random.normal(60, 10, 1500).round(1),
                         "marker": random.normal(size=1500)})
    life = random.exponential(300 / np.exp(0.4 * rows.arm + 0.03 * (rows.age - 60)))
    life, end = (np.ceil(life / 20) * 20, 200) if every == 20 else (np.ceil(life), 900)
    rows = rows.assign(days=np.minimum(life, end), died=1 * (life <= end))
    as_floats = program.as_floats
    monkeypatch.setattr(program, "as_floats", lambda *given: opened.append(as_floats(*given)) or opened[-1])
    found = shared(rows, every)

    assert any(found._fit["shifts"]) == (every == 7) and distance(found, rows) < (0.2 if every == 7 else 1e-4)
    assert max(map(len, opened)) <= max(len(found._fit["times"]) + 1, (len(TERMS) + 1) ** 2) < 2 * len(
        found._fit["times"])


def test_times_that_pass_as_they_are_recorded_need_censored_rows_that_pass_between_them():
    rows = cohort(np.random.default_rng(6), 1500, 0, strength=0)
    rows = rows.assign(days=30 * (np.arange(1500) % 10 + 1), died=1 * (np.arange(1500) % 10 < 9))
    assert shared(rows, 30)._fit["shifts"] == [0, 0, 0]
    rows.loc[rows.index[0], ["days", "died"]] = 60, 0
    assert min(shared(rows, 30)._fit["shifts"]) > 0


@pytest.mark.full
def test_without_limits_the_fit_is_typically_a_few_hundredths_of_a_standard_error_off():
    fine = random_cases(size(20, full=200), NO_LIMITS).query("is_fine and strength <= 1")
    print(fine.describe())
    assert fine["distance"].median() < 0.05 and not fine["is_refused"].any()


def test_a_site_without_events_in_a_merged_time_does_not_show_its_few_censored_rows():
    days, died = np.arange(1.0, 61), np.ones(60)
    sites = [np.column_stack([days, died])] * 3 + [np.array([[3.0, 0]] + [[60.0, 0]] * 9)]

    def ends(limits, own):
        own = own[:0] if limits.seat.name is None else own
        timed = Timed.of(up_to(days), own[:, 0], own[:, 1] > 0)
        return (yield from merged_times(days, *own.T, 5, limits, timed)).ends

    assert len(pooled(ends, sites)) > 10
    assert pooled(ends, sites, [*[Limits()] * 3, Limits(5)]).tolist() == [59]
    with pytest.raises(AnabranchError, match="sets fewer than 5 of this site's rows apart"):
        pooled(ends, sites, Limits(is_masked=False))


def test_a_site_with_min_cell_changes_no_count():
    rows = cohort(np.random.default_rng(8), 4000, 0.3, pattern="at the end")
    found = shared(rows, 1, limits=Limits(10))
    assert distance(found, rows) < 0.5 and not found.notes
    expected = np.bincount(np.searchsorted(found.times[:-1], rows.query("died == 1")["days"]))
    assert found._fit["events_by_time"] == expected.tolist()
