# SPDX-License-Identifier: Apache-2.0
"""Penalties against what R's glmnet gives for the pooled rows, and links and families against statsmodels."""

import re
from unittest import mock

import numpy as np
import pytest
from analysis_sites import fitted
from treatment_study import CATEGORIES, matrix, pooled, tables

from anabranch import AnabranchError
from anabranch._questions.analyses import penalized
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import Rows
from anabranch._researcher.analyses import export_beside

sm = pytest.importorskip("statsmodels.api")
SIZES = {"clinic": 40, "county": 90, "district": 150, "regional": 260, "university": 700}
TERMS = {"terms": ["treated", "age", "lab", "sampling", "ward"], "categories": {"ward": CATEGORIES["ward"]}}
DEATH = {"kind": "glm", "family": "binomial", "outcome": "died"}
PRESSURE = DEATH | {"family": "gaussian", "outcome": "pressure"}
VISITS = DEATH | {"family": "poisson", "outcome": "visits"}
STAY = DEATH | {"family": "gamma", "outcome": "time"}
COX = {"kind": "cox", "time": "time", "event": "relapse"}
LASSO = {"penalty": {"l1_ratio": 1}}


@pytest.mark.parametrize(("given", "l1_ratio", "strength", "expected"), [
    (PRESSURE, 0.5, 0.4,
     [115.6303199, -2.275519712, 0.1066190375, 3.168392193, 0, 0.07644226249, -1.829858707]),
    (DEATH, 1, 0.02, [-1.22194641, -0.1246166427, 0.01677753682, 0.6520267534, 0, 0, -0.003669262374]),
    (VISITS, 0, 0.3, [-0.5076990404, 0.3464433048, 0.01212264284, 0.2529789672, 1.078644762e-05,
                      0.04399469776, -0.1592259063]),
    (COX, 0.5, 0.05,
     [-0.3367088854, 0.01788508962, 0.6564879825, 1.469996824e-05, 0.06916728738, -0.3785883886])])
def test_the_coefficients_are_those_of_glmnet(given, l1_ratio, strength, expected):
    result = fitted(tables(1, SIZES, 0.3),
                    given | TERMS | {"penalty": {"l1_ratio": l1_ratio, "lambda": strength}})

    assert result.params.tolist() == pytest.approx(expected, rel=1e-6)


# For "@site", glmnet has an indicator for each site, with the penalty factor 0.
@pytest.mark.parametrize(("given", "strength", "expected"), [
    (PRESSURE | {"weights": "sampling"}, 0.4, [115.4671, -2.239788, 0.1037964, 3.044615]),
    (DEATH | {"weights": "sampling"}, 0.02, [-1.301678, -0.2779887, 0.01952004, 0.6422467]),
    (COX | {"weights": "sampling"}, 0.05, [-0.2389948, 0.01627874, 0.607307]),
    (DEATH | {"terms": ["treated", "age", "lab", "@site"]}, 0.02, [-0.3260732, 0.02161666, 0.6850973]),
    (DEATH | {"link": "probit"}, 0.02, [-0.8679789, -0.192083, 0.01328967, 0.4405277]),
    (STAY, 0.02, [5.741088, 0.2172047, -0.01146425, -0.4133878])])
def test_a_penalty_takes_weights_the_site_and_other_links(given, strength, expected):
    result = fitted(tables(1, SIZES, 0.3), {"terms": ["treated", "age", "lab"]} | given | {
        "penalty": {"l1_ratio": 0.5, "lambda": strength}})

    assert result.params.tolist() == pytest.approx(expected, rel=1e-6)


@pytest.mark.full
@pytest.mark.parametrize("given", [DEATH | {"terms": ["lab", "time", "@site"]},
                                   DEATH | {"weights": "sampling"}, COX | {"weights": "sampling"}])
def test_cross_validation_takes_weights_and_the_site(given):
    result = fitted(tables(1, SIZES, 0.3), {"terms": ["lab", "age"]} | given | LASSO)

    assert 0.5 < result.params["lab"] < 1 and result.strength < result.cross_validation["lambda"][0] / 10


