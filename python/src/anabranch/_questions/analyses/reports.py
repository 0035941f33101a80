# SPDX-License-Identifier: Apache-2.0
"""Turns the outcome of an analysis into the document that is stored, printed and drawn."""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Sequence
from typing import Any

import numpy as np

from anabranch._base.documents import Document
from anabranch._base.tabulation import Lines, lines_of
from anabranch._questions.analyses import (
    curves,
    marginal_report,
    meta_analysis,
    rubin,
    site_effects,
    table_one_report,
    versions,
    weighting_report,
)
from anabranch._questions.analyses.bins import feature_names
from anabranch._questions.analyses.boosting import METRICS
from anabranch._questions.analyses.conditions import with_conditions
from anabranch._questions.analyses.cox import coarseness
from anabranch._questions.analyses.definition import (
    APP,
    BOOSTING,
    COX,
    GLM,
    KAPLAN_MEIER,
    NEGATIVE_BINOMIAL,
    TABLE_ONE,
    Analysis,
)
from anabranch._questions.analyses.distributions import LEAST_P, chi2_tail, critical_value, two_sided
from anabranch._questions.analyses.proportional_hazards import ALL_TERMS
from anabranch._questions.analyses.site_intercepts import without_intercepts
from anabranch._questions.disclosure.cohort import having
from anabranch._questions.disclosure.flow_chart import shown
from anabranch._questions.disclosure.limits import listed
from anabranch._questions.totals import flow
from anabranch._questions.totals.summary import SUPPRESSED
from anabranch._tables.preparation import SITE
from anabranch.errors import AnabranchError

RATIOS = {"binomial": "odds ratio", "poisson": "rate ratio", "gamma": "ratio of means",
          NEGATIVE_BINOMIAL: "rate ratio"}
LINK_RATIOS = {"log": "risk ratio", "cloglog": "hazard ratio"}
SCALES = {"binomial": "log-odds", "poisson": "log", "gamma": "log", NEGATIVE_BINOMIAL: "log"}  # of an offset
# The further tables that a result can have, by their keys.
SECTIONS = {"incidence": "Cumulative incidence at the last time", "restricted_means": "Restricted means",
            "at_risk": "Numbers at risk", "marginal_effects": "Marginal effects",
            "site_effects": "Effects by site",
            "meta_analysis": "Random-effects meta-analysis",
            "heterogeneity": "Tests of heterogeneity between the sites",
            "proportional_hazards": "Tests of proportional hazards",
            "effective_sizes": "Effective sample sizes",
            "balance": "Balance", "overlap": "Overlap of the propensity scores",
            "propensity_model": "Propensity model", "imputed": "Imputed values",
            "cross_validation": "Cross-validation", "flow": "Flow of rows"}
P_VALUES = "P>|z|", "P>|t|", "pvalue"
APPROXIMATE_TESTS = ("the tests of proportional hazards of this result are not shown, because release 0.5 "
                     "used an approximation that misses clear violations: submit the analysis again")


