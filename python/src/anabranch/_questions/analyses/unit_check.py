# SPDX-License-Identifier: Apache-2.0
"""Stops an analysis, or the evaluation of its model, if a column has another unit at some site."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Mapping, Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._questions.analyses.definition import (
    BINARY,
    BOOSTING,
    COX,
    GLM,
    MULTICLASS,
    TABLE_ONE,
    Analysis,
)
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.totals import units
from anabranch._questions.totals.program import FitError, Program, together
from anabranch._tables.preparation import SITE
from anabranch._tables.tables import CHUNK_CELLS

PROFILES = "profiles"  # in a fit, the sum of the sites' profiles of each column
LATEST = 50  # sums before the check. The disclosure rules on the rows of all sites take fewer


@dataclasses.dataclass(frozen=True)
class MeasuredRows(Rows):
    """inputs: of the columns that `derive` and `where` have read"""

    inputs: Mapping[str, units.Magnitudes] = dataclasses.field(default_factory=dict)


def measured(source: Any, analysis: Analysis, rows: Rows) -> Rows:
    return MeasuredRows(**vars(rows), inputs=units.measure_inputs(
        source, analysis.preparation, _checked(analysis), [_logarithm(analysis)]))


def _checked(analysis: Analysis) -> list[str]:
    options = analysis.options
    has_labels = options.get("family", options.get("objective")) in ("binomial", BINARY, MULTICLASS)
    others = {SITE, *analysis.categories, *map(options.get, ["cluster", "event", *["outcome"] * has_labels])}
    return units.checked(analysis.preparation, [name for name in analysis.columns if name not in others],
                         analysis.differs_by_site)


def _logarithm(analysis: Analysis) -> str:
    """The offset, if it is the logarithm of an exposure."""
    return analysis.options.get("offset") or "" if analysis.options.get("family") != "gaussian" else ""


def _comparison(analysis: Analysis, rows: Rows, limits: Limits) -> units.Comparison:
    inputs, columns = rows.inputs if isinstance(rows, MeasuredRows) else {}, {}
    for name in _checked(analysis):
        columns[name] = own = inputs.get(name, units.Magnitudes(name == _logarithm(analysis)))
        for start in range(0, len(rows), CHUNK_CELLS) if name not in inputs else ():
            own.add(rows[name][start:start + CHUNK_CELLS])
    events = {}
    if duration := analysis.options.get("time") or _logarithm(analysis):
        counted = rows[analysis.options.get("event") or analysis["outcome"]]
        counted = counted > 0 if analysis.causes else counted
        events = dict.fromkeys(analysis.preparation.sources([duration]), (float(counted.sum()), len(rows)))
    return units.Comparison(columns, limits.pooled, limits.own, events)


def with_check(program: Program[Document], analysis: Analysis, rows: Rows, limits: Limits
               ) -> Program[Document]:
    """Adds two sums, at the end or early in a long analysis. They never precede the disclosure rules."""
    names, profiles = _checked(analysis), dict[str, list[int]]()
    if not names:
        return (yield from program)
    comparison = _comparison(analysis, rows, limits)  # before an app can change the rows

    # Table 1, trees and imputations also take columns that only some sites fill.
    has_gaps = (analysis.kind in (TABLE_ONE, BOOSTING)
                or "missing" in analysis.options) and analysis.version > 5

    def compare() -> Program[Any]:
        found, totals = yield from comparison.check(limits.passes if has_gaps else None)
        if found:
            raise FitError(units.explanation(found))
        profiles.update(totals)

    check = compare()  # which runs only once
    # The pooled tests of a design can take more sums, and the fit that follows is short.
    is_regression = (analysis.kind in (GLM, COX) or "weights" in analysis.options) and analysis.version > 5
    if has_gaps and analysis.kind == TABLE_ONE:
        fit: Document = (yield from together([program, check]))[0]
        return fit
    try:
        request = next(program)
        for step in itertools.count():
            if step == LATEST and not is_regression:
                yield from check
            request = program.send((yield request))
    except StopIteration as end:
        result: Document = end.value
    except FitError:
        yield from check  # another unit may be the cause
        raise
    yield from check
    return result | {PROFILES: profiles} if "outcome" in analysis.options else result


def require_as_fitted(source: Any, analysis: Analysis, rows: Rows, profiles: Mapping[str, Sequence[int]]
                      ) -> None:
    """Compares the rows of an evaluation with those of the sites that have fitted the model."""
    comparison = _comparison(analysis, measured(source, analysis, rows), NO_LIMITS)
    if found := [name for name in _checked(analysis)
                 if comparison.is_far(name, units.Profile(*profiles.get(name, ())))]:
        raise ShareableError(
            f"{units.quoted(found)} {'seem' if found[1:] else 'seems'} to have another unit at this site "
            "than where the model was fitted: convert it with `multiply` and `add` in site.yaml. If the "
            "sites really differ so much, fit the model again with "
            f"differs_by_site: [{', '.join(found[:units.MAX_NAMES])}]")
