# SPDX-License-Identifier: Apache-2.0
"""The operator's Python API for runs."""

from __future__ import annotations

import builtins
import contextlib
import math
import os
import pathlib
import re
import shutil
import time
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from anabranch._apps.folder import EXTRA, AppFolder
from anabranch._base.documents import Document
from anabranch._base.optional import optional
from anabranch._runs import comparison, tracking
from anabranch._runs.manager import Manager, find_store
from anabranch._runs.results import result_of
from anabranch._runs.run import ENDED, Run, read_run
from anabranch._runs.submission import App, Submission, Weights
from anabranch._totals.query import Categories, Numeric, Query
from anabranch._totals.summary import as_frame
from anabranch.errors import AnabranchError, AnabranchWarning

POLL_SECONDS = 0.2
COMMAND_SECONDS = 300


class Runs:
    """The runs of a server on this machine. Reading and exporting them works while it is stopped.

        runs = anabranch.Runs()
        run = runs.wait(runs.submit("readmission", {"training.learning-rate": 0.01}))

    state: the server's state folder. The default is that of `serve` in the working directory

    Methods take a run or its id, and raise AnabranchError for problems that you must fix.
    """

    def __init__(self, state: str | os.PathLike[str] | None = None) -> None:
        self._store = find_store(state)

    def submit(self, app: str | os.PathLike[str], settings: Mapping[str, object] | None = None, *,
               sites: Iterable[str] | None = None, start_from: Run | int | str | None = None,
               statistics: Run | int | None = None) -> Run:
        """Builds the app's initial model in this process, and queues a run. It then survives any crash.

        app: the app's folder
        settings: keys of federation.yaml, which override the app's settings.yaml and the server's file
        sites: the names of those that take part; by default all enrolled sites
        start_from: a run whose final model gives the initial weights, or a text such as "3:best"
        statistics: a finished statistics run, whose result the app gets at every site
        """
        weights = None if start_from is None else self._model(start_from)[1]
        code = App.of_folder(AppFolder(app), settings, self._statistics(statistics))
        return self.show(Submission(self._store, sites).training(code, weights))

    def _model(self, name: object) -> tuple[Run, Weights]:
        earlier, _, version = str(getattr(name, "id", name)).partition(":")
        run = self.show(earlier)
        return run, Weights(f"{run.id}:{version or 'final'}", run.model_file(version or "final"))

    def _statistics(self, run: Run | int | None) -> Document | None:
        return None if run is None else result_of(self.show(run), "statistics")

    def submit_statistics(self, dataset: str, numeric: Numeric = (), categories: Categories = None, *,
                          settings: Mapping[str, object] | None = None, sites: Iterable[str] | None = None
                          ) -> Run:
        """Queues a run that summarizes a table at the sites. See docs/statistics.md.

        dataset: the table's name under `data` in each site.yaml
        numeric: names of columns, or a dict with (low, high), (low, high, bins) or None for each histogram
        categories: the values to count, by column
        settings: {"protection.kind": "masked"} lets the server learn only the totals
        sites: by default all that train
        """
        query = Query.of(dataset, numeric, categories)
        return self.show(Submission(self._store, sites).statistics(query, settings or {}))

    def statistics(self, run: Run | int) -> Any:
        """Waits for a statistics run, and returns a pandas DataFrame with a row for each column."""
        return as_frame(self._result(run, "statistics"))

    def submit_evaluation(self, model: Run | int | str | os.PathLike[str], *,
                          app: str | os.PathLike[str] | None = None, statistics: Run | int | None = None,
                          settings: Mapping[str, object] | None = None, sites: Iterable[str] | None = None
                          ) -> Run:
        """Queues a run in which sites score a model on their test data. See docs/evaluation.md.

        model: a run for its final model, a text such as "3:best", or a safetensors file
        app, statistics: as in `submit`. A run's model has its own, and a file needs the app
        settings: {"protection.kind": "masked"} hides each site's histogram, which is the default for the
            model of a masked run. With `app`, also its training.extra
        sites: by default all, including evaluators
        """
        given, code = dict(settings or {}), None
        if isinstance(model, Run) or re.fullmatch(r"\d+(:\w+)?", str(model)):
            run, weights = self._model(model)
            code = App.of_run(run)
            if run.effective_settings["protection.kind"] == "masked":
                given.setdefault("protection.kind", "masked")
        elif os.path.isfile(str(model)):
            weights = Weights(os.path.basename(str(model)), pathlib.Path(str(model)))
        else:
            raise AnabranchError(f"{model} is neither a run, such as 3 or 3:best, nor a file")
        if app is not None:
            own = {key: given.pop(key) for key in [*given] if key.startswith(EXTRA)}
            code = App.of_folder(AppFolder(app), own, code.statistics if code else None)
        if code is None:
            raise AnabranchError(f"{model} has only weights: name the app that builds its model (--app)")
        code = code._replace(statistics=self._statistics(statistics) or code.statistics)
        return self.show(Submission(self._store, sites).evaluation(code, weights, given))

    def evaluation(self, runs: Iterable[Run | int] | Run | int) -> Any:
        """Waits for evaluation runs, and returns a pandas DataFrame of models by sites.

        Its `attrs` have the points of the "roc" and "calibration" curves, in a list with one for each row.
        """
        chosen = [runs] if isinstance(runs, (Run, int)) else runs
        results = [self._result(run, "evaluation") for run in chosen]
        frame = optional("pandas", "tables").DataFrame([dict(each["row"]) for each in results])
        frame.attrs.update({curve: [each[curve] for each in results] for curve in ("roc", "calibration")})
        return frame.set_index("model") if results else frame

    def _result(self, run: Run | int, task: str) -> Document:
        result = result_of(self.wait(run) if self.show(run).task == task else self.show(run), task)
        for note in result["notes"]:
            warnings.warn(note, AnabranchWarning, stacklevel=3)
        return result

    def list(self) -> builtins.list[Run]:
        """Returns all runs, oldest first."""
        runs = []
        for folder in self._store.iterdir():
            try:
                runs += [read_run(folder)] if folder.name.isdecimal() else []
            except (AnabranchError, OSError) as problem:
                if folder.exists():  # otherwise it has just been deleted
                    warnings.warn(f"run {folder.name} is left out: {problem}", AnabranchWarning, stacklevel=2)
        return sorted(runs, key=lambda run: run.id)

    def show(self, run: Run | int | str) -> Run:
        """Returns a run's current state."""
        name = str(run.id if isinstance(run, Run) else run)
        with contextlib.suppress(FileNotFoundError):
            if name.isdecimal():
                return read_run(self._store / str(int(name)))
        raise AnabranchError(f"there is no run {name}: see 'anabranch run list'")

    def wait(self, run: Run | int, timeout: float = math.inf) -> Run:
        """Returns a run once it has finished, stopped or failed. It waits through restarts of the server.

        timeout: seconds after which it raises TimeoutError. The run continues
        """
        deadline = time.monotonic() + timeout
        while (current := self.show(run)).state not in ENDED:
            if time.monotonic() > deadline:
                raise TimeoutError(f"run {current.id} is still {current.state}: {current.reason}")
            time.sleep(POLL_SECONDS)
        return current

    def compare(self, runs: Iterable[Run | int] | None = None, metrics: Sequence[str] = ()
                ) -> builtins.list[dict[str, Any]]:
        """Returns a row for each run, with the settings that differ and the last value of each metric.

        runs: by default all training runs
        metrics: by default the scores and losses that the sites have reported
        """
        chosen = ([run for run in self.list() if run.task == "training"] if runs is None
                  else [self.show(run) for run in runs])
        return comparison.compare(chosen, [metrics] if isinstance(metrics, str) else metrics)

    def stop(self, run: Run | int) -> Run:
        """Ends a run at once, without its open round. Its reports and models are kept."""
        Manager(self._store).send(f"{self.show(run).id}/stop")
        return self.wait(run, COMMAND_SECONDS)

    def delete(self, run: Run | int) -> None:
        """Deletes a run that has ended or never started, with its reports and models."""
        found, deadline = self.show(run), time.monotonic() + COMMAND_SECONDS
        Manager(self._store).send(f"{found.id}/delete")
        while found.folder.exists():
            if time.monotonic() > deadline:
                raise TimeoutError(f"run {found.id} will be deleted when the server can reach its clusters")
            time.sleep(POLL_SECONDS)

    def export(self, run: Run | int, output: str | os.PathLike[str] | None = None, *,
               version: str | None = None, mlflow: str | None = None,
               tensorboard: str | os.PathLike[str] | None = None) -> None:
        """Copies a run's results.

        output: a .safetensors file for one model, or a new folder for the models, code, settings and reports
        version: the model for a file: "final" (the default), "best" or "average"
        mlflow: an MLflow tracking URI for the settings and metrics
        tensorboard: a TensorBoard log directory for the metrics
        """
        found, target = self.show(run), pathlib.Path(output).expanduser() if output else None
        if found.task != "training" and found.state == "finished":
            result_of(found, found.task)
        if not (target or mlflow or tensorboard):
            raise AnabranchError("say where to export the run: an output, mlflow or tensorboard")
        if target and target.suffix.lower() == ".safetensors":
            shutil.copyfile(found.model_file(version or "final"), target)
        elif version or target and target.suffix[1:].isalpha():
            raise AnabranchError("one model is exported to a file that ends with .safetensors, and all "
                                 "results to a folder without a suffix")
        elif target:
            if target.exists() and (not target.is_dir() or any(target.iterdir())):
                raise AnabranchError(f"{target} already exists and is not empty: choose another output")
            unfinished = ["checkpoints", "*.unfinished", *([] if found.state in ENDED else ["*.safetensors"])]
            shutil.copytree(found.folder, target, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns(*unfinished))
        if mlflow:
            tracking.to_mlflow(found, mlflow)
        if tensorboard:
            tracking.to_tensorboard(found, tensorboard)
