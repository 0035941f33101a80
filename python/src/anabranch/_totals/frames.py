# SPDX-License-Identifier: Apache-2.0
"""Reads a whole table for an app, by the same rules as a statistics run."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.optional import optional
from anabranch._base.vectors import Array
from anabranch._totals.cells import Numbers, category_indices
from anabranch._totals.query import Categories, category_names
from anabranch._totals.tables import Cells, Table, TableError
from anabranch.errors import AnabranchError


def read_table(path: str | os.PathLike[str], numeric: Iterable[str] = (), categories: Categories = None,
               text: Iterable[str] = ()) -> Any:
    """Reads columns of a CSV or Parquet file, whichever separator, decimal mark and encoding a site uses.

    The formats are those of a statistics run; see docs/statistics.md.

    Args:
        path: The file.
        numeric: The columns to read as floats. A missing value becomes NaN.
        categories: A dict with the possible values of each categorical column, such as a label. Each value
            becomes its index in that list. Any other value is an error, and so is a missing one.
        text: The columns to read as strings.

    Returns:
        A pandas DataFrame with these columns, in the order of the arguments.
    """
    listed = category_names(categories)
    if any(isinstance(each, (set, frozenset)) for each in (numeric, text, *(categories or {}).values())):
        raise AnabranchError("pass columns and categories as a list, not a set, whose order differs by site")
    numeric, text = ([each] if isinstance(each, str) else list(each) for each in (numeric, text))
    names = [*numeric, *listed, *text]
    if not names or len(set(names)) < len(names):
        raise AnabranchError("name at least one column in numeric, categories or text, and each only once")
    for name, values in listed.items():
        if not 0 < len(set(values)) == len(values):
            raise AnabranchError(f"the column {name!r} needs a list of different categories")
    try:
        return optional("pandas", "tables").DataFrame(_columns(Table(path), names, listed, text))
    except TableError as problem:
        if str(path) in problem.private:
            raise
        raise TableError(problem.shared, ": ".join(filter(None, (str(path), problem.private)))) from None


def _columns(table: Table, names: Sequence[str], categories: Mapping[str, Sequence[str]],
             text: Sequence[str]) -> dict[str, Array]:
    parts: dict[str, list[Array]] = {name: [] for name in names}
    numbers, rows = Numbers(), 0
    for chunk in table.chunks(names):
        for name, cells in zip(names, chunk, strict=True):
            if name in categories:
                parts[name].append(_indices(name, cells, categories[name], rows))
            elif name not in text:
                parts[name].append(numbers.read_all(name, cells))
            elif isinstance(cells, np.ndarray):
                raise TableError(f"the column {name!r} is stored as numbers: save it as text")
            else:
                parts[name].append(np.array(cells, object))
        rows += len(chunk[0])
    if not rows:
        raise TableError("the table has no rows")
    numbers.require_one_meaning(table)
    return {name: np.concatenate(parts.pop(name)) for name in names}


def _indices(name: str, cells: Cells, categories: Sequence[str], earlier_rows: int) -> Array:
    indices = category_indices(cells, categories)
    if (unlisted := (indices < 0) | (indices == len(categories))).any():
        first = int(np.argmax(unlisted))
        raise TableError(
            f"the column {name!r} has a value that is not among its categories: correct or remove the row",
            f"data row {earlier_rows + first + 1} has {str(cells[first])[:200]!r}; "
            f"the categories are {', '.join(categories)[:1000]}")
    return indices
