# SPDX-License-Identifier: Apache-2.0
"""What an analysis asks for. It is data: no text in it is evaluated."""

from __future__ import annotations

import collections
import dataclasses
import itertools
import math
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._questions.analyses.question_keys import columns_named
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.column_spec import MAX_BINS, category_names
from anabranch._tables.keys import MAX_COLUMNS, REQUIRED, Keys, as_float, as_name, as_names, number_in, one_of
from anabranch._tables.preparation import NONE, SITE, Preparation
from anabranch._tables.tables import normalized
from anabranch.errors import AnabranchError

GLM, COX, KAPLAN_MEIER, BOOSTING, TABLE_ONE, APP = KINDS = (
    "glm", "cox", "kaplan-meier", "boosting", "table1", "app")
SHARED_COX, EVALUATION = "cox-shared", "evaluation"
PERMISSIONS = GLM, COX, SHARED_COX, KAPLAN_MEIER, BOOSTING, TABLE_ONE, EVALUATION  # that a site opts in to
NEGATIVE_BINOMIAL = "negative-binomial"
# The first is the default.
LINKS = {"binomial": ("logit", "probit", "cloglog", "log", "identity"),
         "poisson": ("log", "identity", "sqrt"), "gaussian": ("identity", "log"),
         "gamma": ("log", "inverse", "identity"), NEGATIVE_BINOMIAL: ("log",)}
FAMILIES = tuple(LINKS)
BINARY, MULTICLASS, REGRESSION = OBJECTIVES = "binary:logistic", "multi:softprob", "reg:squarederror"
ATE, ATT, OVERLAP = ESTIMANDS = "ate", "att", "overlap"
DEFAULT_DEPTH, DEFAULT_BINS = 4, 64
MAX_TIMES, MAX_CLASSES, MAX_FACTORS, MAX_CAUSES = 20_000, 100, 30, 10
ALIASES = {"features": "terms", "n_estimators": "num_boost_round", "learning_rate": "eta",
           "reg_lambda": "lambda", "reg_alpha": "alpha", "min_split_loss": "gamma"}
NO_FORMULA = "Terms are a list of columns and of products such as age:sex, not a formula"
VERSION = 6  # of the algorithms; see "Versions of analyses" in docs/protocol.md


