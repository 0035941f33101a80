# SPDX-License-Identifier: Apache-2.0
"""The results of evaluation runs."""

from __future__ import annotations

import statistics

from anabranch._apps.archive import is_app
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._questions.analyses import scoring
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.totals import outcomes, pooled_scores
from anabranch._questions.totals.digits import CONTRIBUTORS, FEWEST_MASKED, Totals
from anabranch._researcher.run import Run
from anabranch._researcher.scores import SCORES, metrics_of
from anabranch._researcher.stored_totals import totals_of
from anabranch.errors import AnabranchError

LABELS = {"heldOutAuc": "AUC", "heldOutAccuracy": "accuracy", "heldOutScore": "score"}


def decode(run: Run) -> Document:
    model = _model_with_flow(run)
    layout = scoring.layout_of(model) if model else outcomes.LAYOUT
    if not layout.is_complete(totals := totals_of(run, layout)):
        raise AnabranchError(f"run {run.id} was ended before its totals were complete: submit it again")
    last = [report for report in run.reports() if report["outcome"] == "COMPLETED"][-1]
    result = _evaluation(run, totals, {each["clientId"]: metrics_of(each) for each in last["contributions"]})
    if model:
        result["flow"], notes = scoring.flow_report(model, totals[-1])
        notes += ["the flow of rows lacks those that sites have withheld"] * bool(result["withheld"])
        result["notes"] += [f"in run {run.id}, {note}" for note in notes]
    if absent := sorted(run.sites.keys() - set(result["sites"])):
        result["notes"].append(f"run {run.id} lacks the data of {', '.join(absent)}")
    if (run.effective_settings["protection.kind"] == "masked"
            and any(0 < each[CONTRIBUTORS][0] < FEWEST_MASKED for each in totals)):
        result["notes"].append(f"fewer than {FEWEST_MASKED} sites sent totals in run {run.id}, so secure "
                               "aggregation has not hidden their values")
    return result


def _model_with_flow(run: Run) -> FittedModel | None:
    """The model of an evaluation that has counted the rows that its criteria exclude."""
    if run.task != "evaluation" or is_app(run.code):
        return None
    given = documents.read(run._file("input.json"))
    return FittedModel.read(given) if scoring.counts_flow(given) else None


def _evaluation(run: Run, totals: list[Totals], sites: dict[str, dict[str, float]]) -> Document:
    """The row is a list of pairs, because the order of its columns matters."""
    pooled = pooled_scores.pooled(totals) | pooled_scores.effect_of_limits(totals[-1], sites)
    pooled = pooled_scores.with_effect_of_ties(pooled, totals)
    reported = {name for metrics in sites.values() for name in metrics}
    reported -= {"heldOutSamples", *outcomes.LIMIT_METRICS}
    row: list[list[object]] = [["model", run.start_from]]
    for metric in sorted(reported, key=lambda name: (name not in SCORES, name)):
        if not metric.startswith("anabranch."):
            label = LABELS.get(metric, metric)
            row += [[f"{site} {label}", sites[site].get(metric)] for site in sorted(sites)]
            values = [metrics[metric] for metrics in sites.values() if metric in metrics]
            row.append([f"mean of site {'AUCs' if label == 'AUC' else label}", statistics.fmean(values)])
    row += [["pooled AUC", pooled["auc"]], ["pooled accuracy", pooled["accuracy"]],
            ["rows", pooled["rows"] or None]]
    if pooled["calibration"]:  # the task is binary
        low, high = pooled["auc_interval"] or (None, None)
        row += [["pooled AUC 95% low", low], ["pooled AUC 95% high", high],
                *([f"pooled {name.replace('_', ' ')}", pooled[name]]
                  for name in ("sensitivity", "specificity", "average_precision"))]
    return {**pooled, "sites": sorted(sites), "row": row,
            "notes": [f"in run {run.id}, {note}" for note in pooled["notes"]]}
