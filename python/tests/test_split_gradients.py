# SPDX-License-Identifier: Apache-2.0
"""A plan with micro-batches gives the weights of whole batches, or the site says that it does not."""
import copy
import math

import pytest
from offline_join import OfflineFederation
from offline_site import needs, optional, warned
from test_budget_parts import Case, linux

from anabranch import AnabranchError

torch = optional("torch")


def network(*more):
    """Each row keeps 10 MiB for the backward pass, or a quarter of that with checkpointing."""
    from anabranch._training.budget import in_dry_run

    class Wide(torch.nn.Module):
        def forward(self, x):
            width = 80 << 10 if in_dry_run.get() else 1  # only the plan has to see the size
            return (x[..., None] + torch.zeros(width)).tanh().mean(-1)

    blocks = [torch.nn.Sequential(torch.nn.Linear(4, 4), Wide()) for _ in range(8)]
    for block in blocks:
        torch.nn.init.orthogonal_(block[0].weight, 1.3)
    return torch.nn.Sequential(*blocks, *more)


def mean(z, y):
    return (z - y).square().mean()


def contrastive(z, y):
    return torch.nn.functional.cross_entropy(z @ y.T, torch.arange(len(y)))


def accumulating(loss):
    """Groups micro-batches as Hugging Face's Trainer does."""
    def fit(model, ask, x, y):
        optimizer, size = torch.optim.SGD(model.parameters(), 0.05), ask.micro_batch_size
        for batch in torch.arange(len(x)).split(size * math.ceil(ask.batch_size / size)):
            optimizer.zero_grad()
            for rows in batch.split(size):
                (loss(model(x[rows]), y[rows]) / len(batch.split(size))).backward()
            optimizer.step()

    return fit


def with_helper(loss, augment=lambda x: x):
    def fit(model, ask, x, y):
        for (inputs, targets), share in ask.micro_batches(x[:20], y[:20]):
            (loss(model(augment(inputs)), targets) * share).backward()
        for each in model.parameters():
            each.data -= 0.05 * each.grad

    return fit


@needs("torch")
@linux
class SplitTest(Case):
    def join(self, model, fit, room):
        """Returns the plan, the warnings, and whether the weights are those without a budget."""
        from anabranch._training.budget.floor import overhead

        data = torch.randn(42, 4), torch.randn(42, 4)
        with warned() as texts:
            limited, plain = (OfflineFederation(self, model, 1, batchSize=20).join(
                copy.deepcopy(model), fit, data, max_memory=budget)
                for budget in (overhead() + (room << 20), None))
        ours, theirs = (torch.cat([*map(torch.flatten, each.model.state_dict().values())])
                        for each in (limited, plain))
        return limited.plan, [each for each in texts if "micro" in each], ours.allclose(theirs, atol=1e-5)

    def test_micro_batches_keep_the_batch_size(self):
        for fit, rows in (accumulating(mean), 5), (with_helper(mean), 7):
            plan, *outcome = self.join(network(), fit, 100)
            self.assertEqual(outcome, [[], True])
            self.assertIn(f"micro-batches of {rows} in batches of 20;", plan)

    def test_a_contrastive_loss_gets_whole_batches(self):
        for fit in accumulating(contrastive), with_helper(contrastive):
            plan, *outcome = self.join(network(), fit, 120)
            self.assertEqual(outcome, [[], True])
            self.assertIn("whole batches, activation checkpointing", plan)

    def test_an_error_names_the_budget_if_they_do_not_fit(self):
        with self.assertRaisesRegex(AnabranchError, r'change the gradient.*need max_memory="\d+mb"'):
            self.join(network(torch.nn.Dropout()), accumulating(contrastive), 45)

    @pytest.mark.full
    def test_random_numbers_raise_no_alarm(self):
        def noisy(x):
            return x + torch.randn_like(x)

        for fit, is_checked in ((accumulating(mean), True), (with_helper(mean, noisy), False),
                                (accumulating(lambda z, y: mean(noisy(z), y)), False)):
            plan, texts, _ = self.join(network(torch.nn.Dropout()), fit, 70)
            self.assertEqual((texts, "micro" in plan, "assuming" not in plan), ([], True, is_checked))

    def test_the_comparison_leaves_no_trace(self):
        def fit(model, ask, *data):
            model.calls += 1
            accumulating(mean)(model, ask, *data)

        model = network()
        model.register_buffer("calls", torch.tensor(0))
        self.assertTrue(self.join(model, fit, 70)[2])

    @pytest.mark.full
    @needs("transformers", "accelerate")
    def test_trainer(self):
        transformers = optional("transformers")

        class Net(torch.nn.Module):
            def forward(self, x, labels):
                return {"loss": self.loss(self.body(x), labels)}

        def fit(model, ask, x, y):
            arguments = transformers.TrainingArguments(
                self.folder, per_device_train_batch_size=ask.micro_batch_size, use_cpu=True, optim="sgd",
                gradient_accumulation_steps=ask.batch_size // ask.micro_batch_size, num_train_epochs=1,
                learning_rate=0.05, save_strategy="no", report_to=[], disable_tqdm=True)
            rows = [{"x": inputs, "labels": labels} for inputs, labels in zip(x, y, strict=True)]
            transformers.Trainer(model, arguments, train_dataset=rows).train()

        for loss, batches in (mean, "micro-batches of"), (contrastive, "whole batches"):
            model = Net()
            model.body, model.loss = network(), loss
            plan, *outcome = self.join(model, fit, 115)
            self.assertEqual(outcome, [[], True])
            self.assertIn(batches, plan)
