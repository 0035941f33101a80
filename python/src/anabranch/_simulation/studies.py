# SPDX-License-Identifier: Apache-2.0
"""A study on one machine."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping
from typing import Any

from anabranch._base.documents import Document
from anabranch._protocol.privacy.floor import PrivacyFloor
from anabranch._questions.site import QuestionSite
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.program import Holdings, study_site
from anabranch._questions.studies.results import report
from anabranch._simulation.rehearsal import RehearsedSite, sites_of
from anabranch._simulation.totals import run_sites
from anabranch._site.policy import site_rules
from anabranch.errors import AnabranchError


def simulate_study(tables: Mapping[str, Any] | Iterable[Any], study: Study, masked: bool | None,
                   researcher: str | None) -> Document:
    given = study.run_input()
    sites = sites_of(tables, site_rules.ANALYSIS, given, masked, researcher)

    def prepare(site: RehearsedSite) -> QuestionSite:
        own = Holdings(_tables(site, study), site.memory, site.limits, PrivacyFloor(),
                       describe=lambda name, fault: str(fault))
        if config := site.config:
            # The approval of an analysis by site does not extend to the others.
            shows_own = config.allows_site_totals or not site.limits.is_masked
            own = dataclasses.replace(
                own, limits=dataclasses.replace(site.limits, shows_own=shows_own),
                floor=PrivacyFloor(min_rows=site.min_rows, metrics=config.privacy["metrics"]),
                refused=site_rules.refused_entries(config, given, researcher), max_memory=config.max_memory)
        with site.formats():
            return study_site(study, own)

    return report(study, run_sites(sites, prepare), list(sites))


def _tables(site: RehearsedSite, study: Study) -> Mapping[str, Any]:
    """One table must not pass for several, or a model would be evaluated on the rows that have fitted it."""
    if site.config:
        return site.config.data
    tables = site.given if isinstance(site.given, Mapping) else {study.datasets[0]: site.given}
    if not tables.keys() >= set(study.datasets):
        raise AnabranchError(f"the study reads {' and '.join(study.datasets)}: give the site as a dict with "
                             "a table under each of these names, or as its site.yaml")
    return tables
