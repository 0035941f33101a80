# SPDX-License-Identifier: Apache-2.0
"""No sum or result of an evaluation shows one to four rows, or the rows of fewer than three sites."""

import dataclasses
import types

import evaluation_sites
import numpy as np
import pytest
from analysis_sites import categories_of, memories_of, pd, seats, tables
from evaluation_sites import binary, drawn, evaluated, evaluated_fit
from tiers import size

from anabranch import PrivacyFloor
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import app_models, histograms
from anabranch._questions.evaluations.app_models import noting_counts
from anabranch._questions.evaluations.outcomes import Outcomes
from anabranch._questions.totals.small_cells import is_small

metrics = pytest.importorskip("sklearn.metrics")
CONSENTS = Limits(shows_own=True)
SMALL = [(90, -1), (60, 0), (50, -0.5)]


def passes(cells, least=5):
    """cells: by site, and then in any shape"""
    cells = np.asarray(cells)
    rows, sites = cells.sum(axis=0), (cells > 0).sum(axis=0)
    return ((rows == 0) | (rows >= least) & (sites >= 3)).all()


@pytest.mark.parametrize("seed", range(size(6, full=24)))
def test_every_count_is_a_sum_of_cells_that_pass(seed):
    random = np.random.default_rng(seed)
    output = [np.asarray, np.round, lambda z: np.maximum(z, -1)][seed % 3]
    least, veto = [(5, 1), (9, 1), (5, 4), (5, 1)][seed // 2 % 4]
    sizes = 150, 90, 70, random.integers(1, 30)
    sites = drawn(seed, [(rows, random.uniform(-2, 0)) for rows in sizes], output)
    found = evaluated(sites, {"a": Limits(veto), "b": Limits(min_pooled=least), "c": Limits(), "d": CONSENTS})
    intervals = found.sent("each label in intervals")
    assert intervals and all(passes(each, least) and not is_small(each[0], veto).any() for each in intervals)
    # Any two of these counts can be subtracted, so each must be a sum of the first intervals.
    result, running = found.result, [np.append(0, each.sum(axis=0).cumsum()) for each in intervals]
    points = [*result["roc"], [1 - (result["specificity"] or 1), result["sensitivity"] or 0]]
    for label, known in enumerate(running):
        assert {round((1 - each[label]) * known[-1]) for each in points} <= set(known)
    assert (result["accuracy"] is None) == (None in (result["specificity"], result["sensitivity"]))
    assert "d AUC" not in found.row or passes([np.bincount(each.positive, minlength=2) for each in sites[:3]])


def test_the_groups_of_the_calibration_are_made_of_both_labels_intervals():
    negative = histograms.Histogram(np.array([0, 2, 4, 7, 9]), np.array([0, 9, 14, 20, 25]))
    positive = histograms.Histogram(np.array([0, 3, 7, 9]), np.array([0, 0, 6, 11]))
    edges, below = histograms.common_edges([negative, positive])
    assert (edges.tolist(), below.tolist()) == ([0, 2, 7, 9], [[0, 9, 20, 25], [0, 0, 6, 11]])


def labelled(events, rows=40):
    return [binary(np.linspace(-3, 1 + site / 9, rows), np.arange(rows) * 7 % rows < count)
            for site, count in enumerate(events)]


@pytest.mark.parametrize(("events", "limits"), [((2, 1, 1), Limits()), ((20, 20, 0), Limits()),
                                                ((20, 20, 3), Limits(5))])
def test_a_label_that_fails_leaves_only_the_rows(events, limits):
    found = evaluated(labelled(events), limits)
    assert {name: value for name, value in found.row.items() if value is not None} == {
        "model": "model", "rows": 120}
    assert not found.sent("rows of each label") and "the rows of one label would show" in found.notes


@pytest.mark.parametrize("rows", [(2, 1, 1), (50, 50, 0)])
def test_too_few_rows_or_sites_give_nothing(rows):
    found = evaluated([Outcomes(each, each, each) for each in rows])
    assert found.row["rows"] is None and not found.sent("test rows") and "no pooled score" in found.notes


def test_a_few_wrong_predictions_are_not_counted():
    found = evaluated([Outcomes(rows, rows - 1, rows, metrics={"heldOutAccuracy": 1 - 1 / rows})
                       for rows in (50, 30, 20)])
    assert (found.row["pooled accuracy"], found.row["mean of site accuracy"]) == (None, None)


def test_a_few_missed_events_hide_the_sensitivity_and_the_accuracy():
    found = evaluated([binary(np.linspace(-2, 2, 60), np.isin(np.arange(60), [site, *range(45, 60, 2)]))
                       for site in range(3)])
    assert [found.row[f"pooled {name}"] for name in ("sensitivity", "accuracy")] == [None, None]
    assert found.row["pooled specificity"] == 29 / 51


def test_the_scores_of_a_model_with_two_values_do_not_give_away_a_merged_cell():
    """The AUC, the Brier score and the calibration would each show that two events have the lower value."""
    sites = [binary(np.repeat([0.1, 0.4], 30), np.isin(np.arange(60), [*range(low), *range(30, 40)]))
             for low in (1, 1, 0)]
    found = evaluated(sites)
    assert {name for name, value in found.row.items() if value is not None} == {
        "model", "rows", "events", "pooled accuracy", "pooled sensitivity", "pooled specificity"}
    assert not found.result["calibration"] and "few different values" in found.notes


def test_a_group_of_equal_outputs_does_not_show_the_output_of_another_row():
    sites = drawn(0, [(300, -1)] * 3, lambda z: np.where(z < -1, -2, np.maximum(z, 0) + z / 9))
    sites[0].scores[np.flatnonzero(~sites[0].positive)[0]] = -7.25
    frequent = 1 / (1 + np.exp(2))
    assert not [each for each, _ in evaluated(sites).result["calibration"] if 0 < abs(each - frequent) < 1e-3]


def test_a_label_of_a_few_rows_gets_only_a_few_sums():
    found = evaluated(labelled((3, 3, 3)))
    assert found.row["pooled AUC"] and found.row["observed over expected"]
    assert [found.result[name] for name in ("auc_interval", "average_precision", "brier", "calibration_slope")
            ] == [None] * 4


def test_the_brier_score_of_a_confident_model_does_not_count_its_errors():
    sites = drawn(0, [(60, 0)] * 3, lambda z: z + 9 * np.sign(z))
    sites = [binary(each.scores, (each.scores > 0) ^ (np.arange(60) == 0)) for each in sites]
    found = evaluated(sites)
    assert found.row["pooled Brier score"] is None and "no Brier score" in found.notes


@pytest.mark.parametrize("count", [2, 4])
def test_no_site_sends_its_bins_even_without_masks(count):
    """Two runs differ only in the sites' secrets, so whatever they have in common is in the clear."""
    sites = drawn(0, [*SMALL, (40, 0)][:count])
    first, second = (evaluated(sites, Limits(1, False, shows_own=True), seed) for seed in (1, 2))
    assert first.result == second.result
    for about in "numbers under secret pads", "pairs of rows", "precision at each event":
        parts = list(zip(first.sent(about), second.sent(about), strict=True))
        assert parts and all((one != other).all() for one, other in parts)
    assert all((one.sum(axis=0) != other.sum(axis=0)).all() for one, other in zip(
        first.sent("numbers under secret pads"), second.sent("numbers under secret pads"), strict=True))


def scored(rows, **metrics):
    return Outcomes(rows, metrics=metrics, counts=[name for name in metrics if name.startswith("count")])


def test_without_consent_scores_travel_as_weighted_sums_of_three_sites():
    found = evaluated([scored(10, loss=1, größe=7, rare=3.5), scored(30, loss=2, größe=8, rare=1), scored(
        60, loss=4, größe=-9)])
    assert found.row == {"model": "model", "mean of site größe": -2.3, "mean of site loss": 3.1,
                         "mean of site rare": None, "pooled AUC": None, "pooled accuracy": None, "rows": 100}
    values, _ = found.sent("weighted by its rows")
    assert values.shape == (3, 2 + 1) and not found.sent("own scores")  # the last one counts overflows


def test_a_mean_does_not_show_the_rows_of_the_one_site_that_lacks_it():
    sites = [scored(20, recall=0.5)] * 3
    assert evaluated([*sites, scored(9)]).row["mean of site recall"] is None
    assert evaluated([*sites, *[scored(9)] * 3]).row["mean of site recall"] == 0.5


def test_two_means_do_not_differ_by_one_site():
    found = evaluated([*[scored(20, first=1, second=1)] * 3, scored(20, first=1), *[scored(20)] * 3])
    assert (found.row["mean of site first"], found.row["mean of site second"]) == (1, None)


def test_an_apps_counts_pass_together_and_none_is_left_out():
    found = evaluated([scored(20, count_a=a, count_b=b) for a, b in ((1, 1), (2, 1), (6, 2))])
    assert (found.row["mean of site count_a"], found.row["mean of site count_b"]) == (3, None)


def test_many_names_and_functions_that_report_no_rows():
    names = {f"metric {index} {'語' * 54}": index for index in range(64)}
    found = evaluated([scored(0, **names)] * 3)
    assert {name: found.row[f"mean of site {name}"] for name in names} == names and found.row["rows"] is None


def test_a_site_that_consents_shows_its_own_score_if_three_others_remain():
    sites = drawn(0, [*SMALL, (80, 0)])
    found = evaluated(sites, dict.fromkeys("abc", Limits()) | {"d": CONSENTS})
    own = [metrics.roc_auc_score(each.positive, each.scores) for each in sites]
    assert [found.row[f"{site} AUC"] for site in "abcd"] == [None] * 3 + [pytest.approx(own[3])]
    assert found.row["mean of site AUCs"] == pytest.approx(np.average(own, weights=[90, 60, 50, 80]))


def test_consenting_sites_do_not_expose_the_others():
    found = evaluated([scored(20 + each, loss=each) for each in range(4)],
                      {"a": CONSENTS, "b": Limits(), "c": CONSENTS, "d": CONSENTS})
    assert [found.row[f"{site} loss"] for site in "abcd"] == [None, None, None, 3]
    assert "some sites do not show their own loss" in found.notes


@pytest.mark.parametrize(("events", "veto", "shown"), [(3, None, "cd"), (7, None, "abcd"), (7, 8, "")])
def test_an_own_score_has_no_small_cell_and_leaves_none(events, veto, shown):
    found = evaluated(labelled((12, events, 12, 12)), dict.fromkeys("acd", CONSENTS) | {
        "b": dataclasses.replace(CONSENTS, min_cell=veto)})
    assert {*shown} <= (own := {site for site in "abcd" if found.row.get(f"{site} AUC") is not None})
    assert own == {*shown} or veto and "b" not in own


def test_the_floor_withholds_rows_and_metrics():
    floors = [PrivacyFloor(min_rows=41), PrivacyFloor(metrics=["heldOutAuc"]),
              PrivacyFloor(metrics=["scoreHistogram"]), PrivacyFloor(min_rows=40)]
    sites = zip(labelled([12] * 4), floors, strict=True)
    found = evaluated([own.within(floor, print) for own, floor in sites], CONSENTS)
    assert [found.row[f"{site} AUC"] is not None for site in "abcd"] == [False, True, False, True]
    assert (found.row["rows"], found.row["events"], found.result["withheld"]) == (80, 24, ["a", "b"])


def test_a_site_can_object_to_the_contributing_sites_before_any_value_leaves(monkeypatch):
    def refuse(sites):
        raise LookupError(*sites)

    monkeypatch.setattr(evaluation_sites, "seats", lambda *given: {
        name: dataclasses.replace(seat, on_sites=refuse) for name, seat in seats(*given).items()})
    with pytest.raises(LookupError, match="'a', 'c', 'e'"):
        evaluated([scored(9), Outcomes(9, is_withheld=True), scored(9), Outcomes(), scored(0, loss=1)])


def test_the_integers_of_an_apps_function_are_counts(tmp_path):
    counts, returned = set(), {"tp": np.int64(2), "fp": 0, "recall": 1.0, "heldOutSamples": 9}
    function = noting_counts(lambda: returned | {"curve": np.ones(3)}, counts)
    training = types.SimpleNamespace(evaluate=lambda *_: function() and returned, _test=None, warn=print)
    own = app_models.scored(training, {"assignment": {}}, {}, counts)
    assert (own.rows, list(own.metrics), {*own.metrics} - counts) == (9, ["tp", "fp", "recall"], {"recall"})


def model_with(**where):
    return FittedModel.of(Analysis.of({"kind": "glm", "family": "binomial", "outcome": "died", "where": where,
                                       "terms": ["exposure", "sex"], "categories": categories_of("sex")}),
                          {"params": [-0.5, 0.1, 0.4]})


def test_a_fitted_model_counts_the_flow_of_the_sites_that_send_totals():
    sites = tables(9, {"a": 300, "silent": 100, "b": 200, "c": 250})
    found = evaluated_fit(model_with(age={"min": 60}), sites, CONSENTS,
                          {"silent": PrivacyFloor(metrics=["heldOutAuc"])})
    rows = pd.concat(sites[name] for name in "abc")
    used = rows[rows.age >= 60].dropna(subset="sex")
    assert [each["remaining"] for each in found.result["flow"]] == [750, (rows.age >= 60).sum(), len(used)]
    assert found.row["pooled AUC"] == pytest.approx(
        metrics.roc_auc_score(used.died, 0.1 * used.exposure + 0.4 * (used.sex == "M")), abs=1e-3)
    assert (found.result["withheld"], found.row["silent AUC"]) == (["silent"], None)


def test_two_evaluations_do_not_differ_by_one_row(tmp_path):
    sites = {name: rows.dropna() for name, rows in tables(3, dict.fromkeys("abcd", 150)).items()}
    files = {name: tmp_path / f"{name}.csv" for name in sites}
    for name, rows in sites.items():
        rows.to_csv(files[name], index=False)
    costs = np.sort(pd.concat(sites.values()).cost)
    first, second = (evaluated_fit(model_with(cost={"min": float(costs[rank] + costs[rank - 1]) / 2}), files,
                                   memories=memories_of(files, tmp_path), seed=rank) for rank in (100, 101))
    assert first.row["rows"] == len(costs) - 100 >= second.row["rows"] + 5 and "further rows" in second.notes


def test_a_site_that_permits_only_its_score_can_validate_a_fitted_model_alone():
    found = evaluated_fit(model_with(), {"b": tables(1, {"a": 9, "b": 200})["b"]}, CONSENTS,
                          {"b": PrivacyFloor(metrics=["heldOutAuc"])})
    assert found.row["b AUC"] and found.row["rows"] is None
