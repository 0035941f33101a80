# SPDX-License-Identifier: Apache-2.0
"""Chooses and computes the metric that fits a model's predictions and the test targets.

Every metric is a function of two arrays with one entry per test row, so that rows can be resampled. Tasks
with many predictions per row are first reduced to counts per row.
"""
from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch.errors import AnabranchError

Measure = Callable[[Array, Array], float]

CHOICES = "auc", "accuracy", "dice", "r2"
IGNORED = -100  # the default ignore_index of PyTorch's losses
VOID = 255  # unlabelled pixels in segmentation masks
ENOUGH_VALUES = 10  # fewer regression targets can have just two values by chance
MAYBE_UNLABELLED = ("the task is ambiguous: besides 0 and 1, the test targets contain only -1 or 255. If "
                    "that marks missing labels, pass metric='auc', 'accuracy' or 'dice'; for a regression, "
                    "pass metric='r2'")


class Scoring(NamedTuple):
    """A metric's name and its arguments. note: what the test set lacks for it."""

    name: str
    answers: Array
    truth: Array
    note: str = ""


def auc(answers: Array, truth: Array) -> float:
    """Share of positive-negative pairs in which the positive scores higher; ties count half."""
    _, ranks, counts = np.unique(answers, return_inverse=True, return_counts=True)
    middle = np.cumsum(counts) - (counts - 1) / 2
    yes = truth > 0
    positive, negative = int(yes.sum()), int((~yes).sum())
    if not positive or not negative:
        return math.nan
    return float((middle[ranks][yes].sum() - positive * (positive + 1) / 2) / (positive * negative))


def macro_auc(answers: Array, truth: Array) -> float:
    """Mean AUC of the labels that have both classes."""
    values = [auc(scores[labels != IGNORED], labels[labels != IGNORED])
              for scores, labels in zip(answers.T, truth.T, strict=True)]
    defined = [value for value in values if not math.isnan(value)]
    return sum(defined) / len(defined) if defined else math.nan


def accuracy(answers: Array, truth: Array) -> float:
    return float(np.mean(answers.argmax(axis=1) == truth))


def element_accuracy(correct: Array, labelled: Array) -> float:
    return float(correct.sum() / labelled.sum()) if labelled.any() else math.nan


def dice(counts: Array, actual: Array) -> float:
    """Mean Dice coefficient (F1) of the classes that occur. counts: true and predicted positives."""
    hits, predicted = counts.sum(axis=0).T
    size = predicted + actual.sum(axis=0)
    return float(np.mean(2 * hits[size > 0] / size[size > 0])) if size.any() else math.nan


def explained(answers: Array, truth: Array) -> float:
    """R², with several targets weighted by their variance."""
    truth = truth.astype(np.float64)
    total = np.square(truth - truth.mean(axis=0)).sum()
    return float(1 - np.square(truth - answers).sum() / total) if total else math.nan


MEASURES: dict[str, Measure] = {
    "AUC": auc, "macro AUC": macro_auc, "accuracy": accuracy, "element accuracy": element_accuracy,
    "Dice": dice, "R²": explained}


def choose(answers: Array, truth: Array, metric: str | None = None) -> Scoring:
    """Applies the named metric, or infers one from the shapes and the targets."""
    found = None
    if answers.dtype.kind != "c" and truth.dtype.kind != "c":
        outputs, targets = _without_unit_axes(answers), _without_unit_axes(truth)
        if outputs.shape == targets.shape and outputs.ndim > 3 and answers.shape[1] == 1:
            # Without its channel axis, the depth of a volume would be taken for channels.
            outputs, targets = (each.reshape(len(each), each.shape[1], -1) for each in (outputs, targets))
        found = _choose(outputs, targets, metric)
    if found is None:
        problem = f"metric={metric!r} does not fit" if metric else "the task is ambiguous"
        raise AnabranchError(
            f"{problem}: the model's output has shape {answers.shape}, and the test targets have shape "
            f"{truth.shape} with {len(np.unique(truth))} distinct values from {truth.min()} to "
            f"{truth.max()}. Pass metric= ({', '.join(map(repr, CHOICES))} or a function of y_true and "
            "y_pred), or pass `test` as a function that takes the model and returns its score")
    return found


