# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of glm and cox."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses import (
    cox,
    glm,
)
from anabranch._questions.analyses.definition import (
    Analysis,
)
from anabranch._questions.analyses.design import Design
from anabranch._questions.analyses.disclosure import LEVELS, Levels
from anabranch._questions.analyses.newton import product, symmetric, upper
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.shared_times import SharedTimes, interval_ends
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.stored.steps import without
from anabranch._questions.totals.program import WIDE_BITS, Program, Request, add_reals, counts


class _AnyClusters(glm.Glm):
    def require_many(self, clusters: int) -> None:
        """Two clusters were enough."""


def glm_program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis.version > 4:
        return glm.program(analysis, rows, limits)
    program = _AnyClusters(analysis, rows, limits).fit()
    return program if analysis.version > 3 else without("mean", program)


def cox_program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    if analysis.version > 4:
        return cox.program(analysis, rows, limits)
    if analysis["baseline"] != "shared":
        return _stratified(analysis, rows, limits)
    if analysis.version == 1:
        return _first_shared_baseline(analysis, rows, limits)
    program = cox.shared_baseline(analysis, rows, limits)
    return program if analysis.version > 2 else without("grouped", program)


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


def without_last_parts(program: Program[Document]) -> Program[Document]:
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


