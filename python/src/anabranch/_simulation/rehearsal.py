# SPDX-License-Identifier: Apache-2.0
"""The sites of a simulated analysis or statistics run. Each is given as its table or as its site.yaml."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import os
import pathlib
import warnings
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from anabranch._base.documents import Document
from anabranch._base.shareable import RefusalError
from anabranch._questions.disclosure.answered_cuts import FOLDER, AnsweredCuts
from anabranch._questions.disclosure.answered_rows import FILE, AnsweredRows
from anabranch._questions.disclosure.limits import FEWEST_SITES, NO_LIMITS, Limits
from anabranch._questions.totals.exchange import MAX_SITES
from anabranch._site import snapshots
from anabranch._site.policy import site_rules
from anabranch._site.policy.site_config import SiteConfig
from anabranch._tables.table_format import declared
from anabranch.errors import AnabranchError, AnabranchWarning
from anabranch.simulate import named


class RehearsedSite(NamedTuple):
    """config: None for a site that is given as its table"""

    name: str
    given: Any
    config: SiteConfig | None
    limits: Limits

    def memory(self, dataset: str) -> AnsweredRows | None:
        """The site's real answers count, and the rehearsal adds none."""
        return AnsweredRows(self.table(dataset), dataset, self.config.state / FILE,
                            True) if self.config else None

    @property
    def min_rows(self) -> int:
        return int(self.config.privacy["min_rows"]) if self.config else 1

    def table(self, dataset: str) -> Any:
        if not self.config:
            return self.given
        if dataset not in self.config.data:
            raise AnabranchError(f"the run needs data.{dataset} in {self.config.file}")
        return self.config.data[dataset]

    def formats(self) -> contextlib.AbstractContextManager[None]:
        """They apply to the whole process, so only one site may read at a time."""
        return (declared(self.config.tables, self.config.max_memory) if self.config
                else contextlib.nullcontext())


def _is_config(given: Any) -> bool:
    return isinstance(given, (str, os.PathLike)) and pathlib.Path(given).suffix.lower() in (".yaml", ".yml")


def sites_of(tables: Mapping[str, Any] | Iterable[Any], task: str, question: Document, masked: bool | None,
             researcher: str | None, has_app: bool = False) -> dict[str, RehearsedSite]:
    """Raises RefusalError if a site.yaml does not permit the question."""
    if isinstance(tables, (str, os.PathLike)) or hasattr(tables, "iloc"):
        raise AnabranchError("tables is one table, but must be a list or a dict with one for each site")
    sources = dict(named(tables))
    if masked is None:
        masked = len(sources) >= FEWEST_SITES and any(map(_is_config, sources.values()))
    fewest, protection = (FEWEST_SITES, "masked") if masked else (1, "plain")
    if not fewest <= len(sources) <= MAX_SITES:
        subject = "this analysis needs" if task == site_rules.ANALYSIS else "statistics need"
        raise AnabranchError(f"{subject} the tables of {fewest} to {MAX_SITES} sites")

    def config_of(given: Any) -> SiteConfig | None:
        if not _is_config(given):
            return None
        config = SiteConfig.read(given)
        if refusal := site_rules.objection(config, task, question, researcher, protection,
                                           has_app=has_app):
            raise refusal
        snapshots.take_missing(config)
        return config

    def limits_of(name: str, config: SiteConfig | None) -> Limits:
        if not config:
            return dataclasses.replace(NO_LIMITS, is_masked=masked)
        consent = site_rules.consent_of(config, site_rules.Use.of(task, question, has_app), protection,
                                        len(sources))
        if consent.is_missing:
            waiting[consent.why].append(name)
        return dataclasses.replace(site_rules.limits_of(config, masked),
                                   shows_own=consent.is_given or consent.is_missing,
                                   answered_cuts=AnsweredCuts(config.state / FOLDER, is_rehearsal=True))

    waiting = collections.defaultdict[str, list[str]](list)
    sites = {name: RehearsedSite(name, sources[name], config, limits_of(name, config))
             for name, config in at_each(sources, config_of).items()}
    for why, names in waiting.items():
        warnings.warn(f"the real run would wait until {', '.join(names)} approved it, because {why}",
                      AnabranchWarning, stacklevel=3)
    return sites


def at_each[S, T](sites: Mapping[str, S], step: Callable[[S], T]) -> dict[str, T]:
    """An error names its site. Refusals are collected, so that one rehearsal shows them all."""
    found: dict[str, T] = {}
    refusing: dict[tuple[str, str], list[str]] = {}
    for name, site in sites.items():
        try:
            found[name] = step(site)
        except RefusalError as refusal:
            refusing.setdefault((refusal.cause, refusal.remedy), []).append(str(name))
        except AnabranchError as problem:
            raise AnabranchError(f"{name}: {problem}") from None
    if refusing:
        *others, last = (RefusalError(f"{', '.join(names)}: {cause}", remedy)
                         for (cause, remedy), names in refusing.items())
        raise RefusalError("; ".join([*map(str, others), last.cause]), last.remedy)
    return found
