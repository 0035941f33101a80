# SPDX-License-Identifier: Apache-2.0
"""Draws a result's curves, balance and overlap as SVG, without a plotting library."""

from __future__ import annotations

import html
import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._questions.analyses import curve_summaries, forest_plot
from anabranch._questions.analyses.curve_summaries import LIMITS
from anabranch._questions.analyses.definition import KAPLAN_MEIER
from anabranch._questions.analyses.forest_plot import CHARACTER, LONGEST_NAME, ROW
from anabranch._questions.analyses.weighting_report import BALANCED, SMDS

WIDTH, HEIGHT, TOP = 480, 300, 40
COLORS = forest_plot.COLOR, "#c8551b", "#2e7d4f", "#8b4a9c", "#a08400", "#555555"
Point = tuple[float, float]


def of(document: Document) -> dict[str, str]:
    """By the stem of the file's name. The first is the result's main plot."""
    kind = document["analysis"]["kind"]
    wanted: dict[str, tuple[object, Callable[[Document], str]]] = {
        "forest": ("covariance" in document["fit"], forest_plot.svg),
        "curves": (kind == KAPLAN_MEIER, _curves),
        "balance": (document.get("balance"), _balance), "overlap": (document.get("overlap"), _overlap)}
    return {name: draw(document) for name, (applies, draw) in wanted.items() if applies}


class Figure:
    """labels: of the rows, in place of a vertical axis. start: of the horizontal one. height: of the axes"""

    def __init__(self, title: str, across: tuple[str, float], up: tuple[str, float] = ("", 1),
                 labels: Sequence[str] = (), start: float = 0, height: int = HEIGHT) -> None:
        self._start = start
        self._left = 70 + CHARACTER * max(map(len, labels), default=0)
        self._bottom = TOP + (ROW * (len(labels) + 1) if labels else height)
        self._most = across[1] or 1, len(labels) + 1 if labels else up[1] or 1
        self._parts, self._legend, self._colors = list[str](), 0, itertools.cycle(COLORS)
        self._width = max(self._left + WIDTH + 30, 20 + 8 * len(title))
        self._text(10, 16, title, 'font-weight="bold"')
        self.line([(start, self._most[1]), (start, 0), (self._most[0], 0)], "#888", 1)
        for tick in forest_plot.ticks(start, self._most[0], False):
            self._text(self.at((tick, 0))[0], self._bottom + 14, f"{tick:.6g}", 'text-anchor="middle"')
        self._text(self._left + WIDTH / 2, self._bottom + 34, across[0], 'text-anchor="middle"')
        numbers = [(each, f"{each:.6g}") for each in forest_plot.ticks(0, self._most[1], False)]
        for tick, label in [(len(labels) - index, each) for index, each in enumerate(labels)] or numbers:
            self._text(self._left - 6, self.at((0, tick))[1], label, 'text-anchor="end"')
        self._text(-TOP - height / 2, 14, up[0], 'text-anchor="middle" transform="rotate(-90)"')

    def at(self, point: Point) -> Point:
        return (round(self._left + WIDTH * (point[0] - self._start) / (self._most[0] - self._start), 1),
                round(self._bottom - (self._bottom - TOP) * point[1] / self._most[1], 1))

    def _text(self, x: float, y: float, content: str, more: str = "") -> None:
        self._parts.append(f'<text x="{x}" y="{y + 4}" {more}>{html.escape(printable(content))}</text>')

    def _path(self, points: Iterable[Point], style: str) -> None:
        corners = "L".join("{} {}".format(*self.at(each)) for each in points)
        self._parts.append(f'<path d="M{corners}" {style}/>')

    def line(self, points: Iterable[Point], color: str, width: int = 2) -> None:
        self._path(points, f'fill="none" stroke="{color}" stroke-width="{width}"')

    def area(self, points: Iterable[Point], color: str) -> None:
        self._path(points, f'fill="{color}" opacity="0.25"')

    def dot(self, point: Point, color: str) -> None:
        self._parts.append('<circle cx="{}" cy="{}" r="4" fill="{}"/>'.format(*self.at(point), color))

    def series(self, name: str) -> str:
        """Adds a line to the legend, and returns its color."""
        color, self._legend = next(self._colors), self._legend + 1
        self._text(self._left, self._bottom + 36 + ROW * self._legend, f"\N{BLACK CIRCLE} {name}",
                   f'fill="{color}"')
        return color

    def numbers(self, label: str, cells: Iterable[tuple[float, str]]) -> None:
        """Adds a line to the legend, with a text below some places of the horizontal axis."""
        self._legend += 1
        y = self._bottom + 36 + ROW * self._legend
        self._text(4, y, label)
        for place, content in cells:
            self._text(self.at((place, 0))[0], y, content, 'text-anchor="middle"')

    def svg(self) -> str:
        width, height = self._width, self._bottom + 56 + ROW * self._legend
        return (f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
                f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12">\n'
                f'<rect width="{width}" height="{height}" fill="white"/>\n' + "\n".join(self._parts)
                + "\n</svg>\n")


