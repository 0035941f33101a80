# SPDX-License-Identifier: Apache-2.0
"""The rows that each criterion of `where` excludes, as in the flow chart of a study."""

from __future__ import annotations

from collections.abc import Sequence

from anabranch._base.documents import Document
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.preparation import Preparation

COMPLETE = "no value is missing"


def length(preparation: Preparation) -> int:
    """Of what a site sends."""
    return len(preparation.criteria) + 1 + sum(len(each.values) for each in preparation.criteria)


def report(preparation: Preparation, totals: Sequence[int], used: int, incomplete: int | None, *,
           is_shared: bool = False, is_raised: bool = False, lacks_rows: bool = False,
           complete: str = COMPLETE) -> tuple[list[Document], list[str]]:
    """Returns the rows of the table, and the notes.

    totals: the excluded rows, the sites that have moved any, and the sites that have each listed value
    is_shared: whether the incomplete rows were among the counts that a site could move
    is_raised: whether a site has rounded up its incomplete rows
    lacks_rows: whether a site has left a small group out of `used`
    complete: the criterion that the incomplete rows do not meet
    """
    criteria, notes = preparation.criteria, []
    excluded, (moved, *seen) = totals[:len(criteria)], totals[len(criteria):]
    steps = [*zip(map(str, criteria), excluded, strict=True),
             *([] if incomplete is None else [(complete, incomplete)])]
    left = used + sum(count for _, count in steps)
    rows: list[Document] = [{"criterion": "all rows", "excluded": None, "remaining": left}]
    for text, count in steps:
        rows.append({"criterion": text, "excluded": count, "remaining": (left := left - count)})
    inexact = [False, *[bool(moved)] * len(criteria), is_raised or is_shared and bool(moved)][:len(rows)]
    for index, row in enumerate(rows if any(inexact) or lacks_rows else ()):
        names = ["excluded"] * inexact[index] + ["remaining"] * (lacks_rows or any(inexact[index + 1:]))
        row["approximate"] = " and ".join(names) or None
    if moved:
        low = moved * (DEFAULT_MIN_CELL - 1)  # a site's largest count can take that from each of its others
        high = low * max(1, len(criteria) + is_shared - 1)
        exact = "" if lacks_rows else ". The last number of remaining rows is exact"
        notes.append(f"{moved} of the sites excluded only a few rows by some criterion, and counted them "
                     "under another one or rounded them up. That makes a count of excluded rows at most "
                     f"{low} too low or {high} too high, unless a site's limit is above "
                     f"{DEFAULT_MIN_CELL} rows{exact}")
    listed = [f"{value!r} in {each.column!r}" for each in criteria for value in each.values]
    if rare := [text for text, sites in zip(listed, seen, strict=True) if not sites]:
        notes.append(f"no site has more than a few rows with {', '.join(rare[:8])}"
                     f"{' and other listed values' * (len(rare) > 8)}: check the spelling in where")
    return rows, notes
