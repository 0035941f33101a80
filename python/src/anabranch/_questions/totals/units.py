# SPDX-License-Identifier: Apache-2.0
"""Finds the numeric columns that have another unit at some site. See "Units" in docs/consistent-data.md.

Another unit multiplies the values, so it shifts their logarithms and keeps the spread of those. A first sum
adds a coarse profile from each site. Each site then compares its profile with the mean of the others, and a
second sum counts the sites that lie too high and too low. Only these counts decide, so that all parties agree
although logarithms differ between machines.
"""

from __future__ import annotations

import functools
import itertools
import math
import operator
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.totals.program import SITE_BITS, Program, Request, counts
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.columns import open_table
from anabranch._tables.derivations import NUMBER, Source
from anabranch._tables.preparation import Evaluator, Preparation
from anabranch._tables.prepared_table import read_sources

STEPS = 8  # in a factor of 2. All logarithms are in these steps of 9%
DEVIATIONS = 1.5  # by which sites may differ
STANDARD_ERRORS = 3  # that are allowed in addition
SLACK = 2.5  # steps, for the rounding and for columns without spread
# The least factors that count: between a site and all others, between the extreme sites, and in a duration.
FROM_OTHERS, BETWEEN_EXTREMES, IN_DURATION = 1.5, 1.8, 3
TAIL = 0.05  # the share of the values at each end that cannot move the center or the spread
NOISE_ROWS = 128  # with more values, the sampling error is negligible
FEWEST_COMPARED = 3  # among fewer values, one outlier would decide
BITS = 16  # of a site's number in either sum
MAX_NAMES = 8  # in a message


class Profile(NamedTuple):
    """The size of a column's values at one site, or the sum of that over several. Signs are ignored.

    center, spread: the mean and the standard deviation of the logarithms of the values other than 0
    noise: NOISE_ROWS divided by the number of those values, as a power of 2
    mean: the logarithm of the mean of all values
    reach: how far DEVIATIONS standard deviations of all values lead above that
    events: for a duration, the logarithm of the events per row. Otherwise 0
    """

    sites: float = 0
    center: float = 0
    spread: float = 0
    noise: float = 0
    mean: float = 0
    reach: float = 0
    events: float = 0


PROFILE_LENGTH, VOTES_LENGTH = len(Profile._fields), 2


class Magnitudes:
    """A histogram of a column's logarithms, whose memory does not grow with the rows.

    is_logarithm: whether the values are natural logarithms already
    """

    def __init__(self, is_logarithm: bool = False) -> None:
        self._is_logarithm, self._zeros = is_logarithm, 0
        self._steps, self._counts = np.zeros(0), np.zeros(0, np.int64)

    def __len__(self) -> int:
        """The values other than 0."""
        return int(self._counts.sum())

    def add(self, values: Array) -> None:
        present = values[np.isfinite(values)].astype(float, copy=False)
        nonzero = present[present != 0]
        powers = present / math.log(2) if self._is_logarithm else np.log2(np.abs(nonzero))
        self._zeros += len(present) - len(powers)
        steps, counts = np.unique(np.rint(STEPS * np.clip(powers, -160, 160)), return_counts=True)
        self._steps, places = np.unique(np.append(self._steps, steps), return_inverse=True)
        self._counts = np.bincount(places, np.append(self._counts, counts)).astype(np.int64)

    def profile(self, least: int, events: float = 0) -> Profile:
        """Needs two values other than 0. least: the fewest rows that the profile may show"""
        steps, counts, zeros, size = self._steps, self._counts, self._zeros, len(self)
        if size + zeros - counts.max() < min(least, size / 2):  # the spread would show the few other rows
            steps, zeros = np.full(len(steps), steps[counts.argmax()]), 0
        tail = int(TAIL * size)
        ends = steps[np.searchsorted(np.cumsum(counts), [tail + 1, size - tail])]
        center, spread = _moments(np.clip(steps, *ends), counts)
        mean, deviation = _moments(np.append(np.exp2(steps / STEPS), 0), np.append(counts, zeros))
        return Profile(1, *map(round, (
            center, spread, NOISE_ROWS >> round(math.log2(size)), STEPS * math.log2(mean),
            STEPS * math.log2(1 + DEVIATIONS * deviation / mean), events)))


