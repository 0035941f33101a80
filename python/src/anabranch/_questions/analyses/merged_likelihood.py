# SPDX-License-Identifier: Apache-2.0
"""The Cox likelihood on merged times, in which each row is at risk until its own time."""

from __future__ import annotations

import hashlib
import math

import numpy as np

from anabranch._base.vectors import Array
from anabranch._questions.analyses.newton import Evaluation, upper
from anabranch._questions.analyses.shared_likelihood import with_hidden_means
from anabranch._questions.analyses.shared_times import MergedTimes
from anabranch._questions.disclosure.hidden_products import FRACTION_BITS, HiddenProducts, fixed_point
from anabranch._questions.disclosure.hidden_products import times as multiplied
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals

EVEN_SHARE = 0.01  # of a merged time's hazard, so that each of its events has a weight
TAIL_EVENTS = 15  # whose hazard continues where the curve ends
SHIFTS = "the effect of rounded and merged times on the score"
MISPLACED = 0.3  # the typical error of the curve's counts, as a share of the fewest rows that pass


class MergedLikelihood:
    """Within a merged time, the baseline hazard is a multiple of that of the rows' survival curve.

    A merged time therefore needs one sum: the risks, each weighted by the share of the hazard that precedes
    the row's time. No two events have the same weight, so a combination of such sums that tells the rows of
    a merged time apart rests on all of its events. The sums of the regressors by time stay hidden.
    """

    def __init__(self, matrix: Array, grid: Array, times: Array, events: Array, merged: MergedTimes,
                 products: HiddenProducts) -> None:
        """matrix: the regressors after a column of ones"""
        ends, ties = merged.ends, merged.events
        self._x, self._events, self._ties, self._products = matrix, events, ties, products
        cells, time_of = np.searchsorted(grid, times), np.searchsorted(ends, np.arange(len(grid)))
        at_risk, hazard = _curve(grid, spread := _stretched(merged), int(ties.sum()))
        hazard += (EVEN_SHARE * (np.bincount(time_of, hazard) + 1e-6) / np.bincount(time_of))[time_of]
        self._slots, self._widths = time_of[cells], np.bincount(time_of, hazard)
        places, self._blur = _places(grid, times, events, hazard[cells], spread[1][cells], merged.is_exact)
        self._blur *= hazard[cells]
        # Exact counts include each row's own event, to whose hazard it is fully exposed.
        own = merged.is_exact * events * (1 - places) / np.maximum(spread[1][cells], 1)
        places, self._own = places + own, own * hazard[cells]
        self._at_risk = at_risk[cells]
        # The part of its merged time's hazard that a row is exposed to.
        self._reached = ((np.cumsum(hazard) - hazard)[cells] + places * hazard[cells]
                         - (np.cumsum(self._widths) - self._widths)[self._slots])
        # Logarithms and products are not exact, so each site adds its share of them.
        self._share = np.bincount(self._slots, events, len(ties))
        # With all coefficients at 0, the loss is the sum of the logarithms of the events' ranks from the end.
        rows = math.fsum(merged.spread.ravel())
        self._log_rows = len(times) / rows * math.lgamma(rows + 1) - (1 - events) @ _log_ranks(
            (at_risk - spread[1])[cells], spread[0][cells])
        self._unweighted: Array | None = None

    def evaluate(self, beta: Array, state: list[Array]) -> Program[Evaluation]:
        """The first call must have all coefficients at 0."""
        x, slots = self._x[:, 1:], self._slots
        with np.errstate(all="ignore"):
            eta = x @ beta
            risk = np.exp(eta)
            own = np.stack([self._exposure(column * risk) for column in self._x.T], axis=1)
        exposed, = yield from add_reals("risk sums by time", [own[:, 0]], beta, WIDE_BITS)
        if self._unweighted is None:
            self._unweighted = exposed
        with np.errstate(all="ignore"):
            rates, means = self._ties / exposed, own[:, 1:] / exposed[:, None]
            whole = rates * self._widths
            within = rates[slots] * self._reached
            expected = risk * ((np.cumsum(whole) - whole)[slots] + within)
            parts = [self._log_rows + self._share @ np.log(exposed / self._unweighted) - self._events @ eta,
                     (self._events - expected) @ x, upper((x.T * expected) @ x)]
            weighted = means * np.sqrt(self._ties)[:, None]
        self._last = risk, rates, means  # the means are the site's part of the pooled ones
        return (yield from with_hidden_means(parts, weighted, self._products, beta, state))

    def _exposure(self, weights: Array, power: int = 1) -> Array:
        leaving = np.bincount(self._slots, weights, len(self._ties))
        later = np.append(np.cumsum(leaving[:0:-1])[::-1], 0)
        return np.asarray(later * self._widths**power
                          + np.bincount(self._slots, weights * self._reached**power, len(self._ties)))

    def drift(self) -> Program[Array]:
        """What the last score would gain on the exact times, to first order.

        The mean of the rows at risk drifts within a merged time, which matters if its events come earlier
        or later than the fit expects.
        """
        risk, rates, means = self._last
        ended = np.bincount(self._slots, self._events * (self._reached - self._own), len(rates))
        late = rates * (ended - rates * self._exposure(risk, 2) / 2)
        if len(rates) == 1:  # the rows with the highest risks leave first
            means, = yield from add_reals("the mean of all rows at risk", [means])
            own = (risk * (self._x[:, 1:] - means).T) @ risk * late / max(risk.sum(), 1e-300)
            return (yield from add_reals(SHIFTS, [own]))[0]
        whole = rates * self._widths
        slopes = np.gradient(means, np.cumsum(whole) - whole / 2, axis=0)
        shares = yield from self._products.reals(np.column_stack([-late, slopes]))
        own = multiplied(shares[..., :1], shares[..., 1:]).sum(axis=0)
        return (yield from self._products.opened_reals(SHIFTS, own))

    def scatter(self, covariance: Array, least: int) -> Program[Array]:
        """The variance that the unknown order of the rows adds to each coefficient.

        It is a weighted sum of the squares x² + (m - 2x) m, for each row's x and the mean m of its time.
        """
        (risk, rates, means), slots, products = self._last, self._slots, self._products
        doubt = np.hypot(MISPLACED * least / np.maximum(self._at_risk, least), self._blur)
        weights, units = np.square(risk * rates[slots] * doubt), covariance.diagonal()
        x = self._x[:, 1:] @ (covariance / units)
        by_time = [np.bincount(slots, weights * each, len(rates)) for each in [1, *x.T]]
        shares = yield from products.reals(np.column_stack([*by_time, means @ (covariance / units)]))
        total, sums, means = np.split(shares, [1, len(by_time)], axis=2)
        factors, = yield from products.shares([multiplied(total, means) - (2 * sums[0] << FRACTION_BITS)])
        own = multiplied(factors, means).sum(axis=0) + fixed_point(weights @ np.square(x), 3)
        return np.asarray((yield from products.opened_reals(SHIFTS, own, 3)).clip(0) * np.square(units))