def report(analysis: Analysis, outcome: Document, sites: Sequence[str]) -> Document:
    """Its "table" is the whole result. If it has an "overview", that is printed instead."""
    selection = outcome.get("result", {}).get("selection", {})
    empty = selection.get("empty") or outcome.get("empty", [])
    analysis = analysis.at_sites(sorted(set(sites) - set(empty)))
    known: Document = {"analysis": analysis.fields(), "version": analysis.version,
                       "sites": sorted(set(sites) - set(empty)), "empty_sites": empty, "notes": []}
    if "error" in outcome:
        return known | {"error": outcome["error"]}
    fit, known["notes"] = outcome["result"], versions.notes(analysis)
    if empty:
        known["notes"].append(_without_rows(analysis, empty))
    known["notes"] += [*selection.get("notes", ()), *fit.get("notes", ())]
    known |= {key: selection[key] for key in ["flow"] if key in selection}
    if "flow" in fit and "nobs" in fit:
        known["flow"], more = _flow(analysis, fit)
        known["notes"] += more
    elif "flow" in fit:  # the rows that an app gets are not counted
        known["flow"], more = flow.report(analysis.preparation, fit["flow"], 0, None)
        known["flow"] = [{"criterion": row["criterion"], "excluded": row["excluded"]}
                         | ({"approximate": "excluded"} if "approximate" in row else {})
                         for row in known["flow"][1:]]
        known["notes"] += more
    if raised := fit.get("dropped", [0, 0])[1]:
        which = "rows without a group" if analysis.kind == TABLE_ONE else "incomplete rows"
        known["notes"].append(f"{raised} of the sites dropped only a few {which} and reported their "
                              "privacy.min_cell instead, so the number of dropped rows is too high")
    grouped = outcome.get("grouped", [])
    if count := fit.get("grouped"):  # of a shared baseline
        known["notes"].append(f"{', '.join(grouped) or f'{count} of the sites'} grouped adjacent times to "
                              "keep privacy.min_cell, so the shift from the exact times can be more than "
                              "twice the estimate. With baseline: stratified, no site groups its times")
    own = (_kaplan_meier(analysis, fit, grouped) if analysis.kind == KAPLAN_MEIER
           else _penalized(analysis, fit) if "lambda" in fit else _REPORTS[analysis.kind](analysis, fit))
    if analysis.kind == TABLE_ONE and analysis.version < 6:
        own["notes"] += table_one_report.notes_on_masks(analysis, fit, len(known["sites"]))
    if "covariance" in fit:
        own = _regression(analysis, fit, own, len(known["sites"]))
    if "weighting" in fit:
        own = _with_weighting(analysis, fit["weighting"], own)
    return known | {"fit": fit} | own | {"notes": known["notes"] + own.get("notes", [])}


def _with_weighting(analysis: Analysis, weighting: Document, own: Document) -> Document:
    found = weighting_report.report(analysis, weighting)
    if "model" in weighting:
        found["propensity_model"] = _coefficients(weighting["model"], RATIOS["binomial"])["table"]
    return own | found | {"title": f"{own['title']}, weighted", "facts": own["facts"] + found["facts"],
                          "notes": own.get("notes", []) + found["notes"]}


def _without_rows(analysis: Analysis, empty: Sequence[str]) -> str:
    if analysis.kind == TABLE_ONE and analysis.version < 6:
        each = " in each group" * (analysis["group"] not in (None, SITE))
        return (f"{having(empty)} too few rows{each} for the privacy limits there, so the table rests on the "
                "other sites. To change that, check that the columns are measured there, widen any groups or "
                "criteria, or ask for lower limits")
    if analysis.preparation.criteria:
        return (f"{having(empty)} no complete row that meets the criteria, so the result rests on the other "
                "sites. Check that the columns are measured there, with the same values and units")
    return (f"{having(empty)} no complete row, so the result rests on the other sites. To change that, leave "
            "out the columns that are not measured there")


def _flow(analysis: Analysis, fit: Document) -> tuple[list[Document], list[str]]:
    used, (incomplete, raised) = fit["nobs"] + (fit.get("held_out") or 0), fit["dropped"]
    complete, lacks_rows = flow.COMPLETE, any((fit.get("grouping") or {}).get("absent", ()))
    if analysis.kind == TABLE_ONE:  # it drops only the rows without a group
        complete, lacks_rows = f"{analysis['group']} is known", bool(fit["left_out"])
        incomplete = incomplete if analysis["group"] and analysis["group"] != SITE else None
    return flow.report(analysis.preparation, fit["flow"], used, incomplete, is_raised=bool(raised),
                       lacks_rows=lacks_rows, complete=complete)


