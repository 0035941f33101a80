# SPDX-License-Identifier: Apache-2.0
"""The results of runs that train no model, decoded from their totals or sums."""

from __future__ import annotations

import contextlib

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._researcher.run import Run, explanation, is_complete
from anabranch._researcher.scores import metrics_of
from anabranch.errors import AnabranchError
lazy from anabranch._questions import statistics
lazy from anabranch._questions.analyses.reports import with_current_notes
lazy from anabranch._questions.disclosure.limits import FEWEST_SITES
lazy from anabranch._questions.stored import limit_notes
lazy from anabranch._questions.stored.digits import CONTRIBUTORS, Totals
lazy from anabranch._questions.stored.statistics import INTERPOLATED, layout_of, summarize
lazy from anabranch._questions.totals.prepared_query import read_query
lazy from anabranch._questions.totals.query import LAYOUT, Query
lazy from anabranch._questions.totals.summary import PERCENTILES
lazy from anabranch._researcher import analyses, evaluations
lazy from anabranch._researcher.stored_totals import totals_of


def result_of(run: Run, task: str) -> Document:
    """Decodes a finished run once. The dashboard reads the file that this writes.

    For an analysis without a result, it raises the cause.
    """
    result = _document_of(run, task)
    if "error" in result or run.state != "finished":
        raise AnabranchError(f"run {run.id} has no result (failed): {result.get('error', run.reason)}")
    return result


def _document_of(run: Run, task: str) -> Document:
    if run.task != task:
        raise AnabranchError(f"the task of run {run.id} is {run.task}, not {task}")
    if not is_complete(run):
        reason = explanation(run) or f"wait for it with 'anabranch run show {run.id} --wait'"
        raise AnabranchError(f"run {run.id} has no result ({run.phase}): {reason}")
    file = run._file("result.json")
    if exists(file):
        stored = documents.read(file)
        return with_current_notes(stored) if task == "analysis" else stored
    result = {"analysis": analyses.decode, "evaluation": evaluations.decode}.get(task, _of_statistics)(run)
    with contextlib.suppress(AnabranchError):  # the folder may be a read-only backup
        documents.write(file, result)
    return result


def _of_statistics(run: Run) -> Document:
    reports = [report for report in run.reports() if report["outcome"] == "COMPLETED"]
    rounds = [{each["clientId"]: metrics_of(each) for each in report["contributions"]} for report in reports]
    asked = documents.read(run._file("input.json"))
    if (query := read_query(asked)).layout == LAYOUT:
        return statistics.replay(query, analyses.stored_sums(run), run._summed_sites())
    layout = layout_of(query)
    if not layout.is_complete(totals := totals_of(run, layout)):
        raise AnabranchError(f"run {run.id} was ended before its totals were complete: submit it again")
    cohorts = [report["cohort"]["clientIds"] for report in reports]
    cohorts += cohorts[-1:] * (len(totals) - len(cohorts))  # streamed sums share a round and its sites
    result = {**summarize(query, totals, cohorts), "sites": sorted(rounds[0])}
    if asked.get("layout") == 1:
        result["notes"].append(f"run {run.id} had a site or server of release 0.3, so {INTERPOLATED}")
    if others := next((each for each in rounds if each.keys() != rounds[0].keys()), None):
        _drop_later_rounds(query, result)
        result["notes"].append(
            f"run {run.id} has no quantiles and no automatic histograms, because its sites have changed "
            f"after the first round: submit it again with --sites {','.join(sorted(others))}")
    if absent := sorted(run.sites.keys() - set(result["sites"])):
        result["notes"].append(f"run {run.id} lacks the data of {', '.join(absent)}")
    if run.effective_settings["protection.kind"] == "masked":
        result["notes"] += _barely_masked(run, result, totals)
    return result


def _drop_later_rounds(query: Query, result: Document) -> None:
    """They have searched the rows of some sites for the ranks and ranges of others."""
    for column, found in zip(query.columns, result["columns"], strict=True):
        if found.get("variance"):
            found.update({f"{percent}%": None for percent in PERCENTILES})
        if column.is_automatic:
            for key in "edges", "counts", "below", "above":
                found.pop(key, None)


def _barely_masked(run: Run, result: Document, totals: list[Totals]) -> list[str]:
    """The job counts a site that withholds its values among those that hide each other."""
    columns = limit_notes.barely_masked(result)
    if columns or any(0 < each[CONTRIBUTORS][0] < FEWEST_SITES for each in totals):
        return [f"fewer than {FEWEST_SITES} sites sent {', '.join(columns) or 'totals'} in run {run.id}, so "
                "secure aggregation has not hidden their values"]
    return []
