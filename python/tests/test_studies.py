# SPDX-License-Identifier: Apache-2.0
"""A study's analyses share their sums, and each has the result that it would have alone."""

import dataclasses
import functools
import itertools
import json
import shutil

import numpy as np
import pytest
from analysis_sites import added, memories_of, pd, run, seats, sums_of
from study_sites import MODEL, alone, patients, saved, steps_of, studied
from tiers import size

from anabranch._base.shareable import RefusalError
from anabranch._protocol.privacy import exact_sums
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions import site
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.reports import analysis_of
from anabranch._questions.disclosure import pooled_test
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import fitted_models
from anabranch._questions.evaluations.report import report
from anabranch._questions.studies import lockstep
from anabranch._questions.studies.given import read_question
from anabranch._questions.totals.program import Request, counts
from anabranch._tables.csv_table import CsvTable
from anabranch.errors import AnabranchError

PROTOCOL = {
    "cohort": {"where": {"age": {"min": 40}}, "derive": {"log_creatinine": {"log": "creatinine"}},
               "categories": {"treated": [0, 1], "sex": ["F", "M"]}},
    "analyses": {
        "baseline": {"kind": "table1", "group": "treated", "columns": ["age", "creatinine", "sex"]},
        "main": MODEL | {"terms": ["treated", "age", "log_creatinine"]},
        "older": {"like": "main", "where": {"age": {"min": 65}}},
        "hazards": {"kind": "cox", "time": "days", "event": "died", "terms": ["treated", "age"]},
        "curves": {"kind": "kaplan-meier", "time": "days", "event": "died", "group": "treated",
                   "times": {"every": 1, "until": 180}},
        "weighted": {"like": "hazards",
                     "weights": {"propensity": {"treatment": "treated", "terms": ["sex"]}}},
        "trees": {"kind": "boosting", "outcome": "died", "terms": ["age", "sex"], "num_boost_round": 1,
                  "max_depth": 2, "max_bin": 8, "objective": "binary:logistic"},
        "summary": {"kind": "statistics", "columns": ["log_creatinine", "sex"]}}}


@pytest.fixture
def sites(tmp_path):
    return saved(patients(), tmp_path / "tables")


def folders(sites, tmp_path):
    """Two states of the same sites, which have the same keys for further rows."""
    (first := tmp_path / "first").mkdir()
    memories_of(sites, first)
    return first, shutil.copytree(first, tmp_path / "second")


def without(*numbers):
    """Each analysis lacks the patients with the lowest numbers, so many of them."""
    return {"cohort": {"differs_by_site": ["number"]},
            "analyses": {f"a{index}": MODEL | {"where": {"number": {"min": number}}}
                         for index, number in enumerate(numbers)}}


@pytest.mark.slow
def test_every_kind_has_the_result_that_it_has_alone(sites, tmp_path):
    first, second = folders(sites, tmp_path)
    result = studied(sites, PROTOCOL, first)

    assert result.documents == alone(sites, PROTOCOL, second)
    assert list(result) == list(PROTOCOL["analyses"]) and not result.errors
    rows = pd.concat(patients().values()).query("age >= 65")
    expected = pytest.importorskip("statsmodels.formula.api").logit(
        "died ~ treated + age + np.log(creatinine)", rows).fit(disp=False)
    assert result["older"].params.to_numpy() == pytest.approx(expected.params.to_numpy(), rel=1e-8)
    assert result["summary"]["count"]["sex"] == result["main"].nobs
    assert all(f"==== {name}\n" in str(result) for name in result)


def test_twenty_analyses_take_few_more_sums_than_one_and_read_each_table_once(sites, tmp_path, monkeypatch):
    first, second = folders(sites, tmp_path)
    study = without(*range(20, 420, 20))
    _, single = sums_of(sites, study["analyses"]["a0"] | study["cohort"], memories=memories_of(sites, second))
    studied(sites, {"analyses": {"earlier": MODEL | {"terms": ["creatinine"]}}}, first)
    passes, read = [], CsvTable.chunks
    monkeypatch.setattr(CsvTable, "chunks", lambda table, places: passes.append(table) or read(table, places))

    assert len(studied(sites, study, first).sums) < 1.5 * len(single)
    assert len(passes) == len(sites)


def used_rows(sites, folder):
    """The pooled rows of each answer that the sites remember."""
    found = {}
    for name, memory in memories_of(sites, folder).items():
        every = (1 << len(pd.read_csv(sites[name]))) - 1
        for answer in memory.read():
            bits = memory.conditions.meeting(answer.conditions, every)
            found.setdefault(answer.id, set()).update(
                (name, row) for row in range(bits.bit_length())
                if bits >> row & 1 and row not in answer.left_out)
    return list(found.values())


