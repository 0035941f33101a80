# SPDX-License-Identifier: Apache-2.0
"""The operator's Python API for runs."""

from __future__ import annotations

import builtins
import contextlib
import itertools
import math
import os
import pathlib
import re
import shutil
import time
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._researcher.manager import Manager, find_store, is_serving
from anabranch._researcher.run import (
    ENDED,
    NO_RESULT,
    OLDER_QUESTION,
    OPERATOR,
    Run,
    explanation,
    is_complete,
    read_run,
)
from anabranch.errors import AnabranchError, AnabranchWarning
lazy from anabranch._apps.archive import is_app
lazy from anabranch._apps.folder import EXTRA, AppFolder
lazy from anabranch._protocol.invitation import Invitation
lazy from anabranch._protocol.invitation import invitation as read_invitation
lazy from anabranch._protocol.privacy._pair_masks import FEWEST_SITES
lazy from anabranch._protocol.privacy._schemes import BETWEEN_SITES, scheme_of
lazy from anabranch._questions.analyses.given import Given
lazy from anabranch._questions.analyses.prediction import FittedModel
lazy from anabranch._questions.analyses.reports import analysis_of
lazy from anabranch._questions.analyses.results import AnalysisResult
lazy from anabranch._questions.evaluations.report import as_frame as evaluation_frame
lazy from anabranch._questions.studies.given import read_question
lazy from anabranch._questions.studies.results import StudyResult, announced, result_for
lazy from anabranch._questions.studies.stored import is_study
lazy from anabranch._questions.totals.prepared_query import query_of
lazy from anabranch._questions.totals.query import Numeric
lazy from anabranch._questions.totals.summary import as_frame, layout_difference
lazy from anabranch._researcher import analyses, audit_record, baselines, comparison, tracking
lazy from anabranch._researcher.channel import Unanswered
lazy from anabranch._researcher.export import export_folder, require_new
lazy from anabranch._researcher.older_questions import ask_again
lazy from anabranch._researcher.provenance import changed_sites
lazy from anabranch._researcher.remote import FILES, Remote, remote_of
lazy from anabranch._researcher.results import result_of
lazy from anabranch._researcher.sites import FILE as SITES
lazy from anabranch._researcher.sites import columns_of, outdated_at, rows_of, sites_of_runs, stored_sites
lazy from anabranch._researcher.submission import App, Submission, Weights
lazy from anabranch._tables.column_spec import Categories

VARIABLE = "ANABRANCH_INVITATION"
POLL_SECONDS = 0.2
REMOTE_POLL_SECONDS = 1
COMMAND_SECONDS = 300


