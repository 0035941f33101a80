# SPDX-License-Identifier: Apache-2.0
"""Boosted trees from sums, against XGBoost on the same bins."""

import warnings

import numpy as np
import pytest
from analysis_sites import CATEGORIES, fitted, pd, tables
from tiers import size

from anabranch import AnabranchWarning
from anabranch._questions.analyses.boosting import is_held_out
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits

xgboost = pytest.importorskip("xgboost")
NUMERIC, GRADES = ["age", "tiny", "huge", "exposure"], ["low", "middle", "high"]
OUTCOMES = {"binary:logistic": "died", "multi:softprob": "grade", "reg:squarederror": "cost"}


def boosting(objective="binary:logistic", **more):
    return {"kind": "boosting", "objective": objective, "outcome": OUTCOMES[objective], "num_boost_round": 12,
            "terms": [*NUMERIC, *CATEGORIES],
            "categories": CATEGORIES | ({"grade": GRADES} if OUTCOMES[objective] == "grade" else {}), **more}


def features_of(rows):
    indicators = {f"{name}={value}": (rows[name] == value).where(rows[name].notna()).astype(float)
                  for name, values in CATEGORIES.items() for value in values}
    return rows[NUMERIC].assign(**indicators).astype(np.float32)


def in_bins(rows, found, outcome):
    x = features_of(rows)
    bins = np.column_stack([np.where(x[name].isna(), np.nan, np.searchsorted(edges, x[name], "right"))
                            for name, edges in zip(found.feature_names, found.bin_edges, strict=True)])
    return xgboost.DMatrix(bins, rows[outcome].map(GRADES.index) if outcome == "grade" else rows[outcome])


def reference(rows, found, evaluated=None):
    asked = found.analysis
    names = "objective", "max_depth", "eta", "min_child_weight", "lambda", "alpha", "gamma"
    options = {name: asked[name] for name in names} | {"max_bin": 512, "nthread": 1}
    options |= {"num_class": 3, "base_score": 0.5} if "num_class" in asked else {}
    history = {}
    booster = xgboost.train(
        options, in_bins(rows, found, asked["outcome"]), asked["num_boost_round"], evals_result=history,
        evals=[] if evaluated is None else [(in_bins(evaluated, found, asked["outcome"]), "test")],
        early_stopping_rounds=asked["early_stopping_rounds"], verbose_eval=False)
    return booster, history


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(size(1, full=6)))
@pytest.mark.parametrize("options", [
    {}, {"max_depth": 6, "max_bin": 200, "learning_rate": 0.1, "min_child_weight": 4, "reg_alpha": 0.5,
         "reg_lambda": 3, "gamma": 0.8}])
@pytest.mark.parametrize("objective", OUTCOMES)
def test_trees_equal_xgboost_and_load_there(objective, options, seed, tmp_path):
    sites = tables(seed)
    rows, found = pd.concat(sites.values()), fitted(sites, boosting(objective, **options), NO_LIMITS)

    expected = reference(rows, found)[0].predict(in_bins(rows, found, OUTCOMES[objective]))
    tolerance = 1e-5 * (rows["cost"].std() if objective == "reg:squarederror" else 1)
    np.testing.assert_allclose(found.predict(rows), expected, rtol=0, atol=tolerance)
    found.save_model(tmp_path / "model.json")
    new = pd.concat(tables(seed + 100).values())
    loaded = xgboost.Booster(model_file=tmp_path / "model.json").predict(xgboost.DMatrix(features_of(new)))
    np.testing.assert_allclose(found.predict(new), loaded, rtol=0, atol=tolerance / 10)
    before = fitted(sites, boosting(objective, **options | {"num_boost_round": 1}), NO_LIMITS)
    assert len(found.sums) - len(before.sums) <= 11 * found.analysis["max_depth"]


@pytest.mark.slow
@pytest.mark.parametrize("objective, weight", [*zip(OUTCOMES, [1.25, 2.5, 5], strict=True)])
def test_hidden_histograms_give_the_trees_of_xgboost(objective, weight):
    """No fewer than five rows can have this weight, so XGBoost keeps the limit on rows too."""
    sites = tables(3)
    asked = boosting(objective, num_boost_round=4, min_child_weight=weight, gamma=0.8, reg_lambda=3,
                     validation_fraction=0.2)
    found, rows = fitted(sites, asked, Limits(shows_own=True)), pd.concat(sites.values())
    held_out = np.concatenate([is_held_out(len(each), 0.2) for each in sites.values()])
    booster, history = reference(rows[~held_out], found, rows[held_out])
    expected = booster.predict(in_bins(rows[~held_out], found, OUTCOMES[objective]))
    np.testing.assert_allclose(found.predict(rows[~held_out]), expected, 1e-5)
    assert found.losses == pytest.approx(*history["test"].values(), rel=1e-5)


@pytest.mark.full
@pytest.mark.parametrize("objective", OUTCOMES)
def test_early_stopping_ends_where_xgboost_does(objective):
    sites = tables(7)
    found = fitted(sites, boosting(objective, num_boost_round=200, early_stopping_rounds=3), NO_LIMITS)

    rows = pd.concat(sites.values())
    held_out = np.concatenate([is_held_out(len(each), 0.2) for each in sites.values()])
    booster, history = reference(rows[~held_out], found, rows[held_out])
    assert found.losses == pytest.approx(*history["test"].values(), rel=1e-5)
    assert found.best_iteration == booster.best_iteration == len(found.losses) - 4
    expected = booster[:booster.best_iteration + 1].predict(in_bins(rows, found, OUTCOMES[objective]))
    np.testing.assert_allclose(found.predict(rows)[~held_out], expected[~held_out], 1e-5)


