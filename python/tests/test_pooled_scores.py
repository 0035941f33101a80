# SPDX-License-Identifier: Apache-2.0
"""The pooled scores of an evaluation are those of scikit-learn and statsmodels, or absent."""

import re

import numpy as np
import pytest
from evaluation_sites import binary, drawn, evaluated, joined, reference
from tiers import size

from anabranch import AnabranchError
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.evaluations.outcomes import Outcomes, binary_outcomes

sm, expit = pytest.importorskip("statsmodels.api"), pytest.importorskip("scipy.special").expit
pytest.importorskip("sklearn")
UNEQUAL = [(300, -2.5), (120, -1), (30, 0)]
ALONE = Limits(is_masked=False, shows_own=True)
# The model's output for a risk z, and whether that is a logit.
OUTPUTS = {
    "large logits": (lambda z: 1e12 * z, True), "nearly equal logits": (lambda z: 1000 + z * 1e-9, True),
    "few values": (np.round, True), "half are equal": (lambda z: np.maximum(z, -2), True),
    "infinite": (lambda z: np.where(z > 0, np.inf, z), True), "reversed": (np.negative, True),
    "probabilities": (lambda z: expit(z).astype(np.float32), False),
    "near 0": (lambda z: expit(z - 90), False), "near 1": (lambda z: expit(z + 17).astype(np.float32), False)}


def require_right(found, sites, are_logits=True):
    """Returns the names of the scores that are absent."""
    result, exact = found.result, reference(sites, are_logits)
    for name in "rows", "events", "accuracy", "sensitivity", "specificity", "brier", "observed_over_expected":
        assert result[name] is None or result[name] == pytest.approx(exact[name], rel=1e-6), name
    for name, label in ("auc", "AUC"), ("average_precision", "average precision"):
        if result[name] is not None:
            assert abs(result[name] - exact[name]) <= result["max_error"][name] + 1e-9, name
        elif stated := re.search(rf"no pooled {label}\. It lies between ([\d.]+) and ([\d.]+),", found.notes):
            assert float(stated[1]) <= exact[name] <= float(stated[2]), name
    close = max(0.002, exact["standard_error"] / 4)
    for name in "auc", "auc_interval":
        assert result[name] is None or result[name] == pytest.approx(exact[name], abs=close), name
    if result["average_precision"] is not None:
        precision = exact["average_precision"]
        assert result["average_precision"] == pytest.approx(
            precision, abs=max(0.005, np.sqrt(precision * (1 - precision) / exact["events"]) / 2))
    require_exact_curves(result, sites, are_logits)
    absent = {name for name in exact if result.get(name, 0) is None}
    assert not absent or result["notes"]
    return absent


def require_exact_curves(result, sites, are_logits):
    scores, truth = joined(sites)
    order = np.argsort(scores)
    scores, truth = scores[order], truth[order]
    ends = np.append(np.flatnonzero(scores[1:] != scores[:-1]) + 1, [0, len(scores)])
    exact = {(int((~truth[end:]).sum()), int(truth[end:].sum())) for end in ends}
    for point in result["roc"]:
        assert tuple(np.rint(np.multiply(point, [(~truth).sum(), truth.sum()]))) in exact
    starts, values = {0}, np.column_stack([expit(scores) if are_logits else scores, truth])
    for point in result["calibration"]:  # each is the mean of the next rows
        starts = {start + 1 + size for start in starts for size in np.flatnonzero(np.isclose(
            values[start:].cumsum(axis=0) / np.arange(1, len(truth) - start + 1)[:, None], point, 1e-9, 1e-40
        ).all(axis=1))}
    assert starts & {0, len(truth)}


def with_events(seed, rows, events):
    """Sites whose events are the rows with the highest noisy risk."""
    random, found = np.random.default_rng(seed), []
    for count, deaths in zip(rows, events, strict=True):
        risk = random.normal(-3, 1.3, count)
        found.append(binary(risk, np.argsort(np.argsort(-risk - random.logistic(size=count))) < deaths,
                            are_logits=True))
    return found


@pytest.mark.parametrize("events", [(6, 4, 4, 3), (9, 1, 1, 0)])
def test_every_event_counts_also_at_sites_with_few(events):
    sites = with_events(1, (200, 120, 80, 3 + 60 * bool(events[-1])), events)
    found = evaluated(sites)
    assert require_right(found, sites) <= {"accuracy", "sensitivity", "specificity", "average_precision"}
    assert found.row["events"] == sum(events)
    assert found.row["pooled AUC"] == pytest.approx(reference(sites)["auc"], abs=1e-3)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(size(1, full=4)))
def test_ten_sites_with_rare_events_do_not_make_a_model_seem_miscalibrated(seed):
    sites = drawn(seed, [(200, -4.6)] * 10)
    found = evaluated(sites)
    assert not require_right(found, sites) & {"auc", "auc_interval", "observed_over_expected", "brier"}


@pytest.mark.parametrize(("sites", "limits", "absent"), [
    (UNEQUAL, Limits(), set()), (UNEQUAL, Limits(5), set()), (UNEQUAL, NO_LIMITS, set()),
    ([(300, -1)], ALONE, set()), ([(110, -1), (70, 0)], ALONE, set())])
