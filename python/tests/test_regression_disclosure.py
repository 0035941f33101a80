# SPDX-License-Identifier: Apache-2.0
"""What a regression's sums show before and without a refusal: no small count, and no row's outcome."""

import contextlib

import numpy as np
import pytest
from analysis_sites import added, defined, fitted, pd, seats

from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy.exact_sums import integers
from anabranch._questions.analyses import kinds
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

GLM = {"kind": "glm", "family": "gaussian", "outcome": "cost", "terms": ["age"]}
COX = {"kind": "cox", "time": "days", "event": "died", "terms": ["age"]}
SHARED = COX | {"baseline": "shared", "times": {"every": 5, "until": 900}}
CONSENTING = Limits(shows_own=True)


def hospitals(**changes):
    """changes: for each column, a function of all rows. "row" numbers those of each site"""
    random, sizes = np.random.default_rng(0), [500, 300, 200, 100]
    count = sum(sizes)
    rows = pd.DataFrame({
        "site": np.repeat(list("abcd"), sizes), "row": np.concatenate([np.arange(each) for each in sizes]),
        "age": random.normal(60, 12, count).round(), "cost": random.gamma(2, 4000, count),
        "height": random.normal(170, 10, count).round(), "days": random.integers(1, 900, count),
        "icu": random.integers(0, 2, count), "died": random.integers(0, 2, count)})
    rows.loc[0, "days"] = 800
    return dict(list(rows.assign(**changes).groupby("site")))


def with_terms(analysis, *terms):
    return analysis | {"terms": [*analysis["terms"], *terms]}


def seen(sites, given):
    """Returns the steps of the regression itself with their sums, and the refusal if there is one."""
    analysis, sums = defined(given), []
    steps = [kinds.start(analysis, kinds.rows_of(sites[name], analysis), Limits(), None, seat)
             for name, seat in seats(sites).items()]
    try:
        while request := steps[0].request:
            total = added([each.request for each in steps])
            sums.append((request.about, np.concatenate([[], *integers(total, request.parts)[1:]])))
            for each in steps:
                each.take(total)
    except RefusalError as refusal:
        problem = refusal
    else:
        problem = None
    first = next((index for index, (about, _) in enumerate(sums) if "numbers of rows" in about), 0)
    return sums[first:], problem


def few(rows, count):
    return 1 * ((rows.row == 0) & (rows.site <= "abcd"[count - 1]))


@pytest.mark.parametrize("count", [1, 3, 4])
@pytest.mark.parametrize(("analysis", "changes"), [
    (with_terms(GLM, "x"), lambda count: {"x": lambda rows: few(rows, count)}),
    (with_terms(GLM, "x"), lambda count: {"x": lambda rows: 2020 + few(rows, count)}),
    (with_terms(GLM, "icu", "x"), lambda count: {"x": lambda rows: rows.icu + few(rows, count)}),
    (with_terms(GLM, "icu", "x"), lambda count: {"icu": lambda rows: 1 * rows.row.isin([1, 2]),
                                                 "x": lambda rows: rows.icu + few(rows, count)}),
    (COX, lambda count: {"died": lambda rows: few(rows, count)}),
    (SHARED, lambda count: {"died": lambda rows: 1 - few(rows, count)})],
    ids=["indicator", "year", "difference", "rare difference", "events", "censored"])
def test_no_sum_before_a_refusal_counts_the_few_rows(analysis, changes, count):
    sums, refusal = seen(hospitals(**changes(count)), analysis)
    assert "fewer than 5 rows of all sites are set apart" in str(refusal)
    # Apart from the number of all rows, each number is 0 or looks random.
    assert 1100 in sums[0][1]
    assert not [about for about, total in sums if ((total > 0) & (total < 200)).any()]


def test_a_shared_baseline_adds_up_no_small_count_by_time():
    sums, refusal = seen(hospitals(), SHARED)
    counted = np.concatenate([total for about, total in sums if about.startswith(("events", "counts by"))])
    assert refusal is None and len(counted) > 40 and counted[counted > 0].min() >= 5


def at_two_sites(rows):
    return 1 * ((rows.row < 40) & (rows.site < "c"))


