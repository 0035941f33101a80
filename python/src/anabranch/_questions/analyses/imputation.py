# SPDX-License-Identifier: Apache-2.0
"""Multiple imputation by chained equations, in which all imputations share their sums.

The uncertainty of an imputation model comes from a Bayesian bootstrap: each site gives its rows random
weights, which differ by column and imputation. Nobody else knows them, so they also hide the few rows by
which the sums over the known values of two columns can differ.
"""

from __future__ import annotations

import dataclasses
import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses import rubin
from anabranch._questions.analyses.definition import COX, Analysis
from anabranch._questions.analyses.design import Regressor, regressors, require_moderate
from anabranch._questions.analyses.imputation_model import ImputationModel
from anabranch._questions.analyses.kaplan_meier import follow_up
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.disclosure import summaries
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.totals.moments import SQUARE_BITS, SUM_BITS, Moments, mean_and_variance
from anabranch._questions.totals.program import FitError, Program, Request, counts, together
from anabranch._tables.preparation import SITE

CYCLES = 10
VALUES_AT_ONCE, MOST_VALUES = 300_000, 1_000_000  # in the sums of one cycle: of all chains, and of one
VALUE_BYTES = 200
Fitting = Callable[[Rows, bool], Program[Document]]  # takes completed rows, and whether they are the first


def memory(analysis: Analysis, of_one: Memory) -> Memory:
    """All imputations are fitted side by side."""
    if not (count := analysis.imputations):
        return of_one
    size = len(_Predictors(analysis).all)
    return Memory(count * (of_one.per_row + 16 * len(analysis.imputable)) + 40 * size,
                  count * of_one.fixed + VALUE_BYTES * min(MOST_VALUES, count * size**3))


def filled(rows: Rows) -> Rows:
    """Repeats the site's known values in the gaps, for checks that need complete rows."""
    def of(values: Array) -> Array:
        if not (gaps := np.isnan(values)).any():
            return values
        found = values.copy()
        found[gaps] = np.resize(values[~gaps], gaps.sum())
        return found

    return dataclasses.replace(rows, columns={name: of(values) for name, values in rows.columns.items()})


