# SPDX-License-Identifier: Apache-2.0
"""Applies a criterion of an analysis on top of the cohort's criterion for the same column."""

from __future__ import annotations

from typing import Any

from anabranch._base.documents import Document
from anabranch._tables.criteria import BOUNDS, Criterion
from anabranch.errors import AnabranchError


def both(column: str, first: Any, second: Any) -> Document:
    """Returns the one criterion that selects the rows that meet both."""
    given = [Criterion.of(column, each) for each in (first, second)]
    fields = [each.fields for each in given]
    takes_missing = all(each.get("missing") for each in fields)
    empty = AnabranchError(f"where.{column} leaves none of the cohort's rows, in which {given[0]}: change it")
    if {"missing": True} in fields:
        if not takes_missing:
            raise empty
        return {"missing": True}
    bounds = [(key, each[key]) for each in fields for key in BOUNDS if key in each]
    if len({type(value) for _, value in bounds}) + any(each.values for each in given) > 1:
        raise AnabranchError(f"where.{column} must be of the same kind as the cohort's criterion, which is "
                             f"{given[0]}: use two lists, or two ranges")
    lower, upper = ([each for each in bounds if each[0] in keys] for keys in (("min", "above"),
                                                                              ("max", "below")))
    found = dict([*sorted(lower, key=lambda each: (each[1], each[0] == "above"))[-1:],
                  *sorted(upper, key=lambda each: (each[1], each[0] == "max"))[:1]])
    excluded = list(dict.fromkeys(value for each in fields for value in each.get("not_in", ())))
    if lists := [each["in"] for each in fields if "in" in each]:
        found["in"] = [value for value in lists[-1] if value in lists[0] and value not in excluded]
        if not found["in"]:
            raise empty
    elif excluded:
        found["not_in"] = excluded
    return found | {"missing": takes_missing} if takes_missing or not found else found
