# SPDX-License-Identifier: Apache-2.0
"""Which modules can be trained in stages, and how the others are refused."""
import copy
import random
import unittest

import numpy as np
import pytest
from offline_site import needs, optional

from anabranch._training.model.model import model_of
from anabranch._training.stages.description import SETTING, described_in
from anabranch.errors import AnabranchError

if torch := optional("torch"):
    import torch.nn.functional as F
    from staged_site import Federation, Net, StagedSite, images, loop
    from torch import nn

    from anabranch._training.stages.cuts import Cost, balanced_ends
    from anabranch._training.stages.declaration import declare

    class UNet(nn.Module):
        def __init__(self):
            super().__init__()
            self.down1, self.down2 = nn.Conv2d(1, 4, 3, padding=1), nn.Conv2d(4, 8, 3, 2, 1)
            self.up, self.merge = nn.ConvTranspose2d(8, 4, 2, 2), nn.Conv2d(8, 4, 3, padding=1)
            self.out = nn.Conv2d(4, 2, 1)

        def forward(self, x):
            skip = self.down1(x).relu()
            return self.out(self.merge(torch.cat([self.up(self.down2(skip).relu()), skip], 1)).relu())

    class Recurrent(nn.Module):
        def __init__(self, from_state):
            super().__init__()
            self.from_state, self.embedding, self.fc = from_state, nn.Embedding(50, 8), nn.Linear(8, 3)
            self.layers = nn.ModuleList(nn.LSTM(8, 8, batch_first=True) for _ in range(2))

        def forward(self, ids):
            x = self.embedding(ids)
            for layer in self.layers:
                x, state = layer(x)
            return self.fc(state[0][-1] if self.from_state else x[:, -1])

    class SequenceFirst(nn.Module):
        def __init__(self):
            super().__init__()
            self.embedding, self.fc = nn.Embedding(50, 8), nn.Linear(8, 3)
            self.layers = nn.Sequential(*(nn.TransformerEncoderLayer(8, 2, 16) for _ in range(3)))

        def forward(self, ids):
            return self.fc(self.layers(self.embedding(ids.T)).mean(0))

    class Functional(nn.Module):
        def __init__(self):
            super().__init__()
            self.conv1, self.conv2 = nn.Conv2d(1, 4, 3), nn.Conv2d(4, 8, 3)
            self.fc1, self.fc2 = nn.Linear(32, 12), nn.Linear(12, 3)

        def forward(self, x):
            x = F.max_pool2d(self.conv2(self.conv1(x).relu()).relu(), 2)
            return self.fc2(self.fc1(x.view(-1, 32)).relu())

SMALL = {"vocab_size": 50, "hidden_size": 16, "num_hidden_layers": 4, "num_attention_heads": 2,
         "intermediate_size": 32, "max_position_embeddings": 16}


def mlp(*widths):
    layers = [each for a, b in zip(widths, widths[1:], strict=False)
              for each in (nn.Linear(a, b), nn.ReLU(True))]
    return nn.Sequential(nn.Flatten(), *layers[:-1])


def tokens(length=6):
    ids = torch.randint(3, 50, (16, length))
    return {"input_ids": ids, "attention_mask": (torch.arange(length) < 3 + ids[:, :1] % 4).long()}


@needs("torch")
class Case(unittest.TestCase):
    def setUp(self):
        torch.manual_seed(0)
        self.labels = torch.arange(16) % 3

    def assert_trains(self, module, x, y=None, stages=4, blocks=None):
        """Each stage runs on its own download, changes its own part, and measures both terms."""
        y = self.labels if y is None else y
        example = {name: value[:2] for name, value in x.items()} if isinstance(x, dict) else x[:2]
        federation = Federation(module, example, stages, blocks)
        site = StagedSite(self, federation, loop(x, y))
        groups = federation.declaration.groups
        for stage in range(1, len(federation.manifest["stages"]) + 1):
            before = federation.arrays()
            metrics = site.train(stage, 0.5, 0.5, epochs=2)
            changed = {name for name, array in federation.arrays().items() if (array != before[name]).any()}
            own = {*groups.get(f"body{stage}", ()), *groups.get(f"tail{stage}", ())}
            self.assertTrue(changed & own or not own, stage)
            self.assertTrue(stage == 1 or changed & set(groups[f"tail{stage - 1}"]), stage)
            self.assertIn(f"anabranch.output{stage}.projection", changed)
            self.assertFalse(changed & model_of(module).frozen())
            self.assertTrue(0 < metrics["nhsicX"] <= 1 and 0 < metrics["nhsicY"] <= 1, metrics)
            self.assertEqual(metrics["nhsicBatch"], 16)
        site.finish()
        self.assertEqual(site.warnings, [])
        self.assertEqual(list(site.module.state_dict()), list(module.state_dict()))
        self.assertTrue(all(parameter.isfinite().all() for parameter in site.module.parameters()))
        return described_in(federation.manifest["settings"]), groups

    def assert_refused(self, reason, module, example, stages=2, blocks=None):
        with self.assertRaisesRegex(AnabranchError, reason):
            declare(model_of(module), example, stages, blocks)


