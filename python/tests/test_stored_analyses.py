# SPDX-License-Identifier: Apache-2.0
"""Stored exact sums: a masked GLM (run 1), its evaluation (2), masked trees (3) and survival curves (4)."""

import contextlib
import json
import pathlib
import re
import shutil
import tarfile
import types

import pytest

import anabranch
from anabranch._commands import site_export
from anabranch._commands.run_command import run as run_command
from anabranch._researcher import decoder
from anabranch._researcher.results import result_of
from anabranch._researcher.run import read_run

FIXTURE = pathlib.Path(__file__).parent / "fixtures/sums-1"


@pytest.fixture
def state(tmp_path):
    return shutil.copytree(FIXTURE, tmp_path / "state", ignore=shutil.ignore_patterns("result.json"))


def stored(run):
    return json.loads((FIXTURE / f"run-store/{run}/result.json").read_text())


@pytest.mark.parametrize("run", [1, 3, 4])
def test_the_sums_give_the_bits_that_they_gave(run, state):
    assert anabranch.replay_analysis(state / f"run-store/{run}")._fit == stored(run)["fit"]


def test_the_evaluation_decodes_as_it_did(state):
    found = result_of(anabranch.Runs(state).show(2), "evaluation")
    assert dict(found["row"][1:]) == pytest.approx(dict(stored(2)["row"][1:]), rel=1e-12)


def test_an_evaluation_with_a_flow_decodes_as_it_did(tmp_path):
    with tarfile.open(FIXTURE.with_name("evaluation-flow.tar.xz")) as archive:
        archive.extractall(tmp_path, filter="data")
    before = json.loads((tmp_path / "result.json").read_text())
    (tmp_path / "result.json").unlink()
    found = result_of(read_run(tmp_path), "evaluation")
    assert found["flow"] == before["flow"] and found["flow"][0]["remaining"] == 1300
    assert found["auc"] == pytest.approx(before["auc"], rel=1e-12)


def test_a_masked_evaluation_of_an_app_in_version_6_decodes_as_it_did(tmp_path):
    with tarfile.open(FIXTURE.with_name("evaluation-6.tar.xz")) as archive:
        archive.extractall(tmp_path, filter="data")
    before = json.loads((tmp_path / "result.json").read_text())
    (tmp_path / "result.json").unlink()
    found = result_of(read_run(tmp_path), "evaluation")
    assert {"format": 1, **found} == before and found["rows"] == 740 and found["average_precision"]


def test_sums_of_another_run_are_refused(state):
    for name in "sums.bin", "final.safetensors":
        shutil.copy(state / "run-store/4" / name, state / "run-store/1")
    with pytest.raises(anabranch.AnabranchError, match="are not those of run 1"):
        anabranch.replay_analysis(state / "run-store/1")


def printed(capsys, state, *arguments):
    with contextlib.suppress(SystemExit):
        run_command("anabranch", [*arguments, "--state", str(state)])
    return capsys.readouterr().out


def test_an_unfinished_analysis_is_not_shown_as_training(state, capsys):
    status = state / "run-store/1/status.json"
    status.write_text(json.dumps(json.loads(status.read_text()) | {"state": "STOPPED"}))
    shown = printed(capsys, state, "show", "1")
    assert "analysis (glm)" in shown and "protection.kind" in shown
    assert not re.search(r"(?m)^(app|code) |stop\.|version|model\.", shown)


def test_a_finished_analysis_of_an_older_server_has_failed_if_its_result_is_an_error(state, capsys, tmp_path):
    (state / "run-store/1/result.json").write_text('{"format": 1, "error": "age is collinear"}')
    runs = anabranch.Runs(state)
    run = runs.wait(1)
    assert (run.state, run.phase, run.reason_code) == ("failed", "failed", "no-result")
    assert re.search(r"(?m)^ *1 .* failed .* age is collinear$", printed(capsys, state, "list"))
    assert "failed: age is collinear" in printed(capsys, state, "show", "1")
    with pytest.raises(SystemExit, match="1"):
        run_command("anabranch", ["show", "1", "--wait", "--state", str(state)])
    for name in "folder", "table.csv", "forest.svg":
        with pytest.raises(anabranch.AnabranchError, match="run 1 has no result .*: age is collinear"):
            runs.export(run, tmp_path / name)
        assert not (tmp_path / name).exists()


def test_the_server_has_a_run_decoded_that_is_still_ending(state):
    folder = state / "run-store/4"
    status = json.loads((folder / "status.json").read_text())
    (folder / "status.json").write_text(json.dumps(status | {"state": "ENDING", "result": None}))
    decoder.main(str(folder), status["result"]["digest"])
    assert json.loads((folder / "result.json").read_text())["fit"] == stored(4)["fit"]


def test_the_commands_print_and_export_the_results(state, tmp_path, capsys):
    def command(*arguments):
        run_command("anabranch", [*map(str, arguments), "--state", str(state)])

    with pytest.raises(SystemExit):
        command("show", 1, "--format=csv")
    printed = capsys.readouterr().out
    assert printed.startswith("term,coef,std err,z,P>|z|,[0.025,0.975],odds ratio,")
    command("export", 1, "--output", tmp_path / "table.csv")
    assert (tmp_path / "table.csv").read_text() == printed

    command("export", 3, "--output", tmp_path / "all")
    forest = json.loads((tmp_path / "all/model.json").read_text())["learner"]["gradient_booster"]["model"]
    assert forest["trees"] == stored(3)["fit"]["trees"]
    with pytest.raises(anabranch.AnabranchError, match="boosted trees also to a .json file"):
        command("export", 1, "--output", tmp_path / "model.json")
    with pytest.raises(anabranch.AnabranchError, match="only glm and boosting predict"):
        anabranch.Runs(state).analysis(4).predict(tmp_path / "table.csv")


def test_a_sites_export_warns_of_the_results_notes(tmp_path):
    result = stored(1) | {"version": 2, "notes": ["the fit is doubtful"]}
    (tmp_path / "result.json").write_text(json.dumps(result))
    (draft := tmp_path / "draft").mkdir()
    run = types.SimpleNamespace(code=None, task="analysis", folder=tmp_path)
    with pytest.warns(anabranch.AnabranchWarning, match="the fit is doubtful"):
        site_export._copy_results(None, run, {"input": None}, draft)
    assert (draft / "result.csv").exists()
