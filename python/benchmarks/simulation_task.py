# SPDX-License-Identifier: Apache-2.0
"""The task of simulation.py, and its reference result. It needs only NumPy, so that Flower can use it too."""

from __future__ import annotations

import numpy as np
import numpy.typing as npt

Floats = npt.NDArray[np.float32]

VALUES, ROUNDS = 1000, 3


def initial() -> Floats:
    return np.zeros(VALUES, np.float32)


def rows(site: int) -> Floats:
    """Sites differ in size."""
    return np.random.default_rng(site).normal(1, 1, (2 + site % 3, VALUES)).astype(np.float32)


def trained(weights: Floats, x: Floats) -> Floats:
    """One gradient step toward the mean of the rows."""
    return weights + (x.mean(axis=0) - weights) / 2


def require_fedavg(weights: Floats, sites: int) -> None:
    """Compares with the closed form."""
    mean = np.concatenate([rows(site) for site in range(sites)]).mean(axis=0, dtype=np.float64)
    np.testing.assert_allclose(weights, mean * (1 - 0.5**ROUNDS), atol=1e-4)
