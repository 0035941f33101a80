# SPDX-License-Identifier: Apache-2.0
"""Regression from sums, against statsmodels and lifelines on the pooled rows."""

import re
import warnings

import numpy as np
import pytest
from analysis_sites import CATEGORIES, categories_of, fitted, pd, sums_of, tables
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.analyses import design, distributions
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

sm = pytest.importorskip("statsmodels.api")
lifelines = pytest.importorskip("lifelines")
patsy = pytest.importorskip("patsy")
scipy_stats = pytest.importorskip("scipy.stats")
CONSENTING = Limits(shows_own=True)  # only one site has a burns ward
SEEDS = range(size(1, full=8))
TERMS = ["age", "sex", "age:sex", "ward", "tiny", "huge"]
UNITS = {"tiny": 1e-11, "huge": 1e13}  # the references lose digits unless their columns are scaled
OUTCOMES = {"binomial": "died", "poisson": "visits", "gaussian": "pressure", "gamma": "cost"}
FAMILIES = {"binomial": sm.families.Binomial(), "poisson": sm.families.Poisson(),
            "gaussian": sm.families.Gaussian(), "gamma": sm.families.Gamma(sm.families.links.Log())}


def pooled(sites, terms=TERMS):
    """Returns the complete rows, their design matrix, and the unit of each of its columns."""
    rows = pd.concat(sites.values(), ignore_index=True).dropna(subset=["age", "sex"])
    typed = rows.assign(**{name: pd.Categorical(rows[name], values) for name, values in CATEGORIES.items()},
                        **{name: rows[name] / unit for name, unit in UNITS.items()})
    x = patsy.dmatrix(" + ".join(terms), typed, return_type="dataframe")
    return rows, x, pd.Series({name: UNITS.get(name, 1) for name in x})


def assert_same_fit(found, params, errors, units):
    assert set(found.params.index) == set(params.index)
    assert ((found.params * units - params) / errors).dropna().abs().max() < 1e-6
    assert (found.bse * units / errors - 1).dropna().abs().max() < 1e-6


def glm(family="binomial", terms=TERMS, **more):
    return {"kind": "glm", "family": family, "outcome": OUTCOMES[family], "terms": terms,
            "categories": categories_of(*":".join(terms).split(":")), **more}


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("errors", ["classical", "robust", "clustered"])
@pytest.mark.parametrize("family", FAMILIES)
def test_a_glm_equals_statsmodels(family, errors, seed, monkeypatch):
    monkeypatch.setattr(design, "CHUNK_VALUES", 4000)  # so that clusters span chunks
    sites, has_offset = tables(seed), family != "binomial" or errors == "robust"
    rows, x, units = pooled(sites)
    found = fitted(sites, glm(family, errors=errors, offset="exposure" if has_offset else None,
                              cluster="family" if errors == "clustered" else None), CONSENTING)

    covariance = {"classical": {}, "robust": {"cov_type": "HC0"}, "clustered": {
        "cov_type": "cluster", "cov_kwds": {"groups": pd.factorize(rows["family"])[0]}}}[errors]
    expected = sm.GLM(rows[OUTCOMES[family]], x, FAMILIES[family], rows["exposure"] if has_offset else None
                      ).fit(tol=1e-11, tol_criterion="params", maxiter=60, use_t=family == "gaussian",
                            **covariance)
    assert_same_fit(found, expected.params, expected.bse, units)
    for name in "deviance", "pearson_chi2", "scale", "llf", "aic":
        assert getattr(found, name) == pytest.approx(getattr(expected, name), rel=1e-6), name
    order = expected.params.index
    np.testing.assert_allclose(found.pvalues[order], expected.pvalues, rtol=1e-3, atol=1e-12)
    limits = found.conf_int(0.1).mul(units, axis=0).loc[order]
    np.testing.assert_allclose(limits, expected.conf_int(0.1), 1e-5)
    np.testing.assert_allclose(found.predict(rows), expected.fittedvalues, 1e-6)
    assert (found.nobs, found.nobs + found.dropped) == (len(rows), sum(map(len, sites.values())))
    assert len(found.sums) <= 12 + 2 + 32  # with those of the check of units and of the disclosure rule


