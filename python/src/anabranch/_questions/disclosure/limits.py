# SPDX-License-Identifier: Apache-2.0
"""A site's limits, with the only methods that refuse, merge or suppress."""

from __future__ import annotations

import dataclasses
import functools
import itertools
from collections.abc import Iterable, Sequence

import numpy as np

from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.disclosure import leverage, merging, relations
from anabranch._questions.disclosure.answered_cuts import AnsweredCuts
from anabranch._questions.disclosure.isolation import Column, isolated
from anabranch._questions.disclosure.merging import Parts
from anabranch._questions.disclosure.pooled_test import KEY_BYTES, PooledTest, Range, public_key
from anabranch._questions.disclosure.relations import View
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.totals.program import WIDE_BITS, Program, Request, add_reals, counts
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL, is_small

FEWEST_SITES = 3  # with two, each could subtract its own rows
MOST_ROWS = 1 << 29  # of all sites
ROWS_PER_COEFFICIENT = 3
MAX_NAMES = 8  # in a refusal
WIDEST_SEARCH = 100  # the rows of the largest group that the check of a design is sure to look for
OTHER_ERRORS = "merge small clusters, or use errors: robust"
CHANGE_TERMS = "leave out a column that the cause names, or merge its rare values"


@dataclasses.dataclass(frozen=True)
class Terms:
    """What follows from the limits of all sites. Programs may branch on it, unlike on a site's own limits.

    rows, sites: the fewest that a number may rest on
    has_vetoes: whether some site has a limit on its own cells
    is_exposed: whether some site's own sums can be seen
    remembers_cuts: whether some site has `Limits.answered_cuts`
    """

    rows: int
    sites: int
    has_vetoes: bool
    is_exposed: bool
    test: PooledTest
    remembers_cuts: bool = False


