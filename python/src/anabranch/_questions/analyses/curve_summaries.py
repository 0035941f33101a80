# SPDX-License-Identifier: Apache-2.0
"""What a report derives from survival curves: incidences by cause, restricted means and numbers at risk."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses.curve_statistics import is_close, with_at_risk, with_interval
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.distributions import critical_value, two_sided
from anabranch._questions.analyses.forest_plot import ticks
from anabranch._questions.analyses.hazards import Hazards, widths_of

LIMITS = "incidence", "low", "high"


def hazards_of(fit: Document, group: int) -> Hazards:
    """It has one more time than the grid, for the rows that outlast it."""
    if own := fit.get("weighted", [None] * (group + 1))[group]:
        return Hazards(np.array(own["at_risk"]), np.array(own["events"]))
    return Hazards.of(*(np.append(fit[key][group], 0) for key in ("censored", "events")))


def causes_of(analysis: Analysis, fit: Document) -> list[str]:
    return [" or ".join(analysis.causes[each] for each in part) for part in fit["causes"]["parts"]]


def last_of(fit: Document, group: int) -> int:
    """The end of the times at which the group's curve can have a value."""
    last = max((end for _, end in fit["counts"][group]["shown"]), default=0)
    return int(min(last, (fit["weighted"][group] or {"last": 0})["last"]) if "weighted" in fit else last)


def with_incidences(analysis: Analysis, fit: Document, group: int, curve: Sequence[Document], margins: Array
                    ) -> list[Document]:
    """Adds three columns for each cause. margins: of the group's survival curve"""
    hazards, places = hazards_of(fit, group), np.searchsorted(analysis["times"],
                                                              [row["time"] for row in curve])
    found, margins = [dict(row) for row in curve], np.pad(margins, (0, len(hazards.hazards) - len(margins)))
    for index, name in enumerate(causes_of(analysis, fit)):
        own = fit["causes"]["groups"][group]
        values = own and _incidence(hazards, own[index], fit.get("weighted", [{}] * (group + 1))[group],
                                    margins)
        for row, place in zip(found, places.tolist(), strict=True):
            cells = values and row["survival"] is not None and values[place] or [None] * 3
            row |= {f"{key} of {name}": cell for key, cell in zip(LIMITS, cells, strict=True)}
    return found


def _incidence(hazards: Hazards, cause: Document, weighted: Document, margins: Array) -> list[list[float]]:
    """By time, the estimate and its interval, or nothing where it could be too far from the exact one."""
    share = np.array(cause["shares"])
    incidence = hazards.incidence(share)
    variance = (np.interp(incidence, np.append(0, incidence[weighted["times"]]), [0, *cause["variances"]])
                if weighted else hazards.incidence_variance(share))
    with np.errstate(all="ignore"):
        curve = np.array(with_interval(incidence, variance / incidence**2, hazards.hazards * share
                                       * hazards.before / np.where(hazards.steps, hazards.steps, 1)))
    margin = np.hypot(margins * share, hazards.steps * cause["doubts"])
    distances = np.hypot(curve[1:] - incidence, margin)
    limits = incidence + [[-1], [1]] * distances
    curve[1:] = np.clip(limits, 0, 1)
    return [own if holds else [] for own, holds in zip(curve.T.tolist(), is_close(margin, np.sqrt(variance)),
                                                       strict=True)]


def last_incidences(analysis: Analysis, fit: Document, table: Sequence[Document]) -> Iterator[Document]:
    for group, causes, counts in zip(fit["groups"], fit["causes"]["groups"], fit["counts"], strict=True):
        for index, name in enumerate(causes_of(analysis, fit)):
            last = next((row for row in reversed(table) if row["group"] == group
                         and row[f"incidence of {name}"] is not None), {})
            # The last events can be counted together with a few censored rows.
            yield {"group": group, "cause": name,
                   "events": causes[index]["events"] if causes and counts["censored"] else None,
                   "time": last.get("time"), **{key: last.get(f"{key} of {name}") for key in LIMITS}}


def restricted_means(analysis: Analysis, fit: Document, margins: Sequence[Array | None]) -> list[Document]:
    """margins: of each group's curve, or None if that has no value at the horizon"""
    horizon, names = analysis["restricted_mean"], fit["groups"]
    widths = widths_of(np.array(analysis["times"]), horizon, fit["rounded"])
    hazards = [hazards_of(fit, group) for group in range(len(names))]
    means = np.array([each.restricted_mean(widths, horizon) for each in hazards])
    covariance = np.array(fit.get("mean_covariance") or np.diag([each.restricted_mean_variance(widths)
                                                                 for each in hazards]))
    # The errors of the interpolation have both signs, so they cancel in part.
    errors = [0.0 if own is None else float(own @ widths[:len(own)]) / 2 for own in margins]
    covariance += np.diag([each**2 for each in errors])

    def row(label: str, contrast: Array) -> Document:
        found = dict.fromkeys(("restricted mean", "std err", "low", "high", "pvalue"))
        if all(own is not None for own, is_used in zip(margins, contrast, strict=True) if is_used):
            value, error = float(contrast @ means), math.sqrt(max(contrast @ covariance @ contrast, 0))
            half, is_tested = critical_value(0.05) * error, error and not contrast.sum()
            found = dict(zip(found, (value, error, value - half, value + half,
                                     two_sided(value / error) if is_tested else None), strict=True))
        return {"group": label, "until": horizon, **found}

    units = np.eye(len(names))
    return [*map(row, names, units, strict=True),
            *(row(f"{name} minus {names[0]}", unit - units[0])
              for name, unit in zip(names[1:], units[1:], strict=True))]


def at_risk(grid: Sequence[float], fit: Document, times: Sequence[float] | None = None) -> list[Document]:
    """The rows that are followed at least until each time. Within an interval of counts, that is a range."""
    def gone(own: Document, status: str, slot: int) -> tuple[int, int]:
        """The fewest and the most rows of one status that can have left before this slot."""
        counts, (first, last) = own[status], own.get(f"{status}_within", (0, math.inf))
        starts = [first, *(end for end, _ in counts)]
        if fit["is_exact"]:
            starts = [end - 1 for end, _ in counts]
        return (sum(count for end, count in counts if min(end, last) <= slot),
                sum(count for start, (_, count) in zip(starts, counts, strict=False) if start < slot))

    found = []
    for name, own, estimated in zip(fit["groups"], fit["counts"],
                                    with_at_risk(fit["censored"], fit["events"])[0], strict=True):
        rest = own["rows"] - sum(count for _, count in own["events"] + own["censored"])
        for time in ticks(0, grid[-1] or 1, False) if times is None else times:
            slot = int(np.searchsorted(grid, time))
            # A row that is counted at this slot can have left just before a time of a coarse grid.
            later = min(slot + (fit["rounded"] and time > 0), len(grid) + 1)
            fewest = sum(gone(own, status, slot)[0] for status in ("events", "censored"))
            most = sum(gone(own, status, later)[1] for status in ("events", "censored")) + rest * (later > 0)
            most = own["rows"] if time > grid[-1] else most
            low, high = own["rows"] - most, own["rows"] - fewest
            guess = min(max(round(estimated[slot]), low), high) if own["shown"] and slot < len(grid) else None
            found.append({"group": name, "time": time, "estimate": guess, "fewest": low, "most": high})
    return found
