# SPDX-License-Identifier: Apache-2.0
"""How a study's file becomes its analyses, and what its errors say."""

import itertools
import re
from unittest import mock

import numpy as np
import pytest

from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.studies import results
from anabranch._questions.studies.criteria import both
from anabranch._questions.studies.definition import MAX_ENTRIES, Study
from anabranch._questions.studies.given import read_question
from anabranch._tables.criteria import Criterion
from anabranch.errors import AnabranchError

STUDY = """\
cohort:
  where: {age: {min: 18, max: 95}}
  derive: {log_creatinine: {log: creatinine}}
  categories: {treated: [0, 1], sex: [F, M]}
analyses:
  baseline: {kind: table1, group: treated, columns: [age, sex]}
  main:
    kind: glm
    family: binomial
    outcome: died
    terms: [treated, age, log_creatinine]
    errors: robust
  older: {like: main, where: {age: {min: 65}, sex: {in: [F]}}}
  plain: {like: older, errors: null, where: null, terms: [treated, "sex:age"]}
  numbers: {kind: statistics, columns: [age, sex], histograms: {age: [0, 100, 10]}}
  check: {kind: evaluation, model: main}
"""


def read(tmp_path, text=STUDY, encoding="utf-8"):
    (tmp_path / "study.yaml").write_text(text, encoding)
    return read_question(tmp_path / "study.yaml", False)


def test_an_analysis_has_the_cohort_and_the_keys_that_it_copies(tmp_path):
    entries = (study := read(tmp_path)).entries
    model = {"kind": "glm", "family": "binomial", "outcome": "died"}

    assert entries["older"].question == Analysis.of(model | {
        "terms": ["treated", "age", "log_creatinine"], "errors": "robust",
        "derive": {"log_creatinine": {"log": "creatinine"}},
        "categories": {"treated": [0, 1], "sex": ["F", "M"]},
        "where": {"age": {"min": 65, "max": 95}, "sex": {"in": ["F"]}}})
    assert entries["plain"].question == Analysis.of(model | {
        "terms": ["treated", "sex:age"], "categories": {"treated": [0, 1], "sex": ["F", "M"]},
        "where": {"age": {"min": 18, "max": 95}}})
    assert [(each.name, each.categories, each.bins) for each in entries["numbers"].question.columns] == [
        ("age", None, 10), ("sex", ["F", "M"], 100)]
    assert entries["check"].fields() == {"model": "main", "dataset": "test"}
    assert Study.read(study.run_input()).run_input() == study.run_input()


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows_reads_the_same(tmp_path, encoding):
    assert read(tmp_path, STUDY.replace("\n", "\r\n"), encoding) == read(tmp_path)


