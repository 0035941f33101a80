# SPDX-License-Identifier: Apache-2.0
"""An analysis on one machine."""

from __future__ import annotations

import functools
import os
import pathlib
import warnings
from collections.abc import Iterable, Mapping
from typing import Any

from anabranch._apps.analyses import generator_of
from anabranch._apps.folder import AppFolder, extra_of
from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._protocol.transport.console import Console
from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.given import Given, read_analysis
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.reports import report
from anabranch._questions.analyses.results import AnalysisResult, announced
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.site import analysis_site
from anabranch._questions.disclosure.limits import NO_LIMITS, Limits
from anabranch._questions.site import QuestionSite
from anabranch._questions.totals.exchange import settings_of_question
from anabranch._questions.totals.subsets import SubsetRule
from anabranch._simulation.rehearsal import RehearsedSite, at_each, protection_settings, sites_of
from anabranch._simulation.totals import has_openers, run_sites
from anabranch._site.policy import site_rules
from anabranch.errors import AnabranchWarning


def simulate_analysis(tables: Mapping[str, Any] | Iterable[Any], analysis: Given, *, masked: bool = False,
                      app: str | os.PathLike[str] | None = None, researcher: str | None = None
                      ) -> AnalysisResult:
    """Runs an analysis with the broker, the Flink job and a site for each table on this machine.

    A site that is given as its site.yaml applies that file's rules. For the others, an `AnabranchWarning`
    says if they would refuse the analysis with default settings. See docs/simulation.md.

    Args:
        tables: The sites' tables, in a dict by site name or in a list. Each is a pandas DataFrame, the path
            of a CSV or Parquet file, or the path of the site's site.yaml.
        analysis: A dict, or the path of a YAML file.
        masked: Whether to use secure aggregation, which needs three sites.
        app: For the kind "app", the folder of the app that defines `analyze`.
        researcher: Who would submit the run. By default, it may fit anybody's permission in a site.yaml.

    Returns:
        A `RegressionResult`, `SurvivalResult` or `BoostingResult`, or else an `AnalysisResult`.
    """
    asked, folder = read_analysis(analysis, app is not None), None if app is None else AppFolder(app)
    sites = sites_of(tables, site_rules.ANALYSIS, asked.run_input(), masked, researcher, folder is not None)

    def read(site: RehearsedSite) -> Rows:
        with site.formats():
            return kinds.rows_of(site.table(asked.dataset), asked,
                                 site.config.max_memory if site.config else None)

    archive, extra = (folder.archive, extra_of(folder.settings())) if folder else (None, {})
    with generator_of(archive, extra) as analyze:
        run = functools.partial(_outcome, asked, sites, at_each(sites, read), masked, analyze)
        # Stricter rules change no result, so a second run is needed only after a refusal.
        try:
            outcome, refusal = run(Limits(is_masked=masked)), None
        except RefusalError as problem:
            if all(site.config for site in sites.values()):
                raise
            refusal = problem
        if refusal:
            outcome = run(NO_LIMITS)
            warnings.warn(f"sites with default settings would refuse this analysis: {refusal}",
                          AnabranchWarning, stacklevel=2)
    return announced(report(asked, outcome, list(sites)))


def _outcome(asked: Analysis, sites: Mapping[str, RehearsedSite], rows: Mapping[str, Rows], masked: bool,
             analyze: Analyze | None, defaults: Limits) -> Document:
    """defaults: the limits of the sites that have no site.yaml"""
    def prepare(site: RehearsedSite) -> QuestionSite:
        limits = site_rules.limits_of(site.config, masked) if site.config else defaults
        stated = limits.min_cell or limits.min_pooled or None
        with site.formats():
            return analysis_site(asked, rows[site.name], limits, site.min_rows, analyze, subsets=SubsetRule(
                site.table(asked.dataset), asked.preparation, kinds.required_of(asked), stated))

    def take_part(where: Invitation, state: pathlib.Path, floor: PrivacyFloor, console: Console) -> Document:
        name = str(where.client)
        try:
            return prepared[name].take_part(where, state, floor, console)
        except RefusalError as refusal:
            if not sites[name].config:
                raise
            raise RefusalError(f"{name}: {refusal.cause}", refusal.remedy) from None

    prepared = at_each(sites, prepare)
    settings = settings_of_question(protection_settings(masked))
    return run_sites(list(sites), settings, take_part, streams=not has_openers(settings))
