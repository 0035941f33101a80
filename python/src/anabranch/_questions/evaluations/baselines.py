# SPDX-License-Identifier: Apache-2.0
"""Trains the model of an evaluation on the site's own data, before the site scores it.

A site that starts from the initial weights has trained alone, and one that starts from the final ones has
fine-tuned. Either way the weights stay at the site.
"""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import re
from collections.abc import Callable, Mapping

from anabranch._base.presence import exists
from anabranch._base.shareable import ShareableError
from anabranch._protocol.wire.features import PREFIX
lazy from anabranch._base import held_files
lazy from anabranch._base.vectors import Sliced
lazy from anabranch._protocol.privacy._disclosure import require_rows
lazy from anabranch._protocol.wire.records import Fields
lazy from anabranch._training.client import persisted
lazy from anabranch._training.client.training import Training, asked_by
lazy from anabranch._training.model import tensor_file

# In `training.extra`: the first and the last round to train for, such as "1-20".
ROUNDS = PREFIX + "baseline"
FILE = "baseline"


def rounds_in(extra: Mapping[str, str]) -> range | None:
    """Returns None for the evaluation of a model as it is."""
    if ROUNDS not in extra:
        return None
    found = re.fullmatch(r"([1-9][0-9]{0,8})-([1-9][0-9]{0,8})", extra[ROUNDS])
    if not found or int(found[1]) > int(found[2]):
        raise ShareableError(f"training.extra.{ROUNDS} is not a range of rounds: remove that setting")
    return range(int(found[1]), int(found[2]) + 1)


@dataclasses.dataclass(frozen=True)
class Baseline:
    """min_rows: of the site's privacy floor"""

    rounds: range
    min_rows: int

    def train(self, training: Training, plan: Fields, received: Mapping[int, Sliced], rows: int) -> None:
        """Gives the model the weights to score. The training's state must not be one that is checked in."""
        require_rows(rows, self.min_rows, "the training data")
        training.asked, training._state.samples = asked_by(plan), rows
        if not training.as_baseline(functools.partial(
                train, training, lambda: training.load(received), self.rounds, training._state.folder)):
            raise ShareableError("the baseline does not fit into the site's max_memory")


def train(training: Training, load: Callable[[], object], rounds: range, folder: pathlib.Path) -> bool:
    """Gives the model the weights of the baseline. A restarted site continues from those that it has stored.

    load: gives the model the weights to start from
    """
    load()
    model, file, done = training.model, folder / FILE, 0
    if exists(file):
        weights, text = tensor_file.load(file)
        model.write(weights)
        if (done := int(text)) >= rounds[-1]:
            return True
    names, frozen = frozenset(model.types().keys() - model.external), model.frozen()
    is_stateless = training.calls.record(values=False).is_stateless
    initial, has_stepped = model.snapshot(names - frozen - model.buffers()), bool(done)
    with held_files.temporary_folder(folder) as name, training.calls.extra(
            "baseline", (scratch := pathlib.Path(name)) / persisted.PREFIX):
        for number in range(max(rounds.start, done + 1), rounds.stop):
            with held_files.temporary_folder(scratch) as checkpoints:
                training.fit(0, number, names, None, checkpoints,
                             amend=functools.partial(dataclasses.replace, schedule_round=number))
            views = model.views()
            has_stepped = has_stepped or bool(training.stepped) or not all(
                initial.has(each, views[each]) for each in initial)
            if number == rounds[-1] and not has_stepped:
                raise ShareableError("fit did not train the model that it was given, so there is no baseline")
            frozen &= model.frozen()
            # A loop with an optimizer or other state of its own can only start over.
            can_continue = has_stepped and is_stateless and not any(scratch.glob(f"{persisted.PREFIX}*"))
            if can_continue or number == rounds[-1]:
                tensor_file.save(file, {each: views[each] for each in names - frozen}, str(number).encode())
    return True
