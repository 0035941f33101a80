# SPDX-License-Identifier: Apache-2.0
"""Keeps a weighted sum from being that of one heavy row. No sum has a weight before these tests."""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Iterable, Sequence

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Array
from anabranch._questions.disclosure import halving, leverage
from anabranch._questions.disclosure.limits import MOST_ROWS, Limits, listed
from anabranch._questions.disclosure.pooled_test import Range
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals

HALF = 0.5
UNITS = 1 << 18  # into which the tests divide the weight 1
EXPONENTS = range(-100, 101)  # of 2. A table's numbers lie within them


def unit_of(weights: Array, limits: Limits) -> Program[float]:
    """The highest power of 2 that enough weights reach. Unlike their mean, it does not show a huge one."""
    powers = np.ldexp(1.0, EXPONENTS)
    is_few = yield from limits.is_below(len(weights) - np.searchsorted(np.sort(weights), powers),
                                        limits.pooled)
    return float(powers[max(int((~is_few).sum()) - 1, 0)])


def require_no_overwhelming(name: str, weights: Array, limits: Limits) -> Program[None]:
    """The check of leverage refuses such a row too, but only after a sum that consists of its terms."""
    if limits.pooled > 1:
        guard, unit = HeavyRows(limits, "limit the largest weights"), (yield from unit_of(weights, limits))
        if (yield from guard.outweighed([weights / unit], leverage.HIGHEST))[0]:
            raise RefusalError(f"one row has nearly all of the weights in {name!r}, so the weighted sums "
                               "would show it", guard.remedy)


@dataclasses.dataclass(frozen=True)
class HeavyRows:
    """Its methods take the site's weights in the unit of `unit_of`.

    remedy: for weights that are too unequal
    """

    limits: Limits
    remedy: str

    def outweighed(self, cells: Iterable[Array], share: float = HALF) -> Program[Array]:
        """Whether one row has more than this share of each cell's pooled sum. Nobody learns at which site."""
        limits, seat = self.limits, self.limits.seat
        totals, largest = np.array([(each.sum(), each.max(initial=0)) for each in cells]).reshape(-1, 2).T
        if limits.pooled == 1 or not len(totals):
            return np.zeros(len(totals), bool)
        # Each site has a counter, in which it takes its heaviest row off the total. Only one can be negative.
        counters, rest = np.tile(totals, (len(seat.sites), 1)), totals - largest / share
        if seat.position is not None:
            counters[seat.position] = rest
        counters = np.floor(np.clip(counters * UNITS, -MOST_ROWS // 2, MOST_ROWS // 2 // len(seat.sites)))
        is_exposed = not limits.is_masked and limits.own > 1
        return (yield from limits.terms.test.within(
            counters.astype(np.int64), [Range(each, -MOST_ROWS, 0) for each in range(len(counters))],
            (rest < 0) & is_exposed))

    def group_totals(self, groups: Sequence[Array], names: Sequence[str]) -> Program[Array]:
        """Returns the rows, the weights and the squared weights of each group, unless a few rows decide them.

        The squares count, because standard errors add up squares.
        """
        squares, least = [np.square(each) for each in groups], self.limits.pooled
        few = f"fewer than {least} rows have most"
        self._refuse(names, (yield from self.outweighed(squares)), few)
        totals, = yield from add_reals("the weights of each group", [
            [(len(own), own.sum(), more.sum()) for own, more in zip(groups, squares, strict=True)]],
            bits=WIDE_BITS)
        if least > 1:  # with a limit of five, two rows may have 70%, three 80%, and four 90%
            excess = [np.maximum(own / (total or 1) - HALF / least, 0).sum()
                      for own, total in zip(squares, totals[:, 2], strict=True)]
            is_even = yield from self.limits.is_below(np.floor(np.multiply(excess, UNITS)),
                                                      math.floor(HALF * UNITS) + 1)
            self._refuse(names, ~is_even, few)
        return totals

    def require_spread(self, weights: Array, columns: Iterable[tuple[str, Array]]) -> Program[None]:
        """A regression also adds up squared weights within each value of an indicator."""
        names, squares = list[str](), np.square(weights)

        def cells() -> Iterable[Array]:
            for name, values in columns:
                names.extend([name] * 2)
                yield from (squares[values != each] for each in (0, 1))

        failing = yield from self.outweighed(cells(), leverage.HIGHEST)
        self._refuse(names, failing, "one row has nearly all", ", or merge or leave out rare categories")

    def intervals(self, weights: Array, places: Array, count: int) -> Program[list[int]]:
        """Merges `count` ordered cells into intervals whose squared weights pass. Returns the end of each.

        places: the cell of each row
        """
        order = np.argsort(places, kind="stable")
        squares, starts = np.square(weights[order]), np.searchsorted(places[order], np.arange(count + 1))
        if self.limits.pooled == 1:
            return list(range(1, count + 1))
        return (yield from halving.intervals(count, lambda ranges: self.outweighed(
            squares[starts[start]:starts[end]] for start, end in ranges)))

    def _refuse(self, names: Sequence[str], failing: Array, who: str, more: str = "") -> None:
        if found := list(dict.fromkeys(name for name, fails in zip(names, failing, strict=True) if fails)):
            raise RefusalError(f"{who} of the squared weights in {listed(found)}, so the weighted sums would "
                               "show single rows", self.remedy + more)