def _without_unit_axes(array: Array) -> Array:
    return array.reshape(len(array), *(size for size in array.shape[1:] if size != 1))


def _choose(answers: Array, truth: Array, metric: str | None) -> Scoring | None:
    if answers.shape != truth.shape:
        return None if metric == "r2" else _class_indices(answers, truth, metric)
    if metric == "r2":
        return _regression(answers, truth)
    values = np.unique(truth)
    if set(values[:3].tolist()) <= {0, 1} or set(values[:3].tolist()) <= {-1, 1}:
        axis = _distribution_axis(truth)
        if axis is None:
            return _binary(answers, truth > 0, metric)
        return _classes(np.moveaxis(answers, axis, 1), truth.argmax(axis=axis), metric)
    if answers.dtype.kind in "iu" and metric in (None, "accuracy"):  # the model outputs class indices
        return _elements(answers == truth, truth != IGNORED)
    markers = set(values[:4].tolist()) - {0, 1}
    if len(markers) == 1 and markers <= {-1, IGNORED, VOID} and (len(values) == 3 or IGNORED in markers):
        if metric or IGNORED in markers or VOID in markers and truth.ndim > 2:
            return _partly_labelled(answers, truth, metric)
        return Scoring("R²", answers, truth, MAYBE_UNLABELLED)
    axis = _distribution_axis(truth)
    two_valued = len(values) == 2
    if metric is None:
        # Soft labels could be proportions to regress on, and two values could be class labels.
        ambiguous = axis is not None or two_valued and truth.size >= ENOUGH_VALUES
        return None if ambiguous else _regression(answers, truth)
    if axis is not None:
        return _classes(np.moveaxis(answers, axis, 1), truth.argmax(axis=axis), metric)
    if two_valued and values[0] != IGNORED:
        return _binary(answers, truth == values[1], metric)
    return None


def _distribution_axis(truth: Array) -> int | None:
    """The axis along which the targets are one-hot or sum to 1."""
    if truth.ndim < 2 or truth.min() < 0:
        return None
    return next((axis for axis in (1, truth.ndim - 1) if np.allclose(truth.sum(axis=axis), 1, atol=1e-3)),
                None)


def _regression(answers: Array, truth: Array) -> Scoring:
    constant = (truth == truth[0]).all()
    return Scoring("R²", answers, truth, "R² is undefined: all test targets are equal" if constant else "")


def _class_indices(answers: Array, truth: Array, metric: str | None) -> Scoring | None:
    """One output per class, and targets that are class indices."""
    if answers.ndim != truth.ndim + 1:
        return None
    first, last = answers.shape[2:] == truth.shape[1:], answers.shape[:-1] == truth.shape
    if not first and not last or first and last and answers.ndim == 3 and metric is None:
        return None
    answers = answers if first else np.moveaxis(answers, -1, 1)
    classes, labels = answers.shape[1], truth.astype(np.int64)
    if not np.array_equal(labels, truth):
        return None
    if classes == 2 and truth.ndim == 1 and np.isin(labels, (-1, 1)).all():
        labels = np.maximum(labels, 0)
    if truth.ndim > 2 and classes == 2 and np.isin(labels, (0, VOID)).all():  # a black and white image
        labels = np.minimum(labels, 1)
    elif truth.ndim > 2 and classes <= VOID:
        labels[labels == VOID] = IGNORED
    if not ((labels == IGNORED) | (labels >= 0) & (labels < classes)).all() or (labels == IGNORED).all():
        return None
    return _classes(answers, labels, metric)


