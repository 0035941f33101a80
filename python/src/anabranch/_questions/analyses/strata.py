# SPDX-License-Identifier: Apache-2.0
"""A site's strata in a stratified Cox model, and what it adds up once the model is fitted."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.concordance import pairs
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import Design, Regressor
from anabranch._questions.analyses.fitted_rows import products
from anabranch._questions.analyses.newton import Evaluation, product, symmetric, upper
from anabranch._questions.analyses.partial_likelihood import PartialLikelihood, add_up
from anabranch._questions.analyses.proportional_hazards import score_tests
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.isolation import Column
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals
from anabranch.errors import AnabranchError

MAX_STRATA = 200  # at one site


def count_of(analysis: Analysis) -> int:
    count = 1
    for name in analysis.options.get("strata", ()):
        if (count := count * len(analysis.categories[name])) > MAX_STRATA:
            raise AnabranchError(f"a site can have at most {MAX_STRATA} strata: merge categories")
    return count


class Strata:
    """Each row is at risk after its entry, up to and including its time."""

    def __init__(self, analysis: Analysis, rows: Rows, times: Array, events: Array) -> None:
        self._analysis, self._rows, self._times, self._events = analysis, rows, times, events
        self._entries = rows[name] if (name := analysis.options.get("entry")) else None
        if name:
            rows.require(name, rows[name] < times,
                         f"less than {analysis['time']!r} in each row: exclude rows without follow-up")
        self.weights = rows.weighting.values / rows.weighting.mean if rows.weighting else None
        keys = np.zeros(len(rows))
        for name in analysis.options.get("strata", ()):
            keys = keys * len(analysis.categories[name]) + rows[name]
        self._members: list[Any] = [np.flatnonzero(keys == key) for key in np.unique(keys)]
        if len(self._members) < 2:  # a slice makes no copy
            self._members = [slice(None)]
        self._likelihoods: list[PartialLikelihood] = []
        self._grids: list[Array] = []

    def indicators(self) -> Iterator[Column]:
        """Of all strata but the first."""
        names, categories = self._analysis.options.get("strata", ()), self._analysis.categories
        for cell in list(itertools.product(*(range(len(categories[name])) for name in names)))[1:]:
            factors = tuple(zip(names, cell, strict=True))
            own = Regressor(":".join(f"{name}[{categories[name][index]}]" for name, index in factors),
                            factors)
            yield Column(own.name, lambda part, own=own: own.values(self._rows, part))  # type: ignore[misc]

    def at_risk(self) -> list[Array]:
        """For each stratum, the rows that are in the risk set of an event."""
        found = []
        for part in self._members:
            ends = np.sort(self._times[part][self._events[part] > 0])
            before = 0 if self._entries is None else np.searchsorted(ends, self._entries[part], "right")
            is_at_risk = np.searchsorted(ends, self._times[part], "right") > before
            found.append(np.arange(len(self._times))[part][is_at_risk])
        return found

    def begin(self, design: Design) -> None:
        self._matrix, self._state = design.matrix(slice(None), self._rows), [design.means, design.deviations,
                                                                             None]
        for part in self._members:
            grid = np.unique(self._times[part]) if len(self._times) else np.zeros(1)
            entries = None if self._entries is None else np.searchsorted(grid, self._entries[part], "right")
            self._grids.append(grid)
            self._likelihoods.append(PartialLikelihood(
                self._matrix[part], np.searchsorted(grid, self._times[part]), self._events[part], len(grid),
                entries=entries, weights=None if self.weights is None else self.weights[part]))

    def terms(self, beta: Array) -> list[Any]:
        terms = zip(*(each.terms(beta) for each in self._likelihoods), strict=True)
        return [sum(each[1:], each[0]) for each in terms]

    def evaluate(self, beta: Array) -> Program[Evaluation]:
        return (yield from add_up(self.terms(beta), beta, self._state))

    def diagnostics(self, beta: Array, covariance: Array, events: int) -> Program[tuple[Document, Array]]:
        """Returns the tests of the fit, and the covariance that the analysis asks for."""
        errors, cluster = map(self._analysis.options.get, ("errors", "cluster"))
        weighting = self._rows.weighting
        is_plain = not (weighting or self._analysis.imputations)
        counted, scores = np.zeros(3), np.zeros((len(self._times) * bool(errors), len(beta)))
        risks = product(self._matrix[:, 1:], beta)  # equal rows must get equal bits
        for part, likelihood in zip(self._members, self._likelihoods, strict=True):
            if is_plain:
                counted += pairs(self._times[part], self._events[part] > 0, risks[part],
                                 None if self._entries is None else self._entries[part])
            if errors:
                scores[part] = likelihood.score_residuals(beta)
        if weighting:
            scores += yield from weighting.correction(scores)
        own = [upper(products(scores, self._rows[cluster] if cluster else None))] if errors else []
        found = {} if cluster or not is_plain else (yield from score_tests(
            self._analysis, list(zip(self._likelihoods, self._grids, strict=True)),
            self._times[self._events > 0], beta, events))
        pooled, *meat = yield from add_reals("concordant pairs and products of scores", [counted, *own],
                                             beta, WIDE_BITS)
        return ({"pairs": [int(each) for each in pooled]} | found,
                product(product(covariance, symmetric(meat[0])), covariance) if meat else covariance)
