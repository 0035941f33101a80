# SPDX-License-Identifier: Apache-2.0
"""Asks a question again, in this release's version: on changed tables, or after an upgrade."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Mapping

from anabranch._apps.archive import is_app
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.analyses.prediction import FittedModel
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.stored import is_study
from anabranch._questions.totals.exchange import ALLOWED
from anabranch._questions.totals.prepared_query import read_query
from anabranch._questions.totals.query import LAYOUT
from anabranch._researcher.run import Run
from anabranch._researcher.submission import OF_ROUNDS, App, Submission, Weights
from anabranch.errors import AnabranchError


def ask_again(run: Run, submission: Submission, weights_of: Callable[[str], Weights]) -> int:
    """Returns the id of a new run with the same question and settings. weights_of: takes RUN:VERSION"""
    # The server has set the counts of sites, and those of rounds unless the run has. It sets them anew.
    settings: Mapping[str, str] = {key: value for key, value in run.settings.items()
                                   if key in ALLOWED and not (key in OF_ROUNDS and run._shares_job())}
    if run.task == "evaluation" and is_app(run.code):
        if not re.fullmatch(r"\d+:\w+", label := str(run.start_from)):
            raise AnabranchError(f"run {run.id} evaluates the file {label}, which it has not stored: stop "
                                 "the run, and submit that file again with 'anabranch run evaluate'")
        return submission.evaluation(App.of_run(run), weights_of(label), settings)
    asked: Document = documents.read(run._file("input.json"))
    if run.task == "statistics":
        return submission.statistics(dataclasses.replace(read_query(asked), layout=LAYOUT), settings)
    if is_study(asked):
        return submission.analysis(Study.read(asked).in_current_version(), settings, None)
    if run.task == "analysis":
        app = App.of_run(run)._replace(statistics=None) if is_app(run.code) else None
        return submission.analysis(Analysis.read({**asked, "version": VERSION}), settings, app)
    model = FittedModel.read(asked)
    return submission.evaluation_of_fit(model, str(run.start_from), asked["dataset"], settings)