@pytest.mark.parametrize("terms", [["age:sex"], ["sex", "age:sex"], ["ward", "sex", "ward:sex", "age"]])
def test_products_are_coded_as_in_a_formula(terms):
    sites = {site: rows.dropna() for site, rows in tables(20).items()}
    rows, x, units = pooled(sites, terms)
    expected = sm.Logit(rows["died"], x).fit(disp=False, tol=1e-12)
    assert_same_fit(fitted(sites, glm(terms=terms), CONSENTING), expected.params, expected.bse, units)


def random_terms(random):
    factors = ["a", "b", "c", "x", "x", "z"]
    terms = {tuple(sorted(random.choice(factors, random.integers(1, 4), replace=False)))
             for _ in range(random.integers(1, 5))}
    return random.permutation([":".join(random.permutation(term)) for term in sorted(terms)]).tolist()


@pytest.mark.slow
@pytest.mark.parametrize("terms", [
    ["x", "a:b"], ["x:a", "x:b"], ["a", "b", "a:b:c"], ["a:b", "b:c"], ["x:x", "x:a"], ["x", "x:x:a"],
    ["a", "b", "a:b", "b:a"],
    *(random_terms(np.random.default_rng(seed)) for seed in range(size(5, full=300)))])
def test_any_products_are_coded_and_named_as_in_statsmodels(terms):
    random, levels = np.random.default_rng(24), {"a": ["p", "q"], "b": ["r", "s", "t"], "c": ["u", "v"]}
    rows = pd.DataFrame({**{name: random.choice(values, 600) for name, values in levels.items()},
                         **dict(zip("xzy", random.normal(1, 1, (3, 600)), strict=True))})
    used = set(":".join(terms).split(":"))
    found = fitted({"one": rows[:50], "two": rows[50:]}, {
        "kind": "glm", "family": "gaussian", "outcome": "y", "terms": terms,
        "categories": {name: levels[name] for name in levels.keys() & used}})

    def without_powers(name):  # x:x is a square here, and just x in a formula
        factors = ["xx" if each == "x" else each for each in name.split(":")]
        return ":".join(dict.fromkeys(factors)) if factors.count("xx") == 2 else name

    expected = sm.OLS.from_formula(f"y ~ {' + '.join(map(without_powers, terms))}",
                                   rows.assign(xx=rows["x"] ** 2)).fit()
    assert found.params.rename(without_powers).to_dict() == pytest.approx(expected.params.to_dict(), abs=1e-8)
    np.testing.assert_allclose(found.predict(rows), expected.fittedvalues, atol=1e-8)


@pytest.mark.parametrize("count", [12, 24, 3000])
@pytest.mark.parametrize("errors", ["classical", "robust", "clustered"])
def test_gaussian_tests_and_intervals_equal_those_of_ols(errors, count):
    rows = tables(25, {"none": 0, "a": 0, "b": 4000})["b"].dropna()[:count]
    rows = rows.assign(family=np.arange(count) % 6)
    found = fitted({"a": rows}, glm("gaussian", ["age", "exposure"], errors=errors,
                                    cluster="family" if errors == "clustered" else None))
    covariance = {"classical": {}, "robust": {"cov_type": "HC0"},
                  "clustered": {"cov_type": "cluster", "cov_kwds": {"groups": rows["family"]}}}[errors]
    expected = sm.OLS.from_formula("pressure ~ age + exposure", rows).fit(use_t=True, **covariance)

    np.testing.assert_allclose(found.pvalues, expected.pvalues, rtol=1e-5)
    np.testing.assert_allclose(found.conf_int(0.001), expected.conf_int(0.001), 1e-7)
    table = found.table.set_index("term")
    np.testing.assert_allclose(table[["[0.025", "0.975]"]], expected.conf_int(), 1e-7)
    assert table["P>|t|"].tolist() == found.pvalues.tolist() and table["t"].tolist() == found.tvalues.tolist()
    assert f"t with {5 if errors == 'clustered' else count - 3:,} degrees of freedom" in found.summary()
    assert "P>|z|" not in table and "P>|z|" not in found.summary()


