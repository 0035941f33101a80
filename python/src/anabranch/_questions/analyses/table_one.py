# SPDX-License-Identifier: Apache-2.0
"""The sums of Table 1: counts, moments and quartiles of each column in each group."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import weighted_summaries
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.disclosure import order_statistics, summaries
from anabranch._questions.disclosure.flow_chart import further_text
from anabranch._questions.disclosure.limits import Limits, listed
from anabranch._questions.disclosure.merging import Parts
from anabranch._questions.totals.program import Program, Request, counts
from anabranch.errors import AnabranchError

QUARTILES = 25, 50, 75
MAX_GROUPS, MAX_CELLS = 50, 1_000
CELLS_AT_ONCE = 200


def groups_of(analysis: Analysis) -> list[str]:
    return analysis.categories[analysis["group"]] if analysis["group"] else ["all"]


def memory(analysis: Analysis) -> Memory:
    groups = len(groups_of(analysis))
    if groups > MAX_GROUPS or groups * len(analysis["columns"]) > MAX_CELLS:
        raise AnabranchError(f"Table 1 has at most {MAX_GROUPS} groups, and {MAX_CELLS:,} columns times "
                             "groups: split it")
    return Memory(8 * (3 * len(analysis.columns) + 6), 100_000 * (groups + 1) * len(analysis["columns"]))


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    """Each list of a column has an entry for each group, and then one for all rows. An absent one is None."""
    names, size = analysis["columns"], len(groups_of(analysis))
    group = rows[analysis["group"]].astype(np.intp) if analysis["group"] else np.zeros(len(rows), np.intp)
    sizes, = yield Request("the rows of each group", [counts(np.bincount(group, minlength=size))])
    numeric = len(set(names) - {*analysis.categories})
    cuts = order_statistics.cuts_for(2 * len(QUARTILES) * (size + 1) * numeric)

    def column(name: str) -> Program[Document]:
        parts = rows.chosen[name].parts
        if not parts:
            return {}
        if rows.weighting:
            found = yield from weighted_summaries.column(
                rows[name], [np.isin(group, part) for part in parts], len(analysis.categories.get(name, ())),
                rows.weighting, QUARTILES, cuts)
            return found and _weighted(found, parts, size)
        cells = [own[~np.isnan(own)] for own in (rows[name][np.isin(group, part)] for part in parts)]
        if categories := analysis.categories.get(name):
            return (yield from _categorical(cells, len(categories), parts, size, limits))
        return (yield from _numeric(cells, parts, size, limits, cuts))

    found = yield from summaries.in_batches(map(column, names), CELLS_AT_ONCE // size)
    columns = dict(zip(names, found, strict=True))
    return {"nobs": int(sizes.sum()), "sizes": sizes.tolist(), "columns": columns,
            "notes": _notes(rows, columns, limits)}


def _by_group[T](found: Sequence[T], parts: Parts, size: int) -> list[T | None]:
    """Groups that are merged for a column only add to the numbers of all rows."""
    alone = {part[0]: own for part, own in zip(parts, found, strict=False) if not part[1:]}
    return [*map(alone.get, range(size)), found[-1]]


def _weighted(found: Document, parts: Parts, size: int) -> Document:
    """In the form of an unweighted column. "present" still counts rows, and "totals" has their weights."""
    own = {"present": found["present"]}
    if "parts" not in found:
        own |= {"moments": [[count, *each] for count, each in zip(found["present"], found["weighted"],
                                                                  strict=True)],
                "quartiles": found["quantiles"]}
        return {key: _by_group(each, parts, size) for key, each in own.items()}
    alone = {part[0]: place for place, part in enumerate(found["parts"]) if not part[1:]}
    merged = [index for part in found["parts"] if part[1:] for index in part]
    own |= {"counts": [[each[alone[index]] if index in alone else None
                        for index in range(len(alone) + len(merged))] for each in found["weighted"]],
            "together": [each[-1] * bool(merged) for each in found["weighted"]],
            "totals": list(map(math.fsum, found["weighted"]))}
    return {key: _by_group(each, parts, size) for key, each in own.items()} | {"merged": merged}


def _categorical(cells: Sequence[Array], categories: int, parts: Parts, size: int, limits: Limits
                 ) -> Program[Document]:
    rows = np.array([np.bincount(each.astype(np.intp), minlength=categories) for each in cells])
    found = yield from summaries.categories(rows.T, limits)
    is_selective = len(parts) == size > 1 and not found.merged and not (
        yield from summaries.is_testable(rows, np.array(found.counts[:-1]), limits))
    together = found.together or [0] * len(found.counts)
    present = [sum(filter(None, own)) + more for own, more in zip(found.counts, together, strict=True)]
    return {"present": _by_group(present, parts, size), "counts": _by_group(found.counts, parts, size),
            "merged": found.merged, "together": _by_group(together, parts, size),
            "is_selective": is_selective}


def _numeric(cells: Sequence[Array], parts: Parts, size: int, limits: Limits, cuts: int) -> Program[Document]:
    for each in cells:
        each.sort()
    found = yield from summaries.summaries([[each].__iter__ for each in cells], QUARTILES, limits, cuts)
    moments = [[each.size, each.mean, each.variance and math.sqrt(each.variance)] for each in found]
    return {"present": _by_group([each.size for each in found], parts, size),
            "moments": _by_group(moments, parts, size),
            "quartiles": _by_group([each.quantiles for each in found], parts, size)}


def _notes(rows: Rows, columns: Document, limits: Limits) -> list[str]:
    def is_absent(column: Document) -> bool:
        return not column or None in column["present"] or any(
            count and mean is None for count, mean, _ in column.get("moments", ()))

    rule = limits.rule + ", or one row with most of the weight" * bool(rows.weighting)
    notes = {
        f"{further_text(limits, 'values')}, in each group that needed it, and count as missing, because {{}} "
        "would otherwise show a few rows as a difference. The numbers are exact for the other values":
            [name for name in columns if rows.chosen[name].has_further],
        f"some numbers of {{}} are suppressed, and there is no test, because they would show {rule}":
            [name for name, column in columns.items() if is_absent(column)],
        f"some quartiles of {{}} are suppressed, because each needs {limits.pooled} values on both sides"
        + ", whichever rows have the largest weights" * bool(rows.weighting):
            [name for name, column in columns.items()
             if any(moments and moments[1] is not None and None in own for moments, own
                    in zip(column.get("moments", ()), column.get("quartiles", ()), strict=True))],
        f"categories of {{}} are merged, and there is no test, because a count would show {rule}":
            [name for name, column in columns.items() if column.get("merged")],
        "there is no p-value for {}, because its expected counts are below the limits. Such a table is shown "
        "only if a count is unusually high, so a test would reject too often: merge rare categories":
            [name for name, column in columns.items() if column.get("is_selective")]}
    return [text.replace("{}", listed(names)) for text, names in notes.items() if names]
