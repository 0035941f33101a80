# SPDX-License-Identifier: Apache-2.0
"""How a standing site takes part in an analysis, or in the evaluation of a fitted model."""

from __future__ import annotations

import pathlib
import sys
import time
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from anabranch._base import documents
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import APP, Analysis
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import result_from
from anabranch._questions.analyses.scoring import ModelScorer
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.console import TotalsConsole
from anabranch._questions.totals.subsets import SubsetRule
from anabranch._site import provenance
from anabranch._site.past_runs import NO_RESULT
from anabranch._site.worker_config import WorkerConfig
from anabranch._tables.preparation import Preparation

if TYPE_CHECKING:
    from anabranch._base.memory.process import Meter


def meter_of(limit: int) -> Meter:
    """Measures the memory of an app's own analysis, which no estimate covers."""
    if sys.platform != "linux":
        raise ShareableError("max_memory requires Linux for an app's analysis: remove it from site.yaml")
    from anabranch._base.memory.process import Meter

    return Meter(limit, False)


def subset_rule(config: WorkerConfig, table: pathlib.Path, dataset: str, preparation: Preparation,
                required: Sequence[str]) -> SubsetRule:
    return SubsetRule(table, preparation, required, config.min_pooled_cell or config.min_cell, dataset,
                      pathlib.Path(config.subsets) if config.subsets else None)


def _subsets(config: WorkerConfig, paths: Mapping[str, pathlib.Path], analysis: Analysis,
             dataset: str) -> SubsetRule:
    return subset_rule(config, paths[dataset], dataset, analysis.preparation, kinds.required_of(analysis))


def analyze(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig,
            paths: Mapping[str, pathlib.Path], floor: PrivacyFloor, generator: Analyze | None) -> str:
    """Leaves the result in the run's folder."""
    analysis, limit = Analysis.read(config.input or {}), config.max_memory
    if analysis.dataset not in paths:
        raise RefusalError(f"the analysis needs data.{analysis.dataset} in site.yaml",
                           "ask the site to add that dataset, or choose another one", "permission")
    meter = meter_of(limit) if limit and analysis.kind == APP else None

    def require_budget() -> None:
        if limit and meter and meter.highest() > limit:
            raise ShareableError("the app's analysis has exceeded this site's max_memory")

    read_at, is_masked = time.time(), floor.protection == "masked"
    rows = kinds.rows_of(paths[analysis.dataset], analysis, limit)
    limits = Limits(config.min_cell, is_masked, config.min_pooled_cell,
                    shows_tree_cells=config.shows_tree_cells)
    site = analysis_site(analysis, rows, limits, floor.min_rows, generator, require_budget,
                         _subsets(config, paths, analysis, analysis.dataset), limit)
    # The size of a subset may leave only once the site has remembered that subset.
    is_secret = is_masked or analysis.preparation.criteria or len(rows) < limits.own
    provenance.note_inputs(folder, [analysis.dataset], read_at, None if is_secret else len(rows))
    outcome = site.take_part(invitation, folder / "state", floor, TotalsConsole())
    document = report(analysis, outcome, site.cohort)
    documents.write(folder / "result.json", document)
    if "error" in document:
        (folder / NO_RESULT).touch()
        return f"the analysis has no result: {document['error']}"
    result_from(document).to_csv(folder / "result.csv")
    return "; ".join(["the analysis is complete", *document["notes"]])


def evaluate(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig,
             paths: Mapping[str, pathlib.Path], floor: PrivacyFloor) -> None:
    read_at, given = time.time(), config.input or {}
    dataset, model = given["dataset"], FittedModel.read(given)
    subsets = _subsets(config, paths, model.analysis, dataset)
    subsets.check()
    site = str(invitation.client)
    scorer = ModelScorer(site, folder / "state", model, model.rows(paths[dataset], config.max_memory, site),
                         floor, config.min_cell, config.needs_masks,
                         bool(model.analysis.preparation.criteria))
    subsets.remember()
    provenance.note_inputs(folder, [dataset], read_at)
    scorer.take_part(invitation, TotalsConsole())
