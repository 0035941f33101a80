# SPDX-License-Identifier: Apache-2.0
"""How good a model is on samples that nobody trained on, and whether one is better than another."""
from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import math
from typing import Any, Callable, Protocol

import numpy as np

from anabranch._data.batches import SAMPLE_BATCH, interpretations, labelled_batches
from anabranch.errors import AnabranchError
from anabranch._data.inputs import to_numpy
from anabranch._data.metrics import CHOICES, IGNORED, MAYBE_UNLABELLED, MEASURES, Measure, choose
from anabranch._data.metrics import accuracy as accuracy
from anabranch._data.metrics import auc as auc
from anabranch._data.metrics import explained as explained
from anabranch._model.model import Array, Model
from anabranch._base.randomness import preserved
from anabranch._wire.reported import as_number

Metric = str | Callable[[Array, Array], Any] | None
REPORTED_AS = {"AUC": "heldOutAuc", "macro AUC": "heldOutAuc", "accuracy": "heldOutAccuracy",
               "element accuracy": "heldOutAccuracy"}
DRAWS = 400  # of samples, by which a difference is judged
MOST_SAMPLES = 20_000  # of each draw


class BatchLimit(Protocol):
    """Keeps scoring within a memory budget."""

    dataset_rows: int

    def predict(self, predict: Callable[[Any], Array], x: Any, rows: int) -> Array:
        """The predictions for a batch, which may be computed in parts."""


batch_limit: contextvars.ContextVar[BatchLimit | None] = contextvars.ContextVar("batch_limit", default=None)


@dataclasses.dataclass(frozen=True)
class Score:
    """A score, higher is better.

    name: AUC, macro AUC, accuracy, element accuracy, Dice, R², or score for the user's own function
    answers, truth: behind it, where they are known; for Dice and element accuracy, counts per row
    note: why the value is undefined or incomplete
    measure: the user's `metric` function, which is not pickled
    """

    name: str
    value: float
    answers: Array | None = dataclasses.field(default=None, repr=False)
    truth: Array | None = dataclasses.field(default=None, repr=False)
    note: str = ""
    measure: Measure | None = dataclasses.field(default=None, repr=False, compare=False)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "measure": None}

    def __str__(self) -> str:
        return f"{self.name} {self.value:.2f}" + (f" ({self.note})" if self.note else "")

    def metrics(self) -> dict[str, float]:
        """As the federation's reports have it: docs/protocol.md, Networks."""
        name = REPORTED_AS.get(self.name, "heldOutScore")
        samples = {} if self.truth is None else {"heldOutSamples": float(len(self.truth))}
        return {name: self.value, **samples} if np.isfinite(self.value) else {}


def require_metric(metric: Metric, test: Any) -> None:
    """AnabranchError if `metric` is unknown or would have no effect."""
    if metric is None:
        return
    if not callable(metric) and metric not in CHOICES:
        raise AnabranchError(f"metric is {metric!r}: use {', '.join(map(repr, CHOICES))} or a function of "
                             "y_true and y_pred")
    if test is None or callable(test):
        raise AnabranchError("`metric` requires test data, such as test=(x, y); a test function computes its "
                             "own score")


def score(model: Model, test: Any, metric: Metric = None) -> Score:
    """Scores in evaluation mode, and leaves the model and the global random generators unchanged.

    test: test data, or a function of the user's model
    """
    if callable(test):
        with preserved(), model.evaluating():
            return Score("score", number_from(test(model.module), "test"))
    with preserved():
        answers, truth = predictions(model, test)
    if callable(metric):
        def measure(predicted: Array, actual: Array) -> float:
            return number_from(metric(actual, predicted), "metric")

        return Score("score", measure(answers, truth), answers, truth, measure=measure)
    if np.isnan(truth).any():
        return Score("score", math.nan, note="the test targets contain NaN: remove those rows, or pass a "
                                             "function as metric=")
    name, rows, targets, note = choose(answers, truth, metric)
    if np.isnan(answers).any():
        return Score(name, math.nan, note="the model's output on the test set contains NaN")
    value = MEASURES[name](rows, targets)
    if note == MAYBE_UNLABELLED and value < 0:  # the outputs do not fit a regression, so R² would mislead
        value = math.nan
    return Score(name, value, rows, targets, note)


def number_from(value: Any, function: str) -> float:
    number = as_number(value)
    if number is None:
        raise AnabranchError(f"`{function}` must return a number, higher is better, not {value!r}")
    return number


