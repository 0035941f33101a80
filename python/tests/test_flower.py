# SPDX-License-Identifier: Apache-2.0
"""Checks how apps of Flower's are asked to train, and what they keep."""
import dataclasses
import pathlib
import pickle
import shutil
import tempfile
import unittest
from unittest import mock

import numpy as np
import pytest

from anabranch._training.loop.ask import Ask
from anabranch.errors import AnabranchError
from anabranch._protocol.invitation import Invitation

try:
    from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
    from flwr.client import NumPyClient
    from flwr.clientapp import ClientApp

    from anabranch.flower import Site, as_received, join
except (AnabranchError, ImportError) as missing:
    raise unittest.SkipTest(f"Flower is not installed: {missing}")

MODEL = {"w": np.ones((2, 3), np.float32), "b": np.zeros(2, np.float32)}


def counting_app():
    """Adds to every value how often it has trained."""
    app = ClientApp()

    @app.train()
    def train(message, context):
        trained = context.state.setdefault("trained", MetricRecord({"rounds": 0}))
        trained["rounds"] += 1
        arrays = message.content["arrays"].to_numpy_ndarrays(keep_input=False)
        metrics = {"num-examples": 7, "train_loss": 0.5, "rounds": trained["rounds"],
                   "lr": message.content["config"]["lr"], "batch-size": context.run_config["batch-size"],
                   "partition": context.node_config["partition-id"]}
        return Message(RecordDict({"arrays": ArrayRecord([a + trained["rounds"] for a in arrays]),
                                   "metrics": MetricRecord(metrics)}), reply_to=message)

    return app


