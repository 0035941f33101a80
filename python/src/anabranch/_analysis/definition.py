# SPDX-License-Identifier: Apache-2.0
"""What an analysis asks for. It is data: no text in it is evaluated."""

from __future__ import annotations

import dataclasses
import difflib
import itertools
import math
from collections.abc import Callable, Iterable, Mapping
from fractions import Fraction
from typing import Any

from anabranch._base.documents import Document
from anabranch._totals.query import MAX_BINS, category_names
from anabranch._totals.tables import caseless, normalized
from anabranch.errors import AnabranchError

GLM, COX, KAPLAN_MEIER, BOOSTING, APP = KINDS = "glm", "cox", "kaplan-meier", "boosting", "app"
SHARED_COX, EVALUATION = "cox-shared", "evaluation"
PERMISSIONS = GLM, COX, SHARED_COX, KAPLAN_MEIER, BOOSTING, EVALUATION  # the kinds that a site opts in to
FAMILIES = "binomial", "poisson", "gaussian", "gamma"
BINARY, MULTICLASS, REGRESSION = OBJECTIVES = "binary:logistic", "multi:softprob", "reg:squarederror"
DEFAULT_MIN_CELL, DEFAULT_DEPTH, DEFAULT_BINS = 5, 4, 64
MAX_COLUMNS, MAX_TIMES, MAX_CLASSES = 1_000, 20_000, 100
ALIASES = {"features": "terms", "n_estimators": "num_boost_round", "learning_rate": "eta",
           "reg_lambda": "lambda", "reg_alpha": "alpha", "min_split_loss": "gamma"}
REQUIRED = object()
VERSION = 3  # of the algorithms; see "Versions of analyses" in docs/protocol.md


@dataclasses.dataclass(frozen=True)
class Analysis:
    """options: the keys of its kind, with their defaults. version: of the algorithms that all parties use"""

    kind: str
    dataset: str
    categories: dict[str, list[str]]
    options: dict[str, Any]
    version: int = VERSION

    def __getitem__(self, key: str) -> Any:
        return self.options[key]

    @staticmethod
    def of(given: Any) -> Analysis:
        """Takes a user's dict, whose numbers may be text, or what `fields` has returned."""
        if not isinstance(given, Mapping):
            raise AnabranchError('an analysis is a dict such as {"kind": "glm", ...}, or a YAML file')
        keys = _Keys(given)
        kind = keys.take("kind", _one_of(KINDS))
        analysis = Analysis(kind, keys.take("dataset", _name, "train"),
                            keys.take("categories", _categories, {}), _OPTIONS[kind](keys))
        keys.require_all_used(kind)
        analysis._require_consistent()
        return analysis

    def fields(self) -> Document:
        return {"kind": self.kind, "dataset": self.dataset, "categories": self.categories, **self.options}

    def run_input(self) -> Document:
        """Release 0.4 knows only version 1, and refuses an input with the key "version"."""
        return self.fields() | ({"version": self.version} if self.version > 1 else {})

    @staticmethod
    def read(stored: Any) -> Analysis:
        """Takes what `run_input` has returned."""
        fields = dict(stored) if isinstance(stored, Mapping) else {}
        if (version := fields.pop("version", 1)) not in range(1, VERSION + 1):
            raise AnabranchError(f"the analysis has version {str(version)[:20]}, and this release knows "
                                 f"versions up to {VERSION}: upgrade it")
        return dataclasses.replace(Analysis.of(fields), version=version)

    @property
    def terms(self) -> list[tuple[str, ...]]:
        """Each is a product of columns."""
        return [tuple(map(str.strip, term.split(":"))) for term in self.options.get("terms", ())]

    @property
    def responses(self) -> list[str]:
        return [self[key] for key in ("outcome", "time", "event") if key in self.options]

    @property
    def columns(self) -> list[str]:
        others = (self.options.get(key) for key in ("offset", "group", "cluster"))
        return list(dict.fromkeys([*self.responses, *itertools.chain(*self.terms), *filter(None, others),
                                   *self.options.get("columns", ())]))

    @property
    def permission(self) -> str:
        return SHARED_COX if self.options.get("baseline") == "shared" else self.kind

    @property
    def advice(self) -> str:
        """Ends an error about a column that was not found. A name such as CD4+ is no error by itself."""
        is_formula = any(set("*+~(") & set(term) for term in self.options.get("terms", ()))
        return is_formula * ". Terms are a list of columns and of products such as age:sex, not a formula"

    def _require_consistent(self) -> None:
        columns, used = self.columns, set(itertools.chain(*self.terms))
        if len(columns) > MAX_COLUMNS:
            raise AnabranchError(f"an analysis has at most {MAX_COLUMNS:,} columns")
        similar = list(map(caseless, columns))
        for name in columns:
            if not name or similar.count(caseless(name)) > 1:
                raise AnabranchError(f"the column {name!r} is empty or has two spellings: use one name")
        for name in self.categories.keys() - set(columns):
            raise AnabranchError(f"categories has {name!r}, which the analysis does not use{self.advice}")
        for name in self.responses:
            if name in used or self.responses.count(name) > 1 or name == self.options.get("group"):
                raise AnabranchError(f"the column {name!r} is both explained and used to explain")
        for term in self.terms:
            if self.kind == BOOSTING and term[1:] or any(
                    term.count(name) > 1 for name in term if name in self.categories):
                raise AnabranchError(f"{':'.join(term)} cannot be a term: list its columns separately")
        for key in "time", "offset":
            if self.options.get(key) in self.categories:
                raise AnabranchError(f"{key} must be a numeric column: remove {self[key]!r} from categories")
        if (group := self.options.get("group")) and len(self.categories.get(group, ())) < 2:
            raise AnabranchError(f"list at least two groups of {group!r} under categories")
        if (cluster := self.options.get("cluster")) and (
                cluster in (*used, *self.responses, self["offset"], *self.categories)):
            raise AnabranchError(f"the cluster column {cluster!r} cannot have a second use")
        self._require_labels()

    def _require_labels(self) -> None:
        label = self.options.get("outcome") or self.options.get("event")
        wanted = {"binomial": 2, BINARY: 2, MULTICLASS: self.options.get("num_class")}.get(
            self.options.get("family") or self.options.get("objective") or BINARY)
        if label in self.categories and len(self.categories[label]) != wanted:
            raise AnabranchError(f"{label!r} needs {wanted} categories" if wanted
                                 else f"{label!r} must be a numeric column: remove it from categories")


