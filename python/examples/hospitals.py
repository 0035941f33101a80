# SPDX-License-Identifier: Apache-2.0
"""Six hospitals that train a module of their own together, each on the years of its own people.

    python hospitals.py publish                 # once, by the operator, before the job begins
    python hospitals.py site 1                  # and 2 to 6, each in a process of its own
    python hospitals.py pooled                  # to compare: all data in one place

The table is that of docs/data.md, and so are what the network sees and the people for testing.
"""
import argparse
import csv
import gzip
import pathlib

import numpy as np
import torch
from torch import nn

import anabranch
from anabranch.score import auc

ROOT = pathlib.Path(__file__).parents[2]
TABLE = ROOT / "tools/training/src/main/resources/anabranch/training/data/hospital/hospital.csv.gz"
# Each column with the value that becomes 0, and the difference that becomes 1.
COLUMNS = {
    "coins": (26, 36), "logc": (2.4, 2.0), "idp": (0.26, 0.44), "lpi": (4.7, 2.7), "fmde": (4.0, 3.5),
    "year": (2.4, 1.2), "xage": (26, 17), "female": (0.51, 0.50), "child": (0.40, 0.49), "fchild": (0.19, 0.39),
    "educdec": (12, 2.8), "income": (8050, 4030), "linc": (8.7, 1.2), "num": (4.0, 1.9), "lnum": (1.25, 0.54),
    "tookphys": (0.60, 0.49), "mhi": (76, 12.6), "disea": (11.2, 6.8), "physlm": (0.12, 0.31),
    "ghindx": (73, 16), "hlthg": (0.37, 0.48), "hlthf": (0.07, 0.26), "hlthp": (0.016, 0.12)}


class Admission(nn.Module):
    """Will this person be admitted to a hospital this year?"""

    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(
            nn.Linear(24, 64), nn.ReLU(), nn.Linear(64, 32), nn.ReLU(), nn.Linear(32, 1))

    def forward(self, x):
        return self.layers(x).squeeze(-1)


def load(site=None, testing=False):
    """Inputs and answers of a site's people, or of all."""
    with gzip.open(TABLE, "rt", encoding="utf-8") as file:
        rows = [row for row in csv.DictReader(file)
                if site in (None, int(row["site"])) and is_for_testing(int(row["zper"])) == testing]
    x = np.array([[(float(row[name]) - centre) / scale if row[name] else 0.0
                   for name, (centre, scale) in COLUMNS.items()]
                  + [((not row["ghindx"]) - 0.26) / 0.44] for row in rows], np.float32)
    return torch.from_numpy(x), torch.tensor([float(row["totadm"]) > 0 for row in rows]).float()


def is_for_testing(person):
    """A fifth of the people: Java's new SplittableRandom(person).nextInt(5) == 0."""
    z = (person + 0x9e3779b97f4a7c15) % 2**64
    z = (z ^ z >> 33) * 0x62a9d9ed799705f5 % 2**64
    z = (z ^ z >> 28) * 0xcb24d0a5c88c35b3 % 2**64
    return (z >> 33) % 5 == 0


def trainer(x, y):
    def fit(model, ask):
        optimizer = torch.optim.SGD(model.parameters(), ask.learning_rate, ask.momentum)
        for _ in ask.each_epoch(model, optimizer):
            total = 0.0
            for batch in torch.randperm(len(x)).split(ask.batch_size):
                optimizer.zero_grad()
                loss = nn.functional.binary_cross_entropy_with_logits(model(x[batch]), y[batch])
                loss.backward()
                optimizer.step()
                total += loss.item() * len(batch)
        return {"loss": total / len(x)}

    return fit


def pooled(epochs=40):
    """The best AUC after any epoch on the data of all sites."""
    (x, y), (x_test, y_test), model = load(), load(testing=True), Admission()
    optimizer, best = torch.optim.SGD(model.parameters(), 0.05, 0.9), 0.0
    for _ in range(epochs):
        for batch in torch.randperm(len(x)).split(64):
            optimizer.zero_grad()
            nn.functional.binary_cross_entropy_with_logits(model(x[batch]), y[batch]).backward()
            optimizer.step()
        with torch.no_grad():
            best = max(best, auc(model(x_test).numpy(), y_test.numpy()))
    return best


def main():
    parser = argparse.ArgumentParser(description="Train one model across six sites.")
    parser.add_argument("what", choices=["publish", "site", "pooled"])
    parser.add_argument("site", type=int, nargs="?", help="1 to 6")
    parser.add_argument("--invitation",
                        help="this site's invitation file (default: connect with --brokers and --federation)")
    parser.add_argument("--brokers", default="localhost:9092", help="host:port, or several separated by commas")
    parser.add_argument("--federation", default="hospitals", help="name of the federation")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--state", help="state folder, for resuming after a crash")
    args = parser.parse_args()
    torch.manual_seed(args.seed)
    if args.what == "pooled":
        print(f"AUC {pooled():.3f} with all data in one place")
        return
    invitation = args.invitation or anabranch.Invitation(
        args.federation, args.brokers.split(","), f"hospital-{args.site}")
    if args.what == "publish":
        anabranch.publish(Admission(), invitation)
        return
    torch.manual_seed(10 * args.seed + args.site)
    print(anabranch.join(invitation, Admission(), trainer(*load(args.site)), test=load(testing=True),
                         alone=True, state=args.state))


if __name__ == "__main__":
    main()