@dataclasses.dataclass(frozen=True)
class Limits:
    """The methods that return a program take the site's own counts, and give the same answer at every site.

    min_cell: the site's veto, as it has set it. is_masked: whether the server sees only the sums of all sites
    min_pooled: the site's own limit for the rows of all sites (privacy.min_pooled_cell)
    is_by_site: whether "@site" shows the site's own numbers, which masks would otherwise hide
    shows_own: whether the site has consented to numbers that rest on fewer than three sites
    shows_tree_cells: whether it has consented to open histograms (privacy.allow_small_tree_cells)
    answered_cuts: those that new cuts must keep their distance from. Only a site with a state folder has any
    """

    min_cell: int | None = None
    is_masked: bool = True
    min_pooled: int | None = None
    is_by_site: bool = False
    shows_own: bool = False
    shows_tree_cells: bool = False
    agreed: Terms | None = None
    answered_cuts: AnsweredCuts | None = dataclasses.field(default=None, compare=False)

    def agree(self, seat: Seat) -> Program[Limits]:
        """The first sum of every run. The strictest limit of any site applies to all."""
        # A site takes part without masks, or with too few sites for them, only if it has consented.
        shows_own = self.shows_own or not self.is_masked or len(seat.sites) < FEWEST_SITES
        stated = [self.pooled, self.own > 1, shows_own, (not self.is_masked) + 2 * bool(self.answered_cuts)]
        key = np.array(seat.slots([public_key(seat)]), object)
        totals, keys = yield Request("the site's limits and its key for the pooled test",
                                     [counts(seat.slots(stated)), Part(key, 8 * KEY_BYTES)])
        rows, vetoes, consents, flags = (by_site := totals.reshape(len(seat.sites), -1)).T
        if rows.min() < 1 or seat.position is not None and by_site[seat.position].tolist() != stated:
            raise ShareableError("a site's limits are missing from the run's first sum, or have changed "
                                 "since then: submit the run again")
        return dataclasses.replace(self, agreed=Terms(
            int(rows.max()), 1 if consents.all() else FEWEST_SITES, bool(vetoes.any()),
            bool((flags & 1).any()), PooledTest(seat, keys.tolist()), bool((flags & 2).any())))

    @functools.cached_property
    def terms(self) -> Terms:
        """Before `agree`, those of a run with this site alone."""
        return self.agreed or Terms(self.min_pooled or DEFAULT_MIN_CELL, 1, self.own > 1, not self.is_masked,
                                    PooledTest(Seat()))

    @property
    def seat(self) -> Seat:
        return self.terms.test.seat

    @property
    def pooled(self) -> int:
        """The fewest rows that a sum over all sites may rest on."""
        return self.terms.rows

    @property
    def own(self) -> int:
        """The same for the site's own numbers. Without masks, the server sees those."""
        return self.min_cell or (1 if self.is_masked else self.min_pooled or DEFAULT_MIN_CELL)

    @property
    def is_off(self) -> bool:
        """Whether every site lets every number be shown, as the plain tables of a simulation do."""
        return self.terms.rows == self.terms.sites == 1 and not self.terms.has_vetoes

    @property
    def rule(self) -> str:
        """What a number that is absent would have rested on."""
        terms = self.terms
        causes = [*[f"fewer than {terms.rows} rows"] * (terms.rows > 1),
                  *[f"fewer than {terms.sites} sites"] * (terms.sites > 1),
                  *["a few rows of a site that has a limit of its own"] * terms.has_vetoes]
        return " or ".join(causes) or "no row"

    def passes(self, rows: Array, *, if_empty: bool = True, vetoes: bool = True) -> Program[Array]:
        """Whether each cell may be shown. rows: the site's own in each, in any shape"""
        if self.is_off or not rows.size:
            return np.ones(rows.shape, bool) if if_empty else ~(yield from self.is_below(rows, 1))
        least, fewest, sites = self.pooled, self.terms.sites, len(self.seat.sites)
        vetoed = is_small(rows.ravel(), self.own) & vetoes
        own = np.where(vetoed, least, np.minimum(rows.ravel(), least)).astype(np.int64)
        if fewest == 1:
            counters, ranges = [own], [Range(0, int(if_empty), least)]
        else:
            # The second counter has the sites in its high digit, so that a cell fails in only one way.
            unit = least * sites + 1
            counters = [own > 0, own + unit * (own > 0)]
            ranges = [Range(0, int(if_empty), fewest), *(Range(1, each * unit + each, each * unit + least)
                                                         for each in range(fewest, min(sites + 1, least)))]
        failing = yield from self.terms.test.within(np.array(counters, np.int64), ranges, vetoed)
        return ~failing.reshape(rows.shape)

    def is_few(self, rows: Array, *, vetoes: bool = False) -> Program[Array]:
        """Whether each difference of two answers has some rows but too few, from however many sites."""
        if self.is_off or not rows.size:
            return np.zeros(rows.shape, bool)
        found = yield from self.terms.test.within(
            np.minimum(rows.reshape(1, -1), self.pooled), [Range(0, 1, self.pooled)],
            is_small(rows.ravel(), self.own) & vetoes)
        return found.reshape(rows.shape)

    def is_below(self, rows: Array, bound: Array | int, lowest: Array | int = 0) -> Program[Array]:
        """Whether each pooled count is below its bound. Nobody learns more. lowest: that it can be"""
        if self.is_off or not rows.size:
            total = (yield Request("numbers of rows", [counts(rows)]))[0] if rows.size else rows
            return np.asarray(total.reshape(rows.shape) < bound)
        low, high = (np.broadcast_to(each, rows.shape).ravel() for each in (lowest, bound))
        found = yield from self.terms.test.within(rows.reshape(1, -1).astype(np.int64), [Range(0, low, high)])
        return found.reshape(rows.shape)

    def merged(self, rows: Array) -> Program[Parts]:
        """Divides categories into parts that pass, so that no total or margin gives away a failing one.

        There is no part if all categories together fail.
        rows: by category, and then by anything in which a category must pass, such as the groups of a table
        """
        return merging.with_smallest(rows, self.pooled, self.passes, self.is_below)

    def merged_in_order(self, rows: Array, parts: Parts) -> Program[Parts]:
        """The same for a few steps of which only neighbors can be merged. parts: to begin with"""
        return merging.with_neighbors(rows, parts, self.passes)

    def intervals(self, rows: Array) -> Program[list[int]]:
        """Divides ordered bins into intervals that pass and are not empty. Returns the end of each.

        There is no interval if all bins together fail. Without any limits, each bin is an interval.
        rows: by bin, and then by anything in which an interval must pass
        """
        if self.is_off:
            return list(range(1, len(rows) + 1))
        ranges = yield from merging.smallest_ranges(
            rows, functools.partial(self.passes, if_empty=False, vetoes=False))
        ends = [*ranges[:-1, 1].tolist(), len(rows)] if len(ranges) else []
        if not (ends and self.terms.has_vetoes):
            return ends
        return (yield from merging.without_vetoed(
            rows, ends, lambda own: self.terms.test.any_site(is_small(own, self.own))))

    def crowded_ranges(self, rows: Array) -> Program[Array]:
        """The start and end of the narrowest ranges of bins with enough rows, from however many sites."""
        return merging.smallest_ranges(rows, lambda own: _negated(self.is_below(own, self.pooled)))

    def rough(self, rows: Array, most: Array, step: Array | int) -> Program[tuple[Array, Array]]:
        """Returns the lowest and highest that each pooled count can be, from comparisons with whole steps.

        most: that each can be
        """
        if self.is_off:
            total, = yield Request("numbers of rows", [counts(rows)])
            return total, total
        steps = np.broadcast_to(np.maximum(step, self.pooled), rows.shape)
        low, high = np.zeros(len(rows), np.int64), most // steps + 1
        while (wide := np.flatnonzero(high - low > 1)).size:
            ways = int(min(max(merging.RANGES_AT_ONCE // len(wide), 2), 16, (high - low).max()))
            cuts = low[wide, None] + (high - low)[wide, None] * np.arange(ways + 1) // ways
            is_below = yield from self.is_below(rows[wide, None].repeat(ways - 1, axis=1),
                                                cuts[:, 1:-1] * steps[wide, None])
            place = (~is_below).sum(axis=1)
            low[wide], high[wide] = (cuts[np.arange(len(wide)), place + each] for each in (0, 1))
        return low * steps, np.minimum(high * steps - 1, most)

    def by_site(self) -> Limits:
        """The limits for sums that show the site's own totals, also under masks."""
        return dataclasses.replace(self, is_masked=False, is_by_site=True)

    @property
    def exposure(self) -> str:
        """Why the server sees the site's own numbers."""
        return "with @site" if self.is_by_site else "without protection.kind=masked"

    @property
    def hiding(self) -> str:
        """The remedy for that."""
        return "remove @site" if self.is_by_site else "set protection.kind=masked"

    def own_refusal(self, cause: str, remedy: str = CHANGE_TERMS) -> RefusalError:
        if self.min_cell:
            return RefusalError(f"{cause}, which the site does not permit (privacy.min_cell)",
                                f"{remedy}, or run without this site")
        return RefusalError(f"{cause}, which the site does not permit {self.exposure}",
                            f"{self.hiding}, or {remedy}")

    def pooled_refusal(self, subject: str, by_sites: bool = False) -> RefusalError:
        """by_sites: whether too few sites can be the cause as well"""
        causes, remedy = [f"fewer than {self.pooled} rows of all sites"] * (self.pooled > 1), CHANGE_TERMS
        if by_sites and self.terms.sites > 1:
            causes = [f"rows of fewer than {self.terms.sites} sites", *causes]
            remedy += ". If the sites are too few, all of them can also set privacy.allow_site_totals"
        return RefusalError(f"{' or '.join(causes)} are set apart by {subject}, so the sums would show them "
                            "(privacy.min_pooled_cell)", remedy)

    def require_own(self, name: str, rows: Array | int, remedy: str = CHANGE_TERMS) -> None:
        """rows: of each group that the column or term sets apart"""
        if is_small(rows, self.own).any():
            raise self.own_refusal(f"{name!r} sets fewer than {self.own} of this site's rows apart", remedy)

    def require_varied(self, name: str, values: Array) -> None:
        """The sums of a nearly constant column are those of its few other rows."""
        if self.own > 1 and len(values):
            is_binary = bool(((values == values.min()) | (values == values.max())).all())
            varied = _varied(values)
            self.require_own(name, np.array([varied, (len(values) - varied) * is_binary]))

    def require_own_design(self, *views: View) -> None:
        """No combination of the columns may set a few of the site's own rows apart."""
        for view in views:
            if found := isolated(view.columns, view.rows, self.own):
                if not found.names:
                    raise self.own_refusal("this site has too few rows for these terms to rule out a group "
                                           f"of fewer than {self.own}", "use fewer terms")
                raise self.own_refusal(f"{_combination(found.names)} sets fewer than {self.own} of this "
                                       "site's rows apart")

    def require_columns(self, columns: Iterable[tuple[str, Array]]) -> Program[None]:
        """Both values of an indicator must pass, and so must the rows in which any other column varies."""
        names, cells, is_coded = [], [], []
        for name, values in columns:
            names.append(name)
            cells.append([np.count_nonzero(values != 0), np.count_nonzero(values != 1), _varied(values)])
            is_coded.append(not cells[-1][2] and all(cells[-1][:2]))  # it is constant, but neither 0 nor 1
        failing = ~(yield from self.passes(np.array(cells), vetoes=False))
        # An indicator may vary within few sites if it differs between the others.
        if failing[:, 2].any():
            failing[:, 2] &= yield from self.terms.test.any_site(np.array(is_coded))
        if failing.any():
            raise self.pooled_refusal(listed(list(itertools.compress(names, failing.any(axis=1)))),
                                      by_sites=True)

    def require_varied_within(self, columns: Sequence[Column], rows: Array) -> Program[None]:
        """Sums that compare rows only within a site rest on the rows and sites in which a column varies."""
        passing = yield from self.passes(np.array([_varied(each.values(rows)) for each in columns]),
                                         vetoes=False)
        if failing := [each.name for each in itertools.compress(columns, ~passing)]:
            raise self.pooled_refusal(listed(failing), by_sites=True)

    @property
    def judge(self) -> relations.Judge:
        return relations.Judge(self.is_few, lambda own: self.is_below(own, DEFAULT_MIN_CELL),
                               lambda own: self.is_below(own, 0, -MOST_ROWS))

    def require_design(self, *views: View) -> Program[None]:
        """No combination of the columns may set a few rows of all sites apart. It adds up no value."""
        if self.pooled == 1:
            return
        tables = [relations.Table(view, min(self.pooled, WIDEST_SEARCH)) for view in views]
        # One site's common rows usually rule out any small group. A site's own check protects its rows too.
        is_needed, *suffices = yield from self.terms.test.any_site(
            np.array([self.own < self.pooled, *(not each.relations.size for each in tables)]))
        if is_needed and not all(suffices):
            try:
                yield from relations.search(list(itertools.compress(tables, np.logical_not(suffices))),
                                            functools.partial(relations.Candidates, judge=self.judge))
            except relations.SetApart as found:
                raise self.pooled_refusal(_combination(found.names)) from None

    def require_low_leverage(self, names: Sequence[str], blocks: leverage.Blocks) -> Program[None]:
        """A fit passes through a row that nearly alone decides a coefficient, and so shows its outcome."""
        if self.pooled == 1:
            return
        own = leverage.products(blocks, len(names))
        total, = yield from add_reals("products of the terms", [own], bits=WIDE_BITS)
        flags = leverage.deciding(blocks, total)
        if not self.is_masked and self.own > 1:  # the server could fit this site's rows alone
            flags |= leverage.deciding(blocks, own)
        if (flags := (yield from self.terms.test.any_site(flags))).any():
            terms = [name for name in itertools.compress(names, flags) if name]
            raise RefusalError(f"one row is so far from all others in {_combination(terms)} that the fit "
                               "would show its outcome", "correct or exclude extreme values, cut the column "
                               "into categories, or leave out one of two columns that measure the same")

    def require_own_clusters(self, name: str, rows: Array, coefficients: int) -> None:
        """rows: of each of the site's clusters"""
        if is_small(rows[rows < self.own].sum(), self.own):
            raise self.own_refusal(f"the clusters of {name!r} set fewer than {self.own} of this site's rows "
                                   "apart", OTHER_ERRORS)
        if not self.is_masked:
            self.require_clusters(name, rows, coefficients, len(rows))

    def require_clusters(self, name: str, rows: Array, coefficients: int, clusters: int) -> None:
        """The summed products of few clusters' scores can be solved for each. clusters: in such a sum"""
        small = rows[rows < self.pooled].sum()
        # Among large clusters, a few rows are easier to tell apart than among other small ones.
        few = max(coefficients, self.pooled) * (2 if small < self.pooled else 1)
        if small and clusters <= few:
            raise RefusalError(f"a cluster of {name!r} has fewer than {self.pooled} rows, and {few} or fewer "
                               "clusters cannot hide it (privacy.min_pooled_cell)", OTHER_ERRORS)

    def require_hidden_means(self, rows: int) -> Program[None]:
        """Sums over all rows less sums within sites leave the spread of the sites' means.

        With two sites that is their difference, and the mean of a tiny site would be a few rows' values.
        rows: those of this site that add to the sums within sites
        """
        if self.terms.sites > 1 and not (yield from self.passes(
                np.array([rows * (rows >= self.pooled)]), if_empty=False, vetoes=False))[0]:
            raise RefusalError(f"fewer than {self.terms.sites} sites have {self.pooled} rows and different "
                               "outcomes, so adjusting for the site would show their totals",
                               "add sites, or have all of them set privacy.allow_site_totals")

    def require_rows(self, coefficients: int, own: int | None = None, pooled: int | None = None) -> None:
        least = ROWS_PER_COEFFICIENT * coefficients
        if self.own > 1 and own and own < least and not self.is_masked:
            raise RefusalError(f"this site has fewer than {least} complete rows, which {coefficients} "
                               f"coefficients need {self.exposure}", f"{self.hiding}, or use fewer terms")
        if self.pooled > 1 and pooled is not None and pooled < max(least, self.pooled):
            raise RefusalError(f"all sites together have {pooled} complete rows, and the analysis needs "
                               f"{max(least, self.pooled)}", "use fewer terms, or more sites")


def _varied(values: Array) -> int:
    """The rows that differ from the median, which is the commonest value if most rows share one."""
    return len(values) and int((values != np.partition(values, len(values) // 2)[len(values) // 2]).sum())


def _combination(names: Sequence[str]) -> str:
    return f"a combination of {listed(names)}" if names[1:] else listed(names)


def _negated(test: Program[Array]) -> Program[Array]:
    return ~(yield from test)


def listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - MAX_NAMES} more" if len(names) > MAX_NAMES else ""
    return ", ".join(map(repr, names[:MAX_NAMES])) + more


# Those of a replay, and of the plain tables in a simulation.
NO_LIMITS = Limits(1, min_pooled=1, shows_own=True)
