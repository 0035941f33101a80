# SPDX-License-Identifier: Apache-2.0
"""`anabranch site check`: shows a site how its files are read, before any run."""

from __future__ import annotations

import codecs
import datetime
import difflib
import pathlib
import sys
import time
from collections.abc import Mapping, Sequence

from anabranch._base.printable import printable
from anabranch._commands.output import print_table
from anabranch._commands.site_rules_text import rules_of
from anabranch._questions.evaluations.outcomes import PERMISSION
from anabranch._site import snapshots
from anabranch._site.policy.permissions import KINDS, Permission
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import conflicts
from anabranch._tables.category_column import code_of
from anabranch._tables.cells import exact_number
from anabranch._tables.columns import open_table
from anabranch._tables.csv_table import CsvTable
from anabranch._tables.dates import require_readable_dates
from anabranch._tables.file_kinds import TABLE_SUFFIXES, suffix_of
from anabranch._tables.labeled_table import LabeledTable
from anabranch._tables.profile import MAX_CATEGORIES, ColumnProfile, profile
from anabranch._tables.table_format import declared
from anabranch._tables.tables import Table, TableError, caseless
from anabranch._tables.typed_tables import ParquetTable, files_in, is_parquet
from anabranch._tables.workbook_table import WorkbookTable
from anabranch.errors import AnabranchError

TEXT_SUFFIXES = "", ".txt", ".dat", ".data", ".asc"  # that may or may not be tables
METRICS = "heldOutAuc", "heldOutAccuracy", "heldOutScore", "heldOutLoss", "heldOutSamples", PERMISSION
MAX_FILES = 20  # of a folder that is not one table
MAX_CODES = 8  # a numeric column with more values shows its range
SEPARATORS = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "bars"}
PREPARED = {"derive": "researchers may derive columns from {} (derive)",
            "where": "researchers may select rows by {} (where); this list itself excludes no row"}


def check(config: SiteConfig) -> None:
    """Raises an error at the end if there was a problem."""
    report = _Report()
    print(f"{printable(config.file)} is valid")
    if not config.data:
        report.warn("it names no data")
    for name in config.privacy["metrics"] or ():
        known = {each.lower(): each for each in METRICS}
        if name not in METRICS and (similar := difflib.get_close_matches(name.lower(), known, 1, 0.9)):
            report.warn(f"privacy.metrics has {name}, which does not permit {known[similar[0]]}")
    if config.max_memory and sys.platform == "linux":
        _check_budget(report, config.max_memory)
    with declared(config.tables, config.max_memory):
        for name, path in config.data.items():
            print(f"\ndata.{printable(name)}: {printable(path)}")
            try:
                if name in config.queries:
                    _check_snapshot(config, name)
                _check_dataset(report, path, config.statistics.get(name, []), str(path) in config.tables)
                _check_analyses(report, path, config.analyses.get(name, {}), bool(config.permissions))
                _check_prepared(report, path,
                                {key: each.get(name, []) for key, each in config.prepared.items()})
            except (AnabranchError, OSError) as problem:
                report.fail(problem)
        _check_permissions(report, config)
    print("\nThe site's rules:")
    for rule in rules_of(config):
        print(f"  {printable(rule)}")
    if report.problems:
        raise AnabranchError(f"found {_plural(report.problems, 'problem')}")
    print("\nFound no problem.")


class _Report:
    def __init__(self) -> None:
        self.problems = 0

    def fail(self, text: object) -> None:
        self.problems += 1
        print(f"problem: {printable(text)}")

    def warn(self, text: object) -> None:
        print(f"warning: {printable(text)}")


def _check_budget(report: _Report, limit: int) -> None:
    """Only a warning, because a site may run nothing but analyses."""
    from anabranch._protocol.transport.transport_memory import transport_bytes
    from anabranch._training.budget.floor import overhead

    if limit < (least := overhead(threads=1) + transport_bytes()):
        report.warn(f"max_memory is too small to train any model, which needs at least {least >> 20}mb. "
                    "Only a training run can determine what its model needs")


def _check_snapshot(config: SiteConfig, name: str) -> None:
    if not config.data[name].exists():
        snapshots.take(config, name)
    taken = time.strftime("%Y-%m-%d %H:%M", time.localtime(config.data[name].stat().st_mtime))
    print(f"a snapshot of the query, taken at {taken}; 'anabranch site refresh' takes a new one")


def _check_dataset(report: _Report, path: pathlib.Path, listed: Sequence[str], is_described: bool) -> None:
    if not path.exists():
        report.fail(f"{path} does not exist")
    elif path.is_dir() and not listed:
        _check_folder(report, path)
    elif listed or is_described or _is_table(path):
        _check_table(report, open_table(path, listed), listed)
    else:
        print("not a table, so only an app can read it")


