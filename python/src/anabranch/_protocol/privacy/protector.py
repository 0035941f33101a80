# SPDX-License-Identifier: Apache-2.0
"""Holds plans against a client's floor, and counts what it has released: that count protects it."""
from __future__ import annotations

import logging
import math
import pathlib

import numpy as np

from anabranch._base._durable import append, writing_to
from anabranch._base.file_lock import holding
from anabranch._base.shareable import RefusalError
from anabranch._protocol.codec import _shared_low_rank
from anabranch._protocol.codec.slices import Slices
from anabranch._protocol.codec.sparse_sum import SIGNS, mode_of
from anabranch._protocol.codec.update import has_common_positions
from anabranch.errors import SitOut
from anabranch._protocol.wire.features import PREFIX
from anabranch._base.formats import read_journal
from anabranch._protocol.codec.innovation import is_asked
from anabranch._protocol.privacy import pooled_count
from anabranch._protocol.privacy._below_floor import BelowFloor, BudgetSpent
from anabranch._protocol.privacy._disclosure import permitted, require_rows
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.floor import BASES, NOISES, PrivacyFloor, kind_of
from anabranch._protocol.privacy.loss import Release, is_within
from anabranch._protocol.wire.records import Fields

STEPS = "noisySteps"  # the metric by which a loop says that it has added noise
LEAST_CLIP = 1e-3  # far below it, squares vanish in float32 and nothing is clipped
LOG = logging.getLogger("anabranch")


