# SPDX-License-Identifier: Apache-2.0
"""Gradient boosting on pooled histograms. The model does not depend on how rows are spread over sites."""

from __future__ import annotations

import itertools
import math

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.bins import Bins, binned, feature_names, features, find_bins
from anabranch._questions.analyses.definition import BINARY, MULTICLASS, REGRESSION, Analysis
from anabranch._questions.analyses.design import scales
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.tree import Splitter, Tree
from anabranch._questions.disclosure import splits
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.totals.program import (
    WIDE_BITS,
    FitError,
    Program,
    Request,
    as_floats,
    counts,
    reals,
)
from anabranch._tables.keys import MAX_COLUMNS
from anabranch.errors import AnabranchError

METRICS = {BINARY: "logloss", MULTICLASS: "mlogloss", REGRESSION: "rmse"}
EXACT_BITS = splits.SUM_BITS  # sums of so many bits are exact in float64
CANDIDATES_AT_ONCE = 1 << 14  # in one hidden search
CANDIDATE_BYTES = 2000
MAX_CELLS = 20_000_000  # in the histograms of one level
MAX_SQUARES = 1e18  # XGBoost squares sums of gradients in float32
GOLDEN = (math.sqrt(5) - 1) / 2
LEAST_HESSIAN = np.float32(1e-16)
HOLD_OUT_MORE = "raise validation_fraction"


def memory(analysis: Analysis) -> Memory:
    count, classes = len(feature_names(analysis)), analysis.options.get("num_class", 1)
    cells = count * analysis["max_bin"] * classes << analysis["max_depth"] - 1
    if count > MAX_COLUMNS or cells > MAX_CELLS:
        raise AnabranchError(f"the trees can have {MAX_COLUMNS:,} features, and {MAX_CELLS:,} histogram "
                             "cells in a level: lower max_depth or max_bin, or use fewer columns")
    nodes = analysis["num_boost_round"] * classes << analysis["max_depth"] + 1
    searched = min(2 * cells, max(CANDIDATES_AT_ONCE, 2 * count * analysis["max_bin"]))
    return Memory(8 * 2 * len(analysis.columns) + 6 * count + 48 * classes + 80,
                  128 * cells + CANDIDATE_BYTES * searched + 600 * count * analysis["max_bin"] + 1200 * nodes)


def labels_of(analysis: Analysis, rows: Rows) -> Array:
    name = analysis["outcome"]
    if analysis["objective"] == MULTICLASS:
        rows.require(name, np.isin(rows[name], np.arange(analysis["num_class"])),
                     "a whole number below num_class, unless the analysis lists its values under categories")
    return (rows.indicator(name) if analysis["objective"] == BINARY else rows[name]).astype(np.float32)


def is_held_out(rows: int, fraction: float | None) -> Array:
    """Spreads the held-out rows evenly, but without a period that the table's order could share."""
    return np.asarray(np.arange(1, rows + 1) * GOLDEN % 1 < (fraction or 0))


def base_margin(objective: str, base_score: float) -> float:
    base = np.float32(base_score)
    return float(-np.log(1 / base - 1) if objective == BINARY else base)


def predictions(objective: str, margins: Array) -> Array:
    """margins: float32, by class and row"""
    if objective == REGRESSION:
        return margins
    with np.errstate(over="ignore"):
        if objective == BINARY:
            return np.asarray(1 / (1 + np.exp(-margins.astype(float)).astype(np.float32)))
        powers = np.exp((margins - margins.max(axis=0)).astype(float)).astype(np.float32)
    return np.asarray(powers / powers.sum(axis=0, dtype=float).astype(np.float32))


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    return Boosting(analysis, rows, limits).fit()