@pytest.mark.parametrize(("analysis", "changes", "name"), [
    (with_terms(GLM, "x"), {"x": at_two_sites}, "'x'"),
    (with_terms(GLM, "x"), {"x": lambda rows: 2 - at_two_sites(rows)}, "'x'"),
    (with_terms(GLM, "x"), {"x": lambda rows: 1 * (rows.site == "a")}, "'x'"),
    (with_terms(GLM, "x") | {"categories": {"x": ["0", "1", "2"]}},
     {"x": lambda rows: (1 + rows.icu) * (1 - at_two_sites(rows))}, r"'x\[0\]'"),
    (GLM | {"family": "binomial", "outcome": "died"}, {"died": at_two_sites}, "'died'"),
    (COX, {"died": at_two_sites}, "'died'"),
    # Only the first two sites have rows that are compared and differ.
    (with_terms(COX, "x"), {"x": lambda rows: at_two_sites(rows) + (rows.site == "c")}, "'x'"),
    (with_terms(GLM, "x", "@site"), {"x": lambda rows: at_two_sites(rows) + (rows.site == "c")}, "'x'")])
def test_rows_of_two_sites_are_refused_unless_all_sites_consent(analysis, changes, name):
    sites = hospitals(**changes)
    with pytest.raises(RefusalError, match=f"fewer than 3 sites .* apart by {name}.*allow_site_totals"):
        fitted(sites, analysis, dict.fromkeys("abc", CONSENTING) | {"d": Limits()})
    assert fitted(sites, analysis, CONSENTING).nobs == 1100


def test_an_indicator_that_varies_at_one_site_passes_if_both_values_have_three_sites():
    sites = hospitals(x=lambda rows: np.where(rows.site == "a", rows.icu, rows.site == "b"))
    sites["e"] = sites["b"].assign(age=sites["b"]["age"] + 1)
    assert "x" in fitted(sites, with_terms(GLM, "x")).params


def inches(rows):
    """A rounded copy of the height, with one typing error."""
    return (rows.height / 2.54).round() + 100 * (rows.index == 0)


@pytest.mark.parametrize("analysis", [GLM, with_terms(GLM, "@site"), GLM | {"family": "gamma"}, COX, SHARED,
                                      with_terms(GLM | {"family": "binomial", "outcome": "died"}, "@site")])
def test_a_row_whose_outcome_the_fit_would_show_is_refused_before_any_sum_with_it(analysis):
    analysis = with_terms(analysis, "height", "inches")
    sums, refusal = seen(hospitals(inches=inches), analysis)
    assert "one row is so far from all others in a combination of 'height', 'inches'" in str(refusal)
    assert [about for about, _ in sums[-3:]] == [
        "sums and sums of squares", "products of the terms", "which cells fail"]
    assert len(sums[-3][1]) == 2 * 3  # of the terms alone
    assert seen(hospitals(inches=lambda rows: (rows.height / 2.54).round()), analysis)[1] is None


def test_such_a_fit_would_show_the_outcome():
    sites = hospitals(inches=inches)
    shown = fitted(sites, with_terms(GLM, "height", "inches"), NO_LIMITS).predict(sites["a"][:1])
    assert abs(shown[0] - sites["a"]["cost"][0]) < sites["a"]["cost"].std() / 20


def test_a_huge_weight_at_a_tiny_site_is_refused_before_any_sum_has_it():
    sites = hospitals(w=lambda rows: 1 + rows.row % 3)
    sites["e"] = sites["a"][:2].assign(w=[1e6, 1])
    sums, refusal = seen(sites, GLM | {"weights": "w"})
    assert not [about for about, _ in sums if "products" in about or "squares" in about]
    assert "one row has nearly all of the weights in 'w'" in str(refusal)


def test_the_leverage_counts_the_weights_and_survives_collinear_terms():
    sites = hospitals(x=lambda rows: rows.height + 400 * (rows.index == 0), months=lambda rows: 12 * rows.age,
                      w=lambda rows: rows.days + 15_000 * (rows.index == 0))
    assert seen(sites, with_terms(GLM, "x"))[1] is None
    for terms in ["x"], ["x", "months"]:
        assert "one row is so far from all others in 'x'" in str(
            seen(sites, with_terms(GLM, *terms) | {"weights": "w"})[1])


@pytest.mark.parametrize("is_masked", [True, False])
def test_without_masks_the_leverage_among_a_sites_own_rows_counts(is_masked):
    sites = hospitals(x=lambda rows: rows.height + 1000 * (rows.row == 0))
    with contextlib.nullcontext() if is_masked else pytest.raises(RefusalError, match="one row is so far"):
        assert fitted(sites, with_terms(GLM, "x"), Limits(is_masked=is_masked)).nobs == 1100
