# SPDX-License-Identifier: Apache-2.0
"""What a site permits of `where`, `derive` and "@site"."""

import itertools

import numpy as np
import pytest
from analysis_sites import fitted, pd, tables

from anabranch import PrivacyFloor
from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.evaluations.fitted_models import site_of
from anabranch._questions.statistics import Statistics
from anabranch._questions.totals.prepared_query import query_of
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import ANALYSIS, objection
from anabranch._site.question_text import words_of

GLM = {"kind": "glm", "family": "gaussian", "outcome": "cost"}


@pytest.mark.parametrize(("seed", "limits"), list(itertools.product(range(4), [Limits(), Limits(5)])))
def test_no_derived_column_sets_a_few_rows_apart(seed, limits):
    random, sites = np.random.default_rng(seed), tables(seed, {"a": 150, "b": 200, "c": 300})
    few = int(random.integers(1, 5))
    for name, rows in sites.items():
        icu = random.integers(0, 2, len(rows))
        sites[name] = rows.assign(icu=icu,
                                  vent=np.where((np.arange(len(rows)) < few) & (name == "b"), 1 - icu, icu))
    costs = np.sort(np.concatenate([each.cost for each in sites.values()]))
    attempts = {
        "a cut point": {"x": {"cut": "cost", "at": costs[-few]}},
        "two cut points": {"x": {"cut": "cost", "at": [costs[300], costs[300 + few]]}},
        "knots": {"x": {"spline": "cost", "knots": [costs[0] - 2, costs[0] - 1, costs[few]]}},
        "a pole": {"x": {"ratio": ["huge", "y"]}, "y": {"scale": "cost", "subtract": costs[300] + 1e-6}},
        "a rounded relation": {"x": {"scale": "y", "divide": 3}, "y": {"sum": ["exposure", "z"]},
                               "z": {"difference": ["icu", "vent"]}}}
    for derive in attempts.values():
        with pytest.raises(RefusalError):
            fitted(sites, GLM | {"outcome": "pressure", "terms": ["x", "exposure"], "derive": derive}, limits)
    with pytest.raises(RefusalError):  # the category is common, but not at one site
        fitted({name: rows.assign(icu=rows.icu * ((name != "a") | (rows.icu.cumsum() <= few)))
                for name, rows in sites.items()}, GLM | {"terms": ["icu:@site"]}, limits)


