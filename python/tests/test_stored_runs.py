# SPDX-License-Identifier: Apache-2.0
"""Reads and exports the runs that a server has stored, and opens a site's folder. Both have format 1."""

import csv
import dataclasses
import io
import json
import pathlib
import shutil
import tempfile

import numpy as np
import pytest
from safetensors.numpy import load_file

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._commands.run_command import run as run_command
from anabranch._commands.run_notes import state_of
from anabranch._researcher.weights import load_weights
from anabranch._site.gate import UNAPPROVED, objection
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder

FIXTURE = pathlib.Path(__file__).parent / "fixtures/runs-1"


@pytest.fixture
def state(tmp_path):
    return shutil.copytree(FIXTURE, tmp_path / "state")


@pytest.fixture
def runs(state):
    return anabranch.Runs(state)


def reported(run, metric):
    lines = (FIXTURE / f"run-store/{run}/reports.jsonl").read_text().splitlines()
    return [json.loads(line)["metrics"][metric] for line in lines]


def test_a_comparison_has_only_the_settings_that_differ(runs):
    plain, ridge = runs.compare([8, 9])
    assert (plain["aggregation.optimizer"], ridge["aggregation.optimizer"]) == ("sgd", "momentum")
    assert "round.limit" not in plain and ridge["heldOutScore"] == reported(9, "heldOutScore")[-1]
    with pytest.raises(AnabranchError, match="metric 'f1'.*heldOutScore"):
        runs.compare([8], ["f1"])


def test_text_stays_text_in_tables_and_csv(state, capsys):
    file = state / "run-store/4/run.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"app": '=1+1,"x"\n\x1b[2J'}))
    printed = {}
    for style in "table", "csv", "json":
        run_command("anabranch", ["list", "--format", style, "--state", str(state)])
        printed[style] = capsys.readouterr().out
    rows = {row["run"]: row for row in csv.DictReader(io.StringIO(printed["csv"]))}
    assert rows["4"]["app"] == """'=1+1,"x"\\n\\x1b[2J""" and "\x1b" not in printed["table"]
    assert (rows["5"]["task"], rows["5"]["value"]) == ("evaluation", "")
    assert float(rows["8"]["value"]) == reported(8, "heldOutScore")[-1] < 0
    assert [str(row["run"]) for row in json.loads(printed["json"])] == list(rows)


def test_an_ending_run_states_the_error_of_its_site_once(runs):
    sites = {name: {"state": "failed", "detail": "KeyError"} for name in ("site-1", "site-10")}
    run = dataclasses.replace(runs.list()[0], state="ending", phase="ending", reason="site-10: KeyError",
                              sites=sites)
    assert state_of(run) == "ending: site-10: KeyError; site-1 failed with KeyError"


def test_a_damaged_run_hides_no_other_and_commands_need_the_server(state, runs):
    (state / "run-store/3/status.json").write_text("{")
    with pytest.warns(AnabranchWarning, match="run 3 is left out"):
        assert [run.id for run in runs.list()] == [2, 4, 5, 6, 8, 9, 10]
    with pytest.raises(AnabranchError, match="is not running"):
        runs.stop(10)


def test_models_are_exported_and_load_only_into_their_architecture(runs, tmp_path):
    runs.export(4, tmp_path / "all")
    runs.export(4, file := tmp_path / "best.safetensors", version="best")
    assert file.read_bytes() == (tmp_path / "all/best.safetensors").read_bytes()
    model = {"weight": np.zeros((1, 3), np.float32), "bias": np.zeros(1, np.float32), "head": np.ones(2)}
    with pytest.warns(AnabranchWarning, match="lacks head"):
        load_weights(model, file, "4:best", ())
    np.testing.assert_array_equal(model["weight"], load_file(file)["weight"])
    with pytest.raises(AnabranchError, match=r"the shape \(3, 1\)"):
        load_weights({**model, "weight": np.zeros((3, 1))}, file, "4:best", ())
    for run, output, message in [(4, "all", "not empty"), (4, "model.pt", "ends with .safetensors"),
                                 (10, "a.safetensors", "is running"), (3, "a.safetensors", "no model")]:
        with pytest.raises(AnabranchError, match=message):
            runs.export(run, tmp_path / output)


