# SPDX-License-Identifier: Apache-2.0
"""The rows that each criterion excludes, as in the flow chart of a study. Small counts are merged."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from anabranch._base.documents import Document
from anabranch._questions.disclosure.limits import MAX_NAMES, Limits
from anabranch._questions.totals.program import Program, Request, counts, together
from anabranch._questions.totals.small_cells import DEFAULT_MIN_CELL
from anabranch._tables.preparation import Preparation

COMPLETE = "no value is missing"
NOT_FURTHER = "is not among the further rows"


class Flow(NamedTuple):
    """excluded, listed: as in `PreparedTable`

    complete: the criterion that the incomplete rows do not meet, or empty if the question keeps them
    further: the site's further rows. has_further: whether any site has some
    is_close: whether the rows that meet the criteria are close to those of another answer
    """

    excluded: Sequence[int] = ()
    listed: Sequence[float] = ()
    incomplete: int = 0
    complete: str = ""
    further: int = 0
    has_further: bool = False
    is_close: bool = False

    @staticmethod
    def of_nothing(preparation: Preparation) -> Flow:
        return Flow([0] * len(preparation.criteria),
                    [0] * sum(len(each.values) for each in preparation.criteria))


def shown(dropped: int | None) -> int | str:
    return "merged or suppressed" if dropped is None else dropped


def further_text(limits: Limits, what: str) -> str:
    least = limits.pooled
    return (f"{least} or more further {what} were left out at some sites" if limits.terms.is_exposed
            else f"{least} to {2 * least} further {what} were left out")


def counted(preparation: Preparation, flow: Flow, used: int, limits: Limits) -> Program[Document]:
    """Returns the "rows" that are used, the "dropped" ones, any "flow", and "notes" about all these.

    Further rows are counted with the step whose small difference they hide, or that would follow from them.
    """
    criteria = preparation.criteria
    texts = [*map(str, criteria),
             ", and ".join(filter(None, [flow.complete, NOT_FURTHER * flow.has_further]))]
    steps = np.array([*flow.excluded, flow.incomplete + flow.further][:len(texts) - (not texts[-1])],
                     np.int64)
    indices = list(range(len(steps)))
    tests: list[Program[Any]] = [
        limits.merged_in_order(steps, [indices] if flow.is_close else [[each] for each in indices]),
        _rare_values(preparation, flow.listed, limits)]
    parts, rare = yield from together(tests)
    (rows,), excluded = yield Request("the rows that are used, and that each criterion excludes",
                                      [counts([used]), counts([steps[part].sum() for part in parts])])
    dropped = 0 if not flow.complete else int(excluded[-1]) if parts[-1:] == [[len(criteria)]] else None
    facts: Document = {"rows": int(rows), "notes": list(rare), "dropped": dropped}
    if flow.has_further:
        total = f", and leaves out {excluded.sum():,} in all" if parts else ""
        facts["notes"].append(
            f"{further_text(limits, 'rows')}, in each group that needed it, because the rows would otherwise "
            f"differ by fewer than {limits.pooled} from the whole table, from those that meet the criteria, "
            f"or from an earlier answer. The result is exact for the other {rows:,} rows{total}")
    if criteria:
        left = (rows + excluded.sum() - np.cumsum([0, *excluded])).tolist()
        lines = zip(parts, excluded.tolist(), left[1:],
                    strict=True) if parts else [(indices, None, int(rows))]
        facts["flow"] = [{"criterion": "all rows", "excluded": None, "remaining": left[0] if parts else None},
                         *({"criterion": ", and ".join(texts[each] for each in part), "excluded": count,
                            "remaining": remaining} for part, count, remaining in lines)]
    return facts


def _rare_values(preparation: Preparation, listed: Sequence[float], limits: Limits) -> Program[list[str]]:
    """Returns a note if hardly any row has a listed value of a column that differs by site."""
    values = [(each, value) for each in preparation.criteria for value in each.values]
    is_doubtful = [each.column in preparation.differing for each, _ in values]
    least = max(limits.pooled, DEFAULT_MIN_CELL)
    own = [0 if math.isinf(rows) else min(int(rows), least)
           for rows in itertools.compress(listed, is_doubtful)]
    is_rare = yield from limits.is_below(np.array(own, np.int64), least)
    rare = [f"{value!r} in {each.column!r}"
            for each, value in itertools.compress(itertools.compress(values, is_doubtful), is_rare)]
    names = ", ".join(rare[:MAX_NAMES]) + " and other listed values" * (len(rare) > MAX_NAMES)
    return [f"fewer than {least} rows have {names}: check the spelling in where"] if rare else []
