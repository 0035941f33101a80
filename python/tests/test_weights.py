# SPDX-License-Identifier: Apache-2.0
"""Weights and marginal effects, against statsmodels, lifelines and numerical derivatives."""

import re
from xml.etree import ElementTree

import numpy as np
import pytest
from analysis_sites import fitted, pd
from treatment_study import (
    CATEGORIES,
    CONFOUNDERS,
    Reference,
    influences,
    logistic,
    matrix,
    pooled,
    propensity,
    tables,
)

from anabranch import AnabranchError
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._researcher.analyses import export_beside
from anabranch._site.question_text import words_of

lifelines, sm = pytest.importorskip("lifelines"), pytest.importorskip("statsmodels.api")
DEATH = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["treated"]}
COX = {"kind": "cox", "time": "time", "event": "relapse", "terms": ["treated"]}
CURVES = {"kind": "kaplan-meier", "time": "days", "event": "relapse", "group": "treated",
          "times": {"every": 1, "until": 600}}
TABLE = {"kind": "table1", "group": "treated", "columns": ["age", "pressure", "ward"]}
SAMPLED = {"weights": "sampling", "categories": {"treated": [0, 1]}}
FAMILIES = {"binomial": ("died", sm.families.Binomial(), logistic),
            "poisson": ("visits", sm.families.Poisson(), np.exp),
            "gaussian": ("pressure", sm.families.Gaussian(), lambda eta: eta)}


def close(expected):
    return pytest.approx(np.asarray(expected), rel=1e-6, abs=1e-9)


def standardized(rows, family, terms, weights, target):
    """Returns the equations of a GLM and of its marginal means, and their solution."""
    outcome, distribution, mean = FAMILIES[family]
    x, y = matrix(rows, terms), rows[outcome].to_numpy()
    arms = [matrix(rows.assign(treated=each), terms) for each in (0, 1)]
    beta = sm.GLM(y, x, distribution, var_weights=weights).fit(tol=1e-13).params

    def equations(theta, weights, target):
        return np.append(weights * (y - mean(x @ theta[:-2])) @ x,
                         [target @ (mean(arm @ theta[:-2]) - each)
                          for arm, each in zip(arms, theta[-2:], strict=True)])

    return equations, np.append(beta, [np.average(mean(arm @ beta), weights=target) for arm in arms])


def check_marginal(result, means, influence, factor=1):
    effects = result.marginal_effects
    assert effects["estimate"][:3].to_numpy() == close([*means, means[1] - means[0]])
    assert effects["std err"][:3].to_numpy() == close(
        np.linalg.norm(influence @ [[1, 0, -1], [0, 1, 1]], axis=0) * factor)
    if len(effects) > 3:
        error = np.linalg.norm(influence @ [-1 / means[0], 1 / means[1]]) * factor
        assert effects.loc[3, ["estimate", "low", "high"]].to_numpy(float) == close(
            means[1] / means[0] * np.exp(np.array([0, -1, 1]) * 1.959963985 * error))


@pytest.mark.parametrize(("family", "estimand", "trim", "terms", "by_site"), [
    ("binomial", "ate", 0, ["treated"], False), ("binomial", "att", 0, ["treated", "lab", "ward"], False),
    ("binomial", "overlap", 0, ["treated", "age", "site"], True),
    ("poisson", "ate", 0.25, ["treated", "lab"], True),
    ("gaussian", "att", 0.25, ["treated", "lab", "site"], True)])
def test_a_weighted_glm_and_its_marginal_effects_allow_for_the_propensity_model(family, estimand, trim, terms,
                                                                                by_site):
    sites = tables(1, site_effect=0.3)
    reference = Reference(sites, estimand, trim, CONFOUNDERS + ["site"] * by_site)
    equations, solution = standardized(reference.rows, family, terms, reference.weights, reference.target)
    influence = reference.influences(equations, solution)

    result = fitted(sites, {"kind": "glm", "family": family, "outcome": FAMILIES[family][0],
                            "terms": [each.replace("site", "@site") for each in terms],
                            **propensity(CONFOUNDERS + ["@site"] * by_site, estimand=estimand,
                                         trim=trim or None)})

    shown = slice(1, -5) if "site" in terms else slice(-2)
    assert result.params.to_numpy() == close(solution[shown])
    assert result.cov_params().to_numpy() == close(influence[:, shown].T @ influence[:, shown])
    check_marginal(result, solution[-2:], influence[:, -2:])
    assert result.propensity_model["coef"].to_numpy() == close(reference.alpha[slice(1, -3) if by_site
                                                                               else slice(None)])


