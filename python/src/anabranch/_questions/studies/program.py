# SPDX-License-Identifier: Apache-2.0
"""A study as one program of sums, at a site or at a party without rows."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.os_errors import os_error_in
from anabranch._base.shareable import RefusalError, ShareableError, fixed_text
from anabranch._protocol.privacy.exact_sums import Runs
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.privacy.keys import derive
from anabranch._questions import site
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.reports import analysis_of, report
from anabranch._questions.analyses.rows import FIXED_BYTES, Memory, Rows, require_room
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.disclosure.row_sets import Conditions
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.evaluations import fitted_models, left_out
from anabranch._questions.site import Ask, QuestionSite
from anabranch._questions.statistics import Statistics
from anabranch._questions.studies.definition import Evaluation, Study
from anabranch._questions.studies.lockstep import WAITING, Party, in_lockstep
from anabranch._questions.studies.shared_rows import EntryMemory, SharedRows
from anabranch._questions.studies.shared_sites import SharedSites
from anabranch._questions.studies.table_copy import TableCopy
from anabranch._questions.totals.program import FitError, Program
from anabranch._questions.totals.query import Query
from anabranch._questions.totals.spool import IN_MEMORY_BYTES
from anabranch._tables.tables import Table, TableError
from anabranch.errors import AnabranchError

type _Opened = tuple[Table, AnsweredRows] | AnabranchError


def shared_part(name: str, fault: AnabranchError) -> str:
    """Other sites read it too, so it never has a site's details. Those stay in its log."""
    print(f"{name} has no result: {fault}")
    return fault.shared if isinstance(fault, (ShareableError, TableError)) else fixed_text(fault) or (
        "the site's log has the cause")


@dataclasses.dataclass(frozen=True)
class Holdings:
    """What a site brings to a study.

    tables: the path or DataFrame of each dataset
    memory_of: returns the site's earlier answers about a dataset
    refused: the cause and the remedy for each analysis that the site's rules do not permit
    on_sites: returns the `on_sites` of a dataset
    """

    tables: Mapping[str, Any]
    memory_of: Callable[[str], AnsweredRows | None]
    limits: Limits
    floor: PrivacyFloor
    refused: Mapping[str, Sequence[str]] = dataclasses.field(default_factory=dict)
    max_memory: int | None = None
    folder: pathlib.Path | None = None
    on_sites: Callable[[str], Callable[[Sequence[str]], None]] = lambda dataset: lambda sites: None
    describe: Callable[[str, AnabranchError], str] = shared_part


def study_site(study: Study, own: Holdings) -> QuestionSite:
    """Reads each table here, so that all analyses have the same version of it."""
    tables: dict[str, _Opened] = {}
    digests: dict[str, str] = {}
    for dataset in study.datasets:
        names = [column for name, entry in study.entries.items()
                 if entry.dataset == dataset and name not in own.refused for column in entry.sources]
        try:
            if not names or dataset not in own.tables:
                raise RefusalError(f"the analysis needs data.{dataset} in site.yaml",
                                   "ask the site to add that dataset, or choose another one", "permission")
            copy = TableCopy(own.tables[dataset], list(dict.fromkeys(names)), own.folder)
            memory = own.memory_of(dataset) or AnsweredRows()
            memory.conditions = Conditions(copy.table, own.folder)
            memory.read()  # whose columns are read together with the study's
            copy.load()
            tables[dataset] = copy.table, memory
            digests |= {f"{dataset}.{title}": digest for title, digest in copy.digests.items()}
        except AnabranchError as fault:
            if os_error_in(fault):
                raise
            tables[dataset] = fault
    return QuestionSite(functools.partial(_program, study, own, tables), own.limits, digests)


def replay(study: Study, sums: Iterable[Runs], sites: Sequence[str]) -> Document:
    """Returns the "result", which has the outcome of each analysis by name, or the "error"."""
    return site.observer(functools.partial(_program, study, None, {}), sites).outcome_of(sums)


def _program(study: Study, own: Holdings | None, tables: Mapping[str, _Opened],
             limits: Limits) -> Program[Document]:
    def observer() -> Party:
        return _Entries(study, None, {}, Seat(limits.seat.sites, None)).party()

    outcomes = yield from in_lockstep(_Entries(study, own, tables, limits.seat).party(),
                                      observer if own else None, own.folder if own else None)
    if all("error" in each for each in outcomes.values()):
        alike: dict[str, list[str]] = {}
        for name in study.entries:
            alike.setdefault(outcomes[name]["error"], []).append(name)
        raise FitError("no analysis of the study has a result. " + ". ".join(
            f"{', '.join(names)}: {error}" for error, names in alike.items()))
    return {name: outcomes[name] for name in study.entries}


