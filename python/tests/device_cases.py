# SPDX-License-Identifier: Apache-2.0
"""Runs a site's features on the device named by the first argument. test_devices.py starts it."""
import copy
import pathlib
import sys
import unittest

import numpy as np
import staged_site
import tiers
import torch
import torch.nn.functional as F
from gpu_loops import PLANS, X, Y, flat, loop, network, trajectory
from memory_cluster import INVITE, MemoryCluster
from method_site import MethodSite
from offline_join import OfflineFederation
from offline_site import OfflineSite, needs, warned
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import anabranch
from anabranch._base.randomness import global_random, set_global_random
from anabranch._questions.evaluations.app_models import outcomes_of
from anabranch._training.loop.ask import Ask
from anabranch._training.loop.score import score
from anabranch._training.model.model import model_of

DEVICE = sys.argv.pop(1)
if DEVICE == "sim":
    from simulated_device import limited, transfers
else:
    transfers = []
    torch.backends.cudnn.allow_tf32 = False


def device_of(model):
    return next(model.parameters()).device.type


def persisting(model, ask, x=X, y=Y):
    optimizer = torch.optim.Adam(model.parameters(), 0.02)
    scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.8)
    ask.persist(optimizer, scheduler)
    for _ in ask.each_epoch(model):
        optimizer.zero_grad()
        for (inputs, targets), share in ask.micro_batches(x.to(device_of(model)), y.to(device_of(model))):
            (loss := F.cross_entropy(model(inputs), targets) * share).backward()
        optimizer.step()
        scheduler.step()
    return {"loss": loss}


