# SPDX-License-Identifier: Apache-2.0
"""Masked training without a range setting gives FedAvg for tensors of any scale, through the real job."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
from test_simulate import built

import anabranch
from anabranch._protocol.privacy._schemes import BETWEEN_SITES, UNMASKING_SERVERS

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(built()), reason=built() or "")]
ROWS = 6, 40, 41, 50_000
# Each tensor's size, and its change in each round.
TENSORS = {
    "small and slow": (5, [3e-7] * 3),
    "small": (5, [0.02] * 3),
    "small and fast": (5, [4000.0] * 3),
    "small with jumps": (300, [1e-13, 1e-3, 1e11]),
    "large and slow": (140_000, [3e-7] * 3),
    "large": (5000, [0.02] * 3),
    "large and fast": (5000, [4000.0] * 3),
    "large with jumps": (5000, [3e-7, 0.02, 4000.0]),
}


def change(name: str, site: int, number: int) -> Any:
    size, scales = TENSORS[name]
    return (scales[number - 1] * np.random.default_rng([site, number]).normal(size=size)).astype(np.float32)


def versions_of(tensors: dict[str, int], change: Any, rounds: int, settings: dict[str, str]
                ) -> dict[int, dict[str, Any]]:
    """Returns the model with which each round begins, and the final one."""
    versions: dict[int, dict[str, Any]] = {}

    def fit(model: dict[str, Any], ask: anabranch.Ask, rows: Any) -> None:
        versions[ask.round] = {name: values.astype(np.float64) for name, values in model.items()}
        for name in model:
            model[name] += change(name, len(rows), ask.round)

    results = anabranch.simulate(
        {name: np.zeros(size, np.float32) for name, size in tensors.items()}, fit,
        [(np.zeros(rows),) for rows in ROWS], rounds=rounds, test=lambda _: 0.0, quiet=True, alone=False,
        settings={"protection.kind": "masked", **settings})
    return versions | {rounds + 1: results["site-1"].model}


@pytest.mark.parametrize("scheme", [BETWEEN_SITES, pytest.param(UNMASKING_SERVERS, marks=pytest.mark.full)])
def test_every_tensor_gets_the_weighted_mean_of_its_changes(scheme: str) -> None:
    versions = versions_of({name: size for name, (size, _) in TENSORS.items()}, change, 3,
                           {"protection.scheme": scheme})
    for number in 1, 2, 3:
        for name in TENSORS:
            expected = np.average([change(name, rows, number) for rows in ROWS], axis=0, weights=ROWS)
            error = np.abs(versions[number + 1][name] - versions[number][name] - expected).max()
            assert error <= 1e-4 * TENSORS[name][1][number - 1], (name, number)


@pytest.mark.full
def test_scaled_words_follow_each_tensor_and_recover_from_a_jump() -> None:
    scales = {"slow": [3e-7] * 4, "fast": [4000.0] * 4, "late": [0, 0.02, 0.02, 0.02],
              "jump": [1e-4, 0.1, 0.1, 0.1]}

    def scaled(name: str, site: int, number: int) -> Any:
        normal = np.random.default_rng([site, number]).normal(size=140_000)
        return (scales[name][number - 1] * normal).astype(np.float32)

    versions = versions_of(dict.fromkeys(scales, 140_000), scaled, 4,
                           {"protection.scheme": BETWEEN_SITES, "protection.words": "scaled"})
    for number in 2, 3, 4:
        for name, sizes in scales.items():
            expected = np.average([scaled(name, rows, number) for rows in ROWS], axis=0, weights=ROWS)
            error = np.abs(versions[number + 1][name] - versions[number][name] - expected).max()
            # Four sites round by less than a step each, which is at most 1.25 * 16 / 32767 of the peak.
            bound = 4 * 20 / 32767 * np.abs(expected).max() * 1.25
            if (name, number) == ("jump", 2):
                assert bound < error < np.abs(expected).max()
            else:
                assert error <= (1e-4 * sizes[1] if (name, number) == ("late", 2) else bound), (name, number)
                assert error > 1e-4 * sizes[1] or (name, number) == ("late", 2), "the words were wide"
