# SPDX-License-Identifier: Apache-2.0
"""Each site keeps its intercept to itself. The fit equals statsmodels with an indicator for each site."""

import warnings

import numpy as np
import pytest
from analysis_sites import CATEGORIES, defined, fitted, pd, tables

from anabranch import AnabranchError
from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import design, kinds
from anabranch._questions.analyses.definition import VERSION
from anabranch._questions.disclosure.limits import Limits
from anabranch._site.policy.site_rules import Use

sm = pytest.importorskip("statsmodels.api")
FAMILIES = {"binomial": ("died", sm.families.Binomial()), "poisson": ("visits", sm.families.Poisson()),
            "gaussian": ("pressure", sm.families.Gaussian()),
            "gamma": ("cost", sm.families.Gamma(sm.families.links.Log()))}
SIZES = {"clinic": 9, "county": 140, "regional": 300, "university": 900}
# The first site has no events. Two rows of each site have the rare condition.
SITES = {name: rows.dropna().assign(rare=lambda own: 1.0 * (np.arange(len(own)) < 2 + 9 * (len(own) > 500)),
                                    w=lambda own: np.exp(own.exposure / 2))
         for name, rows in tables(5, SIZES).items()}
CONSENTING = Limits(shows_own=True)


def glm(family, *terms, **more):
    return {"kind": "glm", "family": family, "outcome": FAMILIES[family][0], "terms": list(terms),
            "categories": {"sex": CATEGORIES["sex"]} if "sex" in terms else {}, **more}


def reference(family, formula, sites=SITES, errors="classical", has_more=False):
    rows = pd.concat(sites.values(), ignore_index=True)
    more = {"offset": rows.exposure, "var_weights": rows.w} if has_more else {}
    covariance = {"classical": {}, "robust": {"cov_type": "HC0"}, "clustered": {
        "cov_type": "cluster", "cov_kwds": {"groups": pd.factorize(rows.get("family", rows.site))[0]}}}
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return sm.GLM.from_formula(f"{FAMILIES[family][0]} ~ 0 + site + {formula}", rows,
                                   family=FAMILIES[family][1], **more).fit(
            tol=1e-13, maxiter=25, use_t=family == "gaussian", **covariance[errors])


@pytest.mark.parametrize("has_more", [False, True], ids=["plain", "weights and offset"])
@pytest.mark.parametrize("errors", ["classical", "robust", "clustered"])
@pytest.mark.parametrize("family", FAMILIES)
def test_the_fit_equals_that_with_site_indicators(family, errors, has_more, monkeypatch):
    monkeypatch.setattr(design, "CHUNK_VALUES", 2000)
    found = fitted(SITES, glm(family, "age", "@site", "sex", "rare", errors=errors,
                              cluster="family" if errors == "clustered" else None,
                              **{"offset": "exposure", "weights": "w"} if has_more else {}))
    expected = reference(family, "age + sex + rare", SITES, errors, has_more)
    names = ["age", "sex[T.M]", "rare"]

    assert list(found.params.index) == names
    np.testing.assert_allclose((found.params - expected.params[names]) / found.bse, 0, atol=1e-6)
    np.testing.assert_allclose(found.cov_params(), expected.cov_params().loc[names, names], 1e-5)
    np.testing.assert_allclose(found.conf_int(), expected.conf_int().loc[names], 1e-5)
    for name in "deviance", "pearson_chi2", "scale", *["llf", "aic"] * (not has_more or family != "gamma"):
        assert getattr(found, name) == pytest.approx(getattr(expected, name), rel=1e-6), name
    if family == "gaussian":
        assert found._df == (found._fit["clusters"] - 1 if errors == "clustered" else expected.df_resid)


