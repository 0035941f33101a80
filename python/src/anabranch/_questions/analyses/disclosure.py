# SPDX-License-Identifier: Apache-2.0
"""Decides whether the sums of a design may leave a site. See "What the sums disclose" in docs/analyses.md."""

from __future__ import annotations

import bisect
from collections.abc import Callable, Sequence

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.isolation import Column, isolated
from anabranch._questions.analyses.relations import Table, View, search
from anabranch._questions.disclosure.limits import Limits, listed
from anabranch._questions.totals.program import Program, counts
from anabranch._questions.totals.small_cells import is_small
from anabranch._tables.column_spec import MAX_MAGNITUDE
from anabranch._tables.tables import TableError

LEVELS = 1, 5, 10, 20, 50, 100  # all sites search the pooled rows with the first that meets every limit
OTHER_ERRORS = "merge small clusters, or use errors: robust"


def column_of(name: str, values: Array) -> Column:
    return Column(name, values.__getitem__)


def require_moderate(name: str, values: Array) -> None:
    if not (np.abs(values) <= MAX_MAGNITUDE).all():
        raise TableError(f"{name} has a value beyond {MAX_MAGNITUDE:g}: use a larger unit")


class Levels(Part):
    """The part of a sum from which sites learn how to search the pooled rows."""


class Check:
    """Call `require_own` before the first sum. Then add up `parts`, and pass the sums to `require_pooled`.

    clusters: the rows of each of the site's clusters
    """

    def __init__(self, analysis: Analysis, limits: Limits, coefficients: int = 1,
                 clusters: Array | None = None) -> None:
        self._analysis, self._limits, self._coefficients = analysis, limits, coefficients
        self._clusters = np.zeros(0, np.int64) if clusters is None else clusters
        self._tables: dict[int, list[Table]] = {}
        self._own = limits.own if limits.checks_design else 1
        # A combination that has enough of this site's rows, or none, shows none of them in a pooled sum.
        self._pooled = limits.pooled if limits.checks_design and limits.own < limits.pooled else 1

    def require_own(self, *views: View) -> None:
        for view in views:
            for each in view.columns:
                require_moderate(each.name, each.values(view.rows))
            if found := isolated(view.columns, view.rows, self._own):
                if not found.names:
                    raise self._limits.own_refusal("this site has too few rows for these terms to rule out a "
                                                   f"group of fewer than {self._own}", "use fewer terms")
                raise self._limits.own_refusal(f"{_subject(found.names)} sets fewer than {self._own} of this "
                                               "site's rows apart")
        if is_small(self._clusters[self._clusters < self._own].sum(), self._own):
            raise self._limits.own_refusal(f"the clusters of {self._analysis['cluster']!r} set fewer than "
                                           f"{self._own} of this site's rows apart", OTHER_ERRORS)
        if not self._limits.is_masked:
            self.require_clusters(len(self._clusters))

    def parts(self, *views: View) -> list[Part]:
        """The site's level, and whether its common rows alone rule out a small group at that level."""
        level = min(bisect.bisect_left(LEVELS, self._pooled), len(LEVELS) - 1)
        self._tables = {level: [Table(view, LEVELS[level]) for view in views]} if level else {}
        suffices = [[level > 0 and not self._tables[level][index].relations.size]
                    for index in range(len(views))]
        return [Levels(*counts((np.arange(len(LEVELS)) == level) * np.array([[True], *suffices])))]

    def require_pooled(self, totals: Sequence[Array], *views: View) -> Program[None]:
        sites, *sufficing = totals[0].reshape(-1, len(LEVELS))
        level = int(np.flatnonzero(sites)[-1])
        tables = [self._tables[level][index] if level in self._tables else Table(view, LEVELS[level])
                  for index, view in enumerate(views) if level and not sufficing[index][level]]
        self._tables = {}
        if tables:
            yield from search(tables, LEVELS[level], self._judge)

    def require_clusters(self, clusters: int) -> None:
        """The summed products of few clusters' scores can be solved for each. clusters: in such a sum"""
        least = self._limits.pooled if self._limits.checks_design else 1
        rows = self._clusters[self._clusters < least].sum()
        # Among large clusters, a few rows are easier to tell apart than among other small ones.
        few = max(self._coefficients, least) * (2 if rows < least else 1)
        if rows and clusters <= few:
            raise RefusalError(f"a cluster of {self._analysis['cluster']!r} has fewer than {least} rows, and "
                               f"{few} or fewer clusters cannot hide it ({self._limits.pooled_key})",
                               OTHER_ERRORS)

    def _judge(self, sizes: Array, names: Callable[[int], list[str]]) -> None:
        if (small := np.flatnonzero(is_small(sizes, self._pooled))).size:
            raise self._limits.pooled_refusal(_subject(min(map(names, small[:100].tolist()), key=len)))


def _subject(names: Sequence[str]) -> str:
    return f"a combination of {listed(names)}" if names[1:] else listed(names)
