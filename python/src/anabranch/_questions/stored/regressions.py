# SPDX-License-Identifier: Apache-2.0
"""Versions 1 to 5 of glm and cox."""

from __future__ import annotations

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._protocol.privacy.exact_sums import Part
from anabranch._questions.analyses import cox, glm
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.merged_likelihood import SHIFTS
from anabranch._questions.analyses.newton import product, symmetric, upper
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.strata import Strata
from anabranch._questions.disclosure.isolation import column_of
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.disclosure.relations import View
from anabranch._questions.stored import shared_baseline
from anabranch._questions.stored.design_check import LEVELS, CountedDesign, Levels
from anabranch._questions.stored.steps import without
from anabranch._questions.totals.program import WIDE_BITS, Program, Request, add_reals


class _Glm(glm.Glm):
    design_class = CountedDesign
    design: CountedDesign

    def require_many(self, clusters: int) -> None:
        if self._analysis.version > 4:  # two clusters were enough before
            super().require_many(clusters)


def glm_program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    model = _Glm(analysis, rows, limits)
    program = _with_dropped(model.fit(), model.design)
    return program if analysis.version > 3 else without("mean", program)


def cox_program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    design = CountedDesign(analysis, rows, limits)
    return _with_dropped(shared_baseline.program(analysis, design) if analysis["baseline"] == "shared"
                         else _stratified(analysis, rows, design), design)


def _with_dropped(program: Program[Document], design: CountedDesign) -> Program[Document]:
    """The digest of a result covers the order of its keys."""
    fit = list((yield from program).items())
    place = [key for key, _ in fit].index("nobs") + 1
    return dict([*fit[:place], ("dropped", design.dropped), *fit[place:]])


def _stratified(analysis: Analysis, rows: Rows, design: CountedDesign) -> Program[Document]:
    own = Strata(analysis, rows, np.zeros(0), np.zeros(0))
    responses = [column_of(name, rows[name]) for name in map(analysis.options.get, ("time", "event", "entry"))
                 if name]
    events, *clusters = yield from design.count_with(1 + ("cluster" in analysis.options), [
        View(design.terms, responses, np.arange(0)),
        View([*design.terms, *own.indicators()], [], np.arange(0), within_sites=True)])
    design.clusters = sum(clusters)
    design.require_two_clusters()
    if analysis.version > 4:
        glm.require_many_clusters(analysis, design.clusters, len(design.names))
    cox.require_events(analysis, events)
    yield from design.standardize({})
    fit, beta, covariance = yield from cox.fit_strata(analysis, design, own, events)
    if analysis.version > 4:
        return (yield from cox.with_tests(design, own, fit, beta, covariance))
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
    return fit | {"covariance": cox.unscaled(design, covariance), "clusters": design.clusters or None}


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
    return np.zeros(2, np.int64) if request.about == SHIFTS else None