class Boosting:
    def __init__(self, analysis: Analysis, rows: Rows, limits: Limits) -> None:
        self._analysis, self._rows, self._limits = analysis, rows, limits
        self._objective, self._classes = analysis["objective"], analysis.options.get("num_class", 1)
        held_out = is_held_out(len(rows), analysis["validation_fraction"])
        self._order, self._training = np.argsort(held_out, kind="stable"), int((~held_out).sum())
        self._y = labels_of(analysis, rows)[self._order]
        self._margins = np.zeros((self._classes, len(rows)), np.float32)
        self._losses: list[float] = []
        self._pooled_training = self._pooled_held_out = 0
        self._is_hidden = False

    def fit(self) -> Program[Document]:
        analysis = self._analysis
        base, units = yield from self._start()
        self._is_hidden = yield from splits.are_hidden(self._limits)
        if self._is_hidden and analysis["alpha"]:
            raise RefusalError("alpha needs the pooled histograms, whose cells can have a single row",
                               f"use lambda instead, or {splits.CONSENT}")
        self._limits = splits.for_trees(self._limits)
        found = yield from self._find_bins()
        bins = np.empty((len(found), len(self._y)), np.uint16)
        for index, values in enumerate(features(analysis, self._rows, self._order)):
            bins[index] = binned(values, found[index].edges)
        self._margins += np.float32(base_margin(self._objective, base))
        trees = yield from self._boost(Splitter(analysis, found, units), bins)
        best = self._best() if analysis["early_stopping_rounds"] else None
        return {"trees": trees if best is None else trees[:(best + 1) * self._classes], "base_score": base,
                "edges": [each.edges.tolist() for each in found], "best_iteration": best,
                "losses": self._losses, "nobs": self._pooled_training, "held_out": self._pooled_held_out,
                "missing": [each.has_missing for each in found],
                "unused": [name for name, each in zip(feature_names(analysis), found, strict=True)
                           if not (len(each.edges) or each.has_missing)]}

    def _find_bins(self) -> Program[list[Bins]]:
        return find_bins(self._analysis, self._rows, self._order[:self._training], self._pooled_training,
                         self._limits)

    def _count(self, labels: Array, views: list[View]) -> Program[list[Array]]:
        """Adds up the training and held-out rows, and the labels, once all of them are known to pass."""
        sizes, limits = np.array([self._training, len(self._y) - self._training]), self._limits
        passing = yield from limits.passes(np.append(sizes, labels))
        if not passing[:2].all():
            raise RefusalError(f"the rows that validation_fraction holds out, or the others, rest on "
                               f"{limits.rule}", f"{HOLD_OUT_MORE}, or hold out no rows")
        if not passing.all():
            raise RefusalError(f"a value of {self._analysis['outcome']!r} rests on {limits.rule}",
                               "merge the rare values of the outcome, or add sites")
        if views:
            yield from limits.require_design(*views)
        return (yield Request("numbers of rows", [counts(sizes), counts(labels)]))

    def _start(self) -> Program[tuple[float, list[float]]]:
        """Returns the first prediction, and the largest units at which no sum of gradients is rounded."""
        name, y, limits = self._analysis["outcome"], self._y[:self._training], self._limits
        classes = 0 if self._objective == REGRESSION else max(2, self._classes)
        labels = np.bincount(y.astype(np.intp), minlength=classes) if classes else np.zeros(0)
        limits.require_own(name, labels)
        limits.require_own("validation_fraction", len(self._y) - len(y), HOLD_OUT_MORE)
        views = [] if classes else [View([], [column_of(name, y.astype(float))], np.arange(len(y)))]
        limits.require_own_design(*views)
        sizes, labels = yield from self._count(labels, views)
        self._pooled_training, self._pooled_held_out = rows, held_out = sizes.tolist()
        if not rows or self._analysis["validation_fraction"] and not held_out:
            raise FitError("there are no rows to train on, or none to hold out")
        unit = 2.0 ** (EXACT_BITS - rows.bit_length())
        if classes:
            if labels.max() == rows:
                raise FitError(f"{name} has the same value in all rows, so there is nothing to fit")
            return float(np.float32(labels[1] / rows)) if self._objective == BINARY else 0.5, [unit, unit]
        (mean, deviation), = yield from scales(iter([(name, y.astype(float))]), rows)
        # Boosting never raises the sum of squares, which bounds the sum of the gradients' magnitudes.
        bound = 2 * rows * (deviation + abs(mean) * 2.0**-23)
        if bound > MAX_SQUARES:
            raise FitError(f"{name} is too large for float32: use a larger unit")
        return float(np.float32(mean)), [math.ldexp(1, EXACT_BITS - math.frexp(bound)[1]), unit]

    def _boost(self, splitter: Splitter, bins: Array) -> Program[list[Document]]:
        """The loss after a round travels with the first sum of the next one."""
        done: list[Document] = []
        for iteration in range(self._analysis["num_boost_round"] + 1):
            trees = [] if iteration == self._analysis["num_boost_round"] else [
                Tree(splitter, bins, each) for each in self._gradients(splitter.units)]
            losses = [reals(self._held_out_loss(), WIDE_BITS)] if iteration and self._pooled_held_out else []
            shared = [splitter.edges, splitter.units] if not done else done[-self._classes:]
            while (growing := [tree for tree in trees if tree.level]) or losses:
                totals = yield Request("sums of gradients" if self._is_hidden else "histograms of gradients",
                                       self._parts(growing) + losses,
                                       [shared, *(tree.state for tree in trees)])
                if losses and self._stops_after(float(as_floats(totals.pop(), WIDE_BITS)[0])):
                    return done
                losses = []
                if self._is_hidden:
                    yield from self._grow_hidden(splitter, growing, totals)
                else:
                    self._grow_openly(splitter, growing, totals)
            for margins, tree in zip(self._margins, trees, strict=False):
                margins += tree.outputs()
                done.append(tree.fields(len(done)))
            del trees
        return done

    def _parts(self, trees: list[Tree]) -> list[Part]:
        if self._is_hidden:
            return [counts(tree.root_sums()) for tree in trees]
        return [counts(tree.histograms()) for tree in trees] + [
            splits.open_counters(self._limits, tree.sides(tree.level))
            for tree in trees if not self._limits.is_off]

    def _grow_openly(self, splitter: Splitter, trees: list[Tree], totals: list[Array]) -> None:
        """Adds one level to each tree."""
        for index, tree in enumerate(trees):
            shape = len(tree.level), 2, len(splitter.candidates)
            passing = (np.ones(shape, bool) if self._limits.is_off
                       else splits.open_verdicts(self._limits, totals[len(trees) + index]).reshape(shape))
            tree.grow(tree.best(totals[index], passing.all(axis=1)))

    def _grow_hidden(self, splitter: Splitter, trees: list[Tree], totals: list[Array]) -> Program[None]:
        """Completes the trees. The nodes of a level share their sums, as far as the memory allows."""
        size = len(splitter.candidates)
        for tree, total in zip(trees, totals, strict=True):
            tree.start(total)
            if not size:
                tree.grow([(-1, total)])
        while nodes := [(tree, node) for tree in trees for node in tree.level]:
            found: list[tuple[int, Array]] = []
            for batch in itertools.batched(nodes, max(1, CANDIDATES_AT_ONCE // size), strict=False):
                own = [(tree, [node for _, node in pairs])
                       for tree, pairs in itertools.groupby(batch, lambda pair: pair[0])]
                left, rows = zip(*(tree.candidates(each) for tree, each in own), strict=True)
                best = yield from splits.best_hidden(
                    self._limits, splits.Candidates(np.concatenate(left), np.concatenate(rows)),
                    splitter.goal(np.concatenate([tree.totals(each) for tree, each in own])))
                found += zip(*best, strict=True)
            for tree in trees:
                chosen, found = found[:len(tree.level)], found[len(tree.level):]
                tree.grow(chosen)

    def _gradients(self, units: Array) -> Array:
        """Rounding each row's values makes their sums independent of the sites."""
        y = self._y[:self._training]
        predicted = predictions(self._objective, self._margins[:, :self._training])
        both = np.ones((self._classes, 2, len(y)))
        both[:, 0] = predicted - (y if self._objective != MULTICLASS else
                                  (y == np.arange(self._classes)[:, None]).astype(np.float32))
        if self._objective != REGRESSION:
            factor = np.float32(2 if self._objective == MULTICLASS else 1)
            both[:, 1] = np.maximum(factor * predicted * (1 - predicted), LEAST_HESSIAN)
        both *= units[:, None]
        return np.rint(both, out=both)

    def _held_out_loss(self) -> float:
        y, margins = self._y[self._training:], self._margins[:, self._training:].astype(float)
        if self._objective == REGRESSION:
            return float(np.square(margins[0] - y).sum())
        if self._objective == BINARY:
            return float(np.logaddexp(0, (1 - 2 * y) * margins[0]).sum())
        return float((np.logaddexp.reduce(margins) - margins[y.astype(np.intp), np.arange(len(y))]).sum())

    def _stops_after(self, total: float) -> bool:
        if math.isnan(total):
            raise FitError("a held-out outcome is too large: use a larger unit")
        mean, patience = total / self._pooled_held_out, self._analysis["early_stopping_rounds"]
        self._losses.append(math.sqrt(mean) if self._objective == REGRESSION else mean)
        return bool(patience and len(self._losses) - 1 - self._best() >= patience)

    def _best(self) -> int:
        return self._losses.index(min(self._losses))
