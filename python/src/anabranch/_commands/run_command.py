# SPDX-License-Identifier: Apache-2.0
"""`anabranch run`."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import os
import re
import sys
from collections.abc import Callable, Sequence

from anabranch._apps.folder import EXTRA
from anabranch._base.printable import printable
from anabranch._commands.app_commands import add_settings
from anabranch._commands.output import FORMATS, print_rows
from anabranch._commands.run_progress import follow, say
from anabranch._commands.run_tables import (
    describe,
    print_columns,
    print_comparison,
    print_run,
    print_runs,
    print_sites,
)
from anabranch._commands.totals_options import (
    add_columns,
    print_analysis,
    print_evaluations,
    print_statistics,
    read_cohort,
)
from anabranch._researcher import baselines, comparison
from anabranch._researcher.audit_rows import printed_rows
from anabranch._researcher.client import VARIABLE, Runs
from anabranch._researcher.manager import is_serving
from anabranch._researcher.run import ENDED, FETCHERS, UNANSWERED, VERSIONS, Run, read_run
from anabranch.errors import AnabranchError
lazy from anabranch._researcher.remote_dashboard import RemoteDashboard

Given = argparse.Namespace


def run(program: str, arguments: Sequence[str]) -> None:
    given = _parser().parse_args(arguments)
    trusts = getattr(given, "trust_code", False)
    given.action(Runs(given.state, invitation=given.invitation, trust_code=trusts), given)


def _parser() -> argparse.ArgumentParser:
    root = argparse.ArgumentParser(
        "anabranch run", description="Manage the runs of a server. See docs/runs.md.")
    commands = root.add_subparsers(metavar="COMMAND", required=True)

    def add(action: Callable[[Runs, Given], None], text: str, takes_run: bool = True, prints: bool = True
            ) -> argparse.ArgumentParser:
        parser = commands.add_parser(action.__name__.strip("_").replace("_", "-"), help=text,
                                     description=text)
        parser.set_defaults(action=action)
        if takes_run:
            parser.add_argument("run", metavar="RUN", help="the run's id")
        if prints:
            parser.add_argument("--format", choices=FORMATS, default="table",
                                help="the output format (default: table)")
        parser.add_argument("--state", metavar="DIR", help="the server's folder (default: runs/FEDERATION)")
        parser.add_argument("--invitation", metavar="FILE",
                            help=f"a researcher's or viewer's, in place of --state (default: ${VARIABLE})")
        return parser

    submit = add(_submit, "queue a run of an app", takes_run=False)
    submit.add_argument("app", metavar="APP", help="the app's folder")
    statistics = add(_statistics, "summarize a table at the sites, and wait for the result", takes_run=False)
    add_columns(statistics)
    analyze = add(_analyze, "fit a model, compute Table 1 or run a study, and wait for the result",
                  takes_run=False)
    analyze.add_argument("file", metavar="FILE", help="the analysis or the study, as YAML")
    analyze.add_argument("--app", metavar="APP", help="for the kind app, the app that defines the analysis")
    evaluate = add(_evaluate, "have the sites score models, and wait for the result", takes_run=False)
    evaluate.add_argument("models", metavar="MODEL", nargs="+", help="RUN, RUN:best, or a .safetensors file")
    evaluate.add_argument("--baselines", action="store_true",
                          help="also score models that each site trains alone, or fine-tunes")
    evaluate.add_argument("--app", metavar="APP", help="the app that builds the model of a .safetensors file")
    evaluate.add_argument("--dataset", metavar="NAME",
                          help="the table on which to score an analysis (default: test)")
    for parser in submit, statistics, analyze, evaluate:
        add_settings(parser)
        parser.add_argument("--sites", metavar="NAME", nargs="+", action="extend",
                            help="the sites that take part, separated by commas or spaces (default: all)")
        parser.add_argument("--name", metavar="TEXT", help="a name by which to recognize the run")
        parser.add_argument("--tag", metavar="KEY[=VALUE]", type=_tag, action="append", default=[],
                            help="a tag for the run; repeatable")
    for parser in submit, evaluate:
        parser.add_argument("--statistics", metavar="RUN", help="give the app this statistics run's result")
    submit.add_argument("--from", dest="start_from", metavar="RUN[:best]",
                        help="start from the final or best model of this run")
    add(_repeat, "ask a study or another question again on today's tables, and wait for the result")
    add(_list, "list all runs, and whom each waits for", takes_run=False)
    sites = add(_sites, "list the sites with their connection, release, runs and last error", takes_run=False)
    sites.add_argument("--columns", action="store_true",
                       help="compare the columns that the sites permit instead, and mark mismatches")
    resume = add(_resume, "continue a paused, suspended or refused run")
    resume.add_argument("--without", metavar="NAME", nargs="+", action="extend",
                        help="sites that will not return, separated by commas or spaces")
    resume.add_argument("--savepoint", metavar="PATH",
                        help="under run-manager, the job's savepoint if the manager has missed it")
    show = add(_show, "show a run's settings, sites and rounds")
    for parser in submit, resume, show:
        parser.add_argument("--wait", action="store_true",
                            help="follow the run to its end, and exit with 1 unless it finishes")
    compare = add(_compare, "show the differing settings and last metrics of runs", takes_run=False)
    compare.add_argument("runs", metavar="RUN", nargs="*", help="the runs' ids (default: all training runs)")
    compare.add_argument("--metric", metavar="NAME", action="append", default=[],
                         help="a metric to show instead of the scores; repeatable")
    add(_stop, "end a run at once, and keep its results")
    drain = add(_drain, "return all running runs to the queue and start none, before maintenance",
                takes_run=False, prints=False)
    drain.add_argument("--undo", action="store_true", help="start runs again")
    export = add(_export, "copy a run's results", prints=False)
    export.add_argument("--output", metavar="PATH",
                        help="a .safetensors file for one model, a .csv, .json or .svg file for an "
                             "analysis, or a new folder for everything")
    export.add_argument("--version", choices=VERSIONS, help="the model for a file (default: final)")
    export.add_argument("--mlflow", metavar="URI", help="write the settings and metrics to MLflow")
    export.add_argument("--tensorboard", metavar="DIR", help="write the metrics to this log directory")
    add(_delete, "delete a run with its results; this cannot be undone", prints=False)
    for parser in evaluate, show, export:
        parser.add_argument("--trust-code", action="store_true",
                            help="let the code of another researcher's run execute on this machine")
    dashboard = add(_dashboard, "open the server's dashboard on a researcher's machine, until Ctrl-C",
                    takes_run=False, prints=False)
    dashboard.add_argument("--port", type=int, default=0, help="the port on localhost (default: a free one)")
    add(_audit_log, "list who has asked for what, who has read each result, and what was refused",
        takes_run=False)
    return root


def _tag(text: str) -> tuple[str, str]:
    key, _, value = text.partition("=")
    if not key.strip():
        raise argparse.ArgumentTypeError(f"found {text!r}, expected KEY or KEY=VALUE")
    return key.strip(), value.strip()


def _chosen_sites(given: Given) -> list[str] | None:
    return None if given.sites is None else _names(given.sites)


def _names(arguments: Sequence[str]) -> list[str]:
    return re.findall(r"[^\s,]+", " ".join(arguments))


def _statistics(runs: Runs, given: Given) -> None:
    cohort = read_cohort(given.cohort, dict(given.category), given.differs_by_site)
    run = runs.submit_statistics(given.dataset, dict(given.numeric), settings=dict(given.set),
                                 sites=_chosen_sites(given), name=given.name, tags=dict(given.tag), **cohort)
    _print_results(runs, [follow(runs, run, for_result=True)], given.format)


def _analyze(runs: Runs, given: Given) -> None:
    run = runs.submit_analysis(given.file, app=given.app, settings=dict(given.set),
                               sites=_chosen_sites(given), name=given.name, tags=dict(given.tag))
    _print_results(runs, [follow(runs, run, for_result=True)], given.format)


def _repeat(runs: Runs, given: Given) -> None:
    _print_results(runs, [follow(runs, runs.repeat(runs.show(given.run)), for_result=True)], given.format)


def _evaluate(runs: Runs, given: Given) -> None:
    submitted = []
    for model in given.models:
        if given.baselines:
            if not model.isdecimal() or given.app or given.statistics or given.dataset:
                raise AnabranchError("--baselines takes the ids of training runs, and no --app, "
                                     "--statistics or --dataset")
            for each in runs.submit_baselines(int(model), settings=dict(given.set), name=given.name,
                                              sites=_chosen_sites(given), tags=dict(given.tag)):
                submitted.append(each)
                say(f"run {each.id} evaluates {each.start_from}")
            continue
        # Beside files, the model of a run keeps its own app.
        own = any(map(os.path.isfile, given.models)) and not os.path.isfile(model)
        settings = {key: value for key, value in given.set if not (own and key.startswith(EXTRA))}
        code = {} if own else {"app": given.app, "statistics": given.statistics}
        submitted.append(runs.submit_evaluation(model, settings=settings, sites=_chosen_sites(given),
                                                name=given.name, tags=dict(given.tag), dataset=given.dataset,
                                                **code))
        say(f"run {submitted[-1].id} evaluates {model}")
    _print_results(runs, [follow(runs, run, for_result=True) for run in submitted], given.format)


def _print_results(runs: Runs, ended: Sequence[Run], style: str) -> None:
    results = [runs._result(run, run.task) for run in ended]
    if ended[0].task == "statistics":
        print_statistics(results[0], style)
    elif ended[0].task == "analysis":
        print_analysis(results[0], style)
    else:
        print_evaluations(results, style)


def _submit(runs: Runs, given: Given) -> None:
    run = runs.submit(given.app, dict(given.set), sites=_chosen_sites(given), start_from=given.start_from,
                      statistics=given.statistics, name=given.name, tags=dict(given.tag))
    if given.format == "table":
        print(printable(f"submitted run {run.id}: {run.app} with the SHA-256 {run.code}, for "
                        f"{', '.join(run.sites)}"), flush=True)
    if given.wait:
        run = follow(runs, run)
    if given.format != "table":
        print_run(run, given.format)
    sys.exit(int(given.wait and run.state != "finished"))


def _list(runs: Runs, given: Given) -> None:
    print_runs(found := runs.list(), given.format)
    _warn_if_outdated(found)


def _warn_if_outdated(shown: Sequence[Run]) -> None:
    unfinished = [run for run in shown if run.state not in ENDED and run.folder.parent not in FETCHERS]
    if unfinished and not is_serving(unfinished[0].folder.parent):
        say("The server is not running, so this is the state in which it has left its runs. They continue "
            "when it is started again.")


def _sites(runs: Runs, given: Given) -> None:
    if given.columns:
        print_columns(runs.columns(), given.format)
    else:
        print_sites(runs.sites(), given.format)


def _show(runs: Runs, given: Given) -> None:
    run = runs.show(given.run)
    if given.wait:
        _warn_if_outdated([run])
        run = follow(runs, run)
    if run.task == "analysis" and runs._needs_code(run) and runs._trusts(run):
        with contextlib.suppress(AnabranchError):  # this shows a failure's cause as the run's reason
            runs._decoded(run, run.task)
        run = read_run(run.folder)
    if run.task != "training" and run.state == "finished":
        _print_results(runs, [run], given.format)
    elif given.format == "json":
        print_run(run, "json")
    elif given.format == "csv":
        print_rows(comparison.rounds(run), "csv")
    else:
        describe(run)
        if run.task == "training" and (compared := baselines.evaluations_of(run, runs.list())):
            print()
            _print_results(runs, compared, "table")
    _warn_if_outdated([run])  # last, where a long output does not push it off the screen
    sys.exit(int(given.wait and run.state != "finished"))


def _compare(runs: Runs, given: Given) -> None:
    chosen = [runs.show(run) for run in given.runs]
    if {(run.task, run.state) for run in chosen} == {("evaluation", "finished")}:
        _print_results(runs, chosen, given.format)
    else:
        print_comparison(runs.compare(chosen or None, given.metric), given.format)


def _stop(runs: Runs, given: Given) -> None:
    print_run(runs.stop(given.run), given.format)


def _resume(runs: Runs, given: Given) -> None:
    run = runs.resume(given.run, without=_names(given.without or ()), savepoint=given.savepoint)
    if given.wait:
        run = follow(runs, run)
    elif run.state == "queued":  # the server keeps a site's refusal until the site answers again
        run = dataclasses.replace(run, sites={name: UNANSWERED if site["state"] == "refused" else site
                                              for name, site in run.sites.items()})
    print_run(run, given.format)
    sys.exit(int(given.wait and run.state != "finished"))


def _drain(runs: Runs, given: Given) -> None:
    runs.drain(undo=given.undo)
    print("runs start again" if given.undo else "no run has a job, and none starts until 'run drain --undo'")


def _export(runs: Runs, given: Given) -> None:
    runs.export(given.run, given.output, version=given.version, mlflow=given.mlflow,
                tensorboard=given.tensorboard)
    places = given.output, given.mlflow and "MLflow", given.tensorboard  # a URI may hold a password
    print(f"exported run {given.run} to {' and '.join(filter(None, places))}")


def _dashboard(runs: Runs, given: Given) -> None:
    if not runs._remote:
        raise AnabranchError("this command needs --invitation. The operator opens the link that the server "
                             "has printed")
    runs.sites()  # reports a revoked invitation before the browser is opened
    with RemoteDashboard(runs._remote.invitation, runs._remote.channel, given.port) as dashboard:
        print(f"the dashboard is at {dashboard.address}", flush=True)
        dashboard.serve_forever()


def _audit_log(runs: Runs, given: Given) -> None:
    print_rows(printed_rows(runs.audit_log(), given.format), given.format)


def _delete(runs: Runs, given: Given) -> None:
    runs.delete(given.run)
    print(f"deleted run {given.run}")
