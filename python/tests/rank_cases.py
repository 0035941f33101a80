# SPDX-License-Identifier: Apache-2.0
"""Cases that two ranks run in step, without a broker. test_torchrun.py starts it under torchrun."""
import contextlib
import datetime
import importlib
import os
import time
import unittest
from unittest import mock

import numpy as np
import offline_join
import torch
import torch.distributed as dist
import torch.nn.functional as F
from gpu_loops import PLANS, Clamp, X, Y, flat, loop, network
from offline_site import warned
from torch import nn
from torch.nn.parallel import DistributedDataParallel as DDP
from torch.utils.data import DataLoader, DistributedSampler, Subset, SubsetRandomSampler, TensorDataset

import anabranch
from anabranch import AnabranchError
from anabranch._protocol.codec import UpdateEncoder
from anabranch._training.client.state import State
from anabranch._training.client.training import Training
from anabranch._training.join.distributed import channel, rendezvous
from anabranch._training.join.site import Backend
from anabranch._training.methods.registry import by_name

RANK = int(os.environ["RANK"])
SHARD = X[RANK::2], Y[RANK::2]
channel.HEARTBEAT, channel.MISSED_HEARTBEATS, channel.PART = 0.05, 2000, 200


class Federation(offline_join.OfflineFederation):
    def __init__(self, case, rounds=3, build=network, **settings):
        super().__init__(case, build(), rounds, **{"learningRate": 0.2, **settings})

    def ranks(self, *args, client="anna", **options):
        """Calls the real `join`."""
        @contextlib.contextmanager
        def backend(*_):
            with contextlib.closing(State(self.folder, "f", "anna")) as self.state:
                yield Backend(self.state, mock.MagicMock, lambda *_: mock.Mock(notices=[], newest=None),
                              self._take_part)

        with mock.patch.object(importlib.import_module("anabranch.join"), "_backend", backend):
            return anabranch.join(anabranch.Invitation("f", client=client), *args, quiet=True, **options)


def step(model, optimizer, x, y):
    optimizer.zero_grad()
    F.cross_entropy(model(x), y).backward()
    optimizer.step()


def plain(steps):
    model = network()
    for _ in range(steps):
        step(model, torch.optim.SGD(model.parameters(), 0.2), X, Y)
    return model


def sharded(model, ask, *_):
    for _ in range(ask.epochs):
        step(model, torch.optim.SGD(model.parameters(), ask.learning_rate), *SHARD)
    return {"rank": RANK}


def initialize():
    if not dist.is_initialized():
        dist.init_process_group("gloo", timeout=datetime.timedelta(seconds=120))


class BeforeInitializationTest(unittest.TestCase):
    """Classes run in alphabetical order."""

    def test_fit_may_create_the_process_group(self):
        def fit(model, ask, *_):
            initialize()
            sharded(DDP(model), ask)

        self.assertFalse(dist.is_initialized())
        result = Federation(self).ranks(network, fit, data=SHARD)
        np.testing.assert_allclose(flat(result.model), flat(plain(3)), atol=2e-6)


