# SPDX-License-Identifier: Apache-2.0
"""A worker with an app's process sends what `join` sends from one process. The test plays the job."""

import pathlib
import sys
import types
from unittest import mock

import numpy as np
import pytest
from consortium import table_of
from memory_cluster import MemoryCluster
from test_sandbox_live import ARRAYS

import anabranch
from anabranch._apps.archive import Archive
from anabranch._apps.code import AppCode, imported
from anabranch._base.memory.context import has_budget
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._site.confined import runs, sandbox
from anabranch._site.confined.folders import AppFolders
from anabranch._site.confined.process import AppProcess
from anabranch._site.failure import Reported
from anabranch._site.policy.sandbox_keys import Sandbox
from anabranch._site.worker_config import WorkerConfig
from anabranch._training.client.client import Client
from anabranch._training.client.trial import TRIAL

pytestmark = pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
INVITE = anabranch.Invitation("f", client="anna")
DENSE = {"preset": "dense", "reference": "DELTA", "index": "DENSE", "value": "F32"}
TOP_K = {**DENSE, "index": "GAP_VARINT", "fraction": 0.1, "errorFeedback": True}
TORCHRUN = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--nproc-per-node=2"]
# Gives the worker large values from the second reading on.
CHANGING = ARRAYS + """
from anabranch._site.confined.local_trainer import LocalTrainer
seen = set()

def read(self, *place):
    is_first, _ = place not in seen, seen.add(place)
    return np.full(place[3] - place[2], 1e-3 if is_first else 100, "f4") * (place[0] == "new")

LocalTrainer._read, LocalTrainer._unrounded = read, lambda self, plan: []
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
SCORING = """
import numpy as np

class Linear(dict):
    def predict(self, x):
        return x @ self["w"]

make_model, fit = lambda extra: Linear(w=np.float32([1, -1, 2])), print

def load_data(paths, extra):
    table = np.load(paths["table"])
    return {"test": (table[:, :-1], (table[:, -1] > 0).astype(int)), "evaluate": lambda *_: {"large": 7}}
"""
MEAN = """
def analyze(table, extra):
    total, rows = yield table["age"].sum(), len(table["age"])
    return {"mean": total / rows, "last": (yield table["age"] - total / rows)}
