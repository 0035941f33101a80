# SPDX-License-Identifier: Apache-2.0
"""A key that questions.json lacks would be missing from the audit record's columns."""

import pytest

from anabranch._questions.analyses.definition import KINDS, Analysis
from anabranch._questions.analyses.question_keys import DESCRIPTION, flattened
from anabranch._site.question_text import FUNCTIONS
from anabranch._tables.derivations import RECODE, SCALE

SURVIVAL = {"time": "t", "event": "e"}
QUESTIONS = [
    ({"kind": "glm", "family": "poisson", "outcome": "y", "terms": ["a : b"], "offset": "o", "cluster": "c",
      "weights": "w"}, "yabocw"),
    ({"kind": "cox", **SURVIVAL, "terms": ["a"], "strata": ["s"], "entry": "n", "cluster": "c",
      "categories": {"s": ["1", "2"]}}, "teacns"),
    ({"kind": "cox", **SURVIVAL, "terms": ["a"], "baseline": "shared", "times": [1, 2]}, "tea"),
    ({"kind": "kaplan-meier", **SURVIVAL, "times": [1], "group": "g", "categories": {"g": ["1", "2"]}},
     "teg"),
    ({"kind": "boosting", "objective": "multi:softprob", "num_class": 3, "outcome": "y", "features": ["a"]},
     "ya"),
    ({"kind": "table1", "columns": ["a", "b"]}, "ab"),
    ({"kind": "glm", "family": "binomial", "outcome": "y", "terms": ["t"], "marginal": "t",
      "missing": {"impute": 5},
      "weights": {"propensity": {"treatment": "t", "terms": ["a:b", "@site"], "trim": 0.1}}}, "ytab"),
    ({"kind": "glm", "family": "binomial", "outcome": "y", "terms": ["a"], "penalty": {"l1_ratio": 1}}, "ya"),
    ({"kind": "glm", "family": "binomial", "outcome": "y", "terms": ["a"], "random": "@site"}, "ya"),
    ({"kind": "app", "columns": ["a"]}, "a")]


@pytest.mark.parametrize(("given", "columns"), QUESTIONS)
def test_every_key_is_described(given, columns):
    analysis = Analysis.of(given)

    assert flattened(analysis.options).keys() <= DESCRIPTION["keys"].keys()
    assert analysis.columns == list(columns)


def test_every_kind_and_function_is_covered():
    assert {given["kind"] for given, _ in QUESTIONS} == set(KINDS)
    assert set(DESCRIPTION["functions"]) == {*FUNCTIONS, RECODE, SCALE}
