# SPDX-License-Identifier: Apache-2.0
"""The distributions and links of generalized linear models."""

from __future__ import annotations

import dataclasses
import decimal
import math
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import LINKS, NEGATIVE_BINOMIAL, Analysis
from anabranch._questions.analyses.distributions import special

PROBIT_SCALE = 1.7  # of a logit, in probits
TINY = 1e-300


class Fit(NamedTuple):
    """Of each row: its deviance, its squared Pearson residual, and two derivatives of its log-likelihood."""

    deviance: Array
    pearson: Array
    score: Array
    curvature: Array


def _binomial(y: Array, eta: Array) -> Fit:
    signed = (2 * y - 1) * eta
    missed = np.exp(-np.logaddexp(0, signed))  # the probability of the other outcome
    loss = np.logaddexp(0, -signed)
    return Fit(2 * loss, np.exp(np.minimum(-signed, 40)), (2 * y - 1) * missed, missed * np.exp(-loss))


def _poisson(y: Array, eta: Array) -> Fit:
    mean = np.exp(eta)
    deviance = 2 * (y * (np.log(np.where(y > 0, y, 1)) - eta) - y + mean)
    return Fit(deviance, np.where(y > 0, np.square(y - mean) / mean, mean), y - mean, mean)


def _gaussian(y: Array, eta: Array) -> Fit:
    return Fit(np.square(y - eta), np.square(y - eta), y - eta, np.ones(len(y)))


def _gamma(y: Array, eta: Array) -> Fit:
    ratio = y * np.exp(-eta)
    return Fit(2 * (ratio - 1 - np.log(ratio)), np.square(ratio - 1), ratio - 1, ratio)


FAMILIES: dict[str, Callable[[Array, Array], Fit]] = {
    "binomial": _binomial, "poisson": _poisson, "gaussian": _gaussian, "gamma": _gamma}


@dataclasses.dataclass(frozen=True)
class Family:
    """alpha: of the negative binomial variance. At 0, that family is Poisson's"""

    name: str
    link: str
    alpha: float = 0.0

    @staticmethod
    def of(analysis: Analysis) -> Family:
        return Family(analysis["family"], analysis.options.get("link", LINKS[analysis["family"]][0]))

    @property
    def is_usual(self) -> bool:
        return self.name in FAMILIES and self.link == LINKS[self.name][0]

    @property
    def is_canonical(self) -> bool:
        """Whether the observed information is the expected one."""
        return self.is_usual and self.name != "gamma"

    @property
    def is_linear(self) -> bool:
        return (self.name, self.link) == ("gaussian", "identity")

    @property
    def is_concave(self) -> bool:
        """Whether the observed information is positive everywhere."""
        return (self.name, self.link) not in (("gaussian", "log"), ("gamma", "identity"))

    def means(self, eta: Array) -> tuple[Array, Array, Array]:
        """Also returns their first two derivatives."""
        with np.errstate(all="ignore"):
            if self.link == "identity":
                return eta, np.ones(eta.shape), np.zeros(eta.shape)
            if self.link == "log":
                return (mean := np.exp(eta)), mean, mean
            if self.link == "inverse":
                return 1 / eta, -1 / eta**2, 2 / eta**3
            if self.link == "sqrt":
                return np.where(eta > 0, eta * eta, np.nan), 2 * eta, np.full(eta.shape, 2.0)
            if self.link == "probit":
                density = np.exp(-eta * eta / 2) / math.sqrt(2 * math.pi)
                return special().ndtr(eta), density, -eta * density
            if self.link == "cloglog":
                slope = np.exp(eta - np.exp(eta))
                return -np.expm1(-np.exp(eta)), slope, slope * (1 - np.exp(eta))
            mean = np.exp(-np.logaddexp(0, -eta))
            return mean, mean * (1 - mean), mean * (1 - mean) * (1 - 2 * mean)

    def fit(self, y: Array, eta: Array) -> Fit:
        """The deviance is NaN where the mean is outside its range."""
        if self.is_usual:
            return FAMILIES[self.name](y, eta)
        (mean, slope, bend), xlogy = self.means(eta), special().xlogy
        if self.name == "binomial":
            rest = self._rest(eta, mean)
            residual, variance, growth = np.where(y > 0, rest, -mean), mean * rest, rest - mean
            deviance = -2 * np.log(np.where(y > 0, mean, rest))
        elif self.name == "gaussian":
            residual, variance, growth = y - mean, np.ones(len(y)), 0 * mean
            deviance = residual * residual
        elif self.name == "gamma":
            residual, variance, growth = y - mean, mean * mean, 2 * mean
            deviance = 2 * (residual / mean - np.log(y / mean))
        else:
            residual, variance, growth = y - mean, mean * (1 + self.alpha * mean), 1 + 2 * self.alpha * mean
            deviance = 2 * (xlogy(y, y / mean) - (residual if not self.alpha else (y + 1 / self.alpha) * (
                np.log1p(self.alpha * y) - np.log1p(self.alpha * mean))))
        ratio = slope / variance
        return Fit(np.where(variance > 0, deviance, np.nan), residual * residual / variance, residual * ratio,
                   slope * ratio - residual * (bend / variance - ratio * ratio * growth))

    def _rest(self, eta: Array, mean: Array) -> Array:
        """One minus a probability, with its digits."""
        if self.link in ("probit", "cloglog"):
            return np.maximum(special().ndtr(-eta) if self.link == "probit" else np.exp(-np.exp(eta)), TINY)
        return np.asarray(1 - mean)

    def expected(self, eta: Array) -> Array | float:
        """The expected curvature of each row, where that differs from the observed one."""
        if self.name == "gamma" and self.is_usual:
            return 1.0
        mean, slope, _ = self.means(eta)
        if self.name in ("gaussian", "gamma"):
            return np.asarray((slope / mean if self.name == "gamma" else slope) ** 2)
        rest = self._rest(eta, mean) if self.name == "binomial" else 1 + self.alpha * mean
        return np.asarray(slope * slope / (mean * rest))

    def start(self, mean: float, exposure: float) -> float:
        """About the intercept of the model without terms."""
        if self.link == "identity":
            return mean
        if self.link in ("inverse", "sqrt"):
            return 1 / mean if self.link == "inverse" else math.sqrt(mean)
        odds = (mean if self.link == "log" else -logarithm(1 - mean) if self.link == "cloglog"
                else mean / (1 - mean))
        return logarithm(odds / exposure) / (PROBIT_SCALE if self.link == "probit" else 1)

    @property
    def is_count(self) -> bool:
        return self.name in ("poisson", NEGATIVE_BINOMIAL)


def logarithm(value: float) -> float:
    """Unlike that of floats, this logarithm is correctly rounded."""
    return float(decimal.Decimal(value).ln(decimal.Context(20)))
