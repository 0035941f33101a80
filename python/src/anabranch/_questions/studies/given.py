# SPDX-License-Identifier: Apache-2.0
"""A study as a user gives it: as a dict or a YAML file, with a shared cohort and copies of analyses."""

from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import re
import warnings
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.yaml_file import key_lines, read_yaml
from anabranch._questions.analyses.definition import APP, EVALUATION, KINDS, Analysis
from anabranch._questions.analyses.given import Given, read_analysis
from anabranch._questions.analyses.question_keys import DESCRIPTION
from anabranch._questions.studies.criteria import both
from anabranch._questions.studies.definition import Entry, Evaluation, Study, require_names
from anabranch._questions.studies.stored import STATISTICS
from anabranch._questions.totals.prepared_query import query_of
from anabranch._questions.totals.query import Query
from anabranch._tables.column_spec import MAX_BINS, category_names
from anabranch._tables.keys import Keys, as_float, as_name, as_names, beginning_of, one_of
from anabranch._tables.preparation import SITE, Preparation
from anabranch.errors import AnabranchError, AnabranchWarning

COHORT, ANALYSES, LIKE = "cohort", "analyses", "like"
BY_COLUMN = "derive", "where", "categories"  # an analysis adds to these keys of the cohort
MAX_BYTES = 800 << 10  # of the input, which is one record
type Place = tuple[str, ...]  # the keys that lead to a value


def read_question(given: Given, has_app: bool) -> Analysis | Study:
    file, fields, lines = None, given, dict[Place, int]()
    if isinstance(given, (str, os.PathLike)):
        lines = key_lines(file := pathlib.Path(given).expanduser())
        fields = {place[0]: None for place in lines}
    if not (isinstance(fields, Mapping) and "kind" not in fields and fields.keys() & {COHORT, ANALYSES}):
        return read_analysis(given, has_app)
    if has_app:
        raise AnabranchError("a study runs no code, so it takes no app")
    sections = dict(fields)
    if file:
        read_yaml(file, nested=sections)
    return _Reader(sections, given if file else None, lines).study()


