# SPDX-License-Identifier: Apache-2.0
"""Reads the columns of an analysis into memory, within the site's budget."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import COX, GLM, Analysis
from anabranch._questions.analyses.weighting import Weighting
from anabranch._questions.disclosure import row_sets
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.cohort import Chosen
from anabranch._tables.cells import is_missing
from anabranch._tables.columns import Reader, Scan, keeping_narrow, open_table
from anabranch._tables.derivations import NUMBER
from anabranch._tables.narrow_floats import widened
from anabranch._tables.preparation import SITE
from anabranch._tables.prepared_table import PreparedTable, category_reader, prepared
from anabranch._tables.scored_table import ScoredTable
from anabranch._tables.tables import Cells, Stored, TableError, normalized

NO_ID = np.iinfo(np.int64).min
FIXED_BYTES = 80 << 20  # for parsing a chunk of the file, Kafka's buffers, and one sum as Python integers


class Memory(NamedTuple):
    """The most that an analysis allocates, beyond FIXED_BYTES."""

    per_row: int
    fixed: int = 0

    def total(self, rows: int) -> int:
        return FIXED_BYTES + self.fixed + rows * self.per_row


@dataclasses.dataclass(frozen=True)
class Rows:
    """columns: floats, which for a categorical column are indices. A cluster column has integers

    excluded, listed: as in `PreparedTable`
    sets: the table's rows that meet the criteria, and the complete ones among them, as in `row_sets`
    chosen: for each column of Table 1, what the disclosure rule has left of it
    """

    columns: dict[str, Array]
    dropped: int = 0
    excluded: Sequence[int] = ()
    listed: Sequence[float] = ()
    sets: tuple[int, int] | None = None
    memory: AnsweredRows = dataclasses.field(default_factory=AnsweredRows)
    chosen: Mapping[str, Chosen] = dataclasses.field(default_factory=dict)
    weighting: Weighting | None = None

    def __len__(self) -> int:
        return len(next(iter(self.columns.values())))

    def __getitem__(self, name: str) -> Array:
        return self.columns[name]

    @staticmethod
    def empty(analysis: Analysis) -> Rows:
        criteria = analysis.preparation.criteria
        return Rows({name: np.zeros(0) for name in [*analysis.columns, *inputs_of(analysis)]}, 0,
                    [0] * len(criteria), [0] * sum(len(each.values) for each in criteria))

    def at_site(self, analysis: Analysis, site: str) -> Rows:
        """Adds the column "@site" if the analysis has it."""
        if not analysis.has_site:
            return self
        index = analysis.categories[SITE].index(site) if len(self) else 0
        return dataclasses.replace(self, columns=self.columns | {SITE: np.full(len(self), float(index))})

    def by_cluster(self, analysis: Analysis) -> Rows:
        """Puts the rows of each cluster next to each other. Weighted rows are in that order already."""
        if not (cluster := analysis.options.get("cluster")) or self.weighting:
            return self
        order = np.argsort(self[cluster], kind="stable")
        return dataclasses.replace(self, columns={name: each[order] for name, each in self.columns.items()})

    def digest(self) -> str:
        content = hashlib.sha256("".join([str(self.dropped), *map(" {}".format, self.excluded)]).encode())
        for values in self.columns.values():
            content.update(values.data)
        return content.hexdigest()

    def seed(self, purpose: str) -> int:
        """The same rows always get the same draws, and nobody who lacks the rows can repeat them."""
        content = hashlib.sha256(purpose.encode())
        for values in self.columns.values():
            content.update(np.ascontiguousarray(values).data)
        return int.from_bytes(content.digest())

    def require(self, name: str, holds: Array, expected: str) -> None:
        if not holds.all():
            raise TableError(f"the column {name!r} must be {expected}",
                             f"it has {self[name][np.argmin(holds)]:g}")

    def indicator(self, name: str) -> Array:
        self.require(name, (self[name] == 0) | (self[name] == 1),
                     "0 or 1, unless the analysis lists its two values under categories")
        return self[name]


def inputs_of(analysis: Analysis) -> list[str]:
    """The numbers that a regression's columns are computed from. They count in the check of its design."""
    derived, columns = analysis.preparation.derived, analysis.columns
    modeled = (columns if analysis.kind in (GLM, COX)
               else analysis.propensity_model().columns if analysis.propensity else [])
    found, known = list(modeled), set(columns)
    for name in found:  # which grows
        if (own := derived.get(name)) and not own.labels:
            new = [each.name for each in own.inputs if each.form == NUMBER and each.name not in known]
            found += new
            known.update(new)
    return found[len(modeled):]