def _regression(analysis: Analysis, fit: Document, own: Document, sites: int) -> Document:
    """Adds what GLMs and Cox models have in common."""
    model, found = of_coefficients(analysis, fit), dict(own)
    if model.has_site:
        effects, tests = site_effects.of(analysis, fit, own["df"])
        table = _coefficients(effects, own["ratio"], own["df"])
        rows = [dict(zip(("effect", "site"), row.pop("term"), strict=True)) | row
                for row in table["table"]]
        found |= {"site_effects": rows, "heterogeneity": tests} if rows else {}
        if "meta_analysis" in analysis.options:
            found["meta_analysis"] = list(meta_analysis.table(effects, own["ratio"]))
    is_adjusted = analysis.options.get("baseline") == "stratified" or analysis.balances_sites or any(
        SITE in term and set(term) <= analysis.categories.keys() for term in analysis.terms)
    remedy = "use baseline: stratified" if analysis.kind == COX else f'add "{SITE}" to the terms'
    if "intercepts" in fit:
        state = f"yes, but {without_intercepts(fit)}"
    elif "site_variance" in fit:
        state = f"by a random intercept with the variance {fit['site_variance']:.4g}"
    elif is_adjusted or sites < 2:
        state = ""
    elif analysis.has_bounded_link:
        state = (f"no, and there is no adjusted fit to compare with, because the {analysis['link']} link can "
                 f"give a site an impossible intercept. With the sites' consent, {remedy}")
    elif "adjusted" not in fit:
        state = f"no: {remedy}"
    elif "cause" in fit["adjusted"]:
        state = f"no, and there is no adjusted fit to compare with, because {fit['adjusted']['cause']}"
    elif moved := _moved(fit):
        found["table"] = _with_adjusted(analysis, fit, own)
        state = (f"no: {remedy}. That moves {listed(moved)} by more than one standard error, so the table "
                 "has both estimates")
    else:
        state = f"no: {remedy}. That moves no coefficient by more than its standard error"
    found["facts"] = [*own["facts"], *[["adjusted for the site", state]] * bool(state)]
    if "imputed" in fit:
        found |= _imputed(analysis, fit, found["facts"])
    if "marginal" in fit:
        found["marginal_effects"] = marginal_report.table(analysis, fit["marginal"], own["df"])
        found["facts"].append(["marginal effects", marginal_report.method_of(analysis)])
    return with_conditions(model, found) | {"term_tests": site_effects.wald_by_term(model, fit, own["df"])}


def _imputed(analysis: Analysis, fit: Document, facts: list[list[Any]]) -> Document:
    rows = [{"column": each["column"], "missing": SUPPRESSED if each["missing"] is None else each["missing"],
             "model": {0: "linear", 2: "logistic"}.get(each["classes"], "multinomial"),
             "draws": 1 if each["once"] else fit["imputations"]} for each in fit["imputed"]]
    facts = [*facts, ["imputations", f"{fit['imputations']}, pooled by Rubin's rules" if rows
                      else "none, because no term has gaps"]]
    facts += [["balance, overlap and sizes",
               "of the first imputation"]] if rows and analysis.propensity else []
    return {"facts": facts} | ({"imputed": rows} if rows else {})


def of_coefficients(analysis: Analysis, fit: Document) -> Analysis:
    """The analysis with only those terms whose coefficients the fit has."""
    return analysis.without_site() if "intercepts" in fit else analysis


def estimated(fit: Document) -> int:
    """The number of coefficients, with the intercepts that the sites have kept to themselves."""
    return len(fit["names"]) + int(fit.get("intercepts", 0))


def _moved(fit: Document) -> list[str]:
    shifts = np.subtract(fit["adjusted"]["params"], fit["params"][1:])
    return list(itertools.compress(fit["names"][1:], shifts**2 > np.diagonal(fit["covariance"])[1:]))


def _with_adjusted(analysis: Analysis, fit: Document, own: Document) -> list[Document]:
    """The intercept has no adjusted estimate."""
    rows = _coefficients(fit["adjusted"], own["ratio"], _df(analysis, fit | fit["adjusted"]))["table"]
    titles = {"coef": "coef", "std err": "std err"} | (
        {key: key for key in (own["ratio"], "ratio low", "ratio high")} if own["ratio"]
        else {"[0.025": "low", "0.975]": "high"})
    return [row | {f"adjusted {title}": other.get(key) for key, title in titles.items()}
            for row, other in zip(own["table"], [Document(), *rows], strict=True)]


def _df(analysis: Analysis, fit: Document) -> int | None:
    """Those of a GLM's t tests."""
    if analysis["family"] != "gaussian":
        return None
    return int(fit["clusters"] - 1 if fit["clusters"] else fit["nobs"] - estimated(fit))


