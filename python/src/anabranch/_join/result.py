# SPDX-License-Identifier: Apache-2.0
"""What `join` returns."""
from __future__ import annotations

import dataclasses
import os
from collections.abc import Callable
from typing import Any, NamedTuple

from anabranch._loop.score import Score, verdict
from anabranch._model import adapter
from anabranch._wire.notices import Notice


class OnRequest(NamedTuple):
    """Stands for the baseline until `Result.alone` is read."""

    train: Callable[[], Score | None]

    def __repr__(self) -> str:
        return "<not trained yet>"


class _Baseline:
    """The field `Result.alone`."""

    def __get__(self, result: Result | None, owner: type) -> Score | None:
        if result is None:
            return None
        if isinstance(vars(result)["alone"], OnRequest):
            vars(result)["alone"] = vars(result)["alone"].train()
        score: Score | None = vars(result)["alone"]
        return score

    def __set__(self, result: Result, value: Score | OnRequest | None) -> None:
        vars(result)["alone"] = value


@dataclasses.dataclass(frozen=True, repr=False)
class Result:
    """The outcome of `join`. Printing it shows the scores, and never trains the baseline.

    model: the model that was passed in, with the federation's latest weights
    counted: the number of rounds in which this client's update was aggregated
    together: the model's score on the test data; None without test data
    alone: the local-only baseline: the best score in as many rounds of training on this site's data only,
        from the model's initial weights. Reading it trains the baseline, unless `alone=` was passed. None
        without test data, if nothing was trained, or if a warning says why it is withheld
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

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "alone": self.alone}  # a copy has no loop with which to train it later

    def __repr__(self) -> str:
        shown = (f"{each.name}={vars(self).get(each.name)!r}"
                 for each in dataclasses.fields(self) if each.repr)
        return f"Result({', '.join(shown)})"

    def __str__(self) -> str:
        together, alone, personal = self.together, vars(self)["alone"], self.personal_score
        if together is None:
            return f"contributed to {self.counted} rounds; pass test=(x, y) for a local-only baseline"
        if not isinstance(alone, Score):
            return (f"{personal} with the personal model, {together.value:.2f} together" if personal
                    else f"{together} together")
        if personal:
            return (f"{personal} with the personal model, {together.value:.2f} together, "
                    f"{alone.value:.2f} alone: {verdict(personal, alone)}")
        digits = 2 if f"{together.value:.2f}" != f"{alone.value:.2f}" else 3
        return (f"{together.name} {together.value:.{digits}f} together, {alone.value:.{digits}f} alone: "
                f"{verdict(together, alone)}")


# Assigned in the class body, it would be taken for the field's default.
Result.alone = _Baseline()  # type: ignore[assignment]
