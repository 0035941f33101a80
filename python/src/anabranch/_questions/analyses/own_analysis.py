# SPDX-License-Identifier: Apache-2.0
"""Runs the generator `analyze(table, extra)` of an app as an analysis."""

from __future__ import annotations

import json
from collections.abc import Callable, Generator
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.shareable import ShareableError
from anabranch._base.vectors import Array
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.rows import Memory, Rows
from anabranch._questions.totals.program import WIDE_BITS, Program, add_reals

Analyze = Callable[[dict[str, Array]], Any]
MAX_VALUES = 100_000


def memory(analysis: Analysis) -> Memory:
    return Memory(8 * (len(analysis.columns) + 2))


def program(analysis: Analysis, rows: Rows, analyze: Analyze) -> Program[Document]:
    steps = analyze({
        name: np.nan_to_num(values, nan=-1).astype(np.int64) if name in analysis.categories else values
        for name, values in rows.columns.items()})
    if not isinstance(steps, Generator):
        raise ShareableError("analyze must yield the numbers to add up; see docs/analyses.md")
    totals = None
    while True:
        try:
            sent = steps.send(totals)
        except StopIteration as end:
            return {"value": _plain(end.value)}
        arrays = _arrays(sent if isinstance(sent, tuple) else (sent,))
        if not len(rows):  # such a site adds nothing, whatever the app makes of an empty table
            arrays = [np.zeros(each.shape) for each in arrays]
        found = yield from add_reals("the app's numbers", arrays, bits=WIDE_BITS)
        totals = tuple(each[()] for each in found) if isinstance(sent, tuple) else found[0][()]


def _arrays(sent: tuple[Any, ...]) -> list[Array]:
    try:
        arrays = [np.asarray(each) for each in sent]
    except ValueError:
        arrays = []
    if not arrays or any(each.dtype.kind not in "biuf" for each in arrays):
        raise ShareableError("analyze must yield a number, an array, or a tuple of them")
    if sum(each.size for each in arrays) > MAX_VALUES:
        raise ShareableError(f"analyze can yield at most {MAX_VALUES:,} numbers at a time")
    return arrays


def _plain(value: Any) -> Any:
    try:
        text = json.dumps(value, default=lambda each: each.tolist())
        return json.loads(text, parse_constant=lambda _: None)
    except (AttributeError, TypeError, ValueError):
        raise ShareableError("analyze must return numbers, text, arrays, lists or dicts of them") from None
