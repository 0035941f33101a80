# SPDX-License-Identifier: Apache-2.0
"""Turns the outcome of an analysis into the document that is stored, printed and drawn."""

from __future__ import annotations

import math
import statistics
from collections.abc import Sequence
from typing import Any

import numpy as np

from anabranch._analysis import versions
from anabranch._analysis.bins import feature_names
from anabranch._analysis.boosting import METRICS
from anabranch._analysis.definition import APP, BOOSTING, COX, GLM, KAPLAN_MEIER, Analysis
from anabranch._base.documents import Document
from anabranch._base.vectors import Array
from anabranch.errors import AnabranchError

RATIOS = {"binomial": "odds ratio", "poisson": "rate ratio", "gamma": "ratio of means"}


def report(analysis: Analysis, outcome: Document, sites: Sequence[str]) -> Document:
    """Its "table" is the whole result. If it has an "overview", that is printed instead."""
    known: Document = {"analysis": analysis.fields(), "version": analysis.version, "sites": sorted(sites),
                       "notes": []}
    if "error" in outcome:
        return known | {"error": outcome["error"]}
    fit, known["notes"] = outcome["result"], versions.notes(analysis)
    if raised := fit.get("dropped", [0, 0])[1]:
        known["notes"].append(f"{raised} of the sites dropped only a few incomplete rows and reported their "
                              "privacy.min_cell instead, so the number of dropped rows is too high")
    return known | {"fit": fit} | _REPORTS[analysis.kind](analysis, fit)


def analysis_of(document: Document) -> Analysis:
    return Analysis.read({**document["analysis"], "version": document.get("version", 1)})


def with_current_notes(document: Document) -> Document:
    """A result that release 0.4 has stored keeps its numbers, and gets the warnings that it lacks."""
    if "version" in document or "error" in document:
        return document
    current = report(analysis_of(document), {"result": document["fit"]}, document["sites"])
    return document | {"version": 1, "notes": current["notes"]}


def require_result(document: Document) -> Document:
    if "error" in document:
        raise AnabranchError(document["error"])
    return document


def normal_quantile(alpha: float) -> float:
    if not 0 < alpha < 1:
        raise AnabranchError(f"alpha is {alpha}, but must be between 0 and 1")
    return statistics.NormalDist().inv_cdf(1 - alpha / 2)


def _finite(value: float) -> float | None:
    """JSON has no other numbers."""
    return value if math.isfinite(value) else None


def _coefficients(fit: Document, ratio: str | None) -> Document:
    params, z = np.array(fit["params"]), normal_quantile(0.05)
    with np.errstate(all="ignore"):
        errors = np.sqrt(np.diagonal(fit["covariance"]))
        low, high = params - z * errors, params + z * errors
        columns = {"coef": params, "std err": errors, "z": params / errors,
                   "P>|z|": np.array([math.erfc(abs(each) / math.sqrt(2)) for each in params / errors]),
                   "[0.025": low, "0.975]": high}
        if ratio:
            columns |= {ratio: np.exp(params), "ratio low": np.exp(low), "ratio high": np.exp(high)}
    table = [{"term": name, **{title: _finite(float(values[index])) for title, values in columns.items()}}
             for index, name in enumerate(fit["names"])]
    return {"table": table, "ratio": ratio}


def _rows(fit: Document) -> list[list[Any]]:
    return [["rows", fit["nobs"]], ["incomplete rows dropped", fit["dropped"][0]]]


def _glm(analysis: Analysis, fit: Document) -> Document:
    llf, errors = _log_likelihood(analysis["family"], fit), analysis["errors"]
    aic = None if llf is None else 2 * (len(fit["names"]) - llf)
    errors += f" ({fit['clusters']:,} clusters of {analysis['cluster']})" if fit["clusters"] else ""
    return {**_coefficients(fit, RATIOS.get(analysis["family"])), "llf": llf, "aic": aic,
            "title": f"{analysis['family'].capitalize()} regression of {analysis['outcome']}",
            "facts": [*_rows(fit), ["standard errors", errors], ["deviance", fit["deviance"]],
                      ["log-likelihood", llf], ["AIC", aic]]}


def _log_likelihood(family: str, fit: Document) -> float | None:
    rows, deviance = fit["nobs"], fit["deviance"]
    if family in ("binomial", "poisson"):
        return float(fit["constant"] - deviance / 2)
    if not deviance > 0 < fit["scale"]:
        return None
    if family == "gaussian":
        return float(-rows / 2 * (math.log(2 * math.pi * deviance / rows) + 1))
    shape = 1 / fit["scale"]
    return float(rows * (shape * math.log(shape) - math.lgamma(shape)) - shape * (deviance / 2 + rows)
                 - fit["constant"])


def _cox(analysis: Analysis, fit: Document) -> Document:
    baseline = f"shared, on {len(fit['times'])} merged times" if fit["times"] else "stratified by site"
    return {**_coefficients(fit, "hazard ratio"), "llf": fit["llf"],
            "aic": 2 * (len(fit["names"]) - fit["llf"]),
            "title": f"Cox regression of {analysis['event']} by {analysis['time']}",
            "facts": [*_rows(fit), ["events", fit["events"]], ["baseline", baseline],
                      ["partial log-likelihood", fit["llf"]]]}


