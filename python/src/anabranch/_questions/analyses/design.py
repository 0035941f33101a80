# SPDX-License-Identifier: Apache-2.0
"""The design matrix of a regression, with the coding and the names of statsmodels' formulas."""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.coding import Term, codings, require_few
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Rows, inputs_of
from anabranch._questions.disclosure.isolation import Column, column_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.totals.moments import UNIT_BITS, VALUE_BITS, Moments
from anabranch._questions.totals.program import SITE_BITS, FitError, Program, Request, counts
from anabranch._tables.column_spec import MAX_MAGNITUDE
from anabranch._tables.derivations import spline_basis
from anabranch._tables.preparation import SITE
from anabranch._tables.tables import TableError

CHUNK_VALUES = 1 << 18
ROW_BITS = 40
Weights = Callable[[Array], Array]  # returns those of the rows with the given indices


class Regressor(NamedTuple):
    """factors: each a column, with the index of a category or of a spline's basis, or None

    knots: of the splines among them
    """

    name: str
    factors: tuple[tuple[str, int | None], ...]
    knots: Mapping[str, Sequence[float]] = {}

    def values(self, rows: Rows, part: slice | Array = slice(None)) -> Array:
        product = np.ones(len(rows[self.factors[0][0]][part]))
        for column, category in self.factors:
            own = rows[column][part]
            product *= (own if category is None else own == category if column not in self.knots
                        else spline_basis(own, self.knots[column], category))
        return product


def regressors(analysis: Analysis) -> list[Regressor]:
    return [each for _, each in with_terms(analysis)]


def with_terms(analysis: Analysis) -> list[tuple[Term, Regressor]]:
    found = []
    for term, references in codings(analysis):
        knots = {name: own for name in term if (own := analysis.preparation.knots(name))}
        choices = [list(_factors(analysis, column, references[column])) for column in term
                   if column in references]
        for backwards in itertools.product(*reversed(choices)):  # the first factor varies fastest
            names, factors = zip(*reversed(backwards), strict=True)
            found.append((term, Regressor(":".join(names), factors, knots)))
            require_few(len(found))
    return found


def _factors(analysis: Analysis, column: str, has_reference: bool
             ) -> Iterator[tuple[str, tuple[str, int | None]]]:
    if knots := analysis.preparation.knots(column):
        yield from ((f"{column}[{index}]", (column, index)) for index in range(len(knots) - 1))
    elif column not in analysis.categories:
        yield column, (column, None)
    for index, category in list(enumerate(analysis.categories.get(column, ())))[has_reference:]:
        yield f"{column}[{'T.' * has_reference}{category}]", (column, index)


def _pieces(column: str, values: Array, knots: Sequence[float]) -> Iterator[tuple[str, Array]]:
    """Columns that are 0 outside the shortest ranges outside which a spline with these knots can be 0."""
    for low, high in [*((-math.inf, each) for each in knots[2:]), *zip(knots, knots[4:], strict=False),
                      *((each, math.inf) for each in knots[:-2])]:
        # Like the spline, it has many values inside the range, so it does not set the other rows apart.
        yield (f"{column} between {low:g} and {high:g}",
               ((values > low) & (values < high)) * (2.0 + np.arange(len(values))))


class Scale(NamedTuple):
    """The pooled mean and standard deviation of a column. A constant column has the deviation 1."""

    mean: float
    deviation: float


def require_moderate(name: str, values: Array) -> None:
    if not (np.abs(values) <= MAX_MAGNITUDE).all():
        raise TableError(f"{name} has a value beyond {MAX_MAGNITUDE:g}: use a larger unit")


