# SPDX-License-Identifier: Apache-2.0
"""Gives each site the GLM of the other sites, for leave-one-site-out validation.

The sums of all sites less those of such a fit would be one site's own. Unless all sites consent, there are
therefore only sums of all sites, at several intercepts. Each site subtracts its own part, and extrapolates
to the others' fit, which nobody else learns.
"""

from __future__ import annotations

import contextlib
import copy
import math

import numpy as np
from numpy.polynomial import chebyshev

from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import GLM, Analysis
from anabranch._questions.analyses.design import regressors
from anabranch._questions.analyses.glm import Glm
from anabranch._questions.analyses.newton import newton, symmetric, upper
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.site_intercepts import refuses
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import FitError, Program, Request, add_reals, counts, together
from anabranch._tables.preparation import SITE
from anabranch.errors import AnabranchError

NODES, WIDEST_SHIFT = 13, 3  # of the intercept
MOST_STEPS, TOLERANCE = 100, 1e-12
NORMAL_NODES = 20
# Half the mean squared change of a linear predictor, in standard errors of the intercept. Below it, the
# scores are within half a standard error of those of exact fits.
LARGEST_CHANGE = {"binomial": 2, "poisson": 1, "gaussian": math.inf}
UNITS = 1000


def require_possible(analysis: Analysis) -> None:
    options = analysis.options
    obstacles = {f"the kind {analysis.kind}": analysis.kind != GLM, SITE: analysis.has_site,
                 f"the {options.get('family')} family": options.get("family") not in LARGEST_CHANGE,
                 **{key: key in options for key in ("link", "weights", "missing", "penalty", "random")}}
    for name in filter(obstacles.__getitem__, obstacles):
        raise AnabranchError(f"leave_out does not work for a model with {name}: evaluate it on a test table")


def memory(analysis: Analysis) -> Memory:
    return Memory(0, 150 * NODES * (len(regressors(analysis)) + 1) ** 2)


def model_of_others(analysis: Analysis, rows: Rows, limits: Limits) -> Program[FittedModel]:
    """Each site gets another one."""
    seat, model = limits.seat, Glm(analysis, rows, limits)
    flags, = yield Request("whether the site adds any rows", [counts(seat.slots([len(rows) > 0]))])
    if len(sites := [name for name, flag in zip(seat.sites, flags, strict=True) if flag]) < 2:
        raise FitError("leaving out a site needs two sites with complete rows")
    yield from model.fit()
    is_open = limits.terms.sites == 1 and not (yield from limits.terms.test.any_site(
        np.array([refuses(Glm(analysis, rows, limits.by_site()).require_own)])))[0]
    if is_open:
        fits = yield from together(_without(model, name, name == seat.name) for name in sites)
        beta = dict(zip(sites, fits, strict=True)).get(seat.name or "", model.fitted.beta)
    else:
        beta = yield from _extrapolated(model, limits)
    return FittedModel(analysis, {"params": model.params(beta).tolist()})


def _without(model: Glm, site: str, is_own: bool) -> Program[Array]:
    (fold := copy.copy(model)).weights = np.full(len(model.y), float(not is_own))
    try:
        beta, _, _ = yield from newton(lambda at: fold.add_up(fold.sums(at), at), model.fitted.beta,
                                       ["Intercept", *model.design.names])
    except FitError as problem:
        raise FitError(f"without {site}, {problem}") from None
    return beta


def _extrapolated(model: Glm, limits: Limits) -> Program[Array]:
    """The error grows with the squares of the changes that the slopes make in the linear predictors."""
    pooled, design, is_linear = model.fitted.beta, model.design, model.family == "gaussian"
    nodes = chebyshev.chebpts1(2 if is_linear else NODES)
    own = [np.array([np.append(each.score, upper(each.information)) for node in nodes
                     for each in [model.sums(_shifted(pooled, WIDEST_SHIFT * node))]]),
           sum((x.T @ x for x in map(design.matrix, design.chunks())), np.zeros((len(pooled), len(pooled))))]
    totals = yield from add_reals("score and information at several intercepts", own, pooled)
    beta, change = pooled, 0.0
    if len(model.y):
        series = chebyshev.chebfit(nodes, totals[0] - own[0], len(nodes) - 1)
        with np.errstate(all="ignore"):
            beta, rest = _solved(model, series, totals[1] - own[1])
        information = totals[0][len(nodes) // 2, len(pooled)]  # about the pooled intercept
        change = (rest @ own[1] @ rest / 2 / design.rows * math.sqrt(information)
                  / LARGEST_CHANGE[model.family])
    share = round(UNITS * change) if change < 1 else UNITS
    if not (yield from limits.is_below(np.array([share]), UNITS))[0]:
        raise FitError("leaving out a site changes the model too much to estimate the change from the sums "
                       "of all sites: use fewer terms, or have all sites set privacy.allow_site_totals")
    return beta


def _shifted(beta: Array, shift: float) -> Array:
    return np.append(beta[0] + shift, beta[1:])


def _solved(model: Glm, series: Array, products: Array) -> tuple[Array, Array]:
    """Returns the others' fit, and the part of its change that is no shift. Both are NaN if it fails.

    Their score is exact in the intercept. In the slopes, it bends as that of normal regressors would.
    series: the Chebyshev series of their score and information. products: of their regressors
    """
    beta = pooled = model.fitted.beta
    shift, size = 0.0, len(beta)
    with contextlib.suppress(np.linalg.LinAlgError):
        for _ in range(MOST_STEPS):
            score, half = np.split(chebyshev.chebval(shift / WIDEST_SHIFT, series), [size])
            information, near = symmetric(half), _shifted(pooled, shift)
            first, expected = _of_normal_rows(model, products, near)
            matching = np.linalg.cholesky(information) @ np.linalg.inv(np.linalg.cholesky(expected))
            second, expected = _of_normal_rows(model, products, near + matching.T @ (beta - near))
            score = score + matching @ (second - first)
            step = np.linalg.solve(matching @ expected @ matching.T, score)
            if step @ score < TOLERANCE * half[0]:
                return beta + step, beta - near
            beta = beta + step / max(1, abs(information[0] @ step / half[0]))
            shift = information[0] @ (beta - pooled) / half[0]
            if model.family != "gaussian" and not abs(shift) < WIDEST_SHIFT:
                break
    return np.full(size, math.nan), np.full(size, math.nan)


def _of_normal_rows(model: Glm, products: Array, beta: Array) -> tuple[Array, Array]:
    """The score without its outcomes, and the information, of normal regressors with these products."""
    points, weights = np.polynomial.hermite_e.hermegauss(NORMAL_NODES)
    weights, means = weights * products[0, 0] / weights.sum(), products[0] / products[0, 0]
    covariance = products / products[0, 0] - np.outer(means, means)
    along = covariance @ beta / np.sqrt(max(beta @ covariance @ beta, TOLERANCE))
    x = means + np.outer(points, along)
    predicted, slopes, _ = model.distribution.means(x @ beta)
    return (-weights * predicted @ x,
            (x.T * weights * slopes) @ x + weights @ slopes * (covariance - np.outer(along, along)))
