# SPDX-License-Identifier: Apache-2.0
"""What a site sums for a statistics run.

The first round has counts, moments and the histograms whose range is given. A second round has the other
histograms, with bins around the pooled mean, so that no site has to reveal its extremes.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._totals.columns import count_indices, read_columns
from anabranch._totals.digits import COUNT_BITS, Field, Layout, Totals
from anabranch._totals.query import Column, Query
from anabranch._totals.tables import TableError
from anabranch.privacy._disclosure import require_rows

UNIT_BITS = 160  # after the binary point
VALUE_BITS = UNIT_BITS + 100  # 2^100 exceeds MAX_MAGNITUDE
DEVIATIONS = 4  # that automatic bins cover on each side of the mean, at least
FEWEST_VALUES = 3  # the sum and the squares of two values give both away


def layout_of(query: Query) -> Layout:
    first, second = {"rows": Field(1)}, {}
    for column in query.columns:
        name = column.name
        if column.categories is not None:
            first[f"{name}: categories"] = Field(len(column.categories) + 1)
            continue
        first |= {f"{name}: count": Field(1), f"{name}: sum": Field(1, VALUE_BITS + COUNT_BITS),
                  f"{name}: squares": Field(1, 2 * VALUE_BITS + COUNT_BITS)}
        if column.is_automatic:
            second[f"{name}: histogram"] = Field(column.bins + 2)
        else:
            first[f"{name}: histogram"] = Field(column.bins + 2)
    return Layout([first, second] if second else [first])


def moments(totals: Totals, name: str) -> tuple[int, float | None, float | None]:
    """The count, the mean and the sample variance. The subtraction is exact, whatever the mean."""
    (count,), (total,), (squares,) = (totals[f"{name}: {part}"] for part in ("count", "sum", "squares"))
    spread = max(0, count * squares - total**2)
    return (count, total / (count << UNIT_BITS) if count > 0 else None,
            spread / (count * (count - 1) << 2 * UNIT_BITS) if count > 1 else None)


def edges_of(column: Column, first: Totals) -> Array:
    """Exact fractions make an edge such as 0.3 equal to the value that a file's 0.3 is read as."""
    if column.is_automatic:
        _, mean, variance = moments(first, column.name)
        least = max(2 * DEVIATIONS * math.sqrt(variance or 0) / max(1, column.bins - 1),
                    abs(mean or 0) * 1e-12)
        power = Fraction(10) ** int(f"{least or 1:e}".partition("e")[2])
        width = next(step * power for step in (1, 2, 5, 10) if step * power >= least)
        low = (round(Fraction(mean or 0) / width) - column.bins // 2) * width
    else:
        low = Fraction(str(column.low))
        width = (Fraction(str(column.high)) - low) / column.bins
    return np.array([float(low + index * width) for index in range(column.bins + 1)])


class SiteStatistics:
    """Reads the table once here, so that a wrong one fails before other sites wait for this one."""

    def __init__(self, source: Any, query: Query, min_rows: int = 1) -> None:
        self._source, self._query, self._least = source, query, max(min_rows, FEWEST_VALUES)
        self._first = self._scan(query.columns, {
            each.name: edges_of(each, {}) for each in query.columns if each.low is not None})

    def __call__(self, earlier: list[Totals]) -> Totals:
        if not earlier:
            return self._first
        columns = [each for each in self._query.columns if each.is_automatic]
        again = self._scan(columns, {each.name: edges_of(each, earlier[0]) for each in columns})
        if again["rows"] != self._first["rows"]:
            raise TableError("the data has changed during the run: submit it again")
        return {name: values for name, values in again.items() if name not in self._first}

    def _scan(self, columns: Sequence[Column], edges: Mapping[str, Array]) -> Totals:
        sums: dict[str, Any] = {"rows": 0}
        for chunk in read_columns(self._source, {each.name: each.categories for each in columns}):
            sums["rows"] += len(chunk[0])
            for column, values in zip(columns, chunk, strict=True):
                parts = (_summed(values[~np.isnan(values)], edges.get(column.name))
                         if column.categories is None
                         else {"categories": count_indices(values, column.categories)})
                for part, value in parts.items():
                    sums[f"{column.name}: {part}"] = sums.get(f"{column.name}: {part}", 0) + value
        require_rows(sums["rows"], self._least, "the table")
        totals = {name: [value] if isinstance(value, int) else value.tolist() for name, value in sums.items()}
        for column in columns:
            self._require_usable(column, totals)
        return totals

    def _require_usable(self, column: Column, totals: Totals) -> None:
        counts = totals[f"{column.name}: {'count' if column.categories is None else 'categories'}"]
        if sum(counts):
            require_rows(sum(counts), self._least, f"without its missing values, the column {column.name!r}")


def _summed(values: Array, edges: Array | None) -> dict[str, Any]:
    """Floats sum only the deviations from a value of the chunk. The rest is done in integers."""
    count = len(values)
    center = float(np.partition(values, count // 2)[count // 2]) if count else 0.0
    deviations = values - center
    shift, total = (round(math.ldexp(each, UNIT_BITS)) for each in (center, float(deviations.sum())))
    squares = round(math.ldexp(float(np.square(deviations).sum()), 2 * UNIT_BITS))
    parts: dict[str, Any] = {"count": count, "sum": count * shift + total,
                             "squares": count * shift**2 + 2 * shift * total + squares}
    if edges is not None:  # as in NumPy, the last bin includes its high end
        bins = np.searchsorted(edges, values, "right") - (values == edges[-1])
        parts["histogram"] = np.bincount(bins, minlength=len(edges) + 1)
    return parts
