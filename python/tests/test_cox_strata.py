# SPDX-License-Identifier: Apache-2.0
"""Strata, delayed entry, robust errors and the tests of a Cox model, against independent references."""

import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, pd, tables

from anabranch import AnabranchError
from anabranch._questions.analyses.concordance import pairs
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

lifelines, sm = pytest.importorskip("lifelines"), pytest.importorskip("statsmodels.api")
TERMS = ["age", "exposure"]
COX = {"kind": "cox", "time": "days", "event": "relapse", "terms": TERMS}
BY_SEX = {"strata": ["sex", "@site"], "categories": {"sex": CATEGORIES["sex"]}}


def sites_of(seed, sizes=(8, 60, 150, 700), has_ties=True):
    random = np.random.default_rng(seed)
    found = {name: rows.dropna() for name,
             rows in tables(seed, dict(zip("abcd", sizes, strict=True))).items()}
    for name, rows in found.items():
        days = np.ceil(rows.days / 20) if has_ties else rows.days + random.random(len(rows))
        found[name] = rows.assign(days=days, entered=np.floor(days * random.random(len(rows)) * 0.8))
    return found


def by_lifelines(sites, more=(), **options):
    rows = pd.concat(sites.values(), ignore_index=True)[[*TERMS, "days", "relapse", "site", *more]]
    return rows, lifelines.CoxPHFitter().fit(rows, "days", "relapse",
                                             fit_options={"precision": 1e-13, "r_precision": 1e-16},
                                             **{"strata": ["site"], **options})


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "limits"), [(1, Limits()), (2, NO_LIMITS)])
def test_strata_and_the_concordance_are_those_of_lifelines(seed, limits):
    sites = sites_of(seed)
    result = fitted(sites, COX | BY_SEX, limits)
    _, expected = by_lifelines(sites, ["sex"], strata=["site", "sex"])

    np.testing.assert_allclose([result.params, result.bse], [expected.params_, expected.standard_errors_],
                               1e-6)
    assert result.concordance == pytest.approx(expected.concordance_index_, 1e-9)
    assert "stratified by site and sex" in result.summary()


def test_delayed_entry_is_that_of_statsmodels():
    sites = sites_of(3)
    result, rows = fitted(sites, COX | BY_SEX | {"entry": "entered"}), pd.concat(sites.values())
    # statsmodels counts a row as at risk at the time of its entry, and R and lifelines do not.
    expected = sm.PHReg(rows.days, rows[TERMS], rows.relapse, rows.entered + 0.5, rows.site + rows.sex,
                        ties="efron").fit(tol=1e-12)
    np.testing.assert_allclose([result.params, result.bse], [expected.params, expected.bse], 1e-6)


@pytest.mark.parametrize("cluster", [None, "family"])
def test_robust_errors_without_ties_are_those_of_lifelines(cluster):
    sites = sites_of(4, (8, 60, 100, 250), has_ties=False)
    result = fitted(sites, COX | ({"cluster": cluster} if cluster else {"errors": "robust"}))
    _, expected = by_lifelines(sites, [cluster] * bool(cluster), robust=True, cluster_col=cluster)
    np.testing.assert_allclose(result.bse, expected.standard_errors_, 1e-6)


def score(rows, beta, weights):
    """Efron's, with a weight for each row."""
    x, total = rows[TERMS].to_numpy(), 0
    risk, days, entered, site = weights * np.exp(x @ beta), *(rows[each].to_numpy()
                                                              for each in ("days", "entered", "site"))
    for own, day in set(zip(site, days, strict=True)):
        at_risk = (site == own) & (entered < day) & (days >= day)
        tied = at_risk & (days == day) & (rows.relapse.to_numpy() > 0)
        means = [np.average(x, 0, risk * (at_risk - tied * lost / tied.sum())) for lost in range(tied.sum())]
        total += weights[tied] @ (x[tied] - np.mean(means, 0)) if means else 0
    return total


def test_robust_errors_with_ties_and_entry_follow_from_the_score():
    sites = sites_of(5, (4, 20, 25, 30))
    given, rows = COX | {"entry": "entered"}, pd.concat(sites.values())
    plain, robust = fitted(sites, given, NO_LIMITS), fitted(sites, given | {"errors": "robust"}, NO_LIMITS)
    beta, covariance = plain.params.to_numpy(), plain.cov_params().to_numpy()
    influence = np.array([score(rows, beta, 1 + 1e-30j * each).imag * 1e30 for each in np.eye(len(rows))])
    np.testing.assert_allclose(robust.cov_params(), covariance @ influence.T @ influence @ covariance, 1e-6)


@pytest.mark.parametrize("seed", range(20))
def test_pairs_are_counted_as_defined(seed):
    random = np.random.default_rng(seed)
    times, risks, late = random.integers(1, 2 + seed, (3, 5 * seed)).astype(float)
    is_event, entries = random.random(len(times)) < 0.6, np.maximum(times - late, 0) * (seed % 2)
    partners = is_event[:, None] & (entries < times[:, None]) & (
        (times > times[:, None]) | (times == times[:, None]) & ~is_event)
    assert pairs(times, is_event, risks, entries if seed % 2 else None).tolist() == [
        (partners & (risks < risks[:, None])).sum(), (partners & (risks == risks[:, None])).sum(),
        partners.sum()]


@pytest.mark.slow
@pytest.mark.parametrize("terms", [["age", "age:@site"], ["sex", "sex:@site"], ["sex:@site"]])
def test_a_stratified_model_has_an_effect_for_each_site(terms):
    sites, column = dict(list(sites_of(6).items())[1:]), terms[0][:3]
    given = COX | {"categories": {"sex": CATEGORIES["sex"]} if column == "sex" else {}}
    result = fitted(sites, given | {"terms": terms})
    alone = [fitted({name: rows}, given | {"terms": [column]}).params.iloc[0] for name, rows in sites.items()]
    np.testing.assert_allclose(result.site_effects["coef"], alone, 1e-7)
    assert result.heterogeneity["df"].tolist() == [2]


@pytest.mark.parametrize(("keys", "message"), [
    ({"terms": ["@site"]}, "already adjusts"), ({"strata": "sex"}, "two groups of 'sex'"),
    ({"entry": "cost"}, "'cost' must be less than 'days'"),
    ({"entry": "entered", "baseline": "shared", "times": [1]}, "entry needs baseline: stratified"),
    (BY_SEX | {"terms": ["sex"]}, "already adjusts"),
    ({"terms": ["@site"], "baseline": "shared", "times": [1]}, "@site needs baseline: stratified")])
def test_a_model_that_cannot_be_fitted_says_why(keys, message):
    with pytest.raises(AnabranchError, match=message):
        fitted(sites_of(7), COX | keys)
