# SPDX-License-Identifier: Apache-2.0
"""A site with unscaled running variances, for ProtectedBuffersITCase.

Arguments: brokers, federation, state directory, the fields of PrivacyFloor as JSON.
"""
import json
import sys

import numpy as np

import anabranch

ROUNDS, SAMPLES = 2, 5000
VARIANCES = 400, 2.5e5, 1e-3, 1e11


def fit(model: dict[str, np.ndarray], ask: anabranch.Ask) -> dict[str, float]:
    model["fc.weight"] += np.float32(0.125)
    model["bn.running_var"][:] = np.float32(VARIANCES) * np.float32(ask.round)
    return {}


def main() -> None:
    brokers, federation, state, floor = sys.argv[1:]
    sizes = {"fc.weight": 2, "bn.running_var": len(VARIANCES), "mask": 4}
    model = {name: np.zeros(size, np.float32) for name, size in sizes.items()}
    anabranch.join(anabranch.Invitation(federation, brokers.split(","), "python"), model, fit,
                   samples=SAMPLES, rounds=ROUNDS, state=state, alone=False,
                   floor=anabranch.PrivacyFloor(**json.loads(floor)))


if __name__ == "__main__":
    main()
