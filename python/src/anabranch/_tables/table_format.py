# SPDX-License-Identifier: Apache-2.0
"""What a site states about its files under `tables` in site.yaml, and where that applies."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from anabranch.errors import AnabranchError

# Child processes inherit the formats from here, such as those that a DataLoader spawns.
VARIABLE = "ANABRANCH_TABLES"
MAX_INHERITED = 30_000  # characters; Windows allows little more

# The fields of a TableFormat, by the absolute path of a dataset.
Tables = Mapping[str, Mapping[str, Any]]
_declared: Tables = json.loads(os.environ.get(VARIABLE) or "{}")
_max_memory: int | None = None


@dataclasses.dataclass(frozen=True)
class TableFormat:
    """rename: the new name of a column, by its name in the file

    columns: the keys of single columns, such as `missing`, `values` and `multiply`
    dates: what `DateStyle.of` takes
    time_zone: the one in which a timestamp with an offset gets its date
    is_shared: whether the format is that of a folder, whose files may have different columns
    sheet: of a workbook
    """

    encoding: str | None = None
    decimal: str | None = None
    missing: Sequence[str] = ()
    rename: Mapping[str, str] = dataclasses.field(default_factory=dict)
    columns: Mapping[str, Mapping[str, Any]] = dataclasses.field(default_factory=dict)
    is_shared: bool = False
    dates: str | None = None
    time_zone: str | None = None
    sheet: str | None = None


def declare(tables: Tables, max_memory: int | None = None) -> None:
    """Makes `SiteConfig.tables` apply in this process, in place of any earlier formats."""
    global _declared, _max_memory
    _declared, _max_memory = tables, max_memory
    if tables and len(text := json.dumps(tables)) <= MAX_INHERITED:
        os.environ[VARIABLE] = text
    else:
        os.environ.pop(VARIABLE, None)


@contextlib.contextmanager
def declared(tables: Tables, max_memory: int | None = None) -> Iterator[None]:
    before = _declared, _max_memory
    declare(tables, max_memory)
    try:
        yield
    finally:
        declare(*before)


def memory_limit() -> int | None:
    return _max_memory


def format_of(path: pathlib.Path) -> TableFormat:
    """Returns the format of the dataset at this path, or else of the innermost one that contains it."""
    if str(path) in _declared:  # the sheets of a workbook differ only in how its path is spelled
        return TableFormat(**_declared[str(path)])
    # A link may lead into a dataset, and a dataset's folder may hold links to files elsewhere.
    for canonical in os.path.abspath, os.path.realpath:
        own = [fields for each, fields in _declared.items()
               if pathlib.Path(canonical(each)) == pathlib.Path(canonical(path))]
        if len({each.get("sheet") for each in own}) > 1:
            raise AnabranchError(f"site.yaml describes several sheets of {path}: state the `sheet` of each "
                                 "dataset, and open a dataset by its path as the site has spelled it")
        if own:
            return TableFormat(**own[-1])
    for canonical in os.path.abspath, os.path.realpath:
        formats = {pathlib.Path(canonical(each)): fields for each, fields in _declared.items()}
        for folder in pathlib.Path(canonical(path)).parents:
            if folder in formats:
                return TableFormat(**formats[folder], is_shared=True)
    return TableFormat()
