# SPDX-License-Identifier: Apache-2.0
"""Reads a whole table for an app, by the same rules as a statistics run."""

from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import functools
import os
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.optional import optional
from anabranch._base.vectors import Array
from anabranch._tables.category_column import code_of
from anabranch._tables.cells import exact_number, is_missing
from anabranch._tables.column_spec import MAX_BINS, Categories, category_names
from anabranch._tables.columns import Reader, Scan, open_table
from anabranch._tables.conversions import as_labels
from anabranch._tables.decimal_marks import Sample
from anabranch._tables.scored_table import ScoredTable
from anabranch._tables.tables import Cells, Stored, Table, TableError, normalized
from anabranch.errors import AnabranchError, AnabranchWarning

OTHER = "(other)"


@dataclasses.dataclass
class Reading:
    """table: the file that an app scores, once it has called `read_table` on it"""

    path: str
    table: ScoredTable | None = None


_reading: contextvars.ContextVar[Reading | None] = contextvars.ContextVar("reading", default=None)


@contextlib.contextmanager
def scoring(path: str | os.PathLike[str]) -> Iterator[Reading]:
    """Makes `read_table` record the bad cells of this file, whose predictions the caller must then remove."""
    token = _reading.set(reading := Reading(os.path.realpath(path)))
    try:
        yield reading
    finally:
        _reading.reset(token)


def read_table(path: str | os.PathLike[str], numeric: Iterable[str] = (), categories: Categories = None,
               text: Iterable[str] = (), *, categorical_features: Categories = None,
               sheet: str | None = None) -> Any:
    """Reads columns of a table, whichever file format, decimal mark and encoding a site uses.

    The rules are those of a statistics run, with what the site states in its site.yaml; see docs/tables.md.
    In an app's `predict`, a bad cell of the new rows is no error, but its row gets no prediction.

    Args:
        path: The file, or a folder of Parquet parts.
        numeric: The columns to read as floats. A missing value becomes NaN.
        categories: A dict with the possible values of each categorical column, such as a label. Each value
            becomes its index in that list. Any other value is an error, and so is a missing one.
        text: The columns to read as strings. Sites may spell a code differently, as in `1` and `1.0`, so do
            not compare these strings with categories.
        categorical_features: A dict with the values of each categorical column that may also have missing
            and unlisted ones, such as `{"sex": statistics["categories"]["sex"]}`. Each becomes a pandas
            `Categorical` of these values and `"(other)"`, with NaN for a missing value.
        sheet: The name of the sheet, if the file is a workbook with several and site.yaml states none.

    Returns:
        A pandas DataFrame with these columns, in the order of the arguments.
    """
    if any(isinstance(each, (set, frozenset)) for each in (numeric, text)):
        raise _unordered()
    labels, features = _listed(categories), _listed(categorical_features)
    numeric, text = ([each] if isinstance(each, str) else list(each) for each in (numeric, text))
    names = [*numeric, *labels, *text, *features]
    if not names or len(set(names)) < len(names):
        raise AnabranchError("name at least one column in numeric, categories, text or categorical_features, "
                             "and each only once")
    pandas = optional("pandas", "tables")
    types = {name: _feature_type(pandas, name, values) for name, values in features.items()}
    try:
        scored = _scored(path, names, sheet)
        scan = Scan(scored.table if scored else open_table(path, names, sheet), names, scored)
        columns = _columns(scan, names, [
            *(scan.reader(name, None) for name in numeric),
            *(_label_reader(scan, name, listed) for name, listed in category_names(labels).items()),
            *(functools.partial(_text, name, scan.table.labels_of(*scan.table.places([name])))
              for name in text),
            *(scan.reader(name, listed) for name, listed in category_names(features).items())])
    except TableError as problem:
        if str(path) in problem.private:
            raise
        raise TableError(problem.shared, ": ".join(filter(None, (str(path), problem.private)))) from None
    if scored:
        scored.missing.update({name: np.isnan(columns[name]) for name in numeric})
    for name in text:
        if doubt := _doubt_about_text(scan.table, columns[name]):
            warnings.warn(f"{path}: the column {name!r} {doubt}", AnabranchWarning, stacklevel=2)
    for name, dtype in types.items():
        columns[name] = pandas.Categorical.from_codes(columns[name], dtype=dtype)
    return pandas.DataFrame(columns)


