# SPDX-License-Identifier: Apache-2.0
"""The runs without an app at a standing site: which it has opted in to, and how it takes part."""

from __future__ import annotations

import pathlib
import sys
import time
from collections.abc import Mapping
from typing import TYPE_CHECKING

from anabranch._analysis import kinds
from anabranch._analysis.definition import APP, BOOSTING, EVALUATION, Analysis
from anabranch._analysis.limits import Limits
from anabranch._analysis.own_analysis import Analyze
from anabranch._analysis.prediction import FittedModel
from anabranch._analysis.reports import report
from anabranch._analysis.results import result_from
from anabranch._analysis.scoring import ModelScorer, scored
from anabranch._analysis.site import AnalysisSite
from anabranch._apps.site_config import SiteConfig
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._daemon import provenance
from anabranch._totals.tables import normalized
from anabranch._transport.console import Console
from anabranch.errors import AnabranchError
from anabranch.invitation import Invitation
from anabranch.privacy.floor import PrivacyFloor

if TYPE_CHECKING:
    from anabranch._memory.process import Meter


def asked_by(task: str, given: Document | None) -> tuple[Analysis, str, str]:
    """Returns the analysis that is run or scored, the dataset, and the kind that the site must permit."""
    if task == "analysis":
        analysis = Analysis.read(given)
        return analysis, analysis.dataset, analysis.permission
    return FittedModel.read(given).analysis, str((given or {}).get("dataset")), EVALUATION


def refusal(task: str, given: Document | None, config: SiteConfig) -> str | None:
    """Such a run has no code, so the site's lists of columns take the place of an approval."""
    try:
        analysis, dataset, kind = asked_by(task, given)
    except AnabranchError as problem:
        return f"the site may need a newer release for this analysis: {problem}"
    permitted = set(map(normalized, config.analyses.get(dataset, {}).get(kind, ())))
    if others := [name for name in analysis.columns if normalized(name) not in permitted]:
        return f"analyses.{dataset}.{kind} in site.yaml lacks {', '.join(others)}"
    if kind != BOOSTING:
        return None
    for key, own in ("max_depth", "max_tree_depth"), ("max_bin", "max_tree_bins"):
        if analysis[key] > config.trees[own]:
            return f"{key} exceeds {config.trees[own]}, this site's privacy.{own}"
    if (config.min_cell or 1) > 1 and not config.trees["allow_small_tree_cells"]:
        return ("the histograms of trees have cells below privacy.min_cell, which this site has not accepted "
                "(privacy.allow_small_tree_cells)")
    return None


def meter_of(limit: int) -> Meter:
    """Measures the memory of an app's own analysis, which no estimate covers."""
    if sys.platform != "linux":
        raise ShareableError("max_memory requires Linux for an app's analysis: remove it from site.yaml")
    from anabranch._memory.process import Meter

    return Meter(limit, False)


def analyze(invitation: Invitation, folder: pathlib.Path, task: Document, paths: Mapping[str, pathlib.Path],
            floor: PrivacyFloor, generator: Analyze | None) -> str:
    """Leaves the result in the run's folder."""
    analysis, limit = Analysis.read(task["input"]), task["max_memory"]
    if analysis.dataset not in paths:
        raise ShareableError(f"the analysis needs data.{analysis.dataset} in site.yaml")
    meter = meter_of(limit) if limit and analysis.kind == APP else None

    def require_budget() -> None:
        if meter and meter.highest() > limit:
            raise ShareableError("the app's analysis has exceeded this site's max_memory")

    read_at, is_masked = time.time(), floor.protection == "masked"
    rows = kinds.rows_of(paths[analysis.dataset], analysis, limit)
    site = AnalysisSite(analysis, rows, Limits(task["min_cell"], is_masked), floor.min_rows, generator,
                        require_budget)
    is_secret = is_masked or len(rows) < (task["min_cell"] or 1)
    provenance.note_inputs(folder, [analysis.dataset], read_at, None if is_secret else len(rows))
    outcome = site.take_part(invitation, folder / "state", floor, Console())
    document = report(analysis, outcome, site.cohort)
    documents.write(folder / "result.json", document)
    if "error" in document:
        return f"the analysis has no result: {document['error']}"
    result_from(document).to_csv(folder / "result.csv")
    return "; ".join(["the analysis is complete", *document["notes"]])


def evaluate(invitation: Invitation, folder: pathlib.Path, task: Document, paths: Mapping[str, pathlib.Path],
             floor: PrivacyFloor) -> None:
    read_at, dataset = time.time(), task["input"]["dataset"]
    found = scored(FittedModel.read(task["input"]), paths[dataset], task["max_memory"])
    provenance.note_inputs(folder, [dataset], read_at)
    scorer = ModelScorer(str(invitation.client), folder / "state", *found, floor, task["min_cell"],
                         task["needs_masks"])
    scorer.take_part(invitation, Console())
