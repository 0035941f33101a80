# SPDX-License-Identifier: Apache-2.0
"""The criteria of `where`. See docs/cohorts.md."""

from __future__ import annotations

import dataclasses
import datetime
import math
import operator
from collections.abc import Mapping
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._tables.derivations import DATE, NUMBER, PRESENCE, Source, any_number, as_values, number_text
from anabranch._tables.keys import Keys, as_float, one_of
from anabranch.errors import AnabranchError

BOUNDS = {"min": (operator.ge, ">="), "above": (operator.gt, ">"), "max": (operator.le, "<="),
          "below": (operator.lt, "<")}


@dataclasses.dataclass(frozen=True)
class Criterion:
    """fields: its keys in the form in which a run stores them. A bound that is a date is text"""

    column: str
    fields: Document

    @staticmethod
    def of(column: str, given: Any) -> Criterion:
        subject = f"where.{column}"
        if not isinstance(given, Mapping) or not given or None in given.values():
            raise AnabranchError(f"{subject} must be a range such as {{min: 18}}, a list such as {{in: [icu, "
                                 "surgery]}, or {missing: false}; see docs/cohorts.md")
        keys = Keys(given, subject, f"{subject}.")
        fields = {**{key: keys.take(key, _bound, None) for key in BOUNDS},
                  **{key: keys.take(key, as_values, None) for key in ("in", "not_in")},
                  "missing": keys.take("missing", _flag, None)}
        keys.require_all_used(subject)
        found = Criterion(column, {key: value for key, value in fields.items() if value is not None})
        stated = found.fields.keys()
        if ({"min", "above"} <= stated or {"max", "below"} <= stated
                or found.values and len(stated - {"missing"}) > 1):
            raise AnabranchError(f"{subject} takes one list, or one lower and one upper bound")
        if len({type(fields[key]) for key in stated & BOUNDS.keys()}) > 1:
            raise AnabranchError(f"{subject} has a date and a number as its bounds: use one kind")
        low, *high = found._bounds().values() or [0]
        if high and not (low < high[0] or low == high[0] and {"min", "max"} <= stated):
            raise AnabranchError(f"{subject} is an empty range: its lower bound must be below its upper one")
        return found

    @property
    def values(self) -> list[str]:
        return list(self.fields.get("in") or self.fields.get("not_in") or ())

    @property
    def source(self) -> Source:
        bounds = [self.fields[key] for key in BOUNDS if key in self.fields]
        return Source(self.column, tuple(self.values) or (
            PRESENCE if not bounds else DATE if isinstance(bounds[0], str) else NUMBER))

    def _bounds(self) -> dict[str, float]:
        return {key: datetime.date.fromisoformat(value).toordinal() if isinstance(value, str) else value
                for key in BOUNDS if (value := self.fields.get(key)) is not None}

    def holds(self, values: Array) -> Array:
        """values: of its source"""
        takes_missing = self.fields.get("missing", False)
        holds = np.full(len(values), len(self.fields) > 1 or not takes_missing)
        if self.values:
            holds &= (values < len(self.values)) == ("in" in self.fields)
        for key, bound in self._bounds().items():
            holds &= BOUNDS[key][0](values, bound)
        return np.where(np.isnan(values), takes_missing, holds)

    def __str__(self) -> str:
        ranges = [f"{BOUNDS[key][1]} {number_text(self.fields[key])}" for key in self._bounds()]
        listed = f"{'is' if 'in' in self.fields else 'is not'} {' or '.join(self.values)}"
        text, missing = listed if self.values else " and ".join(ranges), self.fields.get("missing")
        if not text:
            return f"{self.column} is {'missing' if missing else 'known'}"
        return f"{self.column} {text}{', or is missing' if missing else ''}"


def _bound(value: Any) -> float | str:
    if not math.isnan(as_float(value)):
        return any_number(value)
    try:
        return str(datetime.date.fromisoformat(str(value).strip().removesuffix(" 00:00:00")))
    except ValueError:
        raise ValueError("a number, or a date such as 2024-12-31") from None


def _flag(value: Any) -> bool:
    return one_of(("true", "false", "yes", "no"))(value) in ("true", "yes")
