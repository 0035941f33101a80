# SPDX-License-Identifier: Apache-2.0
"""The functions of `derive`. See docs/cohorts.md."""

from __future__ import annotations

import dataclasses
import functools
import itertools
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._tables.category_column import code_of
from anabranch._tables.column_spec import MAX_MAGNITUDE
from anabranch._tables.decimals import HALF_ULP, INPUT_ERROR, Computed
from anabranch._tables.keys import Keys, as_float, as_name, as_names, number_in
from anabranch._tables.tables import normalized
from anabranch.errors import AnabranchError

LOG, SCALE, SUM, DIFFERENCE, RATIO, CUT, RECODE, DAYS, SPLINE, KNOWN, EARLIEST = FUNCTIONS = (
    "log", "scale", "sum", "difference", "ratio", "cut", "recode", "days", "spline", "known", "earliest")
NUMBER, DATE, PRESENCE = "number", "date", "presence"
MAX_VALUES, MAX_KNOTS = 1_000, 10
_VALUES = f"a list of 1 to {MAX_VALUES:,} different values"
any_number = number_in(-MAX_MAGNITUDE, MAX_MAGNITUDE)


class Source(NamedTuple):
    """A column, and how it is read. Each way gives floats, with NaN for a missing value.

    form: NUMBER, DATE, PRESENCE, or a list of values. A list gives indices, and its length for others
    """

    name: str
    form: str | tuple[str, ...]


@dataclasses.dataclass(frozen=True)
class Derivation:
    """fields: its keys in the form in which a run stores them"""

    function: str
    fields: Document

    @staticmethod
    def of(name: str, given: Any) -> Derivation:
        functions = [each for each in FUNCTIONS if isinstance(given, Mapping) and each in given]
        if len(functions) != 1:
            raise AnabranchError(f"derive.{name} needs one of the functions {', '.join(FUNCTIONS)}, as in "
                                 "{log: creatinine}; see docs/cohorts.md")
        function, keys = functions[0], Keys(given, f"derive.{name}", f"derive.{name}.")
        convert = (as_names if function in (SUM, EARLIEST) else _pair if function in (DIFFERENCE, RATIO, DAYS)
                   else as_name)
        fields = {function: keys.take(function, convert), **_parameters(function, keys)}
        keys.require_all_used(f"derive.{name}")
        return Derivation(function, {key: value for key, value in fields.items() if value is not None})

    @functools.cached_property
    def inputs(self) -> list[Source]:
        named = self.fields[self.function]
        form = (tuple(itertools.chain(*self.fields["to"].values())) if self.function == RECODE
                else {DAYS: DATE, EARLIEST: DATE, KNOWN: PRESENCE}.get(self.function, NUMBER))
        names = [named] if isinstance(named, str) else named
        return [Source(name, form) for name in [*names, *filter(None, [self.fields.get("since")])]]

    @functools.cached_property
    def labels(self) -> list[str] | None:
        """The categories of the result, or None if it is numeric."""
        if self.function == RECODE:
            return list(dict.fromkeys([*self.fields["to"], *filter(None, [self.fields.get("other")])]))
        if self.function != CUT:
            return self.fields.get("labels")
        at = list(map(number_text, self.fields["at"]))
        return list(self.fields.get("labels") or [
            f"<{at[0]}", *(f"{low} to <{high}" for low, high in itertools.pairwise(at)), f">={at[-1]}"])

    def compute(self, inputs: Sequence[Computed]) -> Computed:
        """Returns NaN where an input is missing, and infinity where the function has no value.

        A categorical result has the indices of `labels`. A spline has the values of its column.
        """
        given = [each.values for each in inputs]
        if self.function in (KNOWN, EARLIEST):  # to which a missing value means something
            return Computed.of(self._of_gaps(np.array(given, float)))
        with np.errstate(all="ignore"):
            values = np.asarray(self._compute(*given), float)
            values, errors = (Computed.of(values) if self.labels or self.function == SPLINE
                              else Computed(values, self._errors(np.abs(values), inputs)).as_decimals())
        is_missing = functools.reduce(operator.or_, map(np.isnan, given))
        is_defined = functools.reduce(operator.and_, map(np.isfinite, given), np.abs(values) <= MAX_MAGNITUDE)
        return Computed(np.where(is_missing, np.nan, np.where(is_defined, values, np.inf)), errors)

    def _of_gaps(self, given: Array) -> Array:
        if self.function == KNOWN:
            return np.asarray(np.where(np.isinf(given[0]), np.inf, ~np.isnan(given[0])))
        dates = given[:len(self.fields[EARLIEST])]
        first = np.fmin.reduce(dates)
        if not self.labels:
            return np.asarray(first - given[-1])
        # The last contact, which comes first in the list, often has the date of the event.
        last = len(dates) - 1 - (dates == first)[::-1].argmax(axis=0)
        return np.asarray(np.where(np.isnan(first), np.nan, last))

    def _errors(self, sizes: Array, inputs: Sequence[Computed]) -> Any:
        """What the errors of the inputs, and the rounding of each operation, can change in the result."""
        fields, first, last = self.fields, inputs[0], inputs[-1]
        if self.function == SCALE:
            carried = ((first.errors + abs(fields.get("subtract", 0)) * INPUT_ERROR)
                       * abs(fields.get("multiply", 1) / fields.get("divide", 1)))
        elif self.function == RATIO:
            carried = (first.errors + sizes * last.errors) / np.abs(last.values)
        elif self.function == LOG:
            carried = first.errors / first.values
        else:
            carried = sum(each.errors + np.abs(each.values) * (len(inputs) * HALF_ULP) for each in inputs)
        return carried + sizes * (2 * INPUT_ERROR)

    def _compute(self, first: Array, *others: Array) -> Any:
        fields = self.fields
        if self.function == SCALE:
            return (first - fields.get("subtract", 0)) * fields.get("multiply", 1) / fields.get("divide", 1)
        if self.function == CUT:
            return np.searchsorted(fields["at"], first, "right")
        if self.function == RECODE:
            targets = [index for index, values in enumerate(fields["to"].values()) for _ in values]
            other = (self.labels or []).index(fields["other"]) if "other" in fields else np.inf
            return np.array([*targets, other], float)[np.nan_to_num(first, posinf=0).astype(np.intp)]
        if self.function == DAYS:
            return others[0] - first
        if self.function == LOG:
            return np.log(first)
        return functools.reduce(_OPERATORS.get(self.function, operator.add), others, first)

    @property
    def fault(self) -> str:
        """What is wrong with a row in which the function has no value."""
        names = [each.name for each in self.inputs]
        return {LOG: f"{names[0]!r} is not positive", RATIO: f"{names[-1]!r} is 0",
                RECODE: f"{names[0]!r} has a value that is not recoded"}.get(self.function, "it is too large")