def _kaplan_meier(analysis: Analysis, fit: Document) -> Document:
    events, censored = np.array(fit["events"], float), np.array(fit["censored"], float)
    at_risk = np.cumsum((events + censored)[:, ::-1], axis=1)[:, ::-1]
    table, overview = [], []
    for group, *own in zip(fit["groups"], at_risk, events, censored, strict=True):
        curve = _curve(np.array(analysis["times"]), *own)
        table += [{"group": group, **row} for row in curve]
        # The product may be a rounding error above an exact half.
        median = next((row["time"] for row in curve if row["survival"] <= 0.5 + 1e-12), None)
        overview.append({"group": group, "rows": int(own[0][0]), "events": int(own[1].sum()),
                         "median": median,
                         **{f"last {key}": curve[-1][key] if curve else None
                            for key in ("time", "survival", "low", "high")}})
    test, facts = _log_rank(at_risk, events), []
    if test:
        facts.append(["log-rank test", "chi2 {statistic:.4g} with {df} df, p = {pvalue:.4g}".format(**test)])
    return {"table": table, "overview": overview, "logrank": test, "facts": [*_rows(fit), *facts],
            "title": f"Kaplan-Meier estimate of {analysis['event']} by {analysis['time']}"}


def _curve(times: Array, at_risk: Array, events: Array, censored: Array) -> list[Document]:
    """The intervals use Greenwood's variance on the log-log scale."""
    times, at_risk, events, censored = (each[events + censored > 0]
                                        for each in (times, at_risk, events, censored))
    survival = np.cumprod(1 - events / at_risk)
    with np.errstate(all="ignore"):
        spread = np.sqrt(np.cumsum(events / (at_risk * (at_risk - events)))) / -np.log(survival)
        low, high = (np.where(survival % 1 > 0, survival ** np.exp(sign * normal_quantile(0.05) * spread),
                              survival) for sign in (1, -1))
    columns = {"time": times, "at_risk": at_risk.astype(int), "events": events.astype(int),
               "censored": censored.astype(int), "survival": survival, "low": low, "high": high}
    return [dict(zip(columns, row, strict=True))
            for row in zip(*(each.tolist() for each in columns.values()), strict=True)]


def _log_rank(at_risk: Array, events: Array) -> Document | None:
    rows, ended = np.maximum(at_risk.sum(axis=0), 1), events.sum(axis=0)
    share, weight = at_risk / rows, ended * (rows - ended) / np.maximum(rows - 1, 1)
    informative = np.flatnonzero((share * (1 - share)) @ weight > 0)[1:]  # the first follows from the rest
    if not len(informative):
        return None
    excess = (events - share * ended).sum(axis=1)[informative]
    variance = np.diag(share @ weight) - (share * weight) @ share.T
    statistic = float(excess @ np.linalg.solve(variance[np.ix_(informative, informative)], excess))
    return {"statistic": statistic, "df": len(informative), "pvalue": _chi2_tail(statistic, len(informative))}


def _chi2_tail(statistic: float, df: int) -> float:
    """For whole degrees of freedom, the incomplete gamma function is a finite sum."""
    if (half := statistic / 2) <= 0:
        return 1.0
    terms = (math.exp(power * math.log(half) - half - math.lgamma(power + 1))
             for power in np.arange(df % 2 / 2, df / 2 - 0.5))
    return min(1.0, df % 2 * math.erfc(math.sqrt(half)) + math.fsum(terms))


def _boosting(analysis: Analysis, fit: Document) -> Document:
    names = feature_names(analysis)
    splits, gains = [0] * len(names), [0.0] * len(names)
    for tree in fit["trees"]:
        for feature, left, gain in zip(tree["split_indices"], tree["left_children"], tree["loss_changes"],
                                       strict=True):
            splits[feature], gains[feature] = splits[feature] + (left >= 0), gains[feature] + gain
    facts = [*_rows(fit), ["objective", analysis["objective"]], ["trees", len(fit["trees"])]]
    if fit["losses"]:
        kept = len(fit["losses"]) - 1 if fit["best_iteration"] is None else fit["best_iteration"]
        facts += [["held-out rows", fit["held_out"]],
                  [f"held-out {METRICS[analysis['objective']]}", fit["losses"][kept]]]
    table: list[Document] = [{"feature": name, "splits": count, "total_gain": gain}
                             for name, count, gain in zip(names, splits, gains, strict=True)]
    return {"title": f"Boosted trees for {analysis['outcome']}", "facts": facts,
            "table": sorted(table, key=lambda row: -row["total_gain"])}


def _app(analysis: Analysis, fit: Document) -> Document:
    value = fit["value"] if isinstance(fit["value"], dict) else {"value": fit["value"]}
    return {"title": "Result of the app", "facts": [],
            "table": [{"name": name, "value": str(each)} for name, each in value.items()]}


_REPORTS = {GLM: _glm, COX: _cox, KAPLAN_MEIER: _kaplan_meier, BOOSTING: _boosting, APP: _app}
