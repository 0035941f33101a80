# SPDX-License-Identifier: Apache-2.0
"""An app in a process of its own trains to the same bits as in a simulation, which has one process."""

import os
import pathlib
import signal
import sys

import numpy as np
import pytest
from consortium import Consortium, write_app
from safetensors.numpy import load_file

from anabranch._apps.folder import AppFolder
from anabranch._simulation.app import simulate_app

pytestmark = [pytest.mark.full, pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")]
SITES = "north", "south"
ARRAYS = """
import pathlib, time
import numpy as np
import anabranch

class Halving(anabranch.ClientMethod):
    name = "halving"

    def before_encoding(self, round, values):
        values["w"] = values["w"] / 2 + round.state.get("sent", np.zeros(3, "f4")) / 4

    def after_encoding(self, round, sent):
        round.state["sent"] = sent["w"]

def make_model(extra):
    return {"w": np.random.normal(0, 0.1, 3).astype("f4"), "bias": np.zeros(1, "f4"),
            "wide": np.random.normal(0, 0.1, 300_000).astype(extra["dtype"])}

def publish_options(extra):
    return {"local": ["bias"]}

def load_data(paths, extra):
    table = np.load(paths["table"])
    x, y = table[:, :-1], table[:, -1]
    return {"data": (x, y), "test": lambda model: -float(np.mean((x @ model["w"] - y) ** 2)),
            "methods": [Halving()]}

def fit(model, ask, x, y):
    ask.persist(kept := {"calls": 0})
    kept["calls"] += 1
    if ask.round == 3 and ask.extra.get("hold") == "yes" and not (marker := pathlib.Path("holding")).exists():
        marker.touch()
        time.sleep(600)
    for _ in range(ask.steps):
        error = x @ model["w"] + model["bias"] - y
        gradients = {"w": x.T @ error / len(x), "bias": error.mean(keepdims=True) / kept["calls"],
                     "wide": model["wide"] * error[0]}
        for name, gradient in ask.adjust(gradients).items():
            model[name] -= ask.learning_rate * gradient
"""
STAGED = """
import os
import numpy as np
import torch
import anabranch

def make_model(extra):
    return torch.nn.Sequential(torch.nn.Linear(3, 8), torch.nn.Tanh(), torch.nn.Linear(8, 8), torch.nn.Tanh(),
                               torch.nn.Linear(8, 2))

def publish_options(extra):
    return {"example": torch.zeros(20, 3)} | ({"stages": 2} if extra["staged"] == "yes" else {})

def load_data(paths, extra):
    if "WORLD_SIZE" in os.environ:
        torch.distributed.init_process_group("gloo")
    table = torch.from_numpy(np.load(paths["table"]))
    return {"data": (table[:, :-1], (table[:, -1] > 0).long())}

def fit(model, ask, x, y):
    if "WORLD_SIZE" in os.environ:
        model = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    if ask.noise_multiplier:
        return anabranch.dp_sgd(model, ask, optimizer, (x, y), torch.nn.functional.cross_entropy)
    optimizer.zero_grad()
    torch.nn.functional.cross_entropy(model(x), y).backward()
    optimizer.step()
"""
SETTINGS = """
round.limit: 4
protection.kind: plain
training.extra: {dtype: f4, hold: 'no', method: halving}
"""


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    with Consortium(tmp_path_factory.mktemp("confined")) as study:
        study.serve()
        study.arrays = write_app(study.folder / "arrays", ARRAYS, SETTINGS)
        study.staged = write_app(study.folder / "staged", STAGED,
                                 "round.limit: 3\nprotection.kind: plain\ntraining.extra: {staged: 'no'}\n")
        for site in SITES:
            study.invite(site)
            study.start_site(site, "sandbox: true\n")
            for app in study.arrays, study.staged:
                study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        yield study


def saved(study, site, run, name):
    return study.until(lambda: next(study.home(site).glob(f"site-state/runs/{run.id}-*/{name}"), None))


def require_simulated_bits(study, app, run, settings, sites=SITES):
    assert (run := study.ended(run)).state == "finished", run.reason
    for site, simulated in simulate_app(app, [study.home(site) for site in sites], settings).items():
        saved(study, site, run, "finished.json")
        for name, model in ("model.npz", simulated.model), ("personal.npz", simulated.personal):
            tensors = model.state_dict() if hasattr(model, "state_dict") else model or {}
            for key, values in tensors.items():
                with np.load(saved(study, site, run, name)) as found:
                    np.testing.assert_array_equal(found[key], values)


@pytest.mark.parametrize("settings", [
    {"training.method": "custom"}, {"training.method": "laq"}, {"training.method": "personal-residual"},
    {"encoding.preset": "shared-grid", "training.proximal": 0.1, "training.extra.dtype": "f2"}],
    ids=["own method", "grid", "residual", "rounded"])
def test_a_method_or_an_encoding_gives_the_simulated_bits(study, settings):
    require_simulated_bits(study, study.arrays, study.runs.submit(study.arrays, settings), settings)


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_a_killed_app_resumes_with_its_local_tensors_and_state(study):
    settings = {"training.method": "scaffold"}
    run = study.runs.submit(study.arrays, settings | {"training.extra.hold": "yes"})
    for site in SITES:
        folder = saved(study, site, run, "work/holding").parents[1]
        app, = (pid for pid in descendants(study.processes[site].pid) if pathlib.Path(
            f"/proc/{pid}/cmdline").read_bytes().split(b"\0")[1:4] == [
                b"-m", b"anabranch._site.confined.main", os.fsencode(folder)])
        os.kill(app, signal.SIGKILL)
    study.said("north", "ended by signal 9")
    require_simulated_bits(study, study.arrays, run, settings)


def descendants(pid):
    for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        yield int(child)
        yield from descendants(child)


def test_stages_give_the_simulated_bits(study):
    pytest.importorskip("torch")
    settings = {"training.extra.staged": "yes", "schedule.blocks": "round-robin"}
    run = study.runs.submit(study.staged, settings, sites=["north"])
    require_simulated_bits(study, study.staged, run, settings, ["north"])


def test_the_worker_records_what_dp_sgd_spends(study):
    pytest.importorskip("opacus")
    run = study.ended(study.runs.submit(
        study.staged, {"noise.by": "training", "noise.multiplier": 1.0, "noise.clip": 1.0}, sites=["south"]))
    assert run.state == "finished", run.reason
    assert all(np.isfinite(each).all() for each in load_file(run.model_file()).values())
    assert next(study.home("south").glob("xdg/**/releases")).read_text().count(";") == 3
