# SPDX-License-Identifier: Apache-2.0
"""Tests of a regression's whole terms, and of nested models. They need only the results."""

from __future__ import annotations

from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import COX, Analysis
from anabranch._questions.analyses.distributions import chi2_tail
from anabranch._questions.analyses.reports import analysis_of, estimated, of_coefficients
from anabranch._questions.analyses.site_effects import wald_by_term
from anabranch._tables.derivations import SPLINE
from anabranch.errors import AnabranchError


def of_terms(document: Document) -> list[Document]:
    fit = document["fit"]
    return wald_by_term(of_coefficients(analysis_of(document), fit), fit, document.get("df"))


def likelihood_ratio(full: Document, restricted: Document) -> tuple[float, float, int]:
    large, small = analysis_of(full), analysis_of(restricted)
    if any(each.options.get("errors", "classical") != "classical" for each in (large, small)):
        raise AnabranchError("a likelihood-ratio test does not hold with robust or clustered errors: use "
                             "wald_test_terms")
    if large.imputations or small.imputations:
        raise AnabranchError("imputed rows have no likelihood: use wald_test_terms")
    if "random" in large.options or "random" in small.options:
        raise AnabranchError("a random intercept has no likelihood-ratio test: use wald_test_terms")
    df = estimated(full["fit"]) - estimated(restricted["fit"])
    _require_nested(large, small, df)
    _require_same_rows(full, restricted, large, small)
    if large.kind != COX and large["family"] == "gamma":  # its log-likelihoods have different dispersions
        statistic = (restricted["fit"]["deviance"] - full["fit"]["deviance"]) / full["fit"]["scale"]
    elif full["llf"] is None or restricted["llf"] is None:
        raise AnabranchError("a model that fits every row exactly has no likelihood-ratio test")
    else:
        statistic = 2 * (full["llf"] - restricted["llf"])
    return max(statistic, 0.0), chi2_tail(statistic, df), df


def _meaning(analysis: Analysis, name: Any) -> str:
    """Equal names can stand for different derived columns, and a spline includes its column."""
    if not isinstance(name, str) or not (own := analysis.preparation.derived.get(name)):
        return repr([_meaning(analysis, each) for each in name] if isinstance(name, list) else name)
    return repr(own.fields | {own.function: [_meaning(analysis, each.name) for each in own.inputs]})


def _require_nested(large: Analysis, small: Analysis, df: int) -> None:
    for key in large.options.keys() | small.options.keys():
        if key != "terms" and _meaning(large, large.options.get(key)) != _meaning(small,
                                                                                  small.options.get(key)):
            raise AnabranchError(f"the models differ in {key}: they may differ only in their terms")

    def linear(name: str) -> str:
        return str(large.preparation.derived[name].fields[SPLINE]) if large.preparation.knots(name) else name

    terms = [sorted(_meaning(large, form(name)) for name in term) for term in large.terms
             for form in (str, linear)]
    for term in small.terms:
        if sorted(_meaning(small, name) for name in term) not in terms or any(
                name in large.columns and (name in large.categories) != (name in small.categories)
                for name in term):
            raise AnabranchError("the models are not nested, because only the restricted one has "
                                 f"{':'.join(term)}")
    if df < 1:
        raise AnabranchError("the restricted model must have fewer coefficients")


def _require_same_rows(full: Document, restricted: Document, large: Analysis, small: Analysis) -> None:
    """The smaller model has all rows of the larger one, so equal numbers of rows mean the same rows."""
    used = large.preparation.closure(large.columns)
    criteria = [sorted((_meaning(each, own.column), repr(own.fields)) for own in each.preparation.criteria
                       if not (own.fields == {"missing": False} and own.column in used))
                for each in (large, small)]
    if criteria[0] != criteria[1] or full["sites"] != restricted["sites"]:
        raise AnabranchError("the models have different criteria or sites: fit both to the same rows")
    one, other = full["fit"], restricted["fit"]
    if one["nobs"] != other["nobs"]:
        names = [name for name in large.sources if name not in small.sources]
        raise AnabranchError(f"the models have {one['nobs']:,} and {other['nobs']:,} rows: fit the "
                             f"restricted one with the criterion {{missing: false}} for "
                             f"{', '.join(names) or 'each column'}")
    if any(one[key] != other[key] for key in {"events", "times"} & one.keys()) or not np.isclose(
            one.get("mean", other.get("mean", 0)), other.get("mean", one.get("mean", 0)), 1e-12, 0):
        raise AnabranchError("the models have different outcomes, so a table has changed: fit both again")