def _classes(answers: Array, labels: Array, metric: str | None) -> Scoring | None:
    """answers: with the classes on axis 1."""
    classes, labelled = answers.shape[1], labels != IGNORED
    if metric == "dice" or metric is None and labels.ndim > 2:
        predicted = np.where(labelled, answers.argmax(axis=1), IGNORED)
        return _overlap((predicted == each, labels == each) for each in range(classes))
    if labels.ndim > 1:
        return None if metric == "auc" else _elements(answers.argmax(axis=1) == labels, labelled)
    answers, labels = answers[labelled], labels[labelled]
    if metric == "accuracy" or metric is None and classes > 2:
        return Scoring("accuracy", answers, labels)
    if classes == 2:
        return _binary(answers[:, 1] - answers[:, 0], labels == 1, "auc")
    if _distribution_axis(answers) is None:  # logits of different rows are not comparable
        answers = answers - np.logaddexp.reduce(answers.astype(np.float64), axis=1, keepdims=True)
    return _binary(answers, labels[:, None] == np.arange(classes), "auc")


def _binary(answers: Array, positive: Array, metric: str | None) -> Scoring | None:
    """Each output scores one yes-or-no target."""
    if metric == "auc" or metric is None and positive.ndim <= 2:
        if positive.ndim > 2:
            return None
        return Scoring("AUC" if positive.ndim == 1 else "macro AUC", answers, positive, _missing(positive))
    are_probabilities = answers.min() >= 0 and answers.max() <= 1
    predicted = answers > (0.5 if are_probabilities else 0)
    if metric == "accuracy":
        if positive.ndim == 1:
            return Scoring("accuracy", np.column_stack([~predicted, predicted]), positive)
        return _elements(predicted == positive, np.ones_like(positive))
    if positive.ndim == 2 or positive.ndim > 3:  # labels or channels on axis 1
        return _overlap([(predicted[:, each], positive[:, each]) for each in range(positive.shape[1])])
    note = "" if positive.any() else "Dice is not informative: the test set has no positive class (label 1)"
    return _overlap([(predicted, positive)])._replace(note=note)


def _partly_labelled(answers: Array, truth: Array, metric: str | None) -> Scoring | None:
    """Binary targets in which any value other than 0 and 1 marks a missing label."""
    positive, labelled = truth == 1, (truth == 0) | (truth == 1)
    if not labelled.any():
        return None
    if truth.ndim == 1:
        return _binary(answers[labelled], positive[labelled], metric)
    if truth.ndim == 2 and metric in (None, "auc"):
        lacking = np.flatnonzero(~positive.any(axis=0) | ~(truth == 0).any(axis=0))
        note = "macro AUC leaves out labels with only one class in the test set: "
        return Scoring("macro AUC", answers, np.where(labelled, positive.astype(np.int8), IGNORED),
                       note + ", ".join(map(str, lacking)) if len(lacking) else "")
    predicted = answers > (0.5 if answers.min() >= 0 and answers.max() <= 1 else 0)
    if metric == "accuracy":
        return _elements(predicted == positive, labelled)
    return _binary(predicted & labelled, positive, metric)  # Dice ignores true negatives


def _missing(positive: Array) -> str:
    if positive.ndim == 2:
        columns = np.flatnonzero(positive.all(axis=0) | ~positive.any(axis=0))
        return (f"macro AUC leaves out labels with only one class in the test set: "
                f"{', '.join(map(str, columns))}" if len(columns) else "")
    if not positive.any():
        return "AUC is undefined: the test set has no rows of the positive class (label 1)"
    if positive.all():
        return "AUC is undefined: the test set has no rows of the negative class (label 0 or -1)"
    return ""


def _per_row(mask: Array) -> Array:
    return np.asarray(mask.reshape(len(mask), -1).sum(axis=1))


def _elements(correct: Array, labelled: Array) -> Scoring:
    return Scoring("element accuracy", _per_row(correct & labelled), _per_row(labelled))


def _overlap(masks: Iterable[tuple[Array, Array]]) -> Scoring:
    """masks: the predicted and the actual positives of each class."""
    counts = np.array([[_per_row(predicted & actual), _per_row(predicted), _per_row(actual)]
                       for predicted, actual in masks]).transpose(2, 0, 1)
    return Scoring("Dice", counts[..., :2], counts[..., 2])
