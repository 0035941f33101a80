# SPDX-License-Identifier: Apache-2.0
"""How a standing site takes part in statistics, an analysis, or in the evaluation of a fitted model."""

from __future__ import annotations

import dataclasses
import pathlib
import sys
import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from anabranch._base import documents
from anabranch._base.presence import exists
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import APP, Analysis
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.answered_cuts import FOLDER, AnsweredCuts
from anabranch._questions.disclosure.answered_rows import AnsweredRows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.evaluations import fitted_models
from anabranch._questions.site import QuestionSite
from anabranch._questions.statistics import Statistics
from anabranch._questions.totals.console import TotalsConsole
from anabranch._questions.totals.prepared_query import preparation_of, read_query
from anabranch._questions.totals.turn import Turn, take_turn
from anabranch._site import provenance, site_sets
from anabranch._site.past_runs import NO_RESULT
from anabranch._site.worker_config import COMPLETE, WorkerConfig

if TYPE_CHECKING:
    from anabranch._base.memory.process import Meter


def meter_of(limit: int) -> Meter:
    """Measures the memory of an app's own analysis, which no estimate covers."""
    if sys.platform != "linux":
        raise ShareableError("max_memory requires Linux for an app's analysis: remove it from site.yaml")
    from anabranch._base.memory.process import Meter

    return Meter(limit, False)


def limits_of(config: WorkerConfig, floor: PrivacyFloor) -> Limits:
    cuts = AnsweredCuts(pathlib.Path(config.subsets).with_name(FOLDER)) if config.subsets else None
    return Limits(config.min_cell, floor.protection == "masked", config.min_pooled_cell,
                  shows_own=config.shows_own, shows_tree_cells=config.shows_tree_cells, answered_cuts=cuts)


def memory_of(config: WorkerConfig, table: pathlib.Path, dataset: str) -> AnsweredRows:
    return AnsweredRows(table, dataset, pathlib.Path(config.subsets) if config.subsets else None)


def _shared_rows(rows: int, is_whole_table: bool, limits: Limits) -> int | None:
    """The number for the provenance. That of a subset could differ from another by a few rows."""
    return rows if is_whole_table and not limits.is_masked and rows >= limits.own else None


def take_part(site: QuestionSite, invitation: Invitation, folder: pathlib.Path, config: WorkerConfig,
              floor: SharedFloor) -> documents.Document:
    """Returns the "result" or the "error" at the end of the run."""
    if config.shared_run is None:
        return site.take_part(invitation, folder / "state", floor, TotalsConsole())
    return take_turn(site, Turn(**config.turn) if config.turn else None, invitation, folder / "state", floor,
                     config.shared_run, lambda: exists(folder / COMPLETE), TotalsConsole())


def summarize(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig,
              paths: Mapping[str, pathlib.Path], floor: SharedFloor) -> str:
    query, read_at, limits = read_query(config.input or {}), time.time(), limits_of(config, floor)
    table = paths[query.dataset]
    own = Statistics(table, query, limits, floor.min_rows, memory_of(config, table, query.dataset), folder)
    provenance.note_inputs(folder, [query.dataset], read_at,
                           _shared_rows(own.rows, not preparation_of(query).criteria, limits))
    site = QuestionSite(own.program, limits, own.digest, on_sites=site_sets.clearance_in(folder))
    outcome = take_part(site, invitation, folder, config, floor)
    if "error" in outcome:
        (folder / NO_RESULT).touch()
    return outcome.get("error") or "the statistics are complete"


def analyze(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig,
            paths: Mapping[str, pathlib.Path], floor: SharedFloor, generator: Analyze | None,
            app_memory: Callable[[], int] = lambda: 0) -> str:
    """Leaves the result in the run's folder. app_memory: returns the peak of the app's process in bytes"""
    analysis, limit = Analysis.read(config.input or {}), config.max_memory
    if analysis.dataset not in paths:
        raise RefusalError(f"the analysis needs data.{analysis.dataset} in site.yaml",
                           "ask the site to add that dataset, or choose another one", "permission")
    meter = meter_of(limit) if limit and analysis.kind == APP else None

    def require_budget() -> None:
        if limit and meter and max(meter.highest(), meter.used() + app_memory()) > limit:
            raise ShareableError("the app's analysis has exceeded this site's max_memory")

    read_at, limits, table = time.time(), limits_of(config, floor), paths[analysis.dataset]
    rows = kinds.rows_of(table, analysis, limit, memory_of(config, table, analysis.dataset))
    site = analysis_site(analysis, rows, limits, floor.min_rows, generator, require_budget, limit,
                         site_sets.clearance_in(folder))
    provenance.note_inputs(folder, [analysis.dataset], read_at, _shared_rows(
        len(rows), not (analysis.preparation.criteria or rows.dropped), limits))
    outcome = take_part(site, invitation, folder, config, floor)
    document = report(analysis, outcome, site.cohort)
    documents.write(folder / "result.json", document)
    if "error" in document:
        (folder / NO_RESULT).touch()
        return f"the analysis has no result: {document['error']}"
    result_from(document).to_csv(folder / "result.csv")
    return "; ".join(["the analysis is complete", *document["notes"]])


def evaluate(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig,
             paths: Mapping[str, pathlib.Path], floor: SharedFloor) -> None:
    read_at, given = time.time(), config.input or {}
    dataset, model = given["dataset"], FittedModel.read(given)
    rows = dataclasses.replace(model.rows(paths[dataset], config.max_memory, str(invitation.client)),
                               memory=memory_of(config, paths[dataset], dataset))
    site = fitted_models.site_of(model, rows, floor, limits_of(config, floor), site_sets.clearance_in(folder))
    provenance.note_inputs(folder, [dataset], read_at)
    take_part(site, invitation, folder, config, floor)
