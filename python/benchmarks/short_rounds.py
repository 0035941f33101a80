# SPDX-License-Identifier: Apache-2.0
"""The cost of both schemes of secure aggregation. Prints the figures in docs/benchmarks/protections.md.

Three sites add a constant to their values in `simulate`. Plain and masked runs alternate in one process.
"""

from __future__ import annotations

import argparse
import os
import statistics
import time
from typing import Any

import numpy as np

import anabranch
from anabranch._protocol.privacy._schemes import SCHEMES
from anabranch._protocol.privacy.masked_parameters import AUTOMATIC, MaskedParameters, dither_key

SITES, VALUES, STEP = 3, 100, 2.0**-10
PROTECTIONS: dict[str, dict[str, object]] = {
    "plain": {}, **{scheme: {"protection.kind": "masked", "protection.scheme": scheme} for scheme in SCHEMES}}
SEGMENT, SEGMENTS = 131_072, 40
# A site adds one mask for each other site, or one for each pair of three unmasking servers.
MASKS = {**{f"{sites} sites": sites - 1 for sites in (3, 10, 50)}, "three unmasking servers": 3}


def round_seconds(settings: dict[str, object], rounds: int, values: int = VALUES) -> list[float]:
    """The time from each round's first call of `fit` to that of the next round."""
    began: dict[int, float] = {}

    def fit(model: dict[str, Any], ask: anabranch.Ask, rows: Any) -> None:
        began.setdefault(ask.round, time.monotonic())
        model["w"] += np.float32(STEP)

    results = anabranch.simulate({"w": np.zeros(values, np.float32)}, fit, [(np.zeros(10),)] * SITES,
                                 rounds=rounds, settings=settings, quiet=True, alone=False,
                                 test=lambda _: 0.0)
    for result in results.values():
        np.testing.assert_allclose(result.model["w"], rounds * STEP, rtol=1e-3)
    return [began[number + 1] - began[number] for number in range(1, rounds)]


def masking_millis(count: int) -> float:
    """The CPU time to encode and mask a million values."""
    changes = np.random.default_rng(0).normal(0, 0.01, SEGMENT)
    plan = {"planId": 1, "protection": {"totalWeight": SITES},
            "grids": [{"block": 0, "maxExponent": AUTOMATIC}]}
    seeds, start = [os.urandom(32) for _ in range(count)], time.process_time()
    for segment in range(SEGMENTS):
        encoding = MaskedParameters(plan, {"index": segment, "block": 0, "length": SEGMENT})
        encoding.encode(changes, 1, dither_key([changes.astype("<f4").tobytes()]), seeds)
    return 1e9 * (time.process_time() - start) / (SEGMENT * SEGMENTS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--values", type=int, default=VALUES, help="in the model (default: 100)")
    parser.add_argument("--rounds", type=int, default=60, help="per run (default: 60)")
    parser.add_argument("--turns", type=int, default=3, help="runs per protection (default: 3)")
    options = parser.parse_args()
    print(f"| Turn | Plain round, s | {' / plain | '.join(SCHEMES)} / plain |\n|---|---|---|---|")
    for turn in range(1, options.turns + 1):
        plain, *masked = (statistics.median(round_seconds(settings, options.rounds, options.values))
                          for settings in PROTECTIONS.values())
        ratios = " | ".join(f"{each / plain:.2f}" for each in masked)
        print(f"| {turn} | {plain:.3f} | {ratios} |", flush=True)
    print("\n| With | A site's masking, ms per million values |\n|---|---|")
    for name, count in MASKS.items():
        print(f"| {name} | {masking_millis(count):.0f} |")


if __name__ == "__main__":
    main()
