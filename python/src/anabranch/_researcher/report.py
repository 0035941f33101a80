# SPDX-License-Identifier: Apache-2.0
"""The one-page report of an exported run, as HTML without scripts."""

from __future__ import annotations

import html
import math
import pathlib
from collections.abc import Iterable, Sequence

from anabranch._apps.archive import is_app
from anabranch._base import documents
from anabranch._base.documents import Document
from anabranch._base.presence import exists
from anabranch._base.tabulation import Lines, lines_of, table_cell
from anabranch._protocol.privacy._schemes import in_words, scheme_of
from anabranch._questions.studies.stored import FOLDER, is_study
from anabranch._researcher import baselines, comparison, provenance
from anabranch._researcher.comparison import Row
from anabranch._researcher.run import Run, explanation
from anabranch._researcher.scores import is_spared_in, main_metrics, rollbacks_text, score_text
lazy from anabranch._protocol.privacy._shortening import METRIC as SHORTENED
lazy from anabranch._questions.analyses.reports import SECTIONS, printed_lines, with_current_notes
lazy from anabranch._questions.totals.summary import printed_rows

FILE = "report.html"
MAX_CURVES, MAX_POINTS, MAX_ROWS, STUDY_ROWS = 3, 400, 30, 2_000
WIDTH, HEIGHT, LEFT, BOTTOM = 250, 130, 46, 18
# Defaults that matter for a result, even if the run has not set them.
ALWAYS_SHOWN = ("seed", "round.limit", "training.learning-rate", "training.batch-size", "training.epochs",
                "aggregation.rule", "encoding.preset")
STYLE = """
body { font: 13px/1.35 system-ui, sans-serif; max-width: 800px; margin: 1.5em auto; padding: 0 1em }
h1 { font-size: 20px; margin: 0 } h2 { font-size: 14px; margin: 1em 0 .2em; border-bottom: 1px solid #ccc }
table { border-collapse: collapse } p { margin: .3em 0 } .warning { color: #b00020 }
th, td { padding: 0 1em 0 0; text-align: left; vertical-align: top; overflow-wrap: anywhere }
ul { columns: 2; list-style: none; margin: 0; padding: 0; overflow-wrap: anywhere }
figure { display: inline-block; margin: .4em 1em 0 0 } svg[role] text { font-size: 10px; fill: #555 }
figure, svg[viewBox] { max-width: 100%; height: auto }
@media print { body { margin: 0; font-size: 11px } }"""


def write_report(folder: pathlib.Path, run: Run, rounds: Sequence[Row], site: str | None = None,
                 epsilon: str | None = None) -> None:
    """folder: the export, with any input.json and result.json

    site: who has exported it, unless that was done at the server. The rounds have that site's own metrics
    epsilon: replaces the last value in the rounds
    """
    given, result = (documents.read(file) if exists(file) else {}
                     for file in (folder / "input.json", folder / "result.json"))
    title = f"Run {run.id}: {run.name or run.app}"
    scope = f"Exported at {site}, which knows only its own data and scores and some of the settings."
    parts = [f"<h1>{_text(title)}</h1>", _note(scope) if site else "", _pairs(_facts(run)),
             "<h2>Sites and data</h2>", *_data(run, given),
             "<h2>Protection</h2>", _pairs(_protection(run, rounds, epsilon)),
             "<h2>Results</h2>", *(_training(run, rounds, site) if run.task == "training"
                                   else _study(folder, result) if is_study(result) and "error" not in result
                                   else _result(run.task, result)),
             *_baselines(folder / baselines.FILE), "<h2>Settings</h2>", _settings(run)]
    page = (f'<!DOCTYPE html>\n<html lang="en">\n<meta charset="utf-8">\n<title>{_text(title)}</title>\n'
            f"<style>{STYLE}\n</style>\n" + "\n".join(filter(None, parts)) + "\n</html>\n")
    (folder / FILE).write_text(page, "utf-8")


def _facts(run: Run) -> Iterable[tuple[str, object]]:
    return {
        "Task": run.task, "State": ": ".join(filter(None, (run.phase, explanation(run)))),
        "Submitted": " ".join(filter(None, (run.submitted_at[:10], f"by {run.submitter}"))),
        "Ended": run.ended_at and f"{run.ended_at[:19]}Z",
        "Tags": ", ".join(f"{key}={value}".rstrip("=") for key, value in run.tags.items()),
        "Code": is_app(run.code) and f"{run.app}, SHA-256 {run.code}", "Initial weights": run.start_from,
        "Final model": run.task == "training" and run.digest
        and f"version {run.version}, digest {run.digest}",
        "Rollbacks": rollbacks_text(run),
        "Best version": run.best_version, "Mean of site scores": score_text(run),
        "Server release": ", ".join(run.server_releases),
        "Server": "; ".join(f"restored from a backup in round {each}"
                            for each in provenance.restored_in(run))}.items()


