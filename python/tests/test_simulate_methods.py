# SPDX-License-Identifier: Apache-2.0
"""Client methods in a whole federation, compared with the published algorithms."""
from __future__ import annotations

import unittest
from collections.abc import Mapping
from typing import Any

import numpy as np
import pytest
from offline_site import needs, optional
from test_simulate import built

import anabranch
from anabranch import Ask, MethodRound
from anabranch._training.model.model import Array

pytestmark = pytest.mark.slow
ROUNDS, STEPS, RATE = 4, 6, 0.05


class Scaffold(anabranch.ClientMethod):
    """SCAFFOLD for sites that take part in every round. Variates are kept as changes per round."""

    name = "scaffold"

    def before_training(self, round: MethodRound) -> None:
        for name, received in round.received.items():
            round.state[f"common/{name}"] = received - round.state.get(f"last/{name}", received)
            round.state[f"last/{name}"] = received
            round.state.setdefault(f"own/{name}", np.zeros_like(received))

    def adjust_gradients(self, round: MethodRound, gradients: dict[str, Array]) -> None:
        for name in gradients:
            drift = round.state[f"own/{name}"] - round.state[f"common/{name}"]
            gradients[name] += drift / (round.learning_rate * STEPS)

    def after_training(self, round: MethodRound) -> None:
        for name in round.weights:
            round.weights[name] -= round.state[f"common/{name}"]

    def after_encoding(self, round: MethodRound, sent: Mapping[str, Array]) -> None:
        for name, delta in sent.items():
            round.state[f"own/{name}"] += delta


def gradient(w: Array, x: Array, y: Array) -> Array:
    return x.T @ (x @ w - y) / len(x)


def fit(model: Any, ask: Ask, x: Array, y: Array) -> None:
    for _ in range(STEPS):
        model["w"] -= ask.learning_rate * ask.adjust({"w": gradient(model["w"], x, y)})["w"]


def reference(sites: list[tuple[Array, Array]], corrected: bool) -> Array:
    """Algorithm 1, option II, of arXiv 1910.06378; FedAvg with equal weights if not corrected."""
    w, common, own = np.zeros(3), np.zeros(3), np.zeros((len(sites), 3))
    for _ in range(ROUNDS):
        local = np.tile(w, (len(sites), 1))
        for site, (x, y) in enumerate(sites):
            for _ in range(STEPS):
                local[site] -= RATE * (gradient(local[site], x, y) + corrected * (common - own[site]))
        own = own - common + (w - local) / (STEPS * RATE)
        w, common = local.mean(axis=0), own.mean(axis=0)
    return w


