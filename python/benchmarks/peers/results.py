# SPDX-License-Identifier: Apache-2.0
"""Stores each run as a line of JSON, and makes the tables."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
from collections.abc import Iterable, Sequence
from statistics import fmean
from typing import NamedTuple

from cases import CASES, MODELS, ROWS, SETTINGS, UNCOMPRESSED, Case

REFERENCE = "fedavg"
# Short runs are noisy, so only a peer that loses more points than this is left out of the ratios.
PEERS_TOLERANCE = 2


class Key(NamedTuple):
    """case: for the reference, a model's name"""

    case: str
    row: str
    seed: int
    rounds: int


@dataclasses.dataclass(frozen=True)
class Result:
    """The use of CPU and links is per timed round.

    score: the last version's accuracy in percent, or its relative error if the model has no test
    warm_ups: how many of the rounds are not timed
    """

    key: Key
    score: float
    round_seconds: list[float] = dataclasses.field(default_factory=list)
    warm_ups: int = 0
    server_cpu_seconds: float = 0
    sites_cpu_seconds: float = 0
    training_cpu_seconds: float = 0
    megabytes_down: float = 0
    megabytes_up: float = 0
    description: dict[str, str] = dataclasses.field(default_factory=dict)
    was_idle: bool = False
    commit: str = ""

    @property
    def seconds(self) -> float:
        return fmean(self.round_seconds[self.warm_ups:])


class Results(dict[Key, Result]):
    def __init__(self, file: pathlib.Path) -> None:
        self._file = file
        for line in file.read_text().splitlines() if file.exists() else ():
            fields = json.loads(line)
            key = Key(*fields.pop("key"))
            self[key] = Result(key, **fields)

    def add(self, result: Result) -> None:
        self[result.key] = result
        with self._file.open("a") as lines:
            lines.write(json.dumps(dataclasses.asdict(result)) + "\n")

    def rows(self, case: str) -> dict[str, Row]:
        """A row that has runs of several lengths shows the longest ones."""
        found = {}
        for name in ROWS:
            if own := [result for key, result in self.items() if key[:2] == (case, name)]:
                rounds = max(result.key.rounds for result in own)
                runs = [result for result in own if result.key.rounds == rounds]
                references = [self.get(reference_of(run.key)) for run in runs]
                found[name] = Row(name, runs, references if all(references) else [])
        return found


def reference_of(key: Key) -> Key:
    return key._replace(case=CASES[key.case].model, row=REFERENCE)


@dataclasses.dataclass(frozen=True)
class Row:
    """references: FedAvg with the seed of each run, once all of them have been computed"""

    name: str
    runs: list[Result]
    references: list[Result]

    def mean(self, field: str) -> float:
        return fmean(getattr(run, field) for run in self.runs)

    @property
    def seconds(self) -> float:
        return self.mean("seconds")

    @property
    def label(self) -> str:
        """That of Anabranch names the upload's preset, which `auto` may choose."""
        presets = sorted({run.description.get("encoding.preset", "") for run in self.runs} - {""})
        return f"`{self.name}`" + "".join(f", `{preset}`" for preset in presets)

    @property
    def gain(self) -> float:
        """In points of accuracy, against FedAvg with the same seeds."""
        return self.mean("score") - fmean(each.score for each in self.references) if self.references else 0

    @property
    def quality(self) -> str:
        score = self.mean("score")
        if not MODELS[CASES[self.runs[0].key.case].model].tests:
            return f"error {score:.1e}"
        return f"{score:.1f}% ({self.gain:+.2f})" if self.references else f"{score:.1f}%"


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (header, ["---"] * len(header), *rows))


def _title(case: Case) -> str:
    return f"{case.title}, {f'{case.mbits} Mbit/s' if case.mbits else 'loopback'}"


def summary(results: Results) -> str:
    lines = []
    for name, case in CASES.items():
        rows = results.rows(name)
        peers = [row for row in rows.values() if row.name not in SETTINGS and row.gain >= -PEERS_TOLERANCE]
        peers.sort(key=lambda row: row.seconds)
        for own, protection in ("anabranch", "masked"), ("anabranch-unmasked", "unmasked"):
            if own not in rows or not peers:
                continue
            ours, best = rows[own], peers[0]
            dense = next((row for row in peers if row.name in UNCOMPRESSED), None)
            lines.append([f"{_title(case)}, {protection}", f"{ours.seconds:.2f}", ours.quality,
                          f"`{best.name}`", f"{best.seconds:.2f}", best.quality,
                          f"**{ours.seconds / best.seconds:.2f}**",
                          f"{ours.seconds / dense.seconds:.2f}" if dense else "–"])
    return _table(["Case", "Anabranch, s per round", "Accuracy", "Fastest peer", "Its s per round",
                   "Its accuracy", "Ratio", "Ratio to the fastest uncompressed peer"], lines)


def details(results: Results) -> str:
    lines = []
    for name, case in CASES.items():
        for row in results.rows(name).values():
            seconds = [run.seconds for run in row.runs]
            spread = f" ({min(seconds):.2f}–{max(seconds):.2f})" if len(seconds) > 1 else ""
            traffic = f"{row.mean('megabytes_down'):.2f}, {row.mean('megabytes_up'):.2f}"
            cpu = ", ".join(f"{row.mean(f'{of}_cpu_seconds'):.1f}" for of in ("server", "sites", "training"))
            lines.append([_title(case), row.label, f"{len(seconds)} × {row.runs[0].key.rounds}",
                          f"{row.seconds:.2f}{spread}", traffic if case.mbits else "–",
                          cpu, row.quality])
    return _table(["Case", "Row", "Seeds × rounds", "Seconds per round (range)", "A site's MB down, up",
                   "CPU s of server, sites, their training", "Accuracy"], lines)


def update_page(page: pathlib.Path, results: Results) -> None:
    text = page.read_text("utf-8")
    for table in summary, details:
        name = table.__name__
        text, count = re.subn(f"(?s)(?<=<!-- begin {name} -->).*(?=<!-- end {name} -->)",
                              f"\n\n{table(results)}\n", text)
        if not count:
            raise SystemExit(f"{page} has no '<!-- begin {name} -->' and '<!-- end {name} -->'")
    page.write_text(text, "utf-8")
