# SPDX-License-Identifier: Apache-2.0
"""Puts what an analysis, a statistics run or the evaluation of a fitted model asks into plain words.

Every field of the question gets a line. One that has no words here is shown under its own name.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterable, Iterator, Mapping
from fractions import Fraction
from typing import Any

from anabranch._base.documents import Document
from anabranch._questions.analyses import question_keys
from anabranch._questions.analyses.definition import EVALUATION, TABLE_ONE, Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.unit_check import PROFILES
from anabranch._questions.studies.definition import Evaluation, Study
from anabranch._questions.studies.stored import is_study
from anabranch._questions.totals.prepared_query import preparation_of, read_query
from anabranch._questions.totals.query import Query
from anabranch._site import study_text
from anabranch._site.policy.permissions import STATISTICS
from anabranch._site.policy.site_rules import ANALYSIS
from anabranch._tables.criteria import Criterion
from anabranch._tables.derivations import RECODE, SCALE, Derivation, number_text
from anabranch._tables.preparation import Preparation

WORDS = question_keys.WORDS | {
    PROFILES: "stops if this site has another unit in",
    "params": "coefficients", "base_score": "prediction before the first tree", "trees": "number of trees"}
TABLE_WORDS = {"columns": "summarizes", "group": "for each value of"}
_PREPARED = "derive", "where"
FUNCTIONS = {
    "log": "the natural logarithm of {0}", "sum": "the sum of {names}", "difference": "{0} minus {1}",
    "ratio": "{0} divided by {1}", "days": "the days from {0} to {1}",
    "cut": "the interval of {0} between the cut points {points}, named {labels}",
    "known": "1 if {0} has a value, and 0 otherwise",
    "earliest": "which of the dates {names} is the earliest, named {labels}",
    "since": "the days from {last} to the earliest of the dates {others}",
    "spline": "a natural cubic spline of {0} with the knots {points}"}
SCALING = {"subtract": "minus", "multiply": "times", "divide": "divided by"}
BOUNDS = {"min": "at least", "above": "above", "max": "at most", "below": "below"}
MEANINGS = {
    "kind": {"glm": "a regression", "cox": "a Cox regression of survival", "kaplan-meier": "survival curves",
             "boosting": "boosted decision trees", "table1": "counts, means and quartiles by group",
             "app": "whatever the app's code adds up"},
    "family": {"binomial": "yes or no, so a logistic regression", "poisson": "a count",
               "gaussian": "a number, so a linear regression", "gamma": "a positive number"},
    "baseline": {"stratified": "one for each site", "shared": "one for all sites"},
    "objective": {"binary:logistic": "predicts yes or no", "multi:softprob": "predicts one of the classes",
                  "reg:squarederror": "predicts a number"}}


def is_question(task: str, has_app: bool) -> bool:
    """Whether the run's input says what it computes. Otherwise only its code does."""
    return task in (STATISTICS, ANALYSIS) or task == EVALUATION and not has_app


def words_of(task: str, given: Document | None) -> list[str]:
    """The lines contain users' text as it is. Raises AnabranchError if the input cannot be read."""
    if task == STATISTICS:
        return list(_statistics(read_query(given)))
    if task == ANALYSIS and is_study(given):
        return list(study_text.whole(words_by_name(given)))
    if task == ANALYSIS:
        analysis = Analysis.read(given)
        return [*_analysis(analysis), *["@site shows this site's own totals"] * analysis.is_by_site]
    model = FittedModel.read(given)
    fit = {key: len(value) if key == "trees" else list(value) if key == PROFILES else value
           for key, value in model.fit.items()}
    return ["scores the predictions of a fitted model against the outcome",
            *["counts the rows that each criterion excludes"] * bool(model.analysis.preparation.criteria),
            *_lines({"dataset": (given or {}).get("dataset")}), "the model:",
            *(f"  {line}" for line in (*_analysis(model.analysis), *_lines(fit)))]


def words_by_name(study: Document | None) -> dict[str, list[str]]:
    return {name: [f"scores the predictions of the model {own.model} against the outcome",
                   *["fits that model again, and scores each site by the fit of the others"] * own.leaves_out,
                   *_lines({"dataset": own.dataset}), *_preparation(own.analysis.preparation)]
            if isinstance(own := entry.question, Evaluation) else words_of(entry.task, entry.fields())
            for name, entry in Study.read(study).entries.items()}