class _Keys:
    def __init__(self, given: Mapping[Any, Any]) -> None:
        self.given = {ALIASES.get(key, str(key)): value for key, value in given.items()}
        self._known: list[str] = []
        for alias, key in ALIASES.items():
            if alias in given and key in given:
                raise AnabranchError(f"the analysis has both {alias} and {key}: remove one")

    def take(self, key: str, convert: Callable[[Any], Any], default: Any = REQUIRED) -> Any:
        self._known.append(key)
        value = self.given.get(key)
        if value is None and default is REQUIRED:
            raise AnabranchError(f"the analysis needs the key {key}; see docs/analyses.md")
        try:
            return default if value is None else convert(value)
        except ValueError as expected:
            raise AnabranchError(f"{key} is {str(value)[:80]!r}, but must be {expected}") from None

    def require_all_used(self, kind: str) -> None:
        for key in self.given.keys() - set(self._known):
            similar = difflib.get_close_matches(key, self._known, 1)
            raise AnabranchError(f"{kind} has no key {key!r}{f' (it has {similar[0]})' if similar else ''}. "
                                 f"Its keys are {', '.join(self._known)}")


def _name(value: Any) -> str:
    if not (isinstance(value, str) and value.strip()):
        raise ValueError("a name")
    return value.strip()


def _names(value: Any) -> list[str]:
    if isinstance(value, (set, Mapping)) or not isinstance(value, Iterable):
        raise ValueError("a list of names")
    names = list(map(_name, [value] if isinstance(value, str) else value))
    if not 0 < len(set(names)) == len(names) <= MAX_COLUMNS:
        raise ValueError(f"a list of 1 to {MAX_COLUMNS:,} different names")
    return names


def _one_of(words: tuple[str, ...]) -> Callable[[Any], str]:
    def convert(value: Any) -> str:
        if str(value).strip().lower() not in words:
            raise ValueError(f"one of {', '.join(words)}")
        return str(value).strip().lower()

    return convert


def _float(value: Any) -> float:
    try:
        return float(value)
    except (TypeError, ValueError, OverflowError):
        return math.nan


def _number(low: float, high: float, whole: bool = False) -> Callable[[Any], float]:
    def convert(value: Any) -> float:
        if not low <= (number := _float(value)) <= high or whole and number % 1:
            raise ValueError(f"a {'whole ' * whole}number from {low:g} to {high:g}")
        return int(number) if whole else number

    return convert


