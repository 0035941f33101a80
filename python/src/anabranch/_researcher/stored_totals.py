# SPDX-License-Identifier: Apache-2.0
"""Reads the totals of statistics and evaluations that have a fixed layout."""

from __future__ import annotations

from anabranch._base.presence import exists
from anabranch._questions.stored import layout_sums
from anabranch._questions.stored.digits import TENSOR, Layout, Totals
from anabranch._questions.totals import sum_log
from anabranch._researcher import analyses
from anabranch._researcher.run import Run
from anabranch._researcher.weights import open_safetensors


def totals_of(run: Run, layout: Layout) -> list[Totals]:
    if exists(run._file(sum_log.FILE)):
        return layout_sums.decode(layout, analyses.stored_sums(run))
    with open_safetensors(run._file("final.safetensors"), "np") as stored:
        return layout.decode(stored.get_tensor(TENSOR))