def _moments(values: Array, counts: Array) -> tuple[float, float]:
    mean = float(np.average(values, weights=counts))
    return mean, math.sqrt(float((counts * np.square(values - mean)).sum()) / (int(counts.sum()) - 1))


class Comparison:
    """One site's part in the two sums.

    columns: all that are checked, in their order
    pooled, own: the site's limits on the rows behind a sum of all sites, and behind its own numbers
    events: for each duration, the events and the rows of the site
    """

    def __init__(self, columns: Mapping[str, Magnitudes], pooled: int, own: int,
                 events: Mapping[str, tuple[float, int]] | None = None) -> None:
        least, self._events = max(pooled, own, DEFAULT_MIN_CELL), events or {}
        self._sizes = np.array([len(each) for each in columns.values()], np.int64)
        self._own = {name: each.profile(least, self._event_share(name, least))
                     if len(each) >= max(own, FEWEST_COMPARED) else Profile()
                     for name, each in columns.items()}
        self._shared = {name: self._own[name] if len(each) >= least else Profile()
                        for name, each in columns.items()}

    def _event_share(self, name: str, least: int) -> float:
        events, rows = self._events.get(name, (0, 0))
        return STEPS * math.log2((events if events >= least else least / 2) / rows) if rows else 0

    def check(self, passes: Callable[..., Program[Array]] | None = None
              ) -> Program[tuple[list[str], dict[str, list[int]]]]:
        """Returns the columns that have another unit at some site, and the sum of the profiles of each.

        passes: `Limits.passes`. A column that fails it gets no profile, which would describe a few sites
        """
        if not (names := list(self._own)):
            return [], {}
        if passes:
            passing = yield from passes(self._sizes, vetoes=False)
            self._shared |= dict.fromkeys(itertools.compress(names, ~passing), Profile())
        totals, = yield Request("the rough size of each column's values",
                                [counts(self.profiles(), BITS + SITE_BITS)])
        votes, = yield Request("whether the site's values are far from the others'",
                               [counts(self.votes(totals.tolist()), BITS + SITE_BITS)])
        return differing(names, votes.tolist()), dict(zip(names, totals.reshape(len(names), -1).tolist(),
                                                          strict=True))

    def profiles(self) -> list[int]:
        return [int(number) for profile in self._shared.values() for number in profile]

    def votes(self, totals: Sequence[int]) -> list[int]:
        """For each column, whether the site lies too high, and whether too low. totals: of `profiles`"""
        found = []
        for name, total in zip(self._own, np.reshape(totals, (-1, PROFILE_LENGTH)), strict=True):
            others = Profile(*(total - self._shared[name]))
            is_far = self.is_far(name, others)
            # If several sites have another unit, none may be far from the rest. But two sites on opposite
            # sides of the mean of all, each by half of the limit, differ from each other by the whole.
            side = self._side(name, Profile(*total), BETWEEN_EXTREMES, 0.5)
            found += [int(is_far or side > 0), int(is_far or side < 0)]
        return found

    def is_far(self, name: str, others: Profile) -> bool:
        """others: the sum of other sites' profiles"""
        return bool(self._side(name, others, FROM_OTHERS, 1))

    def _side(self, name: str, total: Profile, factor: float, share: float) -> int:
        """Returns 1 or -1 if the site lies above or below the mean of some sites by this share of the limit.

        total: the sum of their profiles. factor: the least that counts
        """
        if not (own := self._own[name]).sites or total.sites < 1:
            return 0
        other = Profile(*(each / total.sites for each in total))
        side, spread = 1 if own.center > other.center else -1, max(own.spread, other.spread)
        error = math.sqrt((own.noise + other.noise / total.sites) / NOISE_ROWS)  # in standard deviations
        # Another unit keeps the events per row, and the spread to within its rounding. Shorter follow-up and
        # other patients change them, which explains a part of the gap.
        gap = (abs(own.center - other.center) - max(0.0, side * (own.events - other.events))
               - max(0.0, abs(own.spread - other.spread) - 1 - error * spread))
        least = STEPS * math.log2(IN_DURATION if name in self._events else factor)
        limit = share * max(SLACK + DEVIATIONS * spread, least) + STANDARD_ERRORS * error * spread
        # In a skewed column, a difference of one standard deviation can be large among the logarithms.
        reach = (other if side > 0 else own).reach * (share + STANDARD_ERRORS * error)
        return side * (gap > limit and side * (own.mean - other.mean) > reach)