def test_the_model_does_not_depend_on_the_sites():
    sites = tables(8)
    rows = pd.concat(sites.values()).sample(frac=1, random_state=0)
    one, several = (fitted(each, boosting(num_boost_round=2), Limits(shows_own=True))._fit
                    for each in ({"all": rows}, sites))
    del one["profiles"], several["profiles"]  # which are sums over sites, for the check of units
    assert one == several


def test_bins_are_pooled_quantiles_and_keep_codes_apart():
    random = np.random.default_rng(9)
    rows = pd.DataFrame({"skewed": random.lognormal(0, 4, 9000) * random.choice([-1, 1], 9000),
                         "code": random.choice([-2, 0, 1, 2, 1000.5], 9000), "y": random.normal(size=9000),
                         "empty": np.nan})
    found = fitted({"a": rows[:2000], "b": rows[2000:5000], "c": rows[5000:]}, {
        "kind": "boosting", "objective": "reg:squarederror", "outcome": "y", "max_bin": 16, "n_estimators": 1,
        "features": ["skewed", "code", "empty"]})
    skewed, code, _ = (np.bincount(np.searchsorted(edges, rows[name].astype(np.float32), "right"))
                       for name, edges in zip(found.feature_names, found.bin_edges, strict=True))
    assert len(skewed) == 16 and np.abs(skewed / (9000 / 16) - 1).max() < 0.5
    assert code.tolist() == rows["code"].value_counts().sort_index().tolist()


DOSES = {
    "whole numbers": lambda random, rows: random.integers(1, 41, rows),
    "skewed": lambda random, rows: random.lognormal(0, 3, rows),
    "both signs": lambda random, rows: random.normal(0, 1e-6, rows),
    "far from zero": lambda random, rows: random.uniform(1e6, 1.001e6, rows),
    "beside common doses": lambda random, rows: np.where(
        random.random(rows) < 0.5, random.uniform(1, 9, rows), random.choice([2.5, 5, 7.5], rows))}


@pytest.mark.slow
@pytest.mark.parametrize("common", size([-999], full=[0, -999, 5]))
@pytest.mark.parametrize("share", [0.01, 0.1])
@pytest.mark.parametrize("doses", DOSES)
def test_a_column_that_is_mostly_one_value_keeps_its_resolution(doses, share, common):
    random, count = np.random.default_rng(4), 20_000
    given = DOSES[doses](random, count)
    rows = pd.DataFrame({"dose": np.where(is_given := random.random(count) < share, given, common)})
    is_toxic = is_given & (given > np.quantile(given, 0.6))
    rows["harm"] = (random.random(count) < np.where(is_toxic, 0.9, 0.05)) * 1
    options = {"objective": "binary:logistic", "max_depth": 2, "max_bin": 64}
    found, limited = (fitted({"a": rows[:300], "b": rows[300:]}, {
        "kind": "boosting", "outcome": "harm", "terms": ["dose"], "num_boost_round": 10, **options}, limits)
        for limits in (NO_LIMITS, Limits(shows_tree_cells=True)))

    edges, rare = found.bin_edges[0], rows[rows["dose"] != common]
    values = rare["dose"].astype(np.float32)
    bins = values.groupby(np.searchsorted(edges, values, "right")).agg(["size", "nunique"])
    assert len(edges) < 64 and (bins.query("nunique > 1")["size"] <= max(8, 2 * len(rare) / 60)).all()
    booster = xgboost.train(options | {"nthread": 1}, xgboost.DMatrix(rows[["dose"]], rows["harm"]), 10)
    theirs, *ours = (np.square(risk - rare["harm"]).mean() for risk in (
        booster.predict(xgboost.DMatrix(rare[["dose"]])), found.predict(rare), limited.predict(rare)))
    assert max(ours) < theirs + 0.02


def test_the_search_for_bins_follows_no_few_rows():
    values = np.float32([0] * 5000 + [3.14159, 3.14160, 3.14161, 3.14162] + [700.26] * 3 + [700.51] * 3)
    found = fitted({"a": pd.DataFrame({"x": values, "y": np.arange(len(values)) % 2})}, {
        "kind": "boosting", "objective": "binary:logistic", "outcome": "y", "terms": ["x"], "max_depth": 1,
        "num_boost_round": 1})
    assert found.bin_edges[0].tolist() == [700]


def test_a_missing_value_that_training_has_never_seen_is_a_warning():
    sites = tables(11)
    found, new = fitted(sites, boosting(num_boost_round=2)), sites["county"].dropna()[:9]
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        found.predict(new.assign(age=None, sex=None))
    with pytest.warns(AnabranchWarning, match=r"missing in training, .*: 'tiny' \(2 rows\), 'ward' \(9"):
        found.predict(new.assign(tiny=new["tiny"].mask(np.arange(9) < 2), ward=None))


def test_any_column_name_can_be_loaded(tmp_path):
    name = 'größe [cm] <"x">'
    sites = {site: rows.rename(columns={"age": name}) for site, rows in tables(10).items()}
    found = fitted(sites, boosting(terms=[name], categories={}, num_boost_round=2))
    found.save_model(tmp_path / "model.json")
    assert xgboost.Booster(model_file=tmp_path / "model.json").feature_names == ['größe (cm) _"x">']
