# SPDX-License-Identifier: Apache-2.0
"""Reads the datasets of site.yaml that are SQL queries."""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import re

from anabranch._base.yaml_file import Entries
from anabranch._tables.sql_snapshot import Query
from anabranch.errors import AnabranchError

KEYS = "database", "query", "password_file", "password_variable"
SNAPSHOTS = "snapshots"  # in the state folder
_URL = re.compile(r"[\w+]+://")
_PASSWORD = re.compile(r"(?i)^[\w+]+://[^/:]*:.*@|(password|passwd|pwd)\s*(=|%3d)")


def take_queries(file: pathlib.Path, entries: Entries) -> dict[str, Query]:
    """Removes the keys of the queries. No error quotes a value, which could be a password.

    entries: those whose key starts with `data.`
    """
    # A dataset that is a file may have a dot in its name, as in `search.query`.
    names = {key.rpartition(".")[0]: None for key, value in entries.items() if key.count(".") > 1 and (
        key.endswith(".database") and _URL.match(str(value))
        or key.endswith(".query") and re.match(r"(?i)\s*(select|with)\s", str(value)))}
    queries = {}
    for name in names:
        own = {key.removeprefix(f"{name}."): entries.pop(key) for key in list(entries)
               if key.startswith(f"{name}.")}
        try:
            queries[name.removeprefix("data.")] = _query(file.parent, own)
        except ValueError as problem:
            raise AnabranchError(f"{file}: {name}{problem}") from None
    return queries


def snapshot_of(query: Query, state: pathlib.Path) -> pathlib.Path:
    """A changed query gets another file, so that no run reads the rows of the old one."""
    digest = hashlib.sha256(json.dumps([query.database, query.text]).encode()).hexdigest()
    return state / SNAPSHOTS / f"{digest[:16]}.parquet"


def _query(folder: pathlib.Path, entries: Entries) -> Query:
    if unknown := entries.keys() - set(KEYS):
        raise ValueError(f".{min(unknown)} is not a setting. The keys of a query are {', '.join(KEYS)}")
    for key in dict.fromkeys([*KEYS[:2], *entries]):
        if not isinstance(entries.get(key), str) or not entries[key]:
            raise ValueError(f".{key} needs one value")
    database, text, password_file, variable = (str(entries.get(key, "")) for key in KEYS)
    if not _URL.match(database):
        raise ValueError(".database must be a URL such as postgresql://USER@HOST/NAME or sqlite:///FILE")
    if _PASSWORD.search(database):
        raise ValueError(".database contains a password: remove it, and state password_file or "
                         "password_variable")
    if password_file and variable:
        raise ValueError(" has password_file and password_variable: remove one")
    return Query(database, text, folder, folder / os.path.expanduser(password_file) if password_file
                 else None,
                 variable or None)
