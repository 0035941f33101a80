# SPDX-License-Identifier: Apache-2.0
"""The one way in which statistics runs and apps read a table's values."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._totals.cells import ABSENT, Numbers, category_indices
from anabranch._totals.tables import Table


def read_columns(source: Any, columns: Mapping[str, Sequence[str] | None]) -> Iterator[list[Array]]:
    """Yields one array per column for each chunk of rows. Use no result before the end, where checks run.

    source: a DataFrame or a path
    columns: the categories of each column, or None for a numeric one

    A numeric column gives float64, with NaN for a missing value. A categorical one gives each value's index,
    which is `len(categories)` for an unlisted value and ABSENT for a missing one.
    """
    table, numbers = Table(source), Numbers()
    for chunk in table.chunks(list(columns)):
        yield [numbers.read_all(name, cells) if listed is None else category_indices(cells, listed)
               for (name, listed), cells in zip(columns.items(), chunk, strict=True)]
    numbers.require_one_meaning(table)


def count_indices(indices: Array, categories: Sequence[str]) -> Array:
    """Returns the count of each category, and then that of all other values that are not missing."""
    return np.bincount(indices[indices != ABSENT], minlength=len(categories) + 1)