class _Entries:
    """own: None for a party without rows"""

    def __init__(self, study: Study, own: Holdings | None,
                 tables: Mapping[str, _Opened], seat: Seat) -> None:
        self._study, self._own, self._tables, self._seat = study, own, tables, seat
        self._limits, self._room = (own.limits, own.max_memory) if own else (NO_LIMITS, None)
        self._outcomes: Mapping[str, Document] = {}
        self._rows: dict[str, SharedRows] = {}
        self._sites: dict[str, SharedSites] = {}
        for dataset in study.datasets:
            names = [name for name, entry in study.entries.items()
                     if entry.dataset == dataset and not isinstance(entry.question, Evaluation)]
            found = tables.get(dataset)
            self._rows[dataset] = SharedRows(found[1] if isinstance(found, tuple) else AnsweredRows(), names)
            self._sites[dataset] = SharedSites(names, own.on_sites(dataset) if own else seat.on_sites)

    def party(self) -> Party:
        return Party({name: self._sites[entry.dataset].guarded(name, self._entry(name))
                      for name, entry in self._study.entries.items()}, self._seat, self._before_step,
                     self._own.describe if self._own else shared_part)

    def _before_step(self, outcomes: Mapping[str, Document], ended: Collection[str]) -> None:
        self._outcomes = outcomes
        for dataset in self._rows:
            self._sites[dataset].update(ended)
            self._rows[dataset].update(ended)

    def _entry(self, name: str) -> Program[Document]:
        """Each has a secret of its own, so that no two use the same pads, factors or keys."""
        question = self._study.entries[name].question
        rows, sites = self._rows[question.dataset], self._sites[question.dataset]
        table, memory, limits = self._table(name), EntryMemory(rows, name), self._limits
        if isinstance(question, Analysis):
            ask, limits = self._analysis(question, table, memory), kinds.limits_for(question, limits)
        elif isinstance(question, Query):
            ask = self._statistics(question, table, memory)
        else:
            ask = functools.partial(self._evaluation, question, table, memory)
        limits = yield from limits.agree(dataclasses.replace(
            self._seat, secret=derive(self._seat.secret, f"analysis {name}"),
            on_sites=functools.partial(sites.state, name), on_rows=functools.partial(rows.settle, name)))
        rows.runs[name] = limits.terms.test.run
        if limits.terms.sites == 1:
            sites.consented.add(name)
        return (yield from ask(limits))

    def _table(self, name: str) -> Table | None:
        if not self._own:
            return None
        if name in self._own.refused:
            raise RefusalError(*self._own.refused[name])
        if not isinstance(found := self._tables[self._study.entries[name].dataset], tuple):
            raise found
        return found[0]

    def _reserve(self, memory: Memory, rows: int) -> None:
        """All analyses are in memory together, so each has what the earlier ones leave of max_memory."""
        require_room(memory, rows, self._room)
        self._room = self._room and self._room - (memory.total(rows) - FIXED_BYTES)

    def _analysis(self, analysis: Analysis, table: Table | None, memory: AnsweredRows) -> Ask:
        if not (self._own and table):
            return functools.partial(kinds.program, analysis,
                                     dataclasses.replace(Rows.empty(analysis), memory=memory))
        rows = kinds.rows_of(table, analysis, self._room, memory)
        own = analysis_site(analysis, rows, self._limits, self._own.floor.min_rows, max_memory=self._room)
        self._reserve(kinds.memory_of(analysis), len(rows))
        return own.ask

    def _statistics(self, query: Query, table: Table | None, memory: AnsweredRows) -> Ask:
        if not self._own:
            return Statistics(None, query, Limits(), memory=memory).program
        own = Statistics(table, query, self._limits, self._own.floor.min_rows, memory, self._own.folder)
        self._reserve(Memory(0, 2 * min(IN_MEMORY_BYTES, 8 * own.rows * len(query.columns))), 0)
        return own.program

    def _evaluation(self, asked: Evaluation, table: Table | None, memory: AnsweredRows, limits: Limits
                    ) -> Program[Document]:
        while asked.model not in self._outcomes:
            yield WAITING
        if "error" in (outcome := self._outcomes[asked.model]):
            raise FitError(f"its model {asked.model} has no result")
        fitted = report(asked.analysis, outcome, self._seat.sites)
        try:
            model = FittedModel.of(analysis_of(fitted), fitted["fit"])
        except AnabranchError as problem:
            raise FitError(str(problem)) from None
        if not (self._own and table):
            return (yield from fitted_models.program(
                model, dataclasses.replace(Rows.empty(model.analysis), memory=memory), limits,
                leaves_out=asked.leaves_out))
        if asked.leaves_out:
            rows = kinds.rows_of(table, model.analysis, self._room, memory)
            self._reserve(kinds.memory_of(model.analysis), len(rows))
            self._reserve(left_out.memory(model.analysis), 0)
        else:
            rows = dataclasses.replace(model.rows(table, self._room, self._seat.name or ""), memory=memory)
        self._reserve(Memory(2 * 8 * len(rows.columns)), len(rows))
        own = fitted_models.site_of(model, rows, self._own.floor, self._limits, leaves_out=asked.leaves_out)
        return (yield from own.ask(limits))
