# SPDX-License-Identifier: Apache-2.0
"""The result of a statistics run, as users and apps get it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.optional import optional
from anabranch._questions.totals import units
from anabranch._tables.preparation import Preparation
from anabranch.errors import AnabranchError

PERCENTILES = 5, 25, 50, 75, 95
NUMBERS = "mean", "variance", "std", *(f"{percent}%" for percent in PERCENTILES)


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
    if found := [each["column"] for each in result["columns"] if each["count"] and each.get("mean", 0) is None
                 or each["count"] is None and "mean" in each]:
        raise AnabranchError(f"the app cannot use these statistics, because the numbers of "
                             f"{units.quoted(found)} are suppressed: leave such columns out, or count them "
                             "as categories")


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
