# SPDX-License-Identifier: Apache-2.0
"""Keeps the snapshots of a site's SQL queries. Runs read only these, and never reach the database."""

from __future__ import annotations

from collections.abc import Callable

from anabranch._base._durable import delete, make_private_folder, replacing
from anabranch._base.file_lock import holding
from anabranch._site.past_runs import all_runs
from anabranch._site.policy.query_keys import SNAPSHOTS
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch._tables.sql_snapshot import write_snapshot
from anabranch.errors import AnabranchError


def take_missing(config: SiteConfig) -> None:
    for name in config.queries:
        if not config.data[name].exists():
            take(config, name)


def take(config: SiteConfig, name: str, may_replace: Callable[[], None] = lambda: None) -> int:
    """Returns the number of rows. After an error, the earlier snapshot is still in place."""
    file = config.data[name]
    make_private_folder(config.state)
    make_private_folder(file.parent)
    try:
        with holding(file.parent / "lock"), replacing(file) as stream:
            rows = write_snapshot(config.queries[name], stream, file.parent)
            may_replace()
    except AnabranchError as problem:
        raise AnabranchError(f"data.{name}: {problem}") from None
    return rows


def refresh(config: SiteConfig, name: str) -> int:
    """Also deletes the snapshots of queries that site.yaml no longer has."""
    def require_idle() -> None:
        """A run reads its table several times, and again after a restart."""
        begun = [run.name for run in all_runs(SiteFolder(config.state)) if run.is_open and run.folder.exists()
                 and run.state not in ("finished", "failed", "refused", "declined", "suspended")]
        if begun and config.data[name].exists():
            raise AnabranchError(f"run {begun[0]} may be reading the snapshot: wait until it has ended, or "
                                 "decline it")

    require_idle()
    rows = take(config, name, require_idle)
    for old in set((config.state / SNAPSHOTS).glob("*.parquet")) - set(config.data.values()):
        delete(old)
    return rows
