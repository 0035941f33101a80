# SPDX-License-Identifier: Apache-2.0
"""Analyses as users give them: as a dict or a YAML file, and with an app for one of their own."""

from __future__ import annotations

import contextlib
import os
import pathlib
import types
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from anabranch._analysis import kinds
from anabranch._analysis.definition import APP, Analysis
from anabranch._analysis.limits import Limits
from anabranch._analysis.own_analysis import Analyze
from anabranch._analysis.reports import report
from anabranch._analysis.results import AnalysisResult, announced
from anabranch._analysis.site import AnalysisSite, settings_of_analysis
from anabranch._apps.archive import MAIN, Archive
from anabranch._apps.code import imported
from anabranch._apps.folder import AppFolder, extra_of
from anabranch._apps.yaml_file import read_yaml
from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._totals.digits import FEWEST_MASKED, MAX_SITES
from anabranch._totals.simulation import run_sites
from anabranch._transport.console import Console
from anabranch.errors import AnabranchError
from anabranch.invitation import Invitation
from anabranch.privacy.floor import PrivacyFloor
from anabranch.simulate import named

Given = Mapping[str, Any] | str | os.PathLike[str]


def read_analysis(given: Given, has_app: bool) -> Analysis:
    if not isinstance(given, (str, os.PathLike)):
        return _checked(given, has_app)
    fields: Document = {}
    for key, value in read_yaml(pathlib.Path(given).expanduser()).items():
        section, _, name = key.partition(".")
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
                      app: str | os.PathLike[str] | None = None) -> AnalysisResult:
    """Runs an analysis with the broker, the Flink job and a site for each table on this machine.

    The sites apply the default disclosure rules of a masked run. See docs/analyses.md.

    Args:
        tables: The sites' tables, in a dict by site name or in a list. Each is a pandas DataFrame, or the
            path of a CSV or Parquet file.
        analysis: A dict, or the path of a YAML file.
        masked: Whether to use secure aggregation, which needs three sites.
        app: For the kind "app", the folder of the app that defines `analyze`.

    Returns:
        A `RegressionResult`, `SurvivalResult` or `BoostingResult`, or an `AnalysisResult` for an app.
    """
    asked, folder = read_analysis(analysis, app is not None), None if app is None else AppFolder(app)
    if isinstance(tables, (str, os.PathLike)) or hasattr(tables, "iloc"):
        raise AnabranchError("tables is one table, but must be a list or a dict with one for each site")
    sources, fewest = dict(named(tables)), FEWEST_MASKED if masked else 1
    if not fewest <= len(sources) <= MAX_SITES:
        raise AnabranchError(f"this analysis needs the tables of {fewest} to {MAX_SITES} sites")
    archive, extra = (folder.archive, extra_of(folder.settings())) if folder else (None, {})
    with generator_of(archive, extra) as analyze:
        sites = {}
        for name, source in sources.items():
            try:
                sites[name] = AnalysisSite(asked, kinds.rows_of(source, asked), Limits(), analyze=analyze)
            except AnabranchError as problem:
                raise AnabranchError(f"{name}: {problem}") from None

        def take_part(where: Invitation, state: pathlib.Path, floor: PrivacyFloor, console: Console
                      ) -> Document:
            return sites[str(where.client)].take_part(where, state, floor, console)

        settings = settings_of_analysis({"protection.kind": "masked" if masked else "plain"})
        return announced(report(asked, run_sites(list(sites), settings, take_part), list(sites)))