@pytest.mark.parametrize("old, new, error", [
    ("family: binomial", "family: binomal", "line 9: analyses.main.family: family is 'binomal', but must be"),
    ("errors: robust", "erors: robust", "line 12: analyses.main.erors: glm has no key 'erors'"),
    ("    outcome: died\n", "", "line 7: analyses.main: the analysis needs the key outcome"),
    ("outcome: died", "outcome: age", "line 10: analyses.main.outcome: the column 'age' is both"),
    ("min: 18", "least: 18", "line 2: cohort.where.age (in baseline): where.age has no key 'least'"),
    ("min: 65", "min: 96", "line 13: analyses.older.where.age: where.age is an empty range"),
    ("min: 65", "in: [65]", "line 13: analyses.older.where.age: where.age must be of the same kind"),
    ("{log: creatinine}", "{logs: creatinine}", "line 3: cohort.derive.log_creatinine (in baseline): "),
    ("like: main", "like: mian", "line 13: analyses.older.like: there is no analysis 'mian'"),
    ("like: main", "like: plain", "line 14: analyses.plain.like: older would be a copy of itself"),
    ("sex: [F, M]", "sex: [F, M], ward: [a, b]", "line 4: cohort.categories.ward: no analysis uses"),
    ("model: main", "model: numbers", "line 16: analyses.check.model: model is 'numbers', but must be"),
    ("model: main", "model: baseline", "line 16: analyses.check"),
    ("kind: statistics", "kind: app", "line 15: analyses.numbers.kind: kind is app, and a study runs no"),
    ("{age: [0, 100", "{sex: [0, 100", "line 15: analyses.numbers.histograms: histograms has 'sex'"),
    ("[0, 100, 10]", "[100, 0]", "line 15: analyses.numbers.histograms.age: the histogram of 'age' needs"),
    ("sex: [F, M]", "sex: [F, F]", "line 4: cohort.categories.sex: the column 'sex' needs"),
    ("sex: [F, M]", "sex: F", "line 4: cohort.categories.sex: categories is 'F', but must be a list"),
    ("  check:", "  ../check:", "line 16: analyses.../check: '../check' cannot be the name"),
    ("  check:", "  MAIN:", "line 16: analyses.MAIN: 'MAIN' is the name of an earlier analysis"),
    ("  check:", "  main:", "line 16: main is set twice"),
    ("{kind: evaluation, model: main}", "main", "line 16: analyses.check: expected entries"),
    ("cohort:", "kohort:", "line 1: kohort: a study has only the keys cohort and analyses"),
    ("cohort:\n", "cohort:\n  offset: x\n", "line 2: cohort.offset (in baseline): table1 has no key")])
def test_an_error_names_the_analysis_the_key_and_the_line(tmp_path, old, new, error):
    with pytest.raises(AnabranchError, match=re.escape(f"study.yaml, {error}")):
        read(tmp_path, STUDY.replace(old, new))


def test_the_number_of_analyses_is_limited():
    def study(count):
        return read_question({"analyses": {f"t{each}": {"kind": "table1", "columns": ["age"]}
                                           for each in range(count)}}, False)

    assert len(study(MAX_ENTRIES).entries) == 100
    for count in 0, 101, 100_000:
        with pytest.raises(AnabranchError, match=f"^analyses: a study has 1 to 100 .* has {count:,}"):
            study(count)


RANGES = [{"min": 2}, {"above": 2}, {"max": 4}, {"below": 4}, {"min": 1, "below": 3}, {"min": 4, "max": 5}]
LISTS = [{"in": ["1", "2"]}, {"in": ["2", "3"]}, {"in": ["4"]}, {"not_in": ["2"]}, {"not_in": ["3", "4"]}]


@pytest.mark.parametrize("criteria", [RANGES, LISTS])
def test_a_criterion_on_top_of_another_selects_the_rows_that_meet_both(criteria):
    values = np.array([0, 1, 2, 3, 4, 5, 6, np.nan])

    def rows(fields):
        own = Criterion.of("x", fields)
        indices = [[*own.values, f"{each:g}"].index(f"{each:g}") for each in values]
        return own.holds(np.where(np.isnan(values), np.nan, indices) if own.values else values)

    choices = [*criteria, *(each | {"missing": True} for each in criteria),
               {"missing": True}, {"missing": False}]
    for first, second in itertools.product(choices, repeat=2):
        expected = rows(first) & rows(second)
        try:
            assert rows(both("x", first, second)).tolist() == expected.tolist(), (first, second)
        except AnabranchError:
            assert not expected[:-1].any(), (first, second)


def test_a_warning_that_analyses_share_is_given_once(tmp_path):
    study, note = read(tmp_path), "5 to 10 further rows were left out"
    with mock.patch.object(results.reports, "report", lambda *_: {"notes": [note]}):
        outcome = {name: {"error": "no"} if name in ("numbers", "check") else {} for name in study.entries}
        notes = results.report(study, {"result": outcome}, ["north"])["notes"]

    assert notes[2:] == [f"baseline, main, older, plain: {note}"]