@dataclasses.dataclass(frozen=True)
class Analysis:
    """
    options: the keys of its kind, with their defaults
    version: of the algorithms. Only a stored analysis has an older one
    differs_by_site: the columns whose differences between sites are real, and are not other units
    """

    kind: str
    dataset: str
    categories: dict[str, list[str]]
    options: dict[str, Any]
    version: int = VERSION
    preparation: Preparation = NONE
    differs_by_site: tuple[str, ...] = ()

    def __getitem__(self, key: str) -> Any:
        return self.options[key]

    @staticmethod
    def of(given: Any, version: int = VERSION) -> Analysis:
        """Takes a user's dict, whose numbers may be text, or what `fields` has returned."""
        if not isinstance(given, Mapping):
            raise AnabranchError('an analysis is a dict such as {"kind": "glm", ...}, or a YAML file')
        keys = _keys(given)
        kind = keys.take("kind", one_of(KINDS))
        if "formula" in given:
            raise AnabranchError(f"{kind} has no key 'formula'. {NO_FORMULA}; see docs/analyses.md")
        if "ties" in given and kind == COX:
            raise AnabranchError("cox has no key 'ties', because it always uses Efron's method: remove it")
        dataset, declared = keys.take("dataset", as_name, "train"), keys.take("categories", _categories, {})
        preparation = Preparation.of(keys.take("derive", lambda each: each, None),
                                     keys.take("where", lambda each: each, None))
        # Up to version 4, the categories were those of the selected rows. An app gets their indices.
        categories = preparation.remaining(declared) if version > 4 and kind != APP else declared
        keys.given["categories"] = categories  # from which trees take their classes
        analysis = Analysis(kind, dataset, categories, _OPTIONS[kind](keys), version, preparation,
                            tuple(keys.take("differs_by_site", as_names, ())))
        keys.require_all_used(kind)
        analysis._require_small()
        analysis = analysis._with_used(declared if version > 4 else {})
        analysis._require_consistent()
        return analysis

    def _require_small(self) -> None:
        """Comes before the checks whose work grows with the question."""
        is_new = self.version > 4  # a stored analysis may exceed the later limits
        for term in [*self.options.get("terms", ()), *(self.propensity or {}).get("terms", ())]:
            if is_new and term.count(":") >= MAX_FACTORS:
                raise AnabranchError(f"a term multiplies at most {MAX_FACTORS} columns: shorten the one that "
                                     f"begins with {term[:40]!r}")
        if len(columns := self.columns) > MAX_COLUMNS:
            raise AnabranchError(f"an analysis has at most {MAX_COLUMNS:,} columns")
        if is_new:
            self.preparation.require_few_sources([*columns, *self.preparation.selecting])

    def _with_used(self, declared: Mapping[str, list[str]]) -> Analysis:
        """Keeps the derived columns that it uses, and in `categories` only those of its own columns."""
        columns = self.columns
        used = self.preparation.for_columns(columns).declaring(declared, self.differs_by_site)
        used.require_declared_lists()
        others = {*self.preparation.derived, *used.closure([*columns, *used.selecting])} - set(columns)
        listed = {name: values for name, values in self.categories.items() if name not in others}
        return dataclasses.replace(self, categories=listed | used.categories(listed, columns),
                                   preparation=used)

    def at_sites(self, sites: Sequence[str]) -> Analysis:
        """Gives "@site" its categories. sites: those with complete rows"""
        if not self.has_site:
            return self
        listed = self.categories.get(SITE) or sorted(sites)
        if others := sorted(set(sites) - set(listed)):
            raise ShareableError(f"the categories of {SITE} lack {', '.join(others)}: list all sites, or "
                                 "none")
        if len(sites) < 2:
            raise ShareableError(f"{SITE} needs two sites with complete rows: add sites, or remove it")
        return dataclasses.replace(self, categories=self.categories | {SITE: [
            each for each in listed if each in sites]})

    @property
    def has_site(self) -> bool:
        return SITE in self.columns

    @property
    def only_adjusts(self) -> bool:
        """Whether "@site" is a plain term of a GLM, so that each site can keep its intercept to itself."""
        others = [term for term in self.terms if term != (SITE,)]
        return (self.kind == GLM and self.version > 5 and 0 < len(others) < len(self.terms)
                and not any(SITE in term for term in others) and not self.has_bounded_link)

    @property
    def has_bounded_link(self) -> bool:
        """Whether some coefficients give impossible means, or some outcomes an impossible intercept."""
        return self.options.get("link") in ("log", "identity", "inverse", "sqrt")

    @property
    def folds(self) -> int:
        return int(self.options.get("penalty", {}).get("folds", 0))

    @property
    def is_by_site(self) -> bool:
        """Whether the sums have to show each site's own totals."""
        return self.has_site and not self.only_adjusts

    def without_site(self) -> Analysis:
        """The other terms of an analysis that only adjusts for the site."""
        terms = [term for term in self["terms"] if term.strip() != SITE]
        return dataclasses.replace(self, options=self.options | {"terms": terms}, categories={
            name: values for name, values in self.categories.items() if name != SITE})

    @property
    def weight_column(self) -> str | None:
        return weights if isinstance(weights := self.options.get("weights"), str) else None

    @property
    def propensity(self) -> Document | None:
        return weights["propensity"] if isinstance(weights := self.options.get("weights"), dict) else None

    @property
    def balances_sites(self) -> bool:
        """Whether each site has an intercept of its own in the propensity model."""
        return SITE in (self.propensity or {}).get("terms", ())

    def propensity_model(self) -> Analysis:
        """The logistic regression of the treatment, without "@site"."""
        propensity = self.propensity or {}
        return dataclasses.replace(self, kind=GLM, options={
            "family": "binomial", "outcome": propensity["treatment"], "offset": None, "errors": "classical",
            "terms": [term for term in propensity["terms"] if term != SITE], "cluster": None})

    @property
    def marginal(self) -> str | None:
        """The column between whose values a GLM compares its mean prediction."""
        treatment = self.propensity["treatment"] if self.propensity and self.kind == GLM else None
        return self.options.get("marginal") or treatment

    @property
    def imputations(self) -> int:
        return int(missing["impute"]) if isinstance(missing := self.options.get("missing"), dict) else 0

    @property
    def imputable(self) -> list[str]:
        """The columns whose gaps are imputed. A linear imputation would flatten a spline or a square."""
        terms = [*self.terms, *(self.propensity_model().terms if self.propensity else ())]
        kept = {SITE, self.marginal, (self.propensity or {}).get("treatment"), *self.strata,
                *self._auxiliary.values(), *(name for term in terms for name in term if term.count(name) > 1)}
        return [name for name in dict.fromkeys(itertools.chain(*terms))
                if self.imputations and name not in kept and not self.preparation.knots(name)]

    @property
    def strata(self) -> set[str]:
        """The columns within whose values a Cox model compares rows."""
        return {SITE,
                *self.options.get("strata", ())} if self.options.get("baseline") == "stratified" else set()

    def fields(self) -> Document:
        return {"kind": self.kind, "dataset": self.dataset,
                "categories": self.categories | self.preparation.declared, **self.options,
                **self.preparation.fields(), **_stated(differs_by_site=list(self.differs_by_site))}

    def run_input(self) -> Document:
        return self.fields() | {"version": self.version}

    @staticmethod
    def read(stored: Any) -> Analysis:
        """Takes what `run_input` has returned."""
        fields = dict(stored) if isinstance(stored, Mapping) else {}
        if (version := fields.pop("version", 1)) not in range(1, VERSION + 1):
            raise AnabranchError(f"the analysis has version {str(version)[:20]}, and this release knows "
                                 f"versions up to {VERSION}: upgrade it")
        return Analysis.of(fields, version)

    @property
    def terms(self) -> list[tuple[str, ...]]:
        """Each is a product of columns."""
        return [tuple(map(str.strip, term.split(":"))) for term in self.options.get("terms", ())]

    @property
    def responses(self) -> list[str]:
        return [self[key] for key in ("outcome", "time", "event") if key in self.options]

    @property
    def modeled(self) -> str:
        """The outcome or event. A binary one with categories is named with the one that counts as 1."""
        name = str(self.options.get("outcome") or self["event"])
        is_binary = name in self.categories and self.options.get("objective") != MULTICLASS
        return f"{name} = {self.options.get('cause', self.categories[name][1])}" if is_binary else name

    @property
    def causes(self) -> list[str]:
        """The competing events, if there are several. The first category of the event is the censored one."""
        return causes if len(causes := self.categories.get(self.options.get("event", ""), [])[1:]) > 1 else []

    @property
    def columns(self) -> list[str]:
        return list(dict.fromkeys(columns_named(self.options)))

    @property
    def sources(self) -> list[str]:
        """The table's columns that it reads."""
        return self.preparation.sources([*self.columns, *self.preparation.selecting])

    @property
    def permission(self) -> str:
        return SHARED_COX if self.options.get("baseline") == "shared" else self.kind

    @property
    def advice(self) -> str:
        """Ends an error about a column that was not found. A name such as CD4+ is no error by itself."""
        is_formula = any(set("*+~(") & set(term) for term in self.options.get("terms", ()))
        return is_formula * f". {NO_FORMULA}"

    def _require_consistent(self) -> None:
        columns, used = self.columns, set(itertools.chain(*self.terms))
        for name in self.categories.keys() - set(columns):
            raise AnabranchError(f"categories has {name!r}, which the analysis does not use{self.advice}")
        for name in self.responses:
            if name in used or self.responses.count(name) > 1 or name == self.options.get("group"):
                raise AnabranchError(f"the column {name!r} is both explained and used to explain")
        for term in self.terms:
            if self.kind == BOOSTING and term[1:] or any(
                    count > 1 for name, count in collections.Counter(term).items()
                    if name in self.categories or name == SITE or self.preparation.knots(name)):
                raise AnabranchError(f"{':'.join(term)} cannot be a term: list its columns separately")
        for key, column in {"time": self.options.get("time"), **self._auxiliary}.items():
            if column in self.categories:
                raise AnabranchError(f"{key} must be a numeric column: remove {self[key]!r} from categories")
        for group in filter(None, [self.options.get("group"), *self.options.get("strata", ())]):
            if group != SITE and len(self.categories.get(group, ())) < 2:
                raise AnabranchError(f"list at least two groups of {group!r} under categories")
        if (cluster := self.options.get("cluster")) and (
                cluster in (*used, *self.responses, *self.categories, *self._auxiliary.values(),
                            *self._of_propensity)):
            raise AnabranchError(f"the cluster column {cluster!r} cannot have a second use")
        self._require_labels()
        self._require_places(used | set(self._of_propensity))
        if self.propensity:
            self._require_propensity(self.propensity["treatment"])
        if self.marginal:
            self._require_marginal(self.marginal)
        self._require_compatible()

    def _require_compatible(self) -> None:
        options = self.options
        family, errors = options.get("family"), options.get("errors", "classical")
        unusual = {"weights": "weights" in options, "marginal": self.marginal, "missing": self.imputations,
                   f"{errors} errors": errors != "classical", f"{SITE} in a term": self.has_site,
                   f"the {family} family": family in ("gamma", NEGATIVE_BINOMIAL), "link": "link" in options}
        of_penalty = unusual | {
            "weights": False, f"{SITE} in a term": self.is_by_site,
            f"the {family} family": family == NEGATIVE_BINOMIAL, "link": False,
            f"the {options.get('link')} link": self.has_bounded_link,
            f"{errors} errors": errors != ("robust" if "weights" in options else "classical")}
        conflicts = {"random": unusual | {"penalty": "penalty" in options},
                     "penalty": {"propensity weights": self.propensity} | of_penalty,
                     "link": {"an offset": self.has_bounded_link and options.get("offset")}}
        for key in filter(options.__contains__, conflicts):
            for other in filter(conflicts[key].get, conflicts[key]):
                raise AnabranchError(f"{key} does not work with {other}: remove one of them")
        if "meta_analysis" in self.options and (self.imputations or not any(
                len(term) == 2 and SITE in term for term in self.terms)):
            raise AnabranchError(f"meta_analysis needs effects by site, from a term such as treated:{SITE}, "
                                 "and no imputation")

    @property
    def _auxiliary(self) -> dict[str, str | None]:
        return {"offset": self.options.get("offset"), "weights": self.weight_column,
                "entry": self.options.get("entry")}

    @property
    def _of_propensity(self) -> list[str]:
        return self.propensity_model().columns if self.propensity else []

    def _require_propensity(self, treatment: str) -> None:
        model = self.propensity_model()
        if model.has_site or not model.terms:
            raise AnabranchError(f"in a propensity model, {SITE} can only be a plain term beside others")
        if self.options["group"] != treatment if "group" in self.options else (treatment,) not in self.terms:
            place = "the group" if "group" in self.options else "among the terms"
            raise AnabranchError(f"the weights balance the groups of {treatment!r}, so it must be {place}")
        for name in set(self.responses) & set(self.preparation.closure(model.columns)):
            raise AnabranchError(f"the propensity model cannot use {name!r}, which follows the treatment")
        dataclasses.replace(model, categories={name: values for name, values in self.categories.items()
                                               if name in model.columns})._require_consistent()

    def _require_marginal(self, name: str) -> None:
        if name == SITE or (name,) not in self.terms or self.preparation.knots(name):
            raise AnabranchError(f"marginal is {name!r}, but must be a term that is categorical, or 0 or 1")
        if self.propensity and name != self.propensity["treatment"]:
            raise AnabranchError("with propensity weights, the marginal effect is that of the treatment: "
                                 "remove marginal")
        sources = set(self.preparation.sources([name]))
        for other in {*itertools.chain(*self.terms), self["offset"] or name} - {name}:
            if sources <= set(self.preparation.sources([other])):
                raise AnabranchError(f"{other!r} cannot stay the same while {name!r} changes, because one is "
                                     f"derived from the other: use a product such as {name}:age instead")

    def _require_places(self, terms: set[str]) -> None:
        """Some columns fit only some keys."""
        others = {*self.responses, self.options.get("cluster"), *self._auxiliary.values()}
        for name in filter(self.preparation.knots, self.columns):
            if name in others or name not in terms or self.kind == BOOSTING:
                raise AnabranchError(f"the spline {name!r} can only be among the terms of glm or cox")
        if SITE in others or SITE in self.options.get("columns", ()) and self.kind == APP:
            raise AnabranchError(f"{SITE} can only be a term, a stratum or a group")
        if self.options.get("group") in self.options.get("columns", ()):
            raise AnabranchError(f"{self['group']!r} is the group, so remove it from columns")
        if self.options.get("entry") in self.responses:
            raise AnabranchError(f"entry needs a column of its own, and {self['entry']!r} has another use")
        for term in self.terms:
            if set(term) <= self.strata:
                raise AnabranchError(f"the model is stratified by {':'.join(term)}, which already adjusts "
                                     f"for it: use it only in products such as treated:{term[0]}")
        if self.has_site and self.permission == SHARED_COX:
            raise AnabranchError(f"{SITE} needs baseline: stratified")

    def _require_labels(self) -> None:
        label, cause = self.options.get("outcome") or self.options.get("event"), self.options.get("cause")
        if len(self.causes) > MAX_CAUSES:
            raise AnabranchError(f"{label!r} can have at most {MAX_CAUSES} causes: merge some with recode")
        if self.kind == COX and (cause or self.causes) and cause not in self.causes:
            raise AnabranchError(
                f"{label!r} has competing events, so cox needs a cause: one of {', '.join(self.causes)}"
                if self.causes
                else f"cause needs an event with several causes: list those of {label!r} under "
                "categories, after the value of censored rows")
        if self.causes:
            return
        wanted = {"binomial": 2, BINARY: 2, MULTICLASS: self.options.get("num_class")}.get(
            self.options.get("family") or self.options.get("objective") or BINARY)
        if label in self.categories and len(self.categories[label]) != wanted:
            raise AnabranchError(f"{label!r} needs {wanted} categories" if wanted
                                 else f"{label!r} must be a numeric column: remove it from categories")


