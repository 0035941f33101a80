# SPDX-License-Identifier: Apache-2.0
"""The checkpoints of layer rounds write the round's layer only, and restore the whole model."""

import contextlib
import runpy
import shutil
import subprocess

import numpy as np
import pytest
from consortium import Consortium, write_app
from safetensors.numpy import load_file
from test_layer_rounds import distance, plain_loop

import anabranch
from anabranch._apps.folder import AppFolder

torch = pytest.importorskip("torch")
pytestmark = pytest.mark.full
LAYER_BYTES, LAYERS, SITES = 4 * 512 * 513, 40, ("north", "south", "west")
APP = """
import pathlib
import time

import numpy as np
import torch


class Layer(torch.nn.Linear):
    def forward(self, rows):
        return rows + super().forward(rows).tanh() / 8


def make_model(extra):
    torch.manual_seed(0)
    return torch.nn.Sequential(torch.nn.Linear(3, 512).requires_grad_(False),
                               *(Layer(512, 512) for _ in range(40)), torch.nn.Linear(512, 1))


def load_data(paths, extra):
    global HOME
    HOME = pathlib.Path(paths["table"]).parent
    return {"data": (torch.tensor(np.load(paths["table"])),)}


def fit(model, ask, table):
    while ask and (HOME.parent / f"hold-{ask.round}").exists():
        (HOME / f"holding-{ask.round}").touch()
        time.sleep(0.1)
    optimizer = torch.optim.SGD(model.parameters(), 0.001)
    for _ in range(2):
        optimizer.zero_grad()
        (model(table[:, :-1]) - table[:, -1:]).square().mean().backward()
        optimizer.step()
"""


def newest_files(folder):
    """The size of each file in the newest checkpoint, by its identity. None if that is being replaced."""
    with contextlib.suppress(FileNotFoundError, ValueError):
        newest = max(folder.rglob("chk-*/_metadata"), key=lambda each: int(each.parent.name[4:]))
        found = [each.stat() for each in newest.parent.iterdir()]
        newest.stat()
        return {(each.st_ino, each.st_mtime_ns): each.st_size for each in found}
    return None


def submit(study):
    """Its sites wait in rounds 2 and 4, until the file `hold-2` or `hold-4` is deleted."""
    folder = write_app(study.folder / "app", APP,
                       "round.limit: 6\nprotection.kind: masked\nschedule.blocks: round-robin\n")
    for number in (2, 4):
        (study.folder / f"hold-{number}").touch()
    study.serve()
    study.invite("notary", "--role=opener")
    study.start("notary", "opener", "--invitation=own.invite")
    for site in SITES:
        study.invite(site)
        study.start_site(site, "share_errors: true\n")
        study.command(site, "site", "approve", AppFolder(folder).archive.sha256)
    run = study.runs.submit(folder)
    for site in SITES:
        study.said(site, "keys await confirmation")
        study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])
    return run


def files_in_round(study, number):
    study.until(lambda: all((study.home(site) / f"holding-{number}").exists() for site in SITES))
    return study.until(lambda: newest_files(study.home("operator")))


def distance_from_plain_loop(study, run):
    app = runpy.run_path(str(study.folder / "app" / "app.py"))
    found, start = app["make_model"]({}), app["make_model"]({})
    found.load_state_dict({name: torch.tensor(each) for name, each in load_file(run.model_file()).items()})
    tables = [torch.tensor(np.load(study.home(site) / "table.npy")) for site in SITES]
    turns = [f"{layer}." for layer in range(1, 7)]
    return distance(found, plain_loop(app["make_model"]({}), app["fit"], tables, turns, "41."), start)


def test_a_masked_run_writes_its_layers_and_survives_a_kill_and_a_move(tmp_path):
    with Consortium(tmp_path) as study:
        run = submit(study)
        before = files_in_round(study, 2)
        (tmp_path / "hold-2").unlink()
        after = files_in_round(study, 4)
        assert sum(after.values()) > LAYERS * LAYER_BYTES
        # Two rounds have passed, and a file is written again once three layers may have left it half unused.
        assert sum(after[each] for each in after.keys() - before.keys()) < 6 * LAYER_BYTES

        study.kill("operator")
        shutil.copytree(study.home("operator"), tmp_path / "successor")
        shutil.rmtree(study.home("operator") / "runs")
        study.serve(name="successor")
        (tmp_path / "hold-4").unlink()
        runs = anabranch.Runs(study.home("successor") / "runs" / "default")
        study.until(lambda: runs.show(run.id).ended_at)
        assert distance_from_plain_loop(study, runs.show(run.id)) < 1e-3


def test_a_masked_run_outlasts_a_full_disk_under_its_checkpoints(tmp_path):
    with contextlib.ExitStack() as stack:
        study = stack.enter_context(Consortium(tmp_path))
        run = submit(study)
        files_in_round(study, 2)
        # On a disk of their own, the checkpoints fail before the broker does.
        study.kill("operator")
        disk = next(study.home("operator").rglob("values-*")).parents[2]
        disk.rename(tmp_path / "checkpoints")
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=512m", "tmpfs", disk]).returncode:
            pytest.skip("needs the right to mount a tmpfs")
        stack.callback(subprocess.run, ["umount", "--lazy", disk])
        shutil.copytree(tmp_path / "checkpoints", disk, dirs_exist_ok=True)
        study.serve()
        (tmp_path / "hold-2").unlink()
        files_in_round(study, 4)

        (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - LAYER_BYTES // 2))
        (tmp_path / "hold-4").unlink()
        assert "is full" in study.until(lambda: study.runs.show(run).reason)
        (disk / "filler").unlink()
        assert distance_from_plain_loop(study, study.ended(run)) < 1e-3
