# SPDX-License-Identifier: Apache-2.0
"""A table's selected rows with their derived columns. It is read like any other table."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from anabranch._base.vectors import Array
from anabranch._tables.cells import ABSENT, is_missing
from anabranch._tables.columns import Reader, Scan, open_table
from anabranch._tables.decimal_marks import Marks, Sample
from anabranch._tables.derivations import DATE, NUMBER, PRESENCE, Source
from anabranch._tables.narrow_floats import is_narrow, widened
from anabranch._tables.numeric_column import NumericColumn, total_label
from anabranch._tables.preparation import Evaluator, Preparation
from anabranch._tables.scored_table import ScoredTable
from anabranch._tables.table_format import TableFormat
from anabranch._tables.tables import CHUNK_CELLS, Cells, Printed, Stored, Table, TableError, caseless

CELLS = "cells"  # the form of a column that is passed on as it is
OUTSIDE = "the row does not meet the criterion"
MAX_VALUES_AT_ONCE = 4 * CHUNK_CELLS  # that are read or derived


class Lenient(ScoredTable):
    """Makes `read_sources` take a bad cell for missing, and another spelling for the listed value."""

    def reject(self, name: str, index: int, cell: str, fault: str) -> None:
        pass


def read_sources(table: Table, sources: Iterable[Source], scored: ScoredTable | None = None, derived: int = 0,
                 declared: Mapping[str, Sequence[str]] | None = None) -> Iterator[dict[Source, Any]]:
    """Yields each chunk of rows. A column can be read in several forms.

    derived: how many further columns the caller computes for a chunk
    declared: the categories that some columns are checked against
    """
    forms: dict[str, list[Source]] = {}
    for source in dict.fromkeys(sources):
        forms.setdefault(source.name, []).append(source)
    scan = Scan(table, list(forms), scored)

    def reader(source: Source) -> Callable[[Cells, int], Any]:
        if source.form == DATE:
            return scan.date_reader(source.name)
        if isinstance(source.form, tuple):
            return _listed(scan, source.name, source.form, isinstance(scored, Lenient))
        return {PRESENCE: _presence, CELLS: lambda cells, _: cells}.get(source.form) or scan.reader(
            source.name, None)

    def together(own: Sequence[Source]) -> Callable[[Cells, int], Any]:
        readers = {source: reader(source) for source in own}
        is_number = any(source.form == NUMBER for source in own)
        categories = (declared or {}).get(own[0].name)
        check = categories and category_reader(
            scan, own[0].name, categories, "add it there, and to each list of where or derive that means it")

        def read_all(cells: Cells, first_row: int) -> dict[Source, Any]:
            if check:
                check(cells, first_row)
            # The column is also passed on like this, so that its relations to derived ones stay exact.
            wide = (Stored(widened(cells.values), cells.missing)
                    if is_number and isinstance(cells, Stored) and is_narrow(cells.values.dtype) else cells)
            return {source: read(wide if source.form in (NUMBER, CELLS) else cells, first_row)
                    for source, read in readers.items()}

        return read_all

    readers, first_row = list(map(together, forms.values())), 0
    step = max(1, MAX_VALUES_AT_ONCE // (sum(map(len, forms.values())) + derived))
    unchanged: list[Callable[[Cells, int], Any]] = [lambda cells, _: cells] * len(forms)
    for chunk in scan.read(unchanged):
        for start in range(0, len(chunk[0]), step):
            yield {source: values for read, cells in zip(readers, chunk, strict=True)
                   for source, values in read(_part(cells, start, step), first_row + start).items()}
        first_row += len(chunk[0])


def _part(cells: Any, start: int, rows: int) -> Any:
    if len(cells) <= rows:
        return cells
    if isinstance(cells, Stored):
        return Stored(cells.values[start:start + rows], cells.missing[start:start + rows])
    return (Printed if isinstance(cells, Printed) else list)(cells[start:start + rows])


def category_reader(scan: Scan, name: str, categories: Sequence[str], remedy: str) -> Reader:
    """Gives indices, and NaN for a missing value. An unlisted one is an error, or its row is rejected."""
    read_indices = scan.reader(name, categories)

    def read(cells: Cells, first_row: int) -> Array:
        indices = read_indices(cells, first_row)
        unlisted = indices == len(categories)
        if unlisted.any() and not scan.rejects(name, unlisted, cells, first_row):
            row = int(np.argmax(unlisted))
            raise TableError(f"the column {name!r} has a value that is not among its categories: {remedy}, "
                             "or state it as a missing code in site.yaml, or map it with the column's "
                             "`values` there",
                             Sample(first_row + row, cells[row]).describe(scan.table))
        return np.where(unlisted | (indices == ABSENT), np.nan, indices)

    return read


def _presence(cells: Cells, first_row: int) -> Array:
    if isinstance(cells, Stored):
        return np.where(cells.missing, np.nan, 0.0)
    absent = set(filter(is_missing, set(cells)))
    return np.where(np.fromiter(map(absent.__contains__, cells), bool, len(cells)), np.nan, 0.0)


def _listed(scan: Scan, name: str, values: Sequence[str], is_lenient: bool) -> Callable[[Cells, int], Array]:
    read_indices, similar = scan.reader(name, values), {caseless(each): each for each in values}

    def read(cells: Cells, first_row: int) -> Array:
        indices, cells = read_indices(cells, first_row), scan.as_listed(name, cells, values)
        others = [] if isinstance(cells, Stored) else np.flatnonzero(indices == len(values)).tolist()
        for cell, row in {cells[row]: row for row in reversed(others)}.items():
            if caseless(cell) in similar and is_lenient:
                indices[[each for each in others if cells[each] == cell]] = values.index(
                    similar[caseless(cell)])
            elif caseless(cell) in similar:  # its rows would silently count as others
                raise TableError(f"the column {name!r} has {similar[caseless(cell)]!r} in another spelling: "
                                 "list each spelling, or map it with the column's `values` in site.yaml",
                                 Sample(first_row + row, cell).describe(scan.table))
        return np.where(indices == ABSENT, np.nan, indices)

    return read


def _require_listed(source: Source, counts: Array) -> None:
    """An unlisted value may be the site's word for a listed one that it lacks.

    counts: the rows with each listed value, and then those with any other
    """
    if counts[-1] and not counts.all():
        raise TableError(
            f"the column {source.name!r} has no row with {source.form[int(counts.argmin())][:80]!r}, which "
            "where or derive lists, so this site may write it differently: check the spelling, and list all "
            "values of the column under categories (for an evaluation, in the model's analysis); see "
            "docs/cohorts.md. The site can map its codes with the column's `values` in site.yaml")


class PreparedTable(Table):
    """Has only the named columns. Its counts are complete once it has been read.

    scored: for a table that is scored. It receives the rows to leave out, and all rows are kept
    excluded: the rows that each criterion has excluded, of those that meet the earlier ones
    selected: a bit for each row of the whole table, from the lowest
    listed: for each value in the lists of the criteria, the rows that have it. It is infinite unless the
        column differs by site, because the checks of the lists make the number needless
    """

    def __init__(self, source: Any, preparation: Preparation, names: Sequence[str],
                 scored: ScoredTable | None = None) -> None:
        # Only a table that is scored can have the column "@site".
        sources = [name for name in preparation.closure([*names, *preparation.selecting])
                   if name not in preparation.derived]
        self._base = base = open_table(source, sources)
        super().__init__(names, TableFormat())
        self._preparation, self._names, self._scored = preparation, list(names), scored
        self._places = dict(zip(sources, base.places(sources), strict=True))
        self.separator, self.encoding = base.separator, base.encoding
        self.excluded: list[int] = []
        self.listed: list[float] = []
        self.selected = 0

    @property
    def whole(self) -> Table:
        return self._base

    def places(self, names: Sequence[str]) -> list[int]:
        return list(map(self._names.index, names))

    def decimal_of(self, place: int) -> str | None:
        own = self._places.get(self._names[place])
        return None if own is None else self._base.decimal_of(own)

    def labels_of(self, place: int) -> Mapping[str, str]:
        own = self._places.get(self._names[place])
        return {} if own is None else self._base.labels_of(own)

    def filled_rows(self) -> list[bool]:
        return self._base.filled_rows()

    def locate(self, row: int) -> str:
        packed = np.frombuffer(self.selected.to_bytes(self.selected.bit_length() // 8 + 1, "little"),
                               np.uint8)
        return self._base.locate(int(np.flatnonzero(np.unpackbits(packed, bitorder="little"))[row]))

    def chunks(self, places: Sequence[int]) -> Iterator[list[Cells]]:
        preparation, names = self._preparation, [self._names[place] for place in places]
        wanted = [Source(name, NUMBER if name in preparation.derived else CELLS) for name in names]
        criteria, first_row = preparation.criteria, 0
        self.excluded, self.selected = [0] * len(criteria), 0
        leaves = list(preparation.leaves([*wanted, *(each.source for each in criteria)]))
        # A few new rows cannot be expected to have every listed value.
        unverified = [each for each in preparation.unverified if each in leaves and not self._scored]
        doubtful = [each.source for each in criteria if each.values and each.column in preparation.differing]
        counts = {each: np.zeros(len(each.form) + 1, np.int64) for each in [*unverified, *doubtful]}
        for read in read_sources(self._base, leaves, self._scored, len(preparation.derived),
                                 preparation.declared):
            values, kept = Evaluator(preparation, read), np.ones(len(next(iter(read.values()))), bool)
            for source, total in counts.items():
                own = values(source)
                total += np.bincount(own[np.isfinite(own)].astype(np.intp), minlength=len(total))
            for index, meets in enumerate(values.meets()):
                self.excluded[index] += int((kept & ~meets).sum())
                self._reject(kept & ~meets, first_row, f"{OUTSIDE} {criteria[index]}")
                kept &= meets
            self._require_defined([*names, *preparation.selecting], values, kept, first_row)
            kept |= self._scored is not None
            self.selected |= int.from_bytes(np.packbits(kept, bitorder="little").tobytes(),
                                            "little") << first_row
            first_row += len(kept)
            if kept.any():
                yield [self._cells(each.name, values(each), kept) for each in wanted]
        for source in unverified:
            _require_listed(source, counts[source])
        self.listed = [int(counts[each.source][index]) if each.source in doubtful else math.inf
                       for each in criteria for index in range(len(each.values))]
        # A row of totals that has been selected must be found among the selected rows.
        self.last_row = self._base.last_row if first_row and kept[-1:].any() else ()
        if total_label(self) and any(self.excluded) and not self._scored:
            self._require_no_total([each for each in wanted if each.form == CELLS])

    def _require_no_total(self, sources: Sequence[Source]) -> None:
        """The total includes the excluded rows. These need no valid values, and a column may be text."""
        columns = {each: NumericColumn(self._base, each.name, self._places[each.name], Marks(),
                                       lambda *_: None) for each in sources}
        first_row = 0
        for read in read_sources(self._base, sources) if sources else ():
            for source, column in list(columns.items()):
                try:
                    column.read(read[source], first_row)
                except TableError:
                    del columns[source]
            first_row += len(read[sources[0]])
        for column in columns.values():
            column.require_no_total()

    def _reject(self, rows: Array, first_row: int, reason: str) -> None:
        for row in np.flatnonzero(rows).tolist() if self._scored else ():
            if self._scored and first_row + row not in self._scored.rejected:
                self._scored.rejected[first_row + row][""] = reason

    def _require_defined(self, names: Sequence[str], values: Callable[[Source], Array], kept: Array,
                         first_row: int) -> None:
        derived = self._preparation.derived
        for name in filter(derived.__contains__, self._preparation.closure(names)):
            rows = kept & np.isinf(values(Source(name, NUMBER)))
            for each in derived[name].inputs:  # the cause is in the first function without a value
                rows &= ~np.isinf(values(each))
            cause = f"the derived column {name!r} has no value where {derived[name].fault}"
            self._reject(rows, first_row, cause)
            if rows.any() and not self._scored:
                raise TableError(f"{cause}: change derive, or exclude such rows with where",
                                 f"see {self._base.locate(first_row + int(np.argmax(rows)))}")

    def _cells(self, name: str, values: Any, kept: Array) -> Cells:
        if derivation := self._preparation.derived.get(name):
            own = values[kept]
            if not (labels := derivation.labels):
                return Stored(np.nan_to_num(own, posinf=0), ~np.isfinite(own))
            indices = np.nan_to_num(own, nan=len(labels), posinf=len(labels)).astype(np.intp)
            return Printed(np.array([*labels, ""], object)[indices].tolist())
        if kept.all():
            cells: Cells = values
            return cells
        if isinstance(values, Stored):
            return Stored(values.values[kept], values.missing[kept])
        return (Printed if isinstance(values, Printed) else list)(itertools.compress(values, kept.tolist()))


def prepared(source: Any, preparation: Preparation, names: Sequence[str], scored: ScoredTable | None = None
             ) -> Table:
    return PreparedTable(source, preparation, names, scored) if preparation else open_table(source, names)
