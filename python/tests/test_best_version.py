# SPDX-License-Identifier: Apache-2.0
"""Sites get the best version, and compare it with their best local round."""
import pickle
import unittest
from unittest import mock

import numpy as np
import pytest
from offline_site import needs, optional, warned
from test_simulate import built

import anabranch
from anabranch._training.join.best import fetch_best
from anabranch.simulate import table

pytestmark = pytest.mark.slow


def fit(model, ask, rows):
    model["w"] += rows[0]


def closeness(model):
    """The federation, with its step of 3, meets the optimum in version 2. Alone, both sites step over it."""
    return -abs(model["w"][0] - 6)


@unittest.skipIf(built(), "needs Java and the built jars")
class BestVersionTest(unittest.TestCase):
    def simulate(self, rounds, settings):
        return anabranch.simulate({"w": np.zeros(1)}, fit, [np.full(4, 2.5), np.full(4, 3.5)], test=closeness,
                                  rounds=rounds, settings=settings, quiet=True)

    def test_a_run_that_overshoots_keeps_its_best_version(self):
        for settings in {}, {"stop.metric": "heldOutScore", "stop.patience": 6}:
            with self.subTest(settings):
                results = self.simulate(9, settings)
                result = pickle.loads(pickle.dumps(results["site-1"]))
                self.assertEqual(result.best_version, 2)
                self.assertEqual((result.best_score.value, result.alone.value), (0, -1))
                self.assertEqual(result.model["w"], 3 * result.counted)
                self.assertRegex(str(result), r"together \(-0.00 in version 2\), -1.00 alone: worth it")
                self.assertRegex(table(results, {}, dict.fromkeys(results, 4)), r"best.*\n.*0  worth it")
                self.assertEqual((result.load_best()["w"], results["site-2"].load_best()["w"]), (6, 6))

    def test_the_best_of_an_improving_run_is_its_last(self):
        result = self.simulate(2, {})["site-1"]
        self.assertEqual((result.best_version, result.load_best()["w"]), (2, 6))

    @pytest.mark.full
    @needs("torch")
    def test_every_round_of_a_block_schedule_can_have_the_best_version(self):
        torch = optional("torch")
        module = torch.nn.Sequential(*(torch.nn.Linear(2, 2) for _ in range(4)))
        torch.nn.init.zeros_(module[0].bias), torch.nn.init.zeros_(module[1].bias)

        def count_rounds(model, ask, rows):
            for layer in model[:2]:
                layer.bias.data += layer.bias.requires_grad

        def near_one_round(model):
            return -abs((model[0].bias[0] + model[1].bias[0]).item() - 1)

        result = anabranch.simulate(module, count_rounds, [np.ones(4)], test=near_one_round, rounds=4,
                                    settings={"schedule.blocks": "round-robin"}, example=torch.ones(2, 2),
                                    quiet=True, alone=False)["site-1"]
        self.assertEqual((result.best_version, result.best_score.value), (1, 0))

    @pytest.mark.full
    def test_a_misspelled_metric_gets_a_warning_in_a_quiet_run(self):
        with warned() as texts:
            self.simulate(3, {"stop.metric": "heldOutSCORE"})
        self.assertRegex(" ".join(texts), "stop.metric:.*heldOutSCORE")


def test_a_site_is_told_why_it_has_no_best_version():
    training = mock.Mock()
    with mock.patch("anabranch._training.join.best.best_version", return_value=None):
        fetch_best(mock.Mock(), training, None, [{"metrics": {"heldOutAuc": 0.7, "anabranch.untrained": 1}}])
    [text] = training.say.call_args.args
    assert "stop.metric" in text and text.endswith("reported heldOutAuc")