def _data(run: Run, given: Document) -> list[str]:
    parts = [_table(lines_of([{"site": site, "state": own["state"], **provenance.of_site(run, site)}
                              for site, own in run.sites.items()])),
             _note("The data column is a keyed digest, which is equal for equal files at one site. An empty "
                   "cell was withheld or not reported.")]
    if changed := provenance.changed_sites(run):
        parts.append(_note(f"The data changed during the run at {', '.join(changed)}.", "warning"))
    if copied := provenance.copied_sites(run):
        parts.append(_note(f"{', '.join(copied)} ran twice. The run waited until one copy was stopped, and "
                           "continued with the data of the other."))
    if "sites" in given and "columns" in given:
        source = "a statistics run" if run.statistics is None else f"run {run.statistics}"
        parts.append(_note(f"The app has the statistics of {source}: {given.get('rows')} rows at "
                           f"{', '.join(given['sites'])}, with the columns "
                           f"{', '.join(each['column'] for each in given['columns'])}."))
    elif "dataset" in given:
        parts.append(_note(f"The run has read the table {given['dataset']} at each site."))
    return parts


def _protection(run: Run, rounds: Sequence[Row], epsilon: str | None) -> Iterable[tuple[str, object]]:
    settings = run.effective_settings
    kind, noise = settings.get("protection.kind", "unknown"), settings.get("noise.by", "unknown")
    spent = next((row["epsilon"] for row in reversed(rounds) if row.get("epsilon") is not None), None)
    if noise != "none" and not epsilon and _lacks_lost_rounds(run, rounds):
        epsilon = "not known: the server has lost rounds, and has not charged them"
    elif spent is not None and not epsilon:
        epsilon = f"{table_cell(spent)} at δ = {settings.get('noise.delta')}"
    shortened = ", ".join(str(row["round"]) for row in rounds if row.get(SHORTENED))
    why = "the updates were shortened to about half, so as not to reveal that of a missing site"
    return [("Updates", {"plain": "plain: the server can read each site's update",
                         "sealed": "sealed: only the job can read each site's update",
                         "masked": f"masked: secure aggregation{in_words(scheme_of(settings))}"
                         }.get(kind, kind)),
            *[("Shortened rounds", f"{shortened}: {why}")] * bool(shortened),
            ("Noise", noise if noise in ("none", "unknown") else f"added by {noise}"),
            ("ε", epsilon or ("none: no differential privacy" if noise == "none" else "not known"))]


def _lacks_lost_rounds(run: Run, rounds: Sequence[Row]) -> bool:
    restored = provenance.restored_in(run)
    return run.reason_code == "server-restored" or bool(restored) and all(
        row.get("epsilon") is None for row in rounds if row["round"] >= restored[-1])


def _training(run: Run, rounds: Sequence[Row], site: str | None) -> list[str]:
    last = comparison.newest(rounds)
    names = [name for name in main_metrics(run) if last.get(name) is not None]
    if not names:
        return [_note("No scores were reported.")]
    curves = {name: [(row["round"], row[name]) for row in rounds
                     if comparison.PARTIAL not in row and _is_number(row.get(name))
                     and is_spared_in(run, row, name)] for name in names}
    curves = {name: points for name, points in curves.items() if points}
    scores = [{"metric": name, "first": points[0][1], "last": points[-1][1], "last round": points[-1][0]}
              for name, points in curves.items()]
    source = f"the scores of {site}" if site else "the sites' scores, averaged by their rows"
    return ["".join(_curve(name, curves[name]) for name in list(curves)[:MAX_CURVES]),
            _table(lines_of(scores)),
            _note(f"These are {source}. A held-out score describes the version that its round started from. "
                  "For the final model's score, evaluate the run."),
            _note("The scores of versions that a rollback has undone are left out.") if run.rollbacks else ""]


def _baselines(file: pathlib.Path) -> list[str]:
    if not exists(file):
        return []
    results = documents.read(file)["evaluations"]
    rows = [dict(each["row"]) for each in results]
    measures = dict.fromkeys(name for row in rows for name, value in row.items() if _is_number(value))
    table = [{"measure": name, **{row["model"]: row.get(name) for row in rows}} for name in measures]
    return ["<h2>Baselines</h2>", _table(lines_of(table), STUDY_ROWS),
            *(_note(note) for each in results for note in each["notes"])]


