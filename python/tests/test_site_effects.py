# SPDX-License-Identifier: Apache-2.0
"""The term "@site", weights, and tests of terms and of nested models, compared with statsmodels."""

import re
import xml.etree.ElementTree

import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, pd, tables

from anabranch import AnabranchError
from anabranch._questions.analyses.distributions import f_tail
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

formulas, sm = pytest.importorskip("statsmodels.formula.api"), pytest.importorskip("statsmodels.api")
stats = pytest.importorskip("scipy.stats")
SITES = dict(list(tables(11, {"none": 9, "a<b": 90, "county": 500, "university": 4000}).items())[1:])
ROWS = pd.concat(SITES.values(), ignore_index=True)
FAMILIES = {"binomial": ("died", sm.families.Binomial()), "poisson": ("visits", sm.families.Poisson()),
            "gaussian": ("cost", sm.families.Gaussian()),
            "gamma": ("cost", sm.families.Gamma(sm.families.links.Log()))}


def glm(family, terms, sites=SITES, limits=None, **more):
    categories = {name: each for name, each in CATEGORIES.items() if name in ":".join(terms).split(":")}
    return fitted(sites, {"kind": "glm", "family": family, "outcome": FAMILIES[family][0], "terms": terms,
                          "categories": categories, **more}, limits)


def reference(family, formula, rows=ROWS, cov_type="nonrobust", **more):
    return formulas.glm(f"{FAMILIES[family][0]} ~ {formula}", rows, family=FAMILIES[family][1], **more).fit(
        tol=1e-14, cov_type=cov_type, use_t=family == "gaussian")


@pytest.mark.parametrize("family", ["binomial", "gaussian"])
@pytest.mark.parametrize("limits", [Limits(), Limits(is_masked=False)])
def test_effects_by_site_equal_those_of_a_model_with_one_slope_for_each(family, limits):
    result = glm(family, ["sex", "age", "@site", "sex:@site", "age:@site"], limits=limits)
    slopes, common = reference(family, "site + sex:site + age:site"), reference(family, "site * (sex + age)")
    effects = result.site_effects.set_index(["effect", "site"])

    for effect, site in ((effect, site) for effect in ("sex[T.M]", "age") for site in SITES):
        own, name = effects.loc[effect, site], f"{effect}:site[{site}]"
        assert (own["coef"], own["std err"]) == pytest.approx((slopes.params[name], slopes.bse[name]), 1e-7)
    expected = common.wald_test_terms(scalar=True).table.loc[["site", "site:sex", "site:age"]]
    for own in result.heterogeneity, result.wald_test_terms().iloc[2:]:
        np.testing.assert_allclose(own[["statistic", "pvalue", "df"]], expected.iloc[:, :3].astype(float),
                                   1e-6)
    assert "Effects by site" in result.summary() and "adjusted for the site" not in result.summary()


def test_a_drug_that_halves_the_odds_at_every_site_does_so_in_the_adjusted_model(tmp_path):
    def site(treated, odds):
        cells = [(given, died, round(rows * share)) for given, rows in ((1, treated), (0, 2000 - treated))
                 for risk in [odds / (1 + given)] for died,
                 share in ((1, risk / (1 + risk)), (0, 1 / (1 + risk)))]
        return pd.DataFrame([(given, died) for given, died, rows in cells for _ in range(rows)],
                            columns=["treated", "died"])

    sites = {"a<b": site(200, 0.1), "c": site(1000, 0.5), "d": site(1800, 2)}
    crude = glm("binomial", ["treated"], sites)
    adjusted = glm("binomial", ["treated", "@site"], sites, Limits(shows_own=True))
    assert np.exp(crude.params["treated"]) > 1.5 and 'no: add "@site"' in crude.summary()
    assert np.exp(adjusted.params["treated"]) == pytest.approx(0.5, abs=0.01)
    assert adjusted.predict(pd.DataFrame({"treated": [1], "@site": ["d"]})) == pytest.approx([0.5], abs=0.01)

    adjusted.save_forest_plot(tmp_path / "forest.svg")
    texts = [each.text for each in xml.etree.ElementTree.parse(tmp_path / "forest.svg").iter() if each.text]
    assert "@site against a<b (heterogeneity: p <0.001)" in texts
    assert "{:#.3g} ({:#.3g} to {:#.3g})".format(*adjusted.table.iloc[1, -3:]) in texts

    glm("binomial", ["treated", "@site", "treated:@site"], sites).save_forest_plot(tmp_path / "forest.svg")
    labels = re.findall('<text x="[12]0"[^>]*>([^<(]*)', (tmp_path / "forest.svg").read_text())
    assert labels[1:] == ["treated ", "a&lt;b", "c", "d"]  # no row passes for the effect at all sites