class PlainModulesTest(Case):
    def test_residual_network(self):
        description, groups = self.assert_trains(Net(), images()[0], stages=3)
        self.assertEqual([(layer.path, layer.kernel) for layer in description.layers],
                         [("units.0", 0), ("units.1", 3), ("units.2", 3)])
        self.assertEqual({name.rpartition(".")[0] for name in groups["tail2"]},
                         {"units.1.conv2", "units.1.bn2"})
        self.assertIn("stem.weight", groups["body1"])

    def test_flat_mlp(self):
        self.assert_trains(mlp(64, 48, 48, 32, 24, 3), images()[0])

    def test_the_head_is_a_stage_if_one_block_is_missing(self):
        description, _ = self.assert_trains(mlp(64, 32, 16, 3), images()[0], stages=3)
        self.assertEqual(description.ends[1], description.ends[2])

    def test_flat_cnn(self):
        self.assert_trains(nn.Sequential(
            nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.ReLU(True), nn.Conv2d(4, 4, 3, padding=1),
            nn.ReLU(True), nn.MaxPool2d(2), nn.Conv2d(4, 8, 2), nn.BatchNorm2d(8), nn.ReLU(), nn.Flatten(),
            nn.Linear(32, 12), nn.Tanh(), nn.Dropout(0.1), nn.Linear(12, 3)), images()[0])

    def test_weights_that_hooks_compute(self):
        module = mlp(64, 32, 16, 8, 3)
        for layer in module[1::2]:
            nn.utils.spectral_norm(layer)
        with torch.no_grad():
            module(images()[0])  # a computed weight with a graph cannot be copied
        description, _ = self.assert_trains(module, images()[0], stages=3)
        self.assertEqual(description.ends, [2, 4, 6])

    def test_functional_glue(self):
        self.assert_trains(Functional(), images()[0], stages=3)

    def test_skip_connections_with_a_label_per_pixel(self):
        x = images()[0]
        self.assert_trains(UNet(), x, (x[:, 0] > 1).long(), stages=3)

    def test_sequence_first_layers(self):
        description, _ = self.assert_trains(SequenceFirst(), tokens()["input_ids"], stages=3)
        self.assertFalse(description.batch_first)

    def test_recurrent_layers(self):
        self.assert_trains(Recurrent(from_state=False), tokens()["input_ids"], stages=2)
        self.assert_refused("fails when stage 1 skips", Recurrent(from_state=True), tokens()["input_ids"])

    def test_frozen_blocks_do_not_form_a_stage(self):
        module = Net()
        module.stem.requires_grad_(False)
        module.units[0].requires_grad_(False)
        description, _ = self.assert_trains(module, images()[0], stages=2)
        self.assertEqual(description.ends, [2, 3])

    def test_blocks_by_name_or_by_module(self):
        module = Net()
        description, _ = self.assert_trains(module, images()[0], stages=None,
                                            blocks=["units.0", module.units[2]])
        self.assertEqual([layer.path for layer in description.layers], ["units.0", "units.2"])

    def test_shared_blocks_are_refused(self):
        shared = nn.Linear(8, 8)
        self.assert_refused("is not one, because it is called 2 times",
                            nn.Sequential(nn.Linear(4, 8), shared, shared, nn.Linear(8, 2)), torch.ones(2, 4))

    def test_invalid_arguments(self):
        x = images(2)[0]
        for reason, stages, blocks in [
                ("integer of at least 2", 1, None), ("integer of at least 2", 2.5, None),
                ("Ask for at most 5 stages", 6, None), ("must be a list", 2, "units"),
                ("'units.7', which is not a submodule", 2, ["units.0", "units.7"]),
                ("twice", 2, ["units.0", "units.0"]), ("at least two", None, ["units.0"]),
                ("in the order in which they run", 2, ["units.1", "units.0"]),
                ("none inside another", 2, ["units.0", "units.0.conv2"]),
                ("is called 0 times", 2, ["stem", "units"]), ("`blocks` has 2", 3, ["units.0", "units.1"])]:
            with self.subTest(reason):
                self.assert_refused(reason, Net(), x, stages, blocks)
        self.assert_refused("need `example`", Net(), None)
        self.assert_refused("only a torch.nn.Module", {"w": np.ones(3)}, x)

    def test_publishing_is_repeatable_and_changes_nothing(self):
        module = Net().eval()
        module.stem = nn.Sequential(module.stem, nn.Dropout())
        before = copy.deepcopy(module.state_dict())
        states = random.getstate(), torch.get_rng_state()
        first = Federation(module, images(2)[0], 3)
        self.assertEqual(states[0], random.getstate())
        self.assertTrue(torch.equal(states[1], torch.get_rng_state()))
        torch.testing.assert_close(module.state_dict(), before, rtol=0, atol=0)
        self.assertFalse(any(each.training for each in module.units.modules()))
        self.assertTrue(all(p.requires_grad and p.grad is None for p in module.parameters()))
        torch.manual_seed(5)
        np.testing.assert_equal(Federation(module, images(2)[0], 3).version, first.version)

    def test_cuts_balance_costs(self):
        costs = [Cost(kept, 0, True) for kept in (9, 1, 1, 4, 3, 3)]
        self.assertEqual(balanced_ends(costs, 3), [1, 4, 6])
        self.assertEqual(balanced_ends([Cost(9, 0, False), *costs[1:]], 3), [2, 4, 6])

    def test_descriptions_of_other_versions(self):
        stored = ('{"version":1,"layers":[{"path":"a","source":[4],"target":[2],"results":0,'
                  '"channels_first":false,"kernel":1}],"ends":[1,1],"head":["b.weight"],"projection":64,'
                  '"batch_first":true}')
        self.assertEqual(described_in({SETTING: stored}).settings(), {SETTING: stored})
        for text, reason in ('{"version":2}', "upgrade"), ('{"version":1}', "invalid"), ("[", "invalid"):
            with self.assertRaisesRegex(AnabranchError, reason):
                described_in({SETTING: text})


