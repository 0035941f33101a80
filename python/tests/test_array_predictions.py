# SPDX-License-Identifier: Apache-2.0
"""A dict of arrays with a `predict` method is scored on test data, as a PyTorch module is."""

import unittest

import numpy as np
from offline_join import OfflineFederation
from offline_site import OfflineSite, needs

from anabranch import AnabranchError
from anabranch._questions.evaluations.app_models import outcomes_of
from anabranch._training.loop.score import score
from anabranch._training.model.model import model_of

RANDOM = np.random.default_rng(0)
X = RANDOM.normal(size=(1500, 3))  # more than one batch
Y = X @ [1, -2, 0.5] + RANDOM.normal(size=len(X))


class Linear(dict):
    def predict(self, x):
        return x @ self["w"]


def descend(model, ask, x, y):
    model["w"] -= 0.5 * x.T @ (model.predict(x) - y) / len(y)


def pairwise_auc(outputs, positive):
    return np.mean(outputs[positive, None] > outputs[~positive])


class ArrayPredictionsTest(unittest.TestCase):
    def assert_score(self, model, test, name, value, metric=None):
        found = score(model_of(model), test, metric)
        self.assertEqual(name, found.name)
        self.assertAlmostEqual(value, found.value)

    def test_the_metric_follows_from_outputs_and_targets(self):
        model, classes = Linear(w=np.array([1.0, 0, 0])), np.digitize(-Y, [-1, 1])
        self.assert_score(model, (X, Y > 0), "AUC", pairwise_auc(X[:, 0], Y > 0))
        self.assert_score(model, (X, Y), "R²", 1 - np.mean((X[:, 0] - Y) ** 2) / Y.var())
        self.assert_score(Linear(w=np.eye(3)), (X, classes), "accuracy", np.mean(X.argmax(1) == classes))
        self.assert_score(model, (X, Y), "score", min(Y - X[:, 0]), lambda truth, ours: min(truth - ours))

    def test_scoring_changes_neither_the_model_nor_the_data(self):
        class InPlace(dict):
            def predict(self, x):
                self["calls"] += 1
                x *= 2
                return x[:, 0]

        model, x = InPlace(calls=np.zeros(1)), X.copy()
        score(model_of(model), (x, Y))
        self.assertEqual(0, model["calls"])
        np.testing.assert_array_equal(X, x)

    @needs("pandas", "scipy")
    def test_predict_gets_the_type_of_the_test_inputs(self):
        import pandas as pd
        from scipy import sparse

        class ByName(dict):
            def predict(self, x):
                return x["dose"] * self["w"][0]

        expected, w = pairwise_auc(X[:, 0], Y > 0), np.array([1.0, 0, 0])
        for model, x in [(ByName, pd.DataFrame({"ward": "south", "dose": X[:, 0]})),
                         (ByName, {"dose": X[:, 0]}), (Linear, sparse.csr_matrix(X))]:
            self.assert_score(model(w=w), (x, Y > 0), "AUC", expected)

    def test_a_site_reports_the_score_and_its_baseline(self):
        federation = OfflineFederation(self, Linear(w=np.zeros(3)), 12)
        result = federation.join(Linear(w=np.zeros(3)), descend, (X, Y), test=(X, Y), alone=True)
        best = 1 - np.linalg.lstsq(X, Y, rcond=None)[1][0] / len(Y) / Y.var()
        reported = federation.updates[-1][1]["heldOutScore"]
        np.testing.assert_allclose([result.together.value, result.alone.value, reported], best, atol=1e-4)

    def test_an_evaluation_gets_the_outputs_for_a_pooled_auc(self):
        site = OfflineSite(self, Linear(w=np.ones(3)), descend, test=(X, Y > 0))
        np.testing.assert_allclose(outcomes_of(site.training, 0).scores, X.sum(1))

    def test_the_error_for_a_plain_dict_names_both_remedies(self):
        with self.assertRaisesRegex(AnabranchError, r"`test` as a function.*predict\(x\)"):
            score(model_of({"w": np.ones(3)}), (X, Y))
