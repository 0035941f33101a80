# SPDX-License-Identifier: Apache-2.0
"""A run as the server has stored it."""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
from collections.abc import Callable
from typing import Any

from anabranch._base import documents
from anabranch._base.formats import json_record
from anabranch._base.presence import exists
from anabranch._researcher.audit_record import record_file
from anabranch.errors import AnabranchError

UNANSWERED = {"state": "no answer yet", "detail": ""}
ENDED = "finished", "stopped", "failed"
VERSIONS = "final", "best", "average"
OPERATOR = "operator"
FOREVER = "9999-12-31T00:00:00Z"  # also replaces the dates that older servers have stored
REPORTS = "reports.jsonl"
OLDER_QUESTION = "older-question"  # the reason code of a run that cannot continue, but is asked again
NO_RESULT = "no-result"  # the reason code of an analysis whose sums give an error
# By the folder with the copies of a remote server's runs: what brings a file in it up to date.
FETCHERS: dict[pathlib.Path, Callable[[pathlib.Path], None]] = {}


@dataclasses.dataclass(frozen=True)
class Run:
    """A run at the time when it was read. `Runs.show` reads it again.

    Attributes:
        id: The run's number on its server.
        app: The app's name.
        code: The SHA-256 of the app's code.
        state: "submitting", "queued", "running", "ending", "finished", "stopped" or "failed". A suspended or
            refused run is "failed", and has `resumable_until`. `phase` tells them apart. An analysis that
            has no result is "failed" with the `reason_code` "no-result".
        reason: What the run is waiting for, or why it has ended.
        sites: A dict with the "state" and "detail" of each site, by site name.
        settings: The keys that the run sets or has inherited from the server.
        effective_settings: Every key, including defaults.
        start_from: The result that its initial weights came from, such as "3:best", or None.
        federation: The prefix of its topics, and its name in Flink's web UI.
        submitted_at: When it was submitted, in ISO 8601 format.
        started_at: When it started, or None.
        ended_at: When it ended, or None.
        version: The version number of the final model, once the run has ended.
        digest: The digest of the final model. Equal weights have equal digests.
        best_version: The version number of the best model, if the run has kept one.
        folder: Where the server keeps the run. For a researcher, it is a temporary folder with the files that
            have been read so far.
        task: "training", "statistics", "evaluation" or "analysis".
        resumable_until: "9999-12-31T00:00:00Z" for a suspended or refused run, which `Runs.resume` can
            continue at any time. It is None for any other run.
        flink: A dict with the "state" of the run's job in Flink, and its newest "exception" with the stack
            trace and the time, "exception_at". It is None if there is neither a job nor an exception.
        name: The name that it was submitted with, or None.
        tags: The tags that it was submitted with, as a dict.
        paused: Whether its job is paused.
        open_round: A dict with the "number", "opened_at" and "deadline" of the open round, how many sites
            have "delivered", for how many it is "waiting", and "waiting_for", which has the reason of up to
            20 of those by name. It is None unless a round has been open for two seconds.
        downloaded_bytes: The bytes of model values that each site has downloaded, by site name.
        submitter: The name of the researcher who has submitted it, or "operator".
        statistics: The id of the statistics run whose result the app has got, or None.
        server_releases: The releases of the server that have run it.
        provenance: By site name, a dict with the site's "release", the versions of its "packages", its
            "rows", a keyed digest of its "data", and "data_changed" if that has changed during the run. The
            rows and the digest are None if the site withholds them. "ran_twice" says whether the run has
            waited for a copy of the site to be stopped. "restores" has a dict for each restore of the server
            that the site has noticed, with the time "at", the "round" and the "lost_rounds".
        phase: Like `state`, but it can also be "paused", "suspended" or "refused".
        reason_code: The kind of `reason`, such as "awaiting-sites", or None; see docs/runs.md. Later releases
            may add codes.
        remedy: What to do about `reason`, or None.
        problem: An error after which the server is trying again, or None.
        completed_rounds: The number of completed rounds, or None if the server has not counted them.
        score: For training, a dict with the "metric", whether "lower_is_better", and the "best" and "last"
            mean of the sites' scores. Each of those has a "value", and the "version" that it describes, which
            is None for the sites' own models or several versions. It is None until a site reports a score.
            The "last" one is never that of a version that a rollback has undone.
        rollbacks: A dict for each rollback, oldest first, with the "version" that it has published and the
            version that it has "restored", which is None for the weights of a file.
    """

    id: int
    app: str
    code: str = dataclasses.field(repr=False)
    state: str
    reason: str
    sites: dict[str, dict[str, str]] = dataclasses.field(repr=False)
    settings: dict[str, str] = dataclasses.field(repr=False)
    effective_settings: dict[str, str] = dataclasses.field(repr=False)
    start_from: str | None
    federation: str
    submitted_at: str
    started_at: str | None
    ended_at: str | None
    version: int | None
    digest: str | None
    best_version: int | None
    folder: pathlib.Path = dataclasses.field(repr=False)
    task: str = "training"
    resumable_until: str | None = None
    flink: dict[str, str | None] | None = dataclasses.field(default=None, repr=False)
    name: str | None = None
    tags: dict[str, str] = dataclasses.field(default_factory=dict, repr=False)
    paused: bool = dataclasses.field(default=False, repr=False)
    open_round: dict[str, Any] | None = dataclasses.field(default=None, repr=False)
    downloaded_bytes: dict[str, int] = dataclasses.field(default_factory=dict, repr=False)
    submitter: str = dataclasses.field(default=OPERATOR, repr=False)
    statistics: int | None = dataclasses.field(default=None, repr=False)
    server_releases: list[str] = dataclasses.field(default_factory=list, repr=False)
    provenance: dict[str, dict[str, Any]] = dataclasses.field(default_factory=dict, repr=False)
    phase: str = ""
    reason_code: str | None = dataclasses.field(default=None, repr=False)
    remedy: str | None = None
    problem: str | None = dataclasses.field(default=None, repr=False)
    completed_rounds: int | None = dataclasses.field(default=None, repr=False)
    score: dict[str, Any] | None = dataclasses.field(default=None, repr=False)
    rollbacks: list[dict[str, Any]] = dataclasses.field(default_factory=list, repr=False)

    def _file(self, name: str, *, for_list: bool = False) -> pathlib.Path:
        """The path of one of the run's files, which need not exist. The audit record counts it as read."""
        if fetch := FETCHERS.get(self.folder.parent):
            fetch(self.folder / name)
        elif not for_list:
            record_file(self.folder, name)
        return self.folder / name

    def reports(self) -> list[dict[str, Any]]:
        """The round reports so far; see docs/rounds.md."""
        return [self._report(line) for line in self._report_lines()]

    def _shares_job(self) -> bool:
        """Such a run has no rounds and no model, and its digest is that of its last sum."""
        return bool(documents.read(self.folder / "run.json").get("sharesJob"))

    def _summed_sites(self) -> list[str]:
        """The sites whose numbers are in the run's sums."""
        if self._shares_job():
            return sorted(name for name, site in self.sites.items() if site["state"] != "left out")
        completed = [each for each in self.reports() if each["outcome"] == "COMPLETED"]
        return completed[-1]["cohort"]["clientIds"] if completed else []

    def _report_lines(self, *, for_list: bool = False) -> list[bytes]:
        file = self._file(REPORTS, for_list=for_list)
        # The text after the last line break is being written.
        return file.read_bytes().split(b"\n")[:-1] if exists(file) else []

    def _report(self, line: bytes) -> dict[str, Any]:
        try:
            return json_record("rounds", line)
        except ValueError as problem:
            raise AnabranchError(f"{self.folder / 'reports.jsonl'} cannot be read: {problem}") from None

    def model_file(self, version: str = "final") -> pathlib.Path:
        """Returns the path of a model's safetensors file, once the run has ended.

        Args:
            version: "final", "best" or "average", or the number of the final or best version as a string.
        """
        if self.task != "training":
            raise AnabranchError(f"run {self.id} has trained no model: its task is {self.task}")
        version = {str(self.best_version): "best", str(self.version): "final"}.get(version, version)
        if version not in VERSIONS:
            raise AnabranchError(f"a run keeps the models {', '.join(VERSIONS)}, but not {version!r}")
        if self.state not in ENDED:
            raise AnabranchError(f"run {self.id} is {self.phase}, and its models are stored when it ends: "
                                 f"wait for it, or run 'anabranch run stop {self.id}'")
        file = self._file(f"{version}.safetensors")
        if not file.exists():
            why = {"best": "that needs a score or loss from the sites, without noise. If the version has "
                           f"left the topics before it was stored, 'anabranch run show {self.id}' says so",
                   "average": "that needs average.decay"}.get(version, f"{file} is missing")
            has_started = self.digest or self.state == "finished"  # a site's export has no digest
            raise AnabranchError(
                f"run {self.id} has no {version} model: {why if has_started else 'it has never started'}")
        return file


