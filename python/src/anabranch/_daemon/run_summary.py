# SPDX-License-Identifier: Apache-2.0
"""Tells a site's administrator what a run does, and with which data."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from anabranch._analysis.definition import Analysis
from anabranch._apps.site_config import SiteConfig
from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._daemon.analysis_runs import asked_by
from anabranch._daemon.gate import not_opted_in, not_permitted, objection
from anabranch._daemon.offers import Offer
from anabranch._daemon.site_folder import SiteFolder
from anabranch._totals.query import Query
from anabranch.errors import AnabranchError

UNREADABLE = "its input has not arrived, or cannot be read"


def summary(offer: Offer, config: SiteConfig, folder: SiteFolder) -> Iterator[str]:
    given, obstacle = folder.input(offer.input) if offer.input else None, objection(offer, config, folder)
    if offer.task == "statistics":
        try:
            query = Query.read(given)
            columns = (each.name + (f" ({', '.join(each.categories)})" if each.categories else "")
                       for each in query.columns)
            lines = [f"reads {_dataset(query.dataset, config)}", f"summarizes {', '.join(columns)}"]
            obstacle = obstacle or not_opted_in(query, config)
        except (AnabranchError, TypeError):
            lines = [UNREADABLE]
        yield f"Run {folder.name_of(offer)}: statistics, without an app"
    elif not offer.has_app:
        try:
            analysis, dataset, kind = asked_by(offer.task, given)
            lines = [f"reads {_dataset(dataset, config)}",
                     f"{'scores' if offer.task == 'evaluation' else 'computes'} {_described(analysis)}"]
        except AnabranchError:
            lines, kind = [UNREADABLE], offer.task
        obstacle = obstacle or (not_permitted(offer, given, config) if given else None)
        yield f"Run {folder.name_of(offer)}: {kind}, without an app"
    else:
        lines = [f"can read {_dataset(name, config)}" for name in config.data] or ["gets no dataset"]
        lines += [_statistics(given)] if offer.input and offer.task != "analysis" else []
        lines += [f"extra = {offer.extra}"]
        yield f"Run {folder.name_of(offer)}: {offer.task} with the app {offer.app} ({offer.code[:12]})"
    lines += [f"submitted by {offer.submitter}",
              f"protection.kind={offer.protection}, noise.by={offer.noise}"]
    lines += [str(obstacle)] if obstacle else [] if UNREADABLE in lines else ["permitted"]
    yield from (f"  {printable(line)}" for line in lines)


def _dataset(name: str, config: SiteConfig) -> str:
    return f"data.{name} ({config.data.get(name, 'not in site.yaml')})"


def _described(analysis: Analysis) -> str:
    return ", ".join(f"{key}={_times(value) if key == 'times' else value}"
                     for key, value in analysis.fields().items() if value and key != "dataset")


def _times(times: list[float]) -> str:
    gap = min((later - earlier for earlier, later in itertools.pairwise(times)), default=0)
    return f"{len(times)} from {times[0]:g} to {times[-1]:g} and at least {gap:g} apart"


def _statistics(result: Document | None) -> str:
    try:
        columns = ", ".join(each["column"] for each in (result or {})["columns"])
        return f"gets the statistics of {columns}, pooled over {', '.join((result or {})['sites'])}"
    except (KeyError, TypeError):
        return UNREADABLE
