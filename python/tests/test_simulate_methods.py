# SPDX-License-Identifier: Apache-2.0
"""A user's client method in a whole federation, compared with the published algorithm."""
from __future__ import annotations

import unittest
from collections.abc import Mapping
from typing import Any

import numpy as np
from test_simulate import built

import anabranch
from anabranch import Ask, MethodRound
from anabranch.model import Array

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
    def test_a_users_scaffold_matches_the_paper(self) -> None:
        if missing := built():
            self.skipTest(missing)
        random = np.random.default_rng(3)
        inputs = [random.normal(size=(rows, 3)) * random.uniform(0.3, 2.5, 3) for rows in (20, 35, 50)]
        sites = [(x, x @ random.normal(size=3)) for x in inputs]

        results = anabranch.simulate(
            {"w": np.zeros(3, np.float32)}, fit, sites, test=lambda model: 0.0, rounds=ROUNDS, quiet=True,
            settings={"training.method": "scaffold(memory=1)", "training.learning-rate": RATE},
            methods=[Scaffold()])

        self.assertGreater(np.abs(reference(sites, True) - reference(sites, False)).max(), 0.01)
        for result in results.values():
            np.testing.assert_allclose(result.model["w"], reference(sites, True), atol=1e-5)
