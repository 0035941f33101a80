# SPDX-License-Identifier: Apache-2.0
"""Matches what an app's `predict` returns to the rows of its file."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.cells import exact_number
from anabranch._tables.columns import open_table
from anabranch._tables.csv_table import CsvTable
from anabranch._tables.file_kinds import TABLE_SUFFIXES, suffix_of
from anabranch._tables.frames import scoring
from anabranch._tables.scored_table import Predictions, ScoredTable, summary_of
from anabranch._tables.tables import TableError
from anabranch.errors import AnabranchError


def matched(predict: Callable[[], Any], file: pathlib.Path) -> Predictions:
    with scoring(file) as reading:
        try:
            values = predict()
        except Exception as problem:
            if reading.table and not isinstance(problem, AnabranchError):
                _require_good_cells(reading.table, "the app's predict has failed")
            raise
    try:
        table = reading.table or _table_in(file)
        if table is None:
            return Predictions(values)
        indices = table.indices
    except AnabranchError as problem:
        return Predictions(values, notes=[f"the predictions were not matched to the rows, because {problem}"])
    count = _length(values)
    if not reading.table and count == len(indices) + 1 and _lacks_header(table):
        return Predictions(values)
    if fault := _mismatch(values, count, indices):
        _require_good_cells(table, fault)
        return Predictions(values, is_in_order=False, notes=[
            f"{fault}, so they cannot be matched to the rows. It should give NaN for a row that it skips"])
    # Unlike pandas, read_table and many other readers skip the empty rows.
    places = np.arange(count) if count == len(indices) else indices
    places = np.where(table.rejected_rows(), -1, places)
    if (places < 0).any():
        values = _taken(values, places)
    is_unscored = (places < 0) | _is_blank(values, len(places))
    return Predictions.of(values, table, is_unscored, "the app gave no prediction")


def array_of(values: Any) -> Array:
    if hasattr(values, "detach"):  # NumPy has no bfloat16
        values = (values.detach().double() if values.is_floating_point() else values).cpu()
    return np.asarray(values)


def _table_in(file: pathlib.Path) -> ScoredTable | None:
    """An app may also read images, arrays or text, whose rows only it knows."""
    if file.is_dir():
        with contextlib.suppress(TableError):
            return ScoredTable(open_table(file, []))
    elif suffix_of(file) in TABLE_SUFFIXES:
        return ScoredTable(open_table(file, []))
    return None


def _lacks_header(scored: ScoredTable) -> bool:
    table = scored.table
    return isinstance(table, CsvTable) and any(exact_number(title) is not None for title in table.titles)


def _require_good_cells(table: ScoredTable, context: str) -> None:
    """The app got a substitute for each bad cell, so what it has made of them must not be used."""
    if reasons := table.reasons(table.rejected_rows(), ""):
        raise AnabranchError(f"{context}, and the file has cells that cannot be read: correct them. "
                             f"{summary_of(reasons, len(table.indices))}")


def _columns_of(values: Any) -> list[Any]:
    is_named = isinstance(values, Mapping) or hasattr(values, "iloc") and hasattr(values, "columns")
    return [column for _, column in values.items()] if is_named else [values]


def _length(values: Any) -> int:
    """Returns -1 unless all columns have the same length."""
    try:
        lengths = {len(column) for column in _columns_of(values)}
    except TypeError:
        return -1
    return lengths.pop() if len(lengths) == 1 else -1


def _mismatch(values: Any, count: int, indices: Array) -> str | None:
    if count not in (len(indices), np.count_nonzero(indices >= 0)):
        found = f"{count:,} predictions" if count >= 0 else "no columns of predictions"
        return f"the app's predict has returned {found} for {len(indices):,} rows"
    for index in (column.index for column in _columns_of(values) if hasattr(column, "iloc")):
        if _are_row_numbers(index, len(indices)) and index.is_unique and not index.is_monotonic_increasing:
            return "the app's predict has returned its predictions in another order"
    return None


def _are_row_numbers(index: Any, rows: int) -> bool:
    """As pandas gives them, unlike an index of ids that the app has made."""
    return index.name is None and index.dtype.kind == "i" and bool(index.isin(range(rows)).all())


def _taken(values: Any, places: Array) -> Any:
    """Selects rows, and keeps the container's type. The place -1 gives NaN, or None among other types."""
    if isinstance(values, Mapping):
        return {name: _taken(column, places) for name, column in values.items()}
    if isinstance(values, (list, tuple)):
        values = [array_of(each).tolist() if hasattr(each, "detach") else each for each in values]
        first = values[0] if values else None
        blank = _taken(first, np.full(len(first), -1)) if isinstance(first, (list, tuple, np.ndarray)) else (
            np.nan if isinstance(first, float) else None)
        return [blank if place < 0 else values[place] for place in places.tolist()]
    if hasattr(values, "iloc"):
        return _taken_of_pandas(values, places)
    is_kept = places >= 0
    if hasattr(values, "detach") and values.is_floating_point():
        taken = values.new_full((len(places), *values.shape[1:]), np.nan)
    else:
        values = array_of(values)
        is_float = values.dtype.kind == "f"
        taken = np.full((len(places), *values.shape[1:]), np.nan if is_float else None,
                        values.dtype if is_float else object)
    taken[np.flatnonzero(is_kept)] = values[places[is_kept]]
    return taken


def _taken_of_pandas(values: Any, places: Array) -> Any:
    if hasattr(values, "columns"):
        taken = values.iloc[:, :0].reset_index(drop=True).reindex(places).reset_index(drop=True)
        for place, (name, column) in enumerate(values.items()):
            taken.insert(place, name, _taken(column.to_numpy(), places), allow_duplicates=True)
    else:
        taken = type(values)(_taken(values.to_numpy(), places), name=values.name)
    if not _are_row_numbers(values.index, len(places)):
        taken = taken.set_axis(_taken(values.index.to_numpy(), places)).rename_axis(values.index.name)
    return taken


def _is_blank(values: Any, rows: int) -> Array:
    """Other columns may hold an id, or a class that the app has derived from NaN."""
    try:
        arrays = [array_of(column).reshape(rows, -1) for column in _columns_of(values)]
    except (TypeError, ValueError):  # such as lists of different lengths
        return np.zeros(rows, bool)
    blanks = [np.isnan(each) for each in arrays if each.dtype.kind == "f"] or [
        np.vectorize(_is_absent, [bool])(each) for each in arrays]
    return np.asarray(np.hstack(blanks).all(axis=1))


def _is_absent(cell: object) -> bool:
    return cell is None or isinstance(cell, float) and bool(np.isnan(cell))