@pytest.mark.parametrize("seed", range(size(3, full=40)))
def test_no_two_analyses_differ_by_a_few_rows(sites, tmp_path, seed):
    first, second = folders(sites, tmp_path)
    numbers = np.random.default_rng(seed).integers(30, 42, 5).tolist() if seed else [30, 32, 35, 32, 30]
    result = studied(sites, study := without(*numbers), first)

    rows = used_rows(sites, first)
    assert {len(each) for each in rows} == {each.nobs for each in result.values()}
    assert not any(0 < len(one ^ other) < 5 for one, other in itertools.combinations(rows, 2))
    assert result["a0"].nobs == 920 - numbers[0] and any("further rows" in note for note in result.notes)
    assert result.documents == alone(sites, study, second)


def test_a_repeated_study_and_its_analyses_alone_keep_their_rows(sites, tmp_path):
    result = studied(sites, study := without(30, 32, 60), tmp_path)
    remembered = (tmp_path / "east.json").read_text()

    assert studied(sites, study, tmp_path).documents == result.documents == alone(sites, study, tmp_path)
    assert (tmp_path / "east.json").read_text() == remembered


def test_the_known_values_of_a_column_keep_their_distance_from_another_analysis(tmp_path):
    tables = patients()
    for table in tables.values():
        table.loc[table.number < 32, "creatinine"] = np.nan
    study = without(30)
    study["analyses"]["table"] = {"kind": "table1", "columns": ["creatinine"]}
    first, second = folders(sites := saved(tables, tmp_path / "tables"), tmp_path)
    result = studied(sites, study, first)

    assert result.documents == alone(sites, study, second)
    assert any("further values" in note for note in result["table"].notes)


def test_sites_without_masks_keep_the_distance_in_their_own_rows(sites, tmp_path):
    first, second = folders(sites, tmp_path)
    result = studied(sites, study := without(60, 72), first, Limits(is_masked=False))

    assert result["a1"].nobs < 920 - 72
    assert result.documents == alone(sites, study, second, Limits(is_masked=False))


@pytest.mark.parametrize("sums", [9, 14, 17, 22, 30])
def test_a_restarted_site_continues_with_the_same_numbers(sites, tmp_path, sums):
    study, count = read_question(without(30, 32, 33), False), itertools.count()
    steps = steps_of(sites, study, tmp_path)
    earlier = run(steps, lambda request: next(count) == sums)
    restarted = steps_of(sites, study, tmp_path)[0]
    for each in earlier:
        restarted.take(each)

    np.testing.assert_equal(restarted.request.parts, steps[0].request.parts)
    run([restarted, *steps[1:]])
    assert restarted.outcome == steps[1].outcome and "result" in restarted.outcome["result"]["a2"]


def test_a_run_that_answers_meanwhile_keeps_its_distance(sites, tmp_path):
    steps = steps_of(sites, read_question(without(60, 30), False), tmp_path)
    run(steps, lambda request: "earlier answers" in request.about)
    sums_of(sites, MODEL | {"where": {"number": {"min": 32}}, "differs_by_site": ["number"]},
            memories=memories_of(sites, tmp_path))
    run(steps)

    assert [each["result"]["nobs"] < 920 - 34 for each in steps[0].outcome["result"].values()] == [True, True]
    assert steps[0].outcome["result"]["a0"]["result"]["nobs"] == 920 - 60


def test_no_two_analyses_use_the_same_pads_or_factors(sites, monkeypatch):
    keys, stream = [], pooled_test.KeyStream
    monkeypatch.setattr(pooled_test, "KeyStream", lambda key: keys.append(key) or stream(key))
    study = read_question(without(30, 30, 32), False)
    steps = steps_of(sites, study)
    own = []
    while steps[0].request:  # the second site draws both pads and factors
        total = added([each.request for each in steps])
        for each in steps:
            del keys[:]
            each.take(total)
            own += keys * (each is steps[1])

    assert len(own) > 50 and len(set(own)) == len(own)


def test_an_analysis_keeps_its_error_and_the_others_finish(tmp_path, capsys):
    tables = patients()
    tables["south"] = tables["south"].rename(columns={"days": "secret title"})
    for table in tables.values():
        table["twice"], table["rare"] = 2 * table.age, (table.number < 3).astype(int)
    result = studied(saved(tables, tmp_path), {"analyses": {
        "collinear": MODEL | {"terms": ["age", "twice"]}, "rare": MODEL | {"terms": ["rare"]},
        "absent": MODEL | {"terms": ["days"]}, "forbidden": MODEL | {"terms": ["creatinine"]}, "main": MODEL,
        "check": {"kind": "evaluation", "model": "rare", "dataset": "train"}}},
        refused={name: {"forbidden": ["no permission", "ask"]} for name in ("east", "west")})

    assert list(result) == ["main"] and result["main"].nobs == 920
    assert "twice is collinear with age" in result.errors["collinear"]
    assert result.errors["rare"].startswith("rows of fewer than 3 sites or fewer than 5 rows")
    assert result.errors["absent"] == "south: the column 'days' is missing"
    assert "secret title" in capsys.readouterr().out
    assert result.errors["forbidden"] == "east, west: no permission: ask"
    assert result.errors["check"] == "its model rare has no result"
    with pytest.raises(AnabranchError, match="^absent has no result: south"):
        result["absent"]
    assert "absent" not in result and result.get("absent") is None