def program(fitting: Fitting, analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    names, count = analysis.imputable, analysis.imputations
    gaps = np.array([np.isnan(rows[name]).sum() for name in names], np.int64)
    # The differences between the imputations' sums would span the rows of so few gaps.
    few = max(limits.pooled, min(count, len(_Predictors(analysis).all))) * (limits.pooled > 1)
    tests: list[Program[Any]] = [
        limits.is_below(gaps, 1), limits.is_below(gaps, max(few, 1)), limits.passes(gaps),
        limits.terms.test.any_site(np.array([(~np.isin(rows[name], (0, 1)) & ~np.isnan(rows[name])).any()
                                             for name in names], bool))]
    is_complete, is_rare, is_shown, is_varied = yield from together(tests)
    totals, = yield Request("numbers of missing values", [counts(gaps * is_shown)])
    classes = {name: len(analysis.categories.get(name, ())) or 2 * (not varies)
               for name, varies in itertools.compress(zip(names, is_varied, strict=True), ~is_complete)}
    copies: list[dict[str, Array]] = [{}] * count
    if classes:
        chains = _Chains(analysis, rows, classes)
        yield from chains.prepare(limits)
        copies = yield from summaries.in_batches(map(chains.run, range(count)),
                                                 max(1, VALUES_AT_ONCE // chains.values))
    once, base = list(itertools.compress(names, is_rare & ~is_complete)), filled(rows).columns
    fits = yield from together(
        fitting(dataclasses.replace(rows, columns=base | own | {name: copies[0][name] for name in once}),
                not index) for index, own in enumerate(copies))
    return rubin.pooled(fits) | {"imputed": [
        {"column": name, "missing": total if shown else None, "classes": classes[name], "once": name in once}
        for name, total, shown in zip(names, totals.tolist(), is_shown, strict=True) if name in classes]}


class _Predictors:
    """The regressors of the analysis and of its propensity model, and what the analysis explains."""

    def __init__(self, analysis: Analysis) -> None:
        models = [analysis, *([analysis.propensity_model()] if analysis.propensity else [])]
        factors = {name for model in models for term in model.terms for name in term}
        plain = [*sorted(factors), *analysis.options.get("strata", ())]
        models.append(dataclasses.replace(analysis, options={"terms": plain}))
        self.terms = list({repr(sorted(each.factors, key=repr)): each for model in models
                           for each in regressors(model) if SITE not in _columns(each)}.values())
        self.responses = [Regressor(name, ((name, None),)) for name in filter(None, [
            *analysis.responses, analysis.options.get("offset"), analysis.weight_column])]
        self.responses += [Regressor(f"{analysis['event']}[{cause}]", ((analysis["event"], index),))
                           for index, cause in enumerate(analysis.causes[1:], 2)]
        self.all = list({each.name: each for each in itertools.chain(
            self.terms, *map(self.of, analysis.imputable))}.values())

    def of(self, column: str) -> list[Regressor]:
        """If the column's effect depends on another term, so does its relation to the response."""
        partners = {rest: each.knots for each in self.terms if column in _columns(each)
                    and (rest := tuple(factor for factor in each.factors if factor[0] != column))}
        return [*(each for each in self.terms if column not in _columns(each)), *self.responses,
                *(Regressor(":".join(name + f"[{index}]" * (index is not None) for name, index in factors),
                            factors, knots) for rest, knots in partners.items() for response in self.responses
                  for factors in [rest + response.factors])]


def _columns(regressor: Regressor) -> list[str]:
    return [name for name, _ in regressor.factors]


class _Chains:
    """classes: for each column with gaps, the number of its categories, or 0 if it is a number"""

    def __init__(self, analysis: Analysis, rows: Rows, classes: dict[str, int]) -> None:
        self._classes, self._predictors = classes, _Predictors(analysis)
        self._rows = Rows(rows.columns | _transformed(analysis, rows))
        self._of = {name: self._predictors.of(name) for name in classes}
        self._known = {name: np.flatnonzero(~np.isnan(rows[name])) for name in classes}
        self._targets = {name: [Regressor(f"{name}[{label}]", ((name, index),)) for index, label in enumerate(
            analysis.categories.get(name, range(size)))] or [Regressor(name, ((name, None),))]
            for name, size in classes.items()}
        self.values = sum(max(size - 1, 1) * (len(self._of[name]) + 3) ** 2 // 2
                          for name, size in classes.items())
        if self.values > MOST_VALUES:
            raise FitError("the imputation models are too large: use fewer terms or categories with gaps")
        self._seed = rows.seed("imputation")

    def _observed(self, regressor: Regressor, part: Array | slice = slice(None)) -> Array:
        is_known = ~np.isnan(np.array([self._rows[name][part] for name in _columns(regressor)])).any(axis=0)
        return regressor.values(self._rows, part)[is_known]

    def prepare(self, limits: Limits) -> Program[None]:
        """Checks the rows of each imputation model as those of any regression, and finds the scales."""
        def checked() -> Iterator[tuple[str, Array]]:
            for name, known in self._known.items():
                yield from ((each.name, self._observed(each, known)) for each in self._targets[name])
                yield from ((f"{each.name} where {name} is known", self._observed(each, known))
                            for each in self._of[name])

        complete, random = filled(self._rows), np.random.default_rng([self._seed, 0])
        used = list({each.name: each for each in itertools.chain(
            self._predictors.all, *self._targets.values())}.values())
        columns = {each.name: column_of(each.name, each.values(complete)) for each in used}
        views = [View([columns[each.name] for each in self._of[name]], [column_of(name, complete[name])],
                      known)
                 for name, known in self._known.items()]
        for name, values in checked():
            require_moderate(name, values)
            limits.require_varied(name, values)
        limits.require_own_design(*views)
        for name, passes in zip(self._known, (yield from limits.passes(
                np.array(list(map(len, self._known.values()))), if_empty=False)), strict=True):
            if not passes:
                raise FitError(f"{name} cannot be imputed, because its known values would show "
                               f"{limits.rule}: leave it out")
        yield from limits.require_columns(checked())
        yield from limits.require_design(*views)
        yield from self._find_scales(used, random)
        terms = self._predictors.terms
        x = np.column_stack([np.ones(len(complete)), self._matrix(terms, complete, slice(None))])
        x *= np.sqrt(random.gamma(16, size=(len(x), 1)))
        yield from limits.require_low_leverage(["", *(each.name for each in terms)], lambda: [(x, 1.0)])

    def _find_scales(self, used: Sequence[Regressor], random: np.random.Generator) -> Program[None]:
        """From a resample, because they need not be exact."""
        own = [Moments() for _ in used]
        for moments, values in zip(own, map(self._observed, used), strict=True):
            moments.add(np.repeat(values, random.poisson(1, len(values))))
        totals = yield Request("counts, sums and sums of squares of a resample", [
            counts([each.count for each in own]),
            Part(np.array([each.sum for each in own], object), SUM_BITS),
            Part(np.array([each.squares for each in own], object), SQUARE_BITS)])
        found = map(mean_and_variance, *(each.tolist() for each in totals), strict=True)
        self._scales = {each.name: (mean or 0, math.sqrt(variance or 1))
                        for each, (mean, variance) in zip(used, found, strict=True)}

    def _matrix(self, predictors: Sequence[Regressor], rows: Rows, part: Array | slice) -> Array:
        return np.transpose([(each.values(rows, part) - self._scales[each.name][0])
                             / self._scales[each.name][1]
                             for each in predictors]).reshape(-1, len(predictors))

    def run(self, number: int) -> Program[dict[str, Array]]:
        """Returns the completed columns of one imputation."""
        random, columns = np.random.default_rng([self._seed, 1, number]), filled(self._rows).columns
        weights = {name: random.exponential(size=len(known)) for name, known in self._known.items()}
        models = {name: self._models(name) for name in self._classes}
        rows = Rows(columns)
        for cycle in range(CYCLES + 1):
            if cycle:
                yield from together(itertools.chain.from_iterable(
                    self._steps(name, own, rows, weights[name]) for name, own in models.items()))
            for name, own in models.items():
                gaps = np.flatnonzero(np.isnan(self._rows[name]))
                columns[name][gaps] = self._drawn(name, own, self._matrix(self._of[name], rows, gaps), random)
        return {name: columns[name] for name in self._classes}

    def _reference(self, name: str) -> int:
        return int(np.argmax([self._scales[each.name][0] for each in self._targets[name]]))

    def _models(self, name: str) -> dict[int, ImputationModel]:
        """A multinomial model is one logistic regression for each category against the commonest."""
        reaches = np.array([1 if any(index is None or each.knots for _, index in each.factors)
                            else 1 / self._scales[each.name][1] for each in self._of[name]])
        if not self._classes[name]:
            return {0: ImputationModel(name, "gaussian", reaches)}
        return {index: ImputationModel(name, "binomial", reaches) for index in range(self._classes[name])
                if index != self._reference(name)}

    def _steps(self, name: str, models: dict[int, ImputationModel], rows: Rows, weights: Array
               ) -> Iterator[Program[None]]:
        known = self._known[name]
        x, y = self._matrix(self._of[name], rows, known), rows[name][known]
        for index, model in models.items():
            if self._classes[name]:
                part = np.isin(y, (index, self._reference(name)))
                yield model.step(x[part], 1.0 * (y[part] == index), weights[part])
            else:
                yield model.step(x, self._matrix(self._targets[name], rows, known)[:, 0], weights)

    def _drawn(self, name: str, models: dict[int, ImputationModel], x: Array, random: np.random.Generator
               ) -> Array:
        if not self._classes[name]:
            mean, deviation = self._scales[name]
            return np.asarray(mean + deviation * random.normal(models[0].linear(x), models[0].deviation))
        scores = random.gumbel(size=(self._classes[name], len(x)))  # the highest has the softmax probability
        for index, model in models.items():
            scores[index] += model.linear(x)
        return np.asarray(scores.argmax(axis=0))


def _transformed(analysis: Analysis, rows: Rows) -> dict[str, Array]:
    """A time enters as the site's cumulative hazard (White and Royston 2009, Statistics in Medicine 28)."""
    if analysis.kind != COX:
        name = analysis["outcome"]
        return {name: np.log(rows[name])} if analysis["family"] == "gamma" else {}
    times, places = np.unique(rows[analysis["time"]], return_inverse=True)
    at_risk = np.cumsum(np.bincount(places)[::-1])[::-1]
    if entry := analysis.options.get("entry"):
        at_risk = at_risk - (len(rows) - np.searchsorted(np.sort(rows[entry]), times))
    return {analysis["time"]: np.cumsum(np.bincount(places, follow_up(analysis, rows)[1]) / at_risk)[places]}
