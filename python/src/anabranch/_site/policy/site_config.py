# SPDX-License-Identifier: Apache-2.0
"""A site's own settings in site.yaml, which the operator can neither read nor change."""

from __future__ import annotations

import dataclasses
import difflib
import math
import os
import pathlib
import re
from collections.abc import Callable, Collection, Sequence
from typing import Any

from anabranch._base import shell_words
from anabranch._base.yaml_file import Entries, read_yaml
from anabranch._protocol.privacy._schemes import SCHEMES
from anabranch._protocol.privacy.floor import NOISES
from anabranch._questions.analyses.definition import DEFAULT_BINS, DEFAULT_DEPTH, PERMISSIONS
from anabranch._site.policy.permissions import SECTION, Permission, read_permissions
from anabranch._site.policy.query_keys import snapshot_of, take_queries
from anabranch._site.policy.sandbox_keys import Sandbox, read_sandbox
from anabranch._site.policy.table_keys import read_tables, with_sheets_apart
from anabranch._tables.sql_snapshot import Query
from anabranch._training.model.spans import bytes_of
from anabranch.errors import AnabranchError

FILE = "site.yaml"
PROTECTIONS = "plain", "masked"
SECTIONS = "analyses", "data", "derive", "privacy", "statistics", "tables", "where"
OPT_INS = "analyses", "statistics", "privacy.metrics"  # empty ones permit nothing, unlike absent ones
WHOLE = "a whole number from 1"
ANY_PORT: int | None = 0