def test_stored_totals_decode_as_they_did(state, runs):
    pytest.importorskip("pandas")
    (state / "run-store/3/result.json").unlink()
    assert runs.statistics(3)["missing"].to_dict() == {"dose": 0, "ward": 148}
    again, stored = (json.loads((each / "run-store/3/result.json").read_text()) for each in (state, FIXTURE))
    assert again == stored
    assert list(runs.evaluation([5, 6]).index) == ["4:final", "own.safetensors"]
    with pytest.raises(AnabranchError, match="st_mary.*the column 'absent' is missing"):
        runs.statistics(2)


def test_tensorboard_reads_each_round_once(runs, tmp_path):
    reading = pytest.importorskip("tensorboard.backend.event_processing.event_accumulator")
    for _ in range(2):
        runs.export(4, tensorboard=tmp_path / "logs")
    points = reading.EventAccumulator(str(tmp_path / "logs/default-run-4")).Reload().Scalars("heldOutAuc")
    assert [point.step for point in points] == [1, 2]
    assert [point.value for point in points] == pytest.approx(reported(4, "heldOutAuc"))


@pytest.mark.full
def test_mlflow_reads_each_round_once(runs, monkeypatch, request):
    monkeypatch.setenv("MLFLOW_DISABLE_TELEMETRY", "true")
    # MLflow cannot create a database while the working directory's path has an apostrophe, as tmp_path does.
    folder = tempfile.TemporaryDirectory(dir="/tmp")
    request.addfinalizer(folder.cleanup)
    monkeypatch.chdir(folder.name)
    client = pytest.importorskip("mlflow").MlflowClient("sqlite:///mlflow.db")
    for _ in range(2):
        runs.export(4, mlflow="sqlite:///mlflow.db")
    found, = client.search_runs([client.get_experiment_by_name("logistic").experiment_id])
    points = client.get_metric_history(found.info.run_id, "heldOutAuc")
    assert [(point.step, point.value) for point in points] == list(enumerate(reported(4, "heldOutAuc"), 1))
    assert (found.info.status, found.data.params["round.limit"]) == ("FINISHED", "2")


def test_a_sites_approvals_and_confirmed_keys_stay_valid(state):
    (state / "site.yaml").write_text("privacy: {protection: plain, allow_site_totals: true}")
    config = SiteConfig.read(state / "site.yaml")
    folder = SiteFolder(config.state)
    # An upgraded server adds the sites.
    offers = {offer.id: dataclasses.replace(offer, sites=["a", "b", "c"]) for offer in folder.offers()}
    assert [objection(offers[run], config, folder) for run in (7, 9, 10)] == [UNAPPROVED, None, None]
    assert offers[10].group.fingerprint == "2e9f51671dc7cf02194b71cdf7d81fb8"
    assert folder.last_approved("plain").sha256 == offers[10].code


def test_a_stored_suspended_run_says_until_when_it_can_be_resumed():
    run, = anabranch.Runs(FIXTURE.with_name("suspended-1")).list()
    assert (run.state, run.resumable_until) == ("failed", "9999-12-31T00:00:00Z")
    assert "'anabranch run resume 7' continues it" in run.reason


def test_a_stored_run_has_flinks_newest_exception_in_full():
    run, = anabranch.Runs(FIXTURE.with_name("cluster-run-1")).list()
    assert run.flink["state"] == "CANCELED" and run.flink["exception"].endswith("Call: listNodes")


def test_a_stored_list_of_sites_and_a_runs_labels_open():
    runs = anabranch.Runs(FIXTURE.with_name("site-list-1"))
    run, = runs.list()
    assert (run.name, run.tags) == ("Sweep 1", {"baseline": "", "study": "sepsis"})
    with pytest.warns(AnabranchWarning, match="not running"):
        seen = {row["site"]: row["last_seen"] for row in runs.sites()}
    assert seen == {"north": "2026-12-30T19:45:35.349Z", "west": "2026-12-30T19:45:35.307Z"}


def test_a_missing_best_model_is_not_only_blamed_on_the_scores(runs, state):
    (state / "run-store/8/best.safetensors").unlink()
    with pytest.raises(AnabranchError, match="no best model.*has left the topics.*run show 8"):
        runs.show(8).model_file("best")