def _keys(given: Mapping[Any, Any]) -> Keys:
    for alias, key in ALIASES.items():
        if alias in given and key in given:
            raise AnabranchError(f"the analysis has both {alias} and {key}: remove one")
    return Keys({ALIASES.get(key, key): value for key, value in given.items()}, "the analysis")


def _categories(value: Any) -> dict[str, list[str]]:
    if not isinstance(value, Mapping) or any(
            isinstance(each, (set, str)) or not isinstance(each, Iterable) for each in value.values()):
        raise ValueError('a list for each column, as in {"sex": ["F", "M"]}')
    if len(value) > MAX_COLUMNS:
        raise ValueError(f"lists for at most {MAX_COLUMNS:,} columns")
    listed = category_names({as_name(name): itertools.islice(values, MAX_BINS + 1)
                             for name, values in value.items()})
    for name, values in listed.items():
        if not (all(values) and 1 < len(set(map(normalized, values))) == len(values) <= MAX_BINS):
            raise ValueError(f"a list of 2 to {MAX_BINS:,} different values for {name!r}")
    return listed


def _times(value: Any) -> list[float]:
    times: list[float] = []
    if isinstance(value, Mapping):
        every, until = as_float(value.get("every")), as_float(value.get("until"))
        if len(value) == 2 and 0 < every <= until < every * MAX_TIMES < math.inf:
            # Exact fractions make a time such as 0.3 equal to the value that a file's 0.3 is read as.
            step = Fraction(str(every))
            times = [float(step * index) for index in range(math.ceil(Fraction(str(until)) / step))] + [until]
    elif isinstance(value, Iterable) and not isinstance(value, str):
        times = list(map(as_float, itertools.islice(value, MAX_TIMES + 1)))
    if not (0 < len(times) <= MAX_TIMES and 0 <= times[0] and times[-1] < math.inf
            and all(earlier < later for earlier, later in itertools.pairwise(times))):
        raise ValueError(f"up to {MAX_TIMES:,} ascending times from 0, as a list or as in "
                         '{"every": 30, "until": 720}')
    return times