def printed_lines(rows: Sequence[Document]) -> Lines:
    """A p-value is 0 only because it has underflowed."""
    return lines_of([row | {key: f"<{LEAST_P:g}" for key in P_VALUES if row.get(key) == 0} for row in rows])


def csv_lines(rows: Sequence[Document]) -> Lines:
    """A bound keeps a column of p-values numeric. A spreadsheet would take "@site" for a formula."""
    lines = lines_of([row | {key: LEAST_P for key in P_VALUES if row.get(key) == 0} for row in rows])
    return [[re.sub(r"^@(?=site\b)", "", cell) if isinstance(cell, str) else cell for cell in line]
            for line in lines]


def analysis_of(document: Document) -> Analysis:
    return Analysis.read({**document["analysis"], "version": document.get("version", 1)})


def with_current_notes(document: Document) -> Document:
    """A result that an earlier release has stored keeps its numbers, and gets the warnings that it lacks."""
    if "error" in document or document.get("version", 1) > 4:
        return document
    if "version" not in document:
        document = _of_first_release(document)
    elif (kind := document["analysis"]["kind"]) in (TABLE_ONE, KAPLAN_MEIER):
        empty = document["empty_sites"]
        outcome = {"result": document["fit"], "empty": empty, "grouped": document.get("grouped_sites", [])}
        current = report(analysis_of(document), outcome, [*document["sites"], *empty])
        renewed = ("table", "values", "flow", "notes") if kind == TABLE_ONE else ("notes",)
        document = document | {key: current[key] for key in renewed if key in current}
    if "proportional_hazards" in document:
        document = document | {"notes": [*document["notes"], APPROXIMATE_TESTS]}
        del document["proportional_hazards"]
    is_regression = document["analysis"]["kind"] in (GLM, COX)
    return with_conditions(analysis_of(document), document) if is_regression else document


def _of_first_release(document: Document) -> Document:
    current = report(analysis_of(document), {"result": document["fit"]}, document["sites"])
    if current.get("df"):
        current["notes"].append("release 0.4 computed these tests and intervals with the normal "
                                "distribution, which is too narrow for few rows: replay_analysis uses t")
    return document | {"version": 1, "notes": current["notes"], "title": current["title"]}


def require_result(document: Document) -> Document:
    if "error" in document:
        raise AnabranchError(document["error"])
    return document


def _finite(value: float) -> float | None:
    """JSON has no other numbers."""
    return value if math.isfinite(value) else None


def _coefficients(fit: Document, ratio: str | None, df: int | None = None) -> Document:
    """df: of the t distribution, if the tests use that"""
    params, units = np.array(fit["params"]), np.eye(len(fit["params"]))
    dfs = [rubin.df_of(fit, each, df) for each in units]
    critical = np.array([critical_value(0.05, each) for each in dfs])
    with np.errstate(all="ignore"):
        errors = np.sqrt(np.diagonal(fit["covariance"]))
        low, high, statistics = params - critical * errors, params + critical * errors, params / errors
        letter = "t" if df or "between" in fit else "z"
        tests = {letter: statistics, f"P>|{letter}|": list(map(two_sided, statistics, dfs, strict=True))}
        columns = {"coef": params, "std err": errors, **tests, "[0.025": low, "0.975]": high}
        if ratio:
            columns |= {ratio: np.exp(params), "ratio low": np.exp(low), "ratio high": np.exp(high)}
    if "between" in fit:
        columns |= {"df": dfs, "variance from gaps": [rubin.missing_share(fit, each) for each in units]}
    table = [{"term": name, **{title: _finite(float(values[index])) for title, values in columns.items()}}
             for index, name in enumerate(fit["names"])]
    return {"table": table, "ratio": ratio, "df": df}


def _rows(fit: Document) -> list[list[Any]]:
    return [["rows", fit["nobs"]], ["incomplete rows dropped", shown(fit["dropped"][0])]]


def _errors(analysis: Analysis, fit: Document) -> str:
    clusters = f" ({fit['clusters']:,} clusters of {analysis['cluster']})" if fit.get("clusters") else ""
    model = ", allowing for the propensity model" if analysis.propensity else ""
    return f"{analysis['errors']}{clusters}{model}"