class Runs:
    """The runs of a server. On its own machine, reading and exporting them works while it is stopped.

        runs = anabranch.Runs()                             # the operator
        runs = anabranch.Runs(invitation="alice.invite")    # a researcher or viewer, on any machine
        run = runs.wait(runs.submit("readmission", {"training.learning-rate": 0.01}))

    Methods take a run or its id, and raise AnabranchError for problems that you must fix.

    Args:
        state: The server's state folder. The default is the one that `serve` uses in the working directory.
        invitation: A researcher's or viewer's `Invitation`, or the path of its file, in place of `state`. The
            default is the file that the environment variable `ANABRANCH_INVITATION` names, if it is set.
        trust_code: Whether the code of other researchers' runs may run in this process. Evaluating their
            models and decoding the analyses of their apps needs that.
    """

    def __init__(self, state: str | os.PathLike[str] | None = None, *,
                 invitation: str | os.PathLike[str] | Invitation | None = None, trust_code: bool = False
                 ) -> None:
        if state is not None and invitation is not None:
            raise AnabranchError("name the server's state folder or an invitation, but not both")
        if state is not None and os.path.isfile(state):
            invitation = state
        elif state is None and invitation is None:
            invitation = os.environ.get(VARIABLE) or None
        self._remote = None if invitation is None else remote_of(read_invitation(invitation))
        self._store = self._remote.store if self._remote else find_store(state)
        self._trust_code = trust_code

    def _manager(self) -> Manager | Remote:
        return self._remote or Manager(self._store)

    def _submission(self, sites: Iterable[str] | None, name: str | None, tags: Mapping[str, object] | None
                    ) -> Submission:
        return Submission(self._remote or self._store, sites, name, tags)

    def _trusts(self, run: Run) -> bool:
        """Another researcher's code would get this user's rights. The operator has all of them already."""
        own = self._remote.invitation.client if self._remote else OPERATOR
        return self._trust_code or run.submitter in (own, OPERATOR) or not is_app(run.code)

    def _require_trust(self, run: Run) -> None:
        if not self._trusts(run):
            raise AnabranchError(
                f"this would run the code that {run.submitter} has submitted in run {run.id}, with your "
                f"rights. Read it in the app.tar of 'anabranch run export {run.id} --output FOLDER', and "
                "then pass --trust-code, or trust_code=True to Runs")

    def _needs_code(self, run: Run) -> bool:
        return run.task == "analysis" and is_complete(run) and not exists(run._file("result.json"))

    def _decoded(self, run: Run, task: str) -> Document:
        if task == "analysis" and self._needs_code(run):
            self._require_trust(run)
        result = result_of(run, task)
        if is_study(result) and (self._remote or exists(self._store / SITES)) and (sites := outdated_at(
                self._remote.get("overview") if self._remote else documents.read(self._store / SITES), run)):
            note = (f"the table of {', '.join(sites)} has changed since this study: 'anabranch run repeat "
                    f"{run.id}' runs it again")
            return result | {"outdated": sites, "notes": [note, *result["notes"]]}
        return result

    def _current(self, run: Run | int, deadline: float = math.inf) -> Run:
        """Like `show`, but waits through an outage of a remote server."""
        has_warned = False
        while True:
            try:
                return self.show(run)
            except Unanswered as problem:
                if time.monotonic() > deadline:
                    raise TimeoutError(str(problem)) from None
                if not has_warned:
                    warnings.warn(f"{problem}; retrying", AnabranchWarning, stacklevel=2)
                has_warned = True

    def submit(self, app: str | os.PathLike[str], settings: Mapping[str, object] | None = None, *,
               sites: Iterable[str] | None = None, start_from: Run | int | str | None = None,
               statistics: Run | int | None = None, name: str | None = None,
               tags: Mapping[str, object] | None = None) -> Run:
        """Builds the app's initial model in this process, and queues a run. It then survives any crash.

        Args:
            app: The app's folder.
            settings: Keys of federation.yaml, which override the app's settings.yaml and the server's file.
            sites: The names of the sites that take part. The default is all enrolled sites that train.
            start_from: A run whose final model gives the initial weights, or a string such as "3:best".
            statistics: A finished statistics run, whose result the app gets at every site.
            name: A name by which to recognize the run, of up to 100 characters.
            tags: Up to 20 tags, as a dict whose values become text.

        Returns:
            The new `Run`.
        """
        origin, weights = (None, None) if start_from is None else self._model(start_from)
        code = self._with_statistics(App.of_folder(AppFolder(app), settings), statistics, origin)
        return self.show(self._submission(sites, name, tags).training(code, weights))

    def _model(self, name: object) -> tuple[Run, Weights]:
        earlier, _, version = str(getattr(name, "id", name)).partition(":")
        run = self.show(earlier)
        return run, Weights(f"{run.id}:{version or 'final'}", run.model_file(version or "final"))

    def _evaluated(self, name: object) -> Weights:
        """Like `_model`, but also for a baseline."""
        if not baselines.is_baseline(name):
            return self._model(name)[1]
        run, _, baseline = str(name).partition(":")
        return baselines.weights_of(self.show(run), baseline, self._evaluated)

    def _with_statistics(self, app: App, run: Run | int | None, origin: Run | None) -> App:
        """origin: the run that has trained the model"""
        if run is None:
            return app
        found = self.show(run)
        statistics = result_of(found, "statistics")
        if origin and origin.statistics is not None and (
                difference := layout_difference(documents.read(origin._file("input.json")), statistics)):
            raise AnabranchError(f"the statistics of run {found.id} have {difference}, or another order of "
                                 f"them, than those of run {origin.id}, so the model would get the wrong "
                                 "inputs: list the same columns and categories")
        return app._replace(statistics=statistics, statistics_run=found.id)

    def submit_statistics(self, dataset: str, numeric: Numeric = (), categories: Categories = None, *,
                          settings: Mapping[str, object] | None = None, sites: Iterable[str] | None = None,
                          name: str | None = None, tags: Mapping[str, object] | None = None,
                          derive: Mapping[str, Any] | None = None, where: Mapping[str, Any] | None = None,
                          differs_by_site: Iterable[str] | None = None) -> Run:
        """Queues a run that summarizes a table at the sites. See docs/statistics.md.

        Args:
            dataset: The table's name under `data` in each site.yaml.
            numeric: The names of numeric columns. To choose their histograms, pass a dict with `(low, high)`,
                `(low, high, bins)` or None for each column.
            categories: A dict with the values to count in each categorical column.
            settings: Keys of federation.yaml. Three or more sites are masked by default, so the server
                learns only the totals.
            sites: The names of the sites that take part. The default is all that train.
            name: A name by which to recognize the run, of up to 100 characters.
            tags: Up to 20 tags, as a dict whose values become text.
            derive: Columns to compute from others; see docs/cohorts.md.
            where: The criteria that a row must meet.
            differs_by_site: The columns that really differ between sites, whose units are not checked; see
                docs/consistent-data.md.

        Returns:
            The new `Run`, which `Runs.statistics` takes.
        """
        query = query_of(dataset, numeric, categories, derive, where, differs_by_site)
        return self.show(self._submission(sites, name, tags).statistics(query, settings or {}))

    def statistics(self, run: Run | int) -> Any:
        """Waits for a statistics run, and returns a pandas DataFrame with a row for each column.

        Args:
            run: The run or its id.
        """
        return as_frame(self._result(run, "statistics"))

    def submit_analysis(self, analysis: Given, *, app: str | os.PathLike[str] | None = None,
                        settings: Mapping[str, object] | None = None, sites: Iterable[str] | None = None,
                        name: str | None = None, tags: Mapping[str, object] | None = None) -> Run:
        """Queues a regression, a survival analysis, boosted trees or a whole study on the sites' tables.

        Args:
            analysis: A dict, or the path of a YAML file; see docs/analyses.md and docs/studies.md.
            app: For the kind "app", the folder of the app that defines `analyze`.
            settings: Keys of federation.yaml. Three or more sites are masked by default, so the server
                learns only the sums over all sites.
            sites: The names of the sites that take part. The default is all that train.
            name: A name by which to recognize the run, of up to 100 characters.
            tags: Up to 20 tags, as a dict whose values become text.

        Returns:
            The new `Run`, which `Runs.analysis` takes.
        """
        asked, given, code = read_question(analysis, app is not None), dict(settings or {}), None
        if app is not None:
            own = {key: given.pop(key) for key in [*given] if key.startswith(EXTRA)}
            code = App.of_folder(AppFolder(app), own)
            for key in {"protection.kind", "protection.scheme"} & code.settings.keys():
                given.setdefault(key, code.settings[key])
        return self.show(self._submission(sites, name, tags).analysis(asked, given, code))

    def analysis(self, run: Run | int) -> AnalysisResult | StudyResult:
        """Waits for an analysis run, and returns its result as `simulate_analysis` does.

        For the kind "app", the first call runs the app's code in this process.

        Args:
            run: The run or its id.
        """
        return result_for(self._result(run, "analysis"))

    def submit_evaluation(self, model: Run | int | str | os.PathLike[str], *,
                          app: str | os.PathLike[str] | None = None, statistics: Run | int | None = None,
                          settings: Mapping[str, object] | None = None, sites: Iterable[str] | None = None,
                          name: str | None = None, tags: Mapping[str, object] | None = None,
                          dataset: str | None = None) -> Run:
        """Queues a run in which sites score a model on their test data. See docs/evaluation.md.

        Args:
            model: A run, which stands for its final model, a string such as "3:best", or a safetensors file.
                The run may also be an analysis of the kind "glm" or "boosting". "3:alone" and "3:tuned" are
                the baselines of `Runs.submit_baselines`.
            app: The folder of the app that builds the model. A file needs it; a run has its own.
            statistics: A finished statistics run for the app. The default is the one that the model's run
                used.
            settings: Keys of federation.yaml. With `app`, you can also set `training.extra`.
            sites: The names of the sites that take part. The default is all, including evaluators.
            name: A name by which to recognize the run, of up to 100 characters.
            tags: Up to 20 tags, as a dict whose values become text.
            dataset: For an analysis, the name of the table to score in each site.yaml. The default is "test".

        Returns:
            The new `Run`, which `Runs.evaluation` takes.
        """
        given, code, run = dict(settings or {}), None, None
        if isinstance(model, Run) or re.fullmatch(r"\d+(:\w+)?", str(model)):
            run = self.show(str(getattr(model, "id", model)).partition(":")[0])
            sites = sites if sites is None or isinstance(sites, str) else list(sites)
            has_few = isinstance(sites, str) or sites is not None and len(set(sites)) < FEWEST_SITES
            if run.effective_settings["protection.kind"] == "masked" and not has_few:
                given.setdefault("protection.kind", "masked")
                if (given["protection.kind"], scheme_of(run.effective_settings)) == ("masked", BETWEEN_SITES):
                    given.setdefault("protection.scheme", BETWEEN_SITES)
            if run.task == "analysis":
                if app is not None or statistics is not None or isinstance(model, str) and ":" in model:
                    raise AnabranchError(f"run {run.id} is an analysis, so it has one model, and takes no "
                                         "app or statistics")
                if is_study(found := self._decoded(run, "analysis")):
                    raise AnabranchError(f"run {run.id} is a study: to score one of its models, add an entry "
                                         "such as 'check: {kind: evaluation, model: main}' to its file")
                return self.show(self._submission(sites, name, tags).evaluation_of_fit(
                    FittedModel.of(analysis_of(found), found["fit"]), str(run.id), dataset or "test", given))
            if app is None:
                self._require_trust(run)
            weights, code = self._evaluated(model), App.of_run(run)
            if baselines.is_baseline(model):
                if app is not None:
                    raise AnabranchError(f"{model} is trained by the app of run {run.id}, and takes no other")
                code = baselines.app_of(run, str(model).partition(":")[2])
                sites = baselines.sites_of(run) if sites is None else sites
        elif os.path.isfile(str(model)):
            weights = Weights(os.path.basename(str(model)), pathlib.Path(str(model)))
        else:
            raise AnabranchError(f"{model} is neither a run, such as 3 or 3:best, nor a file")
        if dataset is not None:
            raise AnabranchError("an app chooses its own test data, so only an analysis takes a dataset")
        if app is not None:
            own = {key: given.pop(key) for key in [*given] if key.startswith(EXTRA)}
            named = App.of_folder(AppFolder(app), own)
            code = named._replace(statistics=code.statistics,
                                  statistics_run=code.statistics_run) if code else named
        if code is None:
            raise AnabranchError(f"{model} has only weights: name the app that builds its model (--app)")
        code = self._with_statistics(code, statistics, run)
        return self.show(self._submission(sites, name, tags).evaluation(code, weights, given))

    def submit_baselines(self, run: Run | int, *, settings: Mapping[str, object] | None = None,
                         sites: Iterable[str] | None = None, name: str | None = None,
                         tags: Mapping[str, object] | None = None) -> builtins.list[Run]:
        """Queues three evaluations that compare a run's final model with two baselines.

        For "alone", each site trains the initial model by itself, for as many rounds as the run has. For
        "tuned", it trains the final model for one more round. Only scores leave the sites.

        Args:
            run: A training run that has ended, or its id.
            settings: Keys of federation.yaml for the evaluations.
            sites: The names of the sites that take part. The default is those of the run.
            name: A name by which to recognize the evaluations, of up to 100 characters.
            tags: Up to 20 tags, as a dict whose values become text.

        Returns:
            The new runs, which `Runs.evaluation` takes.
        """
        found = self.show(run)
        self._evaluated(f"{found.id}:{baselines.ALONE}")  # any error comes before a run is queued
        sites = baselines.sites_of(found) if sites is None else sites
        chosen = sites if isinstance(sites, str) else [*sites]
        return [self.submit_evaluation(f"{found.id}:{each}", settings=settings, sites=chosen, name=name,
                                       tags=tags) for each in baselines.COMPARED]

    def baselines(self, run: Run | int) -> Any:
        """Returns the scores of a run's final model and its baselines, as `Runs.evaluation` does.

        The DataFrame is empty until an evaluation of `Runs.submit_baselines` has finished.

        Args:
            run: A training run, or its id.
        """
        return self.evaluation(baselines.evaluations_of(self.show(run), self.list()))

    def evaluation(self, runs: Iterable[Run | int] | Run | int) -> Any:
        """Waits for evaluation runs, and returns a pandas DataFrame of models by sites.

        Its `attrs` have the points of the "roc" and "calibration" curves, in a list with one for each row.
        In the same way, "withheld" names the sites that sent no totals, "max_error" bounds the error of the
        AUC and of the average precision, and "flow" has the rows that the criteria of a fitted model exclude,
        or None. "grouped" is None unless a release up to 0.5 has grouped the rows of some sites.

        Args:
            runs: One or more runs, or their ids.
        """
        chosen = [runs] if isinstance(runs, (Run, int)) else runs
        results = list(map(self._result, chosen, itertools.repeat("evaluation")))  # adds no frame to warnings
        return evaluation_frame(results)

    def _result(self, run: Run | int, task: str) -> Document:
        result = self._decoded(self.wait(run) if self.show(run).task == task else self.show(run), task)
        changed = changed_sites(self.show(run))
        for note in [*result["notes"],
                     *[f"the data changed during the run at {', '.join(changed)}"] * bool(changed)]:
            warnings.warn(note, AnabranchWarning, stacklevel=3)
        return result

    def list(self) -> builtins.list[Run]:
        """Returns all runs, oldest first."""
        if self._remote:
            return self._remote.runs()
        runs = []
        for folder in self._store.iterdir():
            try:
                runs += [read_run(folder)] if folder.name.isdecimal() else []
            except (AnabranchError, OSError) as problem:
                if exists(folder):  # otherwise it has just been deleted
                    warnings.warn(f"run {folder.name} is left out: {problem}", AnabranchWarning, stacklevel=2)
        return sorted(runs, key=lambda run: run.id)

    def sites(self) -> builtins.list[dict[str, Any]]:
        """Returns a row for each site.

        A row has the "site", its "state", such as "online", when it was "last_seen", its "release", its state
        in each of its unfinished "runs", the ids of those "awaiting_approval" there, and its "last_error".
        """
        if self._remote:
            return rows_of(self._remote.get("overview"), True, "the server's list of sites")
        if not exists(self._store / SITES):
            if rows := sites_of_runs(self.list()):
                warnings.warn("a server of release 0.3 keeps no list of sites, so these are the sites of its "
                              "runs", AnabranchWarning, stacklevel=2)
            return rows
        if not (is_current := is_serving(self._store)):
            warnings.warn("the server is not running, so it is unknown which sites are online",
                          AnabranchWarning, stacklevel=2)
        return stored_sites(self._store, is_current)

    def columns(self) -> builtins.list[dict[str, Any]]:
        """Returns a row for each column in the sites' catalogs. The server must be running.

        A row has the "dataset" and the "column". Its "sites" has the "type", "unit" and "categories" at each
        site that offers it, and "missing_at" names the sites that do not. "mismatches" has any of "missing",
        "type", "unit" and "categories". A researcher gets only the columns that they may use.
        """
        catalogs = self._remote.get("columns") if self._remote else Manager(self._store).send("columns")
        if silent := [site["name"] for site in catalogs["sites"] if not site["datasets"]]:
            warnings.warn(f"there is no catalog from {', '.join(silent)}", AnabranchWarning, stacklevel=2)
        for site in (site for site in catalogs["sites"] if site["incomplete"]):
            warnings.warn(f"{site['name']} has not listed all columns that it permits in "
                          f"{', '.join(site['incomplete'])}", AnabranchWarning, stacklevel=2)
        return columns_of(catalogs)

    def show(self, run: Run | int | str) -> Run:
        """Returns a run's current state.

        Args:
            run: The run or its id.
        """
        name = str(run.id if isinstance(run, Run) else run)
        if self._remote and name.isdecimal() and int(name) < 10**9:
            return self._remote.run(int(name))
        with contextlib.suppress(FileNotFoundError):
            if name.isdecimal():
                return read_run(self._store / str(int(name)))
        raise AnabranchError(f"there is no run {name}: see 'anabranch run list'")

    def wait(self, run: Run | int, timeout: float = math.inf) -> Run:
        """Returns a run once it has finished, stopped or failed. It waits through restarts of the server.

        A run that cannot continue is returned as failed, with the `phase` "suspended" or "refused". Its
        `reason` and `remedy` say why and what to do, and `Runs.resume` can continue it.

        Args:
            run: The run or its id.
            timeout: The seconds after which to raise TimeoutError. The run continues in that case.
        """
        began = time.monotonic()
        deadline, longest = began + timeout, REMOTE_POLL_SECONDS if self._remote else POLL_SECONDS
        while (current := self._current(run, deadline)).state not in ENDED:
            if time.monotonic() > deadline:
                raise TimeoutError(": ".join(filter(None, [f"run {current.id} is still {current.phase}",
                                                           explanation(current)])))
            # A question takes about a second, and training may take days.
            time.sleep(min(longest, max(longest / 10, (time.monotonic() - began) / 20)))
        return current

    def compare(self, runs: Iterable[Run | int] | None = None, metrics: Sequence[str] = ()
                ) -> builtins.list[dict[str, Any]]:
        """Returns a row for each run, with the settings and inputs that differ and each metric's last value.

        A metric is a weighted mean of the sites' own values, and not a score of their pooled data. A column
        such as "heldOutAuc_version" has the version of the model that it describes. That is None for a metric
        of the sites' own models, such as "loss", and if stale updates have scored different versions.

        Args:
            runs: The runs or their ids. The default is all training runs.
            metrics: The names of the metrics to show. The default is the scores and losses that the sites
                have reported, and the metric of each run's `score`.
        """
        chosen = ([run for run in self.list() if run.task == "training"] if runs is None
                  else [self.show(run) for run in runs])
        return comparison.compare(chosen, [metrics] if isinstance(metrics, str) else metrics)

    def stop(self, run: Run | int) -> Run:
        """Ends a run at once, without its open round, also a suspended one. Its reports and models are kept.

        Args:
            run: The run or its id.
        """
        self._manager().send(f"{self.show(run).id}/stop")
        return self.wait(run, COMMAND_SECONDS)

    def resume(self, run: Run | int, *, without: Iterable[str] = (), savepoint: str | None = None) -> Run:
        """Continues a paused, suspended or refused run, with its open round and the server optimizer's state.

        A question that an upgrade has suspended is submitted again as a new run, and the old one is stopped.

        Args:
            run: The run or its id.
            without: The names of sites that will not return. Later rounds wait only for the others. With
                this, the run may also be one that is still waiting for these sites.
            savepoint: Under `run-manager`, the path of the run's newest savepoint or checkpoint as Flink
                names it. You need it only if the run says that its checkpoint is missing or too old.

        Returns:
            The `Run`, which `Runs.wait` takes.
        """
        manager, found = self._manager(), self.show(run)
        if found.state == "ending":
            found = self.wait(found, COMMAND_SECONDS)
        absent = [without] if isinstance(without, str) else [*without]
        if (found.phase, found.reason_code) == ("suspended", OLDER_QUESTION):
            again = self._asked_again(found, absent)
            manager.send(f"{found.id}/stop")
            return again
        manager.send(f"{found.id}/resume", savepoint=savepoint, without=absent)
        return self.show(found)

    def repeat(self, run: Run | int) -> Run:
        """Asks the question of a run again, with the same sites and settings, on today's tables.

        A site that has approved a study need not approve it again. See docs/studies.md.

        Args:
            run: A study, an analysis, a statistics run or an evaluation, or its id.

        Returns:
            The new `Run`.
        """
        if (found := self.show(run)).task == "training":
            raise AnabranchError(f"run {found.id} trains a model, and asks no question: submit its app again")
        return self._asked_again(found, ())

    def _asked_again(self, run: Run, absent: Sequence[str]) -> Run:
        self._require_trust(run)
        if unknown := sorted({*absent} - run.sites.keys()):
            raise AnabranchError(f"run {run.id} has no site {', '.join(unknown)}")
        sites = [name for name in documents.read(run.folder / "run.json")["sites"]
                 if name not in absent and run.sites[name]["state"] != "left out"]
        return self.show(ask_again(run, self._submission(sites, run.name, run.tags), self._evaluated))

    def drain(self, *, undo: bool = False) -> None:
        """Returns once no run has a job, so that Flink, Kafka or the server can be maintained.

        Running runs return to the queue with their checkpoints. No run starts until the drain is undone, also
        after a restart of the server.

        Args:
            undo: Ends the drain instead.
        """
        deadline = time.monotonic() + COMMAND_SECONDS
        while (busy := self._manager().send("undrain" if undo else "drain")["busy"]) and not undo:
            if time.monotonic() > deadline:
                raise TimeoutError(f"the server is still ending the job of run {busy[0]}: "
                                   f"{self.show(busy[0]).reason}")
            time.sleep(POLL_SECONDS)

    def delete(self, run: Run | int) -> None:
        """Deletes a run that has ended or never started, with its reports and models.

        Args:
            run: The run or its id.
        """
        found, deadline = self.show(run), time.monotonic() + COMMAND_SECONDS
        self._manager().send(f"{found.id}/delete")
        while self._remote.has(found.id) if self._remote else exists(found.folder):
            if time.monotonic() > deadline:
                raise TimeoutError(f"run {found.id} will be deleted when the server can reach its clusters")
            time.sleep(POLL_SECONDS)

    def export(self, run: Run | int, output: str | os.PathLike[str] | None = None, *,
               version: str | None = None, mlflow: str | None = None,
               tensorboard: str | os.PathLike[str] | None = None) -> None:
        """Copies a run's results. For an analysis that has no result, it writes nothing and raises the cause.

        Args:
            run: The run or its id.
            output: A `.safetensors` file for one model, or a new folder that `load_export` opens, with the
                models, code, settings and reports. For an analysis, a `.csv` file gets its table, a
                `.json` file its boosted trees, and a `.svg` file the forest plot of a regression.
                The folder of a study has all of its tables and plots.
            version: Which model to write to a file: "final" (the default), "best" or "average".
            mlflow: An MLflow tracking URI for the settings and metrics.
            tensorboard: A TensorBoard log directory for the metrics.
        """
        found, target = self.show(run), pathlib.Path(output).expanduser() if output else None
        if found.state == "ending" and (self._remote or is_serving(self._store)):
            found = self.wait(found, COMMAND_SECONDS)
        has_result = found.task != "training" and is_complete(found) and (
            self._trusts(found) or not self._needs_code(found))
        result = self._decoded(found, found.task) if has_result else {}
        if found.reason_code == NO_RESULT:
            raise AnabranchError(f"run {found.id} has no result (failed): {found.reason}")
        if not (target or mlflow or tensorboard):
            raise AnabranchError("say where to export the run: an output, mlflow or tensorboard")
        if target and target.suffix[1:].isalpha() and found.task == "analysis":
            analyses.export_file(document := self._decoded(found, found.task), target)
            announced(document)  # the file has no place for notes
        elif target and target.suffix.lower() == ".safetensors":
            shutil.copyfile(found.model_file(version or "final"), target)
        elif target and target.suffix[1:].isalpha() and found.task != "training":
            raise AnabranchError(f"the result of run {found.id} is exported to a folder without a suffix. "
                                 f"'anabranch run show {found.id} --format csv' prints its table, and the "
                                 "dashboard has its plots as SVG")
        elif version or target and target.suffix[1:].isalpha():
            raise AnabranchError("one model is exported to a file that ends with .safetensors, and all "
                                 "results to a folder without a suffix")
        elif target:
            require_new(target)
            for name in FILES:
                if found.state in ENDED or not name.endswith(".safetensors"):  # as in export_folder
                    found._file(name)  # fetches a researcher's copy, and records the operator's read
            compared = baselines.evaluations_of(found, self.list()) if found.task == "training" else []
            export_folder(found, result, target, [self._decoded(each, each.task) for each in compared])
            for note in result.get("notes", ()):  # its CSV files have no place for them
                warnings.warn(note, AnabranchWarning, stacklevel=2)
            if found.state not in ENDED:
                warnings.warn(f"run {found.id} is {found.phase}, so the folder has no model or result yet",
                              AnabranchWarning, stacklevel=2)
        if mlflow:
            tracking.to_mlflow(found, mlflow)
        if tensorboard:
            tracking.to_tensorboard(found, tensorboard)
        is_file = target and target.suffix[1:].isalpha()
        file = "result" if found.task == "analysis" else f"{version or 'final'} model"
        places = [target and (file if is_file else "folder"), mlflow and "MLflow",
                  tensorboard and "TensorBoard"]
        what = ", ".join(str(place) for place in places if place)
        if self._remote:
            self._remote.send(f"{found.id}/exported", what=what)
        else:
            audit_record.record_export(self._store, found.id, what)

    def audit_log(self) -> builtins.list[dict[str, Any]]:
        """Returns the record of who has asked for what, who has read each result, and what was refused.

        Only the operator can read it. A row has the time "at", "who", the "action", the "run" or the "member"
        that it concerns, and a "detail". "count" is the number of repeated requests that it stands for, and
        "asked" is a dict with what a run has asked of its sites. Both are None in other rows.
        """
        if self._remote:
            raise AnabranchError("only the operator can read the audit record")
        return audit_record.read_record(self._store)
