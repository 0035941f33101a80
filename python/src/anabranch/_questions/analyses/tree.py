# SPDX-License-Identifier: Apache-2.0
"""Grows one tree a level at a time, with the splits that XGBoost would choose."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Iterable, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.bins import MISSING, Bins
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.splits import Candidates, Goal

LEAST_GAIN = 1e-6
NO_PARENT = 2**31 - 1
BEYOND = float(np.finfo(np.float32).max)


class Splitter:
    """What all trees of a model share.

    units: by which each row's gradient and Hessian were multiplied before they were rounded to integers
    """

    def __init__(self, analysis: Analysis, bins: Sequence[Bins], units: Sequence[float]) -> None:
        self.options, self.units = analysis.options, np.array(units)
        self.edges = [each.edges for each in bins]
        self.sizes = np.array([len(each) + 1 for each in self.edges])
        self.ends = np.cumsum(self.sizes)
        # Among equal gains the first wins. Each feature is scanned upward with its missing values on the
        # right, and then downward with them on the left.
        self.candidates = np.array([
            (feature, first, is_left)
            for feature, (size, each) in enumerate(zip(self.sizes, bins, strict=True))
            for is_left, firsts in enumerate((range(1, size + 1), range(size - 1, -1, -1)) if each.has_missing
                                             else [range(1, size)])
            for first in firsts], np.int64).reshape(-1, 3)

    def left(self, total: Array, histogram: Array) -> Array:
        """Returns the sums on the left of each candidate. The cells are the histogram's last axis."""
        feature, right_from, missing_left = self.candidates.T
        running = np.cumsum(np.insert(histogram, 0, 0, axis=-1), axis=-1)
        start, end = (self.ends - self.sizes)[feature], self.ends[feature]
        missing = total[..., None] - (running[..., end] - running[..., start])
        return np.asarray(running[..., start + right_from] - running[..., start] + missing_left * missing)

    def gains(self, total: Array, left: Array) -> Array:
        with np.errstate(all="ignore"):
            sides = self._gain(left) + self._gain(total[:, None] - left)
            return np.asarray(sides - self._gain(total[:, None]))

    def best(self, total: Array, histogram: Array, is_allowed: Array) -> tuple[int, Array]:
        """Returns the best candidate, or -1, and the sums on its left."""
        left = self.left(total, histogram)
        gains, lighter = self.gains(total, left), np.minimum(left[1], total[1] - left[1])
        is_light = (lighter <= 0) | (lighter / self.units[1] < self.options["min_child_weight"])
        gains[is_light | ~is_allowed] = -np.inf
        if not (gains.max(initial=0) > LEAST_GAIN and gains.max() >= np.float32(self.options["gamma"])):
            return -1, total
        return int(gains.argmax()), left[:, gains.argmax()]

    def goal(self, totals: Array) -> Goal:
        """The same choice in the terms of the hidden search. totals: of each node"""
        (gradient, hessian), penalty = (totals / self.units).T, self.options["lambda"]
        whole = hessian + 2 * penalty
        # A candidate's gain is its score divided by `whole`, less what the second penalty costs.
        cost = gradient * gradient * penalty / np.maximum((hessian + penalty) * whole, np.finfo(float).tiny)
        least = (max(LEAST_GAIN, self.options["gamma"]) + cost) * whole * self.units[0] ** 2
        lightest = max(1, math.ceil(self.options["min_child_weight"] * self.units[1]))
        return Goal(totals, round(penalty * self.units[1]), lightest, least)

    def _penalized(self, sums: Array) -> tuple[Array, Array]:
        gradient, hessian = sums / self.units[:, None]
        shrunk = np.sign(gradient) * np.maximum(np.abs(gradient) - self.options["alpha"], 0)
        return shrunk, hessian + self.options["lambda"]

    def _gain(self, sums: Array) -> Array:
        """In float32, because XGBoost's rounding decides between nearly equal splits."""
        gradient, hessian = self._penalized(sums)
        return np.asarray((gradient * gradient).astype(np.float32) / hessian.astype(np.float32))

    def weights(self, sums: Array) -> Array:
        gradient, hessian = self._penalized(sums)
        counts = (sums[1] > 0) & (sums[1] / self.units[1] >= self.options["min_child_weight"])
        best = np.where(counts, -gradient / np.where(counts, hessian, 1), 0)
        return np.asarray(best.astype(np.float32) * np.float32(self.options["eta"]))


@dataclasses.dataclass
class _Node:
    parent: int
    total: Array
    feature: int = 0
    right_from: int = 0
    missing_left: int = 0
    gain: float = 0.0
    left: int = -1


