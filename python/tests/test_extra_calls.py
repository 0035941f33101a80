# SPDX-License-Identifier: Apache-2.0
"""Calls of `fit` besides a round's training happen on request, are named, and leave no trace."""
import contextlib
import copy
import dataclasses
import io
import pickle
import shutil
import unittest

import numpy as np
import pytest
from offline_join import OfflineFederation
from offline_site import needs, warned
from stateful_loops import Script, assert_equal, epoch, network, plain, quality, rows, torch

from anabranch._training.loop.loop_state import LoopState, in_use
from anabranch._training.model.model import model_of

ROUNDS = 4
DITTO = {"training.method": "ditto"}


@needs("torch")
class ExtraCallsTest(unittest.TestCase):
    def setUp(self):
        self.reference, self.best = plain(ROUNDS)
        self.federation, self.script = OfflineFederation(self, network(), ROUNDS), Script(ROUNDS)

    def join(self, fit=None, **options):
        return self.federation.join(self.script.model, fit or self.script.fit,
                                    **{"samples": 30, "test": quality, **options})

    def assert_no_trace(self):
        assert_equal(self.script.state(), self.reference.state())
        self.assertEqual(self.script.calls(), ROUNDS)

    def test_the_baseline_is_trained_once_when_it_is_read_and_not_when_it_is_printed(self):
        result = self.join()
        self.assertRegex(f"{result} {result!r}", "(?s)together Result.*alone=<not trained yet>")
        self.assertEqual(self.script.purposes, ["train"] * ROUNDS)
        shutil.rmtree(self.federation.folder)
        with torch.no_grad():
            self.assertEqual((result.alone.value, result.alone.value), (self.best, self.best))
        self.assertEqual(self.script.purposes[ROUNDS:], ["baseline"] * ROUNDS)
        self.assertIn("alone", str(result))
        self.assertFalse(self.federation.folder.exists())
        self.assert_no_trace()

    def test_copying_a_result_trains_nothing_and_a_pickle_keeps_the_baseline(self):
        result = self.join()
        shallow, deep = copy.copy(result), copy.deepcopy(result)
        self.assertEqual(self.script.purposes, ["train"] * ROUNDS)
        self.assertEqual((shallow.model is result.model, deep.model is result.model), (True, False))
        self.assertEqual(pickle.loads(pickle.dumps(result)).alone.value, self.best)
        self.assertEqual({each.alone.value for each in (deep, shallow, result)}, {self.best})
        self.assertEqual(self.script.purposes[ROUNDS:], ["baseline"] * ROUNDS)

    def test_the_checkpoint_that_fit_saves_is_that_of_the_last_round(self):
        def fit(model, ask):
            model["w"] += ask.round
            np.save(federation.folder.parent / "saved.npy", model["w"])

        federation = OfflineFederation(self, {"w": np.zeros(1)}, 3)
        federation.join({"w": np.zeros(1)}, fit, samples=1, test=lambda model: model["w"][0])
        self.assertEqual(np.load(federation.folder.parent / "saved.npy"), 1 + 2 + 3)

    @pytest.mark.full
    def test_every_extra_call_is_announced_named_and_undone(self):
        for purpose, options, settings in (
                ("baseline", {"alone": True}, {}), ("baseline", {"alone": "live"}, {}),
                ("plan", {"max_memory": "4gb"}, {}), ("count", {"max_memory": "4gb", "samples": None}, {}),
                ("personal", {}, {"extra": DITTO})):
            with self.subTest(options=options, settings=settings):
                self.setUp()
                self.federation.settings.update(settings)
                with contextlib.redirect_stdout(io.StringIO()) as printed, warned() as texts:
                    result = self.join(quiet=False, **options)
                self.assert_no_trace()
                self.assertIn(purpose, self.script.purposes)
                self.assertEqual(self.script.purposes.count("train"), ROUNDS)
                self.assertEqual(printed.getvalue().count(f'ask.purpose == "{purpose}"'), 1)
                self.assertEqual((result.alone.value, texts), (self.best, []))
                self.assert_no_trace()

    def test_a_personal_pass_leaves_local_tensors_alone(self):
        self.federation = OfflineFederation(self, network(), ROUNDS, local=["2.*"], extra=DITTO)
        self.join(alone=False)
        self.assertIn("personal", self.script.purposes)
        self.assert_no_trace()

    def test_a_failed_baseline_loses_no_result(self):
        def fit(model, ask):
            self.script.fit(model, ask)
            if not ask.round:
                raise KeyError("gone")

        for alone in True, "live":
            self.setUp()
            with warned() as texts:
                self.assertIsNone(self.join(fit, alone=alone).alone)
            self.assertEqual(texts,
                             ["anna: the local-only baseline is withheld: fit raised KeyError('gone')"])
            self.assert_no_trace()

    def test_a_baseline_with_an_optimizer_of_unknown_origin_is_withheld(self):
        cache = {}

        def fit(model, ask):
            epoch(model, cache.setdefault("optimizer", torch.optim.Adam(model.parameters())), *rows(8, 1))

        with warned() as texts:
            self.assertIsNone(self.join(fit).alone)
        self.assertRegex(texts[0], "withheld: the original state of fit's Adam optimizer is unknown")
        self.assertEqual({int(each["step"]) for each in cache["optimizer"].state.values()}, {ROUNDS})

    def test_joining_again_with_the_trained_model_gives_the_same_baseline(self):
        def fit(model, ask):
            epoch(model, torch.optim.SGD(model.parameters(), 0.01), *rows(30, 1))

        self.assertEqual(self.join(fit).alone.value, self.join(fit).alone.value)

    def test_joining_again_with_a_used_optimizer_withholds_the_baseline(self):
        self.join()
        with warned() as texts:
            self.assertIsNone(self.join().alone)
        self.assertRegex(texts[0], "withheld")
        self.assert_no_trace()

    def test_a_site_does_not_reset_another_in_the_same_process(self):
        models = [network(), network()]
        optimizers = [torch.optim.Adam(each.parameters()) for each in models]
        before = LoopState(model_of(models[0]), [lambda: (models, optimizers)])
        with in_use(model_of(models[0])), in_use(model_of(models[1])):
            for model, optimizer in zip(models, optimizers, strict=True):
                epoch(model, optimizer, *rows(8, 1))
            before.restore()
        self.assertEqual([len(each.state) for each in optimizers], [0, 4])
        assert_equal(models[1].state_dict(), models[0].state_dict())

    def test_ask_can_be_logged_and_seeds_numpy(self):
        seeds = []

        def fit(model, ask):
            np.random.seed(ask.seed32)
            seeds.append((dataclasses.asdict(ask)["seed"] >> 32, ask.seed32))
            self.script.fit(model, ask)

        self.join(fit, rounds=2)
        self.assertEqual(seeds, [(256, 1), (256, 2)])
