# SPDX-License-Identifier: Apache-2.0
"""The results of evaluation runs."""

from __future__ import annotations

import functools

from anabranch._apps.archive import is_app
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._questions import site
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.analyses.rows import Rows
from anabranch._questions.disclosure.limits import FEWEST_SITES
from anabranch._questions.evaluations import fitted_models, program
from anabranch._questions.evaluations.outcomes import Outcomes
from anabranch._questions.evaluations.report import report
from anabranch._questions.stored import evaluations as stored
from anabranch._questions.stored.digits import CONTRIBUTORS
from anabranch._questions.totals.exchange import IS_LAST
from anabranch._researcher.analyses import stored_sums
from anabranch._researcher.run import Run
from anabranch._researcher.scores import SCORES, metrics_of
from anabranch._researcher.stored_totals import totals_of
from anabranch.errors import AnabranchError


def decode(run: Run) -> Document:
    given = None if is_app(run.code) else documents.read(run._file("input.json"))
    if not run._summed_sites():
        raise _incomplete(run)
    # Up to release 0.5, an evaluation had a fixed number of rounds, so its sites did not announce the last.
    result = (_replayed if run.settings.get("stop.metric") == IS_LAST else _older)(run, given)
    if "error" not in result:
        absent = sorted(run.sites.keys() - set(result["sites"]))
        result["notes"] = [*(f"in run {run.id}, {note}" for note in result["notes"]),
                           *[f"run {run.id} lacks the data of {', '.join(absent)}"] * bool(absent)]
    return result


def _incomplete(run: Run) -> AnabranchError:
    return AnabranchError(f"run {run.id} was ended before its totals were complete: submit it again")


def _replayed(run: Run, given: Document | None) -> Document:
    ask, sites = functools.partial(program.program, Outcomes()), run._summed_sites()
    if given:
        model = FittedModel.read(given)
        ask = functools.partial(fitted_models.program, model, Rows.empty(model.analysis))
    outcome = site.observer(ask, sites).outcome_of(stored_sums(run))
    dataset = given["dataset"] if given else None
    return report(outcome["result"], sites, run.start_from, dataset) if "result" in outcome else outcome


def _older(run: Run, given: Document | None) -> Document:
    *_, last = (each for each in run.reports() if each["outcome"] == "COMPLETED")
    model = FittedModel.read(given) if given and given.get("flow") is True else None
    layout = stored.layout_of(model)
    if not layout.is_complete(totals := totals_of(run, layout)):
        raise _incomplete(run)
    sites = {each["clientId"]: metrics_of(each) for each in last["contributions"]}
    result = stored.result_of(totals, sites, run.start_from, model, SCORES)
    if (run.effective_settings["protection.kind"] == "masked"
            and any(0 < each[CONTRIBUTORS][0] < FEWEST_SITES for each in totals)):
        result["notes"].append(f"fewer than {FEWEST_SITES} sites sent totals, so secure aggregation has not "
                               "hidden their values")
    return result
