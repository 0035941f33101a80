# SPDX-License-Identifier: Apache-2.0
"""A GLM whose intercept is normally distributed over the sites. Each site integrates its own out.

No sum belongs to one site. The sums weigh the sites differently at each variance, though, so they can be
solved for the sites' means. The analysis therefore counts as one that shows each site's totals.
"""

from __future__ import annotations

import math

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.glm import Glm
from anabranch._questions.analyses.newton import (
    Evaluation,
    Singular,
    inverse,
    newton,
    product,
    symmetric,
    upper,
)
from anabranch._questions.totals.program import FitError, Program, Request, add_reals, counts

FEWEST_SITES = 3
NODES = 25  # of the adaptive Gauss-Hermite rule
FIRST_DEVIATION, MODE_STEPS = 0.5, 100
LEAST_INFORMATION = 0.1  # about the deviation. Away from the maximum, the true one can be negative
RATIOS_AT_ONCE, RATIO_ROUNDS = 7, 11


def fit(model: Glm) -> Program[Document]:
    start = yield from model.prepare()
    (sites,), = yield Request("whether the site has an intercept", [counts([len(model.y) > 0])])
    if sites < FEWEST_SITES:
        raise FitError(f"the variance of a random intercept needs {FEWEST_SITES} sites with complete rows: "
                       'add sites, or use "@site" as a term')
    names = ["Intercept", *model.design.names]
    beta, covariance, between, residual = yield from (
        _gaussian(model, names) if model.family == "gaussian" else _by_quadrature(model, start, names))
    unscale, unit = model.unscaling(), model.outcome_unit
    return {"names": names, "params": model.params(beta).tolist(), "nobs": model.design.rows,
            "clusters": None,
            "covariance": product(product(unscale, covariance), unscale.T).tolist(), "mean": model.mean,
            "site_variance": between * unit * unit, "scale": residual * unit * unit}


def _by_quadrature(model: Glm, start: Array, names: list[str]) -> Program[tuple[Array, Array, float, float]]:
    """Maximum likelihood. The last parameter is the deviation, whose sign does not matter."""
    def evaluate(theta: Array) -> Program[Evaluation]:
        with np.errstate(all="ignore"):
            own = _integrated(model, theta)
        loss, score, half = yield from add_reals("marginal likelihood, score and information", own, theta)
        information = symmetric(half)
        try:
            explained = math.fsum((information[-1, :-1] * product(inverse(information[:-1, :-1]),
                                                                  information[-1, :-1])).tolist())
            information[-1, -1] = explained + max(abs(information[-1, -1] - explained), LEAST_INFORMATION)
        except Singular:  # Newton's method names the terms
            pass
        return Evaluation(float(loss), score, information)

    theta, covariance, _ = yield from newton(evaluate, np.append(start, FIRST_DEVIATION),
                                             [*names, "the deviation between the sites"])
    return theta[:-1], covariance[:-1, :-1], float(theta[-1] * theta[-1]), 1.0


def _integrated(model: Glm, theta: Array) -> list[Array | float]:
    """The site's loss and score, and by Louis' identity its information."""
    design, family, deviation = model.design, model.distribution.fit, theta[-1]
    if not len(model.y):
        return [0.0, np.zeros(len(theta)), upper(np.zeros((len(theta), len(theta))))]
    eta = model.offset + np.concatenate([design.matrix(part) @ theta[:-1] for part in design.chunks()])
    mode, curvature = 0.0, 1.0
    for _ in range(MODE_STEPS):
        own = family(model.y, eta + deviation * mode)
        curvature = 1 + deviation**2 * own.curvature.sum()
        step = (deviation * own.score.sum() - mode) / curvature
        mode += step / max(1, abs(step * deviation))
        if not abs(step) > 1e-10:
            break
    points, weights = np.polynomial.hermite_e.hermegauss(NODES)
    nodes = mode + points / np.sqrt(curvature)
    logs = np.log(weights / np.sqrt(curvature)) + (points**2 - nodes**2 - [
        family(model.y, eta + deviation * each).deviance.sum() for each in nodes]) / 2
    total = np.logaddexp.reduce(logs)
    shares = np.exp(logs - total)
    scores, information = np.zeros((NODES, len(theta))), np.zeros((len(theta), len(theta)))
    for part in design.chunks():
        x, at_nodes = design.matrix(part), family(model.y[part], eta[part] + deviation * nodes[:, None])
        scores += np.column_stack([at_nodes.score @ x, nodes * at_nodes.score.sum(axis=1)])
        plain, mixed, squared = (shares * nodes**power @ at_nodes.curvature for power in range(3))
        information += np.block([[(x.T * plain) @ x, (mixed @ x)[:, None]], [mixed @ x, squared.sum()]])
    score = shares @ scores
    return [-total, score, upper(information - ((scores - score).T * shares) @ (scores - score))]


def _gaussian(model: Glm, names: list[str]) -> Program[tuple[Array, Array, float, float]]:
    """Restricted maximum likelihood, by a search for the ratio of the variances whose score is 0."""
    design, rows, size = model.design, len(model.y), len(names)
    total, squares = np.zeros(size + 1), np.zeros((size + 1, size + 1))
    for part in design.chunks():
        both = np.column_stack([design.matrix(part), model.y[part]])
        total, squares = total + both.sum(axis=0), squares + both.T @ both
    means = upper(np.outer(total, total)) / max(rows, 1) ** 2
    within, low, high = upper(squares) - rows * means, 0.0, 1.0
    yield from newton(lambda at: model.add_up(model.sums(at), at), np.zeros(size),
                      names)  # finds collinearity
    for _ in range(RATIO_ROUNDS):
        places = low + (high - low) * np.arange(RATIOS_AT_ONCE + 2) / (RATIOS_AT_ONCE + 1)
        ratios = np.square(places[:-1] / (1 - places[:-1]))
        weights = rows / (1 + rows * ratios)  # of the site's means
        sums = yield from add_reals("products of the columns at several variances", [
            weights, within + np.outer(weights, means), np.outer(weights**2, means)], ratios)
        try:
            fits = [_at_ratio(weight, products, slopes, design.rows - size)
                    for weight, products, slopes in zip(*sums, strict=True)]
        except Singular:
            raise FitError("the terms and the sites fit the outcome exactly, so it has no variance") from None
        last = max(next((index for index, each in enumerate(fits) if each[0] <= 0), len(fits)) - 1, 0)
        low, high = places[last], places[last + 1]
    _, beta, covariance, residual = fits[last]
    return beta, covariance, float(ratios[last]) * residual, residual


def _at_ratio(weight: float, products: Array, slopes: Array, df: int) -> tuple[float, Array, Array, float]:
    """Returns twice the score, and the coefficients, their covariance and the residual variance."""
    whole, lost = inverse(symmetric(products)), symmetric(slopes)
    contrast = whole[-1] / whole[-1, -1]  # which gives a row's residual
    bread = whole[:-1, :-1] - np.multiply.outer(contrast[:-1], whole[-1, :-1])
    residual = 1 / float(whole[-1, -1]) / df
    score = (math.fsum((contrast * product(lost, contrast)).tolist()) / residual
             + math.fsum((bread * lost[:-1, :-1]).ravel().tolist()) - weight)
    return score, -contrast[:-1], bread * residual, residual
