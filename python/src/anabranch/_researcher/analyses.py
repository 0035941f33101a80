# SPDX-License-Identifier: Apache-2.0
"""The results of analysis runs, replayed from their stored sums."""

from __future__ import annotations

import hashlib
import os
import pathlib
from collections.abc import Iterator

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.tabulation import write_csv
from anabranch._questions.analyses.definition import APP, Analysis
from anabranch._researcher.run import Run, read_run
from anabranch.errors import AnabranchError
lazy from anabranch._apps.analyses import generator_of
lazy from anabranch._apps.archive import Archive
lazy from anabranch._apps.folder import extra_of
lazy from anabranch._protocol.privacy.exact_sums import TENSOR, Runs
lazy from anabranch._protocol.transport.download import combined_digest
lazy from anabranch._questions.analyses import plots
lazy from anabranch._questions.analyses.reports import SECTIONS, csv_lines, report, with_current_notes
lazy from anabranch._questions.analyses.results import (
    AnalysisResult,
    BoostingResult,
    SurvivalResult,
    result_from,
)
lazy from anabranch._questions.stored.analyses import replay
lazy from anabranch._questions.studies import program as studies
lazy from anabranch._questions.studies import results as study_results
lazy from anabranch._questions.studies.definition import Study
lazy from anabranch._questions.studies.stored import is_study
lazy from anabranch._questions.totals.sum_log import FILE, SumLog, as_model
lazy from anabranch._researcher.study_export import export_study
lazy from anabranch._researcher.weights import open_safetensors


def stored_sums(run: Run) -> Iterator[Runs]:
    if run._shares_job():
        return SumLog(run._file(FILE)).leading_to(as_model(bytes.fromhex(run.digest or "")))
    with open_safetensors(run._file("final.safetensors"), "np") as stored:
        model = stored.get_tensor(TENSOR)
    digest = hashlib.sha256(combined_digest([model.tobytes()])).hexdigest()
    if run.task == "analysis" and digest != run.digest:
        raise AnabranchError(f"the sums in {run.folder} are not those of run {run.id}: restore the folder "
                             "from a backup")
    return SumLog(run._file(FILE)).leading_to(model)


def decode(run: Run) -> Document:
    """This runs the code of an app's own analysis."""
    given = documents.read(run._file("input.json"))
    sums, cohort = stored_sums(run), run._summed_sites()
    if is_study(given):
        study = Study.read(given)
        return study_results.report(study, studies.replay(study, sums, cohort), cohort)
    analysis = Analysis.read(given)
    archive = Archive.read(run._file("app.tar").read_bytes(), run.code) if analysis.kind == APP else None
    with generator_of(archive, extra_of(run.settings)) as analyze:
        outcome = replay(analysis, sums, cohort, analyze)
    return report(analysis, outcome, cohort)


def replay_analysis(folder: str | os.PathLike[str]) -> AnalysisResult | study_results.StudyResult:
    """Recomputes the result of an analysis or a study from its sums, and ignores the stored result.

    It needs no server and no data. For the kind "app", it runs the app's code.

    Args:
        folder: The run's folder, as `Runs.export` has written it.
    """
    path = pathlib.Path(folder).expanduser()
    if not (path / FILE).exists() or (run := read_run(path)).task != "analysis":
        raise AnabranchError(f"{path} is not the folder of an analysis that has ended: write one with "
                             "'anabranch run export RUN --output FOLDER'")
    return study_results.announced(decode(run))


def export_file(document: Document, target: pathlib.Path) -> None:
    if is_study(document):
        raise AnabranchError("a study has several tables and plots: export it to a folder without a suffix")
    result = result_from(document)
    if target.suffix.lower() == ".csv":
        result.to_csv(target)
    elif target.suffix.lower() == ".json" and isinstance(result, BoostingResult):
        result.save_model(target)
    elif target.suffix.lower() == ".svg" and (drawn := plots.of(with_current_notes(document))):
        target.write_text(next(iter(drawn.values())), "utf-8")
    else:
        raise AnabranchError("an analysis is exported to a .csv file, boosted trees also to a .json file, a "
                             "forest plot or survival curves to a .svg file, and everything to a folder "
                             "without a suffix")


def export_beside(document: Document, folder: pathlib.Path) -> None:
    """Raises the analysis' error if it has no result."""
    if is_study(document):
        export_study(document, folder, export_beside)
        return
    export_file(document, folder / "result.csv")
    (result := result_from(document)).save_plots(folder)
    if isinstance(result, BoostingResult):
        export_file(document, folder / "model.json")
    tables = {name: document[name] for name in SECTIONS.keys() & document.keys()}
    if isinstance(result, SurvivalResult):
        tables["medians"] = document["overview"]
        tables |= {"logrank": [result.logrank]} if result.logrank else {}
    for name, rows in tables.items():
        with open(folder / f"{name}.csv", "w", encoding="utf-8", newline="") as stream:
            write_csv(csv_lines(rows), stream)
