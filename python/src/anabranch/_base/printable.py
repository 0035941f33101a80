# SPDX-License-Identifier: Apache-2.0
"""Makes other parties' text safe to print on a terminal."""

from __future__ import annotations


def printable(text: object, keep: str = "") -> str:
    """Escapes control characters and those that are invisible or reorder text, except the ones in `keep`."""
    return "".join(each if each.isprintable() or each in keep else ascii(each)[1:-1] for each in str(text))
