# SPDX-License-Identifier: Apache-2.0
"""Stored totals.

totals-2, of sites with limits: an evaluation (run 1), and masked statistics in layout 2 (run 3).
totals-4, statistics in layout 4 of sites with two units of creatinine: masked (run 1), plain and with
`differs_by_site` (run 3), and with a criterion on that column (run 4).
statistics-5, the input, the sums and the result of statistics in layout 5, with a criterion and a veto.
"""

import json
import pathlib
import shutil

import pytest

import anabranch
from anabranch._commands.run_command import run as run_command
from anabranch._questions import statistics
from anabranch._questions.stored.digits import CONTRIBUTORS
from anabranch._questions.totals.prepared_query import read_query
from anabranch._questions.totals.sum_log import SumLog
from anabranch._researcher.results import _barely_masked, result_of

FIXTURE = pathlib.Path(__file__).parent / "fixtures/totals-2"


@pytest.fixture
def state(tmp_path):
    return shutil.copytree(FIXTURE, tmp_path / "state", ignore=shutil.ignore_patterns("result.json"))


def test_they_decode_as_they_did(state):
    evaluation, summary = (result_of(run, run.task) for run in anabranch.Runs(state).list())
    stored = [json.loads((FIXTURE / f"run-store/{run}/result.json").read_text()) for run in (1, 3)]
    assert summary["columns"] == stored[1]["columns"]
    assert dict(evaluation["row"][1:]) == pytest.approx(dict(stored[0]["row"][1:]), rel=1e-12)
    pytest.importorskip("pandas")
    with pytest.warns(anabranch.AnabranchWarning, match="in run 1, west sent no totals"):
        assert anabranch.Runs(state).evaluation(1).attrs["withheld"] == [["west"]]


def test_the_command_names_the_sites_with_limits(state, capsys):
    with pytest.warns(anabranch.AnabranchWarning) as notes, pytest.raises(SystemExit):
        run_command("anabranch", ["show", "3", "--format=csv", "--state", str(state)])
    header, crp, *_ = (line.split(",") for line in capsys.readouterr().out.splitlines())
    row = dict(zip(header, crp, strict=True))
    assert (row["partly_withheld"], row["grouped"], row["max_error"]) == ("west", "north south west", "26")
    assert str(notes[0].message).startswith("west withheld 'troponin', 'dialysis'")


@pytest.mark.parametrize("withheld, senders, named", [
    (["d"], 3, None), (["c", "d"], 4, "'age'"), ([*"abcd"], 4, None), ([], 2, "totals"), ([], 0, None)])
def test_masks_among_too_few_senders_are_not_taken_for_protection(state, withheld, senders, named):
    result = {"sites": [*"abcd"], "columns": [{"column": "age", "withheld": withheld}]}
    note = f"fewer than 3 sites sent {named} in run 3, so secure aggregation has not hidden their values"
    found = _barely_masked(anabranch.Runs(state).show(3), result, [{CONTRIBUTORS: [senders]}])
    assert found == [note] * bool(named)


@pytest.fixture
def fourth(tmp_path):
    return shutil.copytree(FIXTURE.with_name("totals-4"), tmp_path / "state",
                           ignore=shutil.ignore_patterns("result.json"))


def test_layout_4_decodes_as_it_did(fourth):
    runs = anabranch.Runs(fourth)
    for run, lacks_creatinine in (1, True), (3, False):
        stored = json.loads((FIXTURE.with_name("totals-4") / f"run-store/{run}/result.json").read_text())
        assert result_of(runs.show(run), "statistics")["columns"] == stored["columns"]
        assert (stored["columns"][0]["mean"] is None) == lacks_creatinine
    with pytest.raises(anabranch.AnabranchError, match="wrong rows: 'creatinine'"):
        result_of(runs.show(4), "statistics")


def test_layout_5_decodes_as_it_did():
    folder = FIXTURE.with_name("statistics-5")
    asked, stored = (json.loads((folder / name).read_text()) for name in ("input.json", "result.json"))
    log = SumLog(folder / "sums.bin")
    found = statistics.replay(read_query(asked), (log[each] for each in log.entries), stored["sites"])
    assert asked["layout"] == 5 and found | {"format": 1} == stored