"""


class Job:
    """Runs three rounds, each on other weights. sent: the segments of each update"""

    def __init__(self, request, code, training, encoding):
        self.cluster = MemoryCluster(types.SimpleNamespace(addCleanup=request.addfinalizer))
        self.training, self.encoding, self.sent = training, encoding, []
        anabranch.publish(code.make_model(), INVITE, **code.publish_options())

    def take_part(self, client, rounds):
        cluster = self.cluster
        for number in 1, 2, 3:
            vectors = {block: each * np.float32(0.9) for block, each in cluster.vectors().items()}
            stages = cluster.manifest["stages"] or [{"trainBlocks": list(vectors), "holdBlocks": []}]
            stage = (number - 1) % len(stages)
            assignment = {key: stages[stage][key] for key in ("trainBlocks", "holdBlocks")}
            cluster.announce(vectors, plan={
                "planId": number, "previousPlanId": 0, "round": number, "cohort": ["anna"], "seed": number,
                "assignment": {**assignment, "stage": stage + 1}, "grids": [],
                "training": {"epochs": 1, "batchSize": 20, "learningRate": 0.05, **self.training},
                "encoding": self.encoding, "durationMillis": 1000, "maxSamples": 1000})
            client._train(cluster.latest)
            parts = map(client.state.record, range(len(client.state.pending.lengths)))
            self.sent.append([each for part in parts for each in cluster.records.decode(part)["segments"]])
            client._settle("FOLDED")
        return {**cluster.latest, "state": "FINISHED"}

    def answering(self):
        return mock.patch.multiple(Client, take_part=lambda *arguments: self.take_part(*arguments),
                                   check_in=mock.DEFAULT)


@pytest.fixture(autouse=True)
def offline(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(pathlib.Path(anabranch.__file__).resolve().parents[1]))
    for module in runs, sys.modules[anabranch.join.__module__]:
        monkeypatch.setattr(module, "IdleReaders", lambda _: mock.MagicMock(__bool__=lambda _: False))


def prepared(folder, source, extra, task="training", **more):
    archive, folders = Archive.of({"app.py": source}), AppFolders(folder / "run")
    np.save(folder / "table.npy", table_of("anna"))
    for each in folders.work, folders.launch:
        each.mkdir(parents=True)
    archive.unpack(folders.code)
    folders.prepare({"secrets": [], "data": [], "programs": []})
    config = WorkerConfig(task=task, code=archive.sha256, extra=extra, seed=1, federation="f",
                          data={"table": str(folder / "table.npy")},
                          sandbox=vars(Sandbox()) if sandbox.confines(Sandbox()) else None, **more)
    config.write(folders.run)
    return config


def in_a_worker(job, folder, source, extra, **more):
    config = prepared(folder, source, extra, **more)
    with job.answering():
        runs.take_part(INVITE, folder / "run", config, SharedFloor(journal=folder / "releases"))


def case(name, source, training, encoding=DENSE, tier=pytest.mark.full, dtype="f4", staged="no", **more):
    return pytest.param(source, training, encoding, {"dtype": dtype, "staged": staged}, more, id=name,
                        marks=tier)


@pytest.mark.parametrize(("source", "training", "encoding", "extra", "more"), [
    case("own method", ARRAYS, {"extra": {"training.method": "halving"}}, TOP_K, pytest.mark.slow, "f2"),
    case("plain", ARRAYS, {}),
    case("scaffold", ARRAYS, {"extra": {"training.method": "scaffold"}}),
    case("personal model", ARRAYS, {"extra": {"training.method": "personal-residual"}}, TOP_K),
    case("lookahead", ARRAYS, {"extra": {"anabranch.lookahead": "true"}, "proximal": 0.1}, TOP_K),
    case("stages", STAGED, {}, staged="yes"),
    case("max_memory", STAGED, {}, max_memory=300 << 20),
    case("torchrun", STAGED, {}, launch=TORCHRUN)])
def test_the_updates_and_the_models_have_the_same_bits(request, tmp_path, source, training, encoding, extra,
                                                       more):
    if source is STAGED:
        pytest.importorskip("torch")
    if "launch" in more and sandbox.obstacle():
        pytest.xfail("this machine has no sandbox")
    with imported(Archive.of({"app.py": source})) as module:
        code = AppCode(module, extra, 1)
        in_a_worker(confined := Job(request, code, training, encoding), tmp_path, source, extra, **more)
        with (job := Job(request, code, training, encoding)).answering():
            result = anabranch.join(INVITE, code.make_model, code.fit, state=tmp_path / "state", alone=False,
                                    **code.load_data({"table": tmp_path / "table.npy"}))
    assert len(job.sent) == 3 and all(job.sent) and confined.sent == job.sent
    for name, model in ("model", result.model), ("personal", result.personal):
        assert (file := tmp_path / "run" / f"{name}.npz").exists() == (model is not None)
        for key, values in (model.state_dict() if hasattr(model, "state_dict") else model or {}).items():
            with np.load(file) as saved:
                np.testing.assert_array_equal(saved[key], values)


@pytest.mark.slow
def test_one_budget_covers_the_worker_and_the_app(request, tmp_path):
    pytest.importorskip("torch")

    class Growing(Job):
        def take_part(self, client, rounds):
            self.has_budget, self.held = has_budget.get(), np.ones(400 << 20, np.uint8)
            return super().take_part(client, rounds)

    with imported(Archive.of({"app.py": STAGED})) as module:
        job = Growing(request, AppCode(module, extra := {"staged": "no"}, 1), {}, DENSE)
        with pytest.raises(Reported, match="max_memory"):
            in_a_worker(job, tmp_path, STAGED, extra, max_memory=400 << 20, share_errors=True)
    assert job.has_budget and not job.sent


@pytest.mark.full
def test_the_worker_clips_and_charges_an_update_whatever_the_app_does(request, tmp_path):
    extra = {"dtype": "f4"}
    noise = {"by": "CLIENTS", "multiplier": 1e-4, "clip": 0.1, "honest": 1, "epsilon": 0, "delta": 1e-5}
    with imported(Archive.of({"app.py": ARRAYS})) as module:
        job = Job(request, AppCode(module, extra, 1), {"noise": noise}, DENSE)
    in_a_worker(job, tmp_path, CHANGING, extra)
    norms = [np.linalg.norm(np.frombuffer(b"".join(each["values"] for each in update), "<f4"))
             for update in job.sent]
    assert norms == pytest.approx([0.1] * 3, rel=0.01)
    assert (tmp_path / "releases").read_text().count(";") == 3


@pytest.mark.full
def test_the_worker_records_what_dp_sgd_spends(request, tmp_path):
    pytest.importorskip("opacus")
    extra = {"staged": "no"}
    noise = {"by": "TRAINING", "multiplier": 1, "clip": 1, "honest": 1, "epsilon": 0, "delta": 1e-5}
    with imported(Archive.of({"app.py": STAGED})) as module:
        job = Job(request, AppCode(module, extra, 1), {"noise": noise, "steps": 2}, DENSE)
    in_a_worker(job, tmp_path, STAGED, extra)
    assert (tmp_path / "releases").read_text() == f"\n{20 / len(table_of('anna'))} 1.0 2.0;" * 3


@pytest.mark.full
def test_an_evaluation_gets_the_score_of_each_row(request, tmp_path):
    with imported(Archive.of({"app.py": SCORING})) as module:
        job, found = Job(request, AppCode(module, {}, 1), {}, DENSE), []

    def take_part(client):
        client.trainer._require_fit(job.cluster.manifest)
        plan = {"round": 1, "seed": 1, "training": {**TRIAL}, "assignment": {**TRIAL, "holdBlocks": [0]}}
        with mock.patch.object(client, "manifest", return_value=job.cluster.manifest):
            found.append(client.trainer._score(plan, client.download(job.cluster.latest, [0])))

    job.take_part = take_part
    in_a_worker(job, tmp_path, SCORING, {}, task="evaluation")
    table = table_of("anna")
    np.testing.assert_allclose(found[0].scores, table[:, :-1] @ [1, -1, 2], rtol=1e-5, atol=1e-6)
    assert found[0].positive.tolist() == (table[:, -1] > 0).tolist()
    assert (found[0].rows, found[0].metrics["large"], found[0].counts) == (len(table), 7, {"large"})


@pytest.mark.full
def test_an_analysis_gets_its_columns_and_the_sums(tmp_path):
    config = prepared(tmp_path, MEAN, {}, task="analysis")
    with AppProcess(tmp_path / "run", config, "anna") as app:
        app.wait({})
        for _ in range(2):  # as after a restore of the server
            steps = runs._RemoteAnalysis(app)({"age": np.array([30.0, 50.0])})
            assert [each.tolist() for each in next(steps)] == [80, 2]
            assert steps.send((np.float64(180), np.float64(4))).tolist() == [-15, 5]
            with pytest.raises(StopIteration) as end:
                steps.send(np.array([1.0, 2.0]))
            assert end.value.value == {"mean": 45, "last": [1, 2]}
