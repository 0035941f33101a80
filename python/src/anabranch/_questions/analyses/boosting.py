# SPDX-License-Identifier: Apache-2.0
"""Gradient boosting on pooled histograms. The model does not depend on how rows are spread over sites."""

from __future__ import annotations

import math

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.bins import binned, feature_names, features, find_edges
from anabranch._questions.analyses.definition import BINARY, MULTICLASS, REGRESSION, Analysis
from anabranch._questions.analyses.design import scales
from anabranch._questions.analyses.disclosure import Check, column_of
from anabranch._questions.analyses.relations import View
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.analyses.tree import Splitter, Tree
from anabranch._questions.disclosure.limits import Limits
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
EXACT_BITS = 52  # sums of so many bits are exact in float64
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
    return Memory(8 * 2 * len(analysis.columns) + 6 * count + 48 * classes + 80,
                  64 * cells + 600 * count * analysis["max_bin"] + 1200 * nodes)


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
    find_edges = staticmethod(find_edges)

    def __init__(self, analysis: Analysis, rows: Rows, limits: Limits) -> None:
        self._analysis, self._rows, self._limits = analysis, rows, limits
        self._objective, self._classes = analysis["objective"], analysis.options.get("num_class", 1)
        held_out = is_held_out(len(rows), analysis["validation_fraction"])
        self._order, self._training = np.argsort(held_out, kind="stable"), int((~held_out).sum())
        self._y = labels_of(analysis, rows)[self._order]
        self._margins = np.zeros((self._classes, len(rows)), np.float32)
        self._losses: list[float] = []
        self._pooled_training = self._pooled_held_out = 0
        self._dropped = [0, 0]

    def fit(self) -> Program[Document]:
        analysis = self._analysis
        base, units = yield from self._start()
        edges, present = yield from self.find_edges(
            features(analysis, self._rows, self._order[:self._training]), analysis["max_bin"],
            self._pooled_training)
        bins = np.empty((len(edges), len(self._y)), np.uint16)
        for index, values in enumerate(features(analysis, self._rows, self._order)):
            bins[index] = binned(values, edges[index])
        self._margins += np.float32(base_margin(self._objective, base))
        trees = yield from self._boost(Splitter(analysis, edges, units), bins)
        best = self._best() if analysis["early_stopping_rounds"] else None
        return {"trees": trees if best is None else trees[:(best + 1) * self._classes], "base_score": base,
                "edges": [each.tolist() for each in edges], "best_iteration": best, "losses": self._losses,
                "nobs": self._pooled_training, "held_out": self._pooled_held_out, "dropped": self._dropped,
                "missing": [self._pooled_training - each for each in present]}

    def _start(self) -> Program[tuple[float, list[float]]]:
        """Returns the first prediction, and the largest units at which no sum of gradients is rounded."""
        name, y, limits = self._analysis["outcome"], self._y[:self._training], self._limits
        classes = 0 if self._objective == REGRESSION else max(2, self._classes)
        labels = np.bincount(y.astype(np.intp), minlength=classes) if classes else np.zeros(0)
        limits.require_own(name, labels)
        limits.require_own("validation_fraction", len(self._y) - len(y), HOLD_OUT_MORE)
        # Histograms show single rows of any feature, so the rules protect only the outcome.
        check = Check(self._analysis, limits)
        views = [] if classes else [View([], [column_of(name, y.astype(float))], np.arange(len(y)))]
        check.require_own(*views)
        sizes, labels, *levels = yield Request("numbers of rows", [
            counts([len(y), len(self._y) - len(y), *limits.dropped(self._rows.dropped)]), counts(labels),
            *(check.parts(*views) if views else [])])
        rows, held_out, *self._dropped = sizes.tolist()
        self._pooled_training, self._pooled_held_out = rows, held_out
        limits.require_rows(1, pooled=rows)
        limits.require_pooled([name], [labels])
        limits.require_pooled(["validation_fraction"], [np.array([held_out])], HOLD_OUT_MORE)
        if not rows or self._analysis["validation_fraction"] and not held_out:
            raise FitError("there are no rows to train on, or none to hold out")
        unit = 2.0 ** (EXACT_BITS - rows.bit_length())
        if classes:
            if labels.max() == rows:
                raise FitError(f"{name} has the same value in all rows, so there is nothing to fit")
            return float(np.float32(labels[1] / rows)) if self._objective == BINARY else 0.5, [unit, unit]
        yield from check.require_pooled(levels, *views)
        (mean, deviation), = yield from scales(iter([(name, y.astype(float))]), rows)
        # Boosting never raises the sum of squares, which bounds the sum of the gradients' magnitudes.
        bound = 2 * rows * (deviation + abs(mean) * 2.0**-23)
        if bound > MAX_SQUARES:
            raise FitError(f"{name} is too large for float32: use a larger unit")
        return float(np.float32(mean)), [math.ldexp(1, EXACT_BITS - math.frexp(bound)[1]), unit]

    def _boost(self, splitter: Splitter, bins: Array) -> Program[list[Document]]:
        """The loss after a round travels with the first histograms of the next one."""
        done: list[Document] = []
        for iteration in range(self._analysis["num_boost_round"] + 1):
            trees = [] if iteration == self._analysis["num_boost_round"] else [
                Tree(splitter, bins, each) for each in self._gradients(splitter.units)]
            losses = [reals(self._held_out_loss(), WIDE_BITS)] if iteration and self._pooled_held_out else []
            shared = [splitter.edges, splitter.units] if not done else done[-self._classes:]
            while (growing := [tree for tree in trees if tree.is_growing]) or losses:
                parts = [counts(tree.histograms()) for tree in growing]
                totals = yield Request("histograms of gradients", parts + losses,
                                       [shared, *(tree.state for tree in trees)])
                if losses and self._stops_after(float(as_floats(totals.pop(), WIDE_BITS)[0])):
                    return done
                losses = []
                for tree, total in zip(growing, totals, strict=True):
                    tree.grow(total)
            for margins, tree in zip(self._margins, trees, strict=False):
                margins += tree.outputs()
                done.append(tree.fields(len(done)))
            del trees
        return done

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
