# SPDX-License-Identifier: Apache-2.0
"""Multiple imputation: its pooling against statsmodels, its draws against the truth, and its disclosure."""

import re
from unittest import mock

import analysis_sites
import numpy as np
import pytest
from analysis_sites import fitted, pd, sums_of
from scipy import stats
from treatment_study import CATEGORIES, CONFOUNDERS, matrix, pooled, propensity, tables, with_gaps

from anabranch import AnabranchError
from anabranch._questions.analyses import propensity as weighting
from anabranch._questions.analyses.definition import Analysis
from anabranch._site.question_text import words_of

sm = pytest.importorskip("statsmodels.api")
TERMS = ["treated", *CONFOUNDERS]
IMPUTE = {"missing": {"impute": 5}}
DEATH = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": TERMS, "categories": CATEGORIES}
COX = {"kind": "cox", "time": "days", "event": "relapse", "terms": TERMS, "categories": CATEGORIES}


def with_copies(sites, given):
    """Returns the result, and the pooled rows of each imputation as the sites have completed them."""
    own, weighted = {}, weighting.weighted

    def noting(program, analysis, rows, limits, *more):
        own.setdefault(limits.seat.name, []).append(pd.DataFrame(rows.columns))
        return weighted(program, analysis, rows, limits, *more)

    with mock.patch.object(weighting, "weighted", noting):
        result = fitted(sites, given)
    copies = [pooled({name: own[name][index].assign(site=name) for name in sites}) for index in range(5)]
    return result, [each.assign(ward=np.take(CATEGORIES["ward"], each["ward"].astype(int)))
                    for each in copies]


def by_rubin(params, covariances):
    between = 1.2 * np.cov(params, rowvar=False)
    return np.mean(params, axis=0), np.mean(covariances, axis=0) + between, between


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["glm", "gaussian", "cox"])
def test_the_result_pools_the_fits_of_statsmodels_by_rubins_rules(kind):
    sites = with_gaps(tables(1))
    given = {"glm": DEATH, "cox": COX,
             "gaussian": DEATH | {"family": "gaussian", "outcome": "pressure"}}[kind]

    result, copies = with_copies(sites, given | IMPUTE)

    fits = [sm.PHReg(rows["days"], matrix(rows, TERMS)[:, 1:], rows["relapse"],
                     strata=rows["site"].to_numpy(),
                     ties="efron").fit() if kind == "cox"
            else (sm.Logit if kind == "glm" else sm.OLS)(rows[given["outcome"]],
                                                         matrix(rows, TERMS)).fit(disp=0)
            for rows in copies]
    params, covariance, between = by_rubin([each.params for each in fits],
                                           [each.cov_params() for each in fits])
    share = between.diagonal() / covariance.diagonal()
    df = 1 / (share**2 / 4 + (kind == "gaussian") * 1061 / (1059 * 1058 * (1 - share)))
    assert result.params.to_numpy() == pytest.approx(params, rel=1e-6)
    assert result.cov_params().to_numpy() == pytest.approx(covariance, rel=1e-6)
    assert result.conf_int()[1].to_numpy() == pytest.approx(
        params + stats.t.ppf(0.975, df) * np.sqrt(covariance.diagonal()), rel=1e-6)
    assert result.pvalues.to_numpy() == pytest.approx(2 * stats.t.sf(np.abs(result.tvalues), df), rel=1e-4)
    known = pooled(sites)
    assert (result.nobs, result.dropped) == (len(known), 0)
    assert result.imputed["missing"].tolist() == known[["lab", "ward"]].isna().sum().tolist()
    assert all(each["lab"].where(known["lab"].notna()).equals(known["lab"]) for each in copies)


@pytest.mark.slow
def test_each_imputation_has_its_own_propensity_model():
    result, copies = with_copies(with_gaps(tables(2)), DEATH | {"terms": ["treated"]} | propensity() | IMPUTE)

    effects = pd.concat(fitted(dict(tuple(rows.groupby("site"))),
                               DEATH | {"terms": ["treated"]} | propensity()
                               ).marginal_effects.iloc[[2]] for rows in copies)
    assert result.marginal_effects.loc[2, ["estimate", "std err"]].tolist() == pytest.approx([
        effects["estimate"].mean(),
        np.sqrt((effects["std err"] ** 2).mean() + 1.2 * effects["estimate"].var())])


@pytest.mark.full
def test_imputation_removes_the_bias_of_complete_rows_and_keeps_products_and_differences_of_sites():
    random, sites = np.random.default_rng(3), tables(3, {"a": 20, "b": 1500, "c": 3000, "d": 6000})
    for number, rows in enumerate(sites.values()):
        rows["lab"] += number
        rows["pressure"] = (-4 * number + rows["lab"] + 0.4 * rows["lab"] * rows["treated"]
                            + (rows["ward"] == "burns") + random.normal(0, 2, len(rows)))
        rows["high"] = (rows["pressure"] > rows["pressure"].median()).astype(int)
    gaps = with_gaps(sites, "high")
    gaps["a"]["lab"] = np.nan
    given = DEATH | {"family": "gaussian", "outcome": "pressure", "terms": [*TERMS, "treated:lab", "@site"]}

    whole, complete, imputed = (fitted(*each) for each in [
        (sites, given), (gaps, given), (gaps, given | {"missing": {"impute": 10}})])

    assert ((imputed.params - whole.params).abs() < 1.5 * imputed.bse).all()
    assert ((complete.params - whole.params).abs() > 3 * imputed.bse).any()
    assert "a" in imputed.sites and "a" not in complete.sites


