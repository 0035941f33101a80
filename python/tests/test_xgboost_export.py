# SPDX-License-Identifier: Apache-2.0
"""Exported trees predict alike in XGBoost. `.ci/run xgboost` also tries its oldest and newest release."""

import numpy as np
import pytest
from analysis_sites import fitted, pd

pytestmark = pytest.mark.full  # the part `xgboost` names this file, and so runs it on every commit
xgboost = pytest.importorskip("xgboost")
OUTCOMES = {
    "a risk": ("binary:logistic", lambda score: (score > 0.4) * 1),
    "a rare event": ("binary:logistic", lambda score: (score > 3) * 1),
    "classes": ("multi:softprob", lambda score: np.digitize(score, [-1, 1])),
    "a cost": ("reg:squarederror", lambda score: 8837 + 1000 * score),
    "a large loss": ("reg:squarederror", lambda score: -3e11 + 1e11 * score),
    "a small value": ("reg:squarederror", lambda score: 1e-2 * score)}


@pytest.mark.parametrize("outcome", OUTCOMES)
def test_exported_trees_predict_the_same(outcome, tmp_path):
    random, (objective, of_score) = np.random.default_rng(41), OUTCOMES[outcome]
    normal = random.normal(size=(4, 1500))
    x = pd.DataFrame({"tiny": 1e-11 * normal[0], "huge": 1e13 * normal[1], "whole": (9 * normal[2]).round()})
    x = x.mask(random.random(x.shape) < 0.05).astype(np.float32)
    found = fitted({"a": x.assign(y=of_score(normal.sum(axis=0)))}, {
        "kind": "boosting", "objective": objective, "outcome": "y", "terms": list(x), "num_boost_round": 4,
        **({"num_class": 3} if outcome == "classes" else {})})

    found.save_model(tmp_path / "model.json")
    booster, expected = xgboost.Booster(model_file=tmp_path / "model.json"), found.predict(x)
    assert expected.std() > 0
    tolerance = 1e-5 * np.abs(expected).max()
    np.testing.assert_allclose(booster.predict(xgboost.DMatrix(x)), expected, 0, tolerance)