def test_the_doubly_robust_estimate_is_the_augmented_one():
    sites = tables(2)
    reference, terms = Reference(sites), ["treated", "lab", "age"]
    rows, weights = reference.rows, reference.weights
    model = sm.GLM(rows["died"], matrix(rows, terms), sm.families.Binomial(),
                   var_weights=weights).fit(tol=1e-13)
    predicted = [model.predict(matrix(rows.assign(treated=each), terms)) for each in (0, 1)]

    result = fitted(sites, DEATH | {"terms": terms} | propensity())

    assert result.marginal_effects["estimate"][:2].to_numpy() == close([
        (own + (rows["treated"] == arm) * weights * (rows["died"] - own)).mean()
        for arm, own in enumerate(predicted)])
    assert "doubly robust" in result.summary()
    assert result.predict(rows.drop(columns="ward")) == close(model.predict())


@pytest.mark.parametrize("more", [{}, {"weights": "sampling"}, {"cluster": "family"}])
def test_marginal_effects_need_no_propensity_model(more):
    sites, terms = tables(3), ["treated", "lab", "site"]
    rows = pooled(sites)
    weights = rows["sampling"].to_numpy() / 1000 if "weights" in more else np.ones(len(rows))
    equations, solution = standardized(rows, "binomial", terms, weights, weights)
    influence = influences(lambda theta, counts: equations(theta, counts * weights, counts * weights),
                           solution,
                           len(rows))[:, -2:]
    factor = 1
    if "cluster" in more:
        influence = pd.DataFrame(influence).groupby([rows["site"], rows["family"]]).sum().to_numpy()
        factor = np.sqrt(len(influence) / (len(influence) - 1) * (len(rows) - 1) / (len(rows) - 6))

    result = fitted(sites, DEATH | {"terms": ["treated", "lab", "@site"], "marginal": "treated"} | more)

    check_marginal(result, solution[-2:], influence, factor)


def test_a_site_without_events_counts_in_the_marginal_risks():
    sites = tables(4)
    sites["clinic"]["died"] = 0
    rows = pooled(sites)
    others = rows[rows["site"] != "clinic"]
    _, solution = standardized(others, "binomial", ["treated", "lab", "site"], *[np.ones(len(others))] * 2)

    result = fitted(sites, DEATH | {"terms": ["treated", "lab", "@site"], "marginal": "treated"})

    assert result.marginal_effects["estimate"][:2].to_numpy() == close(solution[-2:] * len(others)
                                                                       / len(rows))


def cox_scores(rows, x):
    """The stratified score for times without ties."""
    order = [own.sort_values("time", ascending=False).index.to_numpy() for _, own in rows.groupby("site")]

    def equations(beta, weights, _=None):
        risk, events = weights * np.exp(x @ beta), weights * rows["relapse"].to_numpy()
        return sum(events[each] @ (x[each] - np.cumsum(risk[each, None] * x[each], axis=0)
                                   / np.cumsum(risk[each])[:, None]) for each in order)

    return equations


def by_lifelines(rows, weights, time):
    return lifelines.CoxPHFitter().fit(
        rows[["treated", "age", time, "relapse", "site"]].assign(w=weights), time, "relapse", weights_col="w",
        strata=["site"], robust=True, fit_options={"precision": 1e-13, "r_precision": 1e-16})


@pytest.mark.slow
def test_a_cox_model_with_a_column_of_weights_is_that_of_lifelines():
    sites = tables(5)
    rows, given = pooled(sites), COX | {"terms": ["treated", "age"], "weights": "sampling"}
    rows["weeks"] = np.ceil(rows["days"] / 28)

    result, tied = fitted(sites, given), fitted(dict(tuple(rows.groupby("site"))), given | {"time": "weeks"})

    expected = by_lifelines(rows, rows["sampling"], "time")
    assert result.params.to_numpy() == close(expected.params_)
    assert result.bse.to_numpy() == close(expected.standard_errors_)
    assert tied.params.to_numpy() == close(by_lifelines(rows, rows["sampling"], "weeks").params_)
    assert result.llf is result.concordance is result.proportional_hazards is None


@pytest.mark.slow
@pytest.mark.parametrize("estimand", ["ate", "att"])
def test_the_errors_of_a_cox_model_allow_for_the_propensity_model(estimand):
    sites = tables(6)
    reference = Reference(sites, estimand)
    rows = reference.rows
    beta = by_lifelines(rows, reference.weights, "time").params_.to_numpy()
    influence = reference.influences(cox_scores(rows, matrix(rows, ["treated", "age"])[:, 1:]), beta)

    result = fitted(sites, COX | {"terms": ["treated", "age"]} | propensity(estimand=estimand))

    assert result.params.to_numpy() == close(beta)
    assert result.cov_params().to_numpy() == close(influence.T @ influence)