def _scored(path: Any, names: Sequence[str], sheet: str | None) -> ScoredTable | None:
    reading = _reading.get()
    if not reading or not isinstance(path, (str, os.PathLike)) or os.path.realpath(path) != reading.path:
        return None
    reading.table = reading.table or ScoredTable(open_table(path, names, sheet))
    return reading.table


def _unordered() -> AnabranchError:
    return AnabranchError("pass columns and categories as a list, not a set, whose order differs by site")


def _listed(categories: Any) -> dict[str, list[object]]:
    """Also takes a Series, such as a part of `statistics["categories"]`."""
    given = dict(categories.items()) if hasattr(categories, "items") else categories or {}
    if not isinstance(given, Mapping) or any(isinstance(each, str) for each in given.values()):
        category_names(given)  # explains the mistake
    listed = {}
    for name, values in given.items():
        if isinstance(values, (set, frozenset)):
            raise _unordered()
        listed[name] = list(values) if isinstance(values, Iterable) else []
        if not 0 < len(set(map(normalized, listed[name]))) == len(listed[name]):
            raise AnabranchError(f"the column {name!r} needs a list of different categories")
    return listed


def _feature_type(pandas: Any, name: str, values: Sequence[object]) -> Any:
    other = OTHER
    while other in map(str, values):
        other = f"({other})"
    try:
        return pandas.CategoricalDtype([*values, other])
    except (TypeError, ValueError):
        raise AnabranchError(f"the column {name!r} needs different categories, without None or NaN") from None


def _columns(scan: Scan, names: Sequence[str], readers: Sequence[Reader]) -> dict[str, Array]:
    parts: dict[str, list[Array]] = {name: [] for name in names}
    for chunk in scan.read(readers):
        for name, values in zip(names, chunk, strict=True):
            parts[name].append(values)
    if not parts[names[0]]:
        raise TableError("the table has no rows")
    return {name: np.concatenate(parts.pop(name)) for name in names}


def _label_reader(scan: Scan, name: str, categories: Sequence[str]) -> Reader:
    read_indices = scan.reader(name, categories)

    def read(cells: Cells, first_row: int) -> Array:
        indices = read_indices(cells, first_row)
        unlisted = (indices < 0) | (indices == len(categories))
        if unlisted.any() and not scan.rejects(name, unlisted, cells, first_row):
            row = int(np.argmax(unlisted))
            sample = Sample(first_row + row, cells[row])
            raise TableError(
                f"the column {name!r} has a value that is not among its categories: "
                "correct or remove the row, map the value with the column's `values` in site.yaml, or read a "
                "feature in categorical_features",
                f"{sample.describe(scan.table)}; the categories are {', '.join(categories)[:1000]}")
        return np.where(unlisted, 0, indices)

    return read


def _text(name: str, labels: Mapping[str, str], cells: Cells, first_row: int) -> Array:
    cells = as_labels(cells, labels)
    if not isinstance(cells, Stored):
        return np.array(cells, object)
    if cells.values.dtype.kind == "f" and not cells.missing.all():
        raise TableError(f"the column {name!r} is stored as numbers: save it as text, or read it in "
                         "categorical_features")
    return np.where(cells.missing, "", cells.values.astype(str)).astype(object)


def _doubt_about_text(table: Table, cells: Array) -> str | None:
    if table.has_guessed_encoding and not all(map(str.isascii, cells)):
        return "was read as Windows-1252, which is a guess: state the file's encoding in site.yaml"
    distinct = set(cells)
    values = {cell for cell in distinct if not is_missing(cell)} if len(distinct) <= MAX_BINS else set()
    is_coded = all(exact_number(cell.strip()) is not None for cell in values)
    is_repeated = len(distinct) < len(cells) and all(len(cell.strip()) <= 40 for cell in values)
    if (is_coded and any(code_of(cell.strip()) != cell for cell in values)
            or is_repeated and any(normalized(cell) != cell for cell in values)):
        return ("is read as text, but spells its values like 1.0, TRUE or with spaces around them, so they "
                "may not equal the names of categories. To encode it, read it in categorical_features")
    return None