@pytest.mark.parametrize("df", [1, 2, 5, 30, 10_000, 10**8])
def test_the_t_distribution_equals_scipy(df):
    for t in 0, 1e-9, 0.3, 1, 1.7, 2.5, 8, 30, 1e6, np.inf:
        assert distributions.two_sided(-t, df) == pytest.approx(2 * scipy_stats.t.sf(t, df), 1e-6, 1e-300)
    for alpha in 1e-9, 0.05, 0.5, 0.999:
        expected = scipy_stats.t.isf(alpha / 2, df)
        assert distributions.critical_value(alpha, df) == pytest.approx(expected, 1e-6)


@pytest.mark.parametrize(("kind", "terms", "least"), [
    ("binomial", ["age"], 20), ("cox", ["age"], 20), ("gaussian", ["age"], 6), ("gaussian", TERMS, 9)])
def test_too_few_clusters_are_an_error(kind, terms, least):
    def with_clusters(count):
        rows = tables(28)["regional"]
        return fitted({"a": rows.assign(family=np.arange(len(rows)) % count)},
                      (cox(terms) if kind == "cox" else glm(kind, terms)) | {"cluster": "family"})

    with pytest.raises(AnabranchError, match=f"need {least} clusters, and family has {least - 1}.* add"):
        with_clusters(least - 1)
    assert f"{least} clusters of family" in with_clusters(least).summary()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(size(16, full=600)))
def test_a_logistic_model_has_a_result_if_its_maximum_exists_and_is_not_flat(seed):
    """It exists unless some direction raises the likelihood of a row and lowers that of none."""
    random = np.random.default_rng(seed)
    x = np.column_stack([random.normal(size=30).round(seed % 3), random.random((30, 2)) < [0.15, 0.5]])
    died = (random.logistic(size=30) < (x - [0, 0, 0.5]) @ random.normal(0, 2.5, 3)) * 1
    signed = np.column_stack([np.ones(30), x]) * (2 * died[:, None] - 1)
    gain = pytest.importorskip("scipy.optimize").linprog(-signed.sum(0), -signed, [0] * 30, bounds=(-1, 1))
    rows = pd.DataFrame(x, columns=list("abc")).assign(died=died)
    outcome, _ = sums_of({"one": rows[:9], "two": rows[9:]}, glm(terms=list("abc")), NO_LIMITS)
    if gain.fun < -1e-7:
        assert list(outcome) == ["error"] and re.search("separate .* merge|nothing to fit", outcome["error"])
    elif "keeps growing" in outcome.get("error", ""):
        # Nearly separated outcomes have a maximum whose standard error is in the hundreds.
        assert sm.Logit(died, sm.add_constant(x)).fit(disp=0, maxiter=100).bse.max() > 100
    else:
        assert "result" in outcome or "is constant" in outcome["error"]


def test_a_large_mean_costs_no_digits():
    sites = tables(21)
    shifted = {site: rows.assign(age=rows["age"] + 1e12) for site, rows in sites.items()}
    plain, found = (fitted(each, glm(terms=["age", "sex"], errors="robust")) for each in (sites, shifted))
    assert_same_fit(found, found.params.where(found.params.index == "Intercept", plain.params),
                    found.bse.where(found.bse.index == "Intercept", plain.bse), 1)


def test_an_exact_linear_relation_is_found():
    sites = {site: rows.assign(pressure=3 + 2 * rows["age"]) for site, rows in tables(22).items()}
    assert fitted(sites, glm("gaussian", ["age"])).params.tolist() == pytest.approx([3, 2])