class SimulateMethodsTest(unittest.TestCase):
    def setUp(self) -> None:
        if missing := built():
            self.skipTest(missing)
        random = np.random.default_rng(3)
        inputs = [random.normal(size=(rows, 3)) * random.uniform(0.3, 2.5, 3) for rows in (20, 35, 50)]
        self.sites = [(x, x @ random.normal(size=3)) for x in inputs]

    @pytest.mark.full
    def test_a_users_scaffold_matches_the_paper(self) -> None:
        sites = self.sites
        results = anabranch.simulate(
            {"w": np.zeros(3, np.float32)}, fit, sites, test=lambda model: 0.0, rounds=ROUNDS, quiet=True,
            settings={"training.method": "scaffold(memory=1)", "training.learning-rate": RATE},
            methods=[Scaffold()])

        self.assertGreater(np.abs(reference(sites, True) - reference(sites, False)).max(), 0.01)
        for result in results.values():
            np.testing.assert_allclose(result.model["w"], reference(sites, True), atol=1e-5)

    def simulate(self, settings: dict[str, Any], rounds: int = ROUNDS, **options: Any
                 ) -> list[anabranch.Result]:
        """A linear module whose first layer, the identity, is frozen."""
        torch = optional("torch")
        model = torch.nn.Sequential(torch.nn.Linear(3, 3, bias=False), torch.nn.Linear(3, 1, bias=False))
        model[0].requires_grad_(False).weight.copy_(torch.eye(3))
        model[1].weight.data.zero_()

        def fit_module(model: Any, ask: Ask, x: Array, y: Array) -> None:
            optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate)
            for _ in range(ask.steps):
                optimizer.zero_grad()
                ((model(torch.tensor(x).float())[:, 0] - torch.tensor(y).float())**2 / 2).mean().backward()
                optimizer.step()

        results = anabranch.simulate(
            model, fit_module, self.sites, test=lambda model: float(trained(model).sum()), rounds=rounds,
            quiet=True, settings={"training.learning-rate": RATE, **settings}, **options)
        for result in results.values():
            self.assertTrue(torch.equal(result.model[0].weight, torch.eye(3)))
        return list(results.values())

    @needs("torch")
    def test_the_built_in_scaffold_matches_the_paper(self) -> None:
        for result in self.simulate({"training.method": "scaffold(memory=1)", "training.steps": STEPS}):
            np.testing.assert_allclose(trained(result.model), reference(self.sites, True), atol=1e-5)

    @pytest.mark.full
    @needs("torch")
    def test_lag_matches_the_paper(self) -> None:
        w, moves, silent = np.zeros(3), [], 0
        last, weights = np.zeros((3, 3)), [len(x) for x, _ in self.sites]
        for round_ in range(8):
            for site, (x, y) in enumerate(self.sites):
                delta = -RATE * gradient(w, x, y)
                if round_ == 0 or np.sum((delta - last[site])**2) >= 0.3 * sum(moves) / 10:
                    last[site] = delta
                else:
                    silent += 1
            move = np.average(last, axis=0, weights=weights)
            w, moves = w + move, [*moves, move @ move]

        self.assertTrue(3 < silent < 21, silent)
        for result in self.simulate({"training.method": "lag(laziness=0.3)"}, rounds=8):
            np.testing.assert_allclose(trained(result.model), w, atol=1e-5)

    @needs("torch")
    @pytest.mark.full
    def test_ditto_returns_the_papers_personal_models(self) -> None:
        w, own = np.zeros(3), np.zeros((3, 3))
        for _ in range(ROUNDS):
            local = np.tile(w, (3, 1))
            for site, (x, y) in enumerate(self.sites):
                for _ in range(STEPS):
                    local[site] -= RATE * gradient(local[site], x, y)
                    own[site] -= RATE * (gradient(own[site], x, y) + 0.7 * (own[site] - w))
            w = np.average(local, axis=0, weights=[len(x) for x, _ in self.sites])

        results = self.simulate({"training.method": "ditto(0.7)", "training.steps": STEPS})
        for result, expected in zip(results, own, strict=True):
            np.testing.assert_allclose(trained(result.model), w, atol=1e-5)
            np.testing.assert_allclose(trained(result.personal), expected, atol=1e-5)
            self.assertIs(result.personal[0].weight, result.model[0].weight)
            self.assertIn(f"score {expected.sum():.2f} with the personal model", str(result))

    @pytest.mark.full
    @needs("torch")
    def test_personal_residual_adds_what_top_k_has_not_sent(self) -> None:
        w, residual = np.zeros(3), np.zeros((3, 3))
        for _ in range(ROUNDS):
            own, local, sent = w + 0.6 * residual, np.tile(w, (3, 1)), np.zeros((3, 3))
            for site, (x, y) in enumerate(self.sites):
                for _ in range(STEPS):
                    local[site] -= RATE * gradient(local[site], x, y)
                residual[site] += local[site] - w
                largest = np.abs(residual[site]).argmax()
                sent[site, largest] = np.float16(residual[site, largest])
            residual -= sent
            w = w + np.average(sent, axis=0, weights=[len(x) for x, _ in self.sites])

        # This fraction selects one weight.
        results = self.simulate({"training.method": "personal-residual(0.08, 7.5)", "training.steps": STEPS})
        for result, expected in zip(results, own, strict=True):
            self.assertGreater(np.abs(expected - w).max(), 0.05)
            np.testing.assert_allclose(trained(result.model), w, atol=2e-3)
            np.testing.assert_allclose(trained(result.personal), expected, atol=2e-3)


def trained(model: Any) -> Array:
    return model[1].weight.detach().numpy()[0]
