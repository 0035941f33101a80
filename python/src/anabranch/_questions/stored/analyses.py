# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of the analyses.

Each asks for the sums that its release asked for, and gives that release's result bit for bit.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Sequence

from anabranch._base.documents import Document
from anabranch._protocol.privacy.exact_sums import Runs, integers
from anabranch._questions.analyses import kinds, own_analysis, unit_check
from anabranch._questions.analyses.definition import (
    BOOSTING,
    COX,
    GLM,
    KAPLAN_MEIER,
    TABLE_ONE,
    VERSION,
    Analysis,
)
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.stored import boosting, curves, regressions, table_one
from anabranch._questions.stored.steps import with_flow
from anabranch._questions.totals.program import Program, Replay, counts

_ROLL_CALL = {"empty": 2, "grouped": 3}  # what a site has put into its place of the first sum
_PROGRAMS: dict[str, Callable[[Analysis, Rows, Limits], Program[Document]]] = {
    GLM: regressions.glm_program, COX: regressions.cox_program, KAPLAN_MEIER: curves.program,
    BOOSTING: boosting.program, TABLE_ONE: table_one.program}


def replay(analysis: Analysis, sums: Iterable[Runs], sites: Sequence[str], analyze: Analyze | None = None
           ) -> Document:
    """Returns the "result" or the "error" that follows from the sums of an analysis of any version."""
    if analysis.version == VERSION:
        return kinds.replay(analysis, sums, sites, analyze)
    sums, named = iter(sums), {}
    for runs in itertools.islice(sums, analysis.version > 1):
        answers, = integers(runs, [counts([0] * len(sites))])
        named = {key: list(itertools.compress(sorted(sites), answers == own))
                 for key, own in _ROLL_CALL.items()}
    analysis = analysis.at_sites(sorted(set(sites) - set(named.get("empty", ()))))
    steps = start(analysis, Rows.empty(analysis), NO_LIMITS, analyze)
    return steps.outcome_of(sums, needs_last=bool(analyze)) | named


def start(analysis: Analysis, rows: Rows, limits: Limits, analyze: Analyze | None = None) -> Replay:
    program = (own_analysis.program(analysis, rows, analyze) if analyze
               else _PROGRAMS[analysis.kind](analysis, rows, limits))
    if analysis.version < 3:
        program = regressions.without_last_parts(program)
    if analysis.version > 4:
        program = unit_check.with_check(program, analysis, rows, limits)
    return Replay(with_flow(program, analysis.preparation) if analysis.preparation.criteria else program)
