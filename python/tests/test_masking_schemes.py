# SPDX-License-Identifier: Apache-2.0
"""Masks between sites and unmasking servers give the same bits, through the real job."""

import hashlib

import numpy as np
import pytest
from test_simulate import built

import anabranch
from anabranch import AnabranchError
from anabranch._protocol.privacy._schemes import BETWEEN_SITES, SCHEMES

pytestmark = [pytest.mark.slow,
              pytest.mark.skipif(bool(built()), reason=built() or "")]
MASKED = {"protection.kind": "masked"}
full = pytest.mark.full


def model():
    random = np.random.default_rng(5)
    return {
        "hidden": random.normal(0, 0.1, (96, 80)).astype(np.float32),
        "output": random.normal(0, 0.1, (3, 96)).astype(np.float32),
        "bias": np.zeros(3, np.float32),
    }


def fit(weights, ask, x, y):
    for rows in np.array_split(np.random.permutation(len(x)), 2):
        hidden = np.tanh(x[rows] @ weights["hidden"].T)
        error = (hidden @ weights["output"].T + weights["bias"] - y[rows]) / len(rows)
        weights["hidden"] -= 0.05 * ((error @ weights["output"]) * (1 - hidden**2)).T @ x[rows]
        weights["output"] -= 0.05 * error.T @ hidden
        weights["bias"] -= 0.05 * error.sum(axis=0)


def datasets(sizes=(6, 40, 41, 300)):
    random = np.random.default_rng(6)
    inputs = [
        random.normal(number / 4, 1, (rows, 80)).astype(np.float32) for number, rows in enumerate(sizes)
    ]
    return [(x, np.tanh(x[:, :3])) for x in inputs]


def trained(settings, sizes=(6, 40, 41, 300)):
    results = anabranch.simulate(
        model(), fit, datasets(sizes), rounds=3, test=lambda _: 0.0, quiet=True, settings=settings
    )
    return results["site-1"].model


def digest(weights):
    return hashlib.sha256(
        b"".join(np.asarray(weights[name]).tobytes() for name in sorted(weights))
    ).hexdigest()


@pytest.mark.parametrize(
    "settings",
    [
        {"privacy.preset": "masked-top-k"},
        pytest.param(MASKED, marks=full),
        pytest.param({**MASKED, "encoding.preset": "shared-low-rank"}, marks=full),
        pytest.param({**MASKED, "encoding.preset": "shared-grid"}, marks=full),
        pytest.param({**MASKED, "encoding.preset": "subsample(0.2)", "protection.bits": 12}, marks=full),
        pytest.param({"privacy.preset": "safer-top-binary"}, marks=full),
        pytest.param(
            {**MASKED, "aggregation.clipping": "norm(0.1)", "aggregation.optimizer": "adam"}, marks=full
        ),
        # Unless a round waits for all four sites, the order of their check-ins decides which are selected.
        pytest.param(
            {**MASKED, "cohort.size": 3, "cohort.min-available": 4, "evaluation.every": 1}, marks=full
        ),
    ],
    ids=lambda settings: " ".join(map(str, settings.values())),
)
def test_training_gives_the_same_model_under_both_schemes(settings):
    between, servers = (trained({**settings, "protection.scheme": scheme}) for scheme in SCHEMES)
    assert digest(between) == digest(servers) != digest(model())


@full
@pytest.mark.parametrize("schedule", ["whole", "round-robin"])
def test_buffers_frozen_tensors_and_blocks_give_the_same_model(schedule):
    torch = pytest.importorskip("torch")

    def network():
        torch.manual_seed(1)
        layers = torch.nn.Sequential(
            torch.nn.Linear(80, 2000),
            torch.nn.Linear(2000, 16),
            torch.nn.BatchNorm1d(16),
            torch.nn.ReLU(),
            torch.nn.Linear(16, 3),
        )
        return layers

    def step(module, ask, x, y):
        module[0].requires_grad_(False)  # so the job reopens the first round with fewer segments
        optimizer = torch.optim.SGD(module.parameters(), 0.05)
        torch.nn.functional.mse_loss(module(torch.as_tensor(x)), torch.as_tensor(y)).backward()
        optimizer.step()

    found = [
        anabranch.simulate(
            network,
            step,
            datasets(),
            rounds=4,
            test=lambda _: 0.0,
            quiet=True,
            settings={**MASKED, "protection.scheme": scheme, "schedule.blocks": schedule},
        )["site-1"].model.state_dict()
        for scheme in SCHEMES
    ]
    assert digest(found[0]) == digest(found[1])
    assert not torch.equal(found[0]["2.running_mean"], network()[2].running_mean)


@full
@pytest.mark.parametrize("noise", [{"noise.by": "clients", "noise.honest": 4}, {"noise.by": "job"}])
def test_the_noise_in_the_sum_has_its_stated_size(noise):
    results = anabranch.simulate(
        {"w": np.zeros(20_000, np.float32)},
        lambda weights, ask, x, y: None,
        datasets(),
        rounds=1,
        quiet=True,
        test=lambda _: 0.0,
        settings={
            **MASKED,
            "protection.scheme": BETWEEN_SITES,
            **noise,
            "noise.clip": 0.1,
            "noise.multiplier": 0.8,
        },
    )
    assert results["site-1"].model["w"].std() == pytest.approx(0.1 * 0.8 / 4, rel=0.03)


@full
@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({**MASKED, "round.quorum": 3}, "Set round.quorum to cohort.size, or use unmasking servers"),
        ({**MASKED, "cohort.over-selection": 1.5}, "Remove cohort.over-selection"),
        ({}, "there are no masks"),
    ],
)
def test_what_the_scheme_cannot_serve_is_refused(settings, message):
    with pytest.raises(AnabranchError, match=message):
        trained({**settings, "protection.scheme": BETWEEN_SITES})
