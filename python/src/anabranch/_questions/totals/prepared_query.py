# SPDX-License-Identifier: Apache-2.0
"""The query of a statistics run that has `derive` or `where`."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sized
from typing import Any

from anabranch._base.documents import Document
from anabranch._questions.totals import units
from anabranch._questions.totals.query import MAX_COUNTS, Column, Numeric, Query
from anabranch._tables.column_spec import Categories, category_names
from anabranch._tables.preparation import NONE, SITE, Preparation
from anabranch.errors import AnabranchError


@dataclasses.dataclass(frozen=True)
class PreparedQuery(Query):
    derive: Document | None = None
    where: Document | None = None


def preparation_of(query: Query) -> Preparation:
    if not isinstance(query, PreparedQuery):
        return NONE
    return _declaring(query, Preparation.of(query.derive, query.where))


def compared(query: Query) -> list[str]:
    """The table's columns whose units are checked."""
    numeric = [each.name for each in query.columns if each.categories is None]
    return units.checked(preparation_of(query), numeric, query.differs_by_site)


def _declaring(query: Query, preparation: Preparation) -> Preparation:
    return preparation.declaring({each.name: each.categories for each in query.columns if each.categories},
                                 query.differs_by_site)


def query_of(dataset: str, numeric: Numeric, categories: Categories, derive: Any, where: Any,
             differs_by_site: Any = None) -> Query:
    """A derived categorical column is counted without being listed under `categories`."""
    preparation = Preparation.of(derive, where)
    if not isinstance(numeric, Mapping):
        numeric = dict.fromkeys([numeric] if isinstance(numeric, str) else numeric)
    lists = categories.values() if isinstance(categories, Mapping) else ()
    if len(numeric) + sum(len(each) for each in lists if isinstance(each, Sized)) > MAX_COUNTS:
        raise AnabranchError(f"a run has at most {MAX_COUNTS:,} bins and categories: split the columns")
    listed = category_names(categories)
    used = set(preparation.closure([*numeric, *listed, *preparation.selecting]))
    listed |= {name: each.labels for name, each in preparation.derived.items()
               if each.labels and name not in used}
    # A stored query need not pass the checks that are made only here.
    preparation.require_few_sources([*(preparation.derived.keys() & {*used, *listed}),
                                     *preparation.selecting])
    query = _prepared(Query.of(dataset, numeric, listed, differs_by_site), preparation)
    _declaring(query, preparation.for_columns([*numeric, *listed])).require_declared_lists()
    return query


def read_query(fields: Any) -> Query:
    return _prepared(Query.read(fields), Preparation.of(fields.get("derive"), fields.get("where")))


def _prepared(query: Query, preparation: Preparation) -> Query:
    if not preparation:
        return query
    for column in query.columns:
        _require_fit(column, preparation)
    used = preparation.for_columns([column.name for column in query.columns])
    return PreparedQuery(**vars(query), **used.fields()) if used else query


def _require_fit(column: Column, preparation: Preparation) -> None:
    name = column.name
    labels = preparation.categories({name: column.categories} if column.categories else {}, [name])
    if labels and not column.categories or preparation.knots(name) or name == SITE:
        raise AnabranchError(f"{name!r} is not a numeric column: leave it out of the numeric ones")