@dataclasses.dataclass(frozen=True)
class SiteConfig:
    """The keys of docs/sites.md, with absolute paths.

    protection: None unless the site has set it. Then a run without masks waits for the site's consent
    privacy: the arguments of PrivacyFloor other than the protection and its keys
    min_cell: None unless the site has set it, because the default depends on what a run shows
    tables: the formats that the site states, for `table_format.declare`
    analyses: the permitted columns, by dataset and kind
    trees: the limits on boosting, by their keys under privacy
    researchers: the only ones whose runs it accepts; None for all
    shares_provenance: whether the server gets its row count and the digest of its data
    shares_catalog: whether the server gets the columns that it permits
    permissions: if there are any, every run must fit one of them
    opt_ins: which of "analyses" and "statistics" the file has, even if they are empty
    scheme: the only `protection.scheme` that it accepts; None for both
    prepared: the columns that it permits in "derive" and in "where", by dataset
    queries: by dataset. Its path under `data` is that of the query's snapshot
    page: the port of the site's page; 0 for any, and None for no page
    notify: the command that runs for each pending decision
    """

    file: pathlib.Path
    state: pathlib.Path
    data: dict[str, pathlib.Path]
    max_memory: int | None
    max_runs: int
    launch: list[str]
    reviewers: list[str]
    share_errors: bool
    protection: str | None
    privacy: dict[str, Any]
    statistics: dict[str, list[str]]
    min_cell: int | None
    tables: dict[str, dict[str, Any]]
    analyses: dict[str, dict[str, list[str]]]
    trees: dict[str, int]
    researchers: list[str] | None
    shares_provenance: bool
    shares_catalog: bool
    permissions: list[Permission]
    opt_ins: list[str]
    analyses_need_approval: bool
    min_pooled_cell: int | None
    scheme: str | None
    prepared: dict[str, dict[str, list[str]]]
    allows_site_totals: bool
    queries: dict[str, Query]
    page: int | None
    notify: list[str]
    sandbox: Sandbox

    @staticmethod
    def read(path: str | os.PathLike[str]) -> SiteConfig:
        file = pathlib.Path(path).expanduser().absolute()
        if not file.is_file():
            raise AnabranchError(f"there is no {file}. Write one that names this site's data, such as\n"
                                 "data:\n  train: /data/train.csv\n  test: /data/test.csv")
        keys = _Keys(file)
        max_memory = keys.one("max_memory", _size, "a size such as 2gb", None)
        launch = keys.many("launch", shell_words.split)
        metrics, noise = keys.many("privacy.metrics", _names), keys.word("privacy.noise", NOISES)
        researchers = [name.strip() for name in keys.many("researchers", re.compile(r"[^\s,]+").findall)]
        page = keys.one("page", _port, "a port number, true or false", ANY_PORT)
        state, queries = keys.path("state", "site-state"), keys.take_queries()
        data = {key.removeprefix("data."): keys.path(key, "") for key in keys.starting_with("data.")}
        data |= {name: snapshot_of(query, state) for name, query in queries.items()}
        data = with_sheets_apart(tables := keys.take_all("tables."), data)
        config = SiteConfig(
            file, state, data, max_memory,
            # Two runs would each take the whole budget, or the same GPUs and port.
            keys.one("max_runs", _count, "a whole number from 1", 1 if max_memory or launch else 2),
            launch, [key.lower() for key in keys.many("reviewers", re.compile(r"[^\s,]+").findall)],
            keys.flag("share_errors"), keys.word("privacy.protection", PROTECTIONS),
            {"noise": noise, "allow_signs": keys.flag("privacy.allow_signs"),
             "epsilon": keys.one("privacy.epsilon", _between(0, math.inf), "a number above 0", 0.0),
             "delta": keys.one("privacy.delta", _between(0, 1), "a number between 0 and 1", 1e-5),
             "min_rows": keys.one("privacy.min_rows", _count, "a whole number from 1", 1),
             "allow_shared_low_rank": keys.flag("privacy.allow_shared_low_rank", default=True),
             "metrics": metrics if keys.starting_with("privacy.metrics") else None},
            {key.removeprefix("statistics."): keys.many(key, _names)
             for key in keys.starting_with("statistics.")},
            keys.one("privacy.min_cell", _count, "a whole number from 1", None),
            read_tables(file, tables, data), _analyses(file, keys, data),
            {"max_tree_depth": keys.one("privacy.max_tree_depth", _count, WHOLE, DEFAULT_DEPTH),
             "max_tree_bins": keys.one("privacy.max_tree_bins", _count, WHOLE, DEFAULT_BINS),
             "allow_small_tree_cells": keys.flag("privacy.allow_small_tree_cells")},
            researchers if keys.starting_with("researchers") else None,
            # Differential privacy hides whether the data has changed.
            keys.flag("privacy.provenance", default=noise is None),
            keys.flag("privacy.catalog", default=True),
            read_permissions(file, keys.take_section(SECTION), data),
            [section for section in ("analyses", "statistics") if keys.section(section)],
            keys.flag("analyses_need_approval"), keys.one("privacy.min_pooled_cell", _count, WHOLE, None),
            keys.word("privacy.scheme", SCHEMES),
            {section: {key.removeprefix(f"{section}."): keys.many(key, _names)
                       for key in keys.starting_with(f"{section}.")} for section in ("derive", "where")},
            keys.flag("privacy.allow_site_totals"), queries, page, keys.many("notify", shell_words.split),
            read_sandbox(file, keys.take_section("sandbox")))
        keys.require_all_used()
        if config.scheme and config.protection != "masked":
            raise AnabranchError(f"{file}: privacy.scheme needs privacy.protection: masked")
        if not all(re.fullmatch("[0-9a-f]{64}", key) for key in config.reviewers):
            raise AnabranchError(f"{file}: each of the reviewers is a public key of 64 hexadecimal digits")
        if config.privacy["epsilon"] and not config.privacy["noise"]:
            raise AnabranchError(f"{file}: privacy.epsilon needs privacy.noise, one of {', '.join(NOISES)}")
        for section, listed in {"statistics": config.statistics, **config.prepared}.items():
            if unknown := listed.keys() - config.data.keys():
                raise AnabranchError(f"{file}: {_not_a_dataset(section, min(unknown), config.data)}")
        return config

    @property
    def consents_to_all(self) -> bool:
        """Whether no run waits for this site's consent, whatever it shows."""
        return self.protection == "plain" and self.allows_site_totals

    def require_data(self) -> None:
        for name, path in self.data.items():
            if not path.exists():
                raise AnabranchError(f"{self.file}: data.{name} is {path}, which does not exist")


