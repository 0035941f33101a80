# SPDX-License-Identifier: Apache-2.0
"""Simulations whose results are the same on any processor. Run this file to print their digests."""

from __future__ import annotations

import hashlib
from typing import Any

import numpy as np

import anabranch

SETTINGS: dict[str, dict[str, object]] = {
    "error feedback": {"encoding.preset": "top-k(0.1, f16)"},
    "masked": {"protection.kind": "masked", "protection.bits": 28, "model.max-exponent.parameters": 3},
}


def fit(model: dict[str, Any], ask: anabranch.Ask, rows: Any) -> None:
    """Changes the downloaded arrays in place, using the seeded generator and a local tensor."""
    model["own"] += np.float32(rows[0] / 8)
    for name in "first", "second":
        model[name] *= np.float32(0.5)
        model[name] += (np.random.rand(*model[name].shape).astype(np.float32) - np.float32(0.5)) * model[
            "own"
        ]


def digest(case: str) -> str:
    """Simulates a case, and returns the SHA-256 of all sites' final tensors."""
    model = {
        "first": np.arange(600, dtype=np.float32).reshape(20, 30) / 1024,
        "second": np.ones(70, np.float32),
        "own": np.zeros(1, np.float32),
    }
    datasets = [(np.full(3 * number, float(number)),) for number in range(1, 5)]
    results = anabranch.simulate(
        model, fit, datasets, test=lambda _: 0.0, rounds=4, local=["own"], quiet=True, settings=SETTINGS[case]
    )
    tensors = (result.model[name].tobytes() for result in results.values() for name in sorted(model))
    return hashlib.sha256(b"".join(tensors)).hexdigest()


if __name__ == "__main__":
    for each in SETTINGS:
        print(each, digest(each))
