# SPDX-License-Identifier: Apache-2.0
"""Bounds how far Kaplan-Meier curves of grouped times can be from those of the exact rows."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array

MANY_AT_RISK = 0.25  # of a group. With fewer, single rows can move its curve so far that a bound says little
EVENTS_PER_MARGIN = 8  # with more, the log-rank test keeps its level


class Bounds:
    """by_group: what `added_to` has found for each curve"""

    def __init__(self, grid: Array, fit: Document) -> None:
        self._grid, self._fit = grid, fit
        self._rows = np.sum([fit["events"], fit["censored"]], axis=(0, 2))[:, None]
        self._absent = np.array(fit["grouping"]["absent"])[:, None]
        self._fewest, self._most = np.array(fit["grouping"]["fewest"]), np.array(fit["grouping"]["most"])
        self._most[1] += self._absent
        self._lowest, self._highest = _band(self._rows, self._absent, self._fewest, self._most,
                                            fit["rounded"])
        self.by_group: dict[str, Document] = {}

    def added_to(self, curve: list[Document], index: int) -> list[Document]:
        """Adds the range of the exact curve from each row until the next. index: of the group"""
        if not curve:
            return curve
        grid, lowest, highest = self._grid, self._lowest[index], self._highest[index]
        starts = np.searchsorted(grid, [row["time"] for row in curve])
        lows, highs = np.minimum.reduceat(lowest, starts), np.maximum.reduceat(highest, starts)
        survival = np.repeat([row["survival"] for row in curve], np.diff(starts, append=len(grid)))
        errors = np.maximum(highest - survival, survival - lowest)
        gone = (self._fewest + self._most)[:, index].sum(axis=0) / 2
        last = max(int((gone <= (1 - MANY_AT_RISK) * self._rows[index]).sum()) - 1, 0)
        # A rounded median can be anywhere in the step before its time.
        early = np.append(0, grid[:-1]) if self._fit["rounded"] else grid
        self.by_group[self._fit["groups"][index]] = {
            "error": _rounded_up(errors.max()), "early error": _rounded_up(errors[:last + 1].max()),
            "until": float(grid[last]), "earliest median": _median(early, lowest),
            "latest median": _median(grid, highest),
            "events": [int(each[1, index, -1]) for each in (self._fewest, self._most)]}
        return _without_repetitions([
            row | {"exact_min": low, "exact_max": high}
            for row, low, high in zip(curve, lows.tolist(), highs.tolist(), strict=True)])

    def facts(self) -> list[list[str]]:
        found = []
        for group, own in self.by_group.items():
            error = f"at most {own['error']:.3f}"
            if own["early error"] < own["error"]:
                error = f"at most {own['early error']:.3f} up to time {own['until']:g}, and {error} later"
            first, last = own["earliest median"], own["latest median"]
            median = ("not reached" if first is None else f"{first:g} or later, if it is reached"
                      if last is None else f"from {first:g} to {last:g}")
            found += [[f"error of the curve ({group})", error], [f"exact median ({group})", median]]
            if len(set(own["events"])) > 1:
                found.append([f"exact events ({group})", "from {:,} to {:,}".format(*own["events"])])
        return found

    def notes(self, sites: Sequence[str], has_test: bool) -> list[str]:
        limits = self._fit["grouping"]
        early, error = (max(own[key] for own in self.by_group.values()) for key in ("early error", "error"))
        later = f" while a quarter of its rows are at risk, and by up to {error:.3f} later" * (early < error)
        inference = "The intervals and the log-rank test" if has_test else "The intervals"
        found = [f"{', '.join(sites) or str(limits['sites']) + ' of the sites'} grouped adjacent times to "
                 f"keep privacy.min_cell, so a curve can differ from the exact one by up to {early:.3f}"
                 f"{later}. {inference} do not allow for that error"]
        if absent := sum(limits["absent"]):
            found.append("a site leaves out a group in which it has fewer rows than its privacy.min_cell, so "
                         f"up to {absent:,} rows may be missing: merge groups to include them")
        for group, events in zip(self._fit["groups"], self._fit["events"], strict=True):
            if not any(events) and (most := self.by_group.get(group, {}).get("events", [0, 0])[1]):
                found.append(f"{group!r} has no events in the result, but can have up to {most:,}, because "
                             "sites round a few events to none: do not report its curve or interval")
        margins = (self._most - self._fewest)[1].max(axis=1) / 2
        is_small = np.sum(self._fit["events"], axis=1) < EVENTS_PER_MARGIN * margins
        if small := [repr(group) for group, own in zip(self._fit["groups"], is_small, strict=True) if own]:
            found.append(f"the grouping is coarse for the few events of {', '.join(small)}. {inference} can "
                         "therefore overstate the evidence: compare groups with a Cox regression")
        return found


def _without_repetitions(curve: list[Document]) -> list[Document]:
    """Leaves out the rows between the counts that differ from the row before only in their time."""
    return [row for before, row in zip([{}, *curve], curve, strict=False)
            if row["events"] or row["censored"] or row is curve[-1] or row != before | {"time": row["time"]}]


def _rounded_up(error: float) -> float:
    return math.ceil(1000 * error - 1e-9) / 1000


def _median(times: Array, survival: Array) -> float | None:
    return next(iter(times[survival <= 0.5 + 1e-12].tolist()), None)


def _band(rows: Array, absent: Array, least: Array, greatest: Array, is_rounded: bool) -> tuple[Array, Array]:
    """Returns the lowest and the highest that the exact curves can be, by group and time of the grid.

    The i-th event multiplies a curve by 1 - 1 / (rows - (i - 1) - the rows censored before it). The curve is
    therefore lowest at a time if it has had the most events, each after as many censored rows as possible.

    least, greatest: the limits of the censored rows and of the events up to each time
    """
    (fewest_left, fewest), (most_left, most) = least, greatest
    # At one time, events precede censored rows. Within a step of the grid, either can come first.
    remaining = rows - (most_left if is_rounded else _before(most_left))
    lowest = np.cumprod(_share(fewest - _before(fewest), remaining - _before(fewest)), axis=1)
    lowest *= _share(most - fewest, remaining - fewest)

    at_risk = rows + absent - _before(fewest_left) - _before(most)
    earliest = np.cumprod(_share(most - _before(most), at_risk), axis=1)
    reached = np.array([np.searchsorted(*own) for own in zip(most, fewest, strict=True)])
    level, done, at_risk = (np.take_along_axis(each, reached, axis=1)
                            for each in (_before(earliest, 1), _before(most), at_risk))
    return lowest, level * _share(fewest - done, at_risk)


def _before(values: Array, first: int = 0) -> Array:
    return np.pad(values[:, :-1], ((0, 0), (1, 0)), constant_values=first)


def _share(events: Array, at_risk: Array) -> Array:
    """Of the rows that survive."""
    return np.asarray(1 - events / np.maximum(np.maximum(at_risk, events), 1))
