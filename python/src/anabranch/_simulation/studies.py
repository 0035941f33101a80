# SPDX-License-Identifier: Apache-2.0
"""A study on one machine."""

from __future__ import annotations

import dataclasses
import secrets
import warnings
from collections.abc import Iterable, Mapping
from typing import Any

from anabranch._base.documents import Document
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions.analyses.definition import COX, GLM, Analysis
from anabranch._questions.disclosure.limits import FEWEST_SITES, Limits
from anabranch._questions.disclosure.seat import Seat
from anabranch._questions.site import QuestionSite, start
from anabranch._questions.studies.definition import Entry, Study
from anabranch._questions.studies.program import Holdings, study_site
from anabranch._questions.studies.results import report
from anabranch._simulation.rehearsal import RehearsedSite, sites_of
from anabranch._simulation.totals import in_process, run_sites
from anabranch._site.policy import site_rules
from anabranch.errors import AnabranchError, AnabranchWarning


def simulate_study(tables: Mapping[str, Any] | Iterable[Any], study: Study, masked: bool | None,
                   researcher: str | None) -> Document:
    given = study.run_input()
    sites = sites_of(tables, site_rules.ANALYSIS, given, masked, researcher)

    def prepare(site: RehearsedSite) -> QuestionSite:
        own = Holdings(_tables(site, study), site.memory, site.limits, PrivacyFloor(), describe=_in_full)
        if config := site.config:
            # The approval of an analysis by site does not extend to the others.
            shows_own = config.allows_site_totals or not site.limits.is_masked
            own = dataclasses.replace(
                own, limits=dataclasses.replace(site.limits, shows_own=shows_own),
                floor=PrivacyFloor(min_rows=site.min_rows, metrics=config.privacy["metrics"]),
                refused=site_rules.refused_entries(config, given, researcher), max_memory=config.max_memory)
        with site.formats():
            return study_site(study, own)

    outcome = run_sites(sites, prepare)
    if "result" in outcome and not any(site.config for site in sites.values()):
        _warn_of_refusals(sites, {name: entry for name, entry in study.entries.items()
                                  if "result" in outcome["result"][name] and _is_regression(entry)}, study)
    return report(study, outcome, list(sites))


def _is_regression(entry: Entry) -> bool:
    return isinstance(entry.question, Analysis) and entry.question.kind in (GLM, COX)


def _warn_of_refusals(sites: Mapping[str, RehearsedSite], regressions: Mapping[str, Entry], study: Study
                      ) -> None:
    """The rule merges or suppresses the numbers of other kinds, but it refuses a regression."""
    if not regressions:
        return
    limits, steps = Limits(is_masked=len(sites) >= FEWEST_SITES), []
    for name, site in sites.items():
        own = study_site(Study(regressions), Holdings(_tables(site, study), site.memory, limits,
                                                      PrivacyFloor(), describe=_in_full))
        steps.append(start(own.ask, limits, Seat(sorted(sites), name, secrets.token_bytes())))
    in_process(steps)
    outcome = steps[0].outcome or {}
    for name, each in outcome.get("result", {"this study's regressions": outcome}).items():
        if "error" in each:
            warnings.warn(f"sites with default settings would refuse {name}: {each['error']}",
                          AnabranchWarning, stacklevel=4)


def _in_full(name: str, fault: AnabranchError) -> str:
    """The user has the tables, so an error may quote them."""
    return str(fault)


def _tables(site: RehearsedSite, study: Study) -> Mapping[str, Any]:
    """One table must not pass for several, or a model would be evaluated on the rows that have fitted it."""
    if site.config:
        return site.config.data
    tables = site.given if isinstance(site.given, Mapping) else {study.datasets[0]: site.given}
    if not tables.keys() >= set(study.datasets):
        raise AnabranchError(f"the study reads {' and '.join(study.datasets)}: give the site as a dict with "
                             "a table under each of these names, or as its site.yaml")
    return tables
