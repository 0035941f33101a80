# SPDX-License-Identifier: Apache-2.0
"""The sparse protected modes with a PyTorch module that has buffers and frozen tensors."""
from __future__ import annotations

import copy
import unittest
import unittest.mock
from typing import Any

import numpy as np
import pytest
from offline_site import needs, optional
from test_simulate import built

import anabranch
from anabranch import Ask
from anabranch._protocol.transport.download import Download

pytestmark = pytest.mark.slow

torch = optional("torch")
ROUNDS, SITES, ROWS = 3, 3, 60


def tagger(norm: str) -> Any:
    """Classifies token sequences; its embedding is frozen."""
    torch.manual_seed(5)
    nn = torch.nn
    return nn.Sequential(nn.Embedding(11, 6).requires_grad_(False), nn.Conv1d(8, 12, 3),
                         nn.BatchNorm1d(12) if norm == "batch" else nn.GroupNorm(3, 12), nn.ReLU(),
                         nn.Flatten(), nn.Linear(48, 24), nn.ReLU(), nn.Linear(24, 2))


def datasets() -> list[tuple[Any, Any]]:
    tokens = torch.from_numpy(np.random.default_rng(2).integers(0, 11, (SITES, ROWS, 8)))
    return [(x, (x[:, 0] > 4).long()) for x in tokens]


def fit(model: Any, ask: Ask, x: Any, y: Any) -> Any:
    optimizer = torch.optim.SGD([p for p in model.parameters() if p.requires_grad], ask.learning_rate)
    if ask.noise_clip:
        return anabranch.dp_sgd(model, ask, optimizer, (x, y), torch.nn.functional.cross_entropy)
    model.train()
    for rows in torch.arange(len(y)).split(16):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(model(x[rows]), y[rows]).backward()
        optimizer.step()
    return None


@needs("torch")
class SimulateSparseTest(unittest.TestCase):
    def setUp(self) -> None:
        if missing := built():
            self.skipTest(missing)

    def simulate(self, model: Any, settings: dict[str, object], rounds: int = ROUNDS, fit: Any = fit) -> Any:
        """Checks what holds in every mode, and returns the first site's result."""
        results = anabranch.simulate(copy.deepcopy(model), fit, datasets(), rounds=rounds, settings=settings,
                                     quiet=True)
        first = results["site-1"]
        for result in results.values():
            self.assertEqual((rounds, []), (result.counted, list(result.notices)))
            torch.testing.assert_close(result.model.state_dict(), first.model.state_dict(), rtol=0, atol=0)
        self.assertFalse(torch.equal(model[5].weight, first.model[5].weight))
        return first

    def test_masked_top_k_averages_buffers_and_keeps_frozen_tensors(self) -> None:
        model, means = tagger("batch"), {}

        def recording(model: Any, ask: Ask, x: Any, y: Any) -> None:
            fit(model, ask, x, y)
            means.setdefault(ask.round, []).append(model[2].running_mean.clone())

        result = self.simulate(model, {"privacy.preset": "masked-top-k"}, fit=recording)

        torch.testing.assert_close(result.model[2].running_mean, torch.stack(means[ROUNDS]).mean(dim=0))
        self.assertEqual(3 * ROUNDS, result.model[2].num_batches_tracked)
        self.assertTrue(torch.equal(model[0].weight, result.model[0].weight))
        self.assertTrue(all("heldOutAuc" in each["metrics"] for each in result.rounds))

    @needs("opacus")
    # Or a slow site would skip the deltas.
    @unittest.mock.patch("anabranch._protocol.transport.download.SHORTCUT_PATIENCE", 120)
    @pytest.mark.full
    def test_fedopt_downloads_only_the_slice_of_a_round(self) -> None:
        model = tagger("group")
        with unittest.mock.patch.object(Download, "_decrypt", autospec=True,
                                        side_effect=Download._decrypt) as decrypt:
            result = self.simulate(model, {"privacy.preset": "fedopt-encrypted", "training.batch-size": 8,
                                           "noise.multiplier": 2})

        # Encryption rounds the initial weights to multiples of 2^-21.
        torch.testing.assert_close(result.model[0].weight, model[0].weight, rtol=0, atol=2**-22)
        # Three of four slices have had their turn.
        moved = (result.model[5].weight - model[5].weight).abs() > 2**-22
        self.assertAlmostEqual(0.75, moved.float().mean().item(), delta=0.02)
        later = [held for (_, _, named, held, *_), _ in decrypt.call_args_list if named["version"] == 2]
        self.assertTrue(later and all(later), "version 2 was built from version 1 and its deltas")