class RanksTest(unittest.TestCase):
    def setUp(self):
        initialize()

    def tearDown(self):
        dist.barrier()

    def assert_same(self, model, expected):
        np.testing.assert_allclose(flat(model), flat(expected), atol=2e-6)

    def test_every_rank_gets_the_result_of_the_plain_loop(self):
        federation, model = Federation(self, epochs=2), network()
        nn.init.constant_(model[0].weight, RANK)
        result = federation.ranks(model, lambda model, ask: sharded(DDP(model), ask), test=(X, Y))
        self.assert_same(result.model, plain(6))
        self.assertEqual((result.counted, result.finished, len(result.together.truth)), (3, True, 16))
        self.assertEqual([(rows, metrics["rank"], metrics["steps"]) for rows, metrics in federation.updates],
                         [] if RANK else [(16, 0.5, 2)] * 3)
        with warned() as texts:
            self.assertIsNone(result.alone)
        self.assertIn("alone=True", texts[0])

    def test_each_row_counts_once(self):
        rows, own = TensorDataset(X[:15], Y[:15]), range(RANK, 15, 2)

        def fit(model, ask, *_):
            seen.append(ask.samples)
            for _ in range(ask.epochs):
                for batch in DataLoader(rows, 4, sampler=DistributedSampler(rows)):
                    step(model, torch.optim.SGD(model.parameters(), 0.1), *batch)
            return {"samples": 8}

        for data, expected in [(DataLoader(rows, 4, sampler=DistributedSampler(rows)), 15), (rows, 15),
                               (None, 15), ((X, Y, RANK), 16), (SHARD, 16), (Subset(rows, own), 15),
                               (DataLoader(TensorDataset(*SHARD), 3, shuffle=True), 16),
                               (DataLoader(rows, 4, sampler=SubsetRandomSampler(own[:5])), 10)]:
            seen, federation = [], Federation(self, 2, epochs=2)
            federation.ranks(DDP(network()), fit, data=data)
            self.assertEqual(seen[-1], expected, data)
            self.assertEqual([each["samples"] for _, each in federation.updates],
                             [] if RANK else [expected] * 2)

    def test_client_methods_equal_those_of_one_process(self):
        train_with = Training.train_with

        def with_encoder(training, method, announcement, manifest, received, _):
            plan = announcement["plan"]
            plan.update(seed=plan["round"],
                        encoding={**PLANS["low-rank"]["encoding"], "restricted": restricted})
            encoder = UpdateEncoder("anna", plan, manifest)
            return train_with(training, method, announcement, manifest, received, encoder)

        for method in "scaffold", "admm(rounds=2)", "clamp":
            restricted = method == "scaffold"
            settings = {"steps": 3, "proximal": 0.5, "extra": {"training.method": method}}
            with mock.patch.object(Training, "train_with", with_encoder), \
                    mock.patch.object(offline_join, "by_name", lambda _: by_name([Clamp()])):
                fit = loop(data=SHARD, fused=True, scaled=True, overflow=True)
                result = Federation(self, **settings).ranks(DDP(network()), fit, samples=16,
                                                            methods=[Clamp()])
                expected = Federation(self, **settings).join(network, loop(), samples=16)
                self.assert_same(result.model, expected.model)

    def test_ranks_with_different_numbers_of_steps(self):
        def fit(model, ask):
            with model.join(divide_by_initial_world_size=False):
                for _ in ask.each_epoch():
                    for _ in range(1 + RANK):
                        step(model, torch.optim.SGD(model.parameters(), 0.2), X, Y)

        self.assert_same(Federation(self, 2, epochs=2).ranks(DDP(network()), fit, samples=16).model, plain(8))

    def test_extra_calls_leave_no_trace_on_any_rank(self):
        def run(join, model, data, alone):
            optimizer = torch.optim.SGD(model.parameters(), 0.2, 0.9)
            scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.5)

            def fit(model, ask):
                for _ in range(2):
                    step(model, optimizer, *data)
                scheduler.step()

            with mock.patch("anabranch._training.methods.personal.MethodStore") as store:
                store().read.return_value = {"2.bias": np.float32([7, 8])}
                result = join(Federation(self, extra={"training.method": "ditto"}), model, fit, samples=16,
                              alone=alone, test=lambda model: -F.cross_entropy(model(X), Y).item())
            return [result.alone.value, scheduler.last_epoch, *flat(model), *flat(result.personal)]

        for alone in True, "live":
            np.testing.assert_allclose(run(Federation.ranks, DDP(network()), SHARD, alone),
                                       run(Federation.join, network(), (X, Y), alone), atol=2e-6)

    def test_a_baseline_that_fails_on_one_rank_does_not_lose_the_result(self):
        def fit(model, ask):
            sharded(model, ask)
            assert not (RANK and ask.purpose == "baseline")

        with warned():
            result = Federation(self).ranks(DDP(network()), fit, samples=16, test=(X, Y), alone=True)
        self.assertIsNone(result.alone)
        self.assert_same(result.model, plain(3))

    def test_scoring_a_model_with_buffers(self):
        def build():
            return nn.Sequential(nn.BatchNorm1d(4), network())

        def collective(model):
            dist.all_reduce(count := torch.tensor(len(model(SHARD[0]))))
            return count.item()

        rows = TensorDataset(X, Y)
        for test in (DataLoader(rows, 3, sampler=DistributedSampler(rows)), collective,
                     None if RANK else lambda model: len(model(X))):
            model = nn.Sequential(*map(DDP, build()))
            score = Federation(self, 2, build).ranks(model, sharded, samples=16, test=test).together
            self.assertEqual(score.value if score.truth is None else len(score.truth), 16)

    def test_a_restart_resumes_each_ranks_state_from_the_last_common_epoch(self):
        def fit(model, ask):
            optimizer = torch.optim.SGD(model.parameters(), 0.1, 0.9)
            generator = torch.Generator().manual_seed(RANK)
            ask.persist(optimizer, generator)
            for epoch in ask.each_epoch(model):
                epochs.append((ask.round, epoch))
                if crashes and epochs[-1] == (2, 2):  # only the other rank has saved the second epoch
                    return
                step(model, optimizer, SHARD[0] + torch.rand(1, generator=generator), SHARD[1])
                if crashes and epochs[-1] == (2, 1) and failing == RANK:
                    raise OSError("disk on fire")

        expected = network()
        optimizer = torch.optim.SGD(expected.parameters(), 0.1, 0.9)
        generators = [torch.Generator().manual_seed(rank) for rank in range(2)]
        for _ in range(9):
            shifts = torch.stack([torch.rand(1, generator=each) for each in generators])
            step(expected, optimizer, X + shifts.repeat(8, 1), Y)
        for failing in range(2):
            federation, epochs, crashes = Federation(self, epochs=3), [], True
            kind, text = (OSError, "fire") if failing == RANK else (AnabranchError, f"rank {failing}.*fire")
            self.assertRaisesRegex(kind, text, federation.ranks, DDP(network()), fit, samples=16)
            epochs, crashes = [], False
            self.assert_same(federation.ranks(DDP(network()), fit, samples=16).model, expected)
            self.assertEqual(epochs[0], (2, 1))
            self.assertEqual([each["steps"] for _, each in federation.updates], [] if RANK else [3] * 3)

    def test_a_new_rank_gets_the_persisted_state(self):
        def fit(model, ask, x, y):
            ask.persist(optimizer := torch.optim.SGD(model.parameters(), 0.1, 0.9))
            step(model, optimizer, x, y)

        federation = Federation(self)
        federation.join(network, fit, (X, Y), rounds=1)
        self.assert_same(federation.ranks(DDP(network()), fit, data=SHARD).model,
                         Federation(self).join(network, fit, (X, Y)).model)

    def test_a_wait_outlasts_the_timeout_of_the_process_group(self):
        federation, store = Federation(self, 1), dist.distributed_c10d._get_default_store()
        model, train = DDP(network()), federation._train

        def set_timeout(seconds):
            dist.distributed_c10d._set_pg_timeout(datetime.timedelta(seconds=seconds))
            store.set_timeout(datetime.timedelta(seconds=seconds))

        federation._train = lambda training: (time.sleep(4), train(training))
        result = federation.ranks(lambda: (set_timeout(2), model)[1],
                                  lambda *args: (set_timeout(120), sharded(*args))[1], samples=16)
        self.assert_same(result.model, plain(1))

    def test_a_silent_rank_ends_the_other(self):
        for silent in range(2):
            if silent == RANK:
                with rendezvous.meeting(anabranch.Invitation("f", client="anna"), print):
                    pass
            else:
                with mock.patch.object(channel, "MISSED_HEARTBEATS", 3), \
                        self.assertRaisesRegex(AnabranchError, f"rank {silent}.*stopped responding"):
                    Federation(self).ranks(network(), sharded)

    def test_every_rank_learns_what_is_refused(self):
        noise = {"by": "TRAINING", "multiplier": 1, "clip": 1}
        for text, settings, options in [("DistributedDataParallel", {}, {}), ("DP-SGD", {"noise": noise}, {}),
                                        ("max_memory=", {}, {"max_memory": "1gb"}),
                                        ("different samples=", {}, {"samples": 7 + RANK})]:
            with self.assertRaisesRegex(AnabranchError, text):
                Federation(self, **settings).ranks(network(), sharded, data=SHARD, **options)

    @mock.patch.object(rendezvous, "SHORT_WAIT", 2)
    def test_ranks_with_different_invitations_are_separate_sites(self):
        result = Federation(self, 1 + RANK).ranks(network(), loop(), samples=16, client=f"site-{RANK}")
        self.assert_same(result.model, plain(1 + RANK))

    def test_only_rank_0_joins_and_a_late_rank_is_told(self):
        model = DDP(network())
        if RANK:
            sharded(model, mock.Mock(epochs=3, learning_rate=0.2))
            with self.assertRaisesRegex(AnabranchError, "barrier"):
                Federation(self).ranks(model, sharded, client="b")
        else:
            with mock.patch.object(rendezvous, "SHORT_WAIT", 0.2):
                Federation(self).ranks(model, sharded, samples=16, client="b")
        self.assert_same(model, plain(3))
        dist.barrier()
        self.assert_same(Federation(self).ranks(model, sharded, samples=16).model, plain(3))


unittest.main(failfast=True, verbosity=2)