def log_survival(rows, arm, until):
    days, events, is_member = (rows[name].to_numpy() for name in ("days", "relapse", "treated"))

    def of(weights):
        leaving, ended = np.zeros((2, 1000), weights.dtype)
        np.add.at(leaving, days.astype(int), weights * (is_member == arm))
        np.add.at(ended, days.astype(int), weights * (is_member == arm) * events)
        return np.log(1 - ended[:until + 1] / np.cumsum(leaving[::-1])[::-1][:until + 1]).sum()

    return of


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:It looks like your weights")
def test_weighted_curves_are_exact_without_limits_and_close_with_them():
    sites = tables(7)
    reference = Reference(sites)
    rows, weights = reference.rows, reference.weights

    exact, hidden = (fitted(sites, CURVES | propensity(), limits) for limits in (NO_LIMITS, Limits()))

    for arm in 0, 1:
        own, shown = (each.table[each.table["group"] == str(arm)].dropna(subset="survival")
                      for each in (exact, hidden))
        curve = lifelines.KaplanMeierFitter().fit(*(rows[name][rows["treated"] == arm]
                                                    for name in ("days", "relapse")),
                                                  weights=weights[rows["treated"] == arm])
        assert own["survival"].to_numpy() == close(curve.predict(own["time"]))
        assert shown["time"].max() > 400
        assert shown["survival"].to_numpy() == pytest.approx(curve.predict(shown["time"]).to_numpy(),
                                                             abs=0.02)
        for row in own.iloc[[20, 100, 200]].itertuples():
            of = log_survival(rows, arm, int(row.time))
            error = np.linalg.norm(reference.influences(lambda theta, each, _, of=of: of(each) - theta,
                                                        [of(weights)]))
            assert row.low == close(row.survival ** np.exp(-1.959963985 * error / np.log(row.survival)))
            near = shown[shown["time"] <= row.time].iloc[-1]
            assert 0.95 < (near["high"] - near["low"]) / (row.high - row.low) < 1.25


@pytest.mark.slow
def test_the_test_of_weighted_curves_is_the_robust_score_test():
    sites = tables(8)
    reference = Reference(sites)
    score = cox_scores(reference.rows, matrix(reference.rows, ["treated"])[:, 1:])
    total = score(np.zeros(1), reference.weights)
    influence = reference.influences(lambda theta, weights, _: score(np.zeros(1), weights) - theta, total)

    result = fitted(sites, CURVES | {"time": "time", "times": {"every": 1, "until": 900}} | propensity())

    assert result.logrank["statistic"] == close(total[0] ** 2 / np.square(influence).sum())


@pytest.mark.parametrize("has_model", [True, False])
def test_a_weighted_table_1_has_the_numbers_of_statsmodels(has_model):
    sites = tables(9)
    for own in sites.values():
        own["pressure"] = own["pressure"].mask(own.index % 4 == 0)
    reference = Reference(sites, "overlap")
    rows = reference.rows.assign(w=reference.weights if has_model else reference.rows["sampling"])

    result = fitted(sites, TABLE | (propensity(estimand="overlap") if has_model
                                    else SAMPLED | {"categories": CATEGORIES}))

    for arm, own in [*rows.groupby("treated"), ("all", rows)]:
        found = {name: (each["groups"] | {"all": each["all"]})[str(arm)]
                 for name, each in result.value.items()}
        assert found["ward"]["counts"] == close(own.groupby("ward")["w"].sum()[CATEGORIES["ward"]])
        for name in "age", "pressure":
            known = own.dropna(subset=name)
            expected = sm.stats.DescrStatsW(known[name], known["w"])
            assert [found[name][key] for key in ("count", "mean", "std", "25%", "50%", "75%")] == close([
                len(known), expected.mean, expected.std * np.sqrt(len(known) / (len(known) - 1)),
                *expected.quantile([0.25, 0.5, 0.75])])
    assert result.effective_sizes["effective sample size"].to_numpy() == close(
        rows.groupby("treated")["w"].agg(lambda each: each.sum() ** 2 / (each**2).sum()))
    assert result.value["age"]["pvalue"] is None and "p" not in result.table


