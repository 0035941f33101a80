# SPDX-License-Identifier: Apache-2.0
"""Newton's method on pooled sums, with linear algebra that gives the same bits on every machine."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.totals.program import FitError, Program

MAX_EVALUATIONS = 60
COLLINEAR = 1e-12  # the least share of a term's information that the earlier terms must leave
TOLERANCE = 1e-14  # of the squared length of the last step, in standard errors
DRIFTING_STEPS = 4


class Evaluation(NamedTuple):
    """loss: minus the log-likelihood. dispersion: estimates the variance of a row's score"""

    loss: float
    score: Array
    information: Array
    more: Sequence[Array] = ()
    dispersion: float = 1.0


class Singular(Exception):
    """The term at `index` is a combination of those at `others`, or constant if there are none."""

    def __init__(self, index: int, others: list[int]) -> None:
        self.index, self.others = index, others


def upper(matrix: Array) -> Array:
    return matrix[np.triu_indices(len(matrix))]


def symmetric(values: Array) -> Array:
    """The inverse of `upper`."""
    size = math.isqrt(2 * len(values))
    matrix, (rows, columns) = np.zeros((size, size)), np.triu_indices(size)
    matrix[rows, columns] = matrix[columns, rows] = values
    return matrix


def product(left: Array, right: Array) -> Array:
    """A matrix product whose additions have a fixed order."""
    total = np.zeros((len(left), *right.shape[1:]))
    for column, row in zip(left.T, right, strict=True):
        total += np.multiply.outer(column, row)
    return total


def inverse(matrix: Array, least: float | Array = 0) -> Array:
    """Sweeps a positive definite matrix. least: a scale for its diagonal, in case that is only noise"""
    swept, size = matrix.copy(), np.maximum(matrix.diagonal(), least)
    for k in range(len(swept)):
        pivot, column = swept[k, k], swept[:, k].copy()
        if not pivot > COLLINEAR * size[k]:
            is_constant = not matrix[k, k] > COLLINEAR * size[k]
            raise Singular(k, [] if is_constant else np.flatnonzero(np.abs(column[:k]) > 1e-5).tolist())
        swept -= np.multiply.outer(column, column) / pivot
        swept[k] = swept[:, k] = column / pivot
        swept[k, k] = -1 / pivot
    return -swept


def newton(evaluate: Callable[[Array], Program[Evaluation]], start: Array, names: Sequence[str],
           constant: str = "constant", least: float = 0, tolerance: float = TOLERANCE
           ) -> Program[tuple[Array, Array, Evaluation]]:
    """Returns the estimate, the inverse of its information, and the last evaluation.

    constant: what a term is that has no information
    """
    beta, current = start, (yield from evaluate(start))
    if not _is_finite(current):
        raise FitError("the outcome or the offset is too large for a fit: an offset is a logarithm")
    step, decrement, drifting, evaluations = np.zeros(len(beta)), math.inf, 0, 1
    while drifting < DRIFTING_STEPS and evaluations < MAX_EVALUATIONS:
        try:
            covariance = inverse(current.information, least)
        except Singular as singular:
            if evaluations > 1:  # the weights of some rows have vanished
                break
            raise FitError(_collinear(singular, names, constant)) from None
        step, before = product(covariance, current.score), decrement
        decrement = math.fsum((step * current.score).tolist()) / current.dispersion
        if decrement < tolerance:
            return beta + step, covariance, current
        # Near a maximum the decrement is squared in each step. If there is none, it falls by a factor of e.
        drifting = drifting + 1 if before / 10 < decrement < 1e-2 else 0
        while evaluations < MAX_EVALUATIONS:
            trial, evaluations = (yield from evaluate(beta + step)), evaluations + 1
            # Close to the maximum, the loss has too few digits to show the gain.
            if _is_finite(trial) and (trial.loss <= current.loss or decrement < 1e-3):
                beta, current = beta + step, trial
                break
            step = step / 2
    raise FitError(_diverging(step, names))


def _is_finite(found: Evaluation) -> bool:
    arrays = found.score, found.information, *found.more
    return math.isfinite(found.loss) and all(np.isfinite(each).all() for each in arrays)


def _collinear(singular: Singular, names: Sequence[str], constant: str) -> str:
    others = ", ".join(names[index] for index in singular.others if names[index] != "Intercept")
    if not others:
        return f"{names[singular.index]} is {constant}: remove that term or category"
    return f"{names[singular.index]} is collinear with {others}: remove one of these terms or categories"


def _diverging(step: Array, names: Sequence[str]) -> str:
    sizes = {name: abs(size) for name, size in zip(names, step.tolist(), strict=True) if name != "Intercept"}
    moving = [name for name, size in sizes.items() if size >= max(sizes.values()) / 100]
    return (f"the fit does not converge, because the estimate for {', '.join(moving)} keeps growing. That "
            "happens if terms separate the outcomes, as a category without events does: remove or merge them")
