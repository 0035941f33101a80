# SPDX-License-Identifier: Apache-2.0
"""A site's memory of the rows that its answers have rested on. It stores conditions, and no row's values."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
import secrets
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.file_lock import holding
from anabranch._base.presence import exists
from anabranch._base.shareable import ShareableError
from anabranch._questions.disclosure.row_sets import Conditions, conditions_of, has_value
from anabranch._tables.preparation import NONE, Preparation
from anabranch.errors import AnabranchError

FILE = "subsets.json"
ID_BYTES = 7


def id_of(*parts: object) -> int:
    return 1 + int.from_bytes(hashlib.sha256(json.dumps(parts).encode()).digest()[:ID_BYTES])


@dataclasses.dataclass(frozen=True)
class Answer:
    """One set of rows. Its id is the same at all sites that have given the answer.

    columns: the table's columns behind the only one that was summed over these rows. Empty for all columns
    digest: of the set at that time, which tells whether the table has changed in it
    run, turn: the run that has stored it, and how often that had started over
    """

    id: int
    conditions: list[str]
    left_out: list[int] = dataclasses.field(default_factory=list)
    columns: list[str] = dataclasses.field(default_factory=list)
    digest: str = ""
    run: str = ""
    turn: int = 0

    def concerns(self, columns: Collection[str]) -> bool:
        """Only the known values of two unrelated columns need not keep their distance."""
        return not (self.columns and columns) or not set(self.columns).isdisjoint(columns)


class AnsweredRows:
    """source: the table, or None for a party without rows

    file: of the site's state folder. Without it, nothing is remembered
    is_rehearsal: whether to leave the file as it is
    """

    def __init__(self, source: Any = None, dataset: str = "", file: pathlib.Path | None = None,
                 is_rehearsal: bool = False) -> None:
        self._file, self._writes = file, bool(file) and not is_rehearsal
        self._table = {"dataset": dataset, "path": os.path.realpath(source)} if file else {}
        self.conditions = Conditions(source, file.parent if file and self._writes else None)
        if self._writes and "key" not in self._stored():
            with self._changing() as stored:
                stored.setdefault("key", secrets.token_hex())
        self.key = bytes.fromhex(self._stored().get("key", ""))  # of the hash that chooses further rows

    def read(self) -> list[Answer]:
        """Those about this table, under its name or at its path, from the oldest. It loads their rows."""
        found = self._own(self._stored())
        self.conditions.load(text for each in found for text in each.conditions)
        return found

    def add(self, answers: Sequence[Answer]) -> None:
        """Takes one turn's answers, which replace those of the run's earlier turns."""
        if not self._writes:
            return
        run, turn = answers[0].run, answers[0].turn
        with self._changing() as stored:
            if not any(each.run == run and each.turn >= turn for each in self._own(stored)):
                stored["answers"] = [*(each for each in stored["answers"] if each["run"] != run),
                                     *(self._table | vars(each) for each in answers)]

    def _own(self, stored: Document) -> list[Answer]:
        return [Answer(**{key: value for key, value in each.items() if key not in self._table})
                for each in stored["answers"]
                if self._table.items() & [(key, each[key]) for key in self._table]]

    def _stored(self) -> Document:
        if not (self._file and exists(self._file)):
            return {"answers": []}
        stored = documents.read(self._file)
        try:
            stored = stored if "answers" in stored else _of_subsets(stored)
            self._own(stored)
        except (KeyError, TypeError, AttributeError):
            raise AnabranchError(f"{self._file} is damaged: restore it from a backup") from None
        return stored

    @contextlib.contextmanager
    def _changing(self) -> Iterator[Document]:
        assert self._file
        with contextlib.ExitStack() as lock:
            with recording(self._file):
                lock.enter_context(holding(self._file.with_suffix(".lock")))
            yield (stored := self._stored())
            with recording(self._file):
                documents.write(self._file, stored)


@contextlib.contextmanager
def recording(file: pathlib.Path) -> Iterator[None]:
    """The cause makes the site try again, as after any disk error."""
    try:
        yield
    except (OSError, AnabranchError) as problem:
        raise ShareableError(f"the site cannot record its answer in {file.name}, so it does not answer yet",
                             f"make room in {file.parent}, or give this user access") from problem


def _of_subsets(stored: Document) -> Document:
    """Converts the file of release 0.5, which has criteria and the columns of complete rows."""
    answers = []
    for each in [*stored["subsets"], *stored.get("used", ())]:
        conditions = sorted({*conditions_of(Preparation.of(each.get("derive"), each.get("where"))),
                             *(has_value(NONE, name) for name in each.get("complete", ()))})
        answers.append({"dataset": each["dataset"], "path": each["path"],
                        **vars(Answer(id_of(conditions), conditions))})
    return {"answers": answers}
