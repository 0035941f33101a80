# SPDX-License-Identifier: Apache-2.0
"""Seeded scripts get the result of plain FedAvg, with a real broker and job and without them."""
import concurrent.futures
import contextlib
import functools
import pathlib
import random
import tempfile
import types
import unittest

import numpy as np
import pytest
from offline_join import OfflineFederation
from offline_site import optional, warned
from test_simulate import built
from tiers import size

import anabranch
from anabranch._simulation.server.jvm import Jvm

pytestmark = pytest.mark.slow

torch = optional("torch")
ROUNDS, EPOCHS, PARTNER_ROWS = 4, 2, 64
CHOICES = {
    "optimizer": ["inside", "outside", "persisted"], "kind": ["sgd", "adam", "fused"],
    "scheduler": [None, "step", "cycle"], "ema": [None, "module", "dict"], "mixed": [False, True],
    "cache": [None, "attribute", "buffer"], "data": [False, True], "test": [None, "read", "eager", "live"],
    "max_memory": [None, "4gb"], "restart": [None, "between rounds", "in a round"],
    "rows": [21, 40, 77],
}
GROUP = 6  # consecutive cases that together use every value of every choice


def case_of(seed):
    group, position = divmod(seed, GROUP)
    draws = random.Random(group)
    case = types.SimpleNamespace(**{
        name: draws.sample((draws.sample(values, len(values)) * GROUP)[:GROUP], GROUP)[position]
        for name, values in CHOICES.items()})
    if case.max_memory and case.test == "live":  # refused together
        case.test = "eager"
    return case


def network(cache):
    class Network(torch.nn.Module):
        def __init__(self):
            super().__init__()
            self.body, self.head = torch.nn.Linear(6, 8), torch.nn.Linear(8, 1)
            self.register_buffer("frequencies", torch.linspace(0.1, 1, 8), persistent=False)
            if cache == "buffer":
                self.register_buffer("table", None, persistent=False)
            else:
                self.table = None

        def forward(self, x):
            if self.table is None or not cache:
                self.table = self.frequencies.cos()
            return self.head(self.body(x).tanh() * self.table)

    torch.manual_seed(5)
    return Network()


def rows(count, seed):
    x = torch.randn(count, 6, generator=torch.Generator().manual_seed(seed))
    return x, x[:, :1] * x[:, 1:2] + x[:, 2:3]


class Killed(Exception):
    pass


def script(case, file, kill_at=None):
    """Returns a new model and its loop, as a new process would. Without `ask`, it is a plain loop."""
    model, kept = network(case.cache), {}
    scaler = torch.amp.GradScaler("cpu", 2.0**8, growth_interval=5, enabled=case.mixed)
    ema = (torch.optim.swa_utils.AveragedModel(model.body) if case.ema == "module"
           else {name: each.detach().clone() for name, each in model.named_parameters()})

    def build():
        optimizer = (torch.optim.SGD(model.parameters(), 0.02, 0.8) if case.kind == "sgd"
                     else torch.optim.AdamW(model.parameters(), 0.01, eps=1e-3, fused=case.kind == "fused"))
        schedules = torch.optim.lr_scheduler
        return [optimizer] + ([] if not case.scheduler else [
            schedules.StepLR(optimizer, 3, 0.5) if case.scheduler == "step"
            else schedules.OneCycleLR(optimizer, 0.05, total_steps=ROUNDS * EPOCHS)])

    outside = build() if case.optimizer == "outside" else None

    def fit(model, ask, *data):
        x, y = data or rows(case.rows, 1)
        objects = outside or build()
        if case.optimizer == "persisted" and not ask:
            objects = kept.setdefault("objects", objects)
        if ask and (case.optimizer == "persisted" or case.restart and outside):
            ask.persist(*objects)
        if ask and case.restart:
            ask.persist(scaler, ema)
        optimizer, *schedulers = objects
        for epoch in ask.each_epoch(model, *objects) if ask and case.restart else range(
                ask.epochs if ask else EPOCHS):
            for inputs, targets in zip(x.split(16), y.split(16), strict=True):
                optimizer.zero_grad()
                with torch.autocast("cpu", enabled=case.mixed):
                    loss = torch.nn.functional.mse_loss(model(inputs).float(), targets)
                scaler.scale(loss).backward()
                scaler.step(optimizer)
                scaler.update()
            if ask and (ask.purpose, ask.schedule_round, epoch) == kill_at:
                raise Killed
            for scheduler in schedulers:
                scheduler.step()
            if case.ema == "module":
                ema.update_parameters(model.body)
            for name, each in model.named_parameters() if case.ema == "dict" else ():
                ema[name].lerp_(each.detach(), 0.3)
        # Only a script that asks for extra calls has to guard its files.
        if not ask or ask.purpose == "train" or not (case.max_memory or case.test in ("eager", "live")):
            torch.save([model.state_dict(), ema.state_dict() if case.ema == "module" else ema,
                        optimizer.param_groups[0]["lr"], scaler.get_scale()], file)

    return model, fit


