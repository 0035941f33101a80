# SPDX-License-Identifier: Apache-2.0
"""Draws the plots of a study's statistics and evaluations as SVG."""

from __future__ import annotations

import collections
import itertools
import re
from collections.abc import Sequence

from anabranch._base.documents import Document
from anabranch._questions.analyses.forest_plot import COLOR, LONGEST_NAME
from anabranch._questions.analyses.plots import WIDTH, Figure
from anabranch._questions.studies.stored import ANALYSIS, STATISTICS
from anabranch._questions.totals.summary import category_counts

CURVES = {"roc": ("Pooled ROC curve", "false positive rate", "true positive rate"),
          "calibration": ("Pooled calibration", "mean predicted probability", "observed frequency")}


def of(task: str, result: Document) -> dict[str, str]:
    """By the stem of the file's name. An analysis draws most of its plots itself."""
    if task == ANALYSIS:
        return {"losses": _losses(losses)} if (losses := result["fit"].get("losses")) else {}
    if task != STATISTICS:
        auc = {"roc": f", AUC {result['auc']:.3f}"} if result["auc"] is not None else {}
        return {key: _curve(result[key], title + auc.get(key, ""), *axes)
                for key, (title, *axes) in CURVES.items() if result[key]}
    stems = _stems([each["column"] for each in result["columns"]])
    drawn = {stem: _categories(each) if "categories" in each else _histogram(each)
             for stem, each in zip(stems, result["columns"], strict=True)}
    return {name: svg for name, svg in drawn.items() if svg}


def _stems(columns: Sequence[str]) -> list[str]:
    """They are valid on every file system, and differ even on one that ignores the case."""
    stems = ["column-" + re.sub(r"\W+", "_", name)[:LONGEST_NAME] for name in columns]
    uses = collections.Counter(map(str.casefold, stems))
    return [stem + f"-{number}" * (uses[stem.casefold()] > 1) for number, stem in enumerate(stems, 1)]


def _losses(losses: Sequence[float]) -> str:
    figure = Figure("Pooled loss on the held-out rows", ("round of boosting", len(losses)),
                    ("loss", max(losses)))
    figure.line(enumerate(losses, 1), COLOR)
    return figure.svg()


def _curve(points: Sequence[Sequence[float]], title: str, across: str, up: str) -> str:
    figure = Figure(title, (across, 1), (up, 1), height=WIDTH)
    figure.line([(0, 0), (1, 1)], "#bbb", 1)
    figure.line([(x, y) for x, y in points], COLOR)
    if len(points) == 1:
        figure.dot((points[0][0], points[0][1]), COLOR)
    return figure.svg()


def bins_of(column: Document) -> list[Document]:
    """An open end is None."""
    if "edges" not in column:
        return []
    counts, edges = [column["below"], *column["counts"], column["above"]], [None, *column["edges"], None]
    return [{"from": low, "to": high, "rows": rows}
            for rows, (low, high) in zip(counts, itertools.pairwise(edges), strict=True) if rows]


def _histogram(column: Document) -> str:
    """Merged bins differ in width, so it shows their density."""
    if not (bins := [each | {"density": each["rows"] / (each["to"] - each["from"])}
                     for each in bins_of(column) if None not in each.values()]):
        return ""
    outside = f" ({column['below']:,} below and {column['above']:,} above the bins)"
    figure = Figure(column["column"] + outside * bool(column["below"] or column["above"]),
                    (column["column"], bins[-1]["to"]),
                    ("rows per unit", max(each["density"] for each in bins)), start=bins[0]["from"])
    for each in bins:
        outline = [(each["from"], 0), (each["from"], each["density"]), (each["to"], each["density"]),
                   (each["to"], 0)]
        figure.area(outline, COLOR)
        figure.line(outline, COLOR, 1)
    return figure.svg()


def _categories(column: Document) -> str:
    if not (counts := category_counts(column)):
        return ""
    figure = Figure(column["column"], ("rows", max(count for _, count in counts)),
                    labels=[name[:LONGEST_NAME] for name, _ in counts])
    for index, (_, count) in enumerate(counts):
        figure.line([(0, len(counts) - index), (count, len(counts) - index)], COLOR, 14)
    return figure.svg()
