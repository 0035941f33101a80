# SPDX-License-Identifier: Apache-2.0
"""Draws the forest plot of a regression as SVG, without a plotting library."""

from __future__ import annotations

import html
import itertools
import math
from collections.abc import Iterator

from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._tables.preparation import SITE

ROW, CHARACTER, AXIS, LONGEST_NAME = 22, 7, 320, 60
DIGITS = range(3, 13)
COLOR = "#1f5f8b"


def p_text(pvalue: float | None) -> str:
    return "" if pvalue is None else "<0.001" if pvalue < 0.001 else f"{pvalue:.3f}"


def _label(name: str, row: Document) -> str:
    return name[:LONGEST_NAME] + (f" at {row['condition']}" if row.get("condition") else "")


def _estimate(coefficients: list[float], is_ratio: bool) -> str:
    """It has three digits, or more if the limits would look equal to each other or to a ratio of 1."""
    values = [math.exp(each) if is_ratio else each for each in coefficients]
    texts = [[f"{each:#.{digits}g}".removesuffix(".") for each in values] for digits in DIGITS]
    distinct = (each for each in texts if len({*map(float, each[1:]), float(is_ratio)}) == 3)
    return "{} ({} to {})".format(*next(distinct, texts[0]))


def _lines(document: Document) -> Iterator[tuple[str, Document | None]]:
    """Each has a label and an estimate. A heading has none."""
    effects = document.get("site_effects", ())
    # Beside its product with "@site", a coefficient is the first site's, and would pass for that of all.
    by_site = {row["effect"] for row in effects if not row["effect"].startswith(SITE)}
    yield from ((_label(row["term"], row), row) for row in document["table"]
                if row["term"] not in ("Intercept", *by_site) and not (effects and SITE in row["term"]))
    tests = {row["effect"]: p_text(row["pvalue"]) for row in document.get("heterogeneity", ())}
    for effect, group in itertools.groupby(effects, lambda row: str(row["effect"])):
        if by_site and effect not in by_site:  # the sites' differences would hold only where those are 0
            continue
        p = tests[max((each for each in tests if effect.startswith(each)), key=len)]
        rows, test = list(group), f" (heterogeneity: p {p if p.startswith('<') else '= ' + p})" if p else ""
        yield _label(effect, rows[0]) + test, None
        yield from ((row["site"][:LONGEST_NAME], row) for row in rows)


def ticks(low: float, high: float, is_ratio: bool) -> list[float]:
    """low, high: on the scale of the coefficients"""
    if is_ratio and high - low > 1.5:
        powers = range(math.floor(low / math.log(10)), math.ceil(high / math.log(10)) + 1)
        factors = (1, 1.5, 2, 3, 4, 5, 7) if high - low < 3 else (1, 2, 5) if high - low < 6 else (1,)
        found = [math.log(factor) + power * math.log(10) for power in powers[::1 + len(powers) // 8]
                 for factor in factors]
    else:
        first, last = (math.exp(low), math.exp(high)) if is_ratio else (low, high)
        power = 10.0 ** math.floor(math.log10((last - first) / 6))
        step = next(power * each for each in (1, 2, 5, 10) if (last - first) / (power * each) <= 6)
        found = [index * step for index in range(math.ceil(first / step), math.floor(last / step) + 1)]
        found = list(map(math.log, found)) if is_ratio else found
    return [each for each in found if low <= each <= high]


def svg(document: Document) -> str:
    ratio, limit = document["ratio"], 700 if document["ratio"] else math.inf
    lines = [(printable(name), row and [row[key] for key in ("coef", "[0.025", "0.975]")])
             for name, row in _lines(document)]
    drawn = [own for _, own in lines if own and all(each is not None and abs(each) < limit for each in own)]
    low, high = min([0, *(own[1] for own in drawn)]), max([0, *(own[2] for own in drawn)])
    low, high = low - (margin := (high - low) / 20 or 1), high + margin
    low, high = max(low, -limit), min(high, limit)
    left = 30 + CHARACTER * max([10, *(len(name) for name, _ in lines)])
    numbers = 30 + CHARACTER * max([24, *(len(_estimate(own, bool(ratio))) for own in drawn)])
    width, bottom = left + AXIS + numbers, ROW * (len(lines) + 2)

    def x(value: float) -> str:
        return f"{left + AXIS * (value - low) / (high - low):.1f}"

    def text(at: object, y: float, content: str, more: str = "") -> str:
        return f'<text x="{at}" y="{y + 4}"{more}>{html.escape(content)}</text>'

    bold, middle = ' font-weight="bold"', ' text-anchor="middle"'
    parts = [f'<rect width="{width}" height="{bottom + 50}" fill="white"/>',
             text(10, ROW - 6, printable(document["title"]), bold),
             f'<path d="M{x(0)} {ROW * 1.5}V{bottom}M{left} {bottom}h{AXIS}" stroke="#888"/>']
    for y, (name, own) in zip(itertools.count(2 * ROW, ROW), lines):
        parts.append(text(20 if own else 10, y, name, "" if own else bold))
        if own and own in drawn:
            parts += [f'<path d="M{x(own[1])} {y}H{x(own[2])}" stroke="{COLOR}" stroke-width="2"/>',
                      f'<circle cx="{x(own[0])}" cy="{y}" r="4" fill="{COLOR}"/>',
                      text(left + AXIS + 15, y, _estimate(own, bool(ratio)))]
    for tick in ticks(low, high, bool(ratio)):
        parts += [f'<path d="M{x(tick)} {bottom}v5" stroke="#888"/>',
                  text(x(tick), bottom + 15, f"{math.exp(tick) if ratio else tick:.6g}", middle)]
    parts.append(text(left + AXIS / 2, bottom + 35, f"{ratio or 'coefficient'} with its 95% interval",
                      middle))
    return (f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{bottom + 50}" '
            f'viewBox="0 0 {width} {bottom + 50}" font-family="sans-serif" font-size="12">\n'
            + "\n".join(parts) + "\n</svg>\n")
