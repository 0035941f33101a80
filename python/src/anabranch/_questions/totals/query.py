# SPDX-License-Identifier: Apache-2.0
"""The columns that a statistics run summarizes. A query is data, not code."""

from __future__ import annotations

import collections
import dataclasses
import math
import numbers
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.column_spec import MAX_BINS, MAX_MAGNITUDE, Categories, category_names
from anabranch._tables.keys import Keys, as_float, as_names
from anabranch.errors import AnabranchError

DEFAULT_BINS = 100
DEVIATIONS = 4  # that automatic bins cover on each side of the mean, at least
MAX_COUNTS = 30_000  # of all columns
# Of the totals. 2 has added the rounds for quantiles and the flags, 3 derive and where, 4 the check of units.
# 5 is a program of sums.
LAYOUT = 5

Numeric = Iterable[str] | Mapping[str, Sequence[float] | None]


@dataclasses.dataclass(frozen=True)
class Column:
    """low, high: the range of the histogram; None derives it from the pooled mean and deviation"""

    name: str
    categories: Sequence[str] | None = None
    low: float | None = None
    high: float | None = None
    bins: int = DEFAULT_BINS

    def __post_init__(self) -> None:
        if not isinstance(self.name, str) or not self.name.strip():
            raise AnabranchError(f"{self.name!r} is not the name of a column")
        if self.categories is not None and not (
                all(isinstance(each, str) and each for each in self.categories)
                and 0 < len(set(self.categories)) == len(self.categories) <= MAX_BINS):
            raise AnabranchError(f"the column {self.name!r} needs 1 to {MAX_BINS:,} different categories")
        low, high = (math.nan if each is None else each for each in (self.low, self.high))
        if not (isinstance(self.bins, int) and 0 < self.bins <= MAX_BINS and (
                self.low is self.high is None or -MAX_MAGNITUDE <= low < high <= MAX_MAGNITUDE)):
            raise AnabranchError(f"the histogram of {self.name!r} needs a low end below its high end, and 1 "
                                 f"to {MAX_BINS:,} bins")

    @property
    def is_automatic(self) -> bool:
        return self.categories is None and self.low is None

    def edges(self, mean: float | None, variance: float | None) -> Array:
        """Exact fractions make an edge such as 0.3 equal to the value that a file's 0.3 is read as."""
        if self.is_automatic:
            least = max(2 * DEVIATIONS * math.sqrt(variance or 0) / max(1, self.bins - 1),
                        abs(mean or 0) * 1e-12)
            power = Fraction(10) ** int(f"{least or 1:e}".partition("e")[2])
            width = next(step * power for step in (1, 2, 5, 10) if step * power >= least)
            low = (round(Fraction(mean or 0) / width) - self.bins // 2) * width
        else:
            low = Fraction(str(self.low))
            width = (Fraction(str(self.high)) - low) / self.bins
        return np.array([float(low + index * width) for index in range(self.bins + 1)])


@dataclasses.dataclass(frozen=True)
class Query:
    """differs_by_site: the columns whose differences between sites are real, and are not other units"""

    dataset: str
    columns: Sequence[Column]
    layout: int = LAYOUT
    differs_by_site: Sequence[str] = ()

    def __post_init__(self) -> None:
        # Two spellings of one column would give two histograms that can be subtracted.
        names = [unicodedata.normalize("NFC", column.name).strip() for column in self.columns]
        if not names:
            raise AnabranchError("name at least one numeric or categorical column")
        if sum(len(each.categories or ()) or max(each.bins, 20) for each in self.columns) > MAX_COUNTS:
            raise AnabranchError(f"a run has at most {MAX_COUNTS:,} bins and categories: split the columns")
        if len(set(names)) < len(names):
            (name, _), = collections.Counter(names).most_common(1)
            raise AnabranchError(f"the column {name!r} is named twice")

    @staticmethod
    def of(dataset: str, numeric: Numeric, categories: Categories, differs_by_site: Any = None) -> Query:
        if not isinstance(numeric, Mapping):
            numeric = dict.fromkeys([numeric] if isinstance(numeric, str) else numeric)
        return Query(dataset, [
            *(_numeric(name, bins) for name, bins in numeric.items()),
            *(Column(name, values) for name, values in category_names(categories).items())],
            differs_by_site=_differing(differs_by_site))

    @staticmethod
    def read(fields: Any) -> Query:
        """Reads what `dataclasses.asdict` gives."""
        try:
            layout = range(1, LAYOUT + 1).index(fields.get("layout", 1)) + 1
            return Query(str(fields["dataset"]), [Column(**each) for each in fields["columns"]], layout,
                         _differing(fields.get("differs_by_site")))
        except (AttributeError, KeyError, TypeError, ValueError):
            raise AnabranchError("the run's list of columns is invalid, or from a newer release") from None


def _differing(names: Any) -> tuple[str, ...]:
    if names is None or isinstance(names, (list, tuple)) and not names:
        return ()
    return tuple(Keys({"differs_by_site": names}, "the statistics").take("differs_by_site", as_names))


def _numeric(name: str, bins: Any) -> Column:
    if bins is None:
        return Column(name)
    if not (isinstance(bins, Sequence) and len(bins) in (2, 3)
            and all(isinstance(each, numbers.Real) for each in bins) and not sum(bins[2:]) % 1):
        raise AnabranchError(f"the histogram of {name!r} must be (low, high) or (low, high, bins)")
    low, high = map(as_float, bins[:2])
    return Column(name, None, low, high, int(bins[2]) if bins[2:] else DEFAULT_BINS)
