# SPDX-License-Identifier: Apache-2.0
"""Splits regular lines of a CSV file with NumPy, without making a Python object for each cell."""

from __future__ import annotations

import functools
import io
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from anabranch._base.vectors import Array

MAX_PADDING = 64  # spaces, each of which takes a pass over its column
EXACT_DIGITS = 15
POWERS = np.array([float(10**power) for power in range(EXACT_DIGITS)])
NEWLINE, QUOTE = b'\n"'
# Any other spelling leaves its column to the reader of single cells.
USUAL_MISSING = b"", b".", b"NA", b"N/A", b"NaN", b"NULL", b"null"
PLAIN_CHARACTERS = b"0123456789.,+-eEna|"


class BlockColumn(Sequence[str]):
    """A column's cells as places in a block. They become strings only if somebody asks for them."""

    def __init__(self, block: Array, starts: Array, lengths: Array) -> None:
        self._block, self._starts, self._lengths = block, starts, lengths

    @functools.cached_property
    def joined(self) -> bytes:
        """Each cell, followed by a zero byte."""
        lengths = self._lengths + 1
        stops = np.cumsum(lengths, dtype=np.int32)
        places = np.repeat(self._starts + lengths - stops, lengths) + np.arange(stops[-1], dtype=np.int32)
        joined = self._block[places]
        joined[stops - 1] = 0
        return bytes(joined.tobytes())

    @functools.cached_property
    def _cells(self) -> list[str]:
        return self.joined.decode().replace('""', '"').split("\0")[:-1]

    def __len__(self) -> int:
        return len(self._starts)

    def __getitem__(self, row: Any) -> Any:
        return self._cells[row]

    def __iter__(self) -> Iterator[str]:
        return iter(self._cells)

    def numbers(self) -> tuple[Array, set[str]] | None:
        """Returns the values and the marks among the cells, either of which is taken for the decimal one.

        Returns None unless every cell is a plain number or missing.
        """
        return self._short_numbers() or self._any_numbers()

    def _short_numbers(self) -> tuple[Array, set[str]] | None:
        """Such digits and their power of ten are exact floats, so their quotient is rounded correctly."""
        if (width := int(self._lengths.max())) > EXACT_DIGITS:
            return None
        lengths, starts = self._lengths.astype(np.int8), self._starts.astype(np.intp)
        characters = np.empty((max(width, 1), len(self)), np.uint8)
        for place, row in enumerate(characters):
            self._block[place:].take(starts, out=row, mode="clip")
        places = np.arange(len(characters), dtype=np.int8)[:, None]
        characters *= places < lengths
        digits, is_negative = characters - np.uint8(ord("0")), characters[0] == ord("-")
        is_digit, is_point, is_comma = digits < 10, characters == ord("."), characters == ord(",")
        is_mark = (is_point | is_comma).view(np.int8)
        counts, marks = (each.view(np.int8).sum(0, dtype=np.int8) for each in (is_digit, is_mark))
        is_empty = lengths == 0
        if not (is_empty | (counts > 0) & (marks < 2) & (counts + marks + is_negative == lengths)).all():
            return None
        whole: Array = np.zeros(len(self), np.uint32 if width < 10 else np.int64)
        factors = is_digit.view(np.uint8) * np.uint8(9) + np.uint8(1)
        for factor, digit in zip(factors, digits * is_digit.view(np.uint8), strict=True):
            whole *= factor
            whole += digit
        values = whole.astype(float)
        found = {mark for mark, where in ((".", is_point), (",", is_comma)) if where.any()}
        if found:
            values /= POWERS.take(marks * (lengths - 1 - (is_mark * places).sum(0, dtype=np.int8)))
        if is_negative.any():
            values *= 1.0 - 2 * is_negative
        values[is_empty] = np.nan
        return values, found

    def _any_numbers(self) -> tuple[Array, set[str]] | None:
        if b"|" in self.joined:
            return None
        text = b"|" + self.joined.replace(b"\0", b"|")
        for word in USUAL_MISSING if text.translate(None, PLAIN_CHARACTERS) else USUAL_MISSING[:2]:
            while (cell := b"|" + word + b"|") in text:  # neighbors share a bar, so it takes two passes
                text = text.replace(cell, b"|nan|")
        if text.translate(None, PLAIN_CHARACTERS):
            return None
        try:
            values = np.loadtxt(io.BytesIO(text[1:-1].replace(b",", b".")), delimiter="|", ndmin=1)
        except ValueError:
            return None
        return values, {mark for mark in ".," if mark.encode() in text}


class Block:
    """Lines that each are one row with some content, and that have the same number of fields.

    The cells are those that `csv.reader` gives in strict mode, with `skipinitialspace`.
    """

    def __init__(self, content: Array, starts: Array, ends: Array, is_bare: bool) -> None:
        """is_bare: whether it has neither quotes nor spaces"""
        self._content, self._starts, self._ends, self._is_bare = content, starts, ends, is_bare
        self.rows, self.fields = ends.shape

    @staticmethod
    def of(lines: Sequence[str], separator: str) -> Block | None:
        """Returns None if the lines are of any other kind."""
        text = "".join(lines).encode()
        text = text.replace(b"\r\n", b"\n") if b"\r" in text else text
        if b"\r" in text or b"\0" in text or b" " in text and b" " * MAX_PADDING in text:
            return None
        if not separator.isascii() or separator in ' "':
            return None
        content = np.frombuffer(text if text.endswith(b"\n") else text + b"\n", np.uint8)
        is_end = (content == NEWLINE) | (content == ord(separator))
        is_quote = content == QUOTE
        if QUOTE in text:
            if not _are_paired(np.flatnonzero(is_quote), is_end):
                return None
            is_end &= ~np.logical_xor.accumulate(is_quote)
        ends = np.flatnonzero(is_end).astype(np.int32)
        fields, rest = divmod(len(ends), len(lines))
        if rest or not fields or (content[ends[fields - 1::fields]] != NEWLINE).any():
            return None
        starts = np.append(np.int32(0), ends[:-1] + 1)
        is_visible = (content > ord(" ")) & (content < 128) & ~is_end & ~is_quote
        if not np.logical_or.reduceat(is_visible, starts[::fields]).all():
            return None
        return Block(content, starts.reshape(-1, fields), ends.reshape(-1, fields),
                     QUOTE not in text and b" " not in text)

    def column(self, place: int) -> BlockColumn:
        starts, ends = self._starts[:, place].copy(), self._ends[:, place]
        if self._is_bare:
            return BlockColumn(self._content, starts, ends - starts)
        is_quoted = self._content[starts] == QUOTE
        while (is_space := self._content[starts] == ord(" ")).any():
            starts += is_space
        starts += is_quoted
        return BlockColumn(self._content, starts, ends - is_quoted - starts)


def _are_paired(quotes: Array, is_end: Array) -> bool:
    """Whether each quote opens a field, closes it, or is doubled within it."""
    opening, closing = quotes[::2], quotes[1::2]
    if len(opening) != len(closing):
        return False
    is_doubled = opening[1:] == closing[:-1] + 1
    # The index -1 is that of the last line's end.
    return bool((is_end[opening - 1] | np.append(False, is_doubled)).all()
                and (is_end[closing + 1] | np.append(is_doubled, False)).all())
