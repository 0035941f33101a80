# SPDX-License-Identifier: Apache-2.0
"""The result of a statistics run, as users and apps get it."""

from __future__ import annotations

import warnings
from collections.abc import Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.optional import optional
from anabranch._questions.totals import units
from anabranch._tables.preparation import Preparation
from anabranch.errors import AnabranchError, AnabranchWarning

PERCENTILES = 5, 25, 50, 75, 95
QUANTILES = [f"{percent}%" for percent in PERCENTILES]
NUMBERS = "mean", "variance", "std", *QUANTILES
SUPPRESSED = "suppressed"
SITE_LISTS = "withheld", "partly_withheld", "grouped"


def without_other_units(preparation: Preparation, found: Sequence[str], columns: list[Document]) -> list[str]:
    """Removes the numbers of the columns that rest on another unit at some site. Returns the notes."""
    for column in columns:
        if causes := [name for name in preparation.sources([column["column"]]) if name in found]:
            for key in "categories", "other", "merged", "edges", "counts", "below", "above":
                column.pop(key, None)
            column.update(dict.fromkeys(column.keys() & NUMBERS), other_unit=causes)
    absent = [each["column"] for each in columns if "other_unit" in each]
    return [f"there are no statistics of {units.quoted(absent)}: {units.explanation(found)}"] if found else []


def require_all_numbers(result: Document) -> None:
    """An app would scale its inputs with NaN, and often replace that with 0."""
    if found := [name for each in result["columns"] for name in each.get("other_unit", ())]:
        raise AnabranchError("the app cannot use these statistics, because they lack some columns: "
                             + units.explanation(list(dict.fromkeys(found))))
    if found := [each["column"] for each in result["columns"] if "mean" in suppressed(each)]:
        raise AnabranchError(f"the app cannot use these statistics, because the numbers of "
                             f"{units.quoted(found)} are suppressed: leave such columns out, or count them "
                             "as categories")


def suppressed(column: Document) -> list[str]:
    """The keys of the numbers that the disclosure rule has kept back, as opposed to undefined ones."""
    keys = [key for key in ("count", "missing", *NUMBERS) if column.get(key, 0) is None]
    # Earlier layouts, which have "max_error", lack numbers only for other reasons.
    if column.get("count") == 0 or "other_unit" in column or "max_error" in column:
        return []
    return [key for key in keys if not (column.get("count") == 1 and key in ("variance", "std"))]


def printed_rows(result: Document, style: str) -> list[Document]:
    """style: "table" or "csv" """
    hidden = {"edges", "counts", "below", "above", "merged",
              *(("variance", "other") if style == "table" else ())}
    # A table with the columns of the sites' limits would be too wide, and its warnings have the same facts.
    if style == "table" or not any(each.get(key) for each in result["columns"] for key in SITE_LISTS):
        hidden |= {*SITE_LISTS, "max_error"}
    # A CSV file keeps its columns numeric, and names the suppressed numbers in a further one.
    rows = [{key: SUPPRESSED if style == "table" and key in suppressed(column) else value
             for key, value in column.items() if key not in hidden} for column in result["columns"]]
    for row, column in zip(rows, result["columns"], strict=True):
        if "categories" in row:
            row["categories"] = _counts_text(column)
        if style != "table" and suppressed(column):
            row[SUPPRESSED] = " ".join(suppressed(column))
        row.update({key: " ".join(row[key]) for key in (*SITE_LISTS, "other_unit") if key in row})
    return rows


def category_counts(column: Document) -> list[tuple[str, int]]:
    counts = [(name, count) for name, count in column["categories"].items() if count is not None]
    if merged := column.get("merged"):
        counts.append((" or ".join([*merged["categories"], *["(other)"] * merged["other"]]), merged["count"]))
    return counts


def _counts_text(column: Document) -> str:
    return ", ".join(f"{name}: {count}" for name, count in category_counts(column)) or SUPPRESSED


def frame_for_app(result: Document) -> Any:
    """It lacks a quantile that some column lacks, so that an app that reads one fails and gets no NaN."""
    columns = result["columns"]
    absent = [key
              for key in QUANTILES if any(each.get("count") and each.get(key, 0) is None for each in columns)]
    if absent:
        warnings.warn(f"the app's statistics lack {', '.join(absent)}, because some column has too few "
                      "values: leave that column out if the app needs them", AnabranchWarning, stacklevel=2)
    if names := [each["column"] for each in columns
                 if each.get("count") == 0 or None in each.get("categories", {}).values()]:
        warnings.warn(f"the app's statistics of {units.quoted(names)} are incomplete: a merged category has "
                      "the count None, and an empty column the mean NaN", AnabranchWarning, stacklevel=2)
    return as_frame(result).drop(columns=absent)


def layout_difference(first: Document, second: Document) -> str | None:
    """Says what would make an app encode its inputs differently with the second result."""
    one, other = ({each["column"]: list(each.get("categories", ())) for each in result["columns"]}
                  for result in (first, second))
    if list(one) != list(other):
        return "other columns"
    return next((f"other categories of {name}" for name in one if one[name] != other[name]), None)


def as_frame(result: Document) -> Any:
    """A pandas DataFrame with a row for each column."""
    frame = optional("pandas", "tables").DataFrame(result["columns"]).set_index("column")
    frame = frame.astype({name: float for name in NUMBERS if name in frame})
    frame.attrs.update(rows=result["rows"], sites=result["sites"],
                       **{key: result[key] for key in ["flow"] if key in result})
    return frame
