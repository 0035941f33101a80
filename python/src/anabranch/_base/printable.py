# SPDX-License-Identifier: Apache-2.0
"""Makes text safe to print, whoever wrote it and wherever it goes."""

from __future__ import annotations

import sys


def printable(text: object, keep: str = "") -> str:
    """Escapes control characters and those that are invisible or reorder text, except the ones in `keep`."""
    return "".join(each if each.isprintable() or each in keep else ascii(each)[1:-1] for each in str(text))


def encodable(text: str) -> str:
    """Replaces what the standard output cannot encode. Redirected on Windows, it has a legacy code page."""
    encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
    if not "ε".encode(encoding, "ignore"):
        text = text.replace("ε ", "epsilon ")
    return text.encode(encoding, "backslashreplace").decode(encoding)
