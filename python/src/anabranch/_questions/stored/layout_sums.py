# SPDX-License-Identifier: Apache-2.0
"""The totals of stored statistics and evaluations that fitted exact sums."""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from anabranch._protocol.privacy.exact_sums import Part, Runs, integers
from anabranch._questions.stored.digits import CONTRIBUTORS, Field, Layout, Totals
from anabranch._questions.totals.program import SITE_BITS


def decode(layout: Layout, sums: Iterable[Runs]) -> list[Totals]:
    found = []
    for own, runs in zip(layout.fields, sums, strict=False):
        fields = {CONTRIBUTORS: Field(1, 1), **own}
        parts = [Part(np.zeros(each.length, object), each.bits + SITE_BITS) for each in fields.values()]
        found.append({name: total.tolist()
                      for name, total in zip(fields, integers(runs, parts), strict=True)})
    return found
