# SPDX-License-Identifier: Apache-2.0
"""The server optimizer `nesterov`, against PyTorch's."""

import numpy as np
import pytest
from test_simulate import built

import anabranch

torch = pytest.importorskip("torch")
pytestmark = [pytest.mark.full, pytest.mark.skipif(bool(built()), reason="the jars are not built")]


def test_it_takes_the_steps_of_pytorch_for_the_mean_change():
    targets, rows = np.random.default_rng(1).normal(size=(3, 50)).astype(np.float32), [2, 5, 11]
    weights = torch.zeros(50, dtype=torch.float64)
    reference = torch.optim.SGD([weights], lr=0.6, momentum=0.8, nesterov=True)
    for _ in range(6):
        weights.grad = 0.3 * (weights - torch.from_numpy(np.average(targets, 0, rows)))
        reference.step()

    def fit(model, ask, sites):
        model["w"] += 0.3 * (targets[sites[0]] - model["w"])

    result = anabranch.simulate(
        {"w": np.zeros(50, np.float32)}, fit, [(np.full(count, site),) for site, count in enumerate(rows)],
        rounds=6, test=lambda _: 0.0, settings={"aggregation.optimizer": "nesterov(0.6, 0.8)"}, quiet=True,
        alone=False)["site-1"]

    np.testing.assert_allclose(result.model["w"], weights.numpy(), atol=1e-5)
