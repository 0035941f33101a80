# SPDX-License-Identifier: Apache-2.0
"""Simulates an app with and without its encoding, on the same seeds."""

from __future__ import annotations

import contextvars
import math
import os
import statistics
import warnings
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from anabranch._apps.folder import AppFolder
from anabranch._base.documents import Document
from anabranch._simulation.app import DEFAULTS, integer_setting, simulate_with
from anabranch._training.client.client import downloaded
from anabranch.errors import AnabranchError, AnabranchWarning
from anabranch.join import Result

COMPRESSING = ("encoding.", "downlink.", "protection.bits", "protection.words")  # the beginnings of keys
UNCOMPRESSED = {"encoding.lossless": "never"}
MIN_SEEDS, MAX_SEEDS = 2, 100


class Measured(NamedTuple):
    """One simulation. The score is the mean over the sites, and the bytes are those of an average site."""

    metric: str
    score: float
    uploaded: float
    downloaded: float
    updates: int = 0  # that counted, at all sites


class Pair(NamedTuple):
    seed: int
    dense: Measured
    encoded: Measured

    @property
    def difference(self) -> float:
        return self.encoded.score - self.dense.score


def compare_encoding(app: str | os.PathLike[str], sites: Sequence[str | os.PathLike[str]],
                     settings: Mapping[str, object], statistics: Document | None, seeds: int,
                     on_pair: Callable[[Pair], None]) -> list[Pair]:
    """The seeds count up from the setting `seed`."""
    if not MIN_SEEDS <= seeds <= MAX_SEEDS:
        raise AnabranchError(f"a comparison takes {MIN_SEEDS} to {MAX_SEEDS} seeds, not {seeds}")
    folder = AppFolder(app)
    encoded = DEFAULTS | folder.settings(settings)
    if "privacy.preset" in encoded:
        raise AnabranchError("privacy.preset chooses a protection and an encoding together, so they cannot "
                             "be compared apart: set protection.kind and encoding.preset instead")
    dense = {key: value for key, value in encoded.items() if not key.startswith(COMPRESSING)}
    if dense == encoded:
        raise AnabranchError("the app has no encoding to compare: add --set encoding.preset=shared-grid, or "
                             "another preset")

    def measure(values: Mapping[str, str], seed: int) -> Measured:
        sizes: list[int] = []
        context = contextvars.copy_context()
        context.run(downloaded.set, sizes.append)
        results = context.run(simulate_with, folder, sites, {**values, "seed": str(seed)}, statistics, True)
        return _measured(results, sum(sizes))

    pairs, first = [], integer_setting(encoded, "seed")
    for seed in range(first, first + seeds):
        own = measure(encoded, seed)  # first, since its settings are the ones that may be refused
        pairs.append(Pair(seed, measure(dense | UNCOMPRESSED, seed), own))
        on_pair(pairs[-1])
        if (counted := pairs[-1].dense.updates) != own.updates:
            warnings.warn(f"with seed {seed}, {own.updates} updates counted with the encoding and {counted} "
                          "without it, so the scores differ for that reason too: see the warnings above",
                          AnabranchWarning, stacklevel=2)
    return pairs


def _measured(results: Mapping[str, Result], received: int) -> Measured:
    scores = [result.together for result in results.values() if result.together]
    if not scores:
        raise AnabranchError("no site has test data, so there is no score to compare: return \"test\" from "
                             "the app's load_data")
    if len(names := {score.name for score in scores}) > 1:
        raise AnabranchError(f"the sites are scored by {' and '.join(sorted(names))}, which have no mean: "
                             "return one \"metric\" from the app's load_data")
    for site, result in results.items():
        if result.together and not math.isfinite(result.together.value):
            raise AnabranchError(f"the score of {site} is undefined ({result.together}), so the runs cannot "
                                 "be compared: check its test data, and that training does not diverge")
    sent = sum(each["bytes"] for result in results.values() for each in result.rounds)
    return Measured(scores[0].name, statistics.fmean(score.value for score in scores), sent / len(results),
                    received, sum(result.counted for result in results.values()))
