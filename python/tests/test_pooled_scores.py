# SPDX-License-Identifier: Apache-2.0
"""Pooled scores from summed histograms, against scikit-learn on the pooled rows."""

import types

import numpy as np
import pytest
from test_statistics import averaged

from anabranch._questions.totals.evaluation import binary_outcomes
from anabranch._questions.totals.outcomes import LAYOUT, Outcomes
from anabranch._questions.totals.pooled_scores import pooled
from anabranch._researcher.evaluations import _evaluation

metrics = pytest.importorskip("sklearn.metrics")


def sigmoid(z):
    return 1 / (1 + np.exp(-z))


# The model's output for a risk z, and the threshold of its prediction.
OUTPUTS = {
    "logits": (lambda z: z, 0), "large logits": (lambda z: 1e4 * z, 0),
    "nearly equal logits": (lambda z: 5 + z / 200, 0), "few values": (np.round, 0),
    "probabilities": (sigmoid, 0.5), "near 0": (lambda z: sigmoid(z - 25), 0.5),
    "nearly equal and near 0": (lambda z: 1e-6 * (1 + z / 100), 0.5),
    "near 1": (lambda z: sigmoid(z + 11), 0.5),
}


def sites(seed):
    """The sites differ in their risk, so the pooled AUC is far from the mean of theirs."""
    random = np.random.default_rng(seed)
    risks = [random.normal(shift, 1, rows) for shift, rows in ((-4, 9000), (-1, 2000), (1, 300))]
    return risks, [(random.random(len(z)) < sigmoid(z)).astype(int) for z in risks]


def pooled_of(outputs, labels):
    outcomes = map(binary_outcomes, outputs, labels, strict=True)
    return pooled(averaged(LAYOUT, [each.totals for each in outcomes]))


@pytest.mark.parametrize("name", OUTPUTS)
def test_auc_and_accuracy_are_those_of_the_pooled_rows(name):
    (output, threshold), (risks, labels) = OUTPUTS[name], sites(len(name))
    labels[2][:] = 1  # this site has no AUC of its own
    outputs = [output(z).astype(np.float32) for z in risks]
    found, scores, truth = pooled_of(outputs, labels), np.concatenate(outputs), np.concatenate(labels)
    assert found["auc"] == pytest.approx(metrics.roc_auc_score(truth, scores), abs=1e-3)
    assert found["accuracy"] == metrics.accuracy_score(truth, scores > threshold)
    assert metrics.auc(*np.transpose(found["roc"])) == pytest.approx(found["auc"], abs=2e-3)


@pytest.mark.parametrize(("shift", "output"), [
    (0, lambda z: z[:, None]), (0, lambda z: np.column_stack([3 - z / 2, 3 + z / 2])),
    (-40, lambda z: np.column_stack([sigmoid(-z), sigmoid(z)]))])
def test_calibration_is_that_of_the_pooled_deciles(shift, output):
    from sklearn.calibration import calibration_curve

    risks, labels = sites(1)
    found = pooled_of([output(z + shift).astype(np.float32) for z in risks], labels)
    observed, predicted = calibration_curve(
        np.concatenate(labels), sigmoid(np.concatenate(risks) + shift), n_bins=10, strategy="quantile")
    np.testing.assert_allclose(np.transpose(found["calibration"])[0], predicted, rtol=0.01)
    np.testing.assert_allclose(np.transpose(found["calibration"])[1], observed, atol=0.005)


def test_several_classes_have_a_pooled_accuracy_and_no_auc():
    found = pooled(averaged(LAYOUT, [Outcomes(10, 1, 10).totals, Outcomes(90, 80, 90).totals]))
    assert (found["rows"], found["accuracy"], found["auc"]) == (100, 0.81, None)


@pytest.mark.parametrize("name", ["logits", "few values", "probabilities"])
def test_the_other_scores_are_those_of_the_pooled_rows(name):
    (output, threshold), (risks, labels) = OUTPUTS[name], sites(7)
    outputs = [output(z[:700]).astype(np.float32) for z in risks]
    found = pooled_of(outputs, labels := [each[:700] for each in labels])
    scores, truth = np.concatenate(outputs), np.concatenate(labels)
    assert [found["specificity"], found["sensitivity"]] == list(
        metrics.recall_score(truth, scores > threshold, average=None))
    precision = metrics.average_precision_score(truth, scores)
    assert found["average_precision"] == pytest.approx(precision, abs=1e-3)
    # DeLong's variance, from all pairs of a positive and a negative row.
    wins = (np.sign(scores[truth == 1, None] - scores[truth == 0]).astype(float) + 1) / 2
    error = np.sqrt(sum(wins.mean(axis).var(ddof=1) / wins.shape[1 - axis] for axis in (0, 1)))
    assert found["auc_interval"] == pytest.approx(wins.mean() + np.array([-1.96, 1.96]) * error, abs=1e-4)


CROWDED = {
    "an untrained model": lambda z: sigmoid(z * 1e-4), "in one bin": lambda z: 0.6 + z * 1e-7,
    "in one bin, with outliers": lambda z: np.where(z > 3, 0.9, 0.6 + z * 1e-7),
    "logits with an offset": lambda z: 1000 + z / 50, "beyond the bins": lambda z: 1e12 * z,
}


def evaluated(output, least=1):
    """Returns the result of an evaluation run, and the error of its AUC."""
    risks, labels = sites(3)
    outputs = [output(z) for z in risks]
    outcomes = [each._replace(least=least) for each in map(binary_outcomes, outputs, labels, strict=True)]
    totals = averaged(LAYOUT, [each.totals for each in outcomes])
    result = _evaluation(types.SimpleNamespace(id=1, start_from="1"), totals, {"a": {}})
    exact = metrics.roc_auc_score(np.concatenate(labels), np.concatenate(outputs))
    return result, result["auc"] and abs(result["auc"] - exact)


@pytest.mark.parametrize("least", [1, 5])
@pytest.mark.parametrize("name", CROWDED)
def test_outputs_that_the_bins_cannot_tell_apart_give_no_pooled_ranking(name, least):
    result, _ = evaluated(CROWDED[name], least)
    assert [result[key] for key in ("auc", "auc_interval", "average_precision", "roc")] == [None] * 3 + [[]]
    assert dict(result["row"])["pooled AUC"] is None and dict(result["row"])["pooled accuracy"] is not None
    [note] = result["notes"]
    assert "there is no pooled AUC" in note


@pytest.mark.parametrize("output", [
    *(output for output, _ in OUTPUTS.values()), lambda z: np.sign(z + 3), lambda z: np.maximum(z, 0),
    lambda z: sigmoid(z + 25).astype(np.float32)])
def test_distinct_outputs_and_true_ties_get_no_warning(output):
    result, error = evaluated(output)
    assert (result["notes"], result["max_error"]["auc"]) == ([], 0) and error < 1e-3


@pytest.mark.parametrize("seed", range(12))
def test_the_auc_of_outputs_of_any_spread_is_within_a_hundredth_or_absent(seed):
    random = np.random.default_rng(seed)
    center, spread = random.choice([0.5, 0.031, 0.97, -7.3, 4e4]), 10 ** random.uniform(-8, -3)
    result, error = evaluated(lambda z: center * (1 + spread * z * np.sign(center)))
    assert error <= 0.01 if result["auc"] else result["notes"]
