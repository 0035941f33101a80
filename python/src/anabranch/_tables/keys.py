# SPDX-License-Identifier: Apache-2.0
"""Converts the keys of a question, whose numbers may be text. A ValueError says what is expected."""

from __future__ import annotations

import difflib
import math
import reprlib
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from anabranch._tables.narrow_floats import as_written
from anabranch.errors import AnabranchError

MAX_COLUMNS = 1_000
REQUIRED = object()
QUOTED = 80  # characters of a value in an error


class Keys:
    """subject: begins an error about a missing key. prefix: precedes a key in an error about its value"""

    def __init__(self, given: Mapping[Any, Any], subject: str, prefix: str = "") -> None:
        self.given, self._subject, self._prefix = {str(key): each for key,
                                                   each in given.items()}, subject, prefix
        self._known: list[str] = []

    def take(self, key: str, convert: Callable[[Any], Any], default: Any = REQUIRED) -> Any:
        self._known.append(key)
        value = self.given.get(key)
        if value is None and default is REQUIRED:
            typed = difflib.get_close_matches(key, self.given.keys() - set(self._known), 1, 0.8)
            raise AnabranchError(f"{self._subject} needs the key {key}"
                                 f"{f', and has {typed[0]!r}' if typed else ''}; see docs/analyses.md")
        try:
            return default if value is None else convert(value)
        except AnabranchError:  # about a key within the value
            raise
        except ValueError as expected:
            raise AnabranchError(f"{self._prefix}{key} is {beginning_of(value)!r}, but must be "
                                 f"{expected}") from None

    def require_all_used(self, kind: str) -> None:
        for key in self.given.keys() - set(self._known):
            similar = difflib.get_close_matches(key, self._known, 1)
            hint = f" (did you mean {similar[0]}?)" if similar else ""
            raise AnabranchError(f"{kind} has no key {key!r}{hint}. Its keys are {', '.join(self._known)}")


def beginning_of(value: Any) -> str:
    """Does not print the whole value first, because a list can repeat a long text many times."""
    brief = reprlib.Repr()
    brief.maxlevel, brief.maxstring, brief.maxother = 3, QUOTED, QUOTED
    brief.maxlist = brief.maxtuple = brief.maxdict = brief.maxset = 20
    return (brief.repr(value) if type(value) in (list, tuple, dict, set) else str(value))[:QUOTED]


def as_name(value: Any) -> str:
    if not (isinstance(value, str) and value.strip()):
        raise ValueError("a name")
    return value.strip()


def as_names(value: Any) -> list[str]:
    if isinstance(value, (set, Mapping)) or not isinstance(value, Iterable):
        raise ValueError("a list of names")
    names = list(map(as_name, [value] if isinstance(value, str) else value))
    if not 0 < len(set(names)) == len(names) <= MAX_COLUMNS:
        raise ValueError(f"a list of 1 to {MAX_COLUMNS:,} different names")
    return names


def one_of(words: tuple[str, ...]) -> Callable[[Any], str]:
    def convert(value: Any) -> str:
        word = (value if isinstance(value, str) else beginning_of(value)).strip().lower()
        if word not in words:
            raise ValueError(f"one of {', '.join(words)}")
        return word

    return convert


def as_float(value: Any) -> float:
    try:
        return float(as_written(value))
    except (TypeError, ValueError, OverflowError):
        return math.nan


def number_in(low: float, high: float, whole: bool = False) -> Callable[[Any], float]:
    def convert(value: Any) -> float:
        if not low <= (number := as_float(value)) <= high or whole and number % 1:
            raise ValueError(f"a {'whole ' * whole}number from {low:g} to {high:g}")
        return int(number) if whole else number

    return convert
