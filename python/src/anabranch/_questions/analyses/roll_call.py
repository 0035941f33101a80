# SPDX-License-Identifier: Apache-2.0
"""Tells which sites add no rows to an analysis."""

from __future__ import annotations

from collections.abc import Sequence

from anabranch._base.shareable import ShareableError
from anabranch._questions.analyses.definition import TABLE_ONE, Analysis
from anabranch._questions.disclosure.limits import FEWEST_SITES, Limits
from anabranch._questions.totals import units
from anabranch._questions.totals.program import Program, Request, counts
from anabranch._tables.preparation import SITE

MORE_ROWS = "check that the columns are measured there, widen any groups or criteria, or ask for lower limits"


def empty_sites(analysis: Analysis, rows: int, limits: Limits) -> Program[list[str]]:
    """Raises ShareableError if too few sites are left, because one that adds only zeros hides nobody."""
    sites = limits.seat.sites
    answers, = yield Request("whether the site adds any rows", [counts(limits.seat.slots([rows > 0]))])
    empty = [name for name, has_rows in zip(sites, answers, strict=True) if not has_rows]
    # The run ends before its check of units, and another unit can make a criterion exclude every row.
    bounded = sorted(units.selecting(analysis.preparation))
    advice = f". If where excludes their rows, check the unit of {units.quoted(bounded)}" if bounded else ""
    if len(empty) == len(sites):
        raise ShareableError("no site has a complete row: leave out the columns that are not measured"
                             + advice)
    if len(sites) - len(empty) < limits.terms.sites:
        raise ShareableError(f"secure aggregation needs {FEWEST_SITES} sites with complete rows, and "
                             f"{_subject(empty)} none: add sites, or leave out the columns that are not "
                             f"measured there{advice}")
    limits.seat.on_sites([name for name in sites if name not in empty])
    return empty


def note(analysis: Analysis, empty: Sequence[str]) -> str:
    if analysis.kind == TABLE_ONE and analysis.version < 6:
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
