# SPDX-License-Identifier: Apache-2.0
"""The sums with which versions 1 to 5 checked a design. They counted rows in the open."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses.design import Design, Scale, Weights, scales
from anabranch._questions.analyses.rows import inputs_of
from anabranch._questions.disclosure import relations
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.limits import NO_LIMITS
from anabranch._questions.disclosure.relations import View
from anabranch._questions.totals.program import Program, Request, counts

LEVELS = 1, 5, 10, 20, 50, 100  # all sites searched the pooled rows with the first that met every limit
FREQUENT = 5


class Levels(Part):
    """The part of a sum from which sites learned how to search the pooled rows."""


def levels(views: Sequence[View]) -> Levels:
    return Levels(*counts(np.zeros((1 + len(views)) * len(LEVELS))))


def search(total: Array, views: Sequence[View]) -> Program[None]:
    """total: the sum of `levels`"""
    sites, *sufficing = total.reshape(-1, len(LEVELS))
    level = int(np.flatnonzero(sites)[-1])
    if tables := [relations.Table(view, LEVELS[level]) for view, own in zip(views, sufficing, strict=True)
                  if level and not own[level]]:
        yield from relations.search(tables, _Counted)


class _Counted(relations.Candidates):
    def __init__(self, table: relations.Table, basis: Array) -> None:
        super().__init__(table, basis, NO_LIMITS.judge)

    def _measure(self) -> Program[tuple[Array, Array]]:
        total, = yield Request("numbers of rows that differ from a relation",
                               [counts(np.zeros(self._least * self._basis.shape[1]))], self._basis)
        sizes = total.reshape(self._least, -1)
        return sizes.sum(axis=0), sizes >= FREQUENT

    def _best(self, changes: Array) -> Program[Array]:
        found, = yield Request("numbers of rows that differ from further relations",
                               [counts(np.zeros(len(changes)))], changes)
        better = np.flatnonzero(found < self._ranks[changes[:, 0]])
        better = better[np.argsort(found[better], kind="stable")]
        return better[np.unique(changes[better, 0], return_index=True)[1]]


class CountedDesign(Design):
    """left_out: the rows that the scales of the regressors do not describe"""

    left_out = 0
    dropped: list[int]

    def count(self, responses: Mapping[str, Array], views: Sequence[View]) -> Program[None]:
        """As in a GLM."""
        self.clusters, = yield from self.count_with(1, views)
        self.require_two_clusters()

    def count_with(self, more: int, views: Sequence[View], responses: int = 1) -> Program[list[int]]:
        """Returns the further counts, of which there are `more`."""
        inputs = [column_of(name, self._rows[name]) for name in inputs_of(self._analysis)]
        views = [view._replace(terms=[*inputs, *view.terms]) for view in views]
        cells = 2 * (responses + sum(1 for _ in self.checked({})))
        sizes, _, *found, total = yield Request("numbers of rows", [
            *(counts(np.zeros(size)) for size in (3, cells, more) if size), levels(views)])
        self.rows, *self.dropped = sizes.tolist()
        self.require_more_rows(len(self.names) + 1)
        yield from search(total, views)
        return found[0].tolist() if found else []

    def standardize(self, responses: Mapping[str, Array], weights: Weights | None = None,
                    groups: Sequence[Array] | None = None) -> Program[list[Scale]]:
        found = yield from scales(iter([*self._columns(), *responses.items()]), self.rows - self.left_out)
        self.means, self.deviations = np.array(found[:len(self.names)]).T
        return found[len(self.names):]