def _stated(**options: Any) -> Document:
    """Leaves out the keys without a value."""
    return {key: value for key, value in options.items() if value}


def _errors(keys: Keys, default: str = "classical") -> tuple[str, str | None]:
    cluster = keys.take("cluster", as_name, None)
    errors = keys.take("errors", one_of(("classical", "robust", "clustered")),
                       "clustered" if cluster else default)
    if (errors == "clustered") != bool(cluster):
        raise AnabranchError("errors: clustered and the key cluster, which names a column, go together")
    return errors, cluster


def _weights(keys: Keys) -> Document:
    return _stated(weights=keys.take("weights", _column_or_propensity, None))


def _column_or_propensity(value: Any) -> str | Document:
    if isinstance(value, str):
        return as_name(value)
    if not (isinstance(value, Mapping) and list(value) == ["propensity"]
            and isinstance(value["propensity"], Mapping)):
        raise ValueError("a column, or a model such as {propensity: {treatment: treated, terms: [age, sex]}}")
    keys = Keys(value["propensity"], "weights.propensity", "weights.propensity.")
    found = {"treatment": keys.take("treatment", as_name), "terms": keys.take("terms", as_names),
             "estimand": keys.take("estimand", one_of(ESTIMANDS), ATE),
             **_stated(trim=keys.take("trim", number_in(1e-6, 0.25), None))}
    keys.require_all_used("weights.propensity")
    if "trim" in found and found["estimand"] == OVERLAP:
        raise AnabranchError("overlap weights are at most 1, so they need no trim: remove it")
    return {"propensity": found}


