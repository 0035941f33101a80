# SPDX-License-Identifier: Apache-2.0
"""A site's part in an analysis run."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence

from anabranch._questions.analyses import kinds
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.own_analysis import Analyze
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.site import QuestionSite


def analysis_site(analysis: Analysis, rows: Rows, limits: Limits, min_rows: int = 1,
                  analyze: Analyze | None = None, after_step: Callable[[], None] = lambda: None,
                  max_memory: int | None = None,
                  on_sites: Callable[[Sequence[str]], None] = lambda sites: None) -> QuestionSite:
    """Checks the table, so that a wrong one fails before other sites wait for this one."""
    limits = kinds.limits_for(analysis, limits)
    kinds.require_fit(analysis, rows, limits, analyze, min_rows)
    ask = functools.partial(kinds.program, analysis, rows, analyze=analyze, max_memory=max_memory)
    return QuestionSite(ask, limits, rows.digest(), after_step, on_sites)
