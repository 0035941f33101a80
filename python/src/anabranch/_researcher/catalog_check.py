# SPDX-License-Identifier: Apache-2.0
"""Checks a question against the catalogs of its sites, as the server has put them side by side."""

from __future__ import annotations

import difflib
import time
import warnings
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import NamedTuple

from anabranch._base.documents import Document
from anabranch._questions.analyses import unit_check
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.studies.definition import Evaluation, Study
from anabranch._questions.totals.prepared_query import compared, preparation_of
from anabranch._questions.totals.query import Query
from anabranch._researcher.sites import description
from anabranch._tables.tables import caseless, normalized
from anabranch.errors import AnabranchError, AnabranchWarning

# A site that has just changed its table or its site.yaml needs about two seconds to tell the server.
GRACE_SECONDS, LOOK_SECONDS = 3.0, 0.5
MAX_FAULTS, MAX_NAMES = 8, 12


class Need(NamedTuple):
    """columns: those of the table that a question reads. measured: those of them whose unit matters"""

    dataset: str
    columns: Collection[str]
    measured: Collection[str]

    @staticmethod
    def of(question: Query | Analysis | Evaluation) -> Need:
        if isinstance(question, Query):
            preparation = preparation_of(question)
            names = [*(each.name for each in question.columns), *preparation.selecting]
            return Need(question.dataset, preparation.sources(names), compared(question))
        analysis = question.analysis if isinstance(question, Evaluation) else question
        return Need(question.dataset, analysis.sources, unit_check._checked(analysis))


def needs_of(question: Query | Analysis | Evaluation | Study) -> list[Need]:
    if isinstance(question, Study):
        return [Need.of(each.question) for each in question.entries.values()]
    return [Need.of(question)]


def require_fit(needs: Collection[Need], catalogs: Document, ask_again: Callable[[], Document]) -> None:
    """Raises AnabranchError for what cannot work, and warns of other mismatches.

    catalogs: only those of the question's sites that are online
    """
    deadline = time.monotonic() + GRACE_SECONDS
    while faults := list(dict.fromkeys(fault for need in needs for fault in _faults(need, catalogs))):
        if time.monotonic() >= deadline:
            more = [f"and {len(faults) - MAX_FAULTS} more"] * (len(faults) > MAX_FAULTS)
            raise AnabranchError("\n  ".join([
                "the question does not fit the sites' catalogs, which 'anabranch run sites --columns' shows:",
                *faults[:MAX_FAULTS], *more]))
        time.sleep(LOOK_SECONDS)
        catalogs = ask_again()
    for doubt in dict.fromkeys(doubt for need in needs for doubt in _doubts(need, catalogs)):
        warnings.warn(doubt, AnabranchWarning, stacklevel=5)


def _faults(need: Need, catalogs: Document) -> Iterator[str]:
    places: dict[tuple[str, str], list[str]] = {}  # the sites, by what they lack and what they have instead
    for site in catalogs["sites"]:
        for fault in _lacking(need, site, catalogs) if site["datasets"] else ():
            places.setdefault(fault, []).append(site["name"])
    for (what, instead), sites in places.items():
        yield (f"{', '.join(sites)} {'offer' if sites[1:] else 'offers'} you no {what}. {instead} Correct "
               "the name, or ask the site to permit it")
    for name, row in _rows(need.dataset, need.measured, catalogs):
        if "unit" in row["mismatches"]:
            yield (f"the column {name!r} has different units: {_by_site(row['sites'])}. Ask a site to "
                   "convert it with `multiply` and `unit` in site.yaml, or list it under differs_by_site")


def _lacking(need: Need, site: Document, catalogs: Document) -> Iterator[tuple[str, str]]:
    if need.dataset not in site["datasets"]:
        yield f"dataset {need.dataset!r}", _nearest(need.dataset, site["datasets"])
    elif need.dataset not in site["incomplete"]:
        cells = {row["column"]: cell for row in catalogs["columns"]
                 if row["dataset"] == need.dataset and (cell := row["sites"].get(site["name"]))}
        in_any_case = {caseless(name) for name, cell in cells.items() if cell["ignoresCase"]}
        for name in need.columns:
            if normalized(name) not in cells and caseless(name) not in in_any_case:
                yield f"column {name!r} in {need.dataset}", _nearest(name, cells)


def _nearest(name: str, known: Collection[str]) -> str:
    spellings = {caseless(each): each for each in known}
    if close := difflib.get_close_matches(caseless(name), spellings, 3):
        return f"The nearest {'names are' if close[1:] else 'name is'} " + ", ".join(
            repr(spellings[each]) for each in close) + "."
    ranked = difflib.get_close_matches(caseless(name), spellings, MAX_NAMES, 0)
    listed = ", ".join(repr(spellings[each]) for each in ranked) or "none"
    return f"No name is close to it, among {listed}{' and others' * (len(spellings) > MAX_NAMES)}."


def _doubts(need: Need, catalogs: Document) -> Iterator[str]:
    """The rows decide about these, so the run may still succeed."""
    for name, row in _rows(need.dataset, need.columns, catalogs):
        if {"type", "categories"} & set(row["mismatches"]):
            yield (f"the column {name!r} differs between the sites' catalogs: {_by_site(row['sites'])}. A "
                   "site can map its codes with `values` in site.yaml")


def _rows(dataset: str, names: Collection[str], catalogs: Document) -> Iterator[tuple[str, Document]]:
    rows = {row["column"]: row for row in catalogs["columns"] if row["dataset"] == dataset}
    similar = {caseless(name): row for name, row in rows.items()}
    for name in names:
        if row := rows.get(normalized(name)) or similar.get(caseless(name)):
            yield name, row


def _by_site(cells: Mapping[str, Document]) -> str:
    sites: dict[str, list[str]] = {}
    for site, cell in cells.items():
        sites.setdefault(description(cell), []).append(site)
    return "; ".join(f"{text} at {', '.join(names[:MAX_NAMES])}" for text, names in sites.items())
