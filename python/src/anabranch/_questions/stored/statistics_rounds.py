# SPDX-License-Identifier: Apache-2.0
"""What each round of statistics with layout 2 to 4 has asked for, given the totals of the rounds before it.

The first round has counts, moments and the histograms whose range is given. The second has the other
histograms, with bins around the pooled mean. All rounds count the values below the cuts of a quantile search.
The first two also have the two sums of the check of units.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.stored.digits import COUNT_BITS, FLAG, Field, Layout, Totals
from anabranch._questions.stored.quantiles import CUTS, FIRST_CUTS, QuantileSearch
from anabranch._questions.totals import flow, units
from anabranch._questions.totals.moments import VALUE_BITS, mean_and_variance
from anabranch._questions.totals.prepared_query import compared, preparation_of
from anabranch._questions.totals.query import Column, Query

PROFILES, VOTES = "profiles", "far from the others"


def layout_of(query: Query) -> Layout:
    rounds: list[dict[str, Field]] = [{"rows": Field(1)}, *({} for _ in CUTS[1:])]
    if (preparation := preparation_of(query)).criteria:
        rounds[0]["flow"] = Field(flow.length(preparation))
    if count := len(compared(query)):
        rounds[0][PROFILES] = Field(count * units.PROFILE_LENGTH, units.BITS)
        rounds[1][VOTES] = Field(count * units.VOTES_LENGTH, units.BITS)
    for column in query.columns:
        for step, fields in enumerate(rounds):
            own = fields_of(column, step)
            fields |= {f"{column.name}: {part}": field for part, field in own.items()}
    rounds = [fields for fields in rounds if fields]
    if len(rounds) == 1:
        return Layout(rounds)
    return Layout(rounds, lambda earlier: bool(earlier) and not any(
        Progress(each, earlier).search.needs_more_than_one_round()
        for each in query.columns if each.categories is None))


def fields_of(column: Column, step: int) -> dict[str, Field]:
    """The order is part of the format.

    withheld, reduced: the site has left out all values, or some
    grouped: it has counted some values at the place of others
    error: a number of rows that exceeds what this has changed in any count
    continuous: it has fractions, or more different values than it counts
    below: the values below each cut of the quantile search, padded with the number of all values
    """
    if column.categories is not None:
        if step:
            return {}
        return {"categories": Field(len(column.categories) + 1), "withheld": FLAG, "reduced": FLAG,
                "error": Field(1)}
    fields = {} if step else {"count": Field(1), "sum": Field(1, VALUE_BITS + COUNT_BITS),
                              "squares": Field(1, 2 * VALUE_BITS + COUNT_BITS)}
    if step == column.is_automatic:
        fields["histogram"] = Field(column.bins + 2)
    fields |= {"below": Field(CUTS[step] + 1), "grouped": FLAG, "error": Field(1)}
    return fields if step else fields | {"withheld": FLAG, "reduced": FLAG, "continuous": FLAG}


class Progress:
    """Follows a numeric column through the rounds so far.

    asked: the cuts of "histogram" and "below" in each of these rounds, and in the next one
    """

    def __init__(self, column: Column, rounds: Sequence[Totals]) -> None:
        self.search, self.asked = QuantileSearch(0, False), []
        for step, totals in enumerate([*rounds, None]):
            asked: dict[str, Array] = {}
            if step == column.is_automatic:
                edges = edges_of(column, rounds[0] if rounds else {})
                # As in NumPy, the last bin includes its high end.
                asked["histogram"] = np.append(edges[:-1], np.nextafter(edges[-1], np.inf))
            asked["below"] = self.search.cuts() if step else FIRST_CUTS
            if totals:
                self._learn(column.name, step, asked, totals)
            self.asked.append(asked)

    def _learn(self, name: str, step: int, asked: dict[str, Array], totals: Totals) -> None:
        if step:
            self.search.next_round()
        else:
            count, _, variance = moments(totals, name)
            self.search = QuantileSearch(count if variance else 0, totals[f"{name}: continuous"] == [0])
        for part, cuts in asked.items():
            counts = totals[f"{name}: {part}"]
            below = np.cumsum(counts).tolist() if part == "histogram" else counts
            self.search.narrow(cuts, below, below[-1])


def moments(totals: Totals, name: str) -> tuple[int, float | None, float | None]:
    """The count, the mean and the sample variance."""
    (count,), (total,), (squares,) = (totals[f"{name}: {part}"] for part in ("count", "sum", "squares"))
    return count, *mean_and_variance(count, total, squares)


def edges_of(column: Column, first: Totals) -> Array:
    return column.edges(*(moments(first, column.name)[1:] if column.is_automatic else (None, None)))