def _curves(document: Document) -> str:
    analysis, table = document["analysis"], document["table"]
    causes = list(dict.fromkeys(row["cause"] for row in document.get("incidence", ())))
    last = max((row["time"] for row in table), default=0) or 1
    figure = Figure(document["title"], (analysis["time"], last),
                    ("cumulative incidence" if causes else "probability of survival", 1))
    at_risk = curve_summaries.at_risk(analysis["times"], document["fit"], forest_plot.ticks(0, last, False)
                                      ) if "counts" in document["fit"] else []
    for group, grouped in itertools.groupby(table, lambda row: row["group"]):
        name, rows = f"{analysis['group']} = {group}" if analysis["group"] else group, list(grouped)
        for cause in causes:
            _steps(figure, [(0, 0, 0, 0), *((row["time"], *(row[f"{key} of {cause}"] for key in LIMITS))
                                            for row in rows)], figure.series(f"{cause}, {name}"))
        if not causes:
            _steps(figure, [(0, 1, 1, 1), *((row["time"], row["survival"], row["low"], row["high"])
                                            for row in rows)], figure.series(name))
        figure.numbers("at risk" * bool(at_risk), (
            (row["time"], "\N{ALMOST EQUAL TO}" * (row["fewest"] < row["most"]) + str(row["estimate"]))
            for row in at_risk if row["group"] == group and row["estimate"] is not None))
    if any(one["group"] == later["group"] and one["survival"] is None and later["survival"] is not None
           for one, later in itertools.pairwise(table)):
        figure.numbers("A curve has a gap where its counts are too coarse to place it.", ())
    return figure.svg()


def _steps(figure: Figure, rows: Sequence[tuple[Any, ...]], color: str) -> None:
    """rows: a time, a value and its limits. These hold until the next row, also if that one has no value"""
    steps = zip(rows, [*rows[1:], rows[-1]], strict=True)
    for has_value, stretch in itertools.groupby(steps, lambda pair: pair[0][1] is not None):
        corners = [(each[0], row) for row, later in stretch for each in (row, later)]
        if has_value:
            figure.area([*((time, row[2]) for time, row in corners),
                         *((time, row[3]) for time, row in reversed(corners))], color)
            figure.line(((time, row[1]) for time, row in corners), color)


def _balance(document: Document) -> str:
    rows = sorted((row for row in document["balance"] if None not in (row[key] for key in SMDS)),
                  key=lambda row: -abs(row["SMD"]))
    most = 1.05 * max([BALANCED, *(abs(row[key]) for row in rows for key in SMDS)])
    figure = Figure("Balance before and after weighting", ("absolute standardized mean difference", most),
                    labels=[row["variable"][:LONGEST_NAME] for row in rows])
    figure.line([(BALANCED, 0), (BALANCED, len(rows) + 1)], "#bbb", 1)
    for key, name in zip(SMDS, ("without weights", "with weights"), strict=True):
        color = figure.series(name)
        for index, row in enumerate(rows):
            figure.dot((abs(row[key]), len(rows) - index), color)
    return figure.svg()


def _overlap(document: Document) -> str:
    sizes = {row["group"]: row["rows"] for row in document["effective_sizes"]}
    bins = [row | {"density": row["rows"] / sizes[row["group"]] / (row["to"] - row["from"])}
            for row in document["overlap"]]
    figure = Figure("Overlap of the propensity scores", ("propensity score", 1),
                    ("density", 1.05 * max(row["density"] for row in bins)))
    for group, own in itertools.groupby(bins, lambda row: row["group"]):
        outline = [(0, 0), *((row[end], row["density"]) for row in own for end in ("from", "to")), (1, 0)]
        figure.area(outline, color := figure.series(group))
        figure.line(outline, color)
    return figure.svg()