class Protector:
    """Of one client; folder: of its state."""

    def __init__(self, floor: PrivacyFloor, folder: pathlib.Path) -> None:
        self._floor = floor
        self.hides_rows = isinstance(floor, SharedFloor) and floor.hides_rows
        self._file = floor.journal if isinstance(floor, SharedFloor) else folder / "releases"
        self._spent()  # refuses a damaged journal before the site joins
        self._warned: set[str] = set()
        self._skipped_version: int | None = None

    def admit(self, plan: Fields, samples: int) -> None:
        """SitOut if a plan protects too little: before training, so that it tells nothing of the data."""
        self._floor.require(plan)
        noise, floor = plan["training"]["noise"], self._floor
        withdrawal = plan["training"]["extra"].get(PREFIX + "epsilon-withdrawn")
        if withdrawal:
            self._warn_once(f"The job has withdrawn its privacy guarantee, so no ε holds: {withdrawal}")
        elif floor.epsilon:
            self._warn_once(floor.caveats()[0])
        elif noise and noise["by"] == "TRAINING":
            self._warn_once(f"This federation's ε is {BASES['training']}")
        if noise and not plan["assignment"]["trainBlocks"]:
            raise SitOut("the plan asks for an evaluation, which differential privacy does not cover")
        if plan["assignment"]["trainBlocks"]:
            pooled_count.admit(plan, samples, self.hides_rows)
        sparse = mode_of(plan)
        if sparse and (noise and noise["by"] != "TRAINING" or plan["protection"]["clip"] or is_asked(plan)):
            raise SitOut("the plan's encoding selects elements based on the data, which rules out clipping, "
                         "noise and innovations")
        if sparse == SIGNS:
            self._warn_once("With top-binary, the job sees the sign at each position that only one site chose, "
                            "and every site's sign where all sites agree")
        low_rank = _shared_low_rank.is_asked(plan)
        if low_rank and (noise and noise["by"] != "TRAINING" or (plan["protection"] or {}).get("clip")
                         or is_asked(plan) or sparse or kind_of(plan) == "encrypted"):
            raise SitOut(f"{_shared_low_rank.name_of(plan)} carries changes over to later rounds, which "
                         "rules out clipping, noise on the update, innovations and encryption")
        common = has_common_positions(plan) and not sparse and not low_rank
        if common and (plan["encoding"]["index"] not in ("DENSE", "SEEDED") or is_asked(plan)):
            raise SitOut("the plan's encoding selects elements based on the data")
        # A job could make one client's residual its whole update, and have that sent beside zeros.
        # With slices it cannot read that sum, but client-level noise would not cover the residual.
        sliced = Slices.of(plan) and (not noise or noise["by"] == "TRAINING")
        if common and plan["encoding"]["errorFeedback"] and not sliced:
            raise SitOut("the plan has error feedback")
        hidden = kind_of(plan) in ("masked", "encrypted")
        if hidden and noise and noise["by"] != "TRAINING" and (
                plan["maxSamples"] != 1 or pooled_count.is_on(plan)):
            raise SitOut("the plan weights clients unequally, so the noise would not hide a large client")
        if noise and not is_sound(noise) or kind_of(plan) == "masked" and not (
                8 <= plan["protection"]["bits"] < 32 or is_wide_sound(plan) and not sparse):
            raise SitOut("the plan's noise or masks are out of range")
        if floor.epsilon:
            self._require_budget(plan, self._release(plan, samples, steps_of(plan, samples)))

    def _spent(self) -> list[Release]:
        return read_journal(self._file, lambda line: Release(*map(float, line.split())))

    def _require_budget(self, plan: Fields, release: Release) -> None:
        floor, withdrawal = self._floor, plan["training"]["extra"].get(PREFIX + "epsilon-withdrawn")
        if floor.epsilon and not is_within([*self._spent(), release], floor.epsilon, floor.delta):
            label = "withdrawn" if withdrawal else BASES[str(floor.noise)].partition(":")[0]
            raise BudgetSpent(f"it would take this client beyond its ε of {floor.epsilon} ({label})",
                              "leave this site out, or have it raise privacy.epsilon")

    def _refuse_run(self, announcement: Fields, reason: SitOut) -> None:
        """A standing site would skip every round of such a run, so it raises RefusalError instead.

        An evaluation round can have less protection than the training rounds, and is only skipped. A site
        whose budget is spent stays for the final model, for as long as the run advances without it.
        """
        if not (isinstance(reason, BelowFloor) and isinstance(self._floor, SharedFloor)
                and announcement["plan"]["assignment"]["trainBlocks"]):
            return
        skipped, self._skipped_version = self._skipped_version, announcement["modelVersion"]
        if not isinstance(reason, BudgetSpent) or skipped == self._skipped_version:
            raise RefusalError(str(reason), reason.remedy) from None

    def _require_rows(self, samples: int) -> None:
        if samples:  # 0 while they are being counted
            require_rows(samples, self._floor.min_rows, "the training data")

    def _permitted(self, metrics: dict[str, float], evaluates: bool = False) -> dict[str, float]:
        return permitted(metrics, self._floor, evaluates, self._warn_once)

    def _warn_once(self, text: str) -> None:
        if text not in self._warned:
            self._warned.add(text)
            LOG.warning(text)

    def release(self, plan: Fields, samples: int, metrics: dict[str, float]) -> dict[str, float]:
        """Counts a training that is about to be sent; returns the metrics that may go with it."""
        noise, steps = plan["training"]["noise"], metrics.get(STEPS, 0)
        self._require_rows(samples)
        # With noise, a skip would reveal more than the update does.
        if not noise and max(1, metrics.get("samples", samples)) < self._floor.min_rows:
            raise SitOut(f"fit reports fewer than {self._floor.min_rows} samples, this site's min_rows")
        metrics = self._permitted(metrics)
        if not noise:
            return metrics
        if noise["by"] == "TRAINING" and not 1 <= steps <= steps_of(plan, samples):
            raise SitOut(f"the plan requires DP-SGD (see Ask), but fit does not return from 1 "
                         f"to ask.steps '{STEPS}'")
        release = self._release(plan, samples, steps)
        with writing_to(self._file.parent), holding(self._file.with_suffix(".lock")):
            self._require_budget(plan, release)  # another run may have spent it during the training
            append(self._file, f"\n{' '.join(map(str, release))};".encode("ascii"))
        if noise["by"] == "JOB":  # the update carries the declared sample count, not the one that fit reports
            return {name: value for name, value in metrics.items() if name != "samples"}
        return {STEPS: steps} if noise["by"] == "TRAINING" else {}

    def _release(self, plan: Fields, samples: int, steps: float) -> Release:
        noise = plan["training"]["noise"]
        if noise["by"] == "TRAINING":
            return Release(plan["training"]["batchSize"] / samples, noise["multiplier"], steps)
        # The noise of others counts only where openers that it knows see to it that they are there.
        is_pinned = self._floor.openers or self._floor.sites is not None
        return Release(1, noise["multiplier"] / math.sqrt(1 if is_pinned else noise["honest"]), 1)


def is_sound(noise: Fields) -> bool:
    floats = np.finfo(np.float32)
    return bool(noise["by"].lower() in NOISES and noise["honest"] >= 1
                and noise["clip"] >= (0 if noise["by"] == "JOB" else LEAST_CLIP)
                and float(floats.tiny) <= noise["multiplier"] * noise["clip"] <= float(floats.max))


def is_wide_sound(plan: Fields) -> bool:
    """Whether a masked plan has what wide parameters need. Their dither could lengthen a clipped update."""
    asked, noise = plan["protection"], plan["training"]["noise"]
    return bool(not asked["bits"] and (asked["totalWeight"] > 0 or not plan["assignment"]["trainBlocks"])
                and not (noise and noise["by"] == "JOB"))


def steps_of(plan: Fields, samples: int) -> int:
    asked = plan["training"]
    return int(asked["steps"] or asked["epochs"] * math.ceil(samples / asked["batchSize"]))
