# SPDX-License-Identifier: Apache-2.0
"""`anabranch demo`. .ci/test_readme.py runs it from the installed packages, and checks its results."""

import contextlib
import pathlib
import re
import signal

import pytest
from consortium import PATIENCE, Consortium
from test_simulate import built

import anabranch
from anabranch._commands import demo_folder
from anabranch._commands.demo_command import demo
from anabranch._commands.demo_processes import Processes
from anabranch.errors import AnabranchError


@pytest.fixture(autouse=True)
def own_signals(monkeypatch):
    monkeypatch.setattr("anabranch._base.stop_signals.install", lambda: None)


def processes_in(folder):
    found = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "cwd").readlink().is_relative_to(folder):
                found.append((process / "cmdline").read_bytes())
    return found


def test_a_folder_with_other_files_is_not_adopted(tmp_path):
    (tmp_path / "site.yaml").write_text("data: {train: patients.csv}\n")
    with pytest.raises(AnabranchError, match="is not a demo's folder"):
        demo("anabranch", [str(tmp_path)])
    assert [file.name for file in tmp_path.iterdir()] == ["site.yaml"]


def test_a_folder_has_one_demo_at_a_time(tmp_path):
    with Processes(demo_folder.lock_file(tmp_path)), pytest.raises(AnabranchError, match="already running"):
        demo("anabranch", [str(tmp_path)])


def test_edited_files_stay_and_deleted_ones_return(tmp_path):
    demo_folder.write_missing(tmp_path)
    (tmp_path / "study.yaml").write_text("edited")
    before = {file: file.read_bytes() for file in tmp_path.rglob("*.*")}
    (tmp_path / "sites/hospital-2/train.csv").unlink()
    demo_folder.write_missing(tmp_path)
    assert {file: file.read_bytes() for file in tmp_path.rglob("*.*")} == before


def test_a_server_that_cannot_start_ends_the_demo_with_its_message(tmp_path, monkeypatch):
    monkeypatch.setenv("JAVA_HOME", "nowhere")
    with pytest.raises(AnabranchError, match=r"(?s)server\.log.*(no java in JAVA_HOME|the server's jars)"):
        demo("anabranch", [str(tmp_path)])
    assert not processes_in(tmp_path)


@pytest.mark.full
@pytest.mark.skipif(bool(built()), reason="needs the jars")
def test_it_runs_edited_files_again_after_it_was_killed(tmp_path, monkeypatch):
    with Consortium(tmp_path) as machine:
        folder = machine.home("user") / "my study"
        monkeypatch.setenv("ANABRANCH_INVITATION", "of-a-real-server.invite")
        machine.start("user", "demo", folder.name)
        machine.said("user", "run 1 finished")
        machine.kill("user")
        machine.until(lambda: not processes_in(machine.home("user")))

        study = folder / "study.yaml"
        study.write_text(study.read_text().replace("# survival", "survival"))
        (folder / "risk/app.py").write_text("def make_model(extra:\n")
        machine.start("user", "demo", folder.name)
        machine.said("user", "in a second terminal")
        assert re.search(r"(?s)==== survival\nCox.*SyntaxError", machine.output("user"))
        assert "warning" not in machine.output("user")
        assert len(anabranch.Runs(folder / "runs/demo").sites()) == 3

        machine.processes["user"].send_signal(signal.SIGTERM)
        assert machine.processes["user"].wait(PATIENCE) == 0
        assert not processes_in(machine.home("user"))
