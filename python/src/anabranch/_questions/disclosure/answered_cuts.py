# SPDX-License-Identifier: Apache-2.0
"""A site's memory of the times and edges at which its answers have counted a column's values."""

from __future__ import annotations

import contextlib
import functools
import hmac
import pathlib
import secrets
from collections.abc import Iterator

from anabranch._base import documents
from anabranch._base._durable import make_private_folder
from anabranch._base.documents import Document
from anabranch._base.file_lock import holding
from anabranch._base.presence import exists
from anabranch._questions.disclosure.answered_rows import recording
from anabranch.errors import AnabranchError

FOLDER = "cuts"
HASH_BYTES = 6


class AnsweredCuts:
    """Each set of values has a file, to which answers only append. A restart so finds the same earlier cuts.

    is_rehearsal: whether to keep new answers only in this object
    """

    def __init__(self, folder: pathlib.Path, is_rehearsal: bool = False) -> None:
        self._folder, self._is_rehearsal = folder, is_rehearsal
        self._rehearsed: dict[str, Document] = {}

    def hash(self, content: bytes) -> int:
        """Its key keeps the other parties from guessing the content."""
        return int.from_bytes(hmac.digest(self._key, content, "sha256")[:HASH_BYTES])

    def add(self, values: int, answer: int, cuts: list[float]) -> list[float]:
        """Stores an answer's cuts in place of its earlier ones. Returns those of the answers before it.

        values: the sum of all sites' `hash` of them
        """
        with self._changing(f"{values:x}") as stored:
            if [answer, cuts] not in (answers := stored.get("answers", [])):
                stored["answers"] = answers = [*answers, [answer, cuts]]
        try:
            earlier = dict(answers[:[each for each, _ in answers].index(answer)])
            return sorted({float(cut) for each in earlier.values() for cut in each})
        except (TypeError, ValueError):
            raise AnabranchError(f"{self._folder} is damaged: restore it from a backup") from None

    @functools.cached_property
    def _key(self) -> bytes:
        with self._changing("key") as stored:
            return str(stored.setdefault("key", secrets.token_hex())).encode()

    @contextlib.contextmanager
    def _changing(self, name: str) -> Iterator[Document]:
        file = self._folder / f"{name}.json"
        if self._is_rehearsal:
            yield self._rehearsed.setdefault(name, _read(file))
            return
        with contextlib.ExitStack() as lock:
            with recording(self._folder):
                make_private_folder(self._folder)
                lock.enter_context(holding(self._folder / "lock"))
            yield (changed := dict(stored := _read(file)))
            if changed != stored:
                with recording(self._folder):
                    documents.write(file, changed)


def _read(file: pathlib.Path) -> Document:
    return documents.read(file) if exists(file) else {}
