# SPDX-License-Identifier: Apache-2.0
"""The fixed cost of a plain and of a masked round. Prints the figures in docs/benchmarks/round.md.

Three sites add a constant to 100 values in `simulate`. Plain and masked runs alternate in one process.
"""

from __future__ import annotations

import argparse
import statistics
import time
from typing import Any

import numpy as np

import anabranch

SITES, VALUES, STEP = 3, 100, 2.0**-10
PROTECTIONS: dict[str, dict[str, object]] = {"plain": {}, "masked": {"protection.kind": "masked"}}


def round_seconds(settings: dict[str, object], rounds: int) -> list[float]:
    """The time from each round's first call of `fit` to that of the next round."""
    began: dict[int, float] = {}

    def fit(model: dict[str, Any], ask: anabranch.Ask, rows: Any) -> None:
        began.setdefault(ask.round, time.monotonic())
        model["w"] += np.float32(STEP)

    results = anabranch.simulate({"w": np.zeros(VALUES, np.float32)}, fit, [(np.zeros(10),)] * SITES,
                                 rounds=rounds, settings=settings, quiet=True, alone=False,
                                 test=lambda _: 0.0)
    for result in results.values():
        np.testing.assert_allclose(result.model["w"], rounds * STEP, rtol=1e-3)
    return [began[number + 1] - began[number] for number in range(1, rounds)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=60, help="per run (default: 60)")
    parser.add_argument("--turns", type=int, default=3, help="runs per protection (default: 3)")
    options = parser.parse_args()
    print("| Turn | Plain round, s | Masked round, s | Ratio |\n|---|---|---|---|")
    for turn in range(1, options.turns + 1):
        plain, masked = (statistics.median(round_seconds(settings, options.rounds))
                         for settings in PROTECTIONS.values())
        print(f"| {turn} | {plain:.3f} | {masked:.3f} | {masked / plain:.2f} |", flush=True)


if __name__ == "__main__":
    main()
