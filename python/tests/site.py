# SPDX-License-Identifier: Apache-2.0
"""A site that takes part with a network in NumPy, `mlp`, on images of this repository.

    python python/tests/site.py --federation quickstart --id anna
"""
import argparse
import gzip
import json
import pathlib
import sys
import time

import numpy as np

import anabranch

ROOT = pathlib.Path(__file__).parents[2]
IMAGES = ROOT / "tools/training/src/main/resources/anabranch/training/data/fashion-mnist"


def idx(name):
    """The array in a gzipped IDX file of unsigned bytes."""
    data = gzip.open(IMAGES / f"{name}.gz").read()
    shape = np.frombuffer(data, ">u4", count=data[3], offset=4)
    return np.frombuffer(data, np.uint8, offset=4 + 4 * data[3]).reshape(shape)


def network(hidden):
    """The tensors of `mlp`, as docs/protocol.md has it; alone it begins with these values."""
    shapes = {"hidden1.weight": (hidden, 784), "hidden1.bias": hidden, "output.weight": (10, hidden),
              "output.bias": 10}
    random = np.random.default_rng(1)
    return {name: random.uniform(-0.04, 0.04, shape).astype(np.float32) for name, shape in shapes.items()}


def gradients(model, x, y):
    """Summed cross entropy and hits of a batch, and the gradient of its mean by name."""
    hidden = np.maximum(x @ model["hidden1.weight"].T + model["hidden1.bias"], 0)
    z = hidden @ model["output.weight"].T + model["output.bias"]
    z -= z.max(axis=1, keepdims=True)
    log_p = z - np.log(np.exp(z).sum(axis=1, keepdims=True))
    rows, back = np.arange(len(y)), np.exp(log_p)
    back[rows, y] -= 1
    back /= len(y)
    before = back @ model["output.weight"] * (hidden > 0)
    return -log_p[rows, y].sum(), (z.argmax(axis=1) == y).sum(), {
        "hidden1.weight": before.T @ x, "hidden1.bias": before.sum(axis=0),
        "output.weight": back.T @ hidden, "output.bias": back.sum(axis=0)}


def trainer(x, y, log, pause):
    def fit(model, ask):
        velocity = {name: np.zeros_like(array) for name, array in model.items()}
        order = np.random.default_rng(ask.seed)
        for epoch in ask.each_epoch(model, velocity, order):
            if log:
                with open(log, "a", encoding="utf-8") as file:
                    file.write(f"{ask.round} {epoch}\n")
            time.sleep(pause)
            loss = correct = 0
            for batch in np.array_split(order.permutation(len(x)), -(-len(x) // ask.batch_size)):
                batch_loss, hits, found = gradients(model, x[batch], y[batch])
                loss, correct = loss + batch_loss, correct + hits
                for name, gradient in ask.adjust(found).items():
                    velocity[name] = ask.momentum * velocity[name] + gradient
                    model[name] -= ask.learning_rate * velocity[name]
        return {"loss": loss / len(x), "accuracy": correct / len(x)}

    return fit


def tester():
    x = ((idx("t10k-images-idx3-ubyte")[:1000].reshape(-1, 784) / 255 - 0.2860) / 0.3530).astype(np.float32)
    y = idx("t10k-labels-idx1-ubyte")[:1000]
    return lambda model: gradients(model, x, y)[1] / len(y)


def main():
    parser = argparse.ArgumentParser(description="Takes part with a network in NumPy.")
    parser.add_argument("--invitation", help="file, in place of the next three")
    parser.add_argument("--brokers", default="localhost:9092", help="host:port, or several separated by commas")
    parser.add_argument("--federation", help="its name")
    parser.add_argument("--id", help="of this client")
    parser.add_argument("--key", help="file with the client's private key, where clients sign")
    parser.add_argument("--state", help="folder of what survives a crash")
    parser.add_argument("--rounds", type=int, help="to take part in (default: all)")
    parser.add_argument("--samples", type=int, default=600, help="images to train on")
    parser.add_argument("--hidden", type=int, default=64, help="units of the hidden layer")
    parser.add_argument("--log", help="file for the round and number of each epoch that begins")
    parser.add_argument("--pause", type=float, default=0, help="seconds that an epoch takes longer")
    parser.add_argument("--memory", help="that training may take, such as 40mb")
    parser.add_argument("--floor", type=json.loads, default={}, help="fields of PrivacyFloor, as JSON")
    parser.add_argument("--test", action="store_true", help="measures each version on test images")
    args = parser.parse_args()
    if args.log:
        # Tests count the repeated epochs, so a slow save on a busy machine must not postpone the next.
        sys.modules[anabranch.Ask.__module__].SHORT = float("inf")
    mine = np.random.default_rng(1).permutation(12_000)[:args.samples]
    x = ((idx("train-images-idx3-ubyte")[mine].reshape(-1, 784) / 255 - 0.2860) / 0.3530).astype(np.float32)
    invitation = args.invitation or anabranch.Invitation(
        args.federation, args.brokers.split(","), args.id,
        key=pathlib.Path(args.key).read_text(encoding="utf-8") if args.key else None)
    fit = trainer(x, idx("train-labels-idx1-ubyte")[mine], args.log, args.pause)
    print(anabranch.join(invitation, network(args.hidden), fit, samples=args.samples, rounds=args.rounds,
                         test=tester() if args.test else None, alone=args.test and "live",
                         state=args.state, memory=args.memory, floor=anabranch.PrivacyFloor(**args.floor)))


if __name__ == "__main__":
    main()
