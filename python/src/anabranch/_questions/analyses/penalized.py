# SPDX-License-Identifier: Apache-2.0
"""Ridge, lasso and elastic net with glmnet's objective, by Newton's method with coordinate descent."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.newton import MAX_EVALUATIONS, Evaluation, product, symmetric
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.totals.program import FitError, Program, add_reals, together

# Of the squared length of the last step, in standard errors. Its error is about the square of that length.
TOLERANCE, PATH_TOLERANCE = 1e-12, 1e-2
MOST_SWEEPS = 20_000
PATH_LENGTH, PATH_RATIO, PATIENCE = 50, 0.75, 6
LEAST_L1 = 0.01  # for the start of a ridge path, where no penalty sets all coefficients to 0
Terms = Callable[[Array], Sequence[Array | float]]  # the site's loss, score and information in some rows


class _Path:
    """The fits to some rows, each of which starts at the one before.

    spreads: the deviation of each regressor, or 0 if it has no penalty. scale: that of a Gaussian outcome
    """

    def __init__(self, terms: Terms, rows: float, start: Array, spreads: Array, l1_ratio: float, scale: float
                 ) -> None:
        self.terms, self.beta, self.last = terms, start, Evaluation(math.nan, start, start)
        self._lasso = rows * l1_ratio * spreads
        self._ridge = rows * (1 - l1_ratio) * spreads * spreads / scale

    def evaluate(self, beta: Array) -> Program[Evaluation]:
        loss, score, half = yield from add_reals("likelihood, score and information", self.terms(beta), beta)
        return Evaluation(float(loss), score, symmetric(half))

    def solve(self, strength: float, tolerance: float) -> Program[Array]:
        """Returns the solution, which is one step beyond the last evaluation."""
        lasso, ridge = strength * self._lasso, strength * self._ridge

        def objective(beta: Array, found: Evaluation) -> float:
            return found.loss + math.fsum((lasso * np.abs(beta) + ridge * beta * beta / 2).tolist())

        if math.isnan(self.last.loss):
            self.last = yield from self.evaluate(self.beta)
        step = None
        for _ in range(MAX_EVALUATIONS):
            if step is None:
                step = _descended(self.beta, self.last, lasso, ridge, tolerance) - self.beta
            length = math.fsum((step * (product(self.last.information, step) + ridge * step)).tolist())
            if length < tolerance:
                return np.asarray(self.beta + step)
            trial = yield from self.evaluate(self.beta + step)
            # Close to the minimum, the loss has too few digits to show the gain.
            if objective(self.beta + step, trial) <= objective(self.beta, self.last) or length < 1e-3:
                self.beta, self.last, step = self.beta + step, trial, None
            else:
                step = step / 2
        raise FitError("the penalized fit does not converge: choose a larger lambda")


def _descended(start: Array, at: Evaluation, lasso: Array, ridge: Array, tolerance: float) -> Array:
    """Minimizes the penalized quadratic, one coefficient at a time."""
    beta, score = start.tolist(), at.score.copy()
    constants = list(zip(at.information.diagonal().tolist(), lasso.tolist(), ridge.tolist(), strict=True))
    for _ in range(MOST_SWEEPS):
        moved = 0.0
        for index, (curvature, threshold, shrinkage) in enumerate(constants):
            pull = float(score[index]) + curvature * beta[index]
            best = math.copysign(abs(pull) - threshold, pull) / (curvature + shrinkage) if (
                abs(pull) > threshold and curvature + shrinkage > 0) else 0.0
            if change := best - beta[index]:
                score -= change * at.information[index]
                beta[index], moved = best, moved + change * change * (curvature + shrinkage)
        if moved < tolerance * 1e-4:
            break
    return np.array(beta)


def folds_of(rows: Rows, count: int) -> Array:
    random = np.random.default_rng(rows.seed("folds"))
    return np.asarray((random.permutation(len(rows)) + random.integers(count)) % count)


def require_folds(count: int, rows: Rows, check: Callable[[Array], Program[None]]) -> Program[list[Array]]:
    """Returns the rows of each fold. The sums of all rows less those of a training set are a fold's own.

    The folds follow from the site's rows, so that a cohort with a few more rows has wholly different ones.
    check: of a regression's design, in the rows with the given indices
    """
    if not count:
        return []
    places = folds_of(rows, count)
    try:
        yield from together(check(np.flatnonzero(places == fold)) for fold in range(count))
    except RefusalError as refusal:
        raise RefusalError(f"in a fold of the cross-validation, {refusal.cause}",
                           "use fewer folds, state lambda, or merge rare categories") from None
    return [places == fold for fold in range(count)]


def fit(penalty: Document, design: Design, terms_of: Callable[[Array | None], Terms], folds: Sequence[Array],
        start: Array, unit: float = 1, weights: Array | None = None, outcome: Array | None = None
        ) -> Program[tuple[Array, Document]]:
    """Returns the standardized coefficients, with the "lambda" and any "path" of the cross-validation.

    terms_of: takes a flag for each row, or None for all. unit: of a Gaussian outcome
    weights: with the pooled mean 1. outcome: a Gaussian one, in that unit
    """
    spreads, scale = np.ones(len(design.names)), 1.0
    if weights is not None:
        spreads, scale = yield from _weighted_spreads(design, weights, outcome)

    def path_of(flags: Array | None, rows: float) -> _Path:
        return _Path(terms_of(flags), rows, start, np.pad(spreads, (len(start) - len(spreads), 0)),
                     penalty["l1_ratio"], scale)

    whole = path_of(None, design.rows)
    found: Document = {"lambda": penalty.get("lambda")}
    if folds:
        yield from whole.solve(1e9, TOLERANCE)
        pulls = np.abs(whole.last.score[-len(spreads):] / spreads)
        largest = pulls.max() / max(penalty["l1_ratio"], LEAST_L1)
        sizes, = yield from add_reals("the rows of each fold", [[
            (each if weights is None else weights[each]).sum() for each in folds]])
        paths = [path_of(~each, design.rows - size) for each, size in zip(folds, sizes.tolist(), strict=True)]
        found["path"] = yield from _validated(whole, paths, sizes, float(largest) / design.rows * unit, unit)
        found["lambda"] = min(found["path"], key=lambda row: row["deviance"])["lambda"]
    return (yield from whole.solve(found["lambda"] / unit, TOLERANCE)), found


def _weighted_spreads(design: Design, weights: Array, outcome: Array | None) -> Program[tuple[Array, float]]:
    """Like glmnet, the penalty uses the weighted deviations of the regressors and of a Gaussian outcome."""
    own = np.zeros((2, len(design.names) + 1))
    for part in design.chunks():
        x = design.matrix(part)
        x[:, 0] = 0 if outcome is None else outcome[part]
        own += weights[part] @ x, weights[part] @ np.square(x)
    (means, squares), = yield from add_reals("weighted sums and sums of squares", [own / design.rows])
    spreads = np.sqrt(np.maximum(squares - means * means, 0))
    return np.where(spreads[1:] > 0, spreads[1:], 1), float(spreads[0]) or 1.0


def _validated(whole: _Path, paths: Sequence[_Path], sizes: Array, strength: float, unit: float
               ) -> Program[list[Document]]:
    """A fold's loss is that of all rows less that of the others, which also suits a partial likelihood."""
    found, rows = list[Document](), math.fsum(sizes.tolist())
    while len(found) < PATH_LENGTH:
        strength = float(f"{strength * (PATH_RATIO if found else 1.01):.3g}")
        fits = yield from together(each.solve(strength / unit, PATH_TOLERANCE) for each in paths)
        losses, = yield from add_reals("the loss in each fold", [[
            whole.terms(beta)[0] - each.terms(beta)[0] for each, beta in zip(paths, fits, strict=True)]],
                                       fits)
        deviances = 2 * losses * unit * unit
        if not np.isfinite(deviances).all():
            break
        mean = math.fsum(deviances.tolist()) / rows
        spread = math.fsum((sizes * np.square(deviances / sizes - mean)).tolist()) / rows / (len(paths) - 1)
        found.append({"lambda": strength, "deviance": mean, "std err": math.sqrt(spread)})
        if min(each["deviance"] for each in found[-PATIENCE:]) > min(each["deviance"] for each in found):
            break
    return found