class DeviceTest(unittest.TestCase):
    def assert_as_on_cpu(self, run):
        np.testing.assert_allclose(run(DEVICE), run("cpu"), atol=1e-5)

    def test_methods_copy_nothing_after_the_first_step(self):
        def counting(*args, **kwargs):
            optimizer, counts = torch.optim.SGD(*args, **kwargs), set()
            optimizer.register_step_post_hook(lambda *_: counts.add(len(transfers)))
            calls.append(counts)
            return optimizer

        for plan in tiers.size(["everything", "admm(rounds=2)", "ditto", "clamp"], full=PLANS):
            with self.subTest(plan):
                calls = []
                found = trajectory(self, plan, network().to(DEVICE), loop(kind=counting, parts=2))
                np.testing.assert_allclose(found, trajectory(self, plan), atol=1e-5)
                if DEVICE == "sim":
                    self.assertEqual(max(map(len, calls)) > 1, plan in ("clamp", "rotation"))

    def test_a_fused_optimizer_with_loss_scaling(self):
        for plan in tiers.size(["fedprox"], full=PLANS):
            found = trajectory(self, plan, network().to(DEVICE), loop(fused=True, scaled=True, overflow=True))
            np.testing.assert_allclose(found, trajectory(self, plan), atol=1e-5)

    def test_corrections_of_scalar_complex_and_transposed_parameters(self):
        def fit(model, ask):
            optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate)
            for _ in range(ask.steps):
                for parameter in model:
                    parameter.grad = parameter.detach() - 1
                optimizer.step()

        def run(device):
            values = X[0, 0], torch.complex(X[:3], X[3:6]), X.T
            site = MethodSite(self, nn.ParameterList(each.clone().to(device) for each in values), fit)
            for plan in "fedprox", "scaffold", "scaffold", "admm(rounds=2)", "everything":
                self.assertTrue(site.round(**PLANS[plan], steps=3, learningRate=0.1), site.skipped)
                site.vectors = {block: vector / 2 for block, vector in site.vectors.items()}
            return flat(site.model)

        self.assert_as_on_cpu(run)

    def test_persisted_state_counting_scores_and_the_baseline_through_a_restart(self):
        def run(device):
            federation = OfflineFederation(self, network(), 4, epochs=2, microBatchSize=8)
            options = {"test": (X.to(device), Y.to(device)), "metric": lambda y, output: output[:, 0].mean()}
            federation.join(network().to(device), persisting, rounds=2, **options)
            result = federation.join(network().to(device), persisting, **options)
            self.assertEqual((device_of(result.model), federation.updates[-1][0]), (device, 16))
            return [result.together.value, result.alone.value, federation.updates[-1][1]["loss"],
                    *flat(result.model)]

        self.assert_as_on_cpu(run)

    def test_the_baseline_leaves_an_outside_optimizer_as_it_was(self):
        def run(device):
            model = network().to(device)
            optimizer = torch.optim.SGD(model.parameters(), 0.1, 0.9)
            fit = loop(kind=lambda *_, **__: optimizer)
            federation = OfflineFederation(self, network(), 3)
            result = federation.join(model, fit, samples=16, test=(X, Y), alone="live")
            return [result.alone.value, *flat(model)]

        self.assert_as_on_cpu(run)

    def test_the_personal_model_and_local_tensors(self):
        def run(device):
            site = MethodSite(self, network().to(device), loop(), (X, Y), local=["2.bias"])
            for _ in range(2):
                site.round("ditto", steps=3, learningRate=0.2)
            personal, score = site.personal()
            self.assertEqual(device_of(personal), device)
            return [score.value, *flat(personal)]

        self.assert_as_on_cpu(run)

    def test_an_external_base(self):
        def run(device, fit=persisting):
            model, cluster = network().to(device), MemoryCluster(self)
            model[0].requires_grad_(False)
            anabranch.publish(model, INVITE, base="external")
            federation = OfflineFederation(self, model, 2, epochs=2, proximal=0.5)
            federation.manifest, federation.version = cluster.manifest, cluster.vectors()
            return flat(federation.join(model, fit, (X, Y), test=(X, Y), alone=True).model)

        def alter(model, *args):
            model[0].weight.add_(1)
            persisting(model, *args)

        self.assert_as_on_cpu(run)
        self.assertRaisesRegex(anabranch.AnabranchError, "0.weight", run, DEVICE, alter)

    def test_stages_with_nhsic(self):
        x, y = staged_site.images()
        torch.manual_seed(0)
        federation = staged_site.Federation(staged_site.Net(), x[:2], 3)

        def run(device):
            site = staged_site.StagedSite(self, copy.copy(federation), loop(data=(x, y)), (x, y),
                                          module=copy.deepcopy(federation.original).to(device))
            metrics = [site.train(stage, 0.7, 0.3, steps=2, proximal=1)["nhsicY"] for stage in (1, 2, 3)]
            return np.concatenate([metrics, *site.federation.version.values()])

        self.assert_as_on_cpu(run)

    def test_publishing_measures_stages_and_spans(self):
        def run(device, **options):
            cluster, model = MemoryCluster(self), staged_site.Net().to(device)
            anabranch.publish(model, INVITE, example=staged_site.images()[0], **options)
            return [[each["name"] for each in block["tensors"]] for block in cluster.manifest["blocks"]]

        for options in {}, {"stages": 3}:
            self.assertEqual(run(DEVICE, **options), run("cpu", **options))

    def test_max_memory_is_refused(self):
        with self.assertRaisesRegex(anabranch.AnabranchError, f"{DEVICE}.*max_memory"):
            OfflineFederation(self, network(), 1).join(network().to(DEVICE), persisting, max_memory="2gb")

    @needs("opacus")
    def test_dp_sgd(self):
        def fit(model, ask):
            optimizer = torch.optim.SGD(model.parameters(), 0.5)
            return anabranch.dp_sgd(model, ask, optimizer, (X, Y), F.cross_entropy)

        def run(device):
            model = network().to(device)
            with warned():
                OfflineSite(self, model, fit, samples=16).train(
                    1, steps=3, noise={"by": "TRAINING", "multiplier": 1e-7, "clip": 0.3})
            return flat(model)

        self.assert_as_on_cpu(run)

    def test_a_stored_checkpoint_restores_the_generator_if_its_device_is_there(self):
        folder = pathlib.Path(__file__).with_name("fixtures") / "device-generators-1"
        torch.manual_seed(5 if DEVICE == "sim" else 6)  # it was written on "sim" with the seed 5
        expected = torch.empty(3, device=DEVICE).uniform_().tolist()
        torch.manual_seed(6)
        ask = Ask(1, 2, 8, 0.1, 0, 0, 2, frozenset(), 1, 0, 0, 1, {}, folder)
        self.assertEqual(list(ask.each_epoch()), [1])
        self.assertEqual(torch.empty(3, device=DEVICE).uniform_().tolist(), expected)

    def test_a_resumed_round_and_scoring_keep_the_random_numbers_of_the_device(self):
        def draw():
            return torch.empty(1, device=DEVICE).uniform_().item()

        def fit(model, ask):
            for epoch in ask.each_epoch(model):
                drawn[epoch] = draw()
                if epoch in crashes:
                    raise OSError(crashes.pop())

        model, drawn, crashes = network().to(DEVICE), {}, [1]
        site = OfflineSite(self, model, fit, test=lambda model: draw())
        torch.manual_seed(5)
        expected = {epoch: draw() for epoch in range(3)}
        torch.manual_seed(5)
        self.assertRaises(OSError, site.train, 1, epochs=3)
        torch.manual_seed(6)
        with warned():
            site.train(1, epochs=3)
        self.assertEqual(drawn, expected)

    def test_generator_states_of_earlier_releases_and_of_other_hardware_load(self):
        state, expected = global_random()[:3], torch.rand(1)
        for stored in state, (*state, {(DEVICE, 99): None, ("unknown", 0): None}):
            set_global_random(stored)
            self.assertEqual(torch.rand(1), expected)


