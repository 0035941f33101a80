# SPDX-License-Identifier: Apache-2.0
"""The operator's list of sites, from the file that the server keeps of them."""

from __future__ import annotations

import pathlib
from collections.abc import Sequence

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._researcher.run import ENDED, Run
from anabranch.errors import AnabranchError

FILE = "sites.json"


def stored_sites(store: pathlib.Path, is_current: bool) -> list[Document]:
    """is_current: whether the server is running. Otherwise nobody knows which sites are online"""
    return rows_of(documents.read(store / FILE), is_current, store / FILE)


def rows_of(listing: Document, is_current: bool, source: object) -> list[Document]:
    try:
        return [{"site": site["name"], "state": _state(site["state"], is_current),
                 "last_seen": site.get("lastSeen"), "release": site.get("release"),
                 "runs": {each["id"]: each["state"] for each in site.get("runs") or ()},
                 "awaiting_approval": [each["run"] for each in site.get("awaitingApproval") or ()],
                 "last_error": site.get("lastError")} for site in listing["sites"]]
    except (KeyError, TypeError, AttributeError) as problem:
        raise AnabranchError(f"{source} is damaged ({problem!r}): restart the server") from None


def outdated_at(listing: Document, run: Run) -> list[str]:
    """The sites that have reported a change of their table since they have answered a study."""
    name = f"{run.id}-{documents.read(run.folder / 'run.json')['uid'][:8]}"
    return [site["name"] for site in listing["sites"] if name in site.get("outdated", ())]


def _state(stored: str, is_current: bool) -> str:
    return stored if is_current or stored not in ("online", "offline") else "unknown"


def sites_of_runs(runs: Sequence[Run]) -> list[Document]:
    """All that a server of release 0.3 has stored about its sites."""
    rows: dict[str, Document] = {}
    for run in runs:
        for name, site in run.sites.items():
            row = rows.setdefault(name, {"site": name, "state": "unknown", "last_seen": None, "release": None,
                                         "runs": {}, "awaiting_approval": [], "last_error": None})
            if run.state not in ENDED or run.resumable_until:
                row["runs"][run.id] = site["state"]
                row["awaiting_approval"] += [run.id] * (site["detail"] == "the code awaits approval")
            if site["state"] == "failed":
                row["last_error"] = {"run": run.id, "at": run.ended_at, "message": site["detail"]}
    return [rows[name] for name in sorted(rows)]


def description(cell: Document) -> str:
    """A column in one site's catalog, as in "number in mg/dl" or "text: F, M"."""
    return (f"{cell['type'] or 'permitted'}{cell['unit'] and ' in '}{cell['unit']}"
            f"{': ' * bool(cell['categories'])}{', '.join(cell['categories'])}")


def columns_of(catalogs: Document) -> list[Document]:
    """The rows of `Runs.columns`."""
    return [{"dataset": row["dataset"], "column": row["column"], "mismatches": row["mismatches"],
             "sites": {site: {key: cell[key] for key in ("type", "unit", "categories")}
                       for site, cell in row["sites"].items()},
             "missing_at": row["missingAt"]} for row in catalogs["columns"]]