def _check_analyses(report: _Report, path: pathlib.Path, permitted: Mapping[str, Sequence[str]],
                    has_permissions: bool) -> None:
    for kind, columns in permitted.items() if path.exists() else ():
        try:
            open_table(path, columns).places(columns)
            print(f"permits {kind} on {printable(', '.join(columns)) or 'no column'}"
                  + ", if a permission covers the run" * has_permissions)
        except AnabranchError as problem:
            report.fail(f"analyses of the kind {kind}: {problem}")


def _check_prepared(report: _Report, path: pathlib.Path, permitted: Mapping[str, Sequence[str]]) -> None:
    for section, columns in permitted.items():
        try:
            if columns and path.exists():
                open_table(path, columns).places(columns)
                print(PREPARED[section].format(printable(", ".join(columns))))
                _check_dates(report, path, columns)
        except AnabranchError as problem:
            report.fail(f"{section}: {problem}")


def _check_dates(report: _Report, path: pathlib.Path, columns: Sequence[str]) -> None:
    try:
        require_readable_dates(open_table(path, columns), columns)
    except TableError as problem:
        report.warn(f"a question that uses dates would fail: {problem}")


def _check_permissions(report: _Report, config: SiteConfig) -> None:
    if not config.permissions:
        return
    print("\nEvery run must fit one of these permissions:")
    for permission in config.permissions:
        print(printable(f"  {permission.name}: {permission}"))
    print(f"Local time is now {time.strftime('%Y-%m-%d %H:%M (UTC%z)')}.")
    current = [each for each in config.permissions if not each.has_ended]
    if others := [kind for kind in KINDS if not any(kind in each.kinds for each in current)]:
        print(f"No current permission covers {', '.join(others)}.")
    for conflict in conflicts(config):
        report.warn(conflict)
    for permission in current:
        _check_permitted_columns(report, permission, config)


def _check_permitted_columns(report: _Report, permission: Permission, config: SiteConfig) -> None:
    """Its datasets may have different columns, so a column must be in only one of them."""
    faults: dict[str, list[Exception]] = {name: [] for name in permission.columns or ()}
    for dataset in permission.datasets if faults else ():
        try:
            table = open_table(config.data[dataset], list(faults))
        except (AnabranchError, OSError) as problem:
            report.fail(f"permissions.{permission.name} lists columns of data.{dataset}: {problem}")
            return
        for name, found in faults.items():
            try:
                table.places([name])
            except AnabranchError as problem:
                found.append(problem)
    for found in faults.values():
        if len(found) == len(permission.datasets):
            report.fail(f"permissions.{permission.name}.columns: {found[0]}")


def _check_folder(report: _Report, folder: pathlib.Path) -> None:
    files = list(files_in(folder))
    if files and all(is_parquet(file) or suffix_of(file) == ".parquet" for file in files):
        table = open_table(folder, [])
        # Files with different columns may be the separate tables of an app.
        if isinstance(table, ParquetTable) and not table.lacking:
            _check_table(report, table, [])
            return
    print(f"a folder of {_plural(len(files), 'file')}, not a table, so only an app can read it")
    inner = [file for file in files if suffix_of(file) in TABLE_SUFFIXES]
    for file in inner[:MAX_FILES]:
        print(f"\n{printable(file)}")
        try:
            _check_table(report, open_table(file, []), [])
        except AnabranchError as problem:
            report.fail(problem)
    if inner[MAX_FILES:]:
        report.warn(f"only {MAX_FILES} of the folder's {len(inner):,} tables were checked")


def _is_table(file: pathlib.Path) -> bool:
    if is_parquet(file) or suffix_of(file) in TABLE_SUFFIXES:
        return True
    if suffix_of(file) not in TEXT_SUFFIXES:
        return False
    try:
        table = open_table(file, [])
    except AnabranchError:
        return False
    return not isinstance(table, CsvTable) or table.header.fits and "".join(table.titles).isprintable()


def _check_table(report: _Report, table: Table, listed: Sequence[str]) -> None:
    rows, columns = profile(table)
    print(f"{_plural(rows, 'row')}; {printable(_format_of(table))}")
    permitted, absent = set(), []
    for name in listed:
        try:
            permitted.update(table.places([name]))
        except AnabranchError as problem:
            absent.append(f"statistics: {problem}")
    shown = {place: each for place, each in enumerate(columns) if each.title or each.missing < rows}
    if rows:
        print_table([["column", "kind", "missing", "statistics" if listed else "", "values"], *(
            [each.title, _kind_of(each), each.missing,
             ("yes" if place in permitted else "no") if listed else "", _values_of(each)]
            for place, each in shown.items())])
    for text in absent if rows else ["the table has no rows"]:
        report.fail(text)
    for place, column in shown.items():
        _check_column(report, column, is_used=place in permitted or not listed)
        _check_categories(report, column, table.rules_of(place).get("categories", ()))
    _check_format(report, table)


