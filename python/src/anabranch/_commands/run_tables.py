# SPDX-License-Identifier: Apache-2.0
"""The output of `anabranch run`. JSON and CSV have fixed names, whereas tables are labelled for people."""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Mapping, Sequence
from typing import Any

from anabranch._apps.archive import is_app
from anabranch._apps.folder import EXTRA
from anabranch._base.printable import printable
from anabranch._base.tabulation import write_csv
from anabranch._commands.output import SHORT_HASH, print_json, print_rows, print_table, table_cell
from anabranch._commands.run_notes import encoding_facts, note_of, state_of
from anabranch._commands.run_progress import say
from anabranch._researcher import comparison, provenance, scores
from anabranch._researcher.run import FETCHERS, OPERATOR, Run
from anabranch._researcher.scores import with_version
from anabranch._researcher.sites import description
lazy from anabranch._questions.totals.exchange import ALLOWED
lazy from anabranch._researcher.comparison import Row

LAST_ROUNDS = 10
NOT_POOLED = ("A mean of site scores is weighted by the sites' test rows. For accuracy that is the pooled "
              "score, but not for an AUC. 'anabranch run evaluate {}' scores the final model.")


def _summary(run: Run) -> Row:
    completed, score = scores.overview(run)
    return {"run": run.id, "task": run.task, "app": run.app,
            "code": run.code if is_app(run.code) else "", "state": run.state, "rounds": completed,
            "metric": score and score.name, "value": score and score.value,
            "submitted": f"{run.submitted_at[:19]}Z", "note": note_of(run),
            "metric_version": score and score.version, "name": run.name, "tags": run.tags,
            "waiting_for": list(run.open_round["waiting_for"]) if run.open_round else [],
            "submitter": run.submitter, "phase": run.phase, "reason_code": run.reason_code,
            "remedy": run.remedy}


def print_runs(runs: Sequence[Run], style: str) -> None:
    rows = [_summary(run) for run in runs]
    if style == "table":
        for row in rows:
            row["value"] = with_version(row["value"], row.pop("metric_version"))
            row["state"] = row.pop("phase")
            del row["waiting_for"], row["reason_code"], row["remedy"]  # the note has them
            if all(run.submitter == OPERATOR for run in runs):
                del row["submitter"]
        rows = [{key: row[key] for key in sorted(row, key="note".__eq__)} for row in rows]
        rows = _renamed(rows, {"value": "mean of sites"})
    _print(rows, style)


def print_comparison(rows: list[Row], style: str) -> None:
    if style == "table" and rows:
        later = list(rows[0])[list(rows[0]).index("averaging"):]  # a setting may have that suffix too
        means = [key.removesuffix(comparison.VERSION) for key in later if key.endswith(comparison.VERSION)]
        for row in rows:
            del row["averaging"]
            row["state"] = row.pop("phase")
            for name in means:
                row[name] = with_version(row[name], row.pop(f"{name}{comparison.VERSION}"))
        _print(_renamed(rows, {name: f"mean of site {name}" for name in means}), style)
        if any(name.startswith("heldOut") for name in means):
            say(NOT_POOLED.format("RUN"))
    else:
        _print(rows, style)


def _renamed(rows: Sequence[Row], names: Mapping[str, str]) -> list[Row]:
    return [{names.get(key, key): value for key, value in row.items()} for row in rows]


def _print(rows: list[Row], style: str) -> None:
    if not rows:
        say("there are no runs yet")
    if style != "json":
        rows = [{key: _text(value) for key, value in row.items()} for row in rows]
    if style == "table":
        unused = [key for key in ("name", "tags") if not any(row[key] for row in rows)]
        first: Row = dict.fromkeys(("run", "name", "tags"))
        rows = [{key: value[:SHORT_HASH] if key == "code" else value
                 for key, value in (first | row).items() if key not in unused} for row in rows]
    print_rows(rows, style)


def _text(value: Any) -> Any:
    """Writes tags as KEY=VALUE."""
    if isinstance(value, dict):
        value = [f"{key}={own}" if own else key for key, own in value.items()]
    return ", ".join(map(str, value)) if isinstance(value, list) else value


def print_run(run: Run, style: str) -> None:
    if style == "json":
        print_json({**dataclasses.asdict(run), "rounds": comparison.rounds(run)})
    else:
        print_runs([run], style)


