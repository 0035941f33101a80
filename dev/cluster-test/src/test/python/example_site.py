# SPDX-License-Identifier: Apache-2.0
"""The Python site of ExamplePluginITCase, and a NumPy reference for the whole federation.

Site i minimizes |w - target|^2 / 2 by gradient descent. Its last line of output is the model that the
reference computes, as JSON.
"""
import argparse
import json

import numpy as np
import numpy.typing as npt

import anabranch

Vector = npt.NDArray[np.float64]
SIZE = 50
RATE = 0.1
SAMPLES = np.array([30, 7, 19])
STEPS = np.array([2, 11, 5])
THIS_SITE = 2


def descend(weights: Vector, site: int) -> Vector:
    target = np.sin((site + 1) * np.arange(SIZE) + site)
    for _ in range(STEPS[site]):
        weights = weights - RATE * (weights - target)
    return weights


def reference(rounds: int, fednova: bool, midrange: float | None) -> Vector:
    weights = np.zeros(SIZE)
    shares = SAMPLES / SAMPLES.sum()
    for _ in range(rounds):
        deltas = np.stack([descend(weights, site) - weights for site in range(len(STEPS))])
        if fednova:
            deltas = (shares @ STEPS) * deltas / STEPS[:, None]
        if midrange is None:
            weights = weights + shares @ deltas
        else:
            weights = weights + deltas.min(axis=0) + midrange * np.ptp(deltas, axis=0)
    return weights


def fit(model: dict[str, npt.NDArray[np.float32]], ask: anabranch.Ask) -> dict[str, float]:
    model["w"][:] = descend(model["w"].astype(np.float64), THIS_SITE)
    return {"steps": float(STEPS[THIS_SITE])}


def main() -> None:
    parser = argparse.ArgumentParser()
    for name in "brokers", "federation", "state":
        parser.add_argument(name)
    parser.add_argument("rounds", type=int)
    parser.add_argument("--fednova", action="store_true")
    parser.add_argument("--midrange", type=float)
    args = parser.parse_args()
    anabranch.join(anabranch.Invitation(args.federation, [args.brokers], "python"),
                   {"w": np.zeros(SIZE, np.float32)}, fit, samples=int(SAMPLES[THIS_SITE]), alone=False,
                   state=args.state)
    print(json.dumps(reference(args.rounds, args.fednova, args.midrange).tolist()))


if __name__ == "__main__":
    main()