def _categories(value: Any) -> dict[str, list[str]]:
    if not isinstance(value, Mapping) or any(
            isinstance(each, (set, str)) or not isinstance(each, Iterable) for each in value.values()):
        raise ValueError('a list for each column, as in {"sex": ["F", "M"]}')
    listed = {_name(name): values for name, values in category_names(value).items()}
    for name, values in listed.items():
        if not (all(values) and 1 < len(set(map(normalized, values))) == len(values) <= MAX_BINS):
            raise ValueError(f"a list of 2 to {MAX_BINS:,} different values for {name!r}")
    return listed


def _times(value: Any) -> list[float]:
    times: list[float] = []
    if isinstance(value, Mapping):
        every, until = _float(value.get("every")), _float(value.get("until"))
        if len(value) == 2 and 0 < every <= until < every * MAX_TIMES < math.inf:
            # Exact fractions make a time such as 0.3 equal to the value that a file's 0.3 is read as.
            step = Fraction(str(every))
            times = [float(step * index) for index in range(math.ceil(Fraction(str(until)) / step))] + [until]
    elif isinstance(value, Iterable) and not isinstance(value, str):
        times = list(map(_float, itertools.islice(value, MAX_TIMES + 1)))
    if not (0 < len(times) <= MAX_TIMES and 0 <= times[0] and times[-1] < math.inf
            and all(earlier < later for earlier, later in itertools.pairwise(times))):
        raise ValueError(f"up to {MAX_TIMES:,} ascending times from 0, as a list or as in "
                         '{"every": 30, "until": 720}')
    return times


def _glm(keys: _Keys) -> Document:
    cluster = keys.take("cluster", _name, None)
    errors = keys.take("errors", _one_of(("classical", "robust", "clustered")),
                       "clustered" if cluster else "classical")
    if (errors == "clustered") != bool(cluster):
        raise AnabranchError("errors: clustered and the key cluster, which names a column, go together")
    return {"family": keys.take("family", _one_of(FAMILIES)), "outcome": keys.take("outcome", _name),
            "terms": keys.take("terms", _names), "offset": keys.take("offset", _name, None),
            "errors": errors, "cluster": cluster}


def _cox(keys: _Keys) -> Document:
    options = {"time": keys.take("time", _name), "event": keys.take("event", _name),
               "terms": keys.take("terms", _names),
               "baseline": keys.take("baseline", _one_of(("stratified", "shared")), "stratified")}
    if options["baseline"] == "shared":
        options |= {"times": keys.take("times", _times),
                    "min_events": keys.take("min_events", _number(1, 1e6, True), DEFAULT_MIN_CELL)}
    return options


def _kaplan_meier(keys: _Keys) -> Document:
    return {"time": keys.take("time", _name), "event": keys.take("event", _name),
            "group": keys.take("group", _name, None), "times": keys.take("times", _times)}


def _boosting(keys: _Keys) -> Document:
    outcome = keys.take("outcome", _name)
    labels = len(_categories(keys.given.get("categories") or {}).get(outcome, ()))
    objective = keys.take("objective", _one_of(OBJECTIVES),
                          MULTICLASS if labels > 2 else BINARY if labels else REQUIRED)
    options = {
        "outcome": outcome, "terms": keys.take("terms", _names), "objective": objective,
        "num_boost_round": keys.take("num_boost_round", _number(1, 10_000, True), 100),
        "max_depth": keys.take("max_depth", _number(1, 10, True), DEFAULT_DEPTH),
        "max_bin": keys.take("max_bin", _number(2, 256, True), DEFAULT_BINS),
        "eta": keys.take("eta", _number(1e-6, 1), 0.3),
        **{key: keys.take(key, _number(0, 1e30), default)
           for key, default in (("min_child_weight", 1.0), ("lambda", 1.0), ("alpha", 0.0), ("gamma", 0.0))},
        "early_stopping_rounds": keys.take("early_stopping_rounds", _number(1, 10_000, True), None)}
    options["validation_fraction"] = keys.take("validation_fraction", _number(0.01, 0.5),
                                               0.2 if options["early_stopping_rounds"] else None)
    if objective == MULTICLASS:
        classes = _number(2, MAX_CLASSES, True)
        options["num_class"] = keys.take("num_class", classes, labels or REQUIRED)
        if labels > MAX_CLASSES:
            raise AnabranchError(f"{outcome!r} can have at most {MAX_CLASSES} classes")
    return options


def _app(keys: _Keys) -> Document:
    return {"columns": keys.take("columns", _names)}


_OPTIONS = {GLM: _glm, COX: _cox, KAPLAN_MEIER: _kaplan_meier, BOOSTING: _boosting, APP: _app}