def describe(run: Run) -> None:
    facts = {"run": f"{run.id} ({run.federation})", "name": run.name, "tags": _text(run.tags) or None,
             "submitted by": run.submitter, "app": run.app, "code": run.code,
             "statistics": run.statistics and f"run {run.statistics}", "state": state_of(run),
             "deadline": run.open_round and run.open_round["deadline"], "from": run.start_from,
             "newest version" if run.resumable_until else "final version": run.version,
             "rollbacks": scores.rollbacks_text(run),
             "best version": run.best_version, "mean of site scores": scores.score_text(run),
             "digest": run.digest, **encoding_facts(run),
             "Flink job": run.flink and run.flink["state"], "server release": ", ".join(run.server_releases)
             or None,
             "folder": None if run.folder.parent in FETCHERS else run.folder}
    settings = run.settings
    if run.task != "training":  # its model and stop rule only carry the sums
        unused = "newest version", "final version", "best version", *["app", "code"] * (not is_app(run.code))
        facts = {"run": facts["run"], "task": run.task if is_app(run.code) else f"{run.task} ({run.app})",
                 **{key: value for key, value in facts.items() if key not in unused}}
        settings = {key: value for key, value in settings.items() if key in ALLOWED or key.startswith(EXTRA)}
    print_table([fact for fact in facts.items() if fact[1] is not None])
    for rows in ([{"setting": key, "value": value} for key, value in settings.items()],
                 [{"site": name, "state": site["state"], **provenance.of_site(run, name), **site}
                  for name, site in run.sites.items()],
                 [_round(run, report) for report in run.reports()[-LAST_ROUNDS:]]):
        print()
        print_rows(rows, "table")
    if earlier := run.reports()[:-LAST_ROUNDS]:
        failed = sum(report["outcome"] != "COMPLETED" for report in earlier)
        print(f"earlier rounds: {len(earlier)}, of which {failed} failed; 'run export' writes them all")
    for report in run.reports()[-LAST_ROUNDS:]:
        if report.get("note"):
            print(printable(f"round {report['round']}: {report['note']}"))
    if run.state == "finished" and (last := scores.stored_score(run)) and last.version != run.version:
        print(f"\nNo round has scored the final version, {run.version}. {NOT_POOLED.format(run.id)}")
    if run.flink and run.flink["exception"]:
        print(f"\nFlink's newest exception, at {run.flink['exception_at']}:")
        print(*map(printable, run.flink["exception"].expandtabs(4).splitlines()), sep="\n")


def _round(run: Run, report: Row) -> Row:
    if run.task != "training":
        return {"round": report["round"], "outcome": report["outcome"]}
    metrics, partial = scores.metrics_of(report), scores.partial_network(report)
    cells = {name: f"{table_cell(metrics[name])} ({partial})" if partial
             else with_version(metrics[name], scores.version_scored(report, name))
             for name in scores.main_metrics(run) if name in metrics}
    return {"round": report["round"], "outcome": report["outcome"], "version": report["modelVersion"],
            **{f"mean of site {name}": cell for name, cell in cells.items()},
            **({} if report.get("epsilon") is None else {"epsilon": report["epsilon"]})}


def print_sites(sites: Sequence[Row], style: str) -> None:
    if not sites:
        say("no site is known yet: 'anabranch invite NAME' adds one")
    print_rows(sites if style == "json" else [_site(site) for site in sites], style)


def _site(site: Row) -> Row:
    error = site["last_error"]
    when = f" at {error['at'][:19]}Z" if error and error["at"] else ""
    return site | {"last_seen": site["last_seen"] and f"{site['last_seen'][:19]}Z",
                   "runs": ", ".join(f"{run} ({state})" for run, state in site["runs"].items()),
                   "awaiting_approval": _text(site["awaiting_approval"]),
                   "last_error": error and f"run {error['run']}{when}: {error['message']}"}


def print_columns(rows: Sequence[Row], style: str) -> None:
    if not rows:
        say("no site has published a column yet")
    sites = sorted({site for row in rows for site in [*row["sites"], *row["missing_at"]]})
    # These are lists, because a site may have the name of another heading.
    lines = [["dataset", "column", "mismatch", *sites], *(
        [row["dataset"], row["column"], _text(row["mismatches"]),
         *(description(row["sites"][site]) if site in row["sites"]
           else "missing" if site in row["missing_at"] else "not listed" for site in sites)] for row in rows)]
    if style == "json":
        print_rows(rows, style)
    elif style == "csv":
        write_csv(lines, sys.stdout)
    elif rows:
        print_table(lines)