def _ratio(analysis: Analysis) -> str | None:
    """What the exponential of a coefficient is."""
    if analysis.kind == COX:
        return "hazard ratio"
    if analysis["family"] == "gaussian" and "link" in analysis.options:
        return RATIOS["gamma"]
    return LINK_RATIOS.get(analysis["link"]) if "link" in analysis.options else RATIOS.get(analysis["family"])


def _penalized(analysis: Analysis, fit: Document) -> Document:
    ratio, l1_ratio = _ratio(analysis), analysis["penalty"]["l1_ratio"]
    with np.errstate(over="ignore"):
        table = [{"term": name, "coef": each, **({ratio: _finite(float(np.exp(each)))} if ratio else {})}
                 for name, each in zip(fit["names"], fit["params"], strict=True)]
    chosen = f"lambda, by {analysis.folds}-fold cross-validation" if analysis.folds else "lambda"
    method = {0: "Ridge", 1: "Lasso"}.get(l1_ratio, "Elastic net")
    return {"title": f"{method} {analysis.options.get('family', 'Cox')} regression of {analysis.modeled}",
            "table": table, **({"cross_validation": fit["path"]} if analysis.folds else {}),
            "facts": [*_rows(fit), ["l1_ratio", l1_ratio], [chosen, fit["lambda"]],
                      *([key, analysis[key]] for key in ("link", "weights") if key in analysis.options),
                      *[["adjusted for the site", "yes, without a penalty"]] * ("intercepts" in fit),
                      ["standard errors", "none, because the penalty biases the coefficients"]]}


def _glm(analysis: Analysis, fit: Document) -> Document:
    weights, errors = analysis.weight_column, _errors(analysis, fit)
    has_deviance = not analysis.propensity and "deviance" in fit
    has_likelihood = has_deviance and not (weights and analysis["family"] in ("gamma", NEGATIVE_BINOMIAL))
    llf = None if not has_likelihood else _log_likelihood(analysis["family"], fit)
    aic = None if llf is None else 2 * (estimated(fit) + ("alpha" in fit) - llf)
    df, has_df = _df(analysis, fit), not analysis.imputations
    tests = [["tests and intervals", f"t with {df:,} degrees of freedom"]] if df and has_df else []
    is_guessed = errors == "classical" and analysis.version < 5  # later versions default to robust errors
    tests += [["weights", weights + "; sampling weights need errors: robust" * is_guessed]] if weights else []
    link = analysis.options.get("link")
    tests += [["link", link]] if link else [["alpha", fit["alpha"]]] if "alpha" in fit else []
    scale = f", on the {link or SCALES[analysis['family']]} scale" if analysis["family"] in SCALES else ""
    offset = [["offset", analysis["offset"] + scale]] if analysis["offset"] else []
    return {**_coefficients(fit, _ratio(analysis), df), "llf": llf, "aic": aic,
            "title": f"{analysis['family'].capitalize()} regression of {analysis.modeled}",
            "facts": [*_rows(fit), ["standard errors", errors], *tests, *([] if not has_deviance else [
                ["deviance", fit["deviance"]], ["log-likelihood", llf], ["AIC", aic]]), *offset]}


def _log_likelihood(family: str, fit: Document) -> float | None:
    rows, deviance = fit["nobs"], fit["deviance"]
    if family == NEGATIVE_BINOMIAL:
        return float(fit["llf"])
    if family in ("binomial", "poisson"):
        return float(fit["constant"] - deviance / 2)
    if not deviance > 0 < fit["scale"]:
        return None
    if family == "gaussian":
        return float(-rows / 2 * (math.log(2 * math.pi * deviance / rows) + 1) + fit["constant"])
    shape = 1 / fit["scale"]
    return float(rows * (shape * math.log(shape) - math.lgamma(shape)) - shape * (deviance / 2 + rows)
                 - fit["constant"])


