# SPDX-License-Identifier: Apache-2.0
"""The result of a study: the document that is stored, and what users get."""

from __future__ import annotations

import warnings
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._base.tabulation import aligned, lines_of
from anabranch._questions import statistics
from anabranch._questions.analyses import reports
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.results import AnalysisResult, result_from
from anabranch._questions.evaluations import report as evaluations
from anabranch._questions.studies.definition import Evaluation, Study
from anabranch._questions.studies.stored import ANALYSIS, STATISTICS, STUDY, is_study
from anabranch._questions.totals.summary import as_frame, printed_rows
from anabranch.errors import AnabranchError, AnabranchWarning


def report(study: Study, outcome: Document, sites: Sequence[str]) -> Document:
    """Each "result" is the document that its analysis would have as a run of its own."""
    known = {"kind": STUDY, "version": study.version, "sites": sorted(sites), "notes": []}
    if "error" in outcome:
        return known | {"error": outcome["error"]}
    entries, notes = list[Document](), dict[str, list[str]]()  # the analyses by note
    for name, entry in study.entries.items():
        own, question = outcome["result"][name], entry.question
        if "error" in own:
            result: Document = {"error": own["error"], "notes": []}
        elif isinstance(question, Analysis):
            result = reports.report(question, own, sites)
        elif isinstance(question, Evaluation):
            result = evaluations.report(own["result"], sites, question.label, question.dataset)
        else:
            result = statistics.document_of(own, sites)
        entries.append({"name": name, "task": entry.task, "result": result})
        for note in dict.fromkeys(result["notes"]):
            notes.setdefault(note, []).append(name)
    failed = [f"{each['name']} has no result: {each['result']['error']}"
              for each in entries if "error" in each["result"]]
    title = f"Study of {len(entries)} {'analyses' if entries[1:] else 'analysis'}"
    return known | {"title": title + f", {len(failed)} without a result" * bool(failed), "analyses": entries,
                    "notes": [*failed, *(f"{', '.join(names)}: {note}" for note, names in notes.items())]}


class _NoResultError(AnabranchError, KeyError):
    __str__ = AnabranchError.__str__  # that of KeyError would quote the message


class StudyResult(Mapping[str, Any]):
    """The result of a study, which maps the name of each analysis to its result. See docs/studies.md.

    A result is an `AnalysisResult`, or the pandas DataFrame of `Runs.statistics` or `Runs.evaluation`. An
    analysis without a result is not among the keys, and looking it up raises AnabranchError with the cause.

    Attributes:
        errors: A dict with the cause for each analysis that has no result.
        sites: The names of the study's sites.
        notes: The warnings, each with the names of the analyses that have it.
        outdated: The names of the sites that have reported a change of their table since the study has run.
    """

    def __init__(self, document: Document) -> None:
        self._document = reports.require_result(document)
        self._entries = {each["name"]: each for each in document["analyses"]}
        self.errors: dict[str, str] = {name: each["result"]["error"] for name, each in self._entries.items()
                                       if "error" in each["result"]}
        self.sites: list[str] = document["sites"]
        self.notes: list[str] = document["notes"]
        self.outdated: list[str] = document.get("outdated", [])

    def __getitem__(self, name: str) -> Any:
        if name not in self._entries:
            raise _NoResultError(f"the study has no analysis {name!r}. It has {', '.join(self._entries)}")
        if name in self.errors:
            raise _NoResultError(f"{name} has no result: {self.errors[name]}")
        task, result = self._entries[name]["task"], self._entries[name]["result"]
        return (result_from(result) if task == ANALYSIS else as_frame(result) if task == STATISTICS
                else evaluations.as_frame([result]))

    def __iter__(self) -> Iterator[str]:
        return (name for name in self._entries if name not in self.errors)

    def __len__(self) -> int:
        return len(self._entries) - len(self.errors)

    def summary(self) -> str:
        """Returns all results as text to print."""
        return "\n\n".join([printable(f"{self._document['title']}, at {', '.join(self.sites)}"),
                            *(f"Warning: {printable(note)}" for note in self.notes[:bool(self.outdated)]),
                            *(f"==== {name}\n{_summary(each)}" for name, each in self._entries.items())])

    def __repr__(self) -> str:
        return self.summary()


def _summary(entry: Document) -> str:
    if "error" in (result := entry["result"]):
        return f"No result: {printable(result['error'])}"
    if entry["task"] == ANALYSIS:
        return result_from(result).summary()
    lines = lines_of(printed_rows(result, "table")) if entry["task"] == STATISTICS else result["row"]
    flow = ["", *aligned(lines_of(result["flow"]))] if "flow" in result else []
    return "\n".join([*aligned(lines), *flow, *(f"\nWarning: {printable(note)}" for note in result["notes"])])


def result_for(document: Document) -> AnalysisResult | StudyResult:
    return StudyResult(document) if is_study(document) else result_from(document)


def announced(document: Document, stacklevel: int = 3) -> AnalysisResult | StudyResult:
    """Also raises the notes as warnings, at the caller of a public function."""
    result = result_for(document)
    for note in result.notes:
        warnings.warn(note, AnabranchWarning, stacklevel=stacklevel)
    return result
