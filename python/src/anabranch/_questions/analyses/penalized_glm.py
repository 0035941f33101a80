# SPDX-License-Identifier: Apache-2.0
"""A GLM with a penalty. Its intercept, or that of each site, has none."""

from __future__ import annotations

import copy
import functools

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import penalized
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.glm import Glm
from anabranch._questions.analyses.newton import upper
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.analyses.site_intercepts import PENALIZED, OwnIntercept
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.program import Program


def program(analysis: Analysis, rows: Rows, limits: Limits) -> Program[Document]:
    adjusts = analysis.only_adjusts
    model = Glm(analysis.without_site() if adjusts else analysis, rows, limits)
    own, design = OwnIntercept(model, limits), model.design
    responses, views = {analysis["outcome"]: model.y}, [model.view, *[own.view] * adjusts]
    if adjusts:
        yield from own.prepare()
    start = np.zeros(len(design.names)) if adjusts else (yield from model.prepare())

    def terms_of(flags: Array | None) -> penalized.Terms:
        (part := copy.copy(model)).weights = model.weights_of(slice(None)) * (1 if flags is None else flags)
        sums = OwnIntercept(part, limits).sums if adjusts else part.sums
        return lambda beta: [(found := sums(beta)).deviance / 2, found.score, upper(found.information)]

    folds = yield from penalized.require_folds(analysis.folds, rows,
                                               functools.partial(design.require_part, responses, views))
    outcome = model.y if model.distribution.is_linear else None
    beta, found = yield from penalized.fit(analysis["penalty"], design, terms_of, folds, start,
                                           model.outcome_unit, model.weights, outcome)
    found |= {"nobs": design.rows, "mean": model.mean}
    if adjusts:
        return found | {"names": design.names, "intercepts": own.sites, "no_intercepts": PENALIZED,
                        "params": (beta * model.outcome_unit / design.deviations).tolist()}
    return found | {"names": ["Intercept", *design.names], "params": model.params(beta).tolist()}
