# SPDX-License-Identifier: Apache-2.0
"""Keeps the rows of a study's analyses apart, as if they were asked one after the other.

All analyses choose their rows at the same time, each against the site's earlier answers. Each then compares
its choice with those of the analyses before it. If it is close to one that is final, it chooses again, now
with that one among the earlier answers. No value leaves before its analysis has final rows.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Collection, Iterable, Sequence

from anabranch._questions.disclosure.answered_rows import Answer, AnsweredRows
from anabranch._questions.disclosure.close_answers import CloseAnswers
from anabranch._questions.studies.lockstep import WAITING
from anabranch._questions.totals.program import Program


@dataclasses.dataclass
class _Choice:
    """is_close: to each of the choices that it has been compared with. untested: those that come next

    is_final: None until that is decided, and False if the analysis must choose again
    """

    answers: CloseAnswers
    is_close: dict[CloseAnswers, bool] = dataclasses.field(default_factory=dict)
    untested: Sequence[CloseAnswers] = ()
    is_final: bool | None = None


class SharedRows:
    """The analyses of one dataset.

    names: those that begin at once, in their order. Any other one takes its place when it has chosen
    runs: gets the id under which each analysis stores its answers
    """

    def __init__(self, memory: AnsweredRows, names: Iterable[str]) -> None:
        self.memory, self.runs = memory, dict[str, str]()
        self._queue: dict[str, _Choice | None] = dict.fromkeys(names)
        self._offered: dict[str, _Choice] = {}
        self._final: list[tuple[str, CloseAnswers]] = []
        self._committing: dict[str, int] = {}  # how many final choices lie before each one's own

    def settle(self, name: str, answers: CloseAnswers) -> Program[bool]:
        """The `on_rows` of an analysis."""
        self._offered[name] = choice = _Choice(answers)
        while choice.is_final is None:
            if others := choice.untested:
                choice.is_close |= zip(others, (yield from answers.close_to(others)), strict=True)
                choice.untested = ()
            else:
                yield WAITING
        return choice.is_final

    def update(self, ended: Collection[str]) -> None:
        """Runs between two sums."""
        vars(self).pop("_stored", None)
        self._queue = {name: each for name, each in (self._queue | self._offered).items()
                       if name not in ended}
        self._offered, self._committing = {}, {}
        known, before, is_complete = len(self._final), list[CloseAnswers](), True
        for name, choice in list(self._queue.items()):
            final = [each for other, each in self._final if other != name]
            if not choice:
                is_complete = False
                continue
            untested = [each for each in [*final, *before]
                        if each not in choice.is_close and not choice.answers.follows(each)]
            if choice.untested:
                before.append(choice.answers)
            elif any(map(choice.is_close.get, final)):
                choice.is_final, self._queue[name], is_complete = False, None, False
            elif is_complete and not before and not untested:
                choice.is_final, self._committing[name] = True, len(self._final)
                self._final.append((name, choice.answers))
                del self._queue[name]
            else:
                choice.untested = untested if is_complete else ()
                before.append(choice.answers)
        self._store(known)

    def _store(self, start: int) -> None:
        """One write has all first choices. A later one must replace only those of its own analysis."""
        again = {name for name, _ in self._final[:start]}
        new = [(name, each.answers) for name, each in self._final[start:] if each.is_new]
        first = [answer for name, answers in new if name not in again for answer in answers]
        for answers in filter(None, [first, *(answers for name, answers in new if name in again)]):
            self.memory.add(answers)

    @functools.cached_property
    def _stored(self) -> list[Answer]:
        return self.memory.read()

    def read(self, name: str) -> list[Answer]:
        """The study's own answers come first, because other runs can append theirs before a restart."""
        others = {run for each, run in self.runs.items() if each != name}
        own = [answer for each, chosen in self._final[:self._committing.get(name)] if each != name
               for answer in chosen.answers]
        if name not in self._committing:  # which has been compared with all of them
            self.memory.conditions.load(text for each in own for text in each.conditions)
        return [*own, *(each for each in self._stored if each.run not in others)]


class EntryMemory(AnsweredRows):
    """The site's memory as one analysis of a study sees it."""

    def __init__(self, shared: SharedRows, name: str) -> None:
        self._shared, self._name = shared, name
        self.conditions, self.key = shared.memory.conditions, shared.memory.key

    def read(self) -> list[Answer]:
        return self._shared.read(self._name)

    def add(self, answers: Sequence[Answer]) -> None:
        """`SharedRows` has stored them."""
