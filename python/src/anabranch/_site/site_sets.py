# SPDX-License-Identifier: Apache-2.0
"""Remembers with which sites this one has answered questions, because two answers can be subtracted.

Only the service reads and writes that memory, so concurrent runs are checked one after the other. A run's
process states the contributing sites in a file, and waits until the service has deleted that file.
"""

from __future__ import annotations

import pathlib
import time
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from anabranch._base import documents
from anabranch._base._durable import delete
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._protocol.privacy._pair_masks import FEWEST_SITES

FILE = "site-sets.json"  # outside the runs' folders, so that pruning keeps it
_REQUEST = "contributing.json"
_POLL_SECONDS = 0.005


class Question(NamedTuple):
    """run: the name of its folder. dataset: None for an app that opens the files itself

    sites: all that the run has. contributing: those that have rows for it; None before the roll call
    """

    run: str
    dataset: str | None
    sites: Sequence[str]
    contributing: Sequence[str] | None = None


class Difference(NamedTuple):
    """The one or two sites whose totals follow from a question and the earlier one of `run`.

    unaware: those of them that had no part in the earlier run, and so cannot know of it
    """

    run: str
    sites: frozenset[str]
    unaware: frozenset[str]


def clearance_in(run: pathlib.Path, dataset: str | None = None) -> Callable[[Sequence[str]], None]:
    """The `on_sites` of a run's process. If consent is missing, the service ends the process meanwhile.

    dataset: for a study, which can read several
    """
    def await_clearance(contributing: Sequence[str]) -> None:
        documents.write(run / _REQUEST, {"sites": sorted(contributing), "dataset": dataset})
        while is_requested(run):
            time.sleep(_POLL_SECONDS)

    return await_clearance


def is_requested(run: pathlib.Path) -> bool:
    return exists(run / _REQUEST)


def question_of(run: pathlib.Path, dataset: str | None, sites: Sequence[str]) -> Question:
    """It has the contributing sites for which the run's process awaits clearance, if there are any."""
    request = documents.read(run / _REQUEST) if is_requested(run) else {}
    return Question(run.name, request.get("dataset") or dataset, sites, request.get("sites"))


def clear(state: pathlib.Path, run: pathlib.Path, question: Question) -> None:
    """Remembers the question, and only then lets its process continue."""
    entry, known = question._asdict(), _entries(state)
    if entry not in known:
        documents.write(state / FILE, {"questions": [*known, entry]})
    delete(run / _REQUEST)


def differences(state: pathlib.Path, question: Question, datasets: Sequence[str | None] = ()
                ) -> list[Difference]:
    """Compares with the questions that were cleared before this one. Later ones are compared with it.

    datasets: all that the run reads. A study can have several sets of contributing sites in each
    """
    known = [Question(**entry) for entry in _entries(state)]
    own = [each for each in known if (each.run, each.sites) == (question.run, question.sites)]
    own += [question] * (question.contributing is not None)
    own += [question._replace(dataset=name, contributing=None) for name in datasets or [question.dataset]
            if all(name != each.dataset for each in own)]
    found: dict[tuple[frozenset[str], frozenset[str]], Difference] = {}
    for each in own:
        for earlier in known[:known.index(each)] if each in known else known:
            if earlier.run != each.run and earlier.dataset == each.dataset:
                sites = frozenset(earlier.contributing or ()) ^ frozenset(_expected(each, earlier))
                if 0 < len(sites) < FEWEST_SITES:
                    unaware = sites.difference(earlier.sites)
                    found[sites, unaware] = Difference(earlier.run, sites, unaware)
    return list(found.values())


def _expected(question: Question, earlier: Question) -> Collection[str]:
    """Before the roll call, a site that was empty is taken to be empty again."""
    if question.contributing is not None:
        return question.contributing
    return set(question.sites) - set(earlier.sites).difference(earlier.contributing or ())


def _entries(state: pathlib.Path) -> list[Document]:
    return list(documents.read(state / FILE)["questions"]) if exists(state / FILE) else []
