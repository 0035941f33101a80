# SPDX-License-Identifier: Apache-2.0
"""The design matrix of a regression, with the coding and the names of statsmodels' formulas."""

from __future__ import annotations

import functools
import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.coding import Term, codings, require_few
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.disclosure import Check, column_of, require_moderate
from anabranch._questions.analyses.isolation import Column
from anabranch._questions.analyses.relations import View
from anabranch._questions.analyses.rows import Rows, inputs_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.layout_sums import SITE_BITS
from anabranch._questions.totals.moments import UNIT_BITS, VALUE_BITS, Moments
from anabranch._questions.totals.program import FitError, Program, Request, counts
from anabranch._tables.derivations import spline_basis
from anabranch._tables.preparation import SITE

CHUNK_VALUES = 1 << 18
ROW_BITS = 40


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
    """Indicators of the shortest ranges outside which a natural spline with these knots can be 0."""
    for low, high in [*((-math.inf, each) for each in knots[2:]), *zip(knots, knots[4:], strict=False),
                      *((each, math.inf) for each in knots[:-2])]:
        yield f"{column} between {low:g} and {high:g}", ((values > low) & (values < high)).astype(float)


class Scale(NamedTuple):
    """The pooled mean and standard deviation of a column. A constant column has the deviation 1."""

    mean: float
    deviation: float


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

    def __init__(self, analysis: Analysis, rows: Rows, limits: Limits, clusters: Array | None = None
                 ) -> None:
        """clusters: the rows of each"""
        self._analysis, self._rows, self._limits = analysis, rows, limits
        self._regressors = regressors(analysis)
        self.names = [each.name for each in self._regressors]
        self.terms = [Column(each.name, functools.partial(each.values, rows)) for each in self._regressors]
        self.check = Check(analysis, limits, len(self.names) + 1, clusters)
        self.means = self.deviations = np.zeros(0)
        self.rows, self.dropped = 0, [0, 0]
        self._described, self._left_out = rows, 0

    def describe_only(self, kept: Array, left_out: int) -> None:
        """Computes the counts and scales of the regressors from some rows. left_out: at all sites"""
        self._described = Rows({name: values[kept] for name, values in self._rows.columns.items()})
        self._left_out = left_out

    def require_own(self, responses: Mapping[str, Array]) -> list[list[int]]:
        """Checks the site's own rows. Returns for each column the rows that differ from 0 and from 1."""
        own = {tuple(factor for factor in each.factors if factor[0] != SITE) for each in self._regressors}
        self._limits.require_rows(len(own | {()}) if self._analysis.is_by_site else len(self.names) + 1,
                                  own=len(self._rows))
        cells = []
        for name, values in itertools.chain(self._columns(), responses.items(), self._references()):
            self._limits.require_varied(name, values)
            cells.append([int(np.count_nonzero(values != 0)), int(np.count_nonzero(values != 1))])
        return cells

    def count(self, responses: Mapping[str, Array], more: list[Part], own: Sequence[View],
              pooled: Sequence[View]) -> Program[list[Array]]:
        """Checks that no few rows stand out, before a sum has their values. Returns the sums of `more`.

        own, pooled: what to check among the site's rows, and among those of all sites
        """
        rows, limits, cells = self._rows, self._limits, self.require_own(responses)
        self.check.require_own(*own)
        # The pooled check finds only exact relations, and a logarithm or a ratio would hide one.
        inputs = [column_of(name, rows[name]) for name in inputs_of(self._analysis)]
        pooled = [view._replace(terms=[*inputs, *view.terms]) for view in pooled]
        sizes, others, *totals = yield Request("numbers of rows", [
            counts([len(rows), *limits.dropped(rows.dropped)]), counts(cells), *more,
            *self.check.parts(*pooled)])
        self.rows, *self.dropped = sizes.tolist()
        limits.require_rows(len(self.names) + 1, pooled=self.rows)
        # An indicator that is constant in the described rows may still set some of the others apart.
        limits.require_pooled([*self.names, *responses, *(name for name, _ in self._references())],
                              np.maximum(others, self._left_out > 0).reshape(-1, 2))
        if self.rows <= len(self.names) + 1:
            raise FitError(f"{self.rows} complete rows are too few for {len(self.names) + 1} coefficients")
        yield from self.check.require_pooled(totals[len(more):], *pooled)
        return totals[:len(more)]

    def standardize(self, responses: Mapping[str, Array]) -> Program[list[Scale]]:
        """Returns the scales of the responses."""
        found = yield from scales(itertools.chain(self._columns(), responses.items()),
                                  self.rows - self._left_out)
        self.means, self.deviations = np.array(found[:len(self.names)]).T
        return found[len(self.names):]

    def _columns(self) -> Iterator[tuple[str, Array]]:
        return ((each.name, each.values(self._described)) for each in self._regressors)

    def _references(self) -> Iterator[tuple[str, Array]]:
        """The sums of a reference category follow from those of the others by subtraction."""
        categories = self._analysis.categories
        for term in dict.fromkeys(tuple(name for name in each if name in categories)
                                  for each in self._analysis.terms):
            for cell in itertools.product(*(range(len(categories[name])) for name in term)):
                if 0 in cell:
                    factors = tuple(zip(term, cell, strict=True))
                    name = ":".join(f"{column}[{categories[column][index]}]" for column, index in factors)
                    yield name, Regressor(name, factors).values(self._described)
        for column in self._analysis.columns:
            yield from _pieces(column, self._described.columns.get(column, np.zeros(0)),
                               self._analysis.preparation.knots(column))

    def chunks(self) -> Iterator[slice]:
        step = CHUNK_VALUES // (len(self.names) + 1)
        return (slice(start, start + step) for start in range(0, len(self._rows), step))

    def matrix(self, part: slice) -> Array:
        """The standardized regressors of some rows, after a column of ones."""
        columns = [(each.values(self._rows, part) - mean) / deviation for each, mean, deviation
                   in zip(self._regressors, self.means, self.deviations, strict=True)]
        return np.stack([np.ones(len(columns[0])), *columns]).T
