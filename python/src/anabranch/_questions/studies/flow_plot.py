# SPDX-License-Identifier: Apache-2.0
"""Draws the flow chart of a study as SVG."""

from __future__ import annotations

import html
import textwrap
from collections.abc import Iterator, Mapping, Sequence

from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._questions.analyses.forest_plot import CHARACTER, COLOR

LINE, GAP, WRAP = 16, 14, 44  # two heights, and the characters in a line of a box
BOX = CHARACTER * WRAP + 20


def svg(flows: Mapping[str, Sequence[Document]]) -> str:
    """flows: by analysis. Those with the same flow share a chart, without the steps that exclude no row"""
    flows = {name: [first, *([each for each in steps if each["excluded"] != 0] or steps[-1:])]
             for name, (first, *steps) in flows.items()}
    alike: dict[str, list[str]] = {}
    for name, flow in flows.items():
        alike.setdefault(repr(flow), []).append(name)
    parts, top = list[str](), 10

    def box(left: int, y: int, text: str) -> int:
        """Returns its bottom."""
        lines = textwrap.wrap(printable(text), WRAP)
        parts.append(f'<rect x="{left}" y="{y}" width="{BOX}" height="{LINE * len(lines) + 10}" fill="white" '
                     f'stroke="{COLOR}"/>')
        parts.extend(f'<text x="{left + 10}" y="{y + LINE * number}">{html.escape(line)}</text>'
                     for number, line in enumerate(lines, 1))
        return y + LINE * len(lines) + 10

    for names in alike.values():
        (_, first), *steps = _steps(flows[names[0]], names)
        top, middle = box(10, top, first), 10 + BOX // 4
        for excluded, remaining in steps:
            bottom = box(middle + 40, top + GAP, excluded)
            parts.append(f'<path d="M{middle} {top}V{bottom + GAP}m-4 -7l4 7l4 -7M{middle} '
                         f'{(top + GAP + bottom) // 2}h40m-7 -4l7 4l-7 4" fill="none" stroke="{COLOR}"/>')
            top = box(10, bottom + GAP, remaining)
        top += 3 * GAP
    width = BOX + BOX // 4 + 60
    return (f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{top}" '
            f'viewBox="0 0 {width} {top}" font-family="sans-serif" font-size="12">\n'
            f'<rect width="{width}" height="{top}" fill="white"/>\n' + "\n".join(parts) + "\n</svg>\n")


def _steps(flow: Sequence[Document], names: Sequence[str]) -> Iterator[tuple[str, str]]:
    """The text about the rows that each step excludes, and about those that it leaves."""
    def rows(count: int | None) -> str:
        return "a suppressed number of rows" if count is None else f"{count:,} rows"

    for step in flow:
        what = "In the tables" if step is flow[0] else (
            f"Used in {', '.join(names)}" if step is flow[-1] else "Remaining")
        yield (f"Excluded: {rows(step['excluded'])} that do not meet: {step['criterion']}",
               f"{what}: {rows(step['remaining'])}")
