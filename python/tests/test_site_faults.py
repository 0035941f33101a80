# SPDX-License-Identifier: Apache-2.0
"""Standing sites and a real server, with a full disk, a failing share, a bad link and a restore."""

import contextlib
import os
import shutil
import subprocess
import time

import pytest
from consortium import REGRESSION, Consortium, free_ports, write_app
from safetensors.numpy import load_file
from tcp_relay import Relay

pytestmark = pytest.mark.full

SITES = "north", "south"
APP = REGRESSION + """

train = fit


def fit(model, ask, x, y):
    if (HOME / "stale").exists() and ask.round == 2:
        raise OSError(116, "Stale file handle", "patient 4711")
    train(model, ask, x, y)
"""
# With error feedback, the result depends on what a site keeps between rounds.
SETTINGS = {"encoding.preset": "top-k(0.5, f16)", "round.limit": 5}
HOLD = {**SETTINGS, "training.extra.hold": 2}


class Study(Consortium):
    """The sites reach the server through a relay."""

    def __init__(self, folder):
        super().__init__(folder)
        self.bound, = free_ports(1)
        self.relay = Relay(self.bound, self.public)
        self.app = write_app(folder / "app", APP)

    def serve(self):
        self.start("operator", "serve", f"--address=localhost:{self.public}", f"--port={self.page}",
                   f"--bind=127.0.0.1:{self.bound}", f"--web-port={self.web}",
                   f"--set=kafka.bootstrap-servers=localhost:{self.local}")
        self.said("operator", "for a model|not started")

    def stop_server(self):
        self.processes["operator"].terminate()
        self.processes.pop("operator").wait()

    def held(self, settings=HOLD):
        """Returns a run whose sites are in the middle of round 2."""
        for site in SITES:
            for name in "go", "holding":
                (self.home(site) / name).unlink(missing_ok=True)
        run = self.runs.submit(self.app, settings)
        self.until(lambda: all((self.home(site) / "holding").exists() for site in SITES))
        return run

    def go(self):
        for site in SITES:
            (self.home(site) / "go").touch()

    def shows(self, run, text):
        def found():
            shown = self.runs.show(run)
            assert not shown.ended_at, shown
            return text in shown.sites["north"]["detail"] and shown.sites["north"]

        return self.until(found)

    def weights(self, run):
        assert self.ended(run).state == "finished"
        self.runs.export(run, file := self.folder / f"{time.time_ns()}.safetensors")
        return load_file(file)["w"].tobytes()


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        study = Study(tmp_path_factory.mktemp("faults"))
        stack.callback(study.relay.close)
        study.disk = study.home("north") / "site-state"
        study.disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", study.disk]).returncode:
            pytest.skip("needs the right to mount a tmpfs")
        stack.callback(subprocess.run, ["umount", "--lazy", study.disk])
        (study.home("north") / "output.txt").symlink_to(study.disk / "output.txt")
        stack.enter_context(study).serve()
        for site in SITES:
            study.invite(site)
            study.start_site(site)
        run = study.runs.submit(study.app, SETTINGS)
        for site in SITES:
            study.command(site, "site", "approve", run.code)
        study.undisturbed = study.weights(run)
        yield study


def test_a_run_outlasts_a_full_disk(study):
    run, filler = study.held(), study.disk / "filler"
    for file in study.disk / "output.txt", study.disk / "sent.jsonl", *study.disk.rglob("log.txt"):
        with file.open("ab") as stream:  # so that the next line needs a new page
            stream.write(b"\n" * (-file.stat().st_size % 4096))
    with contextlib.suppress(OSError), filler.open("wb", buffering=0) as stream:
        while True:
            stream.write(bytes(4096))
    study.go()
    study.shows(run, "No space left on device")
    for _ in range(8):  # with a little room, other writes fail
        os.truncate(filler, filler.stat().st_size - 4096)
        time.sleep(5)
    filler.unlink()
    assert study.weights(run) == study.undisturbed
    assert "cannot write to its disk" in (study.disk / "sent.jsonl").read_text()


def test_a_run_outlasts_an_error_in_fit_that_is_longer_than_its_deadline(study):
    (stale := study.home("north") / "stale").touch()
    run = study.runs.submit(study.app, {**SETTINGS, "round.deadline": "60s", "round.max-deadline": "1h"})
    assert "4711" not in study.shows(run, "in fit: Stale file handle")["detail"]
    time.sleep(70)
    stale.unlink()
    assert study.weights(run) == study.undisturbed


def test_a_run_continues_on_a_link_that_cuts_every_third_connection(study):
    run = study.held()
    study.relay.is_cut = lambda number: number % 3 == 0
    try:
        study.relay.cut_all()
        study.go()
        assert study.weights(run) == study.undisturbed
    finally:
        study.relay.is_cut = lambda number: False


def test_running_sites_take_runs_from_a_restored_server(study):
    state, backup = study.home("operator") / "runs" / "default", study.folder / "backup"
    study.stop_server()
    shutil.copytree(state, backup)
    study.serve()
    lost = study.held()
    study.stop_server()
    shutil.rmtree(state)
    shutil.copytree(backup, state)
    study.go()
    study.serve()
    run = study.runs.submit(study.app, SETTINGS)
    assert study.weights(run) == study.undisturbed
    assert f"run {lost.id} has ended" in study.output("north")
    assert run.id != lost.id or f"this site calls the new run {run.id}-" in study.output("north")
