# SPDX-License-Identifier: Apache-2.0
"""What `join` returns."""
from __future__ import annotations

import dataclasses
import os
from typing import Any

from anabranch._loop.score import Score, verdict
from anabranch._model import adapter
from anabranch._wire.notices import Notice


@dataclasses.dataclass(frozen=True)
class Result:
    """The outcome of `join`. Printing it compares the federated model with local-only training.

    model: the model that was passed in, with the federation's latest weights
    counted: the number of rounds in which this client's update was aggregated
    together: the model's score on the test data; None without test data
    alone: the local-only baseline: the best score in as many rounds of training on this site's data only,
        from the model's initial weights. None without test data, or if nothing was trained
    rounds: for each receipt, the outcome of the update, its metrics, and its size as "bytes" (None if an
        earlier process sent it)
    finished: whether the federation has ended, as opposed to this client having left
    notices: each round that this client skipped, and each of its updates that was rejected, clipped or
        capped
    base: the tensors of a PEFT model that no round has changed, which `save_adapter` leaves out
    plan: the last memory plan that the site chose for `max_memory`
    personal: the site's own model under a client method that keeps one, else None. It is a copy of `model`
        that shares its frozen tensors
    personal_score: the personal model's score on the test data
    """

    model: Any
    counted: int
    together: Score | None
    alone: Score | None
    rounds: list[dict[str, Any]]
    finished: bool
    notices: list[Notice] = dataclasses.field(default_factory=list)
    base: frozenset[str] = dataclasses.field(default=frozenset(), repr=False)
    plan: str | None = None
    personal: Any = None
    personal_score: Score | None = None

    def save_adapter(self, folder: str | os.PathLike[str]) -> None:
        """Saves the model's PEFT adapter, for `peft.PeftModel.from_pretrained`."""
        adapter.save_adapter(self.model, folder, self.base)

    def __str__(self) -> str:
        if self.personal_score and self.together:
            alone = (f", {self.alone.value:.2f} alone: {verdict(self.personal_score, self.alone)}"
                     if self.alone else "")
            return f"{self.personal_score} with the personal model, {self.together.value:.2f} together{alone}"
        if self.together is None:
            return f"contributed to {self.counted} rounds; pass test=(x, y) for a local-only baseline"
        if self.alone is None:
            return f"{self.together} together"
        ours, theirs = self.together.value, self.alone.value
        digits = 2 if f"{ours:.2f}" != f"{theirs:.2f}" else 3
        return (f"{self.together.name} {ours:.{digits}f} together, {theirs:.{digits}f} alone: "
                f"{verdict(self.together, self.alone)}")
