# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 4 of the analyses, put together from the steps of the current programs.

Each asks for the sums that its release asked for, and gives that release's result bit for bit. See "Versions
of analyses" in docs/protocol.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part, Runs
from anabranch._questions.analyses import (
    bins,
    boosting,
    cox,
    glm,
    kaplan_meier,
    kinds,
    own_analysis,
    table_one,
)
from anabranch._questions.analyses.definition import (
    BOOSTING,
    COX,
    GLM,
    KAPLAN_MEIER,
    TABLE_ONE,
    VERSION,
    Analysis,
)
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.disclosure import LEVELS, Levels
from anabranch._questions.analyses.newton import product, symmetric, upper
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.shared_times import SharedTimes, interval_ends
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import WIDE_BITS, Program, Replay, Request, add_reals, counts


def replay(analysis: Analysis, sums: Iterable[Runs], analyze: Analyze | None = None) -> Document:
    """Returns the "result" or the "error" that follows from the sums of an analysis of any version."""
    return kinds.replay(analysis, sums, analyze, kinds.start if analysis.version == VERSION else start)


def has_roll_call(analysis: Analysis) -> bool:
    return analysis.version > 1


def start(analysis: Analysis, rows: Rows, limits: Limits, analyze: Analyze | None = None) -> Replay:
    limits = kinds.limits_for(analysis, limits)
    program = (own_analysis.program(analysis, rows, analyze) if analyze
               else _PROGRAMS[analysis.kind](analysis, rows, limits))
    if analysis.version < 3:
        program = _without_last_parts(program)
    return kinds.counting_flow(program, analysis, rows, limits)


def _without_last_parts(program: Program[Document]) -> Program[Document]:
    """Version 3 has added a part to two sums. The program gets the total that changes nothing."""
    try:
        request = next(program)
        while True:
            if (total := _neutral(request)) is None:
                request = program.send((yield request))
            else:
                request = program.send([*(yield request._replace(parts=request.parts[:-1])), total])
    except StopIteration as end:
        result: Document = end.value
        return result


def _neutral(request: Request) -> Array | None:
    last: Part | None = request.parts[-1] if request.parts else None
    if isinstance(last, Levels):
        return np.asarray(np.arange(len(last.values)) % len(LEVELS) == 0, np.int64)
    return np.zeros(2, np.int64) if request.about == cox.SHIFTS else None


def _without(key: str, program: Program[Document]) -> Program[Document]:
    fit = yield from program
    del fit[key]
    return fit


class _AnyClusters(glm.Glm):
    def require_many(self, clusters: int) -> None:
        """Two clusters were enough."""


def _glm(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    program = _AnyClusters(analysis, rows, limits).fit()
    return program if analysis.version > 3 else _without("mean", program)


class _QuantileBins(boosting.Boosting):
    @staticmethod
    def find_edges(columns: Iterable[Array], max_bin: int, rows: int
                   ) -> Program[tuple[list[Array], list[int]]]:
        settled, present = yield from bins.find_intervals(columns, max_bin, rows, lambda sizes: sizes.sum())
        return [bins.edges_of(each, max_bin, np.zeros(each.shape[1], bool)) for each in settled], present


def _boosting(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis.version > 1:
        return boosting.program(analysis, rows, limits)
    return _without("missing", _QuantileBins(analysis, rows, limits).fit())


def _kaplan_meier(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis.version > 2:
        return (yield from _without("outlasting", kaplan_meier.count(analysis, rows, limits)))
    cells = np.zeros((2, len(kaplan_meier.groups_of(analysis)), len(analysis["times"])))
    dropped, total, *rounded = yield Request(
        kaplan_meier.BY_TIME, [counts([0, 0]), counts(cells), *[counts([0])] * (analysis.version > 1)])
    return kaplan_meier.fit_of(analysis, total.reshape(cells.shape), dropped) | (
        {"rounded": bool(rounded[0][0])} if rounded else {})


def _cox(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis["baseline"] != "shared":
        return _stratified(analysis, rows, limits)
    if analysis.version == 1:
        return _first_shared_baseline(analysis, rows, limits)
    program = cox.shared_baseline(analysis, rows, limits)
    return program if analysis.version > 2 else _without("grouped", program)


def _first_shared_baseline(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    design, none = Design(analysis, rows, limits), np.zeros(0, np.intp)
    total, = yield from design.count({analysis["event"]: np.zeros(0)},
                                     [counts(np.zeros(2 * len(analysis["times"])))], [], [])
    censored, events = total.reshape(2, -1)
    shared = SharedTimes(censored, events, np.array(interval_ends(censored, events, analysis["min_events"])))
    fit, _, _ = yield from cox.fit_shared(analysis, design, shared, none, np.zeros(0))
    return fit


def _stratified(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    design, own, events, clusters = yield from cox.count_strata(analysis, rows, limits)
    fit, beta, covariance = yield from cox.fit_strata(analysis, design, own, events)
    if analysis.version < 4:
        return fit
    products = [upper(np.zeros_like(covariance))] if analysis.options.get("errors") else []
    (total,), = yield from add_reals("the sum of the event times", [[0]], beta, WIDE_BITS)
    trend, (spread, *pairs), *meat = yield from add_reals(
        "residuals by time, concordant pairs and products of scores",
        [np.zeros(len(beta)), np.zeros(4), *products], beta, WIDE_BITS)
    fit["pairs"] = [int(each) for each in pairs]
    # These approximate tests are not shown, but the digest of the result covers them.
    if spread > (1e-9 * (float(total) / events)) ** 2:
        scaled = product(covariance, trend)
        fit["hazards"] = (events / spread * np.append(
            scaled * scaled / covariance.diagonal(), product(scaled[None], trend))).tolist()
    if meat:
        covariance = product(product(covariance, symmetric(meat[0])), covariance)
    return fit | {"covariance": cox.unscaled(design, covariance), "clusters": clusters or None}


_PROGRAMS: dict[str, Callable[[Analysis, Rows, Limits], Program[Document]]] = {
    GLM: _glm, COX: _cox, KAPLAN_MEIER: _kaplan_meier, BOOSTING: _boosting, TABLE_ONE: table_one.program}
