# SPDX-License-Identifier: Apache-2.0
"""Keeps each cut through a column's values equal to those of earlier answers, or a passing cell away.

A cut is a curve's time or a histogram's edge, below which the values are counted. If one curve has counted
the deaths until day 598, another that counted them until day 600 would show the one death between them.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.disclosure.answered_rows import id_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.totals.program import SITE_BITS, Program, Request, counts, together

_NONE = np.zeros(0)


class Ordered(NamedTuple):
    """The site's values. below: counts those below each cut

    content: is equal for equal values, whichever column and criteria have given them
    """

    below: Callable[[Array], Array]
    content: Callable[[], bytes]

    @staticmethod
    def of(values: Callable[[], Array], use: bytes = b"") -> Ordered:
        """use: of numbers that are compared only with each other, and not with counts"""
        return Ordered(lambda cuts: np.searchsorted(np.sort(values()), cuts),
                       lambda: use + np.sort(values()).astype("<f8").tobytes())


def up_to(times: Array) -> Array:
    """Returns the cuts that have these times just below them."""
    return np.asarray(np.nextafter(np.asarray(times, float), np.inf))


def apart(values: Ordered, cuts: Array, limits: Limits, spare: Array = _NONE) -> Program[Array]:
    """Returns the cuts at which an answer may count, and stores them.

    cuts: in ascending order. The values between two of them must have passed
    spare: further ones that the answer could use. If it loses a cut, it gets those that others have used
    """
    if limits.is_off or not (limits.terms.remembers_cuts and len(cuts)):
        return cuts
    # A repeated answer has the same id, so it is compared with the same earlier ones as the first time.
    answer = id_of(limits.pooled, limits.terms.sites, limits.terms.has_vetoes, cuts.tolist())
    memory = limits.answered_cuts
    (name,), = yield Request("a keyed hash of the values that are counted",
                             [counts([memory.hash(values.content()) if memory else 0])])
    # The cuts are stored before they are tested, so that one of two concurrent answers sees the other's.
    earlier = yield from _of_any_site(memory.add(int(name), answer, cuts.tolist()) if memory else [],
                                      limits.seat)
    if np.isin(earlier, cuts).all():
        return cuts
    tested = np.union1d(cuts, np.intersect1d(earlier, spare))
    kept = tested[(yield from _is_apart(values, tested, earlier, limits))]
    if np.isin(cuts, kept).all():
        return cuts
    if memory:
        memory.add(int(name), answer, kept.tolist())
    return np.asarray(kept)


def all_apart(values: Sequence[Ordered], cuts: Array, limits: Limits, spare: Array = _NONE) -> Program[Array]:
    """The same for several sets of values, such as the times of each group's events, and for their totals."""
    cuts = cuts[~(yield from is_near_total(values, cuts, limits))]
    return functools.reduce(np.intersect1d,
                            (yield from together(apart(each, cuts, limits, spare) for each in values)))


def is_near_total(values: Sequence[Ordered], cuts: Array, limits: Limits) -> Program[Array]:
    """Whether some set has only a few values above each cut. A Table 1 or a regression shows its size."""
    running = np.array([each.below(np.append(cuts, np.inf)) for each in values])
    return np.asarray((yield from limits.is_few(running[:, -1:] - running[:, :-1])).any(axis=0))


def _is_apart(values: Ordered, cuts: Array, earlier: Array, limits: Limits) -> Program[Array]:
    every = np.union1d(cuts, earlier)
    running, size = np.split(values.below(np.append(every, np.inf)), [-1])
    # Cuts beyond all values are the same, such as two ends after the last death.
    is_first, is_last = yield from limits.is_below(np.array([running, size - running]), 1)
    places = np.where(is_first, 0, np.where(is_last, len(every) - 1, np.arange(len(every))))
    own, others = places[np.searchsorted(every, cuts)], np.unique(places[np.searchsorted(every, earlier)])
    neighbors = np.array([np.searchsorted(others, own) - 1, np.searchsorted(others, own, "right")])
    exists = (neighbors >= 0) & (neighbors < len(others))
    between = np.abs(running[others[neighbors * exists]] - running[own])
    # An empty cell fails too, because a failure would otherwise show the time of a few rows.
    passing = np.ones(exists.shape, bool)
    passing[exists] = yield from limits.passes(between[exists], if_empty=False)
    return np.asarray(passing.all(axis=0))


def _of_any_site(own: list[float], seat: Seat) -> Program[Array]:
    """The sites' lists differ if a run has reached only some of them. The first site with each sends it."""
    total, = yield Request("how many earlier cuts the site has", [counts(seat.slots([len(own), id_of(own)]))])
    lengths, digests = total.reshape(-1, 2).T.tolist()
    if not any(lengths):
        return _NONE
    bits = np.array(own, float).view(np.uint64).astype(object)
    lists = yield Request("the times or edges of the site's earlier answers", [
        Part(bits if place == seat.position else np.zeros(lengths[place], object), 64 + SITE_BITS)
        for place in map(digests.index, dict.fromkeys(digests)) if lengths[place]])
    return np.unique(np.concatenate(lists).astype(np.uint64).view(float))