def test_ordinary_outputs_give_the_scores_and_the_calibration_line(sites, limits, absent):
    sites = drawn(4, sites)
    found = evaluated(sites, limits)
    assert require_right(found, sites) - {"accuracy", "sensitivity", "specificity"} == absent
    logits, truth = joined(sites)
    for name, fit in (("intercept", sm.Logit(truth, np.ones(len(truth)), offset=logits)),
                      ("slope", sm.Logit(truth, sm.add_constant(logits)))):
        fit = fit.fit(disp=0)
        assert [found.row[f"calibration {name}{end}"] for end in ("", " 95% low", " 95% high")
                ] == pytest.approx([fit.params[-1], *fit.conf_int()[-1]], abs=1e-6)


def test_a_site_that_validates_alone_gets_exact_scores():
    sites = drawn(2, [(150, -1)])
    found, exact = evaluated(sites, ALONE), reference(sites)
    for name in "auc", "auc_interval", "average_precision":
        assert found.result[name] == pytest.approx(exact[name], abs=1e-7)
    assert found.row["a AUC"] == found.row["mean of site AUCs"] == pytest.approx(exact["auc"])


@pytest.mark.parametrize("sites", [UNEQUAL, pytest.param(UNEQUAL[:2], marks=pytest.mark.full)])
@pytest.mark.parametrize("name", OUTPUTS)
def test_unlike_outputs(name, sites):
    output, are_logits = OUTPUTS[name]
    sites = drawn(len(name), sites, output, are_logits=are_logits)
    found = evaluated(sites, Limits() if sites[2:] else ALONE)
    absent = require_right(found, sites, are_logits)
    assert "auc" not in absent or name in ("few values", "near 1")
    assert name not in ("infinite", "large logits") or "no calibration intercept or" in found.notes


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(size(2, full=40)))
def test_random_studies(seed):
    random = np.random.default_rng(seed)
    output, are_logits = [(np.asarray, True), *OUTPUTS.values()][random.integers(10) * (seed % 2)]
    sizes = [*random.choice([3, 30, 150, 900], random.integers(5)), 300]
    sites = drawn(seed, [(rows, random.uniform(-3.5, 1)) for rows in sizes], output, random.choice([1, 3]),
                  are_logits)
    limits = [Limits(), Limits(), Limits(5), Limits(min_pooled=11)][random.integers(4)]
    require_right(evaluated(sites, limits if sizes[2:] else ALONE), sites, are_logits)


@pytest.mark.slow
def test_a_large_table_has_deciles():
    sites = drawn(0, [(3000, -1), (2000, -0.8), (1500, -1.2)], spread=1)
    found = evaluated(sites)
    assert not require_right(found, sites) and len(found.result["calibration"]) == 10


def test_a_score_of_a_few_points_is_exact_if_all_its_cells_pass():
    sites = drawn(0, UNEQUAL[:2] * 2, lambda z: np.sign(z + 1))
    found = evaluated(sites)
    assert not require_right(found, sites) and found.result["max_error"]["auc"] == 0


def test_a_few_rows_beside_frequent_values_leave_the_auc():
    sites = drawn(0, [(2000, -1)] * 3, lambda z: np.sign(z + 1))
    sites[0].scores[:2] = 0.3
    assert "auc" not in require_right(evaluated(sites), sites)


def test_an_auc_that_the_intervals_leave_in_doubt_is_absent():
    sites = [binary(np.repeat([-2, -1], 30), np.isin(np.arange(60), [*range(low), *range(30, 40)]))
             for low in (1, 1, 0)]
    found = evaluated(sites)
    assert "auc" in require_right(found, sites) and "no pooled AUC. It lies between" in found.notes


def test_rows_of_one_label_have_only_their_share_of_right_predictions():
    found = evaluated([binary(np.linspace(-3, 1, 21), [0] * 21)] * 3)
    assert [found.result[name] for name in ("events", "specificity", "auc")] == [0, 16 / 21, None]


def test_two_outputs_are_probabilities_or_logits():
    z, labels = np.array([-30.0, 0.5, 2]), np.array([0, 1, 1])
    logits, chances = (binary_outcomes(np.column_stack(each), labels)
                       for each in ([3 - z / 2, 3 + z / 2], [expit(-z), expit(z)]))
    assert (logits.has_logits, chances.has_logits) == (True, False)
    np.testing.assert_allclose([expit(logits.scores), chances.scores], [expit(z)] * 2)


def test_several_classes_have_a_pooled_accuracy_and_no_auc():
    found = evaluated([Outcomes(10, 1, 10), Outcomes(3, 2, 3), Outcomes(87, 78, 87)])
    assert (found.row["rows"], found.row["pooled accuracy"], found.row["pooled AUC"]) == (100, 0.81, None)


def test_an_output_that_is_no_number_is_refused():
    with pytest.raises(AnabranchError, match="not a number for some test rows"):
        binary([0.1, np.nan], [0, 0])
