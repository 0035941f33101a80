# SPDX-License-Identifier: Apache-2.0
"""A GLM whose intercept is normally distributed over the sites. Each site integrates its own out.

The sums weigh the sites differently at each variance, so exact sums at several variances could be solved for
each site's means. Each site therefore adds secret errors, which shrink with the steps of the fit. The sums
then show about as much as the result and its covariance do.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable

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
from anabranch._questions.totals.program import FitError, Program, add_reals

FEWEST_SITES = 3
NODES = 25  # of the adaptive Gauss-Hermite rule
FIRST_DEVIATION, MODE_STEPS, MOST_EVALUATIONS = 0.5, 100, 300
LEAST_INFORMATION = 0.1  # about the deviation. Away from the maximum, the true one can be negative
LONGEST_STEP = 0.75  # times the deviation. At 0, its score is 0 even if that is no maximum
# The errors, in standard errors. BLUR is their share of the last step, which counts up to FAR.
BLUR, FAR, TOLERANCE = 0.1, 5, 1e-4
LEAST_BLUR = 2e-4  # of each entry of the information. It moves a standard error by half as much
LOSS_BLUR, LOSS_SLACK = 0.1, 1
# Takes the parameters, the previous ones, and their covariance. The last is the deviation between the sites.
type Likelihood = Callable[[Array, Array, Array], Evaluation]


def fit(model: Glm, start: Array, sites: int, seed: int) -> Program[Document]:
    """model: prepared, and checked within the sites. seed: the site's secret"""
    if sites < FEWEST_SITES:
        raise FitError(f"the variance of a random intercept needs {FEWEST_SITES} sites with complete rows: "
                       'add sites, or use "@site" as a term')
    names, is_gaussian = ["Intercept", *model.design.names], model.family == "gaussian"
    # The pooled fit names any terms that are collinear, or that separate the outcomes.
    beta, _, pooled = yield from newton(lambda at: model.add_up(model.sums(at), at), start, names)
    spread = math.sqrt(pooled.dispersion)
    own = _restricted(model) if is_gaussian else lambda theta, *_: _integrated(model, theta)
    theta, covariance = yield from _maximized(
        own if len(model.y) else _without_rows,
        np.array([*beta, *[spread] * is_gaussian, spread * FIRST_DEVIATION]), np.random.default_rng(seed))
    between = float(theta[-1] * theta[-1])
    unscale, unit, size = model.unscaling(), model.outcome_unit, len(names)
    return {"names": names, "params": model.params(theta[:size]).tolist(), "nobs": model.design.rows,
            "covariance": product(product(unscale, covariance[:size, :size]), unscale.T).tolist(),
            "clusters": None, "mean": model.mean,
            "site_variance": between * unit * unit if between > TOLERANCE * covariance[-1, -1] else 0.0,
            "scale": float(theta[-2] * theta[-2]) * unit * unit if is_gaussian else 1.0}


def _maximized(own: Likelihood, theta: Array, random: np.random.Generator) -> Program[tuple[Array, Array]]:
    """Newton's method, for sums with errors. Returns the estimate and its covariance."""
    covariance, step = np.zeros((len(theta), len(theta))), np.zeros(len(theta))
    loss, distance = math.inf, float(FAR)
    for _ in range(MOST_EVALUATIONS):
        with np.errstate(all="ignore"):
            blurred = _blurred(own(theta + step, theta, covariance), min(distance, FAR), random)
        trial, score, half = yield from add_reals("marginal likelihood, score and information, with errors",
                                                  blurred, theta + step)
        if not (trial < loss + LOSS_SLACK and np.isfinite(score).all() and np.isfinite(half).all()):
            step = step / 2
            continue
        theta, loss, before = theta + step, float(trial), distance
        try:
            covariance, step = _step(score, symmetric(half), abs(float(theta[-1])))
        except Singular:
            break
        distance = math.sqrt(abs(math.fsum((step * score).tolist())))
        if max(distance, before) < TOLERANCE:
            return theta + step, covariance
    raise FitError("the variance of the random intercept does not converge: remove terms that are constant "
                   'within each site, or use "@site" as a term')


