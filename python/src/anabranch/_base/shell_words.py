# SPDX-License-Identifier: Apache-2.0
"""Command lines as users type them. On Windows, backslashes and apostrophes are ordinary characters."""

from __future__ import annotations

import re
import shlex
import sys


def split(text: str) -> list[str]:
    """Raises ValueError if a quotation is not closed."""
    lexer = shlex.shlex(text, posix=True)
    lexer.whitespace_split, lexer.commenters = True, ""
    if sys.platform == "win32":
        lexer.escape, lexer.quotes = "", '"'
    return list(lexer)


def quote(word: str) -> str:
    if sys.platform == "win32":
        return word if re.fullmatch(r"[\w.:/\\-]+", word) else f'"{word}"'
    return shlex.quote(word)