def test_the_balance_and_the_overlap_are_those_of_the_pooled_rows(tmp_path):
    sites = {name: rows.rename(columns={"lab": "<b>lab"}) for name, rows in tables(10).items()}
    reference = Reference(tables(10), "overlap")
    untreated, treated = (own for _, own in reference.rows.groupby("treated"))

    result = fitted(sites, DEATH | propensity(["age", "<b>lab", "ward"], estimand="overlap"))

    balance = result.balance.set_index("variable")
    assert balance.loc["age", "SMD"] == close((treated["age"].mean() - untreated["age"].mean())
                                              / np.sqrt((treated["age"].var() + untreated["age"].var()) / 2))
    assert balance.loc["ward: burns", "treated = 1"] == close((treated["ward"] == "burns").mean())
    assert balance["weighted SMD"].abs().max() < 1e-7 < 0.3 < balance.loc["<b>lab", "SMD"]
    scores = logistic(reference.x @ reference.alpha)
    for group, low, high, count in result.overlap.itertuples(index=False):
        assert 5 <= count == ((scores >= low) & (scores < high) & (reference.treated == int(group[-1]))).sum()
    export_beside(result._document, tmp_path)
    assert {"balance.csv", "overlap.csv", "marginal_effects.csv"} <= {each.name
                                                                      for each in tmp_path.iterdir()}
    texts = {each.stem: "".join(ElementTree.parse(each).getroot().itertext())
             for each in tmp_path.glob("*.svg")}
    assert texts.keys() == {"forest", "balance", "overlap"} and "<b>lab" in texts["balance"]


def test_the_review_says_what_the_weights_are_computed_from():
    analysis = Analysis.of(DEATH | propensity(["age:lab", "ward", "@site"], trim=0.01))

    assert analysis.sources == ["died", "treated", "age", "lab", "ward"] and not analysis.is_by_site
    assert {"weights each row by the fitted probability of its: treated",
            "that probability is explained by: age:lab, ward, @site",
            "least probability that a weight is computed from: 0.01"} <= {*words_of("analysis",
                                                                                    analysis.run_input())}


@pytest.mark.parametrize(("given", "message"), [
    (DEATH | {"weights": {"treatment": "treated"}}, "must be a column, or a model such as"),
    (DEATH | {"weights": {"propensity": {"terms": ["age"]}}}, "weights.propensity needs the key treatment"),
    (DEATH | propensity(estimand="atu"), "weights.propensity.estimand is 'atu', but must be one of ate"),
    (DEATH | propensity(trimm=0.1), "has no key 'trimm' (did you mean trim?)"),
    (DEATH | propensity(trim=5), "must be a number from 1e-06 to 0.25"),
    (DEATH | propensity(estimand="overlap", trim=0.1), "need no trim"),
    (DEATH | propensity(["ward", "died"]), "cannot use 'died', which follows the treatment"),
    (DEATH | propensity(["ward", "treated"]), "'treated' is both explained and used"),
    (DEATH | propensity(["ward", "age:@site"]), "can only be a plain term"),
    (DEATH | propensity() | {"terms": ["age"]}, "it must be among the terms"),
    (DEATH | propensity() | {"errors": "classical"}, "classical errors are wrong"),
    (DEATH | propensity() | {"categories": {"treated": [0, 1, 2]}}, "'treated' needs 2 categories"),
    (TABLE | propensity() | {"group": None}, "it must be the group"),
    (COX | {"weights": "sampling", "baseline": "shared", "times": [1]}, "needs baseline: stratified"),
    (DEATH | {"marginal": "age"}, "must be a term that is categorical"),
    (DEATH | {"marginal": "treated", "terms": ["treated", "dose"],
              "derive": {"dose": {"sum": ["treated", "age"]}}},
     "'dose' cannot stay the same while 'treated' changes")])
def test_a_wrong_question_is_refused(given, message):
    with pytest.raises(AnabranchError, match=re.escape(message)):
        Analysis.of(given)


@pytest.mark.parametrize(("given", "change", "message"), [
    (TABLE | SAMPLED | {"columns": ["age"]}, {"sampling": 0}, "'sampling' must be positive"),
    (DEATH | {"terms": ["treated", "age"], "marginal": "age"}, {}, "'age' must be 0 or 1"),
    (DEATH | propensity(["ward", "@site"]), {"treated": 1}, "all rows of a site have the same treatment"),
    (DEATH | propensity(["ward", "age", "copy"]), {}, "in the propensity model, copy is collinear with age")])
def test_wrong_rows_are_refused(given, change, message):
    sites = {name: rows.assign(copy=rows["age"], **change if name == "county" else {})
             for name, rows in tables(11).items()}

    with pytest.raises(AnabranchError, match=re.escape(message)):
        fitted(sites, given)
