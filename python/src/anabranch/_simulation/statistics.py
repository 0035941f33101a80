# SPDX-License-Identifier: Apache-2.0
"""Federated statistics on one machine."""

from __future__ import annotations

import dataclasses
import threading
import warnings
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from anabranch._base.optional import optional
from anabranch._base.shareable import RefusalError
from anabranch._questions.totals.digits import FEWEST_MASKED, Totals
from anabranch._questions.totals.limit_notes import barely_masked
from anabranch._questions.totals.prepared_query import preparation_of, query_of
from anabranch._questions.totals.query import Numeric
from anabranch._questions.totals.statistics import SiteStatistics
from anabranch._questions.totals.subsets import SubsetRule
from anabranch._questions.totals.summary import as_frame, summarize
from anabranch._simulation.rehearsal import RehearsedSite, at_each, protection_settings, sites_of
from anabranch._simulation.totals import sum_over
from anabranch._site.policy.permissions import STATISTICS
from anabranch._tables.column_spec import Categories
from anabranch.errors import AnabranchWarning


def simulate_statistics(tables: Mapping[str, Any] | Iterable[Any], numeric: Numeric = (),
                        categories: Categories = None, *, masked: bool = False, dataset: str = "train",
                        researcher: str | None = None, derive: Mapping[str, Any] | None = None,
                        where: Mapping[str, Any] | None = None, differs_by_site: Iterable[str] | None = None
                        ) -> Any:
    """Computes pooled statistics with the broker, the Flink job and a site for each table on this machine.

    A site that is given as its site.yaml applies that file's rules. See docs/simulation.md.

    Args:
        tables: The sites' tables, in a dict by site name or in a list. Each is a pandas DataFrame, the path
            of a CSV or Parquet file, or the path of the site's site.yaml.
        numeric: The numeric columns to summarize, as in `Runs.submit_statistics`.
        categories: A dict with the values to count in each categorical column.
        masked: Whether to use secure aggregation, which needs three sites.
        dataset: The table's name under `data` in each site.yaml.
        researcher: Who would submit the run. By default, it may fit anybody's permission in a site.yaml.
        derive: Columns to compute from others; see docs/cohorts.md.
        where: The criteria that a row must meet.
        differs_by_site: The columns that really differ between sites, whose units are not checked; see
            docs/consistent-data.md.

    Returns:
        A pandas DataFrame with a row for each column, as from `Runs.statistics`.
    """
    optional("pandas", "tables")
    query, reading = query_of(dataset, numeric, categories, derive, where, differs_by_site), threading.Lock()
    sites = sites_of(tables, STATISTICS, dataclasses.asdict(query), masked, researcher)
    refusals: list[RefusalError] = []

    def prepare(site: RehearsedSite) -> Callable[[list[Totals]], Totals]:
        min_cell = (site.config.min_pooled_cell or site.config.min_cell) if site.config else None
        with site.formats():
            table = site.table(dataset)
            try:
                own = SiteStatistics(table, query, site.min_rows, min_cell or 1,
                                     SubsetRule(table, preparation_of(query), (), min_cell))
            except RefusalError as refusal:
                if site.config:
                    raise
                own = SiteStatistics(table, query, site.min_rows, 1,
                                     SubsetRule(table, preparation_of(query), (), 1))
                refusals.append(refusal)

        def answer(earlier: list[Totals]) -> Totals:
            with reading, site.formats():  # a round can read the table again
                return own(earlier)

        return answer if any(each.config for each in sites.values()) else own

    prepared = at_each(sites, prepare)
    if refusals:
        warnings.warn(f"sites with default settings would refuse these statistics: {refusals[0]}",
                      AnabranchWarning, stacklevel=2)
    totals = sum_over(prepared, query, protection_settings(masked))
    result = summarize(query, totals, [sorted(sites)] * len(totals)) | {"sites": list(sites)}
    if masked and (columns := barely_masked(result)):
        result["notes"].append(f"fewer than {FEWEST_MASKED} sites sent {', '.join(columns)}, so secure "
                               "aggregation would not hide their values")
    for note in result["notes"]:
        warnings.warn(note, AnabranchWarning, stacklevel=2)
    return as_frame(result)
