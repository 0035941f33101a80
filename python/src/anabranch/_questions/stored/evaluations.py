# SPDX-License-Identifier: Apache-2.0
"""Decodes the evaluations of releases 0.3 to 0.5, in which each site grouped and withheld its own rows.

Their first round counts scores in logarithmic bins. The second divides each bin by its share of them, and
counts by label.
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Mapping, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.evaluations.calibration import NORMAL_975
from anabranch._questions.evaluations.report import mean_label
from anabranch._questions.evaluations.site_scores import LABELS
from anabranch._questions.stored.digits import Field, Layout, Totals
from anabranch._questions.totals import flow

ROC_POINTS = 200
DECILES = 10
TOLERATED_TIES = 0.01  # the worst-case error of an AUC that is shown
LIMIT = "privacy.min_cell, which defaults to min_rows and at least 5"

# Binary fractions, so that every platform computes the same edges. 0, 0.5 and 1 are among them.
_STEPS = np.array([math.ldexp(quarter, power - 2) for power in range(-150, 32) for quarter in range(4, 8)])
COARSE = np.unique(np.concatenate([-_STEPS, [0], _STEPS, 1 - _STEPS[_STEPS < 0.5]]))
DIVISIONS = 4_000
FINE_BINS = len(COARSE) + 1 + DIVISIONS
LAYOUT = Layout([
    {"scores": Field(len(COARSE) + 1)},
    {"negative": Field(FINE_BINS), "positive": Field(FINE_BINS), "rows": Field(1), "logits": Field(1),
     "correct": Field(1), "labelled": Field(1)}])

# Metrics by which a site says what its limits have changed. The first three exceed the affected rows.
GROUPED = "groupedRows"  # on the wrong side of any one threshold
MISCOUNTED = "miscountedRows"  # of each label, or of all, whose prediction is counted wrongly
RARE_LABEL = "withheldRows"  # of the label that is left out
WITHHELD = "withheldTotals"  # 1 if the site has sent zeros
LIMIT_METRICS = GROUPED, MISCOUNTED, RARE_LABEL, WITHHELD


def layout_of(with_flow: FittedModel | None) -> Layout:
    """with_flow: the model, if the run has counted the rows that its criteria exclude"""
    if not with_flow:
        return LAYOUT
    length = flow.length(with_flow.analysis.preparation) + 1  # and the incomplete rows
    return Layout([LAYOUT.fields[0], {**LAYOUT.fields[1], "flow": Field(length)}])


def result_of(totals: list[Totals], sites: Mapping[str, Mapping[str, float]], model: object,
              with_flow: FittedModel | None, first: Sequence[str]) -> Document:
    """sites: the metrics of each. model: its label. first: the metrics that begin the row"""
    pooled = _pooled(totals) | _effect_of_limits(totals[-1], sites)
    pooled = _with_effect_of_ties(pooled, totals)
    reported = {name for metrics in sites.values() for name in metrics}
    reported -= {"heldOutSamples", *LIMIT_METRICS}
    row: list[list[object]] = [["model", model]]
    for metric in sorted(reported, key=lambda name: (name not in first, name)):
        if not metric.startswith("anabranch."):
            row += [[f"{site} {LABELS.get(metric, metric)}", sites[site].get(metric)]
                    for site in sorted(sites)]
            values = [metrics[metric] for metrics in sites.values() if metric in metrics]
            row.append([mean_label(metric), statistics.fmean(values)])
    row += [["pooled AUC", pooled["auc"]], ["pooled accuracy", pooled["accuracy"]],
            ["rows", pooled["rows"] or None]]
    if pooled["calibration"]:  # the task is binary
        low, high = pooled["auc_interval"] or (None, None)
        row += [["pooled AUC 95% low", low], ["pooled AUC 95% high", high],
                *([f"pooled {name.replace('_', ' ')}", pooled[name]]
                  for name in ("sensitivity", "specificity", "average_precision"))]
    if with_flow:
        preparation, counts = with_flow.analysis.preparation, list(totals[-1]["flow"])
        incomplete = counts.pop(len(preparation.criteria))
        pooled["flow"], notes = flow.report(preparation, counts, pooled["rows"], incomplete, is_shared=True)
        notes += ["the flow of rows lacks those that sites have withheld"] * bool(pooled["withheld"])
        pooled["notes"] += notes
    return {**pooled, "sites": sorted(sites), "row": row}


def fine_edges(counts: list[int]) -> Array:
    rows, edges = max(1, sum(map(abs, counts))), [COARSE]
    for low, high, count in zip(COARSE[:-1], COARSE[1:], counts[1:-1], strict=True):
        if (parts := 1 + abs(count) * DIVISIONS // rows) > 1:
            edges.append(low + (high - low) * (np.arange(1, parts) / parts))
    return np.unique(np.concatenate(edges))


def _pooled(rounds: list[Totals]) -> Document:
    """Everything rests on the second round, so a site that has dropped out is in none of it."""
    edges, totals = fine_edges(rounds[0]["scores"]), rounds[1]
    negative, positive = (np.array(totals[name][:len(edges) + 1], float) for name in ("negative", "positive"))
    (correct,), (labelled,), both = totals["correct"], totals["labelled"], negative + positive
    result: Document = {"rows": totals["rows"][0], "accuracy": correct / labelled if labelled else None,
                        "auc": None, "auc_interval": None, "sensitivity": None, "specificity": None,
                        "average_precision": None, "roc": [], "calibration": []}
    if labelled or not both.any() or both.sum() != result["rows"]:
        return result | ({"accuracy": None} if both.any() else {})
    high = np.append(edges, np.inf)
    are_logits = totals["logits"][0] or both[(high < 0) | (high > 1)].any()
    predicted = high > (0 if are_logits else 0.5)
    result["accuracy"] = float(np.where(predicted, positive, negative).sum() / both.sum())
    for name, counts, hits in ("sensitivity", positive, predicted), ("specificity", negative, ~predicted):
        result[name] = float(counts[hits].sum() / counts.sum()) if counts.any() else None
    middle = (np.append(edges, edges[-1]) + np.append(edges[0], edges)) / 2
    chance = np.exp(-np.logaddexp(0, -middle)) if are_logits else np.clip(middle, 0, 1)
    result["calibration"] = _calibration(chance, positive, both)
    if negative.any() and positive.any():
        pairs = positive @ (np.cumsum(negative) - negative / 2)
        auc = float(pairs / positive.sum() / negative.sum())
        result.update(auc=auc, auc_interval=_interval(negative, positive, auc), roc=_roc(negative, positive),
                      average_precision=_average_precision(negative, positive))
    return result


def _interval(negative: Array, positive: Array, auc: float) -> list[float] | None:
    """The 95% confidence interval of DeLong et al. (1988)."""
    if min(negative.sum(), positive.sum()) < 2:
        return None
    variance = 0.0
    for own, others in (positive, negative), (negative[::-1], positive[::-1]):
        beaten = (np.cumsum(others) - others / 2) / others.sum()
        variance += float(own @ np.square(beaten - auc)) / (own.sum() - 1) / own.sum()
    return [min(max(auc + sign * NORMAL_975 * math.sqrt(variance), 0), 1) for sign in (-1, 1)]


def _average_precision(negative: Array, positive: Array) -> float:
    """As in scikit-learn, without interpolation."""
    hits, predicted = np.cumsum(positive[::-1]), np.cumsum((negative + positive)[::-1])
    return float(positive[::-1] @ (hits / np.maximum(predicted, 1)) / positive.sum())


def _effect_of_limits(totals: Totals, sites: Mapping[str, Mapping[str, float]]) -> Document:
    """Names the sites whose limits have changed the totals, and bounds the error in the worst case.

    totals: of the last round
    sites: the metrics of each
    """
    def named(*metrics: str) -> list[str]:
        return sorted(site for site, own in sites.items() if any(metric in own for metric in metrics))

    def rows(metric: str) -> float:
        return sum(max(0, own.get(metric, 0) - 1) for own in sites.values())

    def share(part: float, whole: int) -> float:
        return min(1, part / max(1, whole))

    negative, positive, left_out = sum(totals["negative"]), sum(totals["positive"]), rows(RARE_LABEL)
    # If no threshold has more than n of N scores on its wrong side, their mean rank is off by at most n / N.
    moved, wrong = rows(GROUPED) + left_out, rows(MISCOUNTED) + left_out
    error = {"auc": min(1, share(moved, negative) + share(moved, positive)),
             "sensitivity": share(wrong, positive), "specificity": share(wrong, negative),
             "accuracy": share(wrong, totals["labelled"][0]) if totals["labelled"][0]
             else share(wrong + rows(MISCOUNTED), negative + positive)}
    usual, error["calibration"] = _calibration_errors(
        np.add(totals["negative"], totals["positive"], dtype=float), moved,
        [own[GROUPED] for own in sites.values() if GROUPED in own])
    changed = "accuracy", *(("sensitivity", "specificity") if negative + positive else ())
    notes = {
        GROUPED: f"grouped rows with similar outputs ({LIMIT}). In the worst case, that changes the pooled "
                 f"AUC by {error['auc']:.2g}. Average precision and calibration are approximate too: "
                 f"a decile's observed frequency can be off by about {usual:.2g}, and by "
                 f"{error['calibration']:.2g} in the worst case",
        MISCOUNTED: f"had too few right or wrong predictions to count them exactly ({LIMIT}), so a few "
                    "errors may be counted as none. In the worst case, that changes the pooled "
                    + ", ".join(f"{name} by {error[name]:.2g}" for name in changed),
        RARE_LABEL: "withheld the rows of one label and the site's own score, because that label has too few "
                    f"rows ({LIMIT})",
        WITHHELD: "sent no totals, so the pooled results are of the other sites. A site withholds them if "
                  "privacy.metrics lacks scoreHistogram, if it has too few test rows, or if it requires "
                  "secure aggregation and fewer than three sites send totals"}
    return {"grouped": named(GROUPED, MISCOUNTED), "withheld": named(RARE_LABEL, WITHHELD),
            "max_error": error,
            "notes": [f"{', '.join(named(name))} {text}" for name, text in notes.items() if named(name)],
            "usual_calibration_error": usual}


def _calibration_errors(both: Array, moved: float, groups: list[float]) -> tuple[float, float]:
    """Returns about two standard deviations of the smallest decile's observed frequency, and a bound.

    A group counts whole on one side of a decile's edge. That miscounts each label by at most `moved` rows at
    each of the two edges, and at each site by a number that is about uniform within half a group.

    groups: the size of the groups at each site that has any
    """
    if not both.any():
        return 0, 0
    rows = np.bincount(_deciles(both), both)
    fewest = float(rows[rows > 0].min())
    worst = min(1, 2 * moved / fewest)
    return min(worst, 2 * math.hypot(*groups) / math.sqrt(6) / fewest), worst


def _with_effect_of_ties(result: Document, rounds: list[Totals]) -> Document:
    """Removes the scores that rest on ranks if the outputs are too close for the bins.

    The totals do not show whether the outputs in a bin are equal. They are taken to be if it can hold only 0
    or 1, or if its neighbors are empty and it lacks a tenth of the rows, as with a model of a few categories.
    """
    if result["auc"] is None:
        return result
    high = np.append(fine_edges(rounds[0]["scores"]), np.inf)
    negative, positive = (np.array(rounds[1][name][:len(high)], float) for name in ("negative", "positive"))
    both = negative + positive
    padded = np.pad(both > 0, 1)
    is_crowded = (padded[:-2] | padded[2:] | (both > 0.9 * both.sum())) & ~np.isin(high, (0, 1))
    is_crowded[[0, -1]] = True  # the outermost bins are open
    # A tie counts half, so its pair is off by at most that.
    error = float(negative[is_crowded] @ positive[is_crowded] / 2 / negative.sum() / positive.sum())
    if error <= TOLERATED_TIES:
        return result
    note = ("many outputs agree to about four digits or are beyond ±2^32, so they cannot be ranked, and "
            "there is no pooled AUC, ROC curve or average precision. Read the sites' own AUCs, or let the "
            "model output logits of an ordinary size")
    return result | {"auc": None, "auc_interval": None, "average_precision": None, "roc": [],
                     "notes": [*result["notes"], note]}


def _roc(negative: Array, positive: Array) -> list[list[float]]:
    """Points of (false positive rate, true positive rate), about evenly spaced along the curve."""
    points = np.column_stack([np.append(0, np.cumsum(each[::-1])) / each.sum()
                              for each in (negative, positive)])
    _, kept = np.unique(np.floor(points.sum(axis=1) * ROC_POINTS / 2), return_index=True)
    return list(points[kept].tolist())


def _deciles(both: Array) -> Array:
    """Of each bin."""
    return np.asarray((np.cumsum(both) - both / 2) * DECILES // both.sum(), np.int64)


def _calibration(chance: Array, positive: Array, both: Array) -> list[list[float]]:
    """Points of (mean predicted probability, observed frequency). Deciles also suit rare outcomes."""
    decile = _deciles(both)
    rows, predicted, observed = (np.bincount(decile, each) for each in (both, both * chance, positive))
    return list((np.column_stack([predicted, observed])[rows > 0] / rows[rows > 0, None]).tolist())
