# SPDX-License-Identifier: Apache-2.0
"""How a user lists the categories of columns, and the limits on what a column can hold."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from anabranch.errors import AnabranchError

MAX_BINS = 1_000  # of a column, and as many categories
MAX_MAGNITUDE = 1e30

Categories = Mapping[str, Iterable[object]] | None


def category_names(categories: Categories) -> dict[str, list[str]]:
    if not isinstance(categories or {}, Mapping) or any(
            isinstance(each, str) for each in (categories or {}).values()):
        raise AnabranchError('categories must list the values of each column, as in {"sex": ["F", "M"]}')
    return {name: [str(value).strip() for value in values] for name, values in (categories or {}).items()}