@unittest.skipUnless(DEVICE == "sim", "only the simulated device has a memory limit")
class SmallDeviceTest(unittest.TestCase):
    """A row takes 4 KiB in the hidden layer, and its gradient takes 14 KiB."""

    def setUp(self):
        torch.manual_seed(3)
        self.model = nn.Sequential(nn.Linear(4, 512), nn.Tanh(), nn.Linear(512, 2))
        self.x, self.y = torch.randn(203, 4), torch.arange(203) % 2
        self.expected = self.model(self.x).detach().numpy()

    def test_every_form_of_test_data_is_scored_in_batches_that_fit(self):
        model, rows = model_of(self.model.to(DEVICE)), TensorDataset(self.x, self.y)
        for test in ((self.x, self.y), (self.x.numpy(), self.y), {"image": self.x, "label": self.y},
                     rows, DataLoader(rows, 100)):
            with self.subTest(type(test)), limited(64 << 10) as memory:
                found = score(model, test, lambda *_: 0)
                np.testing.assert_allclose(found.answers, self.expected, atol=1e-5)
                np.testing.assert_array_equal(found.truth, self.y)
                self.assertIn(memory.refusals, range(1, 6))

    def test_predictions_and_evaluation_runs(self):
        site = OfflineSite(self, self.model.to(DEVICE), print, test=(self.x, self.y))
        with limited(64 << 10):
            np.testing.assert_allclose(model_of(self.model).predict(self.x), self.expected, atol=1e-5)
            np.testing.assert_allclose(outcomes_of(site.training, 0).scores,
                                       self.expected[:, 1] - self.expected[:, 0], atol=1e-5)

    def test_a_row_that_does_not_fit_raises_the_devices_error(self):
        model = model_of(self.model.to(DEVICE))
        with limited(1 << 10), self.assertRaises(torch.OutOfMemoryError):
            score(model, {"image": self.x, "label": self.y})

    @needs("opacus")
    def test_dp_sgd_counts_each_row_once_wherever_the_memory_runs_out(self):
        def run(model):
            ask = Ask(1, 1, 24, 0.5, 0, 0, 2, frozenset(), 1, 0, 0, 1, {}, pathlib.Path(),
                      noise_clip=0.3, micro_batch_size=24, samples=48)
            with warned() as caught:
                anabranch.dp_sgd(model, ask, torch.optim.SGD(model.parameters(), 0.5),
                                 (self.x[:48], self.y[:48]), F.cross_entropy)
            self.assertNotIn("Opacus", str(caught))
            return flat(model)

        expected = run(copy.deepcopy(self.model))
        for kib in 80, 130, 220, 300:
            model = copy.deepcopy(self.model).to(DEVICE)
            with self.subTest(kib), limited(kib << 10) as memory:
                np.testing.assert_allclose(run(model), expected, atol=1e-6)
                self.assertGreater(memory.refusals, 0)


unittest.main()
