# SPDX-License-Identifier: Apache-2.0
"""What a site permits of `where`, `derive` and "@site"."""

import errno
import itertools
import os
import pathlib
import shutil
from unittest import mock

import numpy as np
import pytest
from analysis_sites import fitted, pd, tables

from anabranch import AnabranchError, PrivacyFloor
from anabranch._base import documents
from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.scoring import ModelScorer
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.site import QuestionSite
from anabranch._questions.totals.prepared_query import query_of
from anabranch._questions.totals.statistics import SiteStatistics, left_out
from anabranch._questions.totals.subsets import FILE, SubsetRule
from anabranch._site import analysis_runs, failure, provenance
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import ANALYSIS, objection
from anabranch._site.question_text import words_of
from anabranch._site.worker_config import WorkerConfig
from anabranch._tables.csv_table import CsvTable
from anabranch._tables.preparation import Preparation
from anabranch._tables.tables import TableError

FIXTURE = pathlib.Path(__file__).parent / "fixtures/subsets-1"
GLM = {"kind": "glm", "family": "gaussian", "outcome": "cost"}


def rule(folder, where, derive=None, required=(), dataset="train", limit=None):
    return SubsetRule(folder / "rows.csv", Preparation.of(derive, where), required, limit, dataset,
                      folder / FILE)


def answers(*arguments, **options):
    try:
        (own := rule(*arguments, **options)).check()
        own.remember()
    except RefusalError:
        return False
    return True


@pytest.fixture
def folder(tmp_path):
    pd.DataFrame({"age": range(100),
                  "lab": [*[1] * 51, *[None] * 9, *[1] * 40]}).to_csv(tmp_path / "rows.csv")
    return tmp_path


@pytest.mark.parametrize("seed", range(6))
def test_no_two_answered_subsets_differ_by_a_few_rows(tmp_path, seed):
    random, limit = np.random.default_rng(seed), [None, 3, 10][seed % 3]
    rows = pd.DataFrame({"x": random.integers(0, 40, 80),
                         "ward": random.choice(list("abcd"), 80, p=[.6, .3, .06, .04])})
    rows.to_csv(tmp_path / "rows.csv", index=False)
    answered = [np.zeros(80, bool), np.ones(80, bool)]
    for _ in range(25):
        low, wards = int(random.integers(-5, 45)), list(random.choice(list("abcd"), random.integers(2, 5),
                                                                      False))
        mask = ((rows.x >= low) & rows.ward.isin(wards)).to_numpy()
        # The same rows can be asked for in other words.
        derive, criterion = [(None, {"x": {"min": low}}),
                             ({"y": {"scale": "x", "multiply": -1}}, {"y": {"max": -low}}),
                             ({"y": {"cut": "x", "at": low}}, {"y": {"in": f">={low}"}})][random.integers(3)]
        is_far = not any(0 < (mask ^ each).sum() < (limit or 5) for each in answered)
        assert answers(tmp_path, criterion | {"ward": {"in": wards}}, derive, limit=limit) == is_far
        answered += [mask] * is_far
    assert 4 < len(answered) < 27


def test_the_memory_outlasts_other_orders_names_and_columns(folder):
    shutil.copy(FIXTURE / FILE, folder)  # it has age >= 50, and a column that is gone
    pd.read_csv(folder / "rows.csv")[::-1].to_csv(folder / "rows.csv")
    assert not answers(folder, {"age": {"min": 52}})
    assert answers(folder, {"age": {"above": 49}}) and answers(folder, {"age": {"min": 52}}, limit=1)
    assert not answers(folder, {"age": {"min": 48}}, dataset="the same file")


def test_only_complete_rows_count_as_a_difference(folder):
    assert answers(folder, {"age": {"min": 50}}, required=["lab"])
    assert not answers(folder, {"age": {"min": 60}}, required=["lab"])


def test_a_subset_counts_once_it_is_answered_also_for_a_run_that_has_started(folder):
    first, second = rule(folder, {"age": {"min": 50}}), rule(folder, {"age": {"min": 51}})
    first.check()
    second.check()
    second.remember()
    with pytest.raises(RefusalError, match="has answered before"):
        first.remember()


def test_a_restricted_model_gets_the_rows_of_the_full_one(folder):
    adults, known = {"age": {"min": 57}}, {"lab": {"missing": False}}
    assert answers(folder, adults, required=["age"])
    assert not answers(folder, adults | known, required=["age"])
    assert answers(folder, adults, required=["age", "lab"]) and answers(folder, adults | known,
                                                                        required=["age"])
    assert not answers(folder, adults | known) and answers(folder, adults, required=["age"])