class _Keys:
    """Converts the file's values, and remembers which keys were asked for."""

    def __init__(self, file: pathlib.Path) -> None:
        self._file, self._entries = file, read_yaml(file, keep_empty=True, named=SECTION, lists=OPT_INS)
        self._known = ["data.NAME", "statistics.NAME", "analyses.NAME.KIND", "derive.NAME", "where.NAME",
                       "tables.NAME", f"{SECTION}.NAME", "sandbox"]

    def starting_with(self, prefix: str) -> list[str]:
        return [key for key in self._entries if key.startswith(prefix)]

    def take_all(self, prefix: str) -> Entries:
        return {key: self._entries.pop(key) for key in self.starting_with(prefix)}

    def take_queries(self) -> dict[str, Query]:
        entries = self.take_all("data.")
        queries = take_queries(self._file, entries)
        self._entries |= entries
        return queries

    def section(self, name: str) -> list[str]:
        return [key for key in self._entries if key.partition(".")[0] == name]

    def take_section(self, name: str) -> Entries:
        return {key: self._entries.pop(key) for key in self.section(name)}

    def one[T](self, key: str, convert: Callable[[str], T], expected: str, default: T) -> T:
        self._known.append(key)
        value = self._entries.get(key)
        try:
            if isinstance(value, list):
                raise ValueError(value)
            return default if value is None else convert(value)
        except ValueError:
            found = "empty" if value == [] else repr(value)
            raise AnabranchError(f"{self._file}: {key} is {found}, but must be {expected}") from None

    def many(self, key: str, split: Callable[[str], list[str]]) -> list[str]:
        if isinstance(value := self._entries.get(key), list):
            self._known.append(key)
            return value
        return self.one(key, split, "a list", [])

    def path(self, key: str, default: str) -> pathlib.Path:
        path = self.one(key, str, "one path", default)
        if re.search(r"[\x00-\x1f]", path):
            raise AnabranchError(f"{self._file}: {key} contains a control character. Between double quotes, "
                                 "a backslash starts one: put the path in single quotes")
        return self._file.parent / os.path.expanduser(path)

    def word(self, key: str, allowed: Sequence[str]) -> str | None:
        return self.one(key, lambda text: allowed[allowed.index(text.lower())], " or ".join(allowed), None)

    def flag(self, key: str, default: bool = False) -> bool:
        word = self.word(key, ("true", "false", "yes", "no"))
        return default if word is None else word in ("true", "yes")

    def require_all_used(self) -> None:
        """A misspelled key could silently turn a protection off."""
        known = {*self._known, *SECTIONS}
        for key in self._entries:
            if key in SECTIONS and self._entries[key]:
                raise AnabranchError(f"{self._file}: {key} takes indented lines of the form `name: value`, "
                                     "with a space after the colon")
            if key not in known:
                raise AnabranchError(f"{self._file}: unknown key {key!r}. {self._instead_of(key)}")

    def _instead_of(self, key: str) -> str:
        """Compares without "privacy.", so that it also finds a key that is wrongly indented."""
        known = [each for each in self._known if "NAME" in each.split(".")
                 or each.startswith("privacy.") or "." not in each]
        by_word = {each.removeprefix("privacy.").partition(".")[0]: each for each in known}
        for word in key.lower().split(".")[:10]:
            for similar in difflib.get_close_matches(word, by_word, 1, 0.75):
                return f"Did you mean {by_word[similar]}?"
        return f"The keys are {', '.join(known)}"


def _not_a_dataset(section: str, name: str, data: Collection[str]) -> str:
    """A researcher's `where` has criteria, so a site may take its own for a filter."""
    dataset = next((each for each in data if name.startswith(f"{each}.")), None)
    fault = (f"{section}.{dataset} must be a list of columns" if dataset
             else f"{section}.{name} needs the path data.{name}")
    return (f"{fault}. In {FILE}, {section} lists the columns that researchers may use, as in `{section}: "
            f"{{{dataset or next(iter(data), 'train')}: [age, sex]}}`, and never excludes rows. To exclude "
            "rows, remove them from the file")


def _analyses(file: pathlib.Path, keys: _Keys, data: Collection[str]) -> dict[str, dict[str, list[str]]]:
    permitted: dict[str, dict[str, list[str]]] = {}
    for key in keys.starting_with("analyses."):
        dataset, _, kind = key.removeprefix("analyses.").rpartition(".")
        if kind not in PERMISSIONS or not dataset:
            raise AnabranchError(f"{file}: {key} must have the form analyses.DATASET.KIND, with a list of "
                                 f"columns. The kinds are {', '.join(PERMISSIONS)}")
        if dataset not in data:
            raise AnabranchError(f"{file}: {key} needs the path data.{dataset}")
        permitted.setdefault(dataset, {})[kind] = keys.many(key, _names)
    return permitted


def _between(low: float, high: float) -> Callable[[str], float]:
    def convert(text: str) -> float:
        if not low < float(text) < high:
            raise ValueError(text)
        return float(text)

    return convert


def _size(text: str) -> int:
    """A tiny size means that the unit was forgotten."""
    if bytes_of(text) < 2**20:
        raise ValueError(text)
    return bytes_of(text)


def _port(text: str) -> int | None:
    words = {"true": ANY_PORT, "yes": ANY_PORT, "false": None, "no": None}
    if text.lower() in words:
        return words[text.lower()]
    _between(0, 2**16)(text)
    return int(text)


def _names(text: str) -> list[str]:
    return [name.strip() for name in text.split(",")]


def _count(text: str) -> int:
    _between(0, 2**31)(text)
    return int(text)
