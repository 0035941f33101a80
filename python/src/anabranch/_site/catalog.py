# SPDX-License-Identifier: Apache-2.0
"""A site's catalog: the columns that it permits, and for whom. See docs/tables.md."""

from __future__ import annotations

import contextlib
import hashlib
import json
import pathlib
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence

from anabranch._base.documents import Document
from anabranch._site.config_watch import ConfigWatch
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import Grant, grants
from anabranch._tables.tables import normalized

FEWEST_CELLS = 20  # on which a column's type rests
MAX_BYTES = 32 << 10  # because each heartbeat repeats it
LOOK_SECONDS = 0.5
FOLDER_SECONDS = 300  # a folder's own time does not show a change further down
READING_SECONDS = 600


def catalog_of(config: SiteConfig) -> Document | None:
    """Returns None if the site publishes nothing."""
    if not (granted := _published(config)):
        return None
    described = _described(config, granted)
    tables = [_table(each, described.get(each.dataset)) for each in granted]
    for table in sorted(tables, key=lambda each: -len(json.dumps(each))):
        if len(json.dumps(tables)) > MAX_BYTES:
            table |= {"columns": [], "isComplete": False}
    if len(content := json.dumps(tables).encode()) > MAX_BYTES:
        return None
    return {"id": hashlib.sha256(content).hexdigest()[:16], "tables": tables}


def _published(config: SiteConfig) -> list[Grant]:
    return grants(config) if config.shares_catalog else []


def _table(grant: Grant, described: Document | None) -> Document:
    if grant.columns is None:
        columns = described["all"] if described else None
    elif described:
        names = set(map(normalized, grant.columns))
        columns = [each for each in described["named"] if each["name"] in names]
    else:
        columns = [{"name": normalized(name)} for name in grant.columns]
    return {"dataset": grant.dataset, "researchers": grant.researchers, "columns": columns or [],
            "isComplete": columns is not None, "ignoresCase": grant.columns is None}


def _described(config: SiteConfig, granted: Sequence[Grant]) -> Document:
    """A process of its own keeps the tables out of the site's memory, and its heartbeats on time."""
    datasets = {}
    for name, path in config.data.items():
        own = [each.columns for each in granted if each.dataset == name]
        if own and (path.is_file() or path.is_dir()):  # reading a pipe would take its data from a run
            names = dict.fromkeys(normalized(each) for columns in own for each in columns or ())
            datasets[name] = str(path), list(names), None in own
    if not datasets:
        return {}
    request = {"datasets": datasets, "formats": config.tables, "maxMemory": config.max_memory,
               "fewest": max(FEWEST_CELLS, config.min_cell or 0, config.min_pooled_cell or 0)}
    try:
        done = subprocess.run([sys.executable, "-P", "-m", "anabranch._tables.descriptions"], check=True,
                              input=json.dumps(request).encode(), capture_output=True,
                              timeout=READING_SECONDS)
    except subprocess.SubprocessError:  # `site check` and the runs say what is wrong with a table
        return {}
    described: Document = json.loads(done.stdout)
    return described


class CatalogWatch:
    """Keeps the catalog current, in a thread. While it may be outdated, the site has none."""

    def __init__(self, settings: ConfigWatch) -> None:
        self._settings = settings
        self._known: tuple[SiteConfig, Document | None] | None = None
        self._stamp: object = None
        self._read_at = 0.0

    @property
    def current(self) -> Document | None:
        settings, known = self._settings, self._known
        is_settled = not (settings.is_changing or settings.is_broken)
        return known[1] if known and is_settled and known[0] is settings.config else None

    def start(self) -> None:
        threading.Thread(target=self._loop, name="catalog", daemon=True).start()

    def _loop(self) -> None:
        while True:
            with contextlib.suppress(OSError):
                self.update()
            time.sleep(LOOK_SECONDS)

    def update(self) -> None:
        config = self._settings.config
        granted = _published(config)  # a permission can end without a change of site.yaml
        paths = [config.data[each.dataset] for each in granted]
        stamp = granted, list(_stamps(paths))
        if not self._known or self._known[0] is not config or stamp != self._stamp:
            self._known = None
        elif time.monotonic() < self._read_at + FOLDER_SECONDS or not any(map(pathlib.Path.is_dir, paths)):
            return
        self._known = config, catalog_of(config)
        self._stamp, self._read_at = stamp, time.monotonic()


def _stamps(paths: Sequence[pathlib.Path]) -> Iterator[object]:
    for path in paths:
        try:
            status = path.stat()
            yield status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        except OSError:
            yield None
