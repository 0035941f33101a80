# SPDX-License-Identifier: Apache-2.0
"""Puts a study into plain words, or only what distinguishes it from one that the site has approved."""

from __future__ import annotations

import difflib
from collections.abc import Iterator, Mapping

Words = Mapping[str, list[str]]  # the lines of each analysis, by name


def _shared(words: Words) -> list[str]:
    """An indented line belongs to the one above it, so it stays there."""
    first, *others = words.values()
    return [line for line in first if others and not line.startswith(" ") and not line.endswith(":")
            and all(line in each for each in others)]


def whole(words: Words) -> Iterator[str]:
    if shared := _shared(words):
        yield from ("in all analyses:", *(f"  {line}" for line in shared))
    for name, lines in words.items():
        yield from (f"the analysis {name}:", *(f"  {line}" for line in lines if line not in shared))


def difference(old: Words, new: Words) -> Iterator[str]:
    """Analyses with the same change are listed together, as after a change of the cohort."""
    changes: dict[tuple[str, ...], list[str]] = {}
    for name in filter(old.__contains__, new):
        lines = [f"{line[0]} {line[1:]}" for line in list(difflib.unified_diff(old[name], new[name], n=0))[2:]
                 if line[0] in "+-"]
        changes.setdefault(tuple(lines), []).append(name)
    if unchanged := changes.pop((), None):
        yield f"unchanged: {', '.join(unchanged)}"
    if removed := [name for name in old if name not in new]:
        yield f"removed: {', '.join(removed)}"
    for change, names in changes.items():
        yield from (f"changed in {', '.join(names)}:", *(f"  {line}" for line in change))
    for name in new:
        if name not in old:
            yield from (f"the new analysis {name}:", *(f"  {line}" for line in new[name]))
