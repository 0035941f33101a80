# SPDX-License-Identifier: Apache-2.0
"""The totals of stored statistics and evaluations, which the job has added as base-256 digits in float32.

All sites had the same weight, so the mean of a digit times the number of sites rounds to its sum.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Vector
from anabranch._questions.totals.exchange import MAX_SITES
from anabranch.errors import AnabranchError

TENSOR = "anabranch.totals"
COUNT_BITS = 40
CONTRIBUTORS = "contributors"  # in the totals, the sites that have added more than zeros

Totals = dict[str, list[int]]


class Field(NamedTuple):
    """So many integers, whose magnitude at one site is below 2^bits.

    by_site: whether the values are flags. Each site has its own bit of the total
    """

    length: int
    bits: int = COUNT_BITS
    by_site: bool = False

    @property
    def digits(self) -> int:
        return -(-self.bits // 8)


FLAG = Field(1, MAX_SITES, by_site=True)


def flagged(total: int, cohort: Sequence[str]) -> list[str]:
    """Returns the sites that have set a flag."""
    return [site for position, site in enumerate(cohort) if total >> position & 1]


class Layout:
    """Where the fields of each round lie in one vector that starts as zeros.

    A round's part begins with a slot for each site, which shows how many have contributed.

    is_last: tells from the totals so far whether the next round ends the run early
    """

    def __init__(self, rounds: Sequence[Mapping[str, Field]],
                 is_last: Callable[[list[Totals]], bool] | None = None) -> None:
        self.size, self.fields, self.is_last = 0, rounds, is_last
        self._rounds = [(self._take(MAX_SITES), {name: (field, self._take(field.length * field.digits))
                                                 for name, field in fields.items()}) for fields in rounds]

    def _take(self, length: int) -> slice:
        self.size += length
        return slice(self.size - length, self.size)

    def __len__(self) -> int:
        return len(self._rounds)

    def is_complete(self, totals: list[Totals]) -> bool:
        return len(totals) == len(self) or bool(totals and self.is_last and self.is_last(totals[:-1]))

    def decode(self, means: Vector) -> list[Totals]:
        """Returns the totals of the rounds that are complete."""
        if len(means) != self.size:
            raise AnabranchError("the run's totals have another layout: use the same release as the operator")
        complete = []
        for slots, fields in self._rounds:
            sites = int(np.count_nonzero(means[slots]))
            if not sites:
                break
            totals = {name: _integers(means[place], field, sites) for name, (field, place) in fields.items()}
            complete.append(totals | {CONTRIBUTORS: [int((np.rint(means[slots] * sites) == 1).sum())]})
        return complete


def _integers(means: Vector, field: Field, sites: int) -> list[int]:
    scaled = means.astype(np.float64).reshape(field.length, field.digits) * sites
    if not np.abs(scaled - np.rint(scaled)).max() <= 0.26:
        raise AnabranchError("the sums are not whole numbers, so a site or a setting has altered them")
    return [sum(digit << 8 * place for place, digit in enumerate(row))
            for row in np.rint(scaled).astype(np.int64).tolist()]
