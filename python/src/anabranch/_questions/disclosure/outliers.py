# SPDX-License-Identifier: Apache-2.0
"""A site's rule against a column in which a few rows outweigh all others.

A researcher can put the pole of a ratio beside one row's value. Sums would then be that row's.
"""

from __future__ import annotations

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._tables.derivations import LOG, RATIO
from anabranch._tables.preparation import Preparation

DOMINANCE = 10  # times the norm of all but the few largest values
FEWEST_VALUES = 5  # among fewer, one often outweighs the others by chance


def has_pole(preparation: Preparation, name: str) -> bool:
    return any(preparation.derived[each].function in (LOG, RATIO)
               for each in preparation.closure([name]) if each in preparation.derived)


class Outliers:
    """Keeps the values at both ends of a column, and only the moments of those between them.

    least: the fewest rows that a sum may rest on. It must exceed 1
    """

    def __init__(self, least: int) -> None:
        self._few, self._ends = least - 1, np.zeros(0)
        self._count, self._mean, self._squares = 0, 0.0, 0.0

    def add(self, values: Array) -> None:
        """values: none is missing"""
        values, few = np.sort(np.append(self._ends, values)), self._few
        middle, self._ends = values[few:-few], np.delete(values, slice(few, -few))
        if len(middle):
            count, shift = self._count + len(middle), float(middle.mean()) - self._mean
            self._squares += len(middle) * (float(middle.var()) + shift**2 * self._count / count)
            self._count, self._mean = count, self._mean + shift * (len(middle) / count)

    def require_none(self, name: str, center: float | None = None) -> None:
        """center: by default, the mean without both ends"""
        if not self._count and len(self._ends) < FEWEST_VALUES:
            return
        # In a small table, the few would leave nothing to compare them with.
        few = self._few if self._count else len(self._ends) // 4
        if center is None:
            center = self._mean if self._count else float(np.median(self._ends))
        sizes = np.sort(np.abs(self._ends - center))
        rest = self._squares + self._count * (self._mean - center)**2 + np.square(sizes[:-few]).sum()
        if sizes[-1] > DOMINANCE * np.sqrt(rest) > 0:
            raise RefusalError(f"a few of this site's rows outweigh all others in {name!r}, so the sums "
                               "would show them", "cut it into categories, or exclude extreme values")