def _missing(keys: Keys) -> Document:
    def convert(value: Any) -> Document:
        if not (isinstance(value, Mapping) and list(value) == ["impute"]):
            raise ValueError("a number of imputations, as in {impute: 20}")
        return {"impute": Keys(value, "missing", "missing.").take("impute", number_in(5, 100, True))}

    return _stated(missing=keys.take("missing", convert, None))


def _penalty(keys: Keys) -> Document:
    def convert(value: Any) -> Document:
        if not isinstance(value, Mapping):
            raise ValueError("a mapping such as {l1_ratio: 1} for the lasso, or {l1_ratio: 0, lambda: 0.1}")
        own = Keys(value, "penalty", "penalty.")
        found = {"l1_ratio": own.take("l1_ratio", number_in(0, 1))}
        strength = own.take("lambda", number_in(1e-12, 1e12), None)
        found |= {"lambda": strength} if strength else {"folds": own.take("folds", number_in(3, 10, True), 5)}
        own.require_all_used("a penalty with lambda" if strength else "penalty")
        return found

    return _stated(penalty=keys.take("penalty", convert, None))


def _meta_analysis(keys: Keys) -> Document:
    return _stated(meta_analysis=keys.take("meta_analysis", one_of(("true", "false")), None) == "true")


def _glm(keys: Keys) -> Document:
    # Classical errors are wrong for sampling and propensity weights.
    errors, cluster = _errors(keys, "robust" if keys.given.get("weights") else "classical")
    if errors == "classical" and isinstance(keys.given.get("weights"), Mapping):
        raise AnabranchError("classical errors are wrong for propensity weights: remove errors")
    family = keys.take("family", one_of(FAMILIES))
    link = keys.take("link", one_of(LINKS[family]), None)
    return {"family": family, **_stated(link=link != LINKS[family][0] and link),
            "outcome": keys.take("outcome", as_name),
            "terms": keys.take("terms", as_names), "offset": keys.take("offset", as_name, None),
            "errors": errors, "cluster": cluster, **_weights(keys),
            **_stated(marginal=keys.take("marginal", as_name, None),
                      random=keys.take("random", one_of((SITE,)), None)),
            **_missing(keys), **_meta_analysis(keys), **_penalty(keys)}