@needs("torch", "timm")
@pytest.mark.full
class VisionModelsTest(Case):
    def setUp(self):
        super().setUp()
        self.x = images(size=32)[0].repeat(1, 3, 1, 1)

    def timm(self, name, **settings):
        return optional("timm").create_model(name, num_classes=3, **settings)

    def test_resnet(self):
        description, _ = self.assert_trains(self.timm("resnet18", channels=(8, 16, 32, 64)), self.x)
        self.assertEqual([layer.path for layer in description.layers],
                         [f"layer{group}.{unit}" for group in range(1, 5) for unit in range(2)])

    def test_mobilenet_v3(self):
        self.assert_trains(self.timm("mobilenetv3_small_050"), self.x)

    def test_efficientnet(self):
        self.assert_trains(self.timm("test_efficientnet"), self.x)

    def test_convnext(self):
        self.assert_trains(self.timm("convnext_atto", depths=(1, 2, 2, 1), dims=(8, 16, 24, 32)), self.x)

    def test_densenet(self):
        self.assert_trains(self.timm("densenet121", growth_rate=4, block_config=(2, 2, 2, 2)), self.x)

    def test_vit(self):
        self.assert_trains(self.timm("vit_tiny_patch16_224", img_size=32, embed_dim=12, depth=4), self.x)

    def test_swin(self):
        swin = optional("torchvision").models.SwinTransformer
        self.assert_trains(swin([4, 4], 8, [2, 2], [2, 2], [4, 4], num_classes=3), self.x)


@needs("torch", "transformers")
class LanguageModelsTest(Case):
    def setUp(self):
        super().setUp()
        self.hf, self.x = optional("transformers"), tokens()
        self.next_tokens = self.x["input_ids"].masked_fill(self.x["attention_mask"] == 0, -100)

    def test_bert(self):
        module = self.hf.BertForSequenceClassification(self.hf.BertConfig(**SMALL, num_labels=3))
        description, _ = self.assert_trains(module, self.x)
        self.assertEqual([layer.path for layer in description.layers],
                         [f"bert.encoder.layer.{index}" for index in range(4)])

    def test_distilbert_with_frozen_embeddings(self):
        module = self.hf.DistilBertForSequenceClassification(self.hf.DistilBertConfig(
            vocab_size=50, dim=16, n_layers=6, n_heads=2, hidden_dim=32, num_labels=3))
        module.distilbert.embeddings.requires_grad_(False)
        self.assert_trains(module, self.x)

    def test_gpt2_does_not_copy_its_tied_head(self):
        module = self.hf.GPT2LMHeadModel(self.hf.GPT2Config(
            vocab_size=50, n_embd=16, n_layer=4, n_head=2, n_positions=16, bos_token_id=0, eos_token_id=0))
        description, _ = self.assert_trains(module, self.x, self.next_tokens)
        self.assertEqual(description.head, ["transformer.ln_f.weight", "transformer.ln_f.bias"])

    def test_llama(self):
        self.assert_trains(self.hf.LlamaForCausalLM(self.hf.LlamaConfig(**SMALL)), self.x, self.next_tokens)

    @needs("peft")
    def test_llama_with_lora(self):
        peft = optional("peft")
        module = peft.get_peft_model(self.hf.LlamaForCausalLM(self.hf.LlamaConfig(**SMALL)),
                                     peft.LoraConfig(task_type="CAUSAL_LM"))
        self.assert_trains(module, self.x, self.next_tokens)

    def test_t5_is_refused(self):
        module = self.hf.T5ForConditionalGeneration(self.hf.T5Config(
            vocab_size=50, d_model=16, d_ff=16, d_kv=4, num_heads=2, num_layers=2, decoder_start_token_id=0))
        self.assert_refused("stage 1 gives no gradient to encoder", module,
                            {**self.x, "labels": self.x["input_ids"]})
