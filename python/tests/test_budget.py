# SPDX-License-Identifier: Apache-2.0
"""max_memory bounds VmHWM, as observed around `join` in a process of its own."""
from __future__ import annotations

import re
import sys
import unittest
from typing import Any

import pytest
from budget_site import Sites
from offline_site import needs

pytestmark = pytest.mark.slow
TOO_SMALL = 114  # MiB; the floor with one thread, where a site plans but no model fits
NOISE = {"by": "TRAINING", "multiplier": 1.0, "clip": 1.0}


@needs("torch")
@unittest.skipUnless(sys.platform == "linux", "max_memory requires Linux")
class BudgetTest(unittest.TestCase):
    sites: Sites

    @classmethod
    def setUpClass(cls) -> None:
        cls.sites = Sites()
        cls.addClassCleanup(cls.sites.close)

    def refusal(self, model: str, **arguments: Any) -> tuple[int, str]:
        site = self.sites.join(model, budget=TOO_SMALL, **arguments)
        self.assertEqual(site.blocks, [])
        self.assertLessEqual(site.peak, TOO_SMALL)
        found = re.search(r'the smallest budget is max_memory="(\d+)mb"', site.error)
        assert found, site.error
        return int(found[1]), site.error

    def within(self, model: str, budget: int, **arguments: Any) -> Any:
        site = self.sites.join(model, budget=budget, **arguments)
        self.assertIsNone(site.error)
        self.assertLessEqual(site.peak, budget)
        return site

    def smallest(self, model: str, **arguments: Any) -> Any:
        """Trains with the budget that the refusal of a smaller one names."""
        site = self.within(model, self.refusal(model, **arguments)[0], **arguments)
        self.assertEqual(site.events, [])
        return site

    def assert_same_in_less_memory(self, site: Any, model: str, **arguments: Any) -> None:
        unlimited = self.sites.join(model, budget=None, **arguments)
        self.assertEqual((site.digest, site.together, site.alone),
                         (unlimited.digest, unlimited.together, unlimited.alone))
        self.assertGreater(unlimited.peak, 1.25 * site.peak)

    @pytest.mark.full
    def test_resnet_keeps_its_batches_dropout_masks_and_statistics(self) -> None:
        arguments = {"loop": "split", "rounds": 2, "test_rows": 40}
        site = self.smallest("resnet", **arguments)
        self.assertIn("whole batches, activation checkpointing", site.plan)
        self.assertIsNotNone(site.alone)
        self.assert_same_in_less_memory(site, "resnet", **arguments)

    @pytest.mark.full
    def test_many_shallow_blocks_are_checkpointed_in_segments(self) -> None:
        site = self.within("chain", 200, rows=32)  # the inputs of its blocks alone take 158 MiB
        self.assertIn("whole batches, activation checkpointing in segments", site.plan)
        self.assertEqual(site.events, [])
        self.assert_same_in_less_memory(site, "chain", rows=32)

    def test_a_loop_without_a_dry_run_gets_checkpointing_when_it_needs_it(self) -> None:
        unlimited = self.sites.join("resnet", budget=None, rows=32)
        site = self.within("resnet", 190, loop="unplannable", rows=32)
        self.assertIn("activation checkpointing", site.plan)
        self.assertEqual(site.digest, unlimited.digest)

    @pytest.mark.full
    def test_mlp_with_adam_checkpoints_and_counted_samples(self) -> None:
        self.smallest("mlp", epochs=2, counted=True, factory=False, test_rows=20, proximal=0.1)

    @pytest.mark.full
    def test_a_persisted_optimizer_and_a_baseline_after_join(self) -> None:
        arguments = {"loop": "persisting", "rounds": 2, "test_rows": 20}
        site, unlimited = self.smallest("mlp", **arguments), self.sites.join("mlp", budget=None, **arguments)
        self.assertIsNotNone(site.alone)
        self.assertEqual((site.digest, site.alone), (unlimited.digest, unlimited.alone))

    @pytest.mark.full
    @needs("transformers")
    def test_the_logits_of_a_test_set_need_not_fit(self) -> None:
        site = self.smallest("small gpt2", rows=2, batchSize=1, test_rows=40)
        self.assertIsNotNone(site.alone)
        self.assertLess(site.peak, 40 * 7 / 2)

    @pytest.mark.full
    def test_the_copies_of_a_client_method(self) -> None:
        self.smallest("mlp", extra={"training.method": "ditto"})

    @needs("opacus")
    def test_the_gradients_of_each_row_in_dp_sgd(self) -> None:
        site = self.within("narrow mlp", 200, loop="private", noise=NOISE, rows=64)
        self.assertEqual(site.events, [])
        self.assertIn("micro-batches of", site.plan)

    @pytest.mark.full
    @needs("opacus", "transformers", "peft")
    def test_dp_sgd_with_its_smallest_budget(self) -> None:
        for model in "convnet", "lora bert", "tagger":  # Opacus has no rule for the GRU of the last
            with self.subTest(model):
                arguments = {"loop": "private", "rows": 12, "batchSize": 6}
                self.smallest(model, noise=NOISE, **arguments)

    def stopped(self, loop: str, message: str, model: str = "convnet", **arguments: Any) -> None:
        with self.subTest(loop):
            site = self.sites.join(model, budget=150, loop=loop, rows=2, **arguments)
            self.assertRegex(site.error or "", message)
            self.assertLessEqual(site.peak, 150)

    @pytest.mark.full
    def test_allocations_outside_pytorch_fail_before_they_exceed_the_budget(self) -> None:
        for loop in "one array", "untouched arrays", "small objects", "thread", "heap holes":
            self.stopped(loop, r"training was stopped.*exceeds max_memory \(150 MiB\)")
        self.stopped("array in the dry run", "dry run.*fit asked for memory that exceeds.*allocate 400")
        self.stopped("plain", "scoring function asked for memory that exceeds", scorer="always")
        self.stopped("plain", "scoring asked for memory that exceeds", scorer="with real outputs")

    @pytest.mark.full
    def test_threads_programs_and_arrays_that_fit_are_not_hindered(self) -> None:
        self.within("convnet", 150, loop="busy", rows=2)

    @pytest.mark.full
    def test_mapped_weights_are_saved_and_read_one_at_a_time(self) -> None:
        site = self.within("tagger", 190, loop="saving", rows=8)
        self.assertEqual(site.events, [])
        self.stopped("all views", "NumPy view of mapped weights needs", "tagger")

    @pytest.mark.full
    @needs("safetensors")
    def test_safetensors_needs_room_for_all_weights(self) -> None:
        self.stopped("safetensors", "saving mapped weights with safetensors.*exceeds max_memory", "tagger")
        self.within("tagger", 300, loop="safetensors", rows=8)

    def test_a_budget_below_the_floor_is_refused_before_any_work(self) -> None:
        site = self.sites.join("convnet", budget=8)
        self.assertIn(f'too small for any model: with max_memory="{TOO_SMALL}mb" or more', site.error)
        self.assertLessEqual(site.peak, 8)

    @pytest.mark.full
    @needs("opacus")
    def test_lazy_imports_stay_within_the_budget(self) -> None:
        sites = Sites(imported=False, threads=2)
        self.addCleanup(sites.close)
        site = sites.join("convnet", budget=8)
        floor = re.search(r'max_memory="(\d+)mb" or more.*torch._dynamo', site.error)
        assert floor, site.error
        self.assertLessEqual(site.peak, 8)
        arguments = {"loop": "private", "noise": NOISE, "rows": 8, "batchSize": 4}  # imports Opacus and SciPy
        site = sites.join("convnet", budget=int(floor[1]), **arguments)
        self.assertIn("max_memory", site.error)
        self.assertLessEqual(site.peak, int(floor[1]))
        site = sites.join("convnet", budget=int(floor[1]) + 200, **arguments)
        self.assertIsNone(site.error)
        self.assertLessEqual(site.peak, int(floor[1]) + 200)

    @pytest.mark.full
    @needs("transformers")
    def test_vit_in_micro_batches(self) -> None:
        self.assertIn("micro-batches of", self.smallest("vit", loop="split").plan)

    @pytest.mark.full
    @needs("transformers")
    def test_bert_is_planned_for_its_longest_batch(self) -> None:
        site = self.smallest("bert", rows=80, batchSize=16)
        self.assertIn("whole batches, activation checkpointing", site.plan)
        self.assert_same_in_less_memory(site, "bert", rows=80, batchSize=16)

    @pytest.mark.full
    @needs("transformers", "accelerate")
    def test_trainer(self) -> None:
        self.assertIn("micro-batches of", self.smallest("bert", loop="trainer", batchSize=16).plan)

    @pytest.mark.full
    @needs("transformers", "peft")
    def test_lora_on_a_base_that_is_larger_than_the_budget(self) -> None:
        for publishing in {"pretrained": True, "base": "external"}, {}:
            with self.subTest(**publishing):
                site = self.smallest("gpt2", publishing=publishing, rows=4, batchSize=2, epochs=2)
                self.assertIn("tiles", site.plan)
                self.assertLess(site.peak, 146)

    @pytest.mark.full
    def test_a_loop_that_outgrows_its_dry_run_is_stopped_in_time(self) -> None:
        roomy = self.sites.join("resnet", budget=1000)
        budget = int(re.findall(r"at most (\d+)", roomy.plan)[0]) + 4
        site = self.within("resnet", budget, loop="surprising")
        self.assertRegex("".join(site.events), "exceeds max_memory.*training again with a leaner plan")
        self.assertEqual(site.digest, roomy.digest)
        budget = self.refusal("resnet")[0]
        site = self.sites.join("resnet", budget=budget, loop="surprising")
        self.assertRegex(site.error, "training was stopped.*no leaner plan")
        self.assertLessEqual(site.peak, budget)

    @pytest.mark.full
    def test_a_stopped_attempt_frees_its_memory_for_planning_the_next(self) -> None:
        unlimited = self.sites.join("resnet", budget=None)
        for loop in "hoarding tensors", "hoarding arrays":
            with self.subTest(loop):
                site = self.within("resnet", 320, loop=loop)
                self.assertRegex("".join(site.events), "training again with a leaner plan")
                self.assertEqual(site.digest, unlimited.digest)

    @pytest.mark.full
    def test_generated_kernels_do_not_accumulate(self) -> None:
        self.assertLess(self.smallest("resnet", loop="many_shapes").peak, 72)

    @pytest.mark.full
    def test_a_span_is_requested_unless_updates_are_masked(self) -> None:
        whole, message = self.refusal("mlp", publishing={"spans": True}, masked=True)
        self.assertIn("masked, so a site cannot train a span", message)
        least = self.refusal("mlp", publishing={"spans": True})[0]
        self.assertLess(least, whole - 40)
        for budget in least, whole - 30:
            site = self.within("mlp", budget, publishing={"spans": True}, rounds=2)
            self.assertRegex("".join(site.events), "asked for a span")
            self.assertIn("only the blocks", site.plan)

    @pytest.mark.full
    def test_layer_rounds(self) -> None:
        arguments = {"publishing": {"blocks": "layers"}, "rounds": 2}
        skipped = "\n".join(self.within("mlp", TOO_SMALL, **arguments).events)
        budgets = re.findall(r'in stage \d.*?max_memory="(\d+)mb".*divide the layer further', skipped)
        self.assertEqual(len(budgets), 2)
        site = self.within("mlp", max(map(int, budgets)), **arguments)
        self.assertEqual(site.events, [])
        self.assertEqual(site.digest, self.sites.join("mlp", budget=None, **arguments).digest)

    @pytest.mark.full
    def test_stages(self) -> None:
        arguments = {"publishing": {"stages": 3}, "rounds": 3, "rows": 32}
        skipped = self.within("resnet", TOO_SMALL, **arguments).events
        budgets = list(map(int, re.findall(r'in stage \d.*?max_memory="(\d+)mb"', "\n".join(skipped))))
        self.assertEqual(len(budgets), 3)
        site = self.within("resnet", max(budgets), **arguments)
        self.assertEqual((site.events, len(site.blocks)), ([], 3))
        unlimited = self.sites.join("resnet", budget=None, **arguments)
        self.assertEqual(site.digest, unlimited.digest)
        # The pool of freed memory spends what checkpointing saves, up to the plan's peak.
        self.assertLessEqual(site.peak, int(re.search(r"at most (\d+) MiB", site.plan)[1]))
        self.assertLess(self.within("resnet", max(budgets), pooled=False, **arguments).peak, unlimited.peak)
        self.assertGreater(self.sites.join("resnet", budget=None).peak, 1.25 * unlimited.peak)