def _blurred(own: Evaluation, distance: float, random: np.random.Generator) -> list[Array | float]:
    """The errors have the scale of the site's information, so they suit terms with any correlation."""
    size = len(own.score)
    sizes, axes = np.linalg.eigh(np.nan_to_num(own.information, posinf=0, neginf=0))
    root, share = (axes * np.sqrt(np.abs(sizes))) @ axes.T, BLUR / math.sqrt(size)
    errors = symmetric(random.normal(size=size * (size + 1) // 2))
    return [own.loss + LOSS_BLUR * random.normal() * bool(own.loss),
            own.score + share * distance * root @ random.normal(size=size),
            upper(own.information + max(share * min(distance, 1), LEAST_BLUR) * root @ errors @ root)]


def _step(score: Array, information: Array, deviation: float) -> tuple[Array, Array]:
    """Returns the covariance, and a step that goes uphill."""
    slopes = product(inverse(information[:-1, :-1]), information[-1, :-1])
    explained = math.fsum((information[-1, :-1] * slopes).tolist())
    pull = abs(score[-1] - math.fsum((score[:-1] * slopes).tolist()))
    information[-1, -1] = explained + max(abs(information[-1, -1] - explained), LEAST_INFORMATION,
                                          pull / (LONGEST_STEP * deviation))
    return (covariance := inverse(information)), product(covariance, score)


def _without_rows(theta: Array, before: Array, covariance: Array) -> Evaluation:
    return Evaluation(0.0, np.zeros(len(theta)), np.zeros(covariance.shape))


def _integrated(model: Glm, theta: Array) -> Evaluation:
    """The site's loss and score, and by Louis' identity its information."""
    design, family, deviation = model.design, model.distribution.fit, theta[-1]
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
    return Evaluation(-total, score, information - ((scores - score).T * shares) @ (scores - score))


def _restricted(model: Glm) -> Likelihood:
    """Restricted maximum likelihood. The parameter before the last is the deviation within the sites."""
    rows, size = len(model.y), len(model.design.names) + 2
    total, squares = np.zeros(size), np.zeros((size, size))
    for part in model.design.chunks():
        both = np.column_stack([model.design.matrix(part), model.y[part]])
        total, squares = total + both.sum(axis=0), squares + both.T @ both
    means = np.outer(total, total) / max(rows, 1) ** 2
    return functools.partial(_scored, rows, squares - rows * means, means)


def _scored(rows: int, within: Array, means: Array, theta: Array, before: Array, covariance: Array
            ) -> Evaluation:
    """Fisher's scoring, which needs no loss. within, means: the products of the regressors and the outcome"""
    contrast, (residual, between) = np.append(-theta[:-2], 1), theta[-2:] ** 2
    # The degrees of freedom that the coefficients take from this site. They change little between steps.
    lost_within, lost_between = ((covariance[:-2, :-2] * each[:-1, :-1]).sum() for each in (
        within / before[-2] ** 2, rows * means / (before[-2] ** 2 + rows * before[-1] ** 2)))
    df_within, df_between = rows - 1 - lost_within, 1 - lost_between
    total, slopes = residual + rows * between, np.array([1, rows])
    products = within / residual + rows * means / total
    score = slopes * (rows * contrast @ means @ contrast / total - df_between) / total / 2
    score[0] += (contrast @ within @ contrast / residual - df_within) / residual / 2
    expected = (np.outer(slopes, slopes) * df_between / total**2 + np.diag([df_within / residual**2, 0])) / 2
    information = np.pad(products[:-1, :-1], (0, 2))
    information[-2:, -2:] = 4 * np.outer(theta[-2:], theta[-2:]) * expected - np.diag([0, 2 * score[1]])
    return Evaluation(0.0, np.append(products[:-1] @ contrast, 2 * theta[-2:] * score), information)
