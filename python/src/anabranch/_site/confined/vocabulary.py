# SPDX-License-Identifier: Apache-2.0
"""Keeps an app's process from quoting data in the texts that the server gets.

Anabranch's code in that process leaves values out of them, but the app could have replaced that code.
"""

from __future__ import annotations

import errno
import functools
import itertools
import os
import pathlib
import re

from anabranch._base.printable import printable
from anabranch._base.shareable import OMITTED, PACKAGE

MAX_CHARACTERS = 500
MAX_NUMBERS = 6  # sizes and limits, as in the messages about max_memory
_WORD = re.compile(r"[^\W\d_]+|\d+")
# The names in these come from libraries.
_NAMES = re.compile(r"(^\w{1,50} at [\w./<> -]{1,100}:\d{1,6} in [\w<>]{1,50}"
                    r"|the module [\w.]{1,50} is not installed$)", re.ASCII)


class Vocabulary:
    """The words that the server knows anyway: those of Anabranch, of the app's code, and of the run."""

    def __init__(self, code: pathlib.Path) -> None:
        self._code = code
        self.of_run: dict[str, object] = {}

    @functools.cached_property
    def _of_code(self) -> set[str]:
        files = *PACKAGE.rglob("*.py"), *(file for file in self._code.rglob("*") if file.is_file())
        texts = itertools.chain((f"{file.name} {file.read_text('utf-8', 'replace')}" for file in files),
                                map(os.strerror, errno.errorcode))
        return {word for text in texts for word in _WORD.findall(text)}

    def limit(self, text: str) -> str:
        """Returns the text with "..." in place of every other word, and of all but a few numbers."""
        known, numbers = self._of_code | set(_WORD.findall(repr(self.of_run))), itertools.count(1)

        def kept(found: re.Match[str]) -> str:
            word = found[0]
            is_harmless = len(word) <= 6 and next(numbers) <= MAX_NUMBERS if word.isdigit() else word in known
            return word if is_harmless else OMITTED

        parts = _NAMES.split(text[:MAX_CHARACTERS])
        limited = "".join(part if index % 2 else _WORD.sub(kept, part) for index, part in enumerate(parts))
        return printable(limited)[:MAX_CHARACTERS]
