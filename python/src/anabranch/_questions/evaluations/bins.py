# SPDX-License-Identifier: Apache-2.0
"""Finds narrow bins for a model's outputs, of whatever size those are. No count of a bin is ever seen."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL

PARTS = 32  # of a bin that is divided
FEWEST_BINS = 200  # of a label with enough rows
# Outputs of an ordinary size get narrow bins even if they are few. Both thresholds are among the edges.
_ORDINARY = np.arange((1023 - 8) * PARTS, (1023 + 4) * PARTS) * ((1 << 52) // PARTS)  # 2^-8 to 2^4
_ANY = np.append(np.arange(64) << 57, np.iinfo(np.int64).max)
_FIRST_EDGES = np.unique(np.concatenate([-_ANY, -_ORDINARY, _ORDINARY, _ANY]))


class Bins(NamedTuple):
    """starts: the first `_keys` of each bin

    ties: flags the bins that hold a single number, which many rows have
    """

    starts: Array
    ties: Array

    def of(self, scores: Array) -> Array:
        return np.searchsorted(self.starts, _keys(scores), "right") - 1

    def counted(self, scores: Array) -> Array:
        return np.bincount(self.of(scores), minlength=len(self.starts))


def _keys(scores: Array) -> Array:
    """Numbers the floats in ascending order, such that a threshold is the last number of its bin."""
    bits = np.abs(np.asarray(scores, np.float64)).view(np.int64)
    return np.where(scores < 0, -bits, bits) - 1


def crowd(rows: Array, limits: Limits) -> Array:
    """So many of a label's rows make a bin too wide."""
    return np.maximum(rows // FEWEST_BINS, max(limits.pooled, DEFAULT_MIN_CELL))


def found(by_label: Sequence[Array], rows: Array, limits: Limits) -> Program[Bins]:
    """Divides the crowded bins until they hold a single number.

    by_label: the site's sorted scores. rows: of each label at all sites
    """
    keys, bound = [_keys(each) for each in by_label], crowd(rows, limits)[:, None]
    edges = _FIRST_EDGES
    starts, ends, ties = edges[:-1], edges[1:], np.zeros(0, np.int64)
    while len(starts):
        own = np.array([np.searchsorted(each, ends) - np.searchsorted(each, starts) for each in keys])
        is_crowded = ~(yield from limits.is_below(own, bound)).all(axis=0)
        starts, widths = starts[is_crowded, None], (ends - starts)[is_crowded, None]
        ties = np.append(ties, starts[widths == 1])
        cuts = starts + np.minimum(-(-widths // PARTS) * np.arange(PARTS + 1), widths)
        is_new = (np.diff(cuts) > 0) & (widths > 1)
        edges, starts, ends = np.union1d(edges, cuts), cuts[:, :-1][is_new], cuts[:, 1:][is_new]
    return Bins(edges[:-1], np.isin(edges[:-1], ties))