class _Reader:
    def __init__(self, fields: Document, file: object, lines: Mapping[Place, int]) -> None:
        self._fields, self._file, self._lines = fields, file, lines
        self._used: set[str] = set()  # the columns that some analysis reads

    def study(self) -> Study:
        for key in self._fields.keys() - {COHORT, ANALYSES}:
            raise self._error((str(key),), f"a study has only the keys {COHORT} and {ANALYSES}. Put what all "
                                           f"analyses share below {COHORT}")
        self._cohort, self._analyses = self._section((COHORT,)), self._section((ANALYSES,))
        with self._blaming((ANALYSES,), {(str(name),): (ANALYSES, str(name)) for name in self._analyses}):
            require_names(list(self._analyses))
        for key in BY_COLUMN:
            self._section((COHORT, key))
        copies = {name: self._copied(name) for name in self._analyses}
        found: dict[str, Entry] = {}
        for name in sorted(copies, key=lambda name: self._is_evaluation(copies[name])):
            found[name] = self._entry(name, copies[name], found)
        for name in self._section((COHORT, "categories")).keys() - self._used:
            raise self._error((COHORT, "categories", str(name)), "no analysis uses this column: check its "
                                                                 "spelling, or remove it")
        study = Study({name: found[name] for name in self._analyses})
        if len(documents.encode(study.run_input())) > MAX_BYTES:
            raise self._error((ANALYSES,), "with their lists of times and categories, the analyses take "
                                           f"more than {MAX_BYTES >> 10} KiB: divide the study")
        return study

    def _at(self, place: Place) -> Any:
        value: Any = self._fields
        for key in place:
            value = (value or {}).get(key)
        return value

    def _section(self, place: Place) -> Mapping[Any, Any]:
        if not isinstance(value := self._at(place), Mapping | None):
            raise self._error(place, "expected entries of the form 'key: value'; see docs/studies.md")
        return value or {}

    def _is_evaluation(self, own: Mapping[str, Place]) -> bool:
        return "kind" in own and beginning_of(self._at(own["kind"])).strip().lower() == EVALUATION

    def _copied(self, name: str) -> dict[str, Place]:
        """Where each key of an analysis is stated, which may be in one that it copies."""
        chain = [name]
        while (like := self._section((ANALYSES, chain[-1])).get(LIKE)) is not None:
            place = ANALYSES, chain[-1], LIKE
            if not isinstance(like, str) or like not in self._analyses:
                raise self._error(place, f"there is no analysis {beginning_of(like)!r}. The study has "
                                         f"{', '.join(self._analyses)}")
            if like in chain:
                raise self._error(place, f"{like} would be a copy of itself: state its keys")
            chain.append(like)
        return {key: (ANALYSES, each, key) for each in reversed(chain)
                for key in self._section((ANALYSES, each)) if key != LIKE}

    def _entry(self, name: str, own: Mapping[str, Place], models: Mapping[str, Entry]) -> Entry:
        shared = {} if self._is_evaluation(own) else {key: (COHORT, key) for key in self._cohort}
        stated = shared | dict(own)
        fields = {key: value for key, place in stated.items() if (value := self._at(place)) is not None}
        # An error is more likely about a key of the analysis itself, so those come first.
        places: dict[Place, Place] = {}
        for key, place in [*own.items(), *shared.items()]:
            places.setdefault((str(key),), place)
            for column in self._section(place) if key in BY_COLUMN else ():
                places.setdefault((key, str(column)), (*place, column))
        self._require_lists(fields, shared, own)
        with self._blaming((ANALYSES, name), places), warnings.catch_warnings(record=True) as hints:
            warnings.simplefilter("always")
            question = _evaluation(fields, models) if self._is_evaluation(own) else self._question(
                fields, {key: self._section(own[key]) if key in own else {} for key in BY_COLUMN})
        for hint in hints:
            warnings.warn(f"{name}: {hint.message}", AnabranchWarning, stacklevel=5)
        return Entry(question)

    def _require_lists(self, fields: Document, *stated: Mapping[str, Place]) -> None:
        """Checks each list alone, because an error about all of them would not show where it is stated."""
        for place in [each["categories"] for each in stated if "categories" in each]:
            for column, values in self._section(place).items():
                with self._blaming((*place, column), {}):
                    listed = Keys({"categories": values}, "this column").take("categories", _values)
                    query_of("train", {}, category_names({str(column): listed}), None, None)
        if isinstance(fields.get("histograms"), Mapping):
            place = next(each["histograms"] for each in reversed(stated) if "histograms" in each)
            for column, ends in fields["histograms"].items():
                with self._blaming((*place, column), {}):
                    bins = Keys({"histograms": {column: ends}}, "").take("histograms", _histograms)
                    query_of("train", bins, {}, None, None)

    def _question(self, fields: Document, own: Mapping[str, Mapping[Any, Any]]) -> Analysis | Query:
        kind = Keys(fields, "the analysis").take("kind", one_of((*KINDS, STATISTICS, EVALUATION)))
        if kind == APP:
            raise AnabranchError("kind is app, and a study runs no code: submit this analysis alone")
        derive, where, categories = (dict(self._section((COHORT, key))) for key in BY_COLUMN)
        derive |= own["derive"]
        where |= {column: both(str(column), where[column], each) if column in where else each
                  for column, each in own["where"].items()}
        preparation = Preparation.of(derive, where)
        options = {key: value for key, value in fields.items() if key not in BY_COLUMN}
        used = preparation.closure([*_mentioned(options), *preparation.selecting])
        self._used.update(used)
        categories = {column: each for column, each in categories.items() if str(column).strip() in used}
        fields = options | {"derive": derive, "where": where, "categories": {**categories,
                                                                             **own["categories"]}}
        return _statistics(fields, preparation) if kind == STATISTICS else read_analysis(fields, False)

    @contextlib.contextmanager
    def _blaming(self, whole: Place, places: Mapping[Place, Place]) -> Iterator[None]:
        """Adds the line of the key that an error names first, or else of one whose value it quotes."""
        try:
            yield
        except AnabranchError as problem:
            text = str(problem)
            named = [(found.start(), rank, place) for keys, place in places.items()
                     for pattern, rank in _patterns(keys, self._at(place)).items()
                     if (found := re.search(pattern, text))]
            place = min(named, key=lambda each: each[:2])[2] if named else whole
            user = f" (in {whole[-1]})" if place[:len(whole)] != whole else ""
            raise self._error(place, text, user) from None

    def _error(self, place: Place, text: str, user: str = "") -> AnabranchError:
        line = next(filter(None, (self._lines.get(place[:size]) for size in range(len(place), 0, -1))), None)
        file = f"{self._file}{f', line {line}' if line else ''}: " if self._file else ""
        return AnabranchError(f"{file}{'.'.join(str(key)[:80] for key in place)}{user}: {text}")