_OPERATORS: dict[str, Callable[[Any, Any], Any]] = {DIFFERENCE: operator.sub, RATIO: operator.truediv}


def spline_basis(values: Array, knots: Sequence[float], index: int) -> Array:
    """Harrell's basis of a natural cubic spline. Its first column is the values themselves."""
    if not index:
        return values
    knot, before, last = knots[index - 1], knots[-2], knots[-1]

    def cube(start: float) -> Array:
        part = np.maximum(np.minimum(values, last) - start, 0)
        return np.asarray(part * part * part)

    # Beyond the last knot, the cubes would cancel and lose their digits.
    inside = cube(knot) - cube(before) * (last - knot) / (last - before)
    beyond = np.maximum(values - last, 0) * 3 * (last - knot) * (before - knot)
    return np.asarray((inside + beyond) / (last - knots[0]) ** 2)


def number_text(value: float) -> str:
    return str(value).removesuffix(".0")


def as_values(value: Any) -> list[str]:
    """A list of the values that a column can have."""
    if len(set(map(code_of, values := _texts(value)))) < len(values):
        raise ValueError(_VALUES)
    return values


def _texts(value: Any) -> list[str]:
    if isinstance(value, (set, Mapping)):
        raise ValueError("a list of values")
    given = [value] if isinstance(value, str) or not isinstance(value, Iterable) else value
    values = ["" if each is None else normalized(each) for each in itertools.islice(given, MAX_VALUES + 1)]
    if not (all(values) and 0 < len(values) <= MAX_VALUES):
        raise ValueError(_VALUES)
    return values


def _parameters(function: str, keys: Keys) -> Document:
    if function == SCALE:
        found = {"subtract": keys.take("subtract", any_number, None),
                 **{key: keys.take(key, _factor, None) for key in ("multiply", "divide")}}
        return found if any(each is not None for each in found.values()) else {
            "divide": keys.take("subtract, multiply or divide", _factor)}
    if function == CUT:
        at = keys.take("at", _ascending(1, MAX_VALUES - 1))
        labels = functools.partial(_labels, len(at) + 1, "one more than the cut points")
        return {"at": at, "labels": keys.take("labels", labels, None)}
    if function == EARLIEST:
        count = len(as_names(keys.given[EARLIEST]))
        names = keys.take("labels", functools.partial(_labels, count, "one for each date"), None)
        return {"labels": names} if names else {"since": keys.take("since", as_name)}
    if function == RECODE:
        return {"to": keys.take("to", _recoding), "other": keys.take("other", _label, None)}
    return {"knots": keys.take("knots", _ascending(3, MAX_KNOTS))} if function == SPLINE else {}


def _pair(value: Any) -> list[str]:
    if len(names := as_names(value)) != 2:
        raise ValueError("a list of two columns")
    return names


def _factor(value: Any) -> float:
    if not (number := any_number(value)):
        raise ValueError("a number other than 0")
    return number


def _ascending(fewest: int, most: int) -> Callable[[Any], list[float]]:
    def convert(value: Any) -> list[float]:
        given = [value] if isinstance(value, (str, Mapping)) or not isinstance(value, Iterable) else value
        numbers = list(map(as_float, itertools.islice(given, most + 1)))
        if not (fewest <= len(numbers) <= most and all(abs(each) <= MAX_MAGNITUDE for each in numbers)
                and all(low < high for low, high in itertools.pairwise(numbers))):
            raise ValueError(f"a list of {fewest} to {most:,} ascending numbers")
        return numbers

    return convert


def _labels(count: int, reason: str, value: Any) -> list[str]:
    if len(labels := as_values(value)) != count:
        raise ValueError(f"a list of {count} names, {reason}")
    return labels


def _label(value: Any) -> str:
    if len(labels := as_values(value)) > 1:
        raise ValueError("one name")
    return labels[0]


def _recoding(value: Any) -> dict[str, list[str]]:
    expected = ValueError("the old values of each new category, as in {critical: [icu, hdu], other: [ward]}, "
                          "with no value twice")
    try:
        recoding = dict(zip(as_values(list(value)), map(_texts, value.values()), strict=True))
        as_values(itertools.chain(*recoding.values()))
    except (AttributeError, TypeError, ValueError):
        raise expected from None
    return recoding
