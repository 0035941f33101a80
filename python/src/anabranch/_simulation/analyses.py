# SPDX-License-Identifier: Apache-2.0
"""An analysis on one machine."""

from __future__ import annotations

import os
import secrets
import warnings
from collections.abc import Iterable, Mapping
from typing import Any

from anabranch._apps.analyses import generator_of
from anabranch._apps.folder import AppFolder, extra_of
from anabranch._base.shareable import ShareableError
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import COX, GLM, Analysis
from anabranch._questions.analyses.given import Given
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import AnalysisResult
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import FEWEST_SITES, Limits
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.given import read_question
from anabranch._questions.studies.results import StudyResult, announced
from anabranch._simulation.rehearsal import RehearsedSite, at_each, sites_of
from anabranch._simulation.studies import simulate_study
from anabranch._simulation.totals import in_process, run_sites
from anabranch._site.policy import site_rules
from anabranch.errors import AnabranchWarning


def simulate_analysis(tables: Mapping[str, Any] | Iterable[Any], analysis: Given, *,
                      masked: bool | None = None,
                      app: str | os.PathLike[str] | None = None, researcher: str | None = None
                      ) -> AnalysisResult | StudyResult:
    """Runs an analysis or a study on this machine, with the broker, the Flink job and a site for each table.

    A site that is given as its site.yaml applies that file's rules. Tables alone have no limits, but an
    `AnabranchWarning` says if sites with default settings would refuse a regression. See docs/simulation.md.

    Args:
        tables: The sites' tables, in a dict by site name or in a list. Each is a pandas DataFrame, the path
            of a CSV or Parquet file, or the path of the site's site.yaml. For a study that reads several
            datasets, it can be a dict with the table of each.
        analysis: A dict, or the path of a YAML file; see docs/analyses.md and docs/studies.md.
        masked: Whether to use secure aggregation, which needs three sites. By default, it is used if there
            are that many and one is given as its site.yaml.
        app: For the kind "app", the folder of the app that defines `analyze`.
        researcher: Who would submit the run. By default, it may fit anybody's permission in a site.yaml.

    Returns:
        A `RegressionResult`, `SurvivalResult` or `BoostingResult`, or else an `AnalysisResult`. A study gives
        a `StudyResult`.
    """
    asked, folder = read_question(analysis, app is not None), None if app is None else AppFolder(app)
    if isinstance(asked, Study):
        return announced(simulate_study(tables, asked, masked, researcher))
    sites = sites_of(tables, site_rules.ANALYSIS, asked.run_input(), masked, researcher, folder is not None)

    def read(site: RehearsedSite) -> Rows:
        with site.formats():
            return kinds.rows_of(site.table(asked.dataset), asked, site.config.max_memory if site.config
                                 else None,
                                 site.memory(asked.dataset))

    rows = at_each(sites, read)
    archive, extra = (folder.archive, extra_of(folder.settings())) if folder else (None, {})
    with generator_of(archive, extra) as analyze:
        outcome = run_sites(sites, lambda site: analysis_site(asked, rows[site.name], site.limits,
                                                              site.min_rows, analyze))
    if asked.kind in (GLM, COX) and not any(site.config for site in sites.values()):
        _warn_of_refusal(asked, rows)
    return announced(report(asked, outcome, list(sites)))


def _warn_of_refusal(asked: Analysis, rows: Mapping[str, Rows]) -> None:
    """The rule merges or suppresses the numbers of other kinds, but it refuses a regression."""
    limits = Limits(is_masked=len(rows) >= FEWEST_SITES)
    try:
        in_process([kinds.start(asked, own, limits, None, Seat(sorted(rows), name, secrets.token_bytes()))
                    for name, own in rows.items()])
    except ShareableError as refusal:
        warnings.warn(f"sites with default settings would refuse this analysis: {refusal}", AnabranchWarning,
                      stacklevel=3)