def _check_column(report: _Report, column: ColumnProfile, is_used: bool) -> None:
    if column.fault and column.is_mostly_numeric:
        if column.words and column.is_coded:
            report.warn(f"the column {column.title!r} can be read only as categories "
                        f"({column.fault.private})")
        else:
            (report.fail if is_used else report.warn)(column.fault)
    for code in column.likely_codes():
        report.warn(f"the column {column.title!r} has {_number(code)}, far from its other values. If that "
                    "stands for a missing value, state it under tables in site.yaml")


def _check_categories(report: _Report, column: ColumnProfile, categories: Sequence[str]) -> None:
    known = set(map(code_of, categories))
    if not known or column.counts is None and len(known) > MAX_CATEGORIES:
        return
    others = [value for value in column.counts or ()
              if code_of(value) not in known and column.labels.get(code_of(value)) not in known]
    if others or column.counts is None:
        report.warn(f"the column {column.title!r} has {', '.join(others) or 'many values'} outside of its "
                    "categories in site.yaml: add them, or map them under `values`")


def _check_format(report: _Report, table: Table) -> None:
    own_titles = set(map(caseless, table.own_titles))
    for old in table.stated.rename:
        if caseless(old) not in own_titles and not table.stated.is_shared:
            report.fail(f"site.yaml renames {old!r}, but the file has no such column. Write the file's name "
                        "for a column first, and the new name second")
    if table.stated.sheet and not isinstance(table, WorkbookTable) and not table.stated.is_shared:
        report.warn("site.yaml states a sheet, but the file is no workbook")
    if not isinstance(table, CsvTable):
        return
    if table.has_guessed_encoding:
        report.warn("the file is not UTF-8, so it was read as Windows-1252. If its text looks wrong, state "
                    "the encoding under tables in site.yaml")
    elif not codecs.lookup(table.encoding).name.startswith("utf") and table.looks_like_utf8():
        report.warn(f"the file looks like UTF-8, but site.yaml states the encoding {table.encoding}")
    if 2 * sum(exact_number(title) is not None for title in table.titles) > len(table.titles):
        report.warn("the names of most columns are numbers: add a header if the file has none")


def _format_of(table: Table) -> str:
    if isinstance(table, ParquetTable):
        return "Parquet" + (f" in {len(table.parts):,} parts" if table.parts[1:] else "")
    if isinstance(table, WorkbookTable):
        return f"Excel, the sheet {table.sheet!r} with its header in row {table.header_row}"
    if isinstance(table, LabeledTable):
        return table.kind
    assert isinstance(table, CsvTable)
    return (f"CSV separated by {SEPARATORS.get(table.separator, repr(table.separator))}, "
            f"{table.encoding.removesuffix('-sig')}{f', {table.compression}' if table.compression else ''}"
            + (f", header ends on line {table.header.end}" if table.header.end > 1 else ""))


def _kind_of(column: ColumnProfile) -> str:
    if not column.numbers + column.words:
        return "empty"
    if column.dates:
        return "dates"
    if not column.fault:
        return ("whole numbers" if column.is_whole else "numbers") + (column.unit and f" in {column.unit}")
    if column.is_mostly_numeric and not (column.words and column.is_coded):
        return "unclear"
    return "text" if column.counts is None else "categories"


def _values_of(column: ColumnProfile) -> str:
    def labeled(value: str) -> str:
        label = column.labels.get(value.removesuffix(".0"))
        text = f"{value} ({label})" if label else value
        return text if len(text) <= 30 else text[:27] + "..."

    if column.numbers and column.dates:
        return " to ".join(str(datetime.date.fromordinal(int(each))) for each in (column.low, column.high))
    if column.numbers and not column.fault and (not column.is_coded or len(column.counts or ()) > MAX_CODES):
        return " to ".join(dict.fromkeys(labeled(_number(each)) for each in (column.low, column.high)))
    counts = sorted((column.counts or {}).items(), key=lambda each: (exact_number(each[0]) or 0, each[0]))
    return ", ".join(f"{labeled(value)}: {count}" for value, count in counts)


def _number(value: float) -> str:
    return str(value) if isinstance(value, int) else f"{value:.{15 if value.is_integer() else 7}g}"


def _plural(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"
