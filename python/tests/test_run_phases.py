# SPDX-License-Identifier: Apache-2.0
"""The commands show the phase, reason, remedy and score that the server has stored."""

import json
import re

import pytest
from test_run_output import store as store

from anabranch import AnabranchError
from anabranch._commands import run_progress
from anabranch._commands.run_command import run as run_command

CAUSE, REMEDY = "north (a ward has too few rows)", "merge the wards"
REFUSED = {"state": "FAILED", "phase": "refused", "reasonCode": "refused", "reason": CAUSE, "remedy": REMEDY,
           "resumableUntil": "2099-01-01T00:00:00Z", "rounds": 0,
           "sites": {"north": {"state": "refused", "detail": f"a ward has too few rows: {REMEDY}",
                               "remedy": REMEDY, "code": "newer"}}}


def scored(store, metric, version):
    reports = store.runs.show(8).reports()
    for report in reports:
        report["metrics"] |= {metric: 0.625}
    store.write_reports(8, reports)
    last = {"value": 0.625, "version": version}
    score = {"metric": metric, "lowerIsBetter": False, "best": {"value": 0.75, "version": 1}, "last": last}
    store.change("8/status.json", phase="finished", reasonCode="completed", rounds=4, version=4, score=score)


@pytest.mark.parametrize("metric, version, cell", [("f1", 3, "0.625 (version 3)"), ("loss", None, "0.625")])
def test_every_command_shows_the_servers_score(store, tmp_path, metric, version, cell):
    scored(store, metric, version)
    row = store.rows("list")["8"]
    assert (row["metric"], row["value"], row["metric_version"]) == (metric, "0.625", str(version or ""))
    assert store.runs.show(8).score == {
        "metric": metric, "lower_is_better": False, "best": {"value": 0.75, "version": 1},
        "last": {"value": 0.625, "version": version}}
    compared, = store.runs.compare([8])
    assert (compared[metric], compared[f"{metric}_version"]) == (0.625, version)
    assert f"mean of site {metric}" in store.command("compare", 8, 9)
    assert f"{metric} {cell}, best 0.75 (version 1)\n" in store.command("show", 8)
    assert f"{metric} {cell}" in run_progress.progress(store.runs.show(8), [], 0)
    store.runs.export(8, tmp_path / "export")
    page = (tmp_path / "export/report.html").read_text("utf-8")
    assert f"{metric} {cell}, best" in page and re.search("<figcaption>(.*?)<", page)[1] == metric


def test_a_run_without_a_score_from_the_server_has_none(store):
    store.change("8/status.json", phase="finished", rounds=7)
    row = store.rows("list")["8"]
    assert (row["rounds"], row["metric"]) == ("7", "")


def test_the_runs_own_metric_moves_no_column(store):
    before = store.command("compare", 8, 9, "--format=csv").splitlines()[0]
    scored(store, "f1", 3)
    assert store.command("compare", 8, 9, "--format=csv").startswith(f"{before},f1,f1_version\n")


def test_a_refused_run_says_so_with_the_remedy_first(store, tmp_path, capsys):
    store.change("10/status.json", **REFUSED)
    run = store.runs.wait(10)
    assert (run.state, run.phase, run.reason_code, run.reason, run.remedy) == (
        "failed", "refused", "refused", CAUSE, REMEDY)
    assert run.sites["north"].keys() == {"state", "detail"}
    explained = f"{REMEDY}; cause: {CAUSE}"
    assert re.search(rf"(?m)^10 .* refused .* {re.escape(explained)}$", store.command("list"))
    assert re.search("(?m)^10 .* refused ", store.command("compare", 10))
    assert f"refused: {explained}\n" in store.command("show", 10) and "resume" not in store.output
    for command in "list", "compare":
        row = store.rows(command)["10"]
        assert (row["state"], row["phase"]) == ("failed", "refused")
    assert json.loads(store.command("show", 10, "--format=json"))["remedy"] == REMEDY
    store.runs.export(10, tmp_path / "export")
    assert f"refused: {explained}" in (tmp_path / "export/report.html").read_text("utf-8")
    with pytest.raises(SystemExit, match="^1$"):
        run_command("anabranch", ["show", "10", "--wait", "--state", str(store.state)])
    assert f"run 10 refused: {explained}\n" in capsys.readouterr().err


def test_resume_does_not_repeat_the_refusal(store, monkeypatch):
    store.change("10/status.json", state="QUEUED", phase="queued", reason="", sites=REFUSED["sites"])
    monkeypatch.setattr("anabranch.Runs.resume", lambda runs, run, **_: runs.show(run))
    assert "too few rows" in store.command("list") and "too few rows" not in store.command("resume", 10)


def test_the_result_of_a_refused_run_is_an_error_with_the_remedy_first(store):
    store.change("2/status.json", **REFUSED)
    with pytest.raises(AnabranchError, match=rf"^run 2 has no result \(refused\): {REMEDY}; cause: north"):
        store.runs.statistics(2)


@pytest.mark.parametrize("status, phase", [
    ({"paused": True}, "paused"), ({"state": "FAILED"}, "failed"),
    ({"state": "FAILED", "resumableUntil": "2099-01-01T00:00:00Z"}, "suspended"),
    ({"phase": "hibernating", "reasonCode": "winter", "reason": "it is cold", "rounds": 0}, "hibernating")])
def test_the_statuses_of_older_and_newer_servers_have_a_phase(store, status, phase):
    store.change("10/status.json", **status)
    assert store.runs.show(10).phase == phase
    assert re.search(rf"(?m)^10 .* {phase} ", store.command("list"))
