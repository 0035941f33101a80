# SPDX-License-Identifier: Apache-2.0
"""Leave-one-site-out validation, against statsmodels' fits without each site."""

import re

import numpy as np
import pytest
from study_sites import studied
from treatment_study import matrix, pooled, sm, tables

from anabranch import AnabranchError
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.studies.given import read_question
from anabranch._site.question_text import words_by_name

metrics = pytest.importorskip("sklearn.metrics")
TERMS = ["treated", "age", "lab"]
MODEL = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": TERMS}


def study(model=MODEL, **more):
    return {"analyses": {"main": model,
                         "check": {"kind": "evaluation", "model": "main", "leave_out": "@site", **more}}}


def left_out(rows, outcome="died", family="Binomial"):
    """Each row's linear predictor in the fit of the other sites."""
    x, found = matrix(rows, TERMS), np.zeros(len(rows))
    for own in (rows["site"] == name for name in rows["site"].unique()):
        fit = sm.GLM(rows[outcome][~own], x[~own], getattr(sm.families, family)()).fit()
        found[own] = x[own] @ fit.params
    return found


@pytest.mark.slow
@pytest.mark.parametrize(("consents", "tolerance"),
                         [(False, 0.1), pytest.param(True, 1e-5, marks=pytest.mark.full)])
def test_the_scores_are_those_of_the_fits_without_each_site(consents, tolerance):
    rows = pooled(sites := tables(1, {"county": 90, "district": 150, "regional": 260, "city": 700}, 0.6))
    logits = left_out(rows)

    result = studied(sites, study(), limits=Limits(shows_own=consents))

    found, line = result["check"].iloc[0], sm.Logit(rows["died"], sm.add_constant(logits)).fit(disp=0)
    assert abs(found["calibration slope"] - line.params.iloc[1]) < tolerance * line.bse.iloc[1]
    assert found["pooled AUC"] == pytest.approx(metrics.roc_auc_score(rows["died"], logits), abs=0.002)
    assert found["calibration slope"] < 0.8 and ("county AUC" in found) == consents
    assert any("several intercepts" in each.about for each in result.requests) != consents


@pytest.mark.full
@pytest.mark.parametrize(("family", "outcome", "tolerance"),
                         [("Gaussian", "pressure", 1e-9), ("Poisson", "visits", 0.002)])
def test_other_families_get_the_mean_of_the_sites_scores(family, outcome, tolerance):
    rows = pooled(sites := tables(2, site_effect=0.5))
    rows["mean"] = getattr(sm.families, family)().fitted(left_out(rows, outcome, family))
    expected = sum(len(own) * metrics.r2_score(own[outcome], own["mean"]) for _, own in rows.groupby("site"))

    found = studied(sites, study(MODEL | {"family": family, "outcome": outcome}))["check"]

    assert found.filter(like="mean of site").iloc[0, 0] == pytest.approx(expected / len(rows), abs=tolerance)


@pytest.mark.full
@pytest.mark.parametrize("seed", range(4))
def test_the_error_is_bounded_at_sites_with_other_patients_and_effects(seed):
    random = np.random.default_rng(seed)
    sites = tables(seed, {f"site {index}": int(np.exp(random.uniform(4, 7.5))) for index in range(3 + seed)})
    for own in sites.values():
        own["lab"] = np.exp(0.5 * own["lab"]) + random.normal(0, 0.3)
        risk = random.normal(-1.5, 0.5) + own[TERMS] @ ([-0.5, 0.01, 0.8] * random.normal(1, 0.3, 3))
        own["died"] = 1 * (random.logistic(size=len(own)) < risk)
    logits, died = left_out(rows := pooled(sites)), rows["died"].to_numpy()
    slope = sm.Logit(died, sm.add_constant(logits)).fit(disp=0).params[1]
    intercept = sm.GLM(died, np.ones(len(died)), sm.families.Binomial(), offset=logits).fit().params[0]

    found = studied(sites, study())["check"].iloc[0]

    for name, exact in {"pooled AUC": metrics.roc_auc_score(died, logits), "calibration slope": slope,
                        "calibration intercept": intercept}.items():
        assert abs(found[name] - exact) < (found[f"{name} 95% high"] - found[name]) / 1.96 / 2, name


@pytest.mark.full
def test_there_is_no_score_if_a_site_changes_the_slopes_too_much():
    sites = tables(3)
    sites["university"]["lab"] *= -1

    result = studied(sites, study())

    assert list(result) == ["main"] and "changes the model too much" in result.errors["check"]


def test_a_site_is_told_of_the_second_fit():
    assert "fits that model again" in words_by_name(read_question(study(), False).run_input())["check"][1]


@pytest.mark.parametrize(("given", "message"), [
    (study(MODEL | {"weights": "w"}), "check.leave_out: leave_out does not work for a model with weights"),
    (study(MODEL | {"terms": ["age", "@site"]}), "does not work for a model with @site"),
    (study(dataset="test"), "check.dataset: dataset must be that of the model"),
    (study(leave_out="ward"), "leave_out is 'ward', but must be one of @site")])
def test_a_wrong_question_is_refused(given, message):
    with pytest.raises(AnabranchError, match=re.escape(message)):
        read_question(given, False)