def differing(names: Sequence[str], votes: Sequence[int]) -> list[str]:
    """votes: the sum of `Comparison.votes`"""
    return [name for name, high, low in zip(names, votes[::2], votes[1::2], strict=True) if high and low]


def checked(preparation: Preparation, numeric: Iterable[str], differs_by_site: Iterable[str]) -> list[str]:
    """Returns the table's columns whose unit matters. numeric: the question's, which may be derived"""
    sources = [*(Source(name, NUMBER) for name in numeric if name not in preparation.derived),
               *_inputs(preparation)]
    exempt = {*preparation.sources(differs_by_site), *preparation.declared}
    return [name for name in dict.fromkeys(each.name for each in sources if each.form == NUMBER)
            if name not in exempt]


def _inputs(preparation: Preparation) -> list[Source]:
    return list(preparation.leaves([*(each.source for each in preparation.criteria),
                                    *(Source(name, NUMBER) for name in preparation.derived)]))


def selecting(preparation: Preparation) -> set[str]:
    """The table's columns whose unit decides which rows are used."""
    return {each.name for each in preparation.leaves(each.source for each in preparation.criteria)
            if each.form == NUMBER}


def measure_inputs(source: Any, preparation: Preparation, names: Collection[str],
                   logarithms: Collection[str] = ()) -> dict[str, Magnitudes]:
    """Reads those of the columns that `derive` or `where` reads.

    The column of a criterion is measured in all rows, because another unit would select similar values.
    """
    wanted = [each for each in _inputs(preparation) if each.form == NUMBER and each.name in names]
    found, whole = {each.name: Magnitudes(each.name in logarithms) for each in wanted}, selecting(preparation)
    if not wanted:
        return found
    leaves = [*wanted, *preparation.leaves(each.source for each in preparation.criteria)]
    table = open_table(source, list(dict.fromkeys(each.name for each in leaves)))
    for read in read_sources(table, leaves, derived=len(preparation.derived)):
        kept = functools.reduce(operator.and_, Evaluator(preparation, read).meets(),
                                np.ones(len(read[wanted[0]]), bool))
        for each in dict.fromkeys(wanted):
            found[each.name].add(read[each] if each.name in whole else read[each][kept])
    return found


def explanation(names: Sequence[str]) -> str:
    return (f"{quoted(names)} {'seem' if names[1:] else 'seems'} to have another unit at some sites, because "
            "their values are much larger or smaller than the others'. Ask the sites for their units, and to "
            "convert their tables with `multiply` and `add` in site.yaml. If the sites really differ that "
            f"much, state it with differs_by_site: [{', '.join(names[:MAX_NAMES])}]")


def quoted(names: Sequence[str]) -> str:
    more = f" and {len(names) - MAX_NAMES:,} more columns" if len(names) > MAX_NAMES else ""
    return ", ".join(map(repr, names[:MAX_NAMES])) + more
