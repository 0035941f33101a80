# SPDX-License-Identifier: Apache-2.0
"""Starts or replays an analysis of any kind."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Iterable, Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._protocol.privacy.exact_sums import Runs
from anabranch._questions import site
from anabranch._questions.analyses import (
    boosting,
    cox,
    glm,
    imputation,
    kaplan_meier,
    own_analysis,
    penalized_glm,
    propensity,
    selection,
    site_intercepts,
    table_one,
    unit_check,
    versions,
)
from anabranch._questions.analyses.definition import (
    APP,
    BOOSTING,
    COX,
    GLM,
    KAPLAN_MEIER,
    TABLE_ONE,
    Analysis,
)
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.rows import Memory, Rows, inputs_of, read_rows, require_room
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.totals.program import Program, Replay, together
from anabranch._tables.preparation import SITE
from anabranch._tables.tables import chunk_rows

DERIVED_BYTES = 40  # for each value, while its chunk is read
_MEMORY = {GLM: glm.memory, COX: cox.memory, KAPLAN_MEIER: kaplan_meier.memory, BOOSTING: boosting.memory,
           TABLE_ONE: table_one.memory, APP: own_analysis.memory}


def _glm(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    fit = penalized_glm.program if "penalty" in analysis.options else site_intercepts.program
    return fit(analysis, rows, limits)


_PROGRAMS = {GLM: _glm, COX: cox.program, KAPLAN_MEIER: kaplan_meier.program,
             BOOSTING: boosting.program, TABLE_ONE: table_one.program}


def memory_of(analysis: Analysis) -> Memory:
    """Raises AnabranchError if the analysis exceeds a limit on its size."""
    own = _MEMORY[analysis.kind](with_any_sites(analysis))
    weights = propensity.memory(with_any_sites(analysis))
    chunk = DERIVED_BYTES * chunk_rows(len(analysis.sources)) * len(analysis.preparation.derived)
    own = imputation.memory(with_any_sites(analysis),
                            Memory(own.per_row + weights.per_row, own.fixed + weights.fixed))
    return Memory(own.per_row + 16 * len(inputs_of(analysis)), own.fixed + chunk)


def with_any_sites(analysis: Analysis) -> Analysis:
    """Stands for an analysis until its sites are known."""
    return analysis.at_sites(analysis.categories.get(SITE, ["this site", "another site"]))


def limits_for(analysis: Analysis, limits: Limits) -> Limits:
    return limits.by_site() if analysis.is_by_site else limits


def rows_of(source: Any, analysis: Analysis, max_memory: int | None = None, memory: AnsweredRows | None = None
            ) -> Rows:
    """memory: the site's earlier answers about this table"""
    rows = read_rows(source, analysis, [*analysis.columns, *inputs_of(analysis)],
                     selection.required_of(analysis),
                     memory_of(analysis), max_memory)
    rows = dataclasses.replace(rows, memory=memory or AnsweredRows(source))
    selection.cohort_of(analysis, rows).read_earlier()
    return unit_check.measured(source, analysis, rows)


def require_fit(analysis: Analysis, rows: Rows, limits: Limits, analyze: Analyze | None = None,
                min_rows: int = 1) -> None:
    """Makes the checks that need no other site."""
    versions.require_current(analysis.version)
    if (analysis.kind == APP) != bool(analyze):
        raise ShareableError("an analysis has an app if its kind is app, and only then")
    # A site without complete rows sends only their number.
    if (len(rows) or max(rows.dropped + sum(rows.excluded), 1)) < min_rows:
        raise RefusalError(f"{'the complete part of ' * bool(len(rows))}the table has fewer than {min_rows} "
                           "rows, the minimum for this site to send anything about them (min_rows)",
                           "leave out this site, or the columns that it often lacks")
    selection.require_no_outliers(analysis, rows, limits)
    rows = imputation.filled(rows) if analysis.imputations else rows
    propensity.require_own(analysis, rows, limits)
    if analysis.kind not in (APP, TABLE_ONE):  # an app's code runs only once, and a table has no checks
        own = with_any_sites(analysis)
        next(_PROGRAMS[own.kind](own, rows.at_site(own, own.categories.get(SITE, [""])[0]), limits), None)


def program(analysis: Analysis, rows: Rows, limits: Limits, analyze: Analyze | None = None,
            max_memory: int | None = None) -> Program[Document]:
    """limits: as agreed"""
    analysis, rows, counting = yield from selection.selected(analysis, rows, limits)
    if SITE in analysis.columns:
        require_room(memory_of(analysis), len(rows), max_memory)

    def fitting(complete: Rows, is_first: bool = True) -> Program[Document]:
        return propensity.weighted(_PROGRAMS[analysis.kind], analysis, complete, limits, is_first)

    own = (own_analysis.program(analysis, rows, analyze) if analyze
           else imputation.program(fitting, analysis, rows, limits) if analysis.imputations
           else fitting(rows))
    facts, fit = yield from together([counting, unit_check.with_check(own, analysis, rows, limits)])
    return fit | {"selection": facts} | ({} if analyze else {"dropped": [facts["dropped"], 0]})


def start(analysis: Analysis, rows: Rows, limits: Limits, analyze: Analyze | None = None,
          seat: Seat | None = None) -> Replay:
    """Checks the rows, and computes the first numbers to send. seat: by default, that of the only site"""
    limits = limits_for(analysis, limits)
    require_fit(analysis, rows, limits, analyze)
    return site.start(functools.partial(program, analysis, rows, analyze=analyze), limits, seat or Seat())


def replay(analysis: Analysis, sums: Iterable[Runs], sites: Sequence[str], analyze: Analyze | None = None
           ) -> Document:
    """Returns the "result" or the "error" that follows from the sums of these sites."""
    steps = site.observer(functools.partial(program, analysis, Rows.empty(analysis), analyze=analyze), sites)
    # Only the last sum shows that an app's result does not depend on its table.
    return steps.outcome_of(sums, needs_last=bool(analyze))
