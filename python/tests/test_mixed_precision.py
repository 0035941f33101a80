# SPDX-License-Identifier: Apache-2.0
"""Loss scaling, fused optimizers, skipped steps and accumulation do not change what a round computes."""
import copy
import itertools
import unittest

import numpy as np
import tiers
from offline_site import needs, optional

if torch := optional("torch"):
    import torch.nn.functional as F
    from gpu_loops import PLANS, X, Y, fedprox, loop, network, trajectory
    from staged_site import Federation, Net, StagedSite, images

ALL_STYLES = [{"scaled": True, "fused": fused, "unscale": unscale, "overflow": overflow, "parts": parts}
              for fused, unscale, overflow, parts in itertools.product(*[(False, True)] * 3, (1, 4))]
HARDEST = {"scaled": True, "fused": True, "overflow": True, "parts": 4}


@needs("torch")
class MixedPrecisionTest(unittest.TestCase):
    def test_every_method_equals_its_steps_by_hand(self):
        for plan in tiers.size(["everything", "ditto", "admm(rounds=2)", "lag", "clamp"], full=PLANS):
            expected = trajectory(self, plan)
            for style in tiers.size([HARDEST], full=ALL_STYLES):
                with self.subTest(plan, **style):
                    found = trajectory(self, plan, network(), loop(**style))
                    np.testing.assert_allclose(found, expected, atol=1e-6)

    def test_the_proximal_term_equals_that_in_the_loss(self):
        styles = tiers.size([HARDEST, {**HARDEST, "unscale": True}], full=ALL_STYLES)
        for kind, style in itertools.product((torch.optim.SGD, torch.optim.AdamW), styles):
            with self.subTest(kind.__name__, **style):
                found = trajectory(self, "fedprox", network(), loop(kind=kind, **style))
                np.testing.assert_allclose(found, fedprox(kind, 0.7), atol=2e-5)

    def test_an_optimizer_that_accumulates_for_another_is_corrected_once(self):
        class EverySecond(torch.optim.Optimizer):
            def __init__(self, inner):
                super().__init__(inner.param_groups, {})
                self.inner, self.calls = inner, 0

            def step(self):
                self.calls += 1
                if self.calls % 2 == 0:
                    self.inner.step()
                    self.inner.zero_grad()

        def fit(model, ask):
            optimizer = EverySecond(torch.optim.SGD(model.parameters(), ask.learning_rate))
            for half in [slice(8), slice(8, 16)] * ask.steps:
                (F.cross_entropy(model(X[half]), Y[half]) / 2).backward()
                optimizer.step()

        for plan in "fedprox", "scaffold":
            found = trajectory(self, plan, network(), fit)
            np.testing.assert_allclose(found, trajectory(self, plan), atol=1e-6)

    def test_a_subclass_of_an_optimizer_is_corrected_once(self):
        class Subclass(torch.optim.SGD):
            def step(self):
                super().step()

        expected = fedprox(torch.optim.SGD, 0.7)
        for style in {}, HARDEST:
            found = trajectory(self, "fedprox", network(), loop(kind=Subclass, **style))
            np.testing.assert_allclose(found, expected, atol=1e-6)

    def test_nhsic_terms_are_scaled_and_accumulated_with_the_loss(self):
        """test_stages.py compares the plain loop with the formula."""
        torch.manual_seed(0)
        x, y = images()
        federation = Federation(Net(), x[:2], 3)

        def trained(fit):
            site = StagedSite(self, copy.copy(federation), fit)
            self.assertEqual(site.train(2, 0.7, 0.3, steps=2, proximal=1, learningRate=0.05)["steps"], 2)
            self.assertEqual(site.warnings, [])
            return np.concatenate([array.ravel() for name, array in site.federation.arrays().items()
                                   if "running" not in name])

        found = trained(loop(data=(torch.cat([x] * 4), torch.cat([y] * 4)), **HARDEST))
        np.testing.assert_allclose(found, trained(loop(data=(x, y))), atol=1e-6)