def explanation(run: Run) -> str:
    """The reason with its remedy. A refusal is no fault, so what to change comes first."""
    if not (run.reason and run.remedy):
        return run.reason or run.remedy or ""
    return f"{run.remedy}; cause: {run.reason}" if run.phase == "refused" else f"{run.reason}; {run.remedy}"


def is_complete(run: Run) -> bool:
    """Whether the run has come to its end, so that its sums can be decoded."""
    return run.state == "finished" or run.reason_code == NO_RESULT


def _decoded_failure(folder: pathlib.Path, status: documents.Document) -> documents.Document:
    """Servers up to release 0.5 let a failed analysis finish, and no server decodes that of an app."""
    if status["state"] == "FINISHED" or status.get("reasonCode") == NO_RESULT:
        with contextlib.suppress(OSError, AnabranchError, KeyError):
            return {"reason": documents.read(folder / "result.json")["error"], "reasonCode": NO_RESULT,
                    "state": "FAILED", **({"phase": "failed"} if "phase" in status else {})}
    return {}


def read_run(folder: pathlib.Path) -> Run:
    fixed, status = documents.read(folder / "run.json"), documents.read(folder / "status.json")
    try:
        if fixed.get("task") == "analysis":
            status |= _decoded_failure(folder, status)
        result = status["result"] or {}
        effective = {key: value for key, value in fixed["effective"].items() if value != "{}"}
        effective |= {key: value for key, value in fixed["settings"].items() if ".extra." in key}
        reason = f"{status['problem']}; retrying" if status["problem"] else status["reason"]
        until = FOREVER if status.get("resumableUntil") and status["state"] == "FAILED" else None
        is_running = status["state"] == "RUNNING"
        is_paused = is_running and bool(status.get("paused"))
        # Servers up to release 0.4 store no phase.
        phase = status.get("phase") or (
            "suspended" if until else "paused" if is_paused else status["state"].lower())
        if until and phase != "refused" and status.get("reasonCode") != OLDER_QUESTION:
            reason += f"; the run is suspended, and 'anabranch run resume {fixed['id']}' continues it"
        if job := status.get("flink"):
            job = {"state": job["state"], "exception": job["exception"], "exception_at": job["exceptionAt"]}
        if score := status.get("score"):
            score = {"metric": score["metric"], "lower_is_better": score["lowerIsBetter"],
                     **{which: {"value": score[which]["value"], "version": score[which].get("version")}
                        for which in ("best", "last")}}
        sites = {site: {key: status["sites"].get(site, UNANSWERED)[key] for key in UNANSWERED}
                 for site in fixed["sites"]}
        if opened := status.get("round") if is_running else None:
            opened = {"number": opened["number"], "opened_at": opened["openedAt"],
                      "deadline": opened.get("deadline"), "waiting": opened.get("waiting", 0),
                      "delivered": opened.get("delivered", 0), "waiting_for": opened.get("waitingFor") or {}}
        origin = fixed.get("origin") or {}
        used = {site: {"release": own.get("release"), "packages": own.get("packages") or {},
                       "rows": own.get("rows"), "data": own.get("data"),
                       "data_changed": bool(own.get("dataChanged")), "ran_twice": bool(own.get("ranTwice")),
                       "restores": [{"at": each["at"], "round": each["round"],
                                     "lost_rounds": each["lostRounds"]}
                                    for each in own.get("restores") or ()]}
                for site, own in status.get("provenance", {}).items()}
        return Run(
            fixed["id"], fixed["app"], fixed["code"], status["state"].lower(), reason, sites,
            fixed["settings"], effective, fixed["from"], fixed["federation"], fixed["submittedAt"],
            status["startedAt"], status["endedAt"], result.get("version"), result.get("digest"),
            result.get("bestVersion"), folder,
            fixed.get("task", "training"), until, job, status.get("name") or None, status.get("tags") or {},
            is_paused, opened, status.get("downloadedBytes") or {},
            origin.get("submitter", OPERATOR), origin.get("statistics"), status.get("serverReleases", []),
            used, phase=phase, reason_code=status.get("reasonCode"), remedy=status.get("remedy") or None,
            problem=status["problem"] or None, score=score, rollbacks=status.get("rollbacks", []),
            completed_rounds=status.get("rounds", 0) if "phase" in status else None)
    except (KeyError, TypeError, AttributeError) as problem:
        raise AnabranchError(f"{folder} is damaged ({problem!r}): restore it from a backup") from None
