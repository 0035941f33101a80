# SPDX-License-Identifier: Apache-2.0
"""Reads a float32 or float16 as its shortest text. A cast would put 1.3 below the bound 1.3."""

from __future__ import annotations

from typing import Any

import numpy as np

from anabranch._base.vectors import Array

_POWERS = np.array([float(10**each) for each in range(23)])  # all that are exact
_MOST_DIGITS = 9  # that a float32 needs


def is_narrow(dtype: Any) -> bool:
    return dtype in (np.float16, np.float32)


def as_written(value: Any) -> Any:
    """A narrow float means the same in a question as in a column."""
    return str(value) if isinstance(value, (np.float16, np.float32)) else value


def count_below(ascending: Array, cuts: Array) -> Array:
    """Equals `np.searchsorted(widened(ascending), cuts)`, but converts only the few cuts."""
    if is_narrow(ascending.dtype):
        with np.errstate(over="ignore"):
            nearest = cuts.astype(ascending.dtype)
            following = np.nextafter(nearest, nearest.dtype.type(np.inf))
        cuts = np.where(widened(nearest) < cuts, following, nearest)
    return np.asarray(np.searchsorted(ascending, cuts))


def widened(values: Array) -> Array:
    """Equals `float(str(value))` for each value, but is several times faster."""
    if not is_narrow(values.dtype):
        return values
    with np.errstate(invalid="ignore", over="ignore"):
        wide, limits = values.astype(np.float64), np.finfo(values.dtype)
        sizes = np.abs(wide)
        # Rounding needs exact powers of ten, all digits of the type, and equal gaps to both neighbors.
        is_usual = (sizes > max(1e-13, float(limits.tiny))) & (sizes < 1e22) & (np.frexp(sizes)[0] != 0.5)
        rare, places = np.unique(values[~is_usual], return_inverse=True)
        wide[~is_usual] = np.array([float(str(each)) for each in rare])[places]
        rows = np.flatnonzero(is_usual)
        exponents = np.floor(np.log10(sizes[rows])).astype(np.intp)
        for digits in range(limits.precision, _MOST_DIGITS + 1):
            decimals = digits - 1 - exponents
            up, down = _POWERS[np.maximum(decimals, 0)], _POWERS[np.maximum(-decimals, 0)]
            rounded = np.rint(wide[rows] * up / down) * down / up
            fits = rounded.astype(values.dtype) == values[rows]
            wide[rows[fits]] = rounded[fits]
            rows, exponents = rows[~fits], exponents[~fits]
    return wide
