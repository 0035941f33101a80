# SPDX-License-Identifier: Apache-2.0
"""What `join` returns."""
from __future__ import annotations

import copy
import dataclasses
import math
import os
from collections.abc import Callable
from typing import Any, NamedTuple

from anabranch._loop.score import Score, verdict
from anabranch._model import adapter
from anabranch._model.model import Arrays, model_of
from anabranch._wire.notices import Notice
from anabranch.errors import AnabranchError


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
    """The outcome of `join`. Printing or copying it never trains the baseline. Pickling it reads `alone`.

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
    best_version: the version with the best `stop.metric`, or else with the best held-out score over all
        sites; see `load_best`. None if the run has not ended, or the server keeps no such version
    best_score: that version's score on the test data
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
    best_version: int | None = None
    best_score: Score | None = None
    _best_weights: Arrays | None = dataclasses.field(default=None, repr=False, compare=False)

    def load_best(self) -> Any:
        """Replaces the final weights in `model` with those of `best_version`, and returns the model."""
        if self._best_weights is None:
            raise AnabranchError("this result has no best version: the run must have ended, and the operator "
                                 "must set stop.metric to a metric that the sites report")
        model_of(self.model).write(self._best_weights)
        return self.model

    def save_adapter(self, folder: str | os.PathLike[str]) -> None:
        """Saves the model's PEFT adapter, for `peft.PeftModel.from_pretrained`."""
        adapter.save_adapter(self.model, folder, self.base)

    def __getstate__(self) -> dict[str, Any]:
        # A pickle has no loop to train the baseline with, and released programs read it after loading.
        return {**vars(self), "alone": self.alone}

    def __copy__(self) -> Result:
        return dataclasses.replace(self, **vars(self))

    def __deepcopy__(self, memo: dict[int, Any]) -> Result:
        return dataclasses.replace(self, **copy.deepcopy(vars(self), memo))

    def __repr__(self) -> str:
        shown = (f"{each.name}={vars(self).get(each.name)!r}"
                 for each in dataclasses.fields(self) if each.repr)
        return f"Result({', '.join(shown)})"

    def __str__(self) -> str:
        together, alone, personal = self.together, vars(self)["alone"], self.personal_score
        if together is None:
            return f"contributed to {self.counted} rounds; pass test=(x, y) for a local-only baseline"
        best = better_version(self)
        at_best = f" ({best.value:.2f} in version {self.best_version})" if best else ""
        if not isinstance(alone, Score):
            return (f"{personal} with the personal model, {together.value:.2f} together" if personal
                    else f"{together} together{at_best}")
        if personal:
            return (f"{personal} with the personal model, {together.value:.2f} together, "
                    f"{alone.value:.2f} alone: {verdict(personal, alone)}")
        digits = 2 if f"{together.value:.2f}" != f"{alone.value:.2f}" else 3
        return (f"{together.name} {together.value:.{digits}f} together{at_best}, {alone.value:.{digits}f} "
                f"alone: {verdict(best or together, alone)}")


def better_version(result: Result) -> Score | None:
    """The best version's score if it beats the final one. The baseline's score is its best, too."""
    best, final = result.best_score, result.together
    return best if best and final and not best.value <= final.value and not math.isnan(best.value) else None


# Assigned in the class body, it would be taken for the field's default.
Result.alone = _Baseline()  # type: ignore[assignment]