def predictions(model: Model, test: Any) -> tuple[Array, Array]:
    """The model's outputs for all test rows, and their targets."""
    likely, *others = interpretations(test)
    try:
        return _predictions(model, likely)
    except (AnabranchError, IndexError):
        for other in others:
            with contextlib.suppress(AnabranchError, IndexError):
                return _predictions(model, other)
        raise


def _predictions(model: Model, test: Any) -> tuple[Array, Array]:
    answers, truth, limit = [], [], batch_limit.get()
    with model.predicting() as predict:
        for x, y in labelled_batches(test, limit.dataset_rows if limit else SAMPLE_BATCH):
            truth.append(to_numpy(y, "the targets of `test`"))
            answers.append(limit.predict(predict, x, len(truth[-1])) if limit else predict(x))
            if len(truth[-1]) == 1 and answers[-1].shape[:1] != (1,):  # squeeze() removed the batch axis
                answers[-1] = answers[-1][None]
            if answers[-1].shape[:1] != truth[-1].shape[:1]:
                raise AnabranchError(f"the model's output has shape {answers[-1].shape} for {len(truth[-1])} "
                                     "test rows: pass `test` as a function that scores the model")
            require_unshifted(x, truth[-1])
    if not truth:
        raise AnabranchError("`test` has no rows. An iterator can be read only once: pass a Dataset instead")
    if any(each.shape[1:] != truth[0].shape[1:] for each in truth):
        # Batches of sequences are padded separately. Class indices can be padded further.
        if any(t.dtype.kind != "i" or a.ndim != t.ndim + 1 for a, t in zip(answers, truth)):
            raise AnabranchError("the batches of `test` differ in shape: pass `test` as a function that "
                                 "scores the model")
        answers, truth = padded(answers, 0), padded(truth, IGNORED)
    return np.concatenate(answers), np.concatenate(truth)


def require_unshifted(x: Any, labels: Array) -> None:
    """Causal language models take their input as labels and shift it themselves."""
    if hasattr(x, "keys") and "input_ids" in x and labels.ndim == 2:
        tokens = to_numpy(x["input_ids"], "the inputs")
        if tokens.shape == labels.shape and tokens.shape[1] > 1 and (labels != IGNORED).mean() > 0.5 and (
                (tokens == labels) | (labels == IGNORED)).all():
            raise AnabranchError("the labels of `test` equal its input_ids, as for a causal language model: "
                                 "pass `test` as a function, for example one that returns the negative loss")


def padded(batches: list[Array], value: int) -> list[Array]:
    shape = np.max([batch.shape[1:] for batch in batches], axis=0)
    return [np.pad(batch, [(0, 0), *((0, more) for more in shape - batch.shape[1:])], constant_values=value)
            for batch in batches]


def measured_by(answers: Array, truth: Array) -> tuple[str, Measure, Array, Array]:
    """The metric that fits these answers: its name, its function and that function's arguments."""
    name, answers, truth, _ = choose(answers, truth)
    return name, MEASURES[name], answers, truth


def verdict(together: Score, alone: Score) -> str:
    """Whether the federation was worth its trouble, as far as the samples can tell."""
    difference = together.value - alone.value
    if math.isnan(difference):
        return together.note or alone.note or "the scores cannot be compared"
    measure = together.measure or MEASURES.get(together.name)
    ours, truth, theirs, their_truth = together.answers, together.truth, alone.answers, alone.truth
    if measure is None or ours is None or truth is None or theirs is None or their_truth is None:
        return "worth it" if difference > 0 else "not worth it here"
    random, count = np.random.default_rng(1), min(len(truth), MOST_SAMPLES)
    paired = np.array_equal(truth, their_truth)  # not if a loader samples its rows at random
    differences = []
    for _ in range(DRAWS):
        some = random.integers(0, len(truth), count)
        others = some if paired else random.integers(0, len(their_truth), count)
        try:
            differences.append(measure(ours[some], truth[some])
                               - measure(theirs[others], their_truth[others]))
        except ValueError:  # scikit-learn's metrics raise this if a draw lacks a class
            pass
    defined = [each for each in differences if not math.isnan(each)]
    low, high = np.quantile(defined, (0.05, 0.95)) if defined else (0, 0)
    if low > 0:
        return "worth it"
    if high < 0:
        return "not worth it here"
    return f"{len(truth)} test samples are too few to tell which is better"
