# SPDX-License-Identifier: Apache-2.0
"""Decides which rows a question uses, before any sum has their values. See docs/disclosure.md."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._base.vectors import Array
from anabranch._questions.disclosure import flow_chart, row_sets
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.close_answers import CloseAnswers
from anabranch._questions.disclosure.flow_chart import Flow
from anabranch._questions.disclosure.limits import FEWEST_SITES, Limits
from anabranch._questions.disclosure.merging import Parts
from anabranch._questions.disclosure.row_sets import RowSet
from anabranch._questions.totals import units
from anabranch._questions.totals.program import Program, Request, counts, together
from anabranch._tables.preparation import Preparation

NEAR = 4  # times the limit


@dataclasses.dataclass(frozen=True)
class Cohort:
    """What a site has found in its table. The sets are those of `row_sets`.

    required: the conditions of a complete row
    eligible: the set that meets the criteria. complete: its complete rows
    """

    preparation: Preparation
    required: Sequence[str]
    flow: Flow
    eligible: int = 0
    complete: int = 0
    memory: AnsweredRows = dataclasses.field(default_factory=AnsweredRows)

    @property
    def every(self) -> int:
        return (1 << self.eligible.bit_count() + sum(self.flow.excluded)) - 1

    def read_earlier(self) -> None:
        """Finds the rows of the earlier answers now, so that a fault comes before other sites wait."""
        self.memory.read()
        self.taken_as_answered()

    def taken_as_answered(self) -> list[int]:
        """The sets that a study is likely to ask about too, such as the whole table.

        A criterion that a value is known counts like a column that a model needs. So the restricted one of
        two nested models gets the rows of the full one.
        """
        others = Preparation(self.preparation.derived, [each for each in self.preparation.criteria
                                                        if each.fields != {"missing": False}])
        if len(others.criteria) == len(self.preparation.criteria):
            return [self.every, self.eligible]
        self.memory.conditions.load(conditions := row_sets.conditions_of(others))
        return [self.every, self.eligible, self.memory.conditions.meeting(conditions, self.every)]


class Groups(NamedTuple):
    """size: their number. indices: each complete row's group. conditions: those of some groups together"""

    size: int
    indices: Array
    conditions: Callable[[Sequence[int]], list[str]]


class Column(NamedTuple):
    """One that is summed over the rows that have a value. present: returns a flag for each complete row"""

    name: str
    condition: str
    present: Callable[[], Array]


class Chosen(NamedTuple):
    """parts: the groups whose numbers may be shown, alone or merged. There is none if nothing may be shown

    left_out: the site's further rows or values, as indices among its complete rows
    has_further: whether some site leaves out any
    """

    parts: Parts
    left_out: Sequence[int] = ()
    has_further: bool = False


class Selection(NamedTuple):
    """columns: whose parts consist of the indices of `rows.parts`

    counting: `flow_chart.counted`, which has not begun, so that it can share the sums of a fit
    """

    rows: Chosen
    columns: list[Chosen]
    counting: Program[Document]

    def is_near(self, facts: Document, limits: Limits) -> bool:
        """Whether so few rows lie between this and another answer that fine bins would show each of them."""
        excluded = sum(each["excluded"] or 0 for each in facts.get("flow", ()))
        return limits.pooled > 1 and (self.rows.has_further or 0 < excluded < NEAR * limits.pooled)


def empty_sites(cohort: Cohort, limits: Limits) -> Program[list[str]]:
    """Returns the sites without a complete row. Raises an error if the rows of the others are too few."""
    rows, seat = np.array([cohort.complete.bit_count()]), limits.seat
    # The run ends before its check of units, and another unit can make a criterion exclude every row.
    bounded = sorted(units.selecting(cohort.preparation))
    advice = f". If where excludes too many, check the unit of {units.quoted(bounded)}" if bounded else ""
    too_few = RefusalError(f"the complete rows that meet the criteria would show {limits.rule}",
                           f"widen the criteria, add sites, or leave out incomplete columns{advice}")
    # To name the sites of a rare subset would already show too much.
    if cohort.preparation.criteria and not (yield from limits.passes(rows, if_empty=False))[0]:
        raise too_few
    answers, = yield Request("whether the site adds any rows", [counts(seat.slots([rows[0] > 0]))])
    empty = list(itertools.compress(seat.sites, answers == 0))
    if len(empty) == len(seat.sites):
        raise ShareableError("no site has a complete row: leave out the columns that are not measured")
    if len(seat.sites) - len(empty) < limits.terms.sites:  # a site that adds only zeros hides nobody
        raise ShareableError(f"secure aggregation needs {FEWEST_SITES} sites with complete rows, and "
                             f"{having(empty)} none: add sites, or leave out the columns that are not "
                             "measured there")
    if not (cohort.preparation.criteria or (yield from limits.passes(rows))[0]):
        raise RefusalError(f"the complete rows would show {limits.rule}",
                           "add sites, or leave out columns that are often missing")
    seat.on_sites(list(itertools.compress(seat.sites, answers)))
    return empty