def read_rows(source: Any, analysis: Analysis, names: Sequence[str], required: Collection[str],
              memory: Memory, max_memory: int | None = None) -> Rows:
    """Drops the rows that lack a value in a required column."""
    names, cluster = [name for name in names if name != SITE], analysis.options.get("cluster")
    with _advising("is missing", analysis.advice):
        scan = Scan(table := prepared(source, analysis.preparation, names), names)
    times = [analysis.options.get(key) for key in ("time", "entry")]
    readers = [_identifiers if name == cluster else _categories(scan, name, analysis.categories[name])
               if name in analysis.categories
               else _times(scan, name) if name in times else _numbers(scan, name) for name in names]
    # An array for each chunk would take more memory than its values if few rows are selected.
    parts = {name: bytearray() for name in names}
    types = {name: np.int64 if name == cluster else np.float64 for name in names}
    rows, dropped, flags = 0, 0, bytearray()
    require_room(memory, rows, max_memory)
    for chunk in scan.read(readers):
        is_complete = np.ones(len(chunk[0]), bool)
        for name, values in zip(names, chunk, strict=True):
            if name in required:
                is_complete &= values != NO_ID if name == cluster else ~np.isnan(values)
        kept = int(is_complete.sum())
        flags += is_complete.tobytes()
        rows, dropped = rows + kept, dropped + len(is_complete) - kept
        require_room(memory, rows, max_memory)
        for name, values in zip(names, chunk, strict=True):
            parts[name] += values[is_complete].astype(types[name], copy=False).tobytes()
    excluded, listed = (table.excluded, table.listed) if isinstance(table, PreparedTable) else ((), ())
    eligible = row_sets.selected_in(table, len(flags))
    return Rows({name: np.frombuffer(parts.pop(name), types[name]).copy() for name in names}, dropped,
                excluded, listed, (eligible, row_sets.subset(eligible, np.frombuffer(flags, bool))))


def read_new_rows(source: Any, analysis: Analysis, names: Sequence[str]) -> tuple[Rows, ScoredTable]:
    """Keeps every row, also an empty one. A bad cell is NaN, and the table tells which cells are bad."""
    preparation = analysis.preparation
    scored = ScoredTable(open_table(source, preparation.sources([*names, *preparation.selecting])))
    scan = Scan(prepared(scored.table, preparation, names, scored), names, scored)
    chunks = list(scan.read([_categories(scan, name, analysis.categories[name]) if name in analysis.categories
                             else scan.reader(name, None) for name in names]))
    columns = {}
    for place, name in enumerate(names):
        # The index -1 of an empty row selects the last value.
        values = np.concatenate([*(chunk[place] for chunk in chunks), [np.nan]])
        columns[name], scored.missing[name] = values[scored.indices], np.isnan(values)
    return Rows(columns), scored


def require_room(memory: Memory, rows: int, max_memory: int | None) -> None:
    if max_memory and memory.total(rows) > max_memory:
        raise ShareableError(
            "the analysis needs more memory for this site's table than max_memory allows: use fewer columns, "
            "or raise that limit in site.yaml",
            f"it takes {memory.total(0) >> 20} MiB, and {memory.per_row:,} bytes for each row")


@contextlib.contextmanager
def _advising(about: str, advice: str) -> Iterator[None]:
    try:
        yield
    except TableError as problem:
        if about not in problem.shared:
            raise
        raise TableError(problem.shared + advice, problem.private) from None


def _numbers(scan: Scan, name: str) -> Reader:
    advice = ". If it is categorical, list its values under categories in the analysis"
    return _advising("is not numeric", advice)(scan.reader(name, None))


def _times(scan: Scan, name: str) -> Reader:
    """Times are compared with a grid and with each other, so a float32 must be the value of its text."""
    read = keeping_narrow(_numbers(scan, name))
    return lambda cells, first_row: widened(read(cells, first_row))


def _categories(scan: Scan, name: str, categories: Sequence[str]) -> Reader:
    return category_reader(scan, name, categories, "list it in the analysis")


def _identifiers(cells: Cells, first_row: int) -> Array:
    """Hashes text, so that the memory does not depend on the length of the identifiers."""
    if isinstance(cells, Stored):
        values = cells.values
        if values.dtype.kind == "f":  # another chunk may have the whole numbers as integers
            floats = values.astype(float)
            is_whole = (np.abs(floats) < 2**53) & (floats == np.floor(floats))
            values = np.where(is_whole, np.where(is_whole, floats, 0).astype(np.int64), floats.view(np.int64))
        return np.where(cells.missing, NO_ID, values.astype(np.int64))
    known = {cell: NO_ID if is_missing(cell) else
             int.from_bytes(hashlib.sha256(normalized(cell).encode()).digest()[:8], "little") >> 1
             for cell in set(cells)}
    return np.fromiter(map(known.__getitem__, cells), np.int64, len(cells))
