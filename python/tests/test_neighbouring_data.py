# SPDX-License-Identifier: Apache-2.0
"""With noise, one row more or less changes neither what a site uploads nor which tensors get noise."""
from __future__ import annotations

import itertools
import unittest
from typing import Any
from unittest import mock

import numpy as np
import pytest
from offline_site import OfflineSite, needs, optional, warned
from test_simulate import built

import anabranch
from anabranch._base.memory.errors import TrainAgain
from anabranch._training.client.outbox import each_record

pytestmark = pytest.mark.slow

torch = optional("torch")


def routed() -> Any:
    class Routed(torch.nn.Module):  # type: ignore[name-defined, misc]
        def __init__(self) -> None:
            super().__init__()
            self.base = torch.nn.Linear(4, 4).requires_grad_(False)
            self.common, self.rare = torch.nn.Linear(4, 1), torch.nn.Linear(4, 1)

        def forward(self, x: Any) -> Any:
            out, rare = self.common(self.base(x)), x[:, :1] > 5
            return (out + rare * self.rare(x) if rare.any() else out).squeeze(-1)

    return Routed()


def fit(model: Any, ask: anabranch.Ask, x: Any, y: Any) -> Any:
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    if ask.noise_clip:
        return anabranch.dp_sgd(model, ask, optimizer, (x, y), torch.nn.functional.mse_loss)
    torch.nn.functional.mse_loss(model(x), y).backward()
    optimizer.step()
    return None


class RetryTest(unittest.TestCase):
    def test_a_leaner_memory_plan_trains_again_instead_of_sending_zeros(self) -> None:
        site = OfflineSite(self, {"w": np.zeros(1)}, mock.Mock(side_effect=TrainAgain("a leaner plan")))
        with self.assertRaises(TrainAgain):
            site.train(1, noise={"by": "JOB", "multiplier": 1, "clip": 1})


@needs("torch", "opacus")
class NeighbouringDataTest(unittest.TestCase):
    def test_all_sites_upload_and_noise_the_same_tensors(self) -> None:
        if missing := built():
            self.skipTest(missing)
        uploads: list[list[tuple[int, int]]] = []

        def record(update: Any, segments: Any, encode: Any, most: int, leading: Any, last: Any) -> Any:
            uploads.append([(each["segment"], len(each["values"])) for each in (*leading, *segments)])
            return each_record(update, segments, encode, most, leading, last)

        for (by, kind), has_rare_row in itertools.product(
                [("job", "plain"), ("clients", "masked"), ("training", "plain")], [False, True]):
            with self.subTest(by=by, has_rare_row=has_rare_row), warned(), \
                    mock.patch("anabranch._training.client.update_writer.each_record", record):
                torch.manual_seed(0)
                model, data = routed(), [(torch.rand(20, 4), torch.rand(20)) for _ in range(3)]
                before = {name: tensor.clone() for name, tensor in model.state_dict().items()}
                if has_rare_row:
                    data[1][0][0, 0] = 9
                    data[2][0][0, 1] = float("nan")
                results = anabranch.simulate(
                    model, fit, data, test=lambda _: 0.0, rounds=1, quiet=True,
                    settings={"noise.by": by, "protection.kind": kind, "noise.multiplier": 10,
                              "noise.clip": 0.01})
                after = results["site-1"].model.state_dict()
                self.assertEqual([name for name in before if not torch.equal(before[name], after[name])],
                                 ["common.weight", "common.bias", "rare.weight", "rare.bias"])
                self.assertEqual([(each.counted, each.notices) for each in results.values()], [(1, [])] * 3)
                if has_rare_row:
                    self.assertEqual(uploads, [uploads[0]] * 6)
                    uploads.clear()
