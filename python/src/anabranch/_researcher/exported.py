# SPDX-License-Identifier: Apache-2.0
"""Loads the folder of an exported run, and scores new rows with it."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import importlib
import json
import os
import pathlib
import sys
from typing import Any

from anabranch._apps.archive import Archive
from anabranch._apps.code import AppCode, ImportedApp
from anabranch._apps.folder import extra_of
from anabranch._base import documents, held_files
from anabranch._base.factory import built
from anabranch._base.presence import exists
from anabranch._questions.analyses.reports import require_result
from anabranch._questions.analyses.results import AnalysisResult, announced
from anabranch._questions.studies.results import StudyResult
from anabranch._questions.studies.stored import is_study
from anabranch._questions.totals.summary import as_frame
from anabranch._researcher.app_predictions import matched
from anabranch._researcher.run import ENDED, Run, read_run
from anabranch._researcher.weights import MissingTensors, load_weights, open_safetensors
from anabranch._tables.scored_table import Predictions
from anabranch._training.model import base_digests
from anabranch._training.model.adapter import BASE_DIGESTS
from anabranch._training.model.adapter import WEIGHTS as ADAPTER_WEIGHTS
from anabranch._training.model.layout import some
from anabranch._training.model.model import model_of
from anabranch._training.model.wrappers import unwrap
from anabranch.errors import AnabranchError

ADAPTER = "adapter"  # a site has this folder in place of a PEFT model's final.safetensors


class ExportedRun:
    """What `load_export` returns.

    Attributes:
        run: The `Run`, with its settings and provenance.
        model: The app's model with the exported weights, in evaluation mode. For an analysis, it is the
            `AnalysisResult`, and for a study the `StudyResult`.
    """

    def __init__(self, run: Run, version: str) -> None:
        self.run: Run = run
        self.model: Any = None
        self._app: ImportedApp | None = None
        self._code: AppCode | None = None
        self._statistics = _statistics_of(run)
        if run.task == "analysis":
            result = require_result(_result_of(run))
            self.model = (StudyResult(result) if is_study(result)
                          else announced(result, f"about the model of run {run.id}: "))
            return
        has_adapter = version == "final" and exists(run.folder / ADAPTER)
        weights = None if has_adapter else run.model_file(version)
        self._app = ImportedApp(_archive_of(run))
        with self._app.active() as module:
            self._code = AppCode(module, extra_of(run.settings), int(run.effective_settings["seed"]),
                                 self._statistics)
            self.model = built(self._code.make_model())
            if weights:
                _load(self.model, weights, self._code)
            else:
                _load_adapter(self.model, run.folder / ADAPTER)
            _require_base(self.model, _base_digests(run, weights))
        if hasattr(self.model, "state_dict"):
            self.model.eval()

    @property
    def statistics(self) -> Any:
        """The statistics that the app was trained with, as a pandas DataFrame, or None."""
        return self._statistics and as_frame(self._statistics)

    def predict(self, path: Any) -> Any:
        """Scores new rows. It returns what the app's `predict` returns, or an array for an analysis.

        A table gets one prediction for each row. A row that cannot be scored gets NaN or None, and an
        `AnabranchWarning` says how many there are and why. See docs/exports.md.

        Args:
            path: A file in the format of the sites' data, or a pandas DataFrame, which an app gets as a
                temporary CSV file. It needs no label.
        """
        return self._predict(path).reported()

    def _predict(self, path: Any) -> Predictions:
        is_frame = hasattr(path, "to_csv")
        file = path if is_frame else pathlib.Path(path).expanduser()
        if not is_frame and not file.exists():
            raise AnabranchError(f"there is no file {file} to score")
        if isinstance(self.model, StudyResult):
            raise AnabranchError(f"run {self.run.id} is a study: choose one of its models in Python, as in "
                                 "load_export(FOLDER).model[NAME].predict(TABLE)")
        if not (self._app and self._code):
            result: AnalysisResult = self.model
            return result._predict(file)
        if is_frame:
            with held_files.temporary_folder() as folder:
                path.to_csv(folder / "rows.csv", index=False)
                return self._predict(folder / "rows.csv")
        torch = sys.modules.get("torch")
        with self._app.active(), torch.no_grad() if torch else contextlib.nullcontext():
            return matched(functools.partial(self._code.predict, self.model, file), file)


def load_export(folder: str | os.PathLike[str], *, version: str = "final", code: str | None = None
                ) -> ExportedRun:
    """Loads an exported run as a model, with its code, settings and statistics. It needs no server.

    **This runs the app's code, which can do anything that you can.** It first checks that the code has the
    SHA-256 in the folder's run.json. Anyone with write access can change both, so pass `code` too
    unless you trust the folder.

        exported = anabranch.load_export("results")
        risks = exported.predict("new-patients.csv")

    Args:
        folder: As `Runs.export` or `anabranch site export` has written it, for a training run or an analysis.
        version: "final", "best" or "average".
        code: The SHA-256 of the code that you have reviewed. Any other code is refused.

    Returns:
        The `ExportedRun`.
    """
    path = pathlib.Path(folder).expanduser().absolute()
    if not all((path / name).is_file() for name in ("run.json", "status.json")):
        raise AnabranchError(f"{path} is not the folder of an exported run: write one with "
                             "'anabranch run export RUN --output FOLDER'")
    run = read_run(path)
    if run.task not in ("training", "analysis"):
        raise AnabranchError(f"run {run.id} has no model, because its task is {run.task}")
    if run.state not in ENDED:
        raise AnabranchError(f"{path} was exported while run {run.id} was {run.state}, so it has no model: "
                             "export it again once the run has ended")
    if run.task == "analysis" and version != "final":
        raise AnabranchError(f"run {run.id} is an analysis, which has only its final model")
    if code is not None and code.strip().lower() != run.code:
        raise AnabranchError(f"the code in {path} has the SHA-256 {run.code}, and not {code}")
    return ExportedRun(run, version)


def _content(run: Run, name: str) -> bytes:
    try:
        return run._file(name).read_bytes()
    except FileNotFoundError:
        raise AnabranchError(f"{run.folder} lacks {name}: copy the whole folder, or export run {run.id} "
                             "again once it has finished") from None


def _result_of(run: Run) -> documents.Document:
    return documents.decode(run.folder / "result.json", _content(run, "result.json"))


def _archive_of(run: Run) -> Archive:
    content = _content(run, "app.tar")
    try:
        return Archive.read(content, run.code)
    except AnabranchError as problem:
        raise AnabranchError(f"{run.folder / 'app.tar'} is not the code of run {run.id}, so it is not run "
                             f"({problem}): export the run again") from None


def _statistics_of(run: Run) -> documents.Document | None:
    """Without them, an app that can do without statistics would silently scale its inputs differently."""
    digest = documents.read(run.folder / "run.json").get("input")
    if run.task != "training" or not digest:
        return None
    content = _content(run, "input.json")
    if hashlib.sha256(content).hexdigest() != digest:
        raise AnabranchError(f"{run.folder / 'input.json'} does not have the statistics that run {run.id} "
                             "was trained with: export the run again")
    return documents.decode(run.folder / "input.json", content)


def _load(model: Any, file: pathlib.Path, code: AppCode) -> None:
    try:
        load_weights(model, file, str(file), (), whole=True)
    except MissingTensors as problem:
        if code.publish_options().get("local"):
            raise AnabranchError(f"{problem}. The app keeps them at each site, so use a folder from "
                                 "'anabranch site export'") from None
        raise


def _base_digests(run: Run, weights: pathlib.Path | None) -> dict[str, str]:
    """Of the frozen tensors that the folder lacks. Runs of release 0.3 have none."""
    if weights:
        with open_safetensors(weights, "np") as stored:
            return dict(json.loads((stored.metadata() or {}).get(base_digests.SETTING, "{}")))
    file = run.folder / ADAPTER / BASE_DIGESTS
    return dict(documents.read(file)["digests"]) if exists(file) else {}


def _require_base(module: Any, expected: dict[str, str]) -> None:
    """The app loads them itself, perhaps from a file or a model hub that has changed since the run."""
    model = model_of(module)
    own = {plain: name for name, plain in model.unwrapped_names().items()}
    wanted = {own.get(name, name): digest for name, digest in expected.items()}
    wanted = {model.aliases().get(name, name): digest for name, digest in wanted.items()}
    found = base_digests.tensor_digests(model, wanted)
    if different := [name for name, digest in wanted.items() if found.get(name) != digest]:
        raise AnabranchError(f"the app has loaded another base model than the run's: it differs in "
                             f"{some(different)}. Give make_model the checkpoint that the run has used")


def _load_adapter(model: Any, folder: pathlib.Path) -> None:
    weights = importlib.import_module("safetensors.torch").load_file(folder / ADAPTER_WEIGHTS)
    if unknown := importlib.import_module("peft").set_peft_model_state_dict(
            unwrap(model), weights).unexpected_keys:
        raise AnabranchError(f"{folder} has {unknown[0]}, but the app's model has no such tensor")