def with_pole(rows, beside):
    random = np.random.default_rng(rows)
    table = pd.DataFrame({"age": random.uniform(20, 80, rows), "lab": random.normal(100, 20, rows),
                          "cost": random.normal(size=rows)})
    return table, {"gap": {"scale": "age", "subtract": table.age[rows // 3] - 1e-9 if beside else -5},
                   "ratio": {"ratio": ["lab", "gap"]}, "x": {"scale": "ratio", "subtract": 1e6}}


@pytest.mark.parametrize("rows", [12, 300, 120_000])
@pytest.mark.parametrize("run", ["statistics", "table1", "evaluation"])
def test_no_kind_of_run_shows_the_row_beside_a_pole(tmp_path, rows, run):
    def start(table, derive, limits):
        if run == "statistics":
            return Statistics(table, query_of("train", "x", None, derive, None), limits)
        if run == "table1":
            analysis = Analysis.of({"kind": "table1", "columns": "x", "derive": derive})
            return kinds.start(analysis, kinds.rows_of(table, analysis), limits)
        model = FittedModel.of(Analysis.of(GLM | {"terms": ["x"], "derive": derive}), {"params": [0., 1]})
        return site_of(model, model.rows(table), PrivacyFloor(), limits)

    start(*with_pole(rows, False), Limits())
    start(*with_pole(rows, True), NO_LIMITS)
    with pytest.raises(RefusalError, match="outweigh all others in 'x'"):
        start(*with_pole(rows, True), Limits())


ASKED = Analysis.of(GLM | {"terms": ["x", "@site"],
                           "derive": {"x": {"log": "lab"}, "y": {"cut": "age", "at": 18}},
                           "where": {"y": {"in": ">=18"}}}).run_input()
OPT_INS = ["analyses: {train: {glm: [cost, lab, age]}}", "derive: {train: [lab, age]}",
           "where: {train: [age]}"]


@pytest.mark.parametrize(("count", "cause"), [
    (0, "analyses.train.glm in site.yaml lacks cost, lab, age"),
    (1, "derive.train in site.yaml lacks lab, age"),
    (2, "where.train in site.yaml lacks age"), (3, "None")])
def test_a_site_opts_in_by_the_columns_of_its_table(tmp_path, count, cause):
    (tmp_path / "site.yaml").write_text("\n".join(["data: {train: rows.csv}", *OPT_INS[:count]]))
    assert cause in str(objection(SiteConfig.read(tmp_path / "site.yaml"), ANALYSIS, ASKED, None, "masked"))


def test_a_site_can_read_all_of_it_before_it_approves():
    words = words_of(ANALYSIS, ASKED)
    assert {"computes x as the natural logarithm of lab",
            "uses only the rows in which y is one of >=18"} <= set(words)
    by_site = words_of(ANALYSIS, ASKED | {"terms": ["x", "@site", "x:@site"]})
    assert [any("this site's own totals" in line for line in each)
            for each in (words, by_site)] == [False, True]


@pytest.mark.parametrize(("derivation", "sentence"), [
    ({"scale": "a", "subtract": -60, "divide": 2.5}, "a, minus -60, divided by 2.5"),
    ({"scale": "a", "multiply": 3}, "a, times 3"), ({"sum": ["a", "b, c"]}, 'the sum of a, "b, c"'),
    ({"difference": ["a", "b"]}, "a minus b"), ({"ratio": ["a", "b"]}, "a divided by b"),
    ({"days": ["a", "b"]}, "the days from a to b"),
    ({"spline": "a", "knots": [1, 2, 3.5]}, "a natural cubic spline of a with the knots 1, 2, 3.5"),
    ({"cut": "a", "at": [5, 7]}, "the interval of a between the cut points 5, 7, named <5, 5 to <7, >=7"),
    ({"recode": "a", "to": {"x": [1, "2); y"], "y": 3}, "other": "z"},
     'a recoded: x for (1, "2); y"); y for (3); z for all other values')])
def test_a_derived_column_is_shown_as_a_sentence(derivation, sentence):
    asked = Analysis.of(GLM | {"terms": ["new"], "derive": {"new": derivation}}).run_input()
    assert f"computes new as {sentence}" in words_of(ANALYSIS, asked)


@pytest.mark.parametrize(("criterion", "sentence"), [
    ({"min": 18, "below": 65.5}, "at least 18 and below 65.5"), ({"missing": False}, "known"),
    ({"above": "2020-01-31", "max": "2021-01-01"}, "above 2020-01-31 and at most 2021-01-01"),
    ({"not_in": ["icu", "a, b"], "missing": True}, 'missing, or none of icu, "a, b"'),
    ({"missing": True}, "missing"), ({"in": "icu", "missing": False}, "one of icu")])
def test_a_criterion_is_shown_as_a_sentence(criterion, sentence):
    asked = Analysis.of(GLM | {"terms": ["x"], "where": {"a": criterion}}).run_input()
    assert f"uses only the rows in which a is {sentence}" in words_of(ANALYSIS, asked)


@pytest.mark.parametrize(("opt_ins", "remedy"), [
    (["analyses: {train: {cox: [cost, lab, age]}}"],
     "ask the site to permit glm on cost, lab, age, or leave this site out"),
    (["analyses: {train: {glm: [cost, age]}}"], "ask the site to permit lab, or leave it out"),
    (OPT_INS[:2], "ask the site to permit age under where, or change where")])
def test_the_remedy_names_what_the_site_has_not_permitted(tmp_path, opt_ins, remedy):
    (tmp_path / "site.yaml").write_text("\n".join(["data: {train: rows.csv}", *opt_ins]))
    config = SiteConfig.read(tmp_path / "site.yaml")
    assert objection(config, ANALYSIS, ASKED, None, "masked").remedy == remedy