def _patterns(keys: Place, value: Any) -> dict[str, int]:
    """How an error can refer to a key. Of two that match at the same place, the lower rank counts."""
    quoted = [repr(keys[-1])] if keys[1:] else [] if keys[0] in BY_COLUMN else map(repr, _texts(value))
    return dict.fromkeys(map(re.escape, quoted), len(keys)) | {
        rf"(?<![\w./]){re.escape('.'.join(keys))}(?!\w|\.md)": -len(keys)}


def _texts(value: Any, depth: int = 4) -> Iterator[str]:
    if isinstance(value, str):
        yield from map(str.strip, value.split(":"))
    elif depth and isinstance(value, (Mapping, list, tuple)):
        for each in [*value, *value.values()] if isinstance(value, Mapping) else value:
            yield from _texts(each, depth - 1)


def _mentioned(options: Document) -> Iterator[str]:
    """All that may be the name of a column, whatever keys the kind has."""
    for key, value in options.items():
        is_word = isinstance(value, str) and "columns" not in DESCRIPTION["keys"].get(key, ["columns"])
        if not is_word and key != "differs_by_site":
            yield from _texts(value)


def _evaluation(fields: Document, entries: Mapping[str, Entry]) -> Evaluation:
    keys = Keys(fields, "the evaluation")
    keys.take("kind", str)
    model, dataset = keys.take("model", as_name), keys.take("dataset", as_name, None)
    leaves_out = bool(keys.take("leave_out", one_of((SITE,)), None))
    keys.require_all_used(EVALUATION)
    if not (model in entries and isinstance(analysis := entries[model].question, Analysis)):
        raise AnabranchError(f"model is {model[:80]!r}, but must be the name of a model in this study")
    return Evaluation(model, dataset or (analysis.dataset if leaves_out else "test"), analysis, leaves_out)


def _statistics(fields: Document, preparation: Preparation) -> Query:
    keys = Keys(fields, "the statistics")
    columns, dataset = keys.take("columns", as_names), keys.take("dataset", as_name, "train")
    bins, differing = keys.take("histograms", _histograms, {}), keys.take("differs_by_site", as_names, None)
    for key in "kind", *BY_COLUMN:
        keys.take(key, lambda each: each)
    keys.require_all_used(STATISTICS)
    listed = category_names(fields["categories"])
    listed |= preparation.categories(listed, columns)
    numeric = [name for name in columns if name not in listed]
    for name in bins.keys() - set(numeric):
        raise AnabranchError(f"histograms has {name!r}, which is not among the numeric columns")
    used = preparation.for_columns(columns).fields()
    return query_of(dataset, {name: bins.get(name) for name in numeric}, listed, used.get("derive"),
                    used.get("where"), differing)


def _values(value: Any) -> Any:
    if isinstance(value, (str, set, Mapping)) or not isinstance(value, Iterable):
        raise ValueError("a list, such as [F, M]")
    return itertools.islice(value, MAX_BINS + 1)


def _histograms(value: Any) -> dict[str, list[float]]:
    if not (isinstance(value, Mapping) and all(isinstance(each, (list, tuple)) for each in value.values())):
        raise ValueError("[low, high] or [low, high, bins] for each column")
    return {name: list(map(as_float, each)) for name, each in value.items()}