def test_the_result_says_what_is_absent_and_why():
    found = fitted(SITES, glm("binomial", "age", "@site"))
    assert "yes, but the sites' intercepts are absent" in found.summary()
    assert "privacy.allow_site_totals" in found.summary()
    assert found.site_effects is None and list(found.wald_test_terms().index) == ["age"]
    with pytest.raises(AnabranchError, match="cannot predict, because the sites' intercepts are absent"):
        found.predict(SITES["county"])
    assert found.compare_lr_test(fitted(SITES, glm("binomial", "age")))[2] == 3


def test_with_consent_the_result_has_the_intercepts_unless_a_site_cannot_show_its_own():
    sites = {name: rows for name, rows in SITES.items() if name != "clinic"}
    found = fitted(sites, glm("binomial", "age", "@site"), CONSENTING)
    assert found.site_effects["site"].tolist() == ["regional", "university"]
    np.testing.assert_allclose(found.predict(sites["county"].assign(**{"@site": "county"})),
                               reference("binomial", "age", sites).predict(sites["county"]), 1e-6)

    for tables_of, terms, limits, cause in [
            (sites, ["age"], dict.fromkeys(sites, CONSENTING) | {"county": Limits()}, "must permit"),
            (sites, ["age", "rare"], CONSENTING, "would show a few of its rows"),
            (SITES, ["age"], CONSENTING, "its intercept is infinite")]:
        found = fitted(tables_of, glm("binomial", *terms, "@site"), limits)
        assert list(found.params.index) == terms and cause in found.summary()


@pytest.mark.parametrize(("terms", "needs_consent"), [
    (["age", "@site"], False), (["age", "@site", "age:@site"], True), (["age:@site"], True),
    (["@site"], True)])
def test_only_effects_by_site_need_consent(terms, needs_consent):
    given = glm("binomial", *terms)
    assert Use.of("analysis", given | {"version": VERSION}, False).shows_site_totals == needs_consent
    assert kinds.limits_for(defined(given), Limits()).is_masked != needs_consent


def confounded(shift=1.0):
    """Sites with sicker patients treat more of them. The treatment halves the odds everywhere."""
    random, sites = np.random.default_rng(1), {}
    for name, rows, share, risk in ("a", 900, 0.2, -1), ("b", 1500, 0.5, 0), ("c", 3000, 0.8, 1):
        treated, age = 1 * (random.random(rows) < share), random.normal(0, 10, rows)
        died = random.logistic(size=rows) < shift * risk - 1 + np.log(0.5) * treated + 0.03 * age
        sites[name] = pd.DataFrame({"site": name, "treated": treated, "age": age, "died": 1 * died})
    return sites


def test_a_pooled_fit_shows_both_estimates_if_the_site_moves_one(tmp_path):
    sites = confounded()
    found, expected = fitted(sites, glm("binomial", "treated", "age")), reference("binomial", "treated + age",
                                                                                  sites)
    pooled = sm.Logit.from_formula("died ~ treated + age", pd.concat(sites.values())).fit(disp=False)
    np.testing.assert_allclose([found.params, found.bse], [pooled.params, pooled.bse], 1e-6)

    found.to_csv(tmp_path / "table.csv")
    table = pd.read_csv(tmp_path / "table.csv", index_col="term").drop("Intercept")
    np.testing.assert_allclose(
        table[["adjusted coef", "adjusted std err", "adjusted ratio low", "adjusted ratio high"]],
        np.column_stack([expected.params, expected.bse, np.exp(expected.conf_int())])[3:], 1e-6)
    assert table["odds ratio"]["treated"] > 0.9 and table["adjusted odds ratio"]["treated"] < 0.6
    assert "moves 'treated' by more than one standard error" in found.summary()
    assert "adjusted odds ratio" in found.summary()