@pytest.mark.parametrize("known", [{}, {"lab": {"missing": False}}])
def test_an_answered_subset_still_meets_a_stricter_limit_and_another_spelling(folder, known):
    assert answers(folder, {"age": {"min": 14}}, required=["lab"])
    assert not answers(folder, {"age": {"min": 14}} | known, required=["lab"], limit=50)
    assert not answers(folder, {"AGE": {"min": 15}} | known, required=["lab"])


def test_a_damaged_memory_answers_nothing(folder):
    (folder / FILE).write_text('{"format": 1}')
    with pytest.raises(AnabranchError, match="damaged"):
        rule(folder, {"age": {"min": 50}}).check()


@pytest.mark.parametrize("problem", [OSError(errno.EIO, "Input/output error"), EOFError()])
def test_a_failed_read_never_lets_a_close_subset_pass(folder, problem):
    assert answers(folder, {"age": {"min": 50}})
    with mock.patch.object(CsvTable, "_text", autospec=True, side_effect=CsvTable._text) as text:
        assert not answers(folder, {"age": {"min": 51}})
    original = CsvTable._text
    for failing in range(text.call_count):
        effects = itertools.chain([mock.DEFAULT] * failing, [problem], itertools.repeat(mock.DEFAULT))
        read = mock.Mock(wraps=original, side_effect=effects)
        with (mock.patch.object(CsvTable, "_text", autospec=True, side_effect=read),
              pytest.raises(TableError) as raised):
            rule(folder, {"age": {"min": 51}}).check()
        assert failure.is_temporary(raised.value) == isinstance(problem, OSError)


@pytest.mark.parametrize(("low", "high", "criterion", "bad"), [
    ("1", "2", {"min": 2}, "n/k"), ("general", "icu", {"in": "icu"}, "ICU"),
    ("2020-01-01", "2021-01-01", {"min": "2020-06-01"}, "9999-12-31")])
def test_a_bad_cell_does_not_make_the_site_forget_a_subset(tmp_path, low, high, criterion, bad):
    def write(cells):
        pd.DataFrame({"id": range(100), "x": cells}).to_csv(tmp_path / "rows.csv")

    write([low] * 50 + [high] * 50)
    assert answers(tmp_path, {"x": criterion})
    write([low] * 50 + [high] * 49 + [bad])
    assert not answers(tmp_path, {"id": {"min": 52}})
    write([bad] * 100)
    assert answers(tmp_path, {"id": {"min": 52}})


def full_disk(*_):
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


@pytest.mark.parametrize("fails", ["anabranch._base._durable.sync_file",
                                   "anabranch._questions.totals.subsets.holding"])
def test_a_full_disk_answers_nothing_and_forgets_nothing(folder, fails):
    assert answers(folder, {"age": {"min": 20}})
    before, where = (folder / FILE).read_bytes(), {"age": {"min": 50}}
    site = SiteStatistics(folder / "rows.csv", query_of("train", "age", None, None, where),
                          subsets=rule(folder, where))
    for _ in range(2):
        with mock.patch(fails, full_disk), pytest.raises(AnabranchError) as raised:
            site([])
    assert failure.report(raised.value, folder, False) == {"temporary": True, "setback": "outage", "detail": (
        "the site cannot record the subset in subsets.json, so it does not answer yet: "
        + os.strerror(errno.ENOSPC))}
    assert (folder / FILE).read_bytes() == before and not list(folder.glob("*.unfinished"))

    assert site([])["rows"] == [50]
    assert not answers(folder, {"age": {"min": 21}}) and not answers(folder, {"age": {"min": 51}})


@pytest.mark.parametrize(("where", "rows"), [(None, 100), ({"age": {"min": 50}}, None)])
def test_provenance_lacks_the_size_of_a_subset_that_may_never_be_remembered(folder, where, rows):
    paths, analysis = {"train": folder / "rows.csv"}, {"kind": "table1", "columns": "age", "where": where}
    task = {"input": Analysis.of(analysis).run_input(), "max_memory": None, "min_cell": None}
    with mock.patch.object(QuestionSite, "take_part", full_disk), pytest.raises(OSError):
        analysis_runs.analyze(None, folder, WorkerConfig(task="analysis", **task), paths, PrivacyFloor(),
                              None)
    assert documents.read(folder / provenance.INPUTS)["rows"] == rows
    assert SiteStatistics(paths["train"], query_of("train", "age", None, None, where)).shared_rows == rows


