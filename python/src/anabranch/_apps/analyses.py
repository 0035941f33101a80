# SPDX-License-Identifier: Apache-2.0
"""Analyses as users give them: as a dict or a YAML file, and with an app for one of their own."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import types
import warnings
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from anabranch._analysis import kinds
from anabranch._analysis.definition import APP, Analysis
from anabranch._analysis.formula_hints import formula_hints
from anabranch._analysis.limits import RELEASED, Limits
from anabranch._analysis.own_analysis import Analyze
from anabranch._analysis.reports import report
from anabranch._analysis.results import AnalysisResult, announced
from anabranch._analysis.rows import Rows
from anabranch._analysis.site import AnalysisSite, settings_of_analysis
from anabranch._apps import site_rules
from anabranch._apps.archive import MAIN, Archive
from anabranch._apps.code import imported
from anabranch._apps.folder import AppFolder, extra_of
from anabranch._apps.rehearsal import RehearsedSite, at_each, protection_settings, sites_of
from anabranch._apps.yaml_file import read_yaml
from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError, ShareableError
from anabranch._totals.simulation import has_openers, run_sites
from anabranch._totals.subsets import SubsetRule
from anabranch._transport.console import Console
from anabranch.errors import AnabranchError, AnabranchWarning
from anabranch.invitation import Invitation
from anabranch.privacy.floor import PrivacyFloor

Given = Mapping[str, Any] | str | os.PathLike[str]


def read_analysis(given: Given, has_app: bool) -> Analysis:
    if not isinstance(given, (str, os.PathLike)):
        return _checked(given, has_app)
    fields: Document = dict.fromkeys(["derive", "where"])
    for key, value in read_yaml(pathlib.Path(given).expanduser(), nested=fields).items():
        section, _, name = key.partition(".")
        if section in ("derive", "where"):
            raise AnabranchError(f"{given}: indent each column on a line of its own below {section}")
        fields[section] = {**fields[section], name: value} if name and isinstance(
            fields.get(section), dict) else {name: value} if name else value
    try:
        return _checked(fields, has_app)
    except AnabranchError as problem:
        raise AnabranchError(f"{given}: {problem}") from None


def _checked(given: Mapping[str, Any], has_app: bool) -> Analysis:
    analysis = Analysis.of(given)
    kinds.memory_of(analysis)
    if has_app != (analysis.kind == APP):
        raise AnabranchError(f"{analysis.kind} is built in, so it takes no app" if has_app
                             else "kind: app needs the app's folder (--app)")
    for hint in formula_hints(analysis):
        warnings.warn(hint, AnabranchWarning, stacklevel=4)
    return analysis


def analyze_of(module: types.ModuleType, extra: Mapping[str, str]) -> Analyze:
    if not callable(getattr(module, "analyze", None)):
        raise ShareableError(f"{MAIN} must define analyze(table, extra); see docs/analyses.md")
    return lambda table: module.analyze(table, dict(extra))


@contextlib.contextmanager
def generator_of(archive: Archive | None, extra: Mapping[str, str]) -> Iterator[Analyze | None]:
    if archive is None:
        yield None
        return
    with imported(archive) as module:
        yield analyze_of(module, extra)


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
            outcome = run(RELEASED)
            warnings.warn(f"sites with default settings would refuse this analysis: {refusal}",
                          AnabranchWarning, stacklevel=2)
    return announced(report(asked, outcome, list(sites)))


def _outcome(asked: Analysis, sites: Mapping[str, RehearsedSite], rows: Mapping[str, Rows], masked: bool,
             analyze: Analyze | None, defaults: Limits) -> Document:
    """defaults: the limits of the sites that have no site.yaml"""
    def prepare(site: RehearsedSite) -> AnalysisSite:
        limits = site_rules.limits_of(site.config, masked) if site.config else defaults
        stated = limits.min_cell or limits.min_pooled or (None if limits.checks_design else 1)
        with site.formats():
            return AnalysisSite(asked, rows[site.name], limits, site.min_rows, analyze, subsets=SubsetRule(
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
    settings = settings_of_analysis(protection_settings(masked))
    return run_sites(list(sites), settings, take_part, streams=not has_openers(settings))