def _is_number(value: object) -> bool:
    return isinstance(value, (int, float)) and math.isfinite(value)


def _curve(name: str, points: Sequence[tuple[int, float]]) -> str:
    (first, _), (last, _), values = points[0], points[-1], [value for _, value in points]
    low, high, floor = min(values), max(values), HEIGHT - BOTTOM
    shown = [*points[::math.ceil(len(points) / MAX_POINTS)], points[-1]]
    line = " ".join(f"{LEFT + (WIDTH - LEFT - 4) * (number - first) / (last - first or 1):.1f},"
                    f"{floor - (floor - 8) * (value - low) / (high - low or 1):.1f}" for number,
                    value in shown)
    labels = [(LEFT - 4, 12, high), (LEFT - 4, floor, low), (WIDTH, HEIGHT - 4, f"rounds {first} to {last}")]
    return (f'<figure><figcaption>{_text(name)}</figcaption><svg width="{WIDTH}" height="{HEIGHT}" '
            'role="img" '
            f'aria-label="{_text(name)} by round"><path d="M{LEFT} 4V{floor}H{WIDTH}" fill="none" '
            'stroke="#999"/>'
            f'<polyline points="{line}" fill="none" stroke="#1f6fb2" stroke-width="2" '
            'stroke-linecap="round"/>'
            + "".join(f'<text x="{x}" y="{y}" text-anchor="end">{_text(text)}</text>' for x, y,
                      text in labels)
            + "</svg></figure>")


def _study(folder: pathlib.Path, study: Document) -> list[str]:
    """It has whole tables, and the plots that have been written to the folder."""
    def figures(files: Iterable[pathlib.Path]) -> list[str]:
        return [f"<figure>{file.read_text('utf-8')}</figure>" for file in sorted(files)]

    changed = ", ".join(study.get("outdated", ()))
    parts = [_note(study["title"]),
             changed and _note(f"The table of {changed} has changed since this run.", "warning"),
             *figures(folder.glob("flow.svg"))]
    for entry in study["analyses"]:
        parts += [f"<h3>{_text(entry['name'])}</h3>", *_result(entry["task"], entry["result"], STUDY_ROWS),
                  *figures((folder / FOLDER / entry["name"]).glob("*.svg"))]
    return parts


def _result(task: str, result: Document, most: int = MAX_ROWS) -> list[str]:
    if not result:
        return [_note("The folder has no decoded result.")]
    if "error" in result:
        return [_note(f"No result: {result['error']}", "warning")]
    if task == "analysis":
        result = with_current_notes(result)
        parts = [_note(result["title"]), _pairs(result["facts"]),
                 _table(printed_lines(result.get("overview") or result["table"]), most),
                 *(part for name, title in SECTIONS.items() if name in result
                   for part in (_note(title), _table(printed_lines(result[name]), most)))]
    elif task == "evaluation":
        parts = [_pairs(result["row"])]
    else:
        shown = "column", "count", "missing", "mean", "std", "50%"
        rows = [{key: column[key] for key in shown if key in column} for column in result["columns"]]
        parts = [_table(lines_of(printed_rows(result, "table") if most > MAX_ROWS else rows), most)]
    if task != "analysis" and "flow" in result:
        parts += [_note(SECTIONS["flow"]), _table(lines_of(result["flow"]))]
    return [*parts, *map(_note, result.get("notes", ()))]


def _settings(run: Run) -> str:
    shown = {key: run.effective_settings[key] for key in ALWAYS_SHOWN if key in run.effective_settings}
    lines = "".join(f"<li>{_text(key)}: {_text(value)}" for key,
                    value in sorted((shown | run.settings).items()))
    return f"<ul>{lines}</ul>"


def _pairs(pairs: Iterable[Sequence[object]]) -> str:
    return "<table>" + "".join(f"<tr><th>{_text(name)}</th><td>{_text(value)}</td></tr>" for name,
                               value in pairs
                               if value not in (None, "") and value is not False) + "</table>"


def _table(lines: Lines, most: int = MAX_ROWS) -> str:
    rows = "".join("<tr>" + "".join(f"<{tag}>{_text(cell)}</{tag}>" for cell in line) + "</tr>"
                   for index, line in enumerate(lines[:most + 1]) for tag in ["td" if index else "th"])
    more = len(lines) - 1 - most
    return f"<table>{rows}</table>" + (_note(f"The folder's files have {more} more rows.") if more > 0
                                       else "")


def _note(text: str, style: str = "note") -> str:
    return f'<p class="{style}">{_text(text)}</p>'


def _text(value: object) -> str:
    return html.escape(table_cell(value))
