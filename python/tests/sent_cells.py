# SPDX-License-Identifier: Apache-2.0
"""Derives every count of rows that a site's totals show, directly or by subtraction."""

import collections
import itertools
import json

import numpy as np


def logged(folder):
    """Returns the totals of each round and the metrics of each update in a site's log of one run."""
    entries = [json.loads(line) for line in (folder / "state/sent.jsonl").read_text("utf-8").splitlines()]
    return ([each["values"] for each in entries if each["record"] == "totals"],
            [each["metrics"] for each in entries if each["record"] == "update"])


def of_statistics(rounds):
    """Returns the counts by column. Any two numbers of values below some edge can be subtracted."""
    (rows,), ranks, cells = rounds[0]["rows"], collections.defaultdict(set), {"rows": [rounds[0]["rows"][0]]}
    for name, values in (each for totals in rounds for each in totals.items()):
        column, _, part = name.rpartition(": ")
        if part == "categories":
            cells[column] = [*values, rows - sum(values)]
        elif part in ("count", "below", "histogram"):
            ranks[column] |= {0, rows, *(itertools.accumulate(values) if part == "histogram" else values)}
    return cells | {column: np.diff(sorted(found)).tolist() for column, found in ranks.items()}


def below(limit, cells):
    return [cell for cell in cells if 0 < abs(cell) < limit]
