# SPDX-License-Identifier: Apache-2.0
"""The baselines of a training run: how a site trains them, and their scores at default sites."""

import contextlib
import json
from unittest import mock

import numpy as np
import pytest
from consortium import Consortium, write_app
from evaluation_sites import binary, reference

import anabranch
from anabranch._apps.folder import AppFolder
from anabranch._questions.evaluations import app_models, baselines
from anabranch._training.client.state import State
from anabranch._training.client.training import Training
from anabranch._training.join.options import SiteOptions
from anabranch._training.join.site import Backend, Site
from anabranch._training.model.model import model_of
from anabranch.errors import AnabranchError

ASKED = {"epochs": 1, "batchSize": 20, "learningRate": 0.5, "momentum": 0, "proximal": 0, "extra": {},
         "stage": 1, "lambda": 0, "gamma": 0}


class Killed(BaseException):
    pass


def trained(folder, fit, rounds):
    """One start of a site. It begins with the weight 100."""
    model, console = {"w": np.zeros(1, np.float32)}, mock.Mock()
    with contextlib.closing(State(folder, "f", "site")) as state:
        state.samples = 10
        training = Training(model_of(model), fit, None, state, "f", console)
        training.asked = ASKED
        baselines.train(training, lambda: model["w"].fill(100), rounds, folder)
    return float(model["w"][0]), str(console.say.call_args_list)


@pytest.mark.parametrize(("persists", "expected"), [(False, [1, 2, 3, 3, 4]), (True, [1, 2, 3, 1, 2, 3, 4])])
def test_a_restarted_site_ends_with_the_same_weights_and_then_trains_no_more(tmp_path, persists, expected):
    calls = mock.Mock()

    def fit(model, ask):
        memory = {"sum": 0}
        if persists:
            ask.persist(memory)
        calls(ask.schedule_round, ask.purpose)
        if calls.call_count == 3:
            raise Killed
        memory["sum"] += ask.schedule_round
        model["w"] += memory["sum"]

    with pytest.raises(Killed):
        trained(tmp_path, fit, range(1, 5))
    weight, said = trained(tmp_path, fit, range(1, 5))
    assert weight == (120 if persists else 110) == trained(tmp_path, fit, range(1, 5))[0]
    assert [each.args for each in calls.call_args_list] == [(number, "baseline") for number in expected]
    assert 'ask.purpose == "baseline"' in said


def test_a_loop_that_trains_nothing_has_no_baseline(tmp_path):
    for _ in range(2):
        with pytest.raises(AnabranchError, match="did not train"):
            trained(tmp_path, lambda model, ask: None, range(1, 3))


@pytest.mark.parametrize("text", ["", "3", "0-2", "3-2", "1-2-3", "1-" + "9" * 5000])
def test_malformed_rounds_are_refused(text):
    with pytest.raises(AnabranchError, match="not a range of rounds"):
        baselines.rounds_in({baselines.ROUNDS: text})


@pytest.mark.parametrize("max_memory", [None, pytest.param("300mb", marks=pytest.mark.full)])
def test_a_module_is_fine_tuned_and_scored(tmp_path, max_memory):
    torch, found = pytest.importorskip("torch"), []
    from offline_site import published
    x, y = torch.from_numpy(table_of("north")).split([6, 1], dim=1)

    def fit(model, ask, x, y):
        optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate)
        torch.nn.functional.binary_cross_entropy_with_logits(model(x), y).backward()
        optimizer.step()
        optimizer.zero_grad()

    joint = torch.nn.Linear(6, 1)
    manifest, version = published(joint)

    def take_part(client, training, *_):
        training.require_fit(manifest)
        plan = {"training": ASKED, "assignment": {**ASKED, "trainBlocks": []}}
        baselines.Baseline(range(3, 4), 1).train(training, plan, version, ROWS["north"])
        found.append(app_models.scored(training, plan, {}, ()))

    site = Site(anabranch.Invitation("f", client="a"), lambda: torch.nn.Linear(6, 1), fit, (x[300:], y[300:]),
                SiteOptions((x[:300], y[:300, 0].long()), alone=False, quiet=True, max_memory=max_memory))
    with contextlib.closing(State(tmp_path, "f", "a")) as state:
        site.run(Backend(state, mock.MagicMock, lambda *_: mock.Mock(notices=[]), take_part))
    fit(joint, mock.Mock(learning_rate=ASKED["learningRate"]), x[300:], y[300:])
    np.testing.assert_allclose(found[0].scores, joint(x[:300]).detach()[:, 0], atol=1e-6)


