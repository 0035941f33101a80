# SPDX-License-Identifier: Apache-2.0
"""Finds a row that nearly alone decides some combination of a regression's coefficients.

A row's leverage is the weight of its own outcome in its fitted value. It needs only the sums of the products
of the terms, so it is known before any sum has an outcome.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import numpy as np

from anabranch._base.vectors import Array

HIGHEST = 0.9
NEGLIGIBLE = 1e-13  # times the largest eigenvalue. Such a combination is 0 but for rounding errors
NAMED = 0.2  # times the largest weight in the combination
# Returns the site's weighted regressors in blocks of rows, with the most leverage that each row can have.
Blocks = Callable[[], Iterable[tuple[Array, Array | float]]]


def products(blocks: Blocks, width: int) -> Array:
    return sum((x.T @ x for x, _ in blocks()), np.zeros((width, width)))


def deciding(blocks: Blocks, total: Array) -> Array:
    """Returns which columns set one of the site's rows so far apart. total: the sum of `products`"""
    sizes, axes = np.linalg.eigh(total)
    kept = sizes > NEGLIGIBLE * max(sizes[-1], 0)
    whitening, found = axes[:, kept] / np.sqrt(sizes[kept]), np.zeros(len(total), bool)
    for x, most in blocks():
        whitened = x @ whitening
        high = whitened[np.square(whitened).sum(axis=1) > HIGHEST * np.maximum(most, 0.5)]
        weights = np.abs(high @ whitening.T) * np.sqrt(total.diagonal())
        found |= (weights >= NAMED * weights.max(axis=1, keepdims=True)).any(axis=0)
    return found
