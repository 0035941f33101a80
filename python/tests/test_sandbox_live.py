# SPDX-License-Identifier: Apache-2.0
"""An app in a process of its own trains to the same bits as in a simulation, which has one process."""

import os
import pathlib
import signal
import sys

import numpy as np
import pytest
from consortium import Consortium, write_app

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
        for site in SITES:
            study.invite(site)
            study.start_site(site, "sandbox: true\n")
            study.command(site, "site", "approve", AppFolder(study.arrays).archive.sha256)
        yield study


def saved(study, site, run, name):
    return study.until(lambda: next(study.home(site).glob(f"site-state/runs/{run.id}-*/{name}"), None))


def require_simulated_bits(study, app, run, settings):
    assert (run := study.ended(run)).state == "finished", run.reason
    for site, simulated in simulate_app(app, [study.home(site) for site in SITES], settings).items():
        saved(study, site, run, "finished.json")
        for name, model in ("model.npz", simulated.model), ("personal.npz", simulated.personal):
            for key, values in (model or {}).items():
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