@pytest.mark.slow
def test_cross_validation_chooses_the_lowest_held_out_deviance(tmp_path):
    sites, places, folds_of = tables(2), [], penalized.folds_of
    rows = pooled(sites)

    def noting(*arguments):
        places.append(found := folds_of(*arguments))
        return found

    with mock.patch.object(penalized, "folds_of", noting):
        result = fitted(sites, DEATH | TERMS | LASSO)

    x, folds, deviance = matrix(rows, TERMS["terms"]), np.concatenate(places), 0
    x[:, 1:] = (x[:, 1:] - x[:, 1:].mean(axis=0)) / x[:, 1:].std(axis=0)
    for held in (folds == each for each in range(5)):
        beta = sm.Logit(rows["died"][~held], x[~held]).fit_regularized(
            alpha=np.append(0, [result.strength * (~held).sum()] * 6), disp=0, acc=1e-10).params
        deviance -= 2 * sm.Logit(rows["died"][held], x[held]).loglike(beta) / len(rows)
    path = result.cross_validation
    assert 0 < path["deviance"].idxmin() < len(path) - 1
    assert path.set_index("lambda")["deviance"][result.strength] == path["deviance"].min()
    assert path["deviance"].min() == pytest.approx(deviance, rel=1e-5)
    stated = fitted(sites, DEATH | TERMS | {"penalty": {"l1_ratio": 1, "lambda": result.strength}})
    assert result.predict(rows) == pytest.approx(stated.predict(rows), rel=1e-6)
    export_beside(result._document, tmp_path)
    assert (tmp_path / "cross_validation.csv").exists() and "Lasso binomial" in result.summary()


@pytest.mark.slow
def test_cross_validation_drops_the_useless_terms_of_a_cox_model():
    result = fitted(tables(3), COX | TERMS | LASSO)

    assert 0.5 < result.params["lab"] < 0.8 and abs(result.params["sampling"]) < 1e-4
    assert result.strength < result.cross_validation["lambda"][0] / 10


def test_a_category_that_is_rare_in_a_fold_is_refused():
    sites = {name: rows.assign(treated=1 * (rows.index < 4)) for name, rows in tables(4).items()}

    assert fitted(sites, DEATH | TERMS | {"penalty": {"l1_ratio": 1, "lambda": 0.01}}).nobs == 1064
    with pytest.raises(AnabranchError, match=r"in a fold of the cross-validation, .* set apart by 'treated'"):
        fitted(sites, DEATH | TERMS | LASSO)


@pytest.mark.filterwarnings("ignore:The .* link function does not respect")
@pytest.mark.parametrize(("given", "link", "terms"), [
    (DEATH, "Probit", ["treated", "lab", "site"]),
    (DEATH | {"errors": "robust"}, "CLogLog", ["treated", "lab"]),
    (DEATH, "Log", ["treated", "age"]), (DEATH, "Identity", ["treated", "sampling"]),
    (VISITS, "Identity", ["treated", "age"]), (VISITS, "Sqrt", ["treated", "age"]),
    (PRESSURE | {"outcome": "time"}, "Log", ["treated", "lab"]),
    (STAY, "InversePower", ["treated", "age"]), (STAY, "Identity", ["treated", "age"])])
def test_a_link_gives_the_fit_of_statsmodels(given, link, terms):
    sites = tables(5)
    rows, family = pooled(sites), getattr(sm.families,
                                          given["family"].title())(getattr(sm.families.links, link)())
    expected = sm.GLM(rows[given["outcome"]], matrix(rows, terms), family).fit(
        atol=1e-11, tol_criterion="params", cov_type="HC0" if "errors" in given else "nonrobust")

    result = fitted(sites, given | {"link": link.removesuffix("Power"),
                                    "terms": [each.replace("site", "@site") for each in terms]})

    shown = slice(1, 3) if "site" in terms else slice(None)
    assert [*result.params, *result.bse, result.llf] == pytest.approx(
        [*expected.params[shown], *expected.bse[shown], expected.llf], rel=1e-6)
    if "site" not in terms:
        assert result.predict(rows) == pytest.approx(expected.predict(), rel=1e-6)