def cox(terms=TERMS, **more):
    return {"kind": "cox", "time": "days", "event": "relapse", "terms": terms,
            "categories": categories_of(*":".join(terms).split(":")), **more}


def assert_equals_lifelines(found, x, units, strata=None, **columns):
    frame = x.drop(columns="Intercept").assign(**columns)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        expected = lifelines.CoxPHFitter().fit(frame, "days", "relapse", strata=strata,
                                               fit_options={"precision": 1e-13, "r_precision": 1e-16})
    assert_same_fit(found, expected.params_, expected.standard_errors_, units)
    assert found.llf == pytest.approx(expected.log_likelihood_, rel=1e-9)


@pytest.mark.parametrize("seed", SEEDS)
def test_stratified_cox_equals_lifelines(seed):
    sites = tables(seed)
    rows, x, units = pooled(sites)
    found = fitted(sites, cox(), CONSENTING)
    assert_equals_lifelines(found, x, units, ["site"], **rows[["days", "relapse", "site"]])
    assert len(found.sums) <= 12 + 2 + 32  # with those of the check of units and of the disclosure rule


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("limits, every", [(NO_LIMITS, 1), (CONSENTING, 60)])
def test_a_shared_baseline_on_the_recorded_times_equals_lifelines(limits, every, seed):
    sites = {site: rows.assign(days=np.ceil(rows["days"] / every) * every)
             for site, rows in tables(seed).items()}
    rows, x, units = pooled(sites)
    found = fitted(sites, cox(baseline="shared", times={"every": every, "until": 600}, min_events=1), limits)
    assert_equals_lifelines(found, x, units, days=rows["days"].clip(upper=600),
                            relapse=rows["relapse"] * (rows["days"] <= 600))


@pytest.mark.slow
@pytest.mark.parametrize("change, analysis, message", [
    ({"months": lambda t: 12 * t["age"] + 3e-13 * t["huge"]}, glm(terms=["age", "sex", "huge", "months"]),
     "months is collinear with age, huge:"),
    ({"one": 0.1}, glm(terms=["age", "one"]), "one is constant"),
    ({"ward": "medical"}, glm(terms=["age", "ward"]), r"ward\[T.surgical\] is constant"),
    ({"size": len}, cox(["age", "size"]) | {"differs_by_site": "size"}, "size is constant within each site"),
    ({"size": len}, cox(["size"]) | {"differs_by_site": "size"}, "size is constant within each site"),
    ({"marker": lambda t: t["died"] + t["tiny"] * 1e8}, glm(terms=["marker"]), "estimate for marker keeps"),
    ({"died": lambda t: t["died"] * (t["ward"] != "burns")}, glm(), r"for ward\[T.burns\] keeps growing"),
    ({"visits": lambda t: t["visits"] * (t["ward"] != "burns")}, glm("poisson"), r"for ward\[T.burns\] "),
    ({"relapse": lambda t: t["relapse"] * (t["ward"] != "burns")}, cox(), r"for ward\[T.burns\] keeps"),
    ({"died": 0}, glm(), "died is 0 in all complete rows"),
    ({"relapse": 0}, cox(), "no complete row has the event relapse"),
    ({"died": lambda t: t["died"] + 1}, glm(), "'died' must be 0 or 1"),
    ({"cost": 0}, glm("gamma"), "'cost' must be positive"),
    ({"exposure": 365}, glm("poisson", offset="exposure"), "'exposure' must be a logarithm"),
    ({"days": -1}, cox(), "'days' must be 0 or more"),
    ({"sex": "unknown"}, glm(), "'sex' has a value that is not among its categories")])
def test_a_fit_without_a_result_names_the_cause(change, analysis, message):
    with pytest.raises(AnabranchError, match=message):
        fitted({site: rows.assign(**change) for site, rows in tables(23).items()}, analysis, CONSENTING)