def test_a_study_without_any_result_fails(sites):
    with pytest.raises(AnabranchError, match="no analysis of .* a result. a, b: east, .* 'x' is missing"):
        studied(sites, {"analyses": {"a": MODEL | {"terms": ["x"]}, "b": {"like": "a"}}})


@pytest.mark.parametrize("step", range(4))
def test_a_site_that_fails_in_any_step_hides_the_numbers_of_the_others(step):
    def counting(name, fails):
        for number in range(4):
            if fails and number == step and name == "b":
                raise RefusalError("a veto", "leave it out")
            if number < 3:
                total, = yield Request("ones", [counts([int(name is not None)] * 50)])
        return {"total": int(total.sum())}

    def party(seat):
        return lockstep.Party({"fails": counting(seat.name, True), "other": counting(seat.name, False)}, seat,
                              lambda *_: None, lambda name, fault: str(fault))

    def ask(limits):
        return lockstep.in_lockstep(party(limits.seat), functools.partial(
            party, dataclasses.replace(limits.seat, name=None)))

    steps, requests = [site.start(ask, Limits(), seat) for seat in seats("abc").values()], []
    sums = run(steps, requests=requests)

    for each in steps:
        assert each.outcome["result"] == {"fails": {"error": "b: a veto: leave it out"},
                                          "other": {"result": {"total": 150}}}
    if step < 3:
        spoiled = exact_sums.integers(sums[1 + step], requests[1 + step].parts)[-1][:50]
        assert len(set(spoiled.tolist())) == 50 and np.abs(spoiled).min() > 1 << 30


def test_an_analysis_that_lacks_one_site_is_refused_unless_all_consent(tmp_path):
    tables = patients()
    tables["west"]["creatinine"] = np.nan
    study = {"analyses": {"fewer": MODEL | {"terms": ["creatinine"]}, "all": MODEL}}
    cleared = []
    result = studied(tables, study, on_sites={"east": lambda dataset: cleared.append})

    assert "differ from those of all by west" in result.errors["fewer"] and list(result) == ["all"]
    assert cleared == [list(tables)]
    assert studied(tables, study, limits=Limits(shows_own=True))["fewer"].sites == ["east", "north", "south"]


@pytest.mark.slow
def test_an_evaluation_scores_the_model_of_its_study(sites, tmp_path):
    tests = saved(patients(1, dict.fromkeys(sites, 40)), tmp_path / "tests")
    result = studied(sites, {"cohort": {"where": {"age": {"min": 50}}}, "analyses": {
        "check": {"kind": "evaluation", "model": "main"}, "main": MODEL}}, tests=tests)

    fit = result.documents["main"]
    model = FittedModel.of(analysis_of(fit), fit["fit"])
    steps = [site.start(fitted_models.site_of(model, model.rows(tests[name]), PrivacyFloor(), Limits()).ask,
                        Limits(), seat) for name, seat in seats(tests).items()]
    run(steps)
    assert result.documents["check"] == report(steps[0].outcome["result"], list(tests), "main", "test")
    assert result["check"]["dataset"]["main"] == "test"
    assert result["check"]["pooled AUC"]["main"] > 0.5


def test_the_analyses_share_a_sites_memory_limit(sites):
    needed = 80 * 2**20 + 420 * 200
    result = studied(sites, {"analyses": {"a": MODEL, "b": MODEL}}, max_memory={"north": needed})

    assert list(result) == ["a"] and result.errors["b"].startswith("north: the analysis needs more memory")


@pytest.mark.parametrize("form", ["frame", "parquet", "irregular"])
def test_the_copy_of_a_table_reads_like_the_table(sites, tmp_path, form):
    tables, study = patients(), {"cohort": PROTOCOL["cohort"], "analyses": {
        "main": PROTOCOL["analyses"]["main"] | {"terms": ["sex", "treated", "log_creatinine"]}}}
    for name, table in list(tables.items()):
        if form == "parquet":
            pytest.importorskip("pyarrow")
            tables[name] = tmp_path / f"{name}.parquet"
            table.to_parquet(tables[name])
        elif form == "irregular":
            tables[name] = tmp_path / f"{name}.csv"
            tables[name].write_text(table.to_csv(index=False, sep=";", decimal=",").replace("\n", "\n\n", 3))

    assert json.dumps(studied(tables, study).documents) == json.dumps(studied(sites, study).documents)