@pytest.mark.slow
def test_the_same_rows_get_the_same_draws_and_all_imputations_share_their_sums():
    sites = with_gaps(tables(4))

    (first, sums), (again, _), (_, more) = (sums_of(sites, DEATH | {"missing": {"impute": count}})
                                            for count in (5, 5, 10))

    assert first == again and len(more) <= len(sums) + 2


@pytest.mark.slow
def test_a_few_gaps_are_neither_counted_nor_shown_by_the_differences_between_imputations():
    sites = with_gaps(tables(5))
    sites["county"].loc[[3, 4], "age"] = np.nan

    result, copies = with_copies(sites, DEATH | IMPUTE)

    assert result.imputed.iloc[0].tolist() == ["age", "suppressed", "linear", 1]
    assert all(each["age"].equals(copies[0]["age"]) and not each["lab"].equals(copies[0]["lab"])
               for each in copies[1:])


def test_an_imputation_model_does_not_add_up_the_known_rows_exactly():
    """Two such sums could differ by one row."""
    sites, totals, run = with_gaps(tables(6)), [], analysis_sites.run

    def noting(steps):
        run(steps, lambda request: "random weights" in request.about)
        totals.append(sum(each.request.parts[3].values[0] for each in steps) / 2**40)
        raise AnabranchError("enough")

    with mock.patch.object(analysis_sites, "run", noting), pytest.raises(AnabranchError, match="enough"):
        fitted(sites, DEATH | IMPUTE)

    known = pooled(sites)["lab"].count()
    assert totals[0] % 1 and 0 < abs(totals[0] - known) < 4 * known**0.5


@pytest.mark.parametrize(("change", "message"), [
    (lambda name, rows: rows.assign(lab=rows["lab"].mask([name in ("clinic", "county")] * len(rows))),
     "lab cannot be imputed, because its known values would show"),
    (lambda name, rows: rows.assign(lab=rows["lab"].mask((rows["ward"] == "burns") & (rows.index > 1))),
     "'ward[T.burns] where lab is known'"),
    (lambda name, rows: rows.assign(age=rows["age"].mask((rows.index == 0) & (name == "county"), 1e6)),
     "one row is so far from all others in 'age'")])
def test_an_imputation_model_is_checked_like_any_regression_before_it_is_fitted(change, message):
    sites = {name: change(name, rows) for name, rows in with_gaps(tables(7)).items()}
    requests, run = [], analysis_sites.run

    with mock.patch.object(analysis_sites, "run", lambda steps: run(steps, requests=requests)), pytest.raises(
            AnabranchError, match=re.escape(message)):
        fitted(sites, DEATH | IMPUTE)

    assert not any("imputation model" in each.about for each in requests)


def test_only_linear_terms_are_imputed():
    analysis = Analysis.of(DEATH | IMPUTE | propensity(["ward", "bmi", "curved", "dose:dose"]) | {
        "derive": {"curved": {"spline": "crp", "knots": [1, 2, 3]}}})

    assert analysis.imputable == ["age", "lab", "ward", "bmi"]
    assert "fills the gaps in the terms with random predictions, so many times: 5" in words_of(
        "analysis", analysis.run_input())


@pytest.mark.parametrize(("given", "message"), [
    (DEATH | {"missing": "impute"}, "must be a number of imputations, as in {impute: 20}"),
    (DEATH | {"missing": {"impute": 1}}, "missing.impute is '1', but must be a whole number from 5 to 100"),
    (COX | IMPUTE | {"baseline": "shared", "times": [1]}, "missing needs baseline: stratified"),
    ({"kind": "table1", "columns": ["age"]} | IMPUTE, "table1 has no key 'missing'")])
def test_a_wrong_question_is_refused(given, message):
    with pytest.raises(AnabranchError, match=re.escape(message)):
        Analysis.of(given)


@pytest.mark.parametrize("keeps", [False, True])
def test_an_app_can_keep_incomplete_rows_and_its_result_counts_the_dropped_ones(keeps):
    def analyze(table):
        return (yield len(table["lab"]), np.isnan(table["lab"]).sum(), (table["ward"] < 0).sum())

    sites = with_gaps(tables(8))
    gaps = pooled(sites)[["lab", "ward"]].isna()

    result = fitted(sites, {"kind": "app", "columns": ["lab", "ward"], "missing": "keep" if keeps else None,
                            "categories": {"ward": CATEGORIES["ward"]}}, analyze=analyze)

    dropped = 0 if keeps else gaps.any(axis=1).sum()
    assert result.value == [len(gaps) - dropped, *gaps.sum() * keeps]
    assert result.dropped == dropped and re.search(f"incomplete rows dropped +{dropped}\n", result.summary())
