# SPDX-License-Identifier: Apache-2.0
"""What a model has made of one site's test rows, and the part of it that the site's floor lets it use."""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Callable, Collection, Mapping
from typing import Any

import numpy as np

from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._protocol.privacy._disclosure import HELD_OUT_ROWS, permitted
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._training.data.metrics import choose
from anabranch._training.data.tasks import IGNORED, distribution_axes, without_unit_axes

PERMISSION = "scoreHistogram"  # among a site's permitted metrics


@dataclasses.dataclass(frozen=True)
class Outcomes:
    """rows: 0 if a function has scored an unknown number

    correct, labelled: the predictions behind an accuracy, if the task is not binary
    scores, positive: of each row of a binary task
    are_logits: whether the scores are known to be, even if all lie between 0 and 1
    metrics: the site's own. counts: the names of those that are numbers of rows
    is_withheld: whether the rows stay out of the pooled scores
    """

    rows: int = 0
    correct: int = 0
    labelled: int = 0
    scores: Array = dataclasses.field(default_factory=lambda: np.zeros(0))
    positive: Array = dataclasses.field(default_factory=lambda: np.zeros(0, bool))
    are_logits: bool = False
    metrics: Mapping[str, float] = dataclasses.field(default_factory=dict)
    counts: Collection[str] = ()
    is_withheld: bool = False

    def __post_init__(self) -> None:
        if np.isnan(self.scores).any():
            raise ShareableError("the model's output is not a number for some test rows: check the model's "
                                 "weights, and the test data for missing values")

    @property
    def has_logits(self) -> bool:
        return self.are_logits or bool(((self.scores < 0) | (self.scores > 1)).any())

    def by_label(self) -> list[Array]:
        """The negative and the positive rows' scores, in ascending order."""
        return [np.sort(self.scores[~self.positive]), np.sort(self.scores[self.positive])]

    def within(self, floor: PrivacyFloor, warn: Callable[[str], None]) -> Outcomes:
        if max(1, self.rows) < floor.min_rows:
            warn(f"This site sends no scores, because it has fewer than {floor.min_rows} test rows "
                 f"(min_rows), or a function scores them without reporting {HELD_OUT_ROWS}")
            return Outcomes(is_withheld=True)
        metrics = permitted({**self.metrics, HELD_OUT_ROWS: self.rows}, floor, True, warn)
        metrics.pop(HELD_OUT_ROWS, None)
        return dataclasses.replace(self, metrics=metrics,
                                   is_withheld=floor.metrics is not None and PERMISSION not in floor.metrics)

    def digest(self) -> str:
        """Leaves out the values of the metrics, which may include a time."""
        facts = self.rows, self.correct, self.labelled, self.is_withheld, sorted(self.metrics)
        return hashlib.sha256(repr(facts).encode() + self.scores.tobytes() + self.positive.tobytes()
                              ).hexdigest()


def binary_outcomes(outputs: Any, targets: Any) -> Outcomes:
    """Two outputs give the second one if they are probabilities, and otherwise their difference."""
    outputs, targets = without_unit_axes(outputs.astype(np.float64), targets)
    _, scores, positive, _ = choose(outputs, targets, "auc")
    if distribution_axes(outputs):  # the difference would lose the digits of a probability near 0
        return Outcomes(len(scores), 0, 0, outputs[targets.reshape(len(targets), -1)[:, 0] != IGNORED, 1],
                        positive)
    return Outcomes(len(scores), 0, 0, scores, positive, are_logits=outputs.ndim > 1)