def _cox(keys: Keys) -> Document:
    options = {"time": keys.take("time", as_name), "event": keys.take("event", as_name),
               "terms": keys.take("terms", as_names),
               "baseline": keys.take("baseline", one_of(("stratified", "shared")), "stratified"),
               **_stated(cause=keys.take("cause", normalized, None))}
    if options["baseline"] == "shared":
        options |= {"times": keys.take("times", _times),
                    "min_events": keys.take("min_events", number_in(1, 1e6, True), DEFAULT_MIN_CELL)}
    weights, strata = _weights(keys), keys.take("strata", as_names, [])
    errors, cluster = _errors(keys, "robust" if weights else "classical")
    if weights and (errors == "classical" or options["baseline"] == "shared"):
        raise AnabranchError("a weighted Cox model needs baseline: stratified, and no classical errors")
    more = _stated(strata=strata, entry=keys.take("entry", as_name, None),
                   errors=errors != "classical" and errors, cluster=cluster, **weights, **_missing(keys),
                   **_meta_analysis(keys), **_penalty(keys))
    if more and options["baseline"] == "shared":
        raise AnabranchError(f"{min(more)} needs baseline: stratified")
    # Every stratum lies within one site, so "@site" adds nothing.
    return options | _stated(**more | {"strata": [name for name in strata if name != SITE]})