class Tree:
    """bins: by feature and row. gradients: the integer gradients and Hessians of the first rows"""

    def __init__(self, splitter: Splitter, bins: Array, gradients: Array) -> None:
        self._splitter, self._bins, self._gradients = splitter, bins, gradients
        self._nodes, self._depth = [_Node(NO_PARENT, np.zeros(2, np.int64))], 0
        self._node_of = np.zeros(bins.shape[1], np.int16)
        self.level = [0]  # the nodes that may be split next
        self._histograms: dict[int, Array] = {}  # the pooled ones of the level above

    @property
    def state(self) -> list[list[int]]:
        return [[node.feature, node.right_from, node.missing_left, node.left] for node in self._nodes]

    def totals(self, nodes: Sequence[int]) -> Array:
        return np.array([self._nodes[node].total for node in nodes])

    def root_sums(self) -> Array:
        return np.asarray(self._gradients.sum(axis=1), np.int64)

    def start(self, total: Array) -> None:
        """total: the pooled `root_sums`"""
        self._nodes[0].total = total

    def _own(self, nodes: Sequence[int], values: Array) -> tuple[Array, Array]:
        """Returns the sums of values by node and kind, and the same by cell.

        Missing values have no cell, because theirs is the rest of the node's total.
        """
        slot_of = np.full(len(self._nodes), -1)
        slot_of[nodes] = np.arange(len(nodes))
        slots = slot_of[self._node_of[:self._gradients.shape[1]]]
        rows = np.flatnonzero(slots >= 0)
        first, values = slots[rows] * (MISSING + 1), values[:, rows]
        sums = np.zeros((len(nodes), len(values), self._splitter.ends[-1]), np.int64)
        for bins, size, end in zip(self._bins, self._splitter.sizes, self._splitter.ends, strict=True):
            cells = first + bins[rows]
            for kind, weights in enumerate(values):  # the units keep these sums exact in float64
                own = np.bincount(cells, weights, len(sums) * (MISSING + 1))
                sums[:, kind, end - size:end] = own.reshape(len(sums), -1)[:, :size]
        return np.array([np.bincount(slots[rows], each, len(nodes)) for each in values], np.int64).T, sums

    def sides(self, nodes: Sequence[int]) -> Array:
        """Returns the site's rows by node, side and candidate."""
        total, histogram = self._own(nodes, np.broadcast_to(1.0, (1, self._gradients.shape[1])))
        left = self._splitter.left(total, histogram)
        return np.concatenate([left, total[..., None] - left], axis=1)

    def candidates(self, nodes: Sequence[int]) -> Candidates:
        return Candidates(self._splitter.left(*self._own(nodes, self._gradients)), self.sides(nodes))

    def _summed(self) -> list[int]:
        """The lighter of each two siblings. The other's histogram is the rest of their parent's."""
        return [left + int(self._nodes[left + 1].total[1] < self._nodes[left].total[1])
                for left in self.level[::2]] if self._depth else self.level

    def histograms(self) -> Array:
        sums = self._own(self._summed(), self._gradients)[1]
        return sums.ravel() if self._depth else np.append(sums, self.root_sums())

    def best(self, total: Array, is_allowed: Array) -> list[tuple[int, Array]]:
        """total: the pooled `histograms`. is_allowed: by node of the level and candidate"""
        if not self._depth:
            total, self._nodes[0].total = total[:-2], total[-2:]
        summed, above = self._summed(), self._histograms
        self._histograms = dict(zip(summed, total.reshape(len(summed), 2, -1), strict=True))
        for node in summed if self._depth else ():
            parent = self._nodes[node].parent
            self._histograms[2 * self._nodes[parent].left + 1 - node] = above[parent] - self._histograms[node]
        return [self._splitter.best(self._nodes[node].total, self._histograms[node], own)
                for node, own in zip(self.level, is_allowed, strict=True)]

    def grow(self, splits: Iterable[tuple[int, Array]]) -> None:
        """splits: for each node of the level, its candidate or -1, and the pooled sums on the left"""
        first, splitter = len(self._nodes), self._splitter
        for index, (candidate, left) in zip(self.level, splits, strict=True):
            if candidate >= 0:
                node = self._nodes[index]
                node.feature, node.right_from, node.missing_left = splitter.candidates[candidate].tolist()
                node.gain, node.left = float(splitter.gains(node.total, left[:, None])[0]), len(self._nodes)
                self._nodes += [_Node(index, left), _Node(index, node.total - left)]
        self._depth += 1
        self.level = list(range(first, len(self._nodes))) * (self._depth < splitter.options["max_depth"])
        self._descend()

    def _descend(self) -> None:
        feature, right_from, missing_left, left = np.array(self.state).T
        rows = np.flatnonzero(left[self._node_of] >= 0)
        nodes = self._node_of[rows]
        bins = self._bins[feature[nodes], rows]
        goes_right = np.where(bins == MISSING, missing_left[nodes] == 0, bins >= right_from[nodes])
        self._node_of[rows] = left[nodes] + goes_right

    def _weights(self) -> Array:
        return self._splitter.weights(np.array([node.total for node in self._nodes]).T)

    def outputs(self) -> Array:
        return np.asarray(self._weights()[self._node_of])

    def fields(self, number: int) -> Document:
        """The tree in XGBoost's JSON format, where a leaf's value takes the place of a threshold."""
        nodes, edges, weights = self._nodes, self._splitter.edges, self._weights().tolist()
        return {
            "id": number, "base_weights": weights, "parents": [node.parent for node in nodes],
            "left_children": [node.left for node in nodes],
            "right_children": [node.left + (node.left >= 0) for node in nodes],
            "split_indices": [node.feature for node in nodes],
            "split_conditions": [
                weight if node.left < 0 else [-BEYOND, *edges[node.feature].tolist(), BEYOND][node.right_from]
                for node, weight in zip(nodes, weights, strict=True)],
            "default_left": [node.missing_left for node in nodes], "split_type": [0] * len(nodes),
            "loss_changes": [node.gain for node in nodes],
            "sum_hessian": [float(node.total[1] / self._splitter.units[1]) for node in nodes],
            **{key: [] for key in ("categories", "categories_nodes", "categories_segments",
                                   "categories_sizes")},
            "tree_param": {"num_deleted": "0", "num_feature": str(len(edges)), "num_nodes": str(len(nodes)),
                           "size_leaf_vector": "1"}}