ROWS, ROUNDS, RATE = {"east": 900, "north": 150, "south": 40}, 3, 0.7
APP = """
import pathlib
import time

import numpy as np

class Linear(dict):
    def predict(self, x):
        return x @ self["w"]

def make_model(extra):
    assert not [key for key in extra if key.startswith("anabranch.")]
    return Linear(w=np.full(6, 0.1, np.float32))

def load_data(paths, extra):
    global HOME
    HOME, table = pathlib.Path(paths["table"]).parent, np.load(paths["table"])
    x, y = table[:, :-1], table[:, -1]
    return {"data": (x[300:], y[300:]), "test": (x[:300], y[:300].astype(int))}

def fit(model, ask, x, y):
    while (ask.purpose, ask.schedule_round) == ("baseline", 2) and (HOME / "hold").exists():
        (HOME / "holding").touch()
        time.sleep(0.1)
    for _ in range(ask.epochs):
        model["w"] -= ask.learning_rate * x.T @ (1 / (1 + np.exp(-x @ model["w"])) - y) / len(y)
"""


def table_of(site):
    random = np.random.default_rng(ROWS[site])
    x = random.normal(size=(300 + ROWS[site], 6))
    risk = x @ (np.array([1, -1, 0.5, 0, 0, 0]) + random.normal(0, 0.6, 6))
    return np.column_stack([x, random.logistic(size=len(x)) < risk]).astype(np.float32)


def descended(weights, site, rounds):
    x, y = table_of(site)[300:, :-1].astype(float), table_of(site)[300:, -1]
    for _ in range(2 * rounds):
        weights = weights - RATE * x.T @ (1 / (1 + np.exp(-x @ weights)) - y) / len(y)
    return weights


def expected_scores():
    joint = initial = np.full(6, 0.1)
    for _ in range(ROUNDS):
        joint = np.average([descended(joint, site, 1) for site in ROWS], 0, list(ROWS.values()))
    models = {"1:final": lambda site: joint, "1:alone": lambda site: descended(initial, site, ROUNDS),
              "1:tuned": lambda site: descended(joint, site, 1)}
    return {label: reference([binary(table_of(site)[:300, :-1] @ model(site), table_of(site)[:300, -1],
                                     are_logits=True) for site in ROWS]) for label, model in models.items()}


@pytest.mark.full
@pytest.mark.filterwarnings("ignore::anabranch.AnabranchWarning")
def test_default_sites_send_only_the_pooled_scores_of_their_baselines_through_a_kill(tmp_path):
    pytest.importorskip("pandas")
    with Consortium(tmp_path, by_default=True) as study:
        study.serve()
        app = write_app(tmp_path / "app", APP,
                        f"round.limit: {ROUNDS}\ntraining: {{epochs: 2, learning-rate: {RATE}}}\n")
        for site in ROWS:
            study.invite(site)
            np.save(study.home(site) / "table.npy", table_of(site))
            (study.home(site) / "site.yaml").write_text("data: {table: table.npy}\n")
            study.start(site, "site", "own.invite")
            study.command(site, "site", "approve", AppFolder(app).archive.sha256)
        run = study.runs.submit(app)
        study.decide(*ROWS)
        assert study.ended(run).state == "finished" and study.runs.baselines(run).empty
        (study.home("north") / "hold").touch()
        submitted = study.runs.submit_baselines(run)
        study.until((study.home("north") / "holding").exists)
        study.kill("north")
        (study.home("north") / "hold").unlink()
        study.start("north", "site", "own.invite")
        for each in submitted:
            assert (ended := study.ended(each)).state == "finished", ended.reason
            assert ended.effective_settings["protection.kind"] == "masked"
            assert {(own["weight"], name.partition(".")[0]) for report in ended.reports()
                    for own in report["contributions"] for name in own["metrics"]} == {(1, "anabranch")}
        frame, expected = study.runs.baselines(run), expected_scores()
        print(frame[["pooled AUC", "pooled Brier score"]], [each["auc"] for each in expected.values()])
        assert list(frame.index) == list(expected) and not [name for name in frame if name.startswith("east")]
        assert list(frame["pooled AUC"]) == pytest.approx([each["auc"] for each in expected.values()],
                                                          abs=2e-3)
        assert list(frame["pooled Brier score"]) == pytest.approx(
            [each["brier"] for each in expected.values()], abs=1e-5)
        shown = study.command("operator", "run", "show", run.id)
        assert all(label in shown for label in expected) and "pooled AUC" in shown
        study.runs.export(run, tmp_path / "export")
    exported = json.loads((tmp_path / "export/baselines.json").read_text("utf-8"))["evaluations"]
    assert [each["auc"] for each in exported] == list(frame["pooled AUC"])
    assert "1:tuned" in (tmp_path / "export/report.html").read_text("utf-8")
