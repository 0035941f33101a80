# SPDX-License-Identifier: Apache-2.0
"""Federations through Kafka and Flink in which sites train only some tensors."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import importlib
import importlib.util
import io
import unittest
import unittest.mock
from collections.abc import Iterator
from typing import Any

import numpy as np
import pytest

import anabranch
from anabranch._protocol.privacy.envelope import ExchangeKey
from anabranch._protocol.transport.cluster import Record
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Fields
from anabranch._simulation.server import jvm
from anabranch.audit import Auditor

pytestmark = pytest.mark.slow
SIMULATE = importlib.import_module("anabranch.simulate")
SAMPLES = {"north": 10, "south": 30, "west": 60}
SHAPES = {"base": (512, 512), "bias": (256,), "adapter": (64, 256), "late": (500, 256)}


@dataclasses.dataclass
class Observed:
    """What a federation left on its topics, and the bytes of model values that its sites read."""

    results: dict[str, anabranch.Result]
    reports: list[Fields]
    audited: list[bool]
    downloaded: int


@contextlib.contextmanager
def counting_downloads() -> Iterator[list[int]]:
    sizes: list[int] = []
    read = Topics.read

    def counted(topics: Topics, topic: str, *arguments: Any) -> Iterator[Record]:
        for record in read(topics, topic, *arguments):
            sizes.append(len(record.value or b"") if topic in ("model", "deltas") else 0)
            yield record

    with unittest.mock.patch.object(Topics, "read", counted):
        yield sizes


def observe(model: Any, fit: Any, rounds: int, settings: dict[str, object]) -> Observed:
    """Simulates, and audits the rounds before the broker stops. Each site's data is its number."""
    run, found = SIMULATE.run, []

    def run_and_audit(sites: Any, running: jvm.Jvm, *arguments: Any) -> Any:
        with counting_downloads() as sizes:
            results = run(sites, running, *arguments)
        key = next((ExchangeKey.read(str(file)) for file in running.folder.rglob("job.key")), None)
        auditor = Auditor(Topics(anabranch.Invitation(running.federation, [running.brokers])), key=key)
        with contextlib.redirect_stdout(io.StringIO()):
            found.append(Observed(results, auditor.reports, auditor.check_all(), sum(sizes)))
        return results

    data = {site: (np.full(count, number),) for number, (site, count) in enumerate(SAMPLES.items())}
    with unittest.mock.patch.object(SIMULATE, "run", run_and_audit):
        anabranch.simulate(model, fit, data, test=lambda _: 0.0, rounds=rounds, quiet=True,
                           settings={"model.ring": 8, "kafka.keep-updates": "true", **settings})
    return found[0]


def arrays() -> dict[str, Any]:
    random = np.random.default_rng(0)
    model = {name: random.normal(size=shape).astype(np.float32) for name, shape in SHAPES.items()}
    model["bias"][::2] = -0.0  # adding a zero would change these bits
    return model


def changes(site: int, round_: int) -> dict[str, Any]:
    """All sites train the adapter, and the last one also unfreezes a tensor for round 2."""
    random = np.random.default_rng([site, round_])
    names = ["adapter", "late"] if (site, round_) == (2, 2) else ["adapter"]
    return {name: random.uniform(-0.1, 0.1, SHAPES[name]).astype(np.float32) for name in names}


class FrozenTensorsTest(unittest.TestCase):
    def setUp(self) -> None:
        try:
            jvm.find_java()
            jvm.find_build()
        except anabranch.AnabranchError as missing:
            self.skipTest(str(missing))

    def test_masked_sites_upload_what_they_train_and_reach_the_mean_of_their_weights(self) -> None:
        fits: collections.Counter[tuple[int, int]] = collections.Counter()

        def fit(model: dict[str, Any], ask: anabranch.Ask, site: Any) -> None:
            fits[site[0], ask.round] += 1
            for name, change in changes(site[0], ask.round).items():
                model[name] += change

        seen = observe(arrays, fit, 3, {"protection.kind": "masked"})

        expected = {name: array.astype(np.float64) for name, array in arrays().items()}
        for round_ in (1, 2, 3):
            for site, samples in enumerate(SAMPLES.values()):
                self.assertEqual(fits[site, round_], 1)
                for name, change in changes(site, round_).items():
                    expected[name] += change.astype(np.float64) * samples / sum(SAMPLES.values())
        for result in seen.results.values():
            self.assertEqual((result.counted, result.notices), (3, []))
            for name in ("base", "bias"):
                self.assertEqual(result.model[name].tobytes(), arrays()[name].tobytes())
            for name in ("adapter", "late"):
                np.testing.assert_allclose(result.model[name], expected[name], rtol=0, atol=2e-6)
        self.assertEqual([(report["round"], report["outcome"]) for report in seen.reports],
                         [(1, "COMPLETED"), (2, "COMPLETED"), (3, "COMPLETED")])
        self.assertEqual([report["traffic"]["denseBytes"] // (3 * 4) for report in seen.reports],
                         [16_384, 16_384 + 128_000, 16_384])
        self.assertTrue(seen.audited and all(seen.audited))
        once = 4 * (sum(array.size for array in arrays().values()) + 3 * 16_384 + 128_000)
        self.assertLess(seen.downloaded, 1.05 * 3 * once)

    @unittest.skipUnless(importlib.util.find_spec("torch"), "needs PyTorch")
    @pytest.mark.full
    def test_a_frozen_base_survives_a_lossy_encoding_and_is_downloaded_once(self) -> None:
        import torch

        def network() -> Any:
            torch.manual_seed(0)
            made = torch.nn.Sequential(torch.nn.Linear(600, 600), torch.nn.Linear(600, 20),
                                       torch.nn.Linear(20, 20))
            made[0].requires_grad_(False)
            return made

        def fit(model: Any, ask: anabranch.Ask, site: Any) -> None:
            model[0].bias.requires_grad_(ask.round == 2 and bool(site[0] == 0))
            optimizer = torch.optim.SGD([*model[0].parameters(), *model[1].parameters()], lr=0.1)
            model(torch.randn(4, 600)).square().mean().backward()  # the optimizer lacks the last layer
            optimizer.step()
            model.zero_grad()

        seen = observe(network, fit, 3, {"encoding.preset": "probabilistic(2, rotated)"})

        before = network().state_dict()
        for result in seen.results.values():
            self.assertEqual({name for name, tensor in result.model.state_dict().items()
                              if not torch.equal(tensor, before[name])}, {"0.bias", "1.weight", "1.bias"})
        self.assertEqual(seen.audited, [True] * 3)
        self.assertEqual([seen.reports[index]["traffic"]["denseBytes"] for index in (0, 2)],
                         [3 * 4 * 601 * 20] * 2)
        self.assertLess(seen.downloaded, 3 * 1.2 * sum(tensor.nbytes for tensor in before.values()))
