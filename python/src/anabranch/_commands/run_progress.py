# SPDX-License-Identifier: Apache-2.0
"""Follows a run to its end. Progress goes to standard error, so that JSON and CSV output stay valid."""

from __future__ import annotations

import itertools
import os
import re
import sys
import time
from collections.abc import Sequence
lazy import statistics

from anabranch._base.documents import Document
from anabranch._base.printable import printable
from anabranch._commands.run_notes import duration, epoch_seconds, round_age, state_of, waiting
from anabranch._researcher.client import Runs
from anabranch._researcher.run import ENDED, REPORTS, Run
from anabranch._researcher.scores import metrics_of, partial_network, score_text
lazy from anabranch._protocol.transport.console import measured

POLL_SECONDS = 0.5
SLOW_ROUND_SECONDS = 30  # after which a line names the sites that a round waits for
RECENT_ROUNDS = 10  # whose pace predicts the rest
BAR_WIDTH = 16
_UNITS = {"ms": 0.001, "s": 1, "min": 60, "h": 3600, "d": 86400}


def say(text: str) -> None:
    print(printable(text), file=sys.stderr, flush=True)


def follow(runs: Runs, run: Run, for_result: bool = False) -> Run:
    bar, status, size, awaited = _StatusLine(), "", 0, None
    reports: list[Document] = []
    try:
        while True:
            run, lines = runs._current(run), []
            file = run._file(REPORTS)
            if run.task == "training" and file.exists() and file.stat().st_size != size:
                size = file.stat().st_size
                news = [run._report(line) for line in run._report_lines()[len(reports):]]
                lines, reports = [*map(_round_line, news)], reports + news
            # The reason of a run's end is printed once: here, or as the error of a missing result.
            is_repeated = run.state == "ending" and not run.problem or (
                for_result and run.state in ("stopped", "failed"))
            # Sites that stay out are named when the run starts, or when it is suspended for that.
            is_undecided = run.state in ("submitting", "queued") and not run.reason
            shown = run.phase if is_undecided else state_of(run, with_round=False)
            if run.state in ENDED and run.score:
                lines.append(f"mean of site scores: {score_text(run)}")
            if status != (status := shown) and not is_repeated:
                lines.append(f"run {run.id} {status}")
            if run.open_round and waiting(run) and round_age(run) >= SLOW_ROUND_SECONDS:
                if awaited != (awaited := (run.open_round["number"], *run.open_round["waiting_for"])):
                    lines.append(waiting(run))
            for line in lines:
                bar.show("")
                say(line)
            if run.state in ENDED:
                return run
            bar.show(progress(run, reports, time.time()))
            time.sleep(POLL_SECONDS)
    finally:
        bar.show("")


def _round_line(report: Document) -> str:
    parts = [report["outcome"].lower(), partial_network(report), *measured(metrics_of(report)),
             report["note"]]
    return f"round {report['round']}: {', '.join(filter(None, parts))}"


def progress(run: Run, reports: Sequence[Document], now: float) -> str:
    """The text of the bar."""
    completed = [report for report in reports if report["outcome"] == "COMPLETED"]
    done, limit = len(completed), int(run.effective_settings.get("round.limit", 0))
    if run.task != "training":
        parts = [f"run {run.id} {run.phase}"]
        parts += [f"{len(run._report_lines())} rounds"] if run.task == "analysis" else []
    elif 0 < limit >= done:  # `limit --run` may have raised it since the submission
        parts = [f"[{'#' * (BAR_WIDTH * done // limit):-<{BAR_WIDTH}}] {done}/{limit} rounds"]
    else:
        parts, limit = [f"{done} round{'s' * (done != 1)}"], 0
    if run.task == "training":
        parts.append(_time_left(run, completed, limit, now) if run.phase == "running" else run.phase)
    if run.open_round and run.open_round["waiting_for"]:
        parts.append(f"waiting for {', '.join(run.open_round['waiting_for'])}")
    return ", ".join(filter(None, [*parts, score_text(run)]))


def _time_left(run: Run, completed: Sequence[Document], limit: int, now: float) -> str:
    """The gaps between completed rounds include evaluations, and their median ignores a pause."""
    if not completed:
        return "estimating the time left" if limit else ""
    began = epoch_seconds(completed[0]["timing"]["openedAt"])
    ends = [began, *(epoch_seconds(report["timing"]["closedAt"]) for report in completed[-RECENT_ROUNDS:])]
    # The first round includes the start of the sites' processes.
    gaps = [later - earlier for earlier, later in itertools.pairwise(ends)]
    pace, elapsed = statistics.median(gaps[1:] or gaps), max(0.0, now - ends[-1])
    estimates = [max(0.0, (limit - len(completed)) * pace - min(elapsed, pace))] if limit else []
    settings = run.effective_settings
    if after := re.fullmatch(r"(\d+) ?(ms|s|min|h|d)", settings.get("stop.after", "")):
        estimates.append(max(0.0, began + int(after[1]) * _UNITS[after[2]] - now))
    if not estimates:
        return ""
    if elapsed > 3 * pace + SLOW_ROUND_SECONDS:
        return f"no round for {duration(elapsed)}"
    may_end_early = settings.get("stop.patience", "0") != "0" or settings.get("stop.target", "none") != "none"
    return f"{'up to' if may_end_early else 'about'} {duration(min(estimates))} left"


class _StatusLine:
    """The last line of a terminal. It writes nothing to a file or pipe."""

    def __init__(self) -> None:
        self._is_live = sys.stderr.isatty() and os.environ.get("TERM") != "dumb"
        self._shown = ""

    def show(self, text: str) -> None:
        if self._is_live and text != self._shown:
            # A line that wraps could not be replaced.
            width = (os.get_terminal_size(sys.stderr.fileno()).columns or 80) - 1
            print(f"\r{printable(text)[:width]}\x1b[K", end="", file=sys.stderr, flush=True)
            self._shown = text
