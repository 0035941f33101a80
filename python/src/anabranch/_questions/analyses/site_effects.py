# SPDX-License-Identifier: Apache-2.0
"""The effects at each site that follow from a regression with "@site", and Wald tests."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch._questions.analyses import rubin
from anabranch._questions.analyses.definition import Analysis
from anabranch._questions.analyses.design import regressors, with_terms
from anabranch._questions.analyses.distributions import chi2_tail, f_tail
from anabranch._questions.analyses.rows import Rows
from anabranch._tables.preparation import SITE


def wald(contrasts: Array, fit: Document, df: float | None) -> Document:
    """Tests whether these combinations of the coefficients are all 0. df: makes it an F test"""
    values, covariance = contrasts @ fit["params"], contrasts @ np.array(fit["covariance"]) @ contrasts.T
    df = min(filter(None, (rubin.df_of(fit, each, df) for each in contrasts)), default=None)
    size, scales = len(values), np.sqrt(np.maximum(covariance.diagonal(), 1e-300))
    correlation = covariance / np.outer(scales, scales)
    if np.linalg.eigvalsh(correlation)[0] < 1e-12:  # as with fewer clusters than coefficients
        return {"statistic": None, "df": size, "pvalue": None}
    statistic = float(values / scales @ np.linalg.solve(correlation, values / scales)) / (size if df else 1)
    return {"statistic": statistic, "df": size,
            "pvalue": f_tail(statistic, size, df) if df else chi2_tail(statistic, size)}


def wald_by_term(analysis: Analysis, fit: Document, df: int | None) -> list[Document]:
    terms = [term for term, _ in with_terms(analysis)]
    rows = np.eye(len(fit["names"]))[len(fit["names"]) - len(terms):]
    return [{"term": ":".join(term), **wald(rows[[each == term for each in terms]], fit, df)}
            for term in dict.fromkeys(terms)]


def of(analysis: Analysis, fit: Document, df: int | None) -> tuple[Document, list[Document]]:
    """Returns the effects in the form of a fit whose names are pairs, and their tests of heterogeneity."""
    sites, names, rows, tests = analysis.categories[SITE], [], [], []
    for column, effects in _effects(analysis, len(fit["names"])):
        for name, contrasts in effects.items():
            first = int(column == SITE)  # the reference
            names += [(name, site) for site in sites[first:]]
            rows += list(contrasts[first:])
        tests.append({"effect": column, **wald(np.vstack([each[1:] - each[0] for each in effects.values()]),
                                               fit, df)})
    matrix = np.array(rows).reshape(-1, len(fit["names"]))
    return {"names": names, "params": matrix @ fit["params"],
            "imputations": fit.get("imputations"),
            **{key: matrix @ np.array(fit[key]) @ matrix.T for key in ("covariance", "between") if key in fit}
            }, tests


def _effects(analysis: Analysis, width: int) -> Iterator[tuple[str, dict[str, Array]]]:
    """For each column in a product with "@site" alone, the contrasts of its effects at each site.

    As in a coefficient, the other columns are 0 or have their first category.
    """
    sites, model = analysis.categories[SITE], regressors(analysis)

    def at(column: str, value: int) -> Array:
        rows = Rows({name: np.full(len(sites), float(value * (name == column))) for name in analysis.columns}
                    | {SITE: np.arange(len(sites), dtype=float)})
        # Of a numeric column, only the slope counts.
        matrix = [each.values(rows) * ([name for name, _ in each.factors].count(column) < 2)
                  for each in model]
        return np.pad(np.stack(matrix, axis=1), [(0, 0), (width - len(model), 0)])

    for term in analysis.terms:
        if term == (SITE,):
            yield SITE, {f"{SITE} against {sites[0]}": at("", 0) - at("", 0)[0]}
        elif SITE in term and len(term) == 2 and not analysis.preparation.knots(column := term[term[0]
                                                                                               == SITE]):
            levels = [f"{column}[T.{each}]" for each in analysis.categories.get(column, ())[1:]] or [column]
            yield column, {name: at(column, index) - at(column, 0) for index, name in enumerate(levels, 1)}