def _kaplan_meier(keys: Keys) -> Document:
    options = {"time": keys.take("time", as_name), "event": keys.take("event", as_name),
               "group": keys.take("group", as_name, None), "times": keys.take("times", _times)}
    horizons = number_in(min(filter(None, options["times"]), default=1), options["times"][-1])
    return options | _weights(keys) | _stated(restricted_mean=keys.take("restricted_mean", horizons, None))


def _boosting(keys: Keys) -> Document:
    outcome = keys.take("outcome", as_name)
    labels = len(_categories(keys.given.get("categories") or {}).get(outcome, ()))
    objective = keys.take("objective", one_of(OBJECTIVES),
                          MULTICLASS if labels > 2 else BINARY if labels else REQUIRED)
    options = {
        "outcome": outcome, "terms": keys.take("terms", as_names), "objective": objective,
        "num_boost_round": keys.take("num_boost_round", number_in(1, 10_000, True), 100),
        "max_depth": keys.take("max_depth", number_in(1, 10, True), DEFAULT_DEPTH),
        "max_bin": keys.take("max_bin", number_in(2, 256, True), DEFAULT_BINS),
        "eta": keys.take("eta", number_in(1e-6, 1), 0.3),
        **{key: keys.take(key, number_in(0, 1e30), default)
           for key, default in (("min_child_weight", 1.0), ("lambda", 1.0), ("alpha", 0.0), ("gamma", 0.0))},
        "early_stopping_rounds": keys.take("early_stopping_rounds", number_in(1, 10_000, True), None)}
    options["validation_fraction"] = keys.take("validation_fraction", number_in(0.01, 0.5),
                                               0.2 if options["early_stopping_rounds"] else None)
    if objective == MULTICLASS:
        classes = number_in(2, MAX_CLASSES, True)
        options["num_class"] = keys.take("num_class", classes, labels or REQUIRED)
        if labels > MAX_CLASSES:
            raise AnabranchError(f"{outcome!r} can have at most {MAX_CLASSES} classes")
    return options


def _app(keys: Keys) -> Document:
    return {"columns": keys.take("columns", as_names),
            **_stated(missing=keys.take("missing", one_of(("keep",)), None))}


def _table_one(keys: Keys) -> Document:
    return {"columns": keys.take("columns", as_names), "group": keys.take("group", as_name, None),
            **_weights(keys)}


_OPTIONS = {GLM: _glm, COX: _cox, KAPLAN_MEIER: _kaplan_meier, BOOSTING: _boosting, TABLE_ONE: _table_one,
            APP: _app}