@pytest.mark.parametrize(("family", "link"), [("gaussian", "log"), ("gamma", "inverse")])
def test_the_marginal_means_of_a_link_follow_the_unit_of_the_outcome(family, link):
    sites = {name: rows.assign(time=1e-9 * rows["time"]) for name, rows in tables(5).items()}

    result = fitted(sites, STAY | {"family": family, "link": link, "terms": ["treated"],
                                   "marginal": "treated"})

    arms = pooled(sites).groupby("treated")["time"]
    np.testing.assert_allclose(result._fit["marginal"]["params"], arms.mean(), 1e-6)
    np.testing.assert_allclose(np.diagonal(result._fit["marginal"]["covariance"]),
                               arms.var(ddof=0) / arms.size(), 1e-5)


def test_a_fit_at_the_bound_of_a_link_has_no_result():
    with pytest.raises(AnabranchError, match="predicts impossible means"):
        fitted(tables(5), DEATH | {"link": "identity", "terms": ["treated", "age", "lab"]})


def test_an_evaluation_gets_log_odds_whatever_the_link():
    model = FittedModel(Analysis.of(DEATH | {"link": "identity", "terms": ["age"]}), {"params": [0.0, 0.01]})

    assert model.margins(Rows({"age": np.array([50.0, 75.0])}))[0] == pytest.approx([0, np.log(3)])


@pytest.mark.parametrize("terms", [["treated", "lab"], ["treated", "lab", "site"]])
def test_the_negative_binomial_fit_is_that_of_statsmodels(terms):
    random = np.random.default_rng(6)
    sites = {name: rows.assign(visits=random.poisson(900 * rows["hazard"] * random.gamma(2, 0.5, len(rows))))
             for name, rows in tables(6, site_effect=0.3).items()}
    rows = pooled(sites)
    best = sm.NegativeBinomial(rows["visits"], matrix(rows, terms))
    best = best.fit(best.fit(disp=0).params, method="newton", disp=0)
    expected = sm.GLM(rows["visits"], matrix(rows, terms),
                      sm.families.NegativeBinomial(alpha=best.params.iloc[-1])).fit(tol=1e-12)

    result = fitted(sites, VISITS | {"family": "negative-binomial",
                                     "terms": [each.replace("site", "@site") for each in terms]})

    shown = slice(1, 3) if "site" in terms else slice(None)
    assert [*result.params, *result.bse, result._fit["alpha"], result.aic, result.deviance] == pytest.approx(
        [*expected.params[shown], *expected.bse[shown], best.params.iloc[-1], best.aic, expected.deviance],
        rel=1e-6)


def test_counts_without_overdispersion_are_refused():
    with pytest.raises(AnabranchError, match="vary no more than the Poisson family expects"):
        fitted(tables(7), DEATH | {"family": "negative-binomial", "terms": ["lab"]})


@pytest.mark.parametrize(("given", "message"), [
    (VISITS | {"link": "probit"}, "link is 'probit', but must be one of log, identity"),
    (DEATH | {"link": "log", "offset": "x"}, "link does not work with an offset"),
    (DEATH | {"penalty": "lasso"}, "must be a mapping such as {l1_ratio: 1}"),
    (DEATH | {"penalty": {"alpha": 1}}, "penalty needs the key l1_ratio"),
    (DEATH | {"penalty": {"l1_ratio": 1, "lambda": 1, "folds": 5}},
     "a penalty with lambda has no key 'folds'"),
    (DEATH | LASSO | {"link": "log"}, "penalty does not work with the log link"),
    (COX | LASSO | {"weights": {"propensity": {"treatment": "treated", "terms": ["age"]}}},
     "penalty does not work with propensity weights"),
    (COX | LASSO | {"missing": {"impute": 5}}, "penalty does not work with missing")])
def test_a_wrong_question_is_refused(given, message):
    with pytest.raises(AnabranchError, match=re.escape(message)):
        Analysis.of(given | TERMS)