@pytest.mark.parametrize("key", ["min_cell", "min_pooled_cell"])
@pytest.mark.parametrize(("cut", "rows"), [(90, 100), (91, None)])
def test_provenance_lacks_a_count_that_would_show_a_left_out_group(folder, key, cut, rows):
    analysis = {"kind": "table1", "group": "old", "columns": "lab",
                "derive": {"old": {"cut": "age", "at": cut}}}
    task = {"input": Analysis.of(analysis).run_input(), "max_memory": None, "min_cell": None, key: 10}
    with mock.patch.object(QuestionSite, "take_part", full_disk), pytest.raises(OSError):
        analysis_runs.analyze(None, folder, WorkerConfig(task="analysis", **task),
                              {"train": folder / "rows.csv"}, PrivacyFloor(), None)
    assert documents.read(folder / provenance.INPUTS)["rows"] == rows


@pytest.mark.parametrize("limits", [Limits(), Limits(is_masked=False), Limits(5)])
def test_the_flow_has_no_small_count(limits):
    sites = tables(1, {"a": 200, "b": 300, "c": 400})
    top = max(each.cost.max() for each in sites.values())
    result = fitted(sites, GLM | {"terms": ["huge"], "where": {"cost": {"below": top}, "age": {"min": 55}}},
                    limits)
    assert result.flow["excluded"][1] == 0 and "counted them under another" in result.notes[0]
    assert result.flow["remaining"][0] == 900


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
                for name, rows in sites.items()}, GLM | {"terms": ["icu", "@site"]}, limits)


def with_pole(rows, beside):
    random = np.random.default_rng(rows)
    table = pd.DataFrame({"age": random.uniform(20, 80, rows), "lab": random.normal(100, 20, rows),
                          "cost": random.normal(size=rows)})
    return table, {"gap": {"scale": "age", "subtract": table.age[rows // 3] - 1e-9 if beside else -5},
                   "ratio": {"ratio": ["lab", "gap"]}, "x": {"scale": "ratio", "subtract": 1e6}}


@pytest.mark.parametrize("rows", [12, 300, 120_000])
@pytest.mark.parametrize("run", ["statistics", "table1", "evaluation"])
def test_no_kind_of_run_shows_the_row_beside_a_pole(tmp_path, rows, run):
    def start(table, derive, min_cell=10):
        if run == "statistics":
            return SiteStatistics(table, query_of("train", "x", None, derive, None), min_cell=min_cell)
        if run == "table1":
            analysis = Analysis.of({"kind": "table1", "columns": "x", "derive": derive})
            return kinds.start(analysis, kinds.rows_of(table, analysis), Limits(min_cell))
        model = FittedModel.of(Analysis.of(GLM | {"terms": ["x"], "derive": derive}), {"params": [0., 1]})
        return ModelScorer("a", tmp_path, model, model.rows(table), PrivacyFloor(), min_cell, False, False)

    start(*with_pole(rows, False))
    start(*with_pole(rows, True), min_cell=1)
    with pytest.raises(RefusalError, match="outweigh all others in 'x'"):
        start(*with_pole(rows, True))


def test_statistics_judge_a_pole_by_the_sites_limit_and_the_values_that_they_sum():
    table, derive = with_pole(300, True)
    query = query_of("train", "x", None, derive, None)
    with pytest.raises(RefusalError, match="outweigh"):  # a site that has set no limit
        SiteStatistics(table, query, subsets=SubsetRule(table, Preparation(), (), None))
    SiteStatistics(table, query_of("train", [], None, derive | {"band": {"cut": "x", "at": 0}}, None), 1, 10)
    table.loc[left_out(300, 299, 10), "age"] = table.age[100]
    SiteStatistics(table, query, min_cell=10)
    table.loc[299, "lab"] = None  # to hide it, the site leaves out nine of the ten rows at the pole
    with pytest.raises(RefusalError, match="outweigh"):
        SiteStatistics(table, query, min_cell=10)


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
    assert any("this site's own totals" in line for line in words)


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


def test_a_refusal_says_that_complete_rows_count_too(tmp_path):
    (tmp_path / "rows.csv").write_text("age,dose\n" + "".join(
        f"{age},{'' if 3 <= age < 6 or 23 <= age < 26 else 1}\n" for age in range(60)))
    assert answers(tmp_path, {"age": {"min": 20}}, required=["dose"])
    for least in 6, 26:
        with pytest.raises(RefusalError, match="rows, or of its complete rows"):
            rule(tmp_path, {"age": {"min": least}}, required=["dose"]).check()
