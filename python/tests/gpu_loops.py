# SPDX-License-Identifier: Apache-2.0
"""Loops in the styles that are used on GPUs, and the algorithms written out for comparison. Needs PyTorch."""
import numpy as np
import torch
import torch.nn.functional as F
from method_site import DENSE, MethodSite
from offline_site import warned
from torch import nn

from anabranch import ClientMethod

X = torch.randn(16, 4, generator=torch.Generator().manual_seed(1))
Y = (X[:, 0] > 0).long()
RATE, STEPS, ROUNDS = 0.2, 3, 3
AFFINE = {**DENSE, "value": "AFFINE", "bits": 4}
MASK = {**DENSE, "restricted": True, "index": "SEEDED", "selection": "RANDOM", "fraction": 0.5}
LOW_RANK = {"restricted": True, "transform": "LOW_RANK", "rank": 2}
PLANS = {
    **{name: {"method": name} for name in (
        "fedavg", "fedcom", "scaffold", "fedcomgate", "ditto", "admm(rounds=2)", "lotteryfl(accuracy=0)",
        "lag", "sign-sgd(momentum=0.9)", "personal-top-k", "personal-residual", "local-head", "clamp")},
    **{name: {"method": name, "encoding": AFFINE} for name in ("laq", "magnusson")},
    "fedprox": {"method": "fedavg", "proximal": 0.7},
    "random-mask": {"method": "fedavg", "encoding": MASK, "proximal": 0.3},
    "low-rank": {"method": "fedavg", "encoding": {**DENSE, **LOW_RANK}},
    "everything": {"method": "scaffold", "encoding": {**MASK, **LOW_RANK}, "proximal": 0.3},
    "rotation": {"method": "fedavg", "encoding": {**MASK, "transform": "ROTATION"}},
}


class Clamp(ClientMethod):
    """Not linear, so it needs the true gradients."""

    name = "clamp"

    def adjust_gradients(self, round, gradients):
        round.say("clamping")
        for array in gradients.values():
            assert type(array) is np.ndarray and np.isfinite(array).all()
            np.clip(array, -0.05, 0.05, out=array)


def network():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(4, 6), nn.Tanh(), nn.Linear(6, 2))


def flat(model):
    return torch.cat([each.detach().cpu().reshape(-1) for each in model.parameters()]).numpy()


def loop(fused=False, scaled=False, unscale=False, overflow=False, parts=1, kind=torch.optim.SGD,
         data=(X, Y)):
    """Every style amounts to `ask.steps` full-batch steps. overflow: adds a step that GradScaler skips"""
    def fit(model, ask):
        device = next(model.parameters()).device
        x, y = (each.to(device) for each in data)
        optimizer = kind(model.train().parameters(), ask.learning_rate, fused=fused)
        scaler = torch.amp.GradScaler(device.type, growth_interval=2, enabled=scaled)
        for step in range(ask.steps + overflow):
            optimizer.zero_grad()
            for inputs, targets in zip(x.chunk(parts), y.chunk(parts), strict=True):
                loss = F.cross_entropy(model(inputs), targets) / parts
                scaler.scale(loss * (1e38 if overflow and step == 1 else 1)).backward()
            if unscale:
                scaler.unscale_(optimizer)
            scaler.step(optimizer)
            scaler.update()
    return fit


def by_hand(weights, ask):
    """The same training without an optimizer, on a dict of arrays."""
    for _ in range(ask.steps):
        tensors = {name: torch.tensor(array, requires_grad=True) for name, array in weights.items()}
        F.cross_entropy(torch.func.functional_call(network(), tensors, X), Y).backward()
        for name, gradient in ask.adjust({name: each.grad.numpy() for name, each in tensors.items()}).items():
            weights[name] -= np.float32(ask.learning_rate) * gradient


def trajectory(case, plan, model=None, fit=by_hand):
    """The weights after each call of `fit`, while other sites move the model too."""
    seen = []

    def recording(model, ask):
        fit(model, ask)
        seen.append(np.concatenate([each.ravel() for each in model.values()]) if fit is by_hand
                    else flat(model))

    model = model or {name: each.numpy() for name, each in network().state_dict().items()}
    site = MethodSite(case, model, recording, methods=[Clamp()])
    for _ in range(ROUNDS):
        with warned():
            update = site.round(**PLANS[plan], steps=STEPS, learningRate=RATE)
        assert update, site.skipped
        assert fit is by_hand or update["metrics"]["steps"] == STEPS, update["metrics"]
        assert "alarm.unplanned" not in update["metrics"]
        site.vectors = {block: vector * np.float32(0.9) for block, vector in site.vectors.items()}
    return np.array(seen)


def fedprox(kind, proximal):
    """What `trajectory` gives, with the term in the loss."""
    model, seen = network(), []
    for _ in range(ROUNDS):
        optimizer = kind(model.parameters(), RATE)
        anchor = nn.utils.parameters_to_vector(model.parameters()).detach()
        for _ in range(STEPS):
            optimizer.zero_grad()
            distance = nn.utils.parameters_to_vector(model.parameters()) - anchor
            (F.cross_entropy(model(X), Y) + proximal / 2 * distance.square().sum()).backward()
            optimizer.step()
        seen.append(flat(model))
        for parameter in model.parameters():
            parameter.data *= 0.9
    return np.array(seen)
