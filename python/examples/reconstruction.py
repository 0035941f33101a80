# SPDX-License-Identifier: Apache-2.0
"""Recovers training images from an update, and tries the same on a masked one. Needs matplotlib.

In a dense layer a row's change over that of its bias is a mix of the inputs for which the unit was active,
often a single one (Phong et al., IEEE TIFS 13(5), 2018). Of all rows the best is shown for each image.
"""
import pathlib
import runpy

import matplotlib.pyplot as plt
import numpy as np

from anabranch.privacy import masks

ROOT = pathlib.Path(__file__).parents[2]
SITE = runpy.run_path(str(ROOT / "python/tests/site.py"))
CLIENTS, BATCH, BITS, RATE = 10, 4, 28, 0.05

images = (SITE["idx"]("train-images-idx3-ubyte")[:CLIENTS * BATCH] / 255 - 0.2860) / 0.3530
images = images.reshape(CLIENTS, BATCH, -1)
labels = SITE["idx"]("train-labels-idx1-ubyte")[:CLIENTS * BATCH].reshape(CLIENTS, BATCH)
model = SITE["network"](64)


def update(client):
    """The first layer's change in whole numbers, each row with its bias behind it."""
    gradient = SITE["gradients"](model, images[client], labels[client])[2]
    change = -RATE * np.column_stack([gradient["hidden1.weight"], gradient["hidden1.bias"]])
    return np.rint(masks.bound(BITS, CLIENTS) * change).astype(np.int64)


def guesses(seen):
    rows = seen[seen[:, -1] != 0]
    return rows[:, :-1] / rows[:, -1:]


# A job that has one opener on its side lacks one mask.
hidden = masks.masked(update(0).ravel(), [np.random.default_rng(1).bytes(32)], BITS, 1, 0).reshape(64, -1)
views = {"training images": images[0], "plain update": guesses(update(0)),
         "masked update": guesses(masks.opened(hidden, {}, BITS)),
         f"sum of {CLIENTS} updates": guesses(sum(map(update, range(CLIENTS))))}
figure, axes = plt.subplots(1, len(views), figsize=(9, 2.8), layout="constrained")
for axis, (name, found) in zip(axes, views.items()):
    alike = np.corrcoef(images[0], found)[:BATCH, BATCH:]
    best = [((row - row.min()) / np.ptp(row)).reshape(28, 28) for row in found[alike.argmax(axis=1)]]
    axis.imshow(np.block([best[:2], best[2:]]), cmap="gray_r")
    axis.set(title=name, xlabel=f"correlation {alike.max(axis=1).mean():.2f}", xticks=[], yticks=[])
    print(f"{name}: {axis.get_xlabel()}")
figure.savefig(ROOT / "docs/images/reconstruction.png", dpi=90)
