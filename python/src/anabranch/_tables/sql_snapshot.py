# SPDX-License-Identifier: Apache-2.0
"""Copies the result of a site's SQL query into a Parquet file, in bounded memory."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import decimal
import os
import pathlib
import pickle
import re
import tempfile
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import IO, Any

from anabranch._base.optional import optional
from anabranch._tables.tables import chunk_rows, number_text
from anabranch.errors import AnabranchError

MAX_BATCH_ROWS = 1_000  # a row may hold long notes
GROUP_BYTES = 1 << 23  # of a Parquet row group


@dataclasses.dataclass(frozen=True)
class Query:
    """database: a SQLAlchemy URL without a password. folder: where the path of a SQLite file starts"""

    database: str
    text: str
    folder: pathlib.Path
    password_file: pathlib.Path | None = None
    password_variable: str | None = None

    def password(self) -> str | None:
        if self.password_file:
            try:
                return self.password_file.read_text("utf-8-sig").rstrip("\r\n")
            except (OSError, UnicodeError) as problem:
                cause = problem.strerror if isinstance(problem, OSError) else "it is not UTF-8"
                raise AnabranchError(f"the password file {self.password_file} cannot be read: {cause}"
                                     ) from None
        if self.password_variable and self.password_variable not in os.environ:
            # The name is left out, in case somebody has written the password there.
            raise AnabranchError("the environment variable that password_variable names is not set")
        return os.environ[self.password_variable] if self.password_variable else None


def write_snapshot(query: Query, output: IO[bytes], scratch: pathlib.Path) -> int:
    """Returns the number of rows.

    A column's type is known only after its last value, so the rows wait in a nameless file in `scratch`.
    """
    arrow, parquet = optional("pyarrow", "sql"), optional("pyarrow.parquet", "sql")
    with tempfile.TemporaryFile(dir=scratch) as spool:
        with _result_of(query) as result:
            titles, batches, rows = list(result.keys()), 0, 0
            seen: list[set[str]] = [set() for _ in titles]
            for batch in result.partitions(min(MAX_BATCH_ROWS, chunk_rows(len(titles)))):
                columns = [list(map(_plain, column)) for column in zip(*batch, strict=True)]
                for types, column in zip(seen, columns, strict=True):
                    types.update(_type_of(value) for value in column if value is not None)
                pickle.dump(columns, spool)
                batches, rows = batches + 1, rows + len(batch)
        if twice := {title for title in titles if titles.count(title) > 1}:
            raise AnabranchError(f"the query gives the column {min(twice)!r} twice: rename one with AS")
        spool.seek(0)
        names = list(map(_common_type, seen))
        schema = arrow.schema(zip(titles, names, strict=True))
        with parquet.ParquetWriter(output, schema) as writer:
            group = []
            for remaining in reversed(range(batches)):
                columns = list(map(_as_type, pickle.load(spool), names, strict=True))
                group.append(arrow.record_batch(columns, schema))
                if not remaining or sum(each.nbytes for each in group) > GROUP_BYTES:
                    writer.write_table(arrow.Table.from_batches(group))
                    group = []
    return rows


@contextlib.contextmanager
def _result_of(query: Query) -> Iterator[Any]:
    """The transaction is never committed."""
    sql, password = optional("sqlalchemy", "sql"), query.password()
    try:
        url = sql.make_url(query.database)
        if url.get_backend_name() == "sqlite":  # which would otherwise create a missing file
            file = query.folder / os.path.expanduser(url.database or "")
            if not file.is_file():
                raise AnabranchError(f"there is no database {file}")
            url = url.set(database=f"{file.as_uri()}?mode=ro", query={"uri": "true"})
        engine = sql.create_engine(url.set(password=password), poolclass=sql.NullPool)
        with engine.connect() as connection:
            # Without parameters, % and : have no special meaning.
            result = connection.execution_options(stream_results=True, no_parameters=True).exec_driver_sql(
                query.text.strip().removesuffix(";"))
            if not result.returns_rows:
                raise AnabranchError("the query gives no table: write one SELECT statement")
            yield result
    except ModuleNotFoundError as problem:
        raise AnabranchError(f"the database's driver is missing: run 'pip install {problem.name}'. The extra "
                             "[sql] of anabranch has the one for PostgreSQL") from None
    except (sql.exc.SQLAlchemyError, ValueError) as problem:
        text = " ".join(_without(password, str(getattr(problem, "orig", None) or problem)).split())
        raise AnabranchError(f"the query has failed: {text}") from None


def _without(password: str | None, text: str) -> str:
    for spelling in (password, urllib.parse.quote(password, safe="")) if password else ():
        text = text.replace(spelling, "***")
    return text


def _plain(value: Any) -> Any:
    """Keeps an offset as the database has written it, which a Parquet timestamp would turn into UTC."""
    if isinstance(value, decimal.Decimal):
        value = int(value) if value.is_finite() and value == value.to_integral_value() else float(value)
    if isinstance(value, (bytes, memoryview)):
        return value.hex()
    if (isinstance(value, datetime.datetime) and value.tzinfo
            or isinstance(value, int) and abs(value) >= 2**63):
        return str(value)
    return value if value is None or isinstance(value, (int, float, datetime.date)) else str(value)


def _type_of(value: Any) -> str:
    """Returns pyarrow's name for it."""
    return next(name for kind, name in ((bool, "bool"), (int, "int64"), (float, "float64"), (str, "string"),
                                        (datetime.datetime, "timestamp[us]"), (datetime.date, "date32"))
                if isinstance(value, kind))


def _common_type(types: set[str]) -> str:
    """A column of SQLite can have several."""
    return min(types) if len(types) == 1 else "float64" if types == {"int64", "float64"} else "string"


def _as_type(values: Sequence[Any], name: str) -> list[Any]:
    convert = {"float64": float, "string": _text}.get(name)
    return [convert(each) if convert and each is not None else each for each in values]


def _text(value: Any) -> str:
    """A fourth decimal keeps the number 3.125 from being read as 3125 in a column with decimal commas."""
    return re.sub(r"(\.\d{3})$", r"\g<1>0", number_text(value)) if isinstance(value, float) else str(value)
