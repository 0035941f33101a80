# SPDX-License-Identifier: Apache-2.0
"""Criteria are judged by pooled counts, and no two answers differ by one to four rows."""

import errno
import itertools
import os
import pathlib
import shutil
from unittest import mock

import numpy as np
import pytest
from analysis_sites import fitted, memories_of, pd, run, seats, statistics_of
from tiers import size

from anabranch import AnabranchError, PrivacyFloor
from anabranch._base import documents
from anabranch._base.shareable import RefusalError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.site import QuestionSite
from anabranch._site import analysis_runs, failure, provenance
from anabranch._site.worker_config import WorkerConfig
from anabranch._tables.csv_table import CsvTable
from anabranch._tables.tables import TableError

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
APP = {"kind": "app", "columns": ["age"]}


class Study:
    """Three sites with the ages 0 to 119 between them, each twice. An app tells which rows it has got."""

    def __init__(self, folder, limits=None):
        self.folder, self.limits = folder, limits
        self.files = {name: folder / f"{name}.csv" for name in "abc"}
        self.write(pd.DataFrame({"id": range(240), "age": np.arange(240) // 2, "lab": 1.0}))

    def write(self, rows):
        self.rows = rows
        for index, file in enumerate(self.files.values()):
            rows[rows["id"] % 3 == index].to_csv(file, index=False)

    def used(self, where=None, columns=(), sites=None, **keys):
        files = {name: self.files[name] for name in sites or self.files}
        self.result = fitted(files, {"kind": "app", "columns": ["id", *columns], "where": where,
                                     "differs_by_site": ["id"], **keys},
                             self.limits, which_rows, memories_of(files, self.folder))
        return set(np.flatnonzero(self.result.value).tolist())

    def meeting(self, text):
        return set(self.rows.query(text)["id"])


def which_rows(table):
    return (yield np.bincount(table["id"].astype(int), minlength=400))


@pytest.fixture
def study(tmp_path):
    return Study(tmp_path)


def lacks_further_rows(used, wanted, most=10):
    return used < wanted and 5 <= len(wanted - used) <= most


def test_the_pooled_count_decides_on_a_criterion(study):
    study.write(study.rows.assign(lab=[-1 if each in {0, 3, *range(1, 67, 3), *range(2, 68, 3)} else 1
                                       for each in range(240)]))
    assert study.used({"lab": {"min": 0}}) == study.meeting("lab > 0")
    assert study.result.flow["excluded"].tolist()[1:] == [46, 0] and not study.result.notes


def test_a_criterion_that_excludes_a_few_rows_loses_further_ones_and_always_the_same(study):
    used = study.used({"age": {"min": 1}})
    assert lacks_further_rows(used, study.meeting("age >= 1"))
    assert study.result.flow["excluded"].tolist()[1:] == [240 - len(used)]
    assert f"exact for the other {len(used)} rows, and leaves out {240 - len(used)} in all" in (
        study.result.notes[0])
    assert study.used({"age": {"min": 1}}) == used == study.used({"id": {"above": 1}})
    assert study.used() == set(range(240))


def test_a_small_site_loses_no_rows_if_three_others_are_large(study):
    study.write(pd.DataFrame({"id": range(330), "age": np.arange(330) // 3, "lab": 1.0}))
    study.files["0"] = study.folder / "0.csv"
    pd.DataFrame({"id": range(340, 360), "age": 50, "lab": 1.0}).to_csv(study.files["0"], index=False)
    assert lacks_further_rows(study.used({"age": {"min": 1}}) ^ set(range(340, 360)),
                              study.meeting("age >= 1"))


@pytest.mark.parametrize(("lowest", "has_bins"), [(0, True), (1, False), (4, False), (20, True)])
def test_a_cohort_has_no_histograms_if_they_would_show_the_few_rows_that_it_lacks(study, lowest, has_bins):
    result = statistics_of(study.files, ["age"], where={"age": {"min": lowest}})
    assert ("counts" in result["columns"][0]) == has_bins == ("no histograms" not in str(result["notes"]))


def test_sites_have_different_keys_for_their_further_rows(tmp_path):
    found = set()
    for name in "xyz":
        (tmp_path / name).mkdir()
        found.add(frozenset(Study(tmp_path / name).used({"age": {"min": 1}})))
    assert len(found) == 3


def test_a_second_question_loses_further_rows_and_the_first_keeps_its_own(study):
    first = study.used({"age": {"min": 50}, "lab": {"min": 0}})
    assert lacks_further_rows(second := study.used({"age": {"min": 51}, "lab": {"min": 0}}),
                              study.meeting("age >= 51"))
    # Its own count of 102 would differ from the first flow's by 2.
    assert study.result.flow["excluded"].tolist()[1:] == [240 - len(second)]
    assert study.used({"age": {"above": 49}}) == first == study.meeting("age >= 50")


@pytest.mark.parametrize("is_full_first", [True, False])
def test_nested_models_get_the_same_rows_with_a_few_incomplete_ones(study, is_full_first):
    study.write(study.rows.assign(lab=study.rows["lab"].mask(study.rows["id"].isin([150, 200]))))
    asked = [({"age": {"min": 20}}, ["lab"]), ({"age": {"min": 20}, "lab": {"missing": False}}, [])]
    one, other = (study.used(*each) for each in asked[::1 if is_full_first else -1])
    assert one == other and lacks_further_rows(one, study.meeting("age >= 20 and lab > 0"))


@pytest.mark.parametrize(("seed", "limits"), enumerate([Limits(), Limits(min_pooled=11), Limits(5),
                                                        Limits(is_masked=False)]))
def test_no_two_answers_differ_by_a_few_rows(tmp_path, seed, limits):
    random, study = np.random.default_rng(seed), Study(tmp_path, limits)
    study.write(study.rows.assign(lab=study.rows["lab"].mask(random.random(240) < 0.02)))
    answered, exact = [set(range(240))], 0
    for _ in range(12):
        low, columns = int(random.integers(0, 8)) + 30 * int(random.integers(2)), ["lab"][:random.integers(2)]
        # The same rows can be asked for in other words.
        derive, where = [(None, {"age": {"min": low}}),
                         ({"y": {"scale": "age", "multiply": -1}}, {"y": {"max": -low}}),
                         ({"y": {"cut": "age", "at": low}}, {"y": {"in": f">={low}"}})][random.integers(3)]
        answered.append(used := study.used(where, columns, derive=derive))
        wanted = study.meeting(f"age >= {low}" + " and lab > 0" * len(columns))
        exact += used == wanted
        assert used <= wanted and len(wanted - used) <= 2 * limits.pooled * (1 if limits.is_masked else 3)
    for one, other in itertools.combinations(answered, 2):
        assert not 0 < len(one ^ other) < limits.pooled
        # Without masks, the server sees each site's own difference.
        assert limits.is_masked or not any(0 < sum(each % 3 == site for each in one ^ other) < 5
                                           for site in range(3))
    assert 0 < exact < 12


def test_a_group_counts_as_an_answer_of_its_own(study):
    rows = study.rows.assign(arm=np.where(study.rows["id"] < 100, "x", "y"), lab=study.rows["id"] % 7 + 2.5)
    study.write(rows)
    table = {"kind": "table1", "group": "arm", "columns": ["lab"], "categories": {"arm": ["x", "y"]}}
    sizes = [fitted(study.files, table | more, None, None,
                    memories_of(study.files, study.folder))._fit["sizes"]
             for more in ({}, {"where": {"age": {"max": 48}}})]
    assert sizes[0] == [100, 140] and 88 <= sizes[1][0] <= 93


def test_a_column_with_gaps_counts_as_an_answer_of_its_own(study):
    study.write(study.rows.assign(lab=(study.rows["id"] % 7 + 2.5).mask(study.rows["id"] < 30)))
    assert statistics_of(study.files, ["lab"], memories=memories_of(study.files, study.folder)
                         )["columns"][0]["count"] == 210
    assert lacks_further_rows(study.used({"age": {"min": 16}}), study.meeting("age >= 16"))


def test_sites_with_different_histories_compare_their_common_answers(study):
    study.files["d"] = study.folder / "d.csv"
    pd.DataFrame({"id": range(300, 340), "age": 20, "lab": 1.0}).to_csv(study.files["d"], index=False)
    study.used({"age": {"min": 10}}, sites="bcd")
    study.used({"age": {"min": 50}}, sites="abc")
    assert lacks_further_rows(study.used({"age": {"min": 51}}), study.meeting("age >= 51"))


def test_rows_that_are_too_few_to_lose_further_ones_are_refused(study):
    study.used({"age": {"below": 4}})
    with pytest.raises(RefusalError, match="too few to leave out more"):
        study.used({"age": {"below": 3}})
    with pytest.raises(RefusalError, match="would show fewer than 5 rows or fewer than 3 sites: widen"):
        study.used({"age": {"min": 118}})


def test_a_grown_table_keeps_the_cohort_that_is_asked_for_first(study):
    main, bounded = {"age": {"min": 50}}, {"age": {"min": 50}, "lab": {"max": 60}}
    assert study.used(main) == study.used(bounded)
    study.write(pd.concat([study.rows, pd.DataFrame({"id": range(240, 300), "age": 70,
                                                     "lab": [64, *[1] * 59]})]))
    assert study.used(main) == study.meeting("age >= 50")
    assert lacks_further_rows(study.used(bounded), study.meeting("age >= 50 and lab <= 60"))


def test_the_memory_outlasts_other_orders_spellings_and_bad_cells(study):
    study.used({"age": {"min": 50}})
    study.write(study.rows[::-1].assign(age=lambda rows: rows["age"].astype(object).mask(rows["id"] == 7,
                                                                                         "n/k")
                                        ).rename(columns={"age": "AGE"}))
    assert lacks_further_rows(study.used({"id": {"min": 102}}), study.meeting("id >= 102"))


@pytest.mark.parametrize("stored", ["subsets-1", "subsets-2"])
def test_a_stored_memory_counts(study, stored):
    """Each has age >= 50. The first also has a column that is gone."""
    for name in study.files:
        shutil.copy(FIXTURES / stored / "subsets.json", study.folder / f"{name}.json")
    assert lacks_further_rows(study.used({"age": {"min": 52}}), study.meeting("age >= 52"))
    assert study.used({"age": {"min": 50}}) == study.meeting("age >= 50")


def test_the_table_is_read_once_for_all_earlier_answers_and_repeats_add_none(study):
    for low in range(10, 100, 6):
        study.used({"age": {"min": low}})
    before = (study.folder / "a.json").read_bytes()
    with mock.patch.object(CsvTable, "chunks", autospec=True, side_effect=CsvTable.chunks) as passes:
        study.used(differs_by_site=["id", "age"], where={"age": {"min": 10}})
    assert passes.call_count == 2 * len(study.files) and (study.folder / "a.json").read_bytes() == before


def steps_of(study, where, seed):
    analysis = Analysis.of({"kind": "app", "columns": ["id"], "where": where})
    memories = memories_of(study.files, study.folder)
    return [kinds.start(analysis, kinds.rows_of(study.files[name], analysis, None, memories[name]), Limits(),
                        which_rows, seat) for name, seat in seats(study.files, seed).items()]


def used_by(steps):
    return set(np.flatnonzero(steps[0].outcome["result"]["value"]).tolist())


@pytest.mark.parametrize("ahead", range(4, 14, 2))
def test_two_runs_at_the_same_time_keep_their_distance(study, ahead):
    first, second = (steps_of(study, {"age": {"min": low}}, low) for low in (50, 51))
    run(first, lambda _: first[0].sums >= ahead)
    while first[0].request or second[0].request:
        for steps in second, first:
            run(steps, lambda _, steps=steps, done=steps[0].sums: steps[0].sums > done)
    assert len(used_by(first) ^ used_by(second)) >= 5


def test_a_restart_after_any_sum_keeps_the_rows(study):
    study.used({"age": {"min": 50}})
    sums = run(whole := steps_of(study, {"age": {"min": 51}}, "again"))
    study.used({"age": {"min": 80}})
    for count in range(0, len(sums), size(3, full=1)):
        again = steps_of(study, {"age": {"min": 51}}, "again")
        for each, runs in itertools.product(again, sums[:count]):
            each.take(runs)
        run(again)
        assert used_by(again) == used_by(whole)


def test_a_damaged_memory_answers_nothing(study):
    (study.folder / "b.json").write_text('{"format": 1}')
    with pytest.raises(AnabranchError, match="b.json is damaged"):
        study.used()


@pytest.mark.parametrize("problem", [OSError(errno.EIO, "Input/output error"), EOFError()])
def test_a_failed_read_does_not_void_the_memory(study, problem):
    study.used({"age": {"min": 50}})
    with mock.patch.object(CsvTable, "_text", side_effect=problem), pytest.raises(TableError) as raised:
        AnsweredRows(study.files["a"], "train", study.folder / "a.json").read()
    assert failure.is_temporary(raised.value) == isinstance(problem, OSError)


def full_disk(*_):
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


@pytest.mark.parametrize("fails", ["anabranch._base._durable.sync_file",
                                   "anabranch._questions.disclosure.answered_rows.holding"])
def test_a_full_disk_answers_nothing_and_forgets_nothing(study, fails):
    study.used({"age": {"min": 20}})
    before, steps, requests = (study.folder / "a.json").read_bytes(), steps_of(study, {"age": {"min": 50}},
                                                                               1), []
    with mock.patch(fails, full_disk), pytest.raises(AnabranchError) as raised:
        run(steps, requests=requests)
    assert failure.report(raised.value, study.folder, False) == {
        "temporary": True, "setback": "outage", "detail":
        "the site cannot record its answer in a.json, so it does not answer yet: "
        + os.strerror(errno.ENOSPC)}
    assert (study.folder / "a.json").read_bytes() == before and not list(study.folder.glob("*.unfinished"))
    assert not any("rows that are used" in each.about for each in requests)


@pytest.mark.parametrize(("keys", "rows"), [({}, 80), ({"where": {"age": {"min": 50}}}, None),
                                            ({"columns": ["lab"]}, None)])
def test_the_provenance_has_only_the_size_of_a_whole_table(study, keys, rows):
    study.write(study.rows.assign(lab=study.rows["lab"].mask(study.rows["id"] == 0)))
    config = WorkerConfig(task="analysis", input=Analysis.of(APP | keys).run_input())
    with mock.patch.object(QuestionSite, "take_part", full_disk), pytest.raises(OSError):
        analysis_runs.analyze(None, study.folder, config, {"train": study.files["a"]}, PrivacyFloor(),
                              which_rows)
    assert documents.read(study.folder / provenance.INPUTS)["rows"] == rows
