# SPDX-License-Identifier: Apache-2.0
"""Starts or replays an analysis of any kind."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._protocol.privacy.exact_sums import Runs
from anabranch._questions.analyses import (
    boosting,
    cox,
    glm,
    kaplan_meier,
    own_analysis,
    selection,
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
from anabranch._questions.analyses.rows import Memory, Rows, inputs_of, read_rows
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.totals.program import Program, Replay
from anabranch._tables.preparation import SITE
from anabranch._tables.tables import chunk_rows
from anabranch.errors import AnabranchError

DERIVED_BYTES = 40  # for each value, while its chunk is read
_MEMORY = {GLM: glm.memory, COX: cox.memory, KAPLAN_MEIER: kaplan_meier.memory, BOOSTING: boosting.memory,
           TABLE_ONE: table_one.memory, APP: own_analysis.memory}
_PROGRAMS = {GLM: glm.program, COX: cox.program, KAPLAN_MEIER: kaplan_meier.program,
             BOOSTING: boosting.program, TABLE_ONE: table_one.program}


def memory_of(analysis: Analysis) -> Memory:
    """Raises AnabranchError if the analysis exceeds a limit on its size."""
    own = _MEMORY[analysis.kind](with_any_sites(analysis))
    chunk = DERIVED_BYTES * chunk_rows(len(analysis.sources)) * len(analysis.preparation.derived)
    return Memory(own.per_row + 16 * len(inputs_of(analysis)), own.fixed + chunk)


def with_any_sites(analysis: Analysis) -> Analysis:
    """Stands for an analysis until its sites are known."""
    return analysis.at_sites(analysis.categories.get(SITE, ["this site", "another site"]))


def limits_for(analysis: Analysis, limits: Limits) -> Limits:
    return dataclasses.replace(limits, is_masked=False, is_by_site=True) if analysis.is_by_site else limits


def required_of(analysis: Analysis) -> list[str]:
    """Trees need only the outcome, and Table 1 its group. Other analyses drop every incomplete row."""
    if analysis.kind == TABLE_ONE:
        return list(filter(None, [analysis["group"]]))
    return analysis.responses if analysis.kind == BOOSTING else analysis.columns


def rows_of(source: Any, analysis: Analysis, max_memory: int | None = None) -> Rows:
    rows = read_rows(source, analysis, [*analysis.columns, *inputs_of(analysis)], required_of(analysis),
                     memory_of(analysis), max_memory)
    return unit_check.measured(source, analysis, rows)


def start(analysis: Analysis, rows: Rows, limits: Limits, analyze: Analyze | None = None) -> Replay:
    """Checks the rows, and computes the first numbers to send."""
    versions.require_current(analysis.version)
    if (analysis.kind == APP) != bool(analyze):
        raise ShareableError("an analysis has an app if its kind is app, and only then")
    limits = limits_for(analysis, limits)
    selection.require_no_outliers(analysis, rows, limits)
    program = (own_analysis.program(analysis, rows, analyze) if analyze
               else _PROGRAMS[analysis.kind](analysis, rows, limits))
    return counting_flow(unit_check.with_check(program, analysis, rows, limits), analysis, rows, limits)


def counting_flow(program: Program[Document], analysis: Analysis, rows: Rows, limits: Limits) -> Replay:
    return Replay(selection.with_flow(program, rows, limits) if analysis.preparation.criteria else program)


def replay(analysis: Analysis, sums: Iterable[Runs], analyze: Analyze | None = None,
           begin: Callable[[Analysis, Rows, Limits, Analyze | None], Replay] = start) -> Document:
    """Returns the "result" or the "error" that follows from a run's sums."""
    steps = begin(analysis, Rows.empty(analysis), NO_LIMITS, analyze)
    for runs in sums:
        steps.take(runs)
    # Only the last sum shows that an app's result does not depend on its table.
    if steps.outcome is None or analyze and steps.request:
        raise AnabranchError("the run was ended before its sums were complete: submit it again")
    return steps.outcome
