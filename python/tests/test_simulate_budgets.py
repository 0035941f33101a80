# SPDX-License-Identifier: Apache-2.0
"""A simulation with an external base, a local tensor and a budget at some sites."""
from __future__ import annotations

import copy
import importlib
import importlib.util
import sys
import unittest
from typing import Any

import pytest
import test_simulate_lookahead as lookahead
from test_simulate import built

import anabranch
from anabranch import Ask

pytestmark = pytest.mark.slow

torch: Any = importlib.import_module("torch") if importlib.util.find_spec("torch") else None
ROUNDS, RATE = 2, 0.3


def build() -> Any:
    """The frozen layer is random, so sites agree on it only if they get the same random numbers."""
    model = torch.nn.Sequential(torch.nn.Linear(6, 40), torch.nn.Tanh(), torch.nn.Linear(40, 3))
    model[0].requires_grad_(False)
    return model


def step(model: Any, parts: Any) -> None:
    optimizer = torch.optim.SGD([each for each in model.parameters() if each.requires_grad], RATE)
    optimizer.zero_grad()
    for (x, y), share in parts:
        (torch.nn.functional.cross_entropy(model(x), y) * share).backward()
    optimizer.step()


def fit(model: Any, ask: Ask, x: Any, y: Any) -> None:
    step(model, ask.micro_batches(x, y))


@unittest.skipUnless(torch and sys.platform == "linux", "max_memory needs PyTorch and Linux")
class SimulateBudgetsTest(unittest.TestCase):
    @pytest.mark.full
    def test_sites_with_and_without_a_budget_compute_fedavg(self) -> None:
        if missing := built():
            self.skipTest(missing)
        torch.manual_seed(1)
        sites = [(torch.randn(rows, 6), torch.randint(3, (rows,))) for rows in (10, 20, 30)]
        torch.manual_seed(2)
        expected = [copy.deepcopy(first) for first in [build()] for _ in sites]
        for _ in range(ROUNDS):
            for model, data in zip(expected, sites, strict=True):
                step(model, [(data, 1.0)])
            mean = sum(model[2].weight.data * len(y) for model, (_, y) in zip(expected, sites, strict=True))
            for model in expected:
                model[2].weight.data = mean / 60

        torch.manual_seed(2)
        results = anabranch.simulate(build, fit, sites, test=sites[0], rounds=ROUNDS, quiet=True,
                                     base="external", local=["2.bias"], max_memory=["300mb", None, "400mb"])

        self.assertEqual([True, False, True], [bool(result.plan) for result in results.values()])
        for result, model in zip(results.values(), expected, strict=True):
            torch.testing.assert_close(result.model.state_dict(), model.state_dict(), rtol=0, atol=1e-6)

    @pytest.mark.full
    def test_sites_with_a_budget_use_lookahead(self) -> None:
        if missing := built():
            self.skipTest(missing)
        data = [lookahead.least_squares(rows, seed) for seed, rows in enumerate([40, 15, 90])]

        def zeros() -> Any:
            model = torch.nn.Linear(lookahead.SIZE, 1, bias=False)
            torch.nn.init.zeros_(model.weight)
            return model

        def descend(model: Any, ask: Ask, x: Any, y: Any) -> None:
            optimizer = torch.optim.SGD(model.parameters(), 0.05)
            optimizer.zero_grad()
            ((model(x)[:, 0] - y).square().mean() / 2).backward()
            optimizer.step()

        results = anabranch.simulate(
            zeros, descend, [tuple(torch.tensor(each).float() for each in site) for site in data],
            test=lambda model: 0.0, rounds=lookahead.ROUNDS, quiet=True, max_memory=["300mb", None, "400mb"],
            settings={"encoding.preset": f"top-k({lookahead.KEPT / lookahead.SIZE})",
                      "encoding.lookahead": True})

        expected = torch.tensor(lookahead.reference(data, 0.75)).float()
        torch.testing.assert_close(results["site-1"].model.weight.data[0], expected, atol=1e-5, rtol=0)
