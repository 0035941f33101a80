# SPDX-License-Identifier: Apache-2.0
"""`anabranch predict`."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import os
import pathlib
import sys
import warnings
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.tabulation import Lines, write_csv
from anabranch._researcher.app_predictions import array_of
from anabranch._researcher.exported import ExportedRun, load_export
from anabranch._researcher.run import VERSIONS
from anabranch._site.policy.site_config import FILE, SiteConfig
from anabranch._tables.scored_table import Predictions
from anabranch._tables.table_format import TableFormat, Tables, declared, format_of
from anabranch.errors import AnabranchError, AnabranchWarning

ROW, COLUMN, REASON = "row", "prediction", "reason"


def predict(program: str, arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser(
        "anabranch predict", description="Score new rows with an exported run, and print them as CSV. This "
                                         "runs the app's code. See docs/exports.md.")
    parser.add_argument("folder", metavar="FOLDER", help="from 'run export' or 'site export'")
    parser.add_argument("file", metavar="FILE", type=pathlib.Path, help="the new rows")
    parser.add_argument("--output", metavar="FILE", type=pathlib.Path, help="write the CSV to this new file")
    parser.add_argument("--id", metavar="COLUMN", action="append", default=[],
                        help="copy this column of FILE to the output; can be repeated")
    parser.add_argument("--model", choices=VERSIONS, default="final", help="which model (default: final)")
    parser.add_argument("--code", metavar="SHA256", help="refuse any code but this, which you have reviewed")
    parser.add_argument("--dataset", metavar="NAME",
                        help=f"read FILE in the format that {FILE} in this folder states for data.NAME")
    given = parser.parse_args(arguments)
    if given.output and given.output.exists():
        raise AnabranchError(f"{given.output} already exists: choose another output")
    with declared(_formats(given.file,
                           given.dataset)), contextlib.redirect_stdout(sys.stderr):  # the app may print
        exported = load_export(given.folder, version=given.model, code=given.code)
        predictions = exported._predict(given.file)
        lines = _lines(predictions, _classes(exported), given.id)
    if given.output:
        with given.output.open("x", encoding="utf-8", newline="") as stream:
            write_csv(lines, stream)
    else:
        write_csv(lines, sys.stdout)
    predictions.reported()  # last, so that a long output does not hide the warnings


def _lines(predictions: Predictions, classes: Sequence[object], ids: Sequence[str]) -> Lines:
    """Ids and reasons come last, so that the predictions have the same position in every output."""
    columns = _columns(predictions.values, classes)
    rows = range(len(next(iter(columns.values()))))
    for name, cells in zip(ids, _ids(predictions, ids) if ids else (), strict=True):
        if name in (ROW, *columns):
            raise AnabranchError(f"the output already has a column {name!r}: choose another for --id")
        columns[name] = cells
    if predictions.reasons:
        title = REASON
        while title in columns:
            title += "_"
        columns[title] = [predictions.reasons.get(row) for row in rows]
    numbers = [row + 1 if predictions.is_in_order else None for row in rows]
    return [[ROW, *columns], *zip(numbers, *columns.values(), strict=True)]


def _ids(predictions: Predictions, names: Sequence[str]) -> list[list[str]]:
    if not predictions.table:
        raise AnabranchError("--id needs a table with a header, and a prediction for each row"
                             + "".join(f": {note}" for note in predictions.notes))
    columns = predictions.table.texts(names)
    if predictions.table.table.has_guessed_encoding and not all("".join(each).isascii() for each in columns):
        warnings.warn("the ids were read as Windows-1252, which is a guess: check them, or save the file as "
                      "UTF-8", AnabranchWarning, stacklevel=2)
    return columns


def _formats(file: pathlib.Path, dataset: str | None) -> Tables:
    """At a site, a missing code must not pass for a number here either."""
    if dataset is None and not os.path.exists(FILE):
        return {}
    config = SiteConfig.read(FILE)
    if dataset is not None and dataset not in config.data:
        raise AnabranchError(f"{config.file} has no data.{dataset}")
    with declared(config.tables):
        if dataset is not None:
            stated = dataclasses.asdict(format_of(config.data[dataset]))
            return {os.path.abspath(file): {key: stated[key] for key in stated if key != "is_shared"}}
        coded = [name for name, path in config.data.items() if format_of(path).missing
                 or any(each.get(key) for each in format_of(path).columns.values()
                        for key in ("missing", "values", "multiply", "add"))]
        if coded and format_of(file) == TableFormat():
            raise AnabranchError(f"{FILE} states no format for {file}, so a missing code would count as a "
                                 "number, and no unit would be converted. If the file is like "
                                 f"data.{coded[0]}, pass --dataset {coded[0]}. If it needs neither, run the "
                                 "command in another folder")
    return config.tables


def _classes(exported: ExportedRun) -> Sequence[object]:
    analysis = exported.model.analysis if exported.run.task == "analysis" else {}
    return list((analysis.get("categories") or {}).get(analysis.get("outcome"), ()))


def _columns(predicted: Any, classes: Sequence[object]) -> dict[str, list[Any]]:
    """A value for each row in each column. An array with several gives one column for each class."""
    is_named = isinstance(predicted, Mapping) or hasattr(predicted, "columns")
    columns = {}
    for name, values in predicted.items() if is_named else [(COLUMN, predicted)]:
        array = array_of(values)
        if array.ndim not in (1, 2):
            raise AnabranchError("predict must return one value or one row of values for each row, or a dict "
                                 f"or DataFrame of those, but {name} has the shape {array.shape}")
        matrix = array.reshape(len(array), 1) if array.ndim == 1 else array
        labels = classes if len(classes) == matrix.shape[1] else range(matrix.shape[1])
        for label, column in zip(labels, matrix.T.tolist(), strict=True):
            if (title := f"{name}_{label}" if matrix.shape[1] > 1 else str(name)) in columns:
                raise AnabranchError(f"the output already has a column {title!r}: predict must give each of "
                                     "its columns another name")
            columns[title] = [None if isinstance(cell, float) and np.isnan(cell) else cell for cell in column]
    if len(set(map(len, columns.values()))) != 1:
        raise AnabranchError("predict must return at least one column, and all of the same length")
    return columns