def listed(names: Iterable[object]) -> str:
    return ", ".join(map(_name, names))


def _name(name: object) -> str:
    """Quotes keep one name from passing for several."""
    text = str(name)
    return json.dumps(text, ensure_ascii=False) if text != text.strip() or set(text) & set(',;()"') else text


def _analysis(analysis: Analysis) -> Iterator[str]:
    fields = analysis.fields()
    categories = fields.pop("categories")
    if analysis.kind == TABLE_ONE:
        fields = {TABLE_WORDS.get(key, key): value for key, value in fields.items()}
    yield from _lines({key: value for key, value in fields.items() if key not in _PREPARED})
    yield from _preparation(analysis.preparation)
    yield from (f"categories of {_name(name)}: {listed(values)}" for name, values in categories.items())
    yield from _lines({each.name: getattr(analysis, each.name) for each in dataclasses.fields(analysis)
                       if each.name not in (*fields, "categories", "options", "preparation")})


def _preparation(preparation: Preparation) -> Iterator[str]:
    for name, derivation in preparation.derived.items():
        yield f"computes {_name(name)} as {_derivation(derivation)}"
    for criterion in preparation.criteria:
        yield f"uses only the rows in which {_name(criterion.column)} is {_criterion(criterion)}"


def _derivation(derivation: Derivation) -> str:
    fields, names = derivation.fields, [_name(each.name) for each in derivation.inputs]
    if derivation.function == SCALE:
        return ", ".join([names[0], *(f"{words} {number_text(fields[key])}"
                                      for key, words in SCALING.items() if key in fields)])
    if derivation.function == RECODE:
        rules = [f"{_name(new)} for ({listed(old)})" for new, old in fields["to"].items()]
        rules += [f"{_name(fields['other'])} for all other values"] if "other" in fields else []
        return f"{names[0]} recoded: {'; '.join(rules)}"
    points = ", ".join(map(number_text, fields.get("at") or fields.get("knots", ())))
    return FUNCTIONS["since" if "since" in fields else derivation.function].format(
        *names, names=", ".join(names), others=", ".join(names[:-1]), last=names[-1], points=points,
        labels=listed(derivation.labels or ()))


def _criterion(criterion: Criterion) -> str:
    fields = criterion.fields
    text = " and ".join(f"{words} {number_text(fields[key])}"
                        for key, words in BOUNDS.items() if key in fields)
    if criterion.values:
        text = f"{'one' if 'in' in fields else 'none'} of {listed(criterion.values)}"
    return ", or ".join(filter(None, ["missing" if fields.get("missing") else "", text])) or "known"


def _statistics(query: Query) -> Iterator[str]:
    fields, names, details = dataclasses.asdict(query), [], []
    for column in fields.pop("columns"):
        name, categories, low, high, bins = map(column.pop, ("name", "categories", "low", "high", "bins"))
        names.append(_name(name) + (f" ({listed(categories)})" if categories else ""))
        span = ("a range that follows from the data" if low is None
                else f"{number_text(low)} to {number_text(high)}")
        details.append(f"{_name(name)}: " + "; ".join([
            "the number of rows in each category, and of missing values" if categories else
            f"counts, mean, standard deviation, quantiles, and a histogram of {bins} bins over {span}",
            *_lines(column)]))
    yield from (f"summarizes {', '.join(names)}", *details, *_preparation(preparation_of(query)),
                *_lines({key: value for key, value in fields.items() if key not in _PREPARED}))


def _lines(fields: Mapping[str, Any]) -> Iterator[str]:
    for key, value in question_keys.flattened(fields).items():
        if value is not None and value != ():
            values = value if isinstance(value, (list, tuple)) else [value]
            text = _times(value) if key == "times" else listed(values)
            meaning = MEANINGS.get(key, {}).get(text)
            yield f"{WORDS.get(key, key)}: {text}{f' ({meaning})' if meaning else ''}"


def _times(times: list[float]) -> str:
    """Shortens only equal steps, because two close times can single out a row."""
    exact = [Fraction(str(each)) for each in times]
    count = next((index for index in range(2, len(exact))
                  if exact[index] - exact[index - 1] != exact[1] - exact[0]), len(exact))
    if count < 4:
        return ", ".join(map(number_text, times))
    step = number_text(float(exact[1] - exact[0]))
    return ", ".join([f"{number_text(times[0])} to {number_text(times[count - 1])} in steps of {step}",
                      *map(number_text, times[count:])])
