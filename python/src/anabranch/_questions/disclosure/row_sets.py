# SPDX-License-Identifier: Apache-2.0
"""Sets of a table's rows. Each is an integer with a bit for each row, and is described by its conditions."""

from __future__ import annotations

import hashlib
import json
import pathlib
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.totals.spool import Spool
from anabranch._tables.columns import open_table
from anabranch._tables.criteria import Criterion
from anabranch._tables.preparation import Evaluator, Preparation
from anabranch._tables.prepared_table import Lenient, PreparedTable, read_sources
from anabranch._tables.tables import Table, TableError

BLOCK_BYTES = 1 << 12
MOST_RECENT = 64  # conditions whose rows stay in memory, because most answers share theirs
NEVER = "null"  # the condition that no row meets


def flags_of(bits: int, rows: int) -> Array:
    packed = np.frombuffer(bits.to_bytes(-(-rows // 8), "little"), np.uint8)
    return np.unpackbits(packed, count=rows, bitorder="little").view(bool)


def subset(bits: int, flags: Array) -> int:
    """flags: one for each row of the set"""
    if flags.all():
        return bits
    packed, used = np.frombuffer(bytearray(bits.to_bytes(-(-bits.bit_length() // 8), "little")), np.uint8), 0
    for start in range(0, len(packed), BLOCK_BYTES):
        block = np.unpackbits(packed[start:start + BLOCK_BYTES], bitorder="little")
        places = np.flatnonzero(block)
        block[places], used = flags[used:used + len(places)], used + len(places)
        packed[start:start + BLOCK_BYTES] = np.packbits(block, bitorder="little")
    return int.from_bytes(packed.tobytes(), "little")


def selected_in(table: Table, rows: int) -> int:
    """The rows that meet the criteria, of a table that has been read. rows: their number"""
    return table.selected if isinstance(table, PreparedTable) else (1 << rows) - 1


def condition(preparation: Preparation, column: str, fields: Document) -> str:
    """One criterion as text, with the derived columns that it needs."""
    own = Preparation(preparation.derived, [Criterion(column, fields)])
    return json.dumps(own.for_columns(()).fields(), sort_keys=True)


def conditions_of(preparation: Preparation) -> list[str]:
    return [condition(preparation, each.column, each.fields) for each in preparation.criteria]


def has_value(preparation: Preparation, column: str) -> str:
    if preparation.knots(column):  # no criterion can read a spline
        column = preparation.derived[column].inputs[0].name
    return condition(preparation, column, {"missing": False})


class RowSet(NamedTuple):
    """left_out: the positions of rows that meet the conditions, but are not in the set"""

    bits: int
    conditions: frozenset[str]
    left_out: frozenset[int] = frozenset()

    def narrowed(self, bits: int, conditions: Iterable[str]) -> RowSet:
        return RowSet(self.bits & bits, self.conditions.union(conditions), self.left_out)

    def without(self, positions: Iterable[int]) -> RowSet:
        own = {each for each in positions if self.bits >> each & 1}
        return RowSet(self.bits - sum(1 << each for each in own), self.conditions, self.left_out | own)


def digest_of(bits: int) -> str:
    return hashlib.sha256(bits.to_bytes(-(-bits.bit_length() // 8))).hexdigest()[:16]


class Conditions:
    """Applies the conditions of earlier answers to today's table, all in one pass."""

    def __init__(self, source: Any, folder: pathlib.Path | None = None) -> None:
        self._source, self._spool, self._tried = source, Spool(folder), {NEVER}
        self._recent: dict[str, int] = {}

    def load(self, conditions: Iterable[str]) -> None:
        wanted = {text: Preparation.of(own.get("derive"), own["where"])
                  for text in set(conditions) - self._tried for own in [json.loads(text)]}
        self._tried |= wanted.keys()
        self._recent = {} if wanted else self._recent
        if not wanted or self._source is None:
            return
        table = open_table(self._source, sorted({name for each in wanted.values()
                                                 for name in each.sources(each.selecting)}))
        wanted = {text: each for text, each in wanted.items() if _fits(each, table)}
        # Two questions can spell a column differently.
        titled = {leaf: leaf._replace(name=table.titles[table.places([leaf.name])[0]])
                  for each in wanted.values() for leaf in each.leaves([each.criteria[0].source])}
        rest = dict.fromkeys(wanted, np.zeros(0, bool))  # the rows that do not fill a byte yet
        # A bad cell counts as missing here, because it must not void the memory of an answer.
        for chunk in read_sources(table, titled.values(), Lenient(table),
                                  max(len(each.derived) for each in wanted.values())) if wanted else ():
            read = {leaf: chunk[own] for leaf, own in titled.items()}
            for text, each in wanted.items():
                flags = np.append(rest[text], next(Evaluator(each, read).meets()))
                whole = len(flags) // 8 * 8
                self._spool.append(text, np.packbits(flags[:whole], bitorder="little"))
                rest[text] = flags[whole:].copy()
        for text, flags in rest.items():
            self._spool.append(text, np.packbits(flags, bitorder="little"))

    def meeting(self, conditions: Sequence[str], every: int) -> int:
        """No row meets a condition on a column that is gone. every: the set of all rows"""
        for text in conditions:
            if text not in self._recent:
                if len(self._recent) >= MOST_RECENT:
                    self._recent = {}
                self._recent[text] = int.from_bytes(
                    b"".join(each.tobytes() for each in self._spool.chunks(text)), "little")
            every &= self._recent[text]
        return every


def _fits(preparation: Preparation, table: Table) -> bool:
    try:
        table.places(preparation.sources(preparation.selecting))
    except TableError:
        return False
    return True
