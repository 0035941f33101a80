# SPDX-License-Identifier: Apache-2.0
"""The first sum of a run. It tells which sites add no rows, or group times."""

from __future__ import annotations

from collections.abc import Sequence

from anabranch._base.shareable import ShareableError
from anabranch._protocol.privacy.exact_sums import Runs, integers
from anabranch._questions.analyses.definition import TABLE_ONE, Analysis
from anabranch._questions.totals import units
from anabranch._questions.totals.digits import FEWEST_MASKED
from anabranch._questions.totals.program import Request, counts
from anabranch._tables.preparation import SITE

HAS_ROWS, IS_EMPTY, IS_GROUPED = 1, 2, 3
MORE_ROWS = "check that the columns are measured there, widen any groups or criteria, or ask for lower limits"


def request(cohort: Sequence[str], site: str, has_rows: bool, is_grouped: bool = False) -> Request:
    own = IS_GROUPED if is_grouped else HAS_ROWS if has_rows else IS_EMPTY
    return Request("whether the site adds any rows",
                   [counts([own * (name == site) for name in sorted(cohort)])])


def empty_sites(runs: Runs, cohort: Sequence[str]) -> list[str]:
    return _answering(IS_EMPTY, runs, cohort)


def grouped_sites(runs: Runs, cohort: Sequence[str]) -> list[str]:
    return _answering(IS_GROUPED, runs, cohort)


def _answering(wanted: int, runs: Runs, cohort: Sequence[str]) -> list[str]:
    answers, = integers(runs, [counts([0] * len(cohort))])
    if not set(answers.tolist()) <= {HAS_ROWS, IS_EMPTY, IS_GROUPED}:
        raise ShareableError("a sum lacks some of the run's sites: submit the analysis again")
    return [name for name, answer in zip(sorted(cohort), answers, strict=True) if answer == wanted]


def require_enough(analysis: Analysis, empty: Sequence[str], cohort: Sequence[str], is_masked: bool) -> None:
    """A site that adds only zeros hides nobody's numbers."""
    # The run ends before its check of units, and another unit can make a criterion exclude every row.
    bounded = sorted(units.selecting(analysis.preparation))
    advice = f". If where excludes their rows, check the unit of {units.quoted(bounded)}" if bounded else ""
    if len(empty) == len(cohort):
        raise ShareableError((
            f"{_too_few(analysis, empty)}: {MORE_ROWS}" if analysis.kind == TABLE_ONE else
            "no site has a complete row: leave out the columns that are not measured") + advice)
    if is_masked and empty and len(cohort) - len(empty) < FEWEST_MASKED:
        if analysis.kind == TABLE_ONE:
            raise ShareableError(f"secure aggregation needs {FEWEST_MASKED} sites that add rows to Table 1, "
                                 f"and {_too_few(analysis, empty)}: add sites, {MORE_ROWS}{advice}")
        raise ShareableError(f"secure aggregation needs {FEWEST_MASKED} sites with complete rows, and "
                             f"{_subject(empty)} none: add sites, or leave out the columns that are not "
                             f"measured there{advice}")


def note(analysis: Analysis, empty: Sequence[str]) -> str:
    if analysis.kind == TABLE_ONE:
        return (f"{_too_few(analysis, empty)}, so the table rests on the other sites. To change that, "
                f"{MORE_ROWS}")
    if analysis.preparation.criteria:
        return (f"{_subject(empty)} no complete row that meets the criteria, so the result rests on the "
                "other sites. Check that the columns are measured there, with the same values and units")
    return (f"{_subject(empty)} no complete row, so the result rests on the other sites. To change that, "
            "leave out the columns that are not measured there")


def _too_few(analysis: Analysis, sites: Sequence[str]) -> str:
    """The first sum does not tell a site without rows from one that leaves them all out."""
    each = " in each group" * (analysis["group"] not in (None, SITE))
    return f"{_subject(sites)} too few rows{each} for the privacy limits there"


def _subject(sites: Sequence[str]) -> str:
    return f"{', '.join(sites)} {'have' if sites[1:] else 'has'}"