def scales(columns: Iterator[tuple[str, Array]], rows: int) -> Program[list[Scale]]:
    """Takes one sum, which is exact enough for any mean. rows: of all sites"""
    sums, squares = [], []
    for name, values in columns:
        require_moderate(name, values)
        moments = Moments()
        for start in range(0, len(values), CHUNK_VALUES):
            moments.add(values[start:start + CHUNK_VALUES])
        sums.append(moments.sum)
        squares.append(moments.squares)
    totals = yield Request("sums and sums of squares", [
        Part(np.array(sums, object), VALUE_BITS + ROW_BITS + SITE_BITS),
        Part(np.array(squares, object), 2 * VALUE_BITS + ROW_BITS + SITE_BITS)])
    return [Scale(total / (rows << UNIT_BITS),
                  math.sqrt(max(0, rows * square - total**2) / (rows**2 << 2 * UNIT_BITS)) or 1.0)
            for total, square in zip(*totals, strict=True)]


class Design:
    """Standardizes the regressors, so that fixed point and the tolerances suit columns of any scale."""

    def __init__(self, analysis: Analysis, rows: Rows, limits: Limits) -> None:
        self._analysis, self._rows, self._limits = analysis, rows, limits
        self._regressors = regressors(analysis)
        self.names = [each.name for each in self._regressors]
        self.terms = [Column(each.name, functools.partial(each.values, rows)) for each in self._regressors]
        self._cluster = analysis.options.get("cluster") or ""
        self._cluster_rows = np.unique(rows[self._cluster] if self._cluster else [], return_counts=True)[1]
        self.means = self.deviations = np.zeros(0)
        self.rows = self.clusters = 0  # of all sites

    def require_own(self, responses: Mapping[str, Array], views: Sequence[View]) -> None:
        """Checks the site's own rows. views: what the sums of the fit are computed from"""
        own = {tuple(factor for factor in each.factors if factor[0] != SITE) for each in self._regressors}
        self._limits.require_rows(len(own | {()}), own=len(self._rows))
        for name, values in self.checked(responses):
            self._limits.require_varied(name, values)
        for view in views:
            for each in view.columns:
                require_moderate(each.name, each.values(view.rows))
        self._limits.require_own_design(*map(self._with_propensity, views))
        self._limits.require_own_clusters(self._cluster, self._cluster_rows, len(self.names) + 1)

    def count(self, responses: Mapping[str, Array], views: Sequence[View]) -> Program[None]:
        """Checks that no few rows stand out, before a sum has their number or their values."""
        rows, limits = self._rows, self._limits
        self.require_own(responses, views)
        sizes, = yield Request("numbers of rows", [counts([len(rows), len(self._cluster_rows)])])
        self.rows, self.clusters = sizes.tolist()
        limits.require_rows(len(self.names) + 1, pooled=self.rows)
        yield from limits.require_columns(self.checked(responses))
        if rows.weighting:
            yield from rows.weighting.guard.require_spread(rows.weighting.values, self.checked(responses))
        self.require_more_rows(len(self.names) + 1)
        yield from self.require_pooled(*views)
        limits.require_clusters(self._cluster, self._cluster_rows, len(self.names) + 1, self.clusters)
        self.require_two_clusters()

    def require_part(self, responses: Mapping[str, Array], views: Sequence[View],
                     part: Array) -> Program[None]:
        """Checks some of the rows, whose sums are sent too, like all of them. part: their indices"""
        views = [view._replace(rows=np.intersect1d(view.rows, part)) for view in views]
        for name, values in self.checked(responses):
            self._limits.require_varied(name, values[part])
        self._limits.require_own_design(*views)
        yield from self._limits.require_columns((name, values[part])
                                                for name, values in self.checked(responses))
        if weighting := self._rows.weighting:
            yield from weighting.guard.require_spread(
                weighting.values[part], ((name, values[part]) for name, values in self.checked(responses)))
        yield from self.require_pooled(*views)

    def require_pooled(self, *views: View) -> Program[None]:
        for view in views:
            if view.within_sites:
                yield from self.require_varied_within(view)
        yield from self.require_no_small_group(*views)

    def require_varied_within(self, view: View) -> Program[None]:
        return self._limits.require_varied_within([*self.terms, *view.responses], view.rows)

    def require_no_small_group(self, *views: View) -> Program[None]:
        # The check finds only exact relations, and a logarithm or a ratio would hide one.
        inputs = [column_of(name, self._rows[name]) for name in inputs_of(self._analysis)]
        yield from self._limits.require_design(*(view._replace(terms=[*inputs, *view.terms])
                                                 for view in map(self._with_propensity, views)))

    def _with_propensity(self, view: View) -> View:
        """The sums of a propensity model can be subtracted from those of this one."""
        scores = self._rows.weighting and self._rows.weighting.scores
        others = [each for each in scores.terms if each.name not in self.names] if scores else []
        return view._replace(terms=[*view.terms, *others])

    def require_more_rows(self, coefficients: int) -> None:
        if self.rows <= coefficients:
            raise FitError(f"{self.rows} complete rows are too few for {coefficients} coefficients")

    def require_two_clusters(self) -> None:
        if self._cluster and self.clusters < 2:
            raise FitError(f"clustered errors need two clusters in {self._cluster}")

    def standardize(self, responses: Mapping[str, Array], weights: Weights | None = None,
                    groups: Sequence[Array] | None = None) -> Program[list[Scale]]:
        """Returns the scales of the responses, once the terms have passed `require_low_leverage`."""
        self.means, self.deviations = np.array((yield from scales(self._columns(), self.rows))).T
        yield from self.require_low_leverage(weights, groups)
        return (yield from scales(iter(responses.items()), self.rows)) if responses else []

    def require_low_leverage(self, weights: Weights | None, groups: Sequence[Array] | None) -> Program[None]:
        """groups: the indices of those rows that share an intercept of their own, if the model has such"""
        step, weights = CHUNK_VALUES // (len(self.names) + 1), weights or (lambda part: np.ones(len(part)))

        def blocks() -> Iterator[tuple[Array, Array | float]]:
            for group in [np.arange(len(self._rows))] if groups is None else filter(len, groups):
                parts = [group[start:start + step] for start in range(0, len(group), step)]
                if groups is None:
                    yield from ((self.matrix(part) * np.sqrt(weights(part))[:, None], 1.0) for part in parts)
                    continue
                first = self.matrix(group[:1])  # subtracting it makes a constant column exactly 0
                total = sum(weights(part).sum() for part in parts)
                mean = sum(weights(part) @ (self.matrix(part) - first) for part in parts) / total
                for part in parts:
                    own = weights(part)
                    yield (self.matrix(part) - first - mean) * np.sqrt(own)[:, None], 1 - own / total

        return self._limits.require_low_leverage(["", *self.names], blocks)

    def _columns(self) -> Iterator[tuple[str, Array]]:
        return ((each.name, each.values(self._rows)) for each in self._regressors)

    def checked(self, responses: Mapping[str, Array]) -> Iterator[tuple[str, Array]]:
        return itertools.chain(self._columns(), responses.items(), self._references())

    def _references(self) -> Iterator[tuple[str, Array]]:
        """The sums of a reference category follow from those of the others by subtraction."""
        categories = self._analysis.categories
        for term in dict.fromkeys(tuple(name for name in each if name in categories)
                                  for each in self._analysis.terms):
            for cell in itertools.product(*(range(len(categories[name])) for name in term)):
                if 0 in cell:
                    factors = tuple(zip(term, cell, strict=True))
                    name = ":".join(f"{column}[{categories[column][index]}]" for column, index in factors)
                    yield name, Regressor(name, factors).values(self._rows)
        for column in self._analysis.columns:
            yield from _pieces(column, self._rows.columns.get(column, np.zeros(0)),
                               self._analysis.preparation.knots(column))

    def chunks(self) -> Iterator[slice]:
        step = CHUNK_VALUES // (len(self.names) + 1)
        return (slice(start, start + step) for start in range(0, len(self._rows), step))

    def matrix(self, part: slice | Array, rows: Rows | None = None) -> Array:
        """The standardized regressors of some rows, after a column of ones. rows: in place of the site's"""
        columns = [(each.values(self._rows if rows is None else rows, part) - mean) / deviation
                   for each, mean, deviation
                   in zip(self._regressors, self.means, self.deviations, strict=True)]
        return np.stack([np.ones(len(columns[0])), *columns]).T
