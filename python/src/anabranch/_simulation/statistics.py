# SPDX-License-Identifier: Apache-2.0
"""Federated statistics on one machine."""

from __future__ import annotations

import dataclasses
import warnings
from collections.abc import Iterable, Mapping
from typing import Any

from anabranch._base.optional import optional
from anabranch._questions.site import QuestionSite
from anabranch._questions.statistics import Statistics, document_of
from anabranch._questions.totals.prepared_query import query_of
from anabranch._questions.totals.query import Numeric
from anabranch._questions.totals.summary import as_frame
from anabranch._simulation.rehearsal import RehearsedSite, sites_of
from anabranch._simulation.totals import run_sites
from anabranch._site.policy.permissions import STATISTICS
from anabranch._tables.column_spec import Categories
from anabranch.errors import AnabranchError, AnabranchWarning


def simulate_statistics(tables: Mapping[str, Any] | Iterable[Any], numeric: Numeric = (),
                        categories: Categories = None, *, masked: bool | None = None, dataset: str = "train",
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
        masked: Whether to use secure aggregation, which needs three sites. By default, it is used if there
            are that many and one is given as its site.yaml.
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
    query = query_of(dataset, numeric, categories, derive, where, differs_by_site)
    sites = sites_of(tables, STATISTICS, dataclasses.asdict(query), masked, researcher)

    def prepare(site: RehearsedSite) -> QuestionSite:
        with site.formats():
            own = Statistics(site.table(dataset), query, site.limits, site.min_rows, site.memory(dataset))
        return QuestionSite(own.program, site.limits, own.digest)

    result = document_of(run_sites(sites, prepare), list(sites))
    if "error" in result:
        raise AnabranchError(result["error"])
    for note in result["notes"]:
        warnings.warn(note, AnabranchWarning, stacklevel=2)
    return as_frame(result)
