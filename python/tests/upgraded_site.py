# SPDX-License-Identifier: Apache-2.0
"""A site for RollingUpgradeITCase. It must run on release 42278f1d, too.

Arguments: `publish BROKER FEDERATION`, or `join INVITATION STATE_DIRECTORY SAMPLES GATE`. While the file
GATE exists, round 3 does not finish training.
"""
from __future__ import annotations

import pathlib
import sys
import time
from typing import Any

import numpy as np

import anabranch


def initial_model() -> dict[str, Any]:
    random = np.random.default_rng(7)
    return {"weight": random.normal(size=(40, 25)).astype(np.float32), "bias": np.zeros(40, np.float32)}


def join(invitation: str, state: str, samples: int, gate: pathlib.Path) -> None:
    def fit(model: dict[str, Any], ask: anabranch.Ask) -> None:
        print(f"training round {ask.round}", flush=True)
        while ask.round == 3 and gate.exists():
            time.sleep(0.1)
        random = np.random.default_rng([samples, ask.round])
        for name in sorted(model):
            target = random.normal(size=model[name].shape).astype(np.float32)
            model[name] += np.float32(0.3) * (target - model[name])

    anabranch.join(invitation, initial_model(), fit, samples=samples, state=state, alone=False)


if __name__ == "__main__":
    print("running", anabranch.__file__, flush=True)
    if sys.argv[1] == "publish":
        anabranch.publish(initial_model(), anabranch.Invitation(sys.argv[3], [sys.argv[2]]))
    else:
        join(sys.argv[2], sys.argv[3], int(sys.argv[4]), pathlib.Path(sys.argv[5]))