def _stretched(merged: MergedTimes) -> Array:
    """Stretches the end of the curve, which is only a guess where rows are sparse, to its quantiles."""
    spread, size = merged.spread, merged.spread.shape[1]
    if not len(merged.levels):
        return spread
    at_risk = np.cumsum(spread.sum(axis=0)[::-1])[::-1]
    guessed = (at_risk[:, None] > merged.levels - 1e-6).sum(axis=0) - 1
    start = min(guessed.min(), merged.quantiles.min())
    new, old = (np.sort([0, start, *each[:-1], *(each[:-1] + 1), size])
                for each in (merged.quantiles, guessed))
    moved = np.interp(np.arange(size + 1), new, old)
    return np.diff([np.interp(moved, np.arange(size + 1), np.append(0, np.cumsum(each))) for each in spread])


def _curve(grid: Array, spread: Array, total: int) -> tuple[Array, Array]:
    """Returns the rows at risk and the hazard at each time."""
    at_risk, events = np.cumsum(spread.sum(axis=0)[::-1])[::-1], spread[1]
    hazard = np.log((at_risk + 0.5) / np.maximum(at_risk - events + 0.5, 0.5))
    # The curve censors its last few rows together. Their events follow at the rate of those before them.
    last, missing = int(np.flatnonzero(at_risk > 1e-6)[-1]), max(total - events.sum(), 0)
    left = max(at_risk[last] - events[last], missing)
    most = math.log((left + 0.5) / (left - missing + 0.5))
    first = max(int(np.searchsorted(np.cumsum(events), events.sum() - TAIL_EVENTS)), 1)
    if first <= last < len(grid) - 1:
        rate = hazard[first:].sum() / (grid[last] - grid[first - 1])
        hazard[last + 1:] = np.diff(np.minimum(rate * (grid[last:] - grid[last]), most))
    else:
        hazard[last] += most
    return at_risk, hazard


def _log_ranks(rows: Array, tied: Array) -> Array:
    """The mean logarithm of the highest `tied` ranks among `rows`."""
    high = np.where(rows > 0.5, rows, 2) + 0.5  # beyond the end of the curve, only a few rows are left
    low = np.clip(high - tied, 0.5, high - 0.01)
    return np.asarray((high * np.log(high) - low * np.log(low)) / (high - low) - 1)


def _places(grid: Array, times: Array, events: Array, hazard: Array, ended: Array, is_exact: bool
            ) -> tuple[Array, Array]:
    """Returns the share of its step of the grid for which each row is at risk, and the error of that share.

    An event is placed at random in the part of the step that its recorded time stands for. That breaks ties
    without a bias, and keeps the sums from being whole numbers of rows.

    hazard, ended: that of each row's step, and its estimated events at all sites
    """
    cells = np.searchsorted(grid, times)
    is_event, steps = events > 0, np.diff(grid, prepend=min(grid[0], 0))[cells]
    unit = 10.0 ** (math.ceil(math.log10(grid[-1] or 1)) - 9)
    resolution = unit * max(np.gcd.reduce(np.rint(times[is_event] / unit).astype(np.int64)), 1)
    steps = np.maximum(steps, resolution)
    ends = np.where(steps > resolution, 1 - (grid[cells] - times) / steps, 1)
    # However tied a step's events are, the sum of their places has a deviation of over half a row.
    tied = np.maximum(ended, 4)
    least = 0 if is_exact else 2 / np.sqrt(tied)
    widths = np.maximum(resolution / steps, least)
    starts = np.clip(ends - (resolution / steps + widths) / 2, 0, 1 - widths)
    # Only the site knows this seed, and the same rows always get the same places.
    seed = hashlib.sha256(np.stack([times, events]).astype(float).tobytes()).digest()
    chance = 0.5 if is_exact else np.random.default_rng(list(seed)).random(len(times))
    inside = -np.log1p(chance * np.expm1(-hazard * widths)) / hazard  # more events come early than late
    return np.where(is_event, starts + inside, ends), widths / math.sqrt(12)
