# SPDX-License-Identifier: Apache-2.0
"""Random intercepts and meta-analyses, against what lme4 2.0.6 and metafor 4.8.0 give for the pooled rows."""

import re
from unittest import mock

import numpy as np
import pytest
from analysis_sites import fitted
from treatment_study import pooled, tables

from anabranch import AnabranchError
from anabranch._questions.analyses import random_intercept
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.newton import symmetric
from anabranch._questions.disclosure.limits import NO_LIMITS
from anabranch._questions.totals.program import add_reals

SIZES = {"clinic": 40, "county": 90, "district": 150, "regional": 260, "university": 700}
OUTCOMES = {"gaussian": "pressure", "binomial": "died", "poisson": "visits"}
MIXED = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["treated", "lab"],
         "random": "@site"}
BY_SITE = {"kind": "glm", "family": "gaussian", "outcome": "pressure", "meta_analysis": True,
           "terms": ["treated", "lab", "@site", "treated:@site"]}


# From lmer, and from glmer with nAGQ = 25, of OUTCOME ~ treated + lab + (1 | site).
@pytest.mark.parametrize(("seed", "effect", "family", "params", "errors", "variance"), [
    (1, 0.3, "gaussian", [120.867895, -2.91004933, 3.93953957], [0.855602262, 0.37359421, 0.172824436],
     3.14085736),
    (1, 0.3, "binomial", [-0.324106028, -0.42889415, 0.882605162], [0.197449302, 0.134115835, 0.07077992],
     0.123738722),
    (1, 0.3, "poisson", [0.028059559, 0.409001539, 0.344203494], [0.093220229, 0.050840457, 0.021824699],
     0.029039984),
    (3, 0, "gaussian", [119.657126, -2.85602023, 3.89708645], [0.285317308, 0.360613878, 0.174068202],
     0.075232174),
    (3, 0, "binomial", [-0.738868282, -0.241113051, 0.681414443], [0.086894265, 0.131919229, 0.069532801], 0),
    (3, 0, "poisson", [-0.06330336, 0.420776019, 0.327684302], [0.040068331, 0.053241754, 0.025840196], 0)])
def test_a_random_intercept_gives_the_fit_of_lme4(seed, effect, family, params, errors, variance):
    sites = tables(seed, SIZES, effect)

    result = fitted(sites, MIXED | {"family": family, "outcome": OUTCOMES[family]})

    assert (np.abs(result.params - params) < 1e-3 * np.array(errors)).all()
    assert result.bse.tolist() == pytest.approx(errors, rel=1e-3)
    assert result.site_variance == pytest.approx(variance, rel=1e-3, abs=1e-9)
    assert "by a random intercept" in result.summary() and len(result.predict(pooled(sites))) == result.nobs


def test_a_random_intercept_allows_for_a_site_without_events_and_for_a_term_of_the_sites():
    sites = {name: rows.assign(beds=len(rows) % 7, died=rows["died"] * (name != "county"))
             for name, rows in tables(2, SIZES, 0.3).items()}

    result = fitted(sites, MIXED | {"terms": ["lab", "beds"], "differs_by_site": ["beds"]}, NO_LIMITS)

    assert result.site_variance > 1 and result.bse["beds"] > 2 * result.bse["lab"]


def test_a_term_may_be_rare_at_each_site_or_describe_the_sites():
    sites = {name: rows.assign(rare=1 * (rows.index < 3), beds=len(rows) % 7)
             for name, rows in tables(1, SIZES, 0.3).items()}
    given = MIXED | {"terms": ["lab", "rare", "beds"], "differs_by_site": ["beds"]}

    assert not Analysis.of(given).is_by_site
    assert fitted(sites, given).params.tolist() == fitted(sites, given, NO_LIMITS).params.tolist()
    sites["county"].loc[0, "beds"] = 9
    with pytest.raises(AnabranchError, match="set apart by 'beds'"):
        fitted(sites, given)


def test_the_sums_of_a_random_intercept_do_not_give_the_means_of_the_sites(monkeypatch):
    """Without the errors, two informations differ only by the products of the three sites' means."""
    def ranks():
        sent = []

        def noting(about, arrays, theta):
            totals = yield from add_reals(about, arrays, theta)
            sent.append(symmetric(totals[2])[1:-2, 1:-2] * theta[-2] ** 2)
            return totals

        with mock.patch.object(random_intercept, "add_reals", noting):
            fitted(tables(1, {"east": 200, "north": 700, "west": 90}, 0.3), MIXED | {
                "family": "gaussian", "outcome": "pressure",
                "terms": ["treated", "lab", "age", "sampling", "time", "visits"]})
        return {np.linalg.matrix_rank(each - sent[-1], 1e-3) for each in sent} - {0}

    assert min(ranks()) == 6
    monkeypatch.setattr(random_intercept, "BLUR", 0)
    monkeypatch.setattr(random_intercept, "LEAST_BLUR", 0)
    assert max(ranks()) <= 3


def test_the_meta_analysis_is_that_of_metafor():
    sites = {name: rows.assign(pressure=rows["pressure"] + 3 * rows["treated"]
                               * (name in ("county", "university")))
             for name, rows in tables(1, SIZES, 0.3).items()}

    row = fitted(sites, BY_SITE).meta_analysis.iloc[0]

    # From rma.mv(effects, covariance, random = ~ 1 | site, test = "t") and its predict.
    assert row[["coef", "std err", "low", "high", "pvalue", "tau2", "prediction low",
                "prediction high"]].tolist() == pytest.approx([
        -0.802219187, 1.33551731, -4.5102097, 2.90577132, 0.580429808, 7.47952931, -9.25244096, 7.64800258],
                                                              rel=1e-6)


@pytest.mark.parametrize(("given", "message"), [
    (MIXED | {"random": "ward"}, "random is 'ward', but must be one of @site"),
    (MIXED | {"terms": ["lab", "@site"]}, "random does not work with @site in a term"),
    (MIXED | {"missing": {"impute": 5}}, "does not work with missing"),
    (MIXED | {"errors": "robust"}, "does not work with robust errors"),
    (BY_SITE | {"terms": ["treated", "@site"]}, "meta_analysis needs effects by site")])
def test_a_wrong_question_is_refused(given, message):
    with pytest.raises(AnabranchError, match=re.escape(message)):
        Analysis.of(given)