def test_a_site_checks_its_own_rows_when_the_sums_show_them():
    sites = {name: rows.assign(rare=1.0 * (np.arange(len(rows)) < 3)) for name, rows in SITES.items()}
    assert glm("gaussian", ["rare"], sites).nobs == len(ROWS)
    with pytest.raises(AnabranchError,
                       match="'rare' sets fewer than 5 of this site's rows apart.* with @site"):
        glm("gaussian", ["rare", "age", "@site", "age:@site"], sites)


def test_weights_get_robust_errors_by_default():
    """Those hold for sampling weights and for inverse variances alike."""
    rows = ROWS.dropna(subset=["age"])
    expected = reference("gaussian", "age", rows, "HC0", var_weights=rows["cost"])
    np.testing.assert_allclose(glm("gaussian", ["age"], weights="cost").bse, expected.bse, rtol=1e-7)


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize(("errors", "unit"), [("classical", 1), ("classical", 1e-9), ("robust", 1e9)])
def test_weights_are_those_of_statsmodels(family, errors, unit):
    sites = {name: rows.assign(w=np.exp(rows.exposure) * unit) for name, rows in SITES.items()}
    result = glm(family, ["age", "sex"], sites, weights="w", errors=errors)
    rows = pd.concat(sites.values(), ignore_index=True).dropna()
    expected = reference(family, "age + sex", rows, {"robust": "HC0"}.get(errors, "nonrobust"),
                         var_weights=rows.w / unit)
    has_unit = errors == "classical" and family in ("binomial", "poisson")

    pd.testing.assert_series_equal(result.params, expected.params[result.params.index], rtol=1e-7)
    np.testing.assert_allclose(result.bse * unit ** (has_unit / 2), expected.bse[result.bse.index], 1e-6)
    assert result.deviance / unit == pytest.approx(expected.deviance, 1e-8)
    if unit == 1:
        assert result.llf == (None if family == "gamma" else pytest.approx(expected.llf, 1e-8))


@pytest.mark.parametrize("family", ["binomial", "poisson", "gaussian"])
def test_nested_models_are_compared_on_the_same_rows(family):
    large = glm(family, ["curve", "sex"], derive={"curve": {"spline": "age", "knots": [45, 65, 85]}})
    small = glm(family, ["age"], limits=NO_LIMITS, where={"sex": {"missing": False}})
    rows = ROWS.dropna()
    statistic = 2 * (reference(family, "sex + cr(age, knots=[65], lower_bound=45, upper_bound=85, "
                                       "constraints='center')", rows).llf - reference(family, "age",
                                                                                      rows).llf)

    assert large.compare_lr_test(small) == pytest.approx((statistic, stats.chi2.sf(statistic, 2), 2), 1e-6)
    for other, message in [(glm(family, ["age"]), "{missing: false} for sex"), (large, "fewer coefficients"),
                           (glm(family, ["huge"]), "not nested"), (glm("gamma", ["age"]), "differ in"),
                           (glm(family, ["age", "sex"], errors="robust"), "wald_test_terms"),
                           (glm(family, ["sex"], where={"age": {"min": 50}}), "different criteria")]:
        with pytest.raises(AnabranchError, match=message):
            large.compare_lr_test(other)


def test_the_f_distribution_is_that_of_scipy():
    random = np.random.default_rng(1)
    for statistic, first, second in zip(random.lognormal(0, 2, 300), random.integers(1, 200, 300),
                                        1 + random.lognormal(4, 3, 300), strict=True):
        assert f_tail(statistic, first, second) == pytest.approx(stats.f.sf(statistic, first, second), 1e-7,
                                                                 1e-290)