def test_a_negative_binomial_fit_shows_both_estimates_too():
    random = np.random.default_rng(2)
    sites = {name: rows.assign(visits=random.poisson(
        np.exp(risk - 0.7 * rows.treated) * random.gamma(2, 0.5, len(rows))))
        for risk, (name, rows) in enumerate(confounded().items())}
    found = fitted(sites, {"kind": "glm", "family": "negative-binomial", "outcome": "visits",
                           "terms": ["treated"]})

    for formula, column in ("visits ~ treated", "coef"), ("visits ~ treated + site", "adjusted coef"):
        model = sm.NegativeBinomial.from_formula(formula, pd.concat(sites.values()))
        expected = model.fit(model.fit(disp=0).params, method="newton", disp=0)
        assert found.table[column].iloc[1] == pytest.approx(expected.params["treated"], 1e-6)
    assert "moves 'treated' by more than one standard error" in found.summary()


def test_a_link_with_limits_says_that_it_has_no_adjusted_fit():
    found = fitted(confounded(0), glm("binomial", "treated", link="log"))
    assert "no adjusted fit to compare with, because the log link" in " ".join(found.summary().split())


def test_a_pooled_fit_has_one_estimate_if_the_site_moves_none():
    found = fitted(confounded(0), glm("binomial", "treated", "age"))
    assert "moves no coefficient" in found.summary() and "adjusted coef" not in found.table


def level(rows):
    """It differs between the sites, but not within them."""
    return rows.site.map({"a": 0.5, "b": 1.5, "c": 4.0})


def at_first_site(rows, count):
    return (rows.index < count) & (rows.site == "a")


@pytest.mark.parametrize(("column", "limits", "cause"), [
    (level, None, "x is constant within each site"),
    (lambda rows: level(rows) + rows.died + rows.age / 1e3, None, "keeps growing"),
    (lambda rows: level(rows) + rows.age / 1e4 + at_first_site(rows, 1), None, "one row is so far"),
    (lambda rows: level(rows) + rows.treated + at_first_site(rows, 2), CONSENTING,
     "fewer than 5 rows of all sites are set apart by a combination of 'treated', 'x'")])
def test_a_second_fit_that_fails_leaves_the_first(column, limits, cause):
    sites = {name: rows.assign(x=column) for name, rows in confounded().items()}
    found = fitted(sites, glm("binomial", "treated", "x", differs_by_site=["x"]), limits)
    pooled = sm.Logit.from_formula("died ~ treated + x", pd.concat(sites.values())).fit(disp=False)
    np.testing.assert_allclose(found.params, pooled.params, 1e-6)
    assert cause in found._fit["adjusted"]["cause"] and "no adjusted fit to compare with" in found.summary()


def test_there_is_no_adjusted_fit_if_the_difference_would_be_that_of_two_sites_or_a_few_rows():
    sites = {name: SITES[name] for name in ("county", "regional")} | {"tiny": SITES["university"][:3]}
    assert "fewer than 3 sites have 5 rows" in fitted(sites, glm("gaussian", "age")).summary()
    with pytest.raises(RefusalError, match="adjusting for the site would show their totals"):
        fitted(sites, glm("gaussian", "age", "@site"))


def test_both_fits_together_do_not_determine_the_means_of_three_sites():
    """Rotating the sites' means changes each of them, and none of the sums of a Gaussian model."""
    columns, sites = ["age", "exposure", "pressure"], dict(list(SITES.items())[1:])
    roots = np.sqrt([len(rows) for rows in sites.values()])
    means = np.array([rows[columns].mean() for rows in sites.values()])
    axes = np.linalg.qr(np.column_stack([roots, np.eye(3)[:, :2]]))[0]
    rotated = axes @ [[1, 0, 0], [0, 0, -1], [0, 1, 0]] @ axes.T @ (means * roots[:, None]) / roots[:, None]
    others = {name: rows[columns] + shift
              for (name, rows), shift in zip(sites.items(), rotated - means, strict=True)}
    assert np.abs(rotated - means)[:, 0].min() > 1

    one, other = (fitted(each, glm("gaussian", "age", "exposure"))._fit for each in (sites, others))
    for first, second in (one, other), (one["adjusted"], other["adjusted"]):
        np.testing.assert_allclose(first["params"], second["params"], 1e-6)
        np.testing.assert_allclose(first["covariance"], second["covariance"], 1e-6)