@pytest.mark.full
class SiteTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def site(self, app, **run_config):
        return Site(app, Invitation("f", client="anna"), self.folder, {"partition-id": 3}, run_config)

    def ask(self, round_, task, extra=()):
        folder = self.folder / task
        folder.mkdir(exist_ok=True)
        return Ask(round_, 2, 32, 0.25, 0.0, 0.0, 5, frozenset(MODEL), 1, 0.0, 0.0, 1, dict(extra), folder)

    def test_state_of_release_42278f1d_continues(self):
        shutil.copy(pathlib.Path(__file__).parent / "fixtures/42278f1d/flower-app/flower", self.folder)
        model = dict(MODEL)
        self.site(counting_app()).fit(model, self.ask(3, "3"))
        np.testing.assert_array_equal(model["w"], np.full((2, 3), 1 + 3))

    def test_state_of_a_newer_release_is_refused_and_unchanged(self):
        stored = pickle.dumps({"format": 2, "round": 1, "state": {}})
        (self.folder / "flower").write_bytes(stored)
        with self.assertRaisesRegex(AnabranchError, "newer release"):
            self.site(counting_app()).fit(dict(MODEL), self.ask(2, "2"))
        self.assertEqual((self.folder / "flower").read_bytes(), stored)

    def test_app_trains_by_the_federations_settings_and_returns_what_it_measured(self):
        model = dict(MODEL)
        metrics = self.site(counting_app()).fit(model, self.ask(1, "1"))
        np.testing.assert_array_equal(model["w"], np.full((2, 3), 2))
        self.assertEqual(model["b"].dtype, np.float32)
        self.assertEqual(metrics, {
            "samples": 7, "train_loss": 0.5, "rounds": 1, "lr": 0.25, "batch-size": 32, "partition": 3})

    def test_app_keeps_its_own_settings_unless_the_operator_set_others(self):
        app = ClientApp()

        @app.train()
        def train(message, context):
            config = message.content["config"]
            seen.append([config["lr"], context.run_config["batch-size"], config.get("local_epochs", 7),
                         context.run_config.get("epochs", 7), config["epochs"]])
            return Message(RecordDict({"arrays": message.content["arrays"]}), reply_to=message)

        seen = []
        with mock.patch("anabranch.flower.project_config", lambda: {"learning-rate": 0.1, "batch-size": 64}):
            for task, explicit in enumerate([(), ("learningRate", "epochs")]):
                ask = dataclasses.replace(self.ask(1, str(task)), _explicit=frozenset(explicit))
                self.site(app).fit(dict(MODEL), ask)
        self.assertEqual(seen, [[0.1, 64, 7, 7, 2], [0.25, 64, 2, 2, 2]])

    def test_numpy_client_keeps_its_defaults_unless_the_operator_set_others(self):
        class Client(NumPyClient):
            def fit(self, parameters, config):
                return parameters, 9, {"lr": config.get("lr", 0.1), "epochs": config.get("local_epochs", 7)}

        site = self.site(ClientApp(client_fn=lambda context: Client().to_client()))
        for explicit, expected in ((), (0.1, 7)), (("learningRate",), (0.25, 7)):
            ask = dataclasses.replace(self.ask(1, str(len(explicit))), _explicit=frozenset(explicit))
            metrics = site.fit(dict(MODEL), ask)
            self.assertEqual((metrics["lr"], metrics["epochs"]), expected)

    def test_settings_given_here_count_more(self):
        ask = self.ask(1, "1", {"batch-size": "8", "lr": "1e-3"})
        self.assertEqual(self.site(counting_app()).fit(dict(MODEL), ask)["batch-size"], 8)
        metrics = self.site(counting_app(), **{"batch-size": 9}).fit(dict(MODEL), self.ask(2, "2", ask.extra))
        self.assertEqual((metrics["batch-size"], metrics["lr"]), (9, 0.001))

    def test_state_lasts_over_a_restart_and_counts_a_round_once(self):
        def rounds(round_, task):
            return self.site(counting_app()).fit(dict(MODEL), self.ask(round_, task))["rounds"]

        self.assertEqual([rounds(1, "1"), rounds(2, "2")], [1, 2])
        self.assertEqual(rounds(2, "2"), 2)  # the process was killed before the update was on the disk
        self.assertEqual(rounds(3, "3"), 3)
        self.assertEqual(rounds(1, "anew"), 1)  # the federation was begun anew

    def test_state_of_a_skipped_round_is_reverted(self):
        site = self.site(counting_app())
        site(dict(MODEL), self.ask(1, "1"))
        site(dict(MODEL), self.ask(2, "2"))
        site.revert()
        self.assertEqual(self.site(counting_app()).fit(dict(MODEL), self.ask(3, "3"))["rounds"], 2)

    def test_trying_the_app_counts_its_samples_and_leaves_its_state(self):
        site = self.site(counting_app())
        self.assertEqual(site.fit(dict(MODEL), self.ask(0, "trial"))["samples"], 7)
        self.assertEqual(site.fit(dict(MODEL), self.ask(1, "1"))["rounds"], 1)

    def test_numpy_client_gets_lists_and_its_evaluation_is_held_out(self):
        class Client(NumPyClient):
            def fit(self, parameters, config):
                return [a + config["local_epochs"] for a in parameters], 9, {"note": "text", "acc": 1.0}

            def evaluate(self, parameters, config):
                return float(parameters[0].sum()), 4, {"accuracy": 0.75, "f1": 0.5}

        model = dict(MODEL)
        app = ClientApp(client_fn=lambda context: Client().to_client())
        with self.assertWarnsRegex(UserWarning, "'note' is dropped"):
            metrics = self.site(app).fit(model, self.ask(1, "1"))
        self.assertEqual(metrics, {
            "samples": 9, "acc": 1.0,
            "heldOutLoss": 6.0, "heldOutSamples": 4, "heldOutAccuracy": 0.75, "eval_f1": 0.5})
        np.testing.assert_array_equal(model["b"], [2, 2])

    def test_what_is_wrong_is_said(self):
        received = ArrayRecord(list(MODEL.values()))
        with self.assertRaisesRegex(AnabranchError, r"'1' with shape \(2,\) and returned it .*\(3,\)"):
            as_received(ArrayRecord([MODEL["w"], np.zeros(3)]), received)
        with self.assertRaisesRegex(AnabranchError, "cannot train"):
            self.site(ClientApp()).fit(dict(MODEL), self.ask(1, "1"))
        with self.assertRaisesRegex(AnabranchError, r"ClientApp\(client_fn\)"):
            join(Invitation("f", client="anna"), lambda context: None)
        site = Site(counting_app(), Invitation("f"), self.folder, {}, {})
        with self.assertRaises(KeyError) as missing:
            site.fit(dict(MODEL), self.ask(1, "1"))
        self.assertIn("node_config, here {}", missing.exception.__notes__[0])


if __name__ == "__main__":
    unittest.main()