def having(sites: Sequence[str]) -> str:
    return f"{', '.join(sites)} {'have' if sites[1:] else 'has'}"


def select(cohort: Cohort, limits: Limits, groups: Groups | None = None, columns: Sequence[Column] = ()
           ) -> Program[Selection]:
    """Merges small groups, and leaves out further rows where two answers would be close."""
    size = cohort.complete.bit_count()
    groups = groups or Groups(1, np.zeros(size, np.int8), lambda part: [])
    sizes = np.bincount(groups.indices, minlength=groups.size)
    parts = (yield from limits.merged(sizes)) if groups.size > 1 else [[0]]
    if limits.is_off:
        alone = Chosen([[index] for index in range(len(parts))])
        return Selection(Chosen(parts), [alone] * len(columns),
                         flow_chart.counted(cohort.preparation, cohort.flow, size, limits))
    number, on_rows = 0, limits.seat.on_rows
    while True:
        rows, is_close = yield from (turn := _Turn(cohort, limits, groups, parts, number)).rows()
        chosen = yield from together(map(turn.values, columns))
        if on_rows and not (yield from on_rows(turn.answers)):
            continue
        if (yield from turn.answers.commit()):
            break
        number += 1
    flow = cohort.flow._replace(further=len(rows.left_out), has_further=rows.has_further, is_close=is_close)
    return Selection(rows, chosen,
                     flow_chart.counted(cohort.preparation, flow, size - len(rows.left_out), limits))


class _Turn:
    def __init__(self, cohort: Cohort, limits: Limits, groups: Groups, parts: Parts, number: int) -> None:
        self._cohort, self._limits, self._groups, self._parts = cohort, limits, groups, parts
        self._eligible = RowSet(cohort.eligible, frozenset(row_sets.conditions_of(cohort.preparation)))
        self._whole = self._eligible.narrowed(cohort.complete, cohort.required)
        self.answers = CloseAnswers(limits, cohort.memory, cohort.every, number)

    def rows(self) -> Program[tuple[Chosen, bool]]:
        """Also returns whether the eligible rows are close to an earlier set."""
        cohort, groups = self._cohort, self._divided(self._whole, self._parts)
        found = yield from self.answers.apart(self._whole, groups, cohort.taken_as_answered(), (),
                                              self._eligible if cohort.preparation.criteria else None)
        if not (found and (yield from self._still_pass(groups, *found[:2]))):
            raise RefusalError(f"the rows differ by fewer than {self._limits.pooled} from those of an "
                               "earlier answer or of the whole table, and are too few to leave out more",
                               "use the earlier criteria and columns, or larger groups")
        self._whole = self._whole.without(found[0])
        return Chosen(self._parts, self._indices(found[0]), found[1]), found[2]

    def values(self, column: Column) -> Program[Chosen]:
        present = self._whole.narrowed(row_sets.subset(self._cohort.complete, column.present()),
                                       [column.condition])
        sizes = np.array([each.bits.bit_count() for each in self._divided(present, self._parts)])
        has_gaps = np.array([present.bits != self._whole.bits])
        if not (yield from self._limits.terms.test.any_site(has_gaps))[0]:
            return Chosen([[index] for index in range(len(sizes))])
        if not (parts := (yield from self._limits.merged(sizes))):
            return Chosen([])
        merged = [[each for index in part for each in self._parts[index]] for part in parts]
        known = [self._whole.bits, *(each.bits for each in self._divided(self._whole, merged))]
        groups = self._divided(present, merged)
        found = yield from self.answers.apart(present, groups, known,
                                              self._cohort.preparation.sources([column.name]))
        if not (found and (yield from self._still_pass(groups, *found[:2]))):
            return Chosen([])
        return Chosen(parts, self._indices(found[0]), found[1])

    def _divided(self, rows: RowSet, parts: Parts) -> list[RowSet]:
        if len(parts) == 1:
            return [rows]
        return [rows.narrowed(row_sets.subset(self._cohort.complete, np.isin(self._groups.indices, part)),
                              self._groups.conditions(part)) for part in parts]

    def _still_pass(self, groups: Sequence[RowSet], left_out: Sequence[int], has_further: bool
                    ) -> Program[bool]:
        sizes = np.array([each.without(left_out).bits.bit_count() for each in groups])
        return not has_further or bool(np.all((yield from self._limits.passes(sizes))))

    def _indices(self, positions: Sequence[int]) -> list[int]:
        return sorted((self._cohort.complete & (1 << each) - 1).bit_count() for each in positions)