def _cox(analysis: Analysis, fit: Document) -> Document:
    strata = " and ".join(["site", *analysis.options.get("strata", ())])
    baseline = f"shared, on {len(fit['times'])} merged times" if fit["times"] else f"stratified by {strata}"
    facts, notes = _merged_times(analysis, fit) if "shifts" in fit else ([], [])
    facts += [["entry", analysis["entry"]]] if "entry" in analysis.options else []
    facts += [["standard errors", _errors(analysis, fit)]] if "errors" in analysis.options else []
    tests: Document = {}
    if (pairs := fit.get("pairs", [0, 0, 0]))[2]:
        tests["concordance"] = (pairs[0] + pairs[1] / 2) / pairs[2]
        facts.append([f"concordance within {'strata' if 'strata' in analysis.options else 'sites'}",
                      tests["concordance"]])
    if "hazard_tests" in fit:
        tests["proportional_hazards"] = [
            row | {"pvalue": None if row["statistic"] is None else chi2_tail(row["statistic"], row["df"])}
            for row in fit["hazard_tests"]
            # A term with one coefficient, such as sex, would repeat the row of that coefficient.
            if row["df"] > 1 or row["term"] in (*fit["names"], ALL_TERMS)]
        facts.append(["tests of proportional hazards", f"on the scale t / (t + {fit['time_scale']:.6g})"])
    elif "hazards" in fit:
        notes.append(APPROXIMATE_TESTS)
    elif "weights" in analysis.options or analysis.imputations:
        facts.append(["tests of proportional hazards", "none, because the rows are weighted or imputed"])
    elif "cluster" in analysis.options:
        facts.append(["tests of proportional hazards", "none, because they need independent rows"])
    llf = None if "weights" in analysis.options else fit.get("llf")
    return {**_coefficients(fit, "hazard ratio"), **tests, "llf": llf,
            "aic": None if llf is None else 2 * (len(fit["names"]) - llf),
            "title": f"Cox regression of {analysis.modeled} by {analysis['time']}",
            "facts": [*_rows(fit), ["events", fit["events"]], ["baseline", baseline],
                      *[["partial log-likelihood", llf]] * (llf is not None), *facts], "notes": notes}


def _merged_times(analysis: Analysis, fit: Document) -> tuple[list[list[Any]], list[str]]:
    """Returns the facts and the notes of a shared baseline."""
    grid, times = analysis["times"], fit["times"]
    share, shift = max(fit["events_by_time"]) / fit["events"], max(fit["shifts"])
    merged = f"merged into {len(times):,} with at least {analysis['min_events']:,} events each"
    # Later versions have no result in these cases.
    notes = [f"{cause}: choose finer times, lower min_events if the sites permit it, or use baseline: "
             "stratified" for cause in coarseness(fit) if analysis.version < 5]
    return [["times", f"{len(grid):,} times up to {grid[-1]:g}, "
                      f"{merged if len(times) < len(grid) else 'not merged'}"],
            ["largest share of the events at one time", f"{share:.1%}"],
            ["estimated shift from the exact times",
             f"{'up to ' * (analysis.version > 5)}{shift:.2f} standard errors"]], notes


def _kaplan_meier(analysis: Analysis, fit: Document, grouped_sites: Sequence[str]) -> Document:
    found = curves.report(analysis, fit, grouped_sites)
    return found | {"facts": [*_rows(fit), *found["facts"]]}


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
    notes = [f"the trees cannot use {', '.join(map(repr, unused))}, whose values are constant, too rare "
             "for the disclosure rule, or merged with rare ones"] if (unused := fit.get("unused")) else []
    return {"title": f"Boosted trees for {analysis.modeled}", "facts": facts, "notes": notes,
            "table": sorted(table, key=lambda row: -row["total_gain"])}


def _app(analysis: Analysis, fit: Document) -> Document:
    value = fit["value"] if isinstance(fit["value"], dict) else {"value": fit["value"]}
    counted = fit.get("selection")
    return {"title": "Result of the app",
            "facts": _rows({"nobs": counted["rows"], "dropped": [counted["dropped"]]}) if counted else [],
            "table": [{"name": name, "value": str(each)} for name, each in value.items()]}


_REPORTS = {GLM: _glm, COX: _cox, BOOSTING: _boosting, TABLE_ONE: table_one_report.report, APP: _app}
