# SPDX-License-Identifier: Apache-2.0
"""Writes the tables and plots of a study, with a folder for each analysis."""

from __future__ import annotations

import pathlib
from collections.abc import Callable, Sequence

from anabranch._base.documents import Document
from anabranch._base.tabulation import lines_of, write_csv
from anabranch._questions.studies import flow_plot, plots
from anabranch._questions.studies.stored import ANALYSIS, FOLDER, STATISTICS
from anabranch._questions.totals.summary import printed_rows


def export_study(document: Document, folder: pathlib.Path,
                 export_analysis: Callable[[Document, pathlib.Path], None]) -> None:
    answered = [each for each in document["analyses"] if "error" not in each["result"]]
    for entry in answered:
        (own := folder / FOLDER / entry["name"]).mkdir(parents=True)
        if entry["task"] == ANALYSIS:
            export_analysis(entry["result"], own)
        else:
            for name, rows in _tables(entry["task"], entry["result"]).items():
                _write(rows, own / f"{name}.csv")
        for name, svg in plots.of(entry["task"], entry["result"]).items():
            (own / f"{name}.svg").write_text(svg, "utf-8")
    _write([{"analysis": each["name"], "error": each["result"].get("error"),
             "warnings": "; ".join(each["result"]["notes"])} for each in document["analyses"]],
           folder / "analyses.csv")
    if flows := {each["name"]: each["result"]["flow"] for each in answered if "flow" in each["result"]}:
        _write([{"analysis": name, **row} for name, flow in flows.items() for row in flow],
               folder / "flow.csv")
        (folder / "flow.svg").write_text(flow_plot.svg(flows), "utf-8")


def _tables(task: str, result: Document) -> dict[str, list[Document]]:
    if task == STATISTICS:
        found = {"result": printed_rows(result, "csv"), "histograms": [
            {"column": each["column"], **row} for each in result["columns"] for row in plots.bins_of(each)]}
    else:
        found = {"result": [dict(result["row"])],
                 **{key: [dict(zip(axes, point, strict=True)) for point in result[key]]
                    for key, (_, *axes) in plots.CURVES.items()}}
    return {name: rows for name, rows in (found | {"flow": result.get("flow", [])}).items() if rows}


def _write(rows: Sequence[Document], file: pathlib.Path) -> None:
    with open(file, "w", encoding="utf-8", newline="") as stream:
        write_csv(lines_of(rows), stream)
