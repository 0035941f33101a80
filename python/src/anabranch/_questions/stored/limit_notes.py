# SPDX-License-Identifier: Apache-2.0
"""Tells the reader of a statistics run what the sites' limits have changed."""

from __future__ import annotations

import collections
from collections.abc import Sequence
from typing import NamedTuple

from anabranch._base.documents import Document
from anabranch._questions.disclosure.limits import FEWEST_SITES
from anabranch._questions.stored.digits import Totals, flagged

MOST_NAMED = 20


class Limits(NamedTuple):
    """The sites that have set each flag of a column, and the largest error in rows."""

    column: str
    withheld: tuple[str, ...]
    reduced: tuple[str, ...]
    grouped: tuple[str, ...]
    error: int

    @staticmethod
    def of(column: str, rounds: Sequence[Totals], cohorts: Sequence[Sequence[str]]) -> Limits:
        def sites(flag: str) -> tuple[str, ...]:
            return tuple(sorted({site for totals, cohort in zip(rounds, cohorts, strict=False)
                                 for site in flagged(totals.get(f"{column}: {flag}", [0])[0], cohort)}))

        return Limits(column, sites("withheld"), sites("reduced"), sites("grouped"),
                      max(totals.get(f"{column}: error", [0])[0] for totals in rounds))

    def fields(self) -> Document:
        return {"withheld": list(self.withheld), "partly_withheld": list(self.reduced),
                "grouped": list(self.grouped), "max_error": self.error}


def barely_masked(result: Document) -> list[str]:
    """Returns the quoted names of the columns that too few sites have sent for masks to hide them."""
    return [repr(each["column"]) for each in result.get("columns", ())
            if 0 < len(set(result["sites"]) - set(each.get("withheld", ()))) < FEWEST_SITES]


def notes_of(columns: Sequence[Limits]) -> list[str]:
    """One note for all columns that the same sites have treated alike."""
    notes = []
    for flag, text in {
        "withheld": "{sites} withheld {columns}, for too few values or too few that differ from the rest "
                    "(privacy.min_rows, privacy.min_cell). The results are of the other sites",
        "reduced": "{sites} withheld a few values of {columns}, to hide a small count (privacy.min_cell). "
                   "They count as missing, and each column's max_error bounds the effect (at most "
                   "{error:,} rows)",
        "grouped": "{sites} grouped values of {columns} (privacy.min_cell), so histograms and quantiles are "
                   "approximate: fewer than {error:,} rows are on the wrong side of an edge or a quantile",
    }.items():
        alike = collections.defaultdict(list)
        for column in columns:
            alike[getattr(column, flag)].append(column)
        for sites, own in alike.items():
            names = ", ".join(repr(each.column) for each in own[:MOST_NAMED])
            more = f" and {len(own) - MOST_NAMED:,} more columns" if len(own) > MOST_NAMED else ""
            notes += [text.format(sites=", ".join(sites), columns=names + more,
                                  error=max(each.error for each in own))] if sites else []
    return notes
