# SPDX-License-Identifier: Apache-2.0
"""Turns the outcome of an evaluation's sums into its result.json."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.optional import optional
from anabranch._questions.evaluations.site_scores import AUC, LABELS

_BINARY = {"events": "events", "sensitivity": "pooled sensitivity", "specificity": "pooled specificity",
           "average_precision": "pooled average precision", "brier": "pooled Brier score",
           "observed_over_expected": "observed over expected",
           "calibration_intercept": "calibration intercept", "calibration_slope": "calibration slope"}
_INTERVALS = "auc", "calibration_intercept", "calibration_slope"


def mean_label(metric: str) -> str:
    return f"mean of site {'AUCs' if metric == AUC else LABELS.get(metric, metric)}"


def report(found: Document, sites: Sequence[str], model: object, dataset: str | None = None) -> Document:
    """The row is a list of pairs, because the order of its columns matters.

    dataset: on which a fitted model was scored. An app chooses its own data and its own score
    """
    intervals = [f"{key}_interval" for key in _INTERVALS]
    result: Document = dict.fromkeys(["auc", "accuracy", *_BINARY, *intervals])
    result |= {"roc": [], "calibration": [], "max_error": {}, **found, "sites": sorted(sites)}
    means, own = result.pop("means"), result.pop("own")

    def interval(key: str, label: str) -> list[list[object]]:
        ends = zip(("low", "high"), result.get(f"{key}_interval") or (None, None), strict=True)
        return [[f"{label} 95% {end}", value] for end, value in ends if key in _INTERVALS]

    row: list[list[object]] = [["model", model]]
    for metric, mean in means.items():
        row += [[f"{site} {LABELS.get(metric, metric)}", own[metric].get(site)]
                for site in sorted(sites) if metric in own]
        row.append([mean_label(metric), mean])
    row += [["pooled AUC", result["auc"]], ["pooled accuracy", result["accuracy"]], ["rows", result["rows"]]]
    if result.pop("is_binary", False):
        row += interval("auc", "pooled AUC")
        for key, label in _BINARY.items():
            row += [[label, result[key]], *interval(key, label)]
    if dataset is not None:
        row.append(["dataset", dataset])
        if "heldOutScore" in means:
            row.append(["score", "R²"])
    return result | {"row": row}


def as_frame(results: Sequence[Document]) -> Any:
    """A pandas DataFrame with a row for each model."""
    frame = optional("pandas", "tables").DataFrame([dict(each["row"]) for each in results])
    frame.attrs.update({curve: [each[curve] for each in results] for curve in ("roc", "calibration")})
    frame.attrs.update({name: [each.get(name) for each in results]  # results of release 0.3 lack these
                        for name in ("grouped", "withheld", "max_error", "flow")})
    return frame.set_index("model") if results else frame