def shrink(model, ask):
    """The other site."""
    model.update({name: array * np.float32(0.875) for name, array in model.items()})


def r2(model):
    x, y = rows(60, 2)
    with torch.no_grad():
        return 1 - (((model(x) - y) ** 2).sum() / ((y - y.mean()) ** 2).sum()).item()


def plain_fedavg(case, file):
    model, fit = script(case, file)
    for _ in range(ROUNDS):
        other = {name: each.double() * 0.875 for name, each in model.state_dict().items()}
        fit(model, None)
        model.load_state_dict({name: (each.double() * case.rows + other[name] * PARTNER_ROWS)
                               / (case.rows + PARTNER_ROWS) for name, each in model.state_dict().items()})
    return model.state_dict(), torch.load(file)


def run_script(case, folder, join):
    def start(kill_at=None, rounds=None):
        return join(*script(case, folder / "saved.pt", kill_at), rounds=rounds, quiet=True,
                    data=rows(case.rows, 1) if case.data else None, test=rows(60, 2) if case.test else None,
                    max_memory=case.max_memory,
                    **{"eager": {"alone": True}, "live": {"alone": "live"}}.get(case.test, {}))

    if case.restart == "between rounds":
        start(rounds=2)
    elif case.restart:
        with pytest.raises(Killed):
            start(kill_at=("train", 3, 1))
    return start()


class WithPartner(OfflineFederation):
    def _train(self, training):
        other = 0.875 * self.version[0].astype(np.float64)
        super()._train(training)
        own, weight = self.version[0].astype(np.float64), self.updates[-1][0]
        self.version = {0: np.float32((own * weight + other * PARTNER_ROWS) / (weight + PARTNER_ROWS))}


def offline(case, folder):
    """Like `federated`, but much faster. The whole site runs, except for its transport."""
    federation = WithPartner(types.SimpleNamespace(addCleanup=lambda delete: delete()), network(None), ROUNDS,
                             epochs=EPOCHS, batchSize=16)
    federation.folder = folder / "script"
    result = run_script(case, folder, federation.join)
    return result, dict(result.model.state_dict())


def federated(case, folder):
    """Returns the script's result, and the weights that the other site has received."""
    settings = {"federation": "plain", "cohort.size": 2, "round.quorum": 2, "round.limit": ROUNDS,
                "training.epochs": EPOCHS, "training.batch-size": 16, "round.deadline": "2min",
                "round.retry.backoff": "100ms", "round.retry.max-backoff": "200ms"}
    with Jvm(settings, reuse=True) as jvm, concurrent.futures.ThreadPoolExecutor(1) as pool:
        def invited(name=""):
            return anabranch.Invitation(jvm.federation, [jvm.brokers], name)

        arrays = {name: each.numpy() for name, each in network(None).state_dict().items()}
        anabranch.publish(network(None), invited())
        jvm.submit()
        partner = pool.submit(anabranch.join, invited("partner"), arrays, shrink, samples=PARTNER_ROWS,
                              state=folder / "partner", quiet=True)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(anabranch.join, invited("substitute"), dict(arrays), shrink, samples=1,
                                state=folder / "substitute", quiet=True)  # lets the partner finish
            result = run_script(case, folder, functools.partial(anabranch.join, invited("script"),
                                                                state=folder / "script"))
            on_failure.pop_all()
        return result, {name: torch.from_numpy(each) for name, each in partner.result().model.items()}


@pytest.mark.parametrize(("run", "seed"), [*((offline, seed) for seed in range(size(GROUP, full=200))),
                                           *((federated, seed) for seed in range(size(1, full=4 * GROUP)))])
def test_a_script_gets_the_result_of_plain_fedavg(run, seed):
    if missing := run is federated and built() if torch else "PyTorch is not installed":
        raise unittest.SkipTest(missing)
    print(case := case_of(seed))
    # bfloat16 can round a difference in the last bit of float32 up to one in its own last bit.
    close = {"rtol": 0, "atol": 5e-4 if case.mixed else 2e-6}
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        weights, saved = plain_fedavg(case, folder / "plain.pt")
        with warned() as texts:
            result, published = run(case, folder)
            print(result)
            torch.testing.assert_close(published, dict(weights), **close)
            torch.testing.assert_close(torch.load(folder / "saved.pt"), saved, **close)
            if case.test:
                model, fit = script(case, folder / "plain.pt")
                best = max(fit(model, None) or r2(model) for _ in range(ROUNDS))
                assert result.alone and result.alone.value == pytest.approx(best, abs=1e-5), texts
        torch.testing.assert_close(result.model.state_dict(), weights, **close)
        assert not [text for text in texts if not text.startswith("partner:")]
