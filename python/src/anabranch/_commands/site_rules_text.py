# SPDX-License-Identifier: Apache-2.0
"""Puts a site's rules into words for `site check`, including those that apply by default."""

from __future__ import annotations

from collections.abc import Iterator

from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._site.confined import sandbox
from anabranch._site.policy.site_config import SiteConfig


def rules_of(config: SiteConfig) -> Iterator[str]:
    yield from _protection(config)
    yield _noise(config)
    rows, metrics = config.privacy["min_rows"], config.privacy["metrics"]
    yield f"privacy.min_rows is {rows}{' (the default)' * (rows == 1)}."
    yield from _cells(config)
    yield sandbox.statement(config.sandbox)
    yield ("All metrics may be sent." if metrics is None
           else f"The only metrics that may be sent are {', '.join(metrics) or 'those of the protocol'}.")
    yield ("The server gets the names, types, units and declared categories of the permitted columns, and "
           "who may use them (privacy.catalog)." if config.shares_catalog
           else "The server gets no catalog of the permitted columns.")
    if config.researchers is None:
        yield f"Runs are accepted from every researcher{' who has a permission' * bool(config.permissions)}."
    else:
        names = ", ".join(config.researchers)
        yield f"Runs are accepted only from {names}." if names else "Runs are accepted from nobody."
    if config.analyses_need_approval:
        yield ("Each analysis, statistics run and evaluation of a fitted model waits for 'site approve'. "
               "Training and evaluations with an app need only approved code.")
    else:
        yield "Other questions that site.yaml permits need no approval. An app's code always does."
    if not config.permissions:
        yield "There are no permissions, so approved code may use every dataset, without an end date."


def _noise(config: SiteConfig) -> str:
    noise, epsilon, delta = (config.privacy[key] for key in ("noise", "epsilon", "delta"))
    if not noise:
        return "Noise is not required."
    budget = (f"The budget is epsilon {epsilon:g} at delta {delta:g}" if epsilon
              else "There is no privacy budget")
    return f"Only training with noise.by={noise} is accepted. {budget}."


def _protection(config: SiteConfig) -> Iterator[str]:
    if config.protection == "masked":
        scheme = f"the scheme {config.scheme}" if config.scheme else "either scheme"
        yield (f"Secure aggregation is required, with {scheme}. Only an evaluation at one or two sites may "
               "do without it, after 'site approve'.")
    elif config.consents_to_all:
        yield "Secure aggregation is not required, so the server may read this site's own updates and sums."
    else:
        yield ("A run without secure aggregation, such as one of fewer than three sites, shows this site's "
               "own updates and sums. It waits for 'site approve'.")
    if config.allows_site_totals:
        yield "Results may show this site's own totals and scores (privacy.allow_site_totals)."
    else:
        yield ("A run also waits for 'site approve' if it asks for results by site, or if its sites differ "
               "from those of an earlier run so that this site's totals would follow.")


def _cells(config: SiteConfig) -> Iterator[str]:
    key = "privacy.min_pooled_cell" + ("" if config.min_pooled_cell else " can raise that")
    rows = max(config.min_pooled_cell or 0, DEFAULT_MIN_CELL)
    yield (f"Statistics, evaluations and analyses show a number exactly if it rests on at least {rows} "
           f"pooled rows ({key}) from at least three sites. Otherwise it is merged with its neighbors or "
           "suppressed.")
    if config.min_cell:
        yield (f"privacy.min_cell is {config.min_cell}, so a number is also merged or suppressed if this "
               "site has some of its rows, but fewer than that.")
    else:
        yield ("privacy.min_cell is not set. In runs that show this site's own sums, a number is also merged "
               f"or suppressed if this site has some of its rows, but fewer than {DEFAULT_MIN_CELL}.")
    yield "These limits do not apply to training or to an app's own analysis."
